//! The route that adds a customer with its quotas, its first user, a server and that server's
//! copies.
//!
//! All that is one command, so a refusal leaves nothing behind. The answer has a note for each
//! optional part that the customer did not get.

use std::sync::Arc;

use api_types::compute::{
    Cause, CustomerAdded, FirstUser, NoteCode, PatchCustomer, PostCustomer, PostFirstServer,
    PostFirstUser,
};
use api_types::routes::{self, JsonBody};
use engine_protocol::GuestSetup;
use http::StatusCode;
use log_format::event::{
    BackupTarget, CustomerCreated, LoginMailOrdered, Privilege, Profile, ReplicationInterval,
    ServerOption, Source, UserCreated,
};
use log_format::ids::{LogIndex, ServerId, UserId};
use projections::access::{Rights, SYSTEM};
use projections::common::{RefusalText, normalise_email, normalise_name, short_name};
use projections::customers::CustomerCommand;
use projections::model::{CommandBody, ComputeCommand, Part, ReadModels};
use projections::networks::NicRequest;
use projections::servers::NewServer;
use projections::tasks::NoCopiesReason;

use super::quotas::{description_command, limits_command, parse_quotas};

use crate::app::App;
use crate::credentials;
use crate::dto::compute::server_created;
use crate::error::ApiError;
use crate::ports::MAILED_LINK;
use crate::routes::access::users::INVITATION_LIFETIME;
use crate::routes::call::Call;
use crate::routes::compute::{
    MAX_NAME_LENGTH, await_task, find_host, is_automatic_host, request_missing_bridge_reports,
    task_started_by,
};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::images::find_source;
use crate::routes::servers::options::parse_cpus;
use crate::routes::servers::setup::{new_accounts, seal_random_password, seal_setup};
use crate::write::IdempotentWrite;

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::ADD_CUSTOMER, add)];

/// The commands of one request.
struct CommandSequence {
    app: Arc<App>,
    write: IdempotentWrite,
    customer: String,
}

impl CommandSequence {
    fn part(&self, name: &str) -> IdempotentWrite {
        self.write.part_named(name.as_bytes())
    }

    async fn submit(&self, name: &str, command: CommandBody) -> Result<LogIndex, ApiError> {
        self.part(name).submit(&self.app.ports, command).await
    }

    /// The first user's id. A repeated request derives the same id, and so finds that user.
    fn user_id(&self) -> UserId {
        UserId::new(self.part("user").id.get())
    }
}

async fn add(
    mut call: Call,
    body: JsonBody<PostCustomer>,
) -> Result<Reply<CustomerAdded>, ApiError> {
    let PostCustomer {
        name,
        display_name,
        contact,
        note,
        quota,
        admin,
        server,
    } = call.json(body).await?;
    let mut form = quota.unwrap_or_default();
    let customer_name = short_name(&name);
    let name_as_entered = (customer_name != normalise_name(&name)).then(|| name.clone());
    form.display_name = display_name.or(form.display_name).or(name_as_entered);
    form.contact = contact.or(form.contact);
    form.note = note.or(form.note);
    let mut parts = customer_parts(&customer_name, form)?;
    let steps = CommandSequence {
        app: call.app.clone(),
        write: call.idempotent_write()?,
        customer: customer_name,
    };
    let wants_jobs = server
        .as_ref()
        .is_some_and(|server| server.jobs != Some(false));
    let mut link_secret = None;
    if let Some(admin) = admin {
        let (body, secret) = user_command(&steps, admin)?;
        parts.push(Part {
            member: "admin".to_owned(),
            body,
        });
        link_secret = Some(secret);
    }
    let mut accounts = None;
    if let Some(server) = server {
        let result = server_command(&mut call, &steps, server).await;
        let (command, setup) = result.map_err(|error| error.nested_in("server"))?;
        parts.push(Part {
            member: "server".to_owned(),
            body: CommandBody::compute(command),
        });
        let equip = ComputeCommand::Customer {
            name: steps.customer.clone(),
            command: CustomerCommand::Equip {
                with_copies: wants_jobs,
            },
        };
        parts.push(Part::from(CommandBody::compute(equip)));
        accounts = Some(setup.accounts);
        request_missing_bridge_reports(&steps.app).await;
    }
    let applied_before = steps.app.ports.reads.views().applied();
    let index = crate::routes::networks::probes::submit_after_probing(
        &steps.app,
        &steps.write,
        CommandBody::together(parts),
    )
    .await?;
    if index <= applied_before {
        // This request is a repetition, and the server keeps the passwords of the first request.
        for accounts in accounts.iter_mut() {
            accounts.clear();
        }
    }
    let mut added = CustomerAdded {
        log_index: index.get(),
        name: steps.customer.clone(),
        admin: link_secret.and_then(|secret| first_user(&steps, &secret)),
        server: accounts.map(|accounts| {
            server_created(task_started_by(&steps.app, &steps.write, index), accounts)
        }),
        ..Default::default()
    };
    let max_wait = call.wait();
    add_jobs_and_notes(
        &steps.app.ports.reads.views(),
        call.rights()?,
        &mut added,
        wants_jobs,
    );
    mail_first_user(&steps, &mut added).await;
    if added.admin.is_some() || added.server.is_some() {
        added.log_index = steps.app.ports.reads.views().applied().get();
    }
    if let Some(server) = &mut added.server {
        server.started = await_task(&steps.app, server.started.clone(), max_wait).await;
    }
    let mut response = respond::json(StatusCode::CREATED, &added)?;
    let location = format!("/api/v1/partitions/{}", added.name).parse().ok();
    response
        .headers_mut()
        .extend(location.map(|location| (http::header::LOCATION, location)));
    Ok(response)
}

/// The commands for the customer itself, with its quotas, limits and texts.
fn customer_parts(customer: &str, form: PatchCustomer) -> Result<Vec<Part>, ApiError> {
    let texts = description_command(customer, &form)?;
    let limits = limits_command(customer, &form);
    let quotas = parse_quotas(form)?;
    let quotas = (!quotas.is_empty()).then(|| ComputeCommand::SetQuotas {
        customer: customer.to_owned(),
        quotas,
    });
    let created = CommandBody::account(CustomerCreated {
        customer: customer.to_owned(),
    });
    let settings = [quotas, limits, texts]
        .into_iter()
        .flatten()
        .map(CommandBody::compute);
    Ok([created]
        .into_iter()
        .chain(settings)
        .map(Part::from)
        .collect())
}

/// The command that adds the first user, and the secret of that user's link.
fn user_command(
    steps: &CommandSequence,
    PostFirstUser {
        email,
        first_name,
        last_name,
    }: PostFirstUser,
) -> Result<(CommandBody, String), ApiError> {
    let profile = Profile {
        email: normalise_email(&email),
        role: "partition-admin".to_owned(),
        customers: vec![steps.customer.clone()],
        first_name: first_name.trim().to_owned(),
        last_name: last_name.trim().to_owned(),
        ..Profile::default()
    };
    let (link, secret) = credentials::generate_link(&steps.app, INVITATION_LIFETIME)?;
    let created = UserCreated {
        user: steps.user_id(),
        profile,
        password: None,
        link: Some(link),
    };
    Ok((CommandBody::account(created), secret))
}

/// The user that the request has added. The link that a repeated request generates is not valid.
fn first_user(steps: &CommandSequence, secret: &str) -> Option<FirstUser> {
    let views = steps.app.ports.reads.views();
    let user = views.accounts.user(steps.user_id())?;
    let is_first = user
        .link
        .as_ref()
        .is_some_and(|link| link.hash == credentials::link_hash(secret));
    let link = is_first.then(|| format!("/set-password#{secret}"));
    Some(FirstUser {
        email: user.profile.email.clone(),
        link,
        mailed: false,
    })
}

/// The command that adds the first server, and what it is set up with.
async fn server_command(
    call: &mut Call,
    steps: &CommandSequence,
    form: PostFirstServer,
) -> Result<(ComputeCommand, GuestSetup), ApiError> {
    let PostFirstServer {
        template,
        image,
        ssh_keys,
        cpus,
        disk_bytes,
        name,
        network,
        host,
        memory_bytes,
        jobs,
    } = form;
    // An image or a host may just have been added through another host.
    call.catch_up_with_log().await;
    let source = first_server_source(
        &steps.app.ports.reads.views(),
        call.rights()?,
        template,
        image,
    )?;
    let host = host.filter(|typed| !is_automatic_host(&steps.app, typed));
    let setup = GuestSetup {
        accounts: new_accounts(call, &source)?,
        ssh_keys,
        ..GuestSetup::default()
    };
    let sizes = [
        cpus.map(parse_cpus).transpose()?.map(ServerOption::Cpus),
        disk_bytes.map(ServerOption::Disk),
    ];
    let password = if matches!(source, Source::Added(_)) {
        seal_random_password(call).await?
    } else {
        None
    };
    let new = NewServer {
        customer: Some(steps.customer.clone()),
        host: host
            .as_deref()
            .map(|typed| find_host(&steps.app, "host", typed))
            .transpose()?,
        memory_bytes,
        password,
        nic: NicRequest {
            network,
            ..NicRequest::default()
        },
        ..NewServer::named(
            &name.unwrap_or_else(|| name_with_suffix(&steps.customer, "pbx")),
            source,
        )
    };
    let sealed = seal_setup(call, &setup).await?;
    let mut options = Vec::new();
    let is_off = jobs == Some(false)
        && steps
            .app
            .ports
            .reads
            .views()
            .compute
            .copies()
            .defaults()
            .is_some();
    if is_off {
        options.extend([
            ServerOption::CopyEvery(ReplicationInterval::Off),
            ServerOption::Backup(BackupTarget::Off),
        ]);
    }
    options.extend(sizes.into_iter().flatten());
    let command = ComputeCommand::create(new, options, sealed);
    Ok((command.on_any_host(), setup))
}

fn first_server_source(
    views: &ReadModels,
    rights: &Rights,
    template: String,
    image: Option<String>,
) -> Result<Source, ApiError> {
    let Some(image_name) = image else {
        return check_template(views, &template).map(|()| Source::Template(template));
    };
    let found = find_source(views, rights, image_name.clone()).ok();
    let advice = match found.filter(|source| {
        matches!(source, Source::Added(_)) && !views.compute.inventory().is_iso(source)
    }) {
        _ if !template.is_empty() => "give a template or an image, not both".into(),
        Some(source) => return Ok(source),
        None => RefusalText::advised(
            format!(
                "{} is no image for containers",
                projections::common::quoted(&image_name)
            ),
            "`palisade image list` shows them",
        ),
    };
    Err(ApiError::invalid_field("image", advice))
}

/// Refuses a template that no host knows as the caller's mistake, not as a host's failure.
fn check_template(views: &ReadModels, name: &str) -> Result<(), ApiError> {
    let surveys = views
        .hosts
        .rows()
        .filter_map(|row| views.compute.inventory().capabilities_of(row.host).ok());
    let mut known = surveys
        .flat_map(|capabilities| &capabilities.templates)
        .map(|template| template.name.as_str())
        .peekable();
    if known.peek().is_none() || known.any(|known| known == name) {
        return Ok(());
    }
    let advice = format!(
        "{} is no template; GET /templates lists them",
        projections::common::quoted(name)
    );
    Err(ApiError::invalid_field("template", advice))
}

/// Names the jobs that copy the first server, and notes what it lacks.
fn add_jobs_and_notes(
    views: &ReadModels,
    rights: &Rights,
    added: &mut CustomerAdded,
    wants_jobs: bool,
) {
    let compute = &views.compute;
    let id = added
        .server
        .as_ref()
        .and_then(|server| ServerId::parse(server.started.server.as_deref()?));
    let Some(server) = id.and_then(|id| compute.inventory().server(id)) else {
        return;
    };
    match compute.networks().networks_of(&server.profile).next() {
        None => {
            let advice = "add a network, and then run `palisade server address add`";
            add_note(
                added,
                NoteCode::NoAddress,
                "the server has no address",
                advice,
            );
        }
        Some(network)
            if network.customer == SYSTEM
                && !compute.networks().is_offered(network, &added.name) =>
        {
            let why = why_left_out(rights, Privilege::StorageEdit);
            add_note(added, NoteCode::NoOffer, "no offer of the network", &why);
        }
        Some(_) => {}
    }
    if wants_jobs {
        for is_backup in [false, true] {
            match compute.tasks().schedule_that_protects(server, is_backup) {
                Some(job) => added.jobs.push(job),
                None => note_missing_job(
                    compute
                        .tasks()
                        .option_that_protects(server, is_backup)
                        .err(),
                    is_backup,
                    rights,
                    added,
                ),
            }
        }
    }
}

fn note_missing_job(
    missing: Option<NoCopiesReason>,
    is_backup: bool,
    rights: &Rights,
    added: &mut CustomerAdded,
) {
    let (what, code) = match is_backup {
        true => ("no backup job", NoteCode::NoBackupJob),
        false => ("no replication job", NoteCode::NoReplicationJob),
    };
    match missing {
        Some(NoCopiesReason::CopiesOff) => add_note(
            added,
            code,
            what,
            "the defaults say that replication is off",
        ),
        Some(NoCopiesReason::BackupsOff) => {
            add_note(added, code, what, "the defaults say that backups are off")
        }
        Some(NoCopiesReason::NoOtherHost) => {
            add_note(
                added,
                NoteCode::NoOtherHost,
                what,
                "there is no other host with a pool",
            );
        }
        Some(NoCopiesReason::NoDataset) => {
            add_note(added, NoteCode::NoDataset, what, "there is no dataset")
        }
        None => add_note(
            added,
            code,
            what,
            &why_left_out(rights, Privilege::ReplicationEdit),
        ),
    }
}

/// Why the leader has left out something that needs this privilege.
fn why_left_out(rights: &Rights, privilege: Privilege) -> String {
    match rights.require(privilege) {
        Ok(()) => "it could not be set up with the customer; ask for it by itself".to_owned(),
        Err(refused) => ApiError::from(refused).detail().to_owned(),
    }
}

/// Mails the first user's link. A failure only becomes a note, since the response has the link too.
async fn mail_first_user(steps: &CommandSequence, added: &mut CustomerAdded) {
    if let Some(admin) = &mut added.admin {
        match mail_link(steps, admin).await {
            Ok(is_mailed) => admin.mailed = is_mailed,
            Err(error) => add_note(
                added,
                NoteCode::NotMailed,
                "the link was not mailed",
                error.detail(),
            ),
        }
    }
}

/// Notes what could not be set up. For some codes `why` is the refusal of a command.
fn add_note(added: &mut CustomerAdded, code: NoteCode, what: &str, why: &str) {
    let is_refusal = !matches!(
        code,
        NoteCode::NoAddress | NoteCode::NoOtherHost | NoteCode::NoDataset
    );
    added.notes.push(format!("{what}: {why}"));
    added.note_causes.push(Cause {
        code,
        name: None,
        error: is_refusal.then(|| why.to_owned()),
    });
}

/// Returns whether there was a link, and a mail server to send it.
async fn mail_link(steps: &CommandSequence, admin: &FirstUser) -> Result<bool, ApiError> {
    let user = {
        let views = steps.app.ports.reads.views();
        if views.mail.server.is_none() {
            return Ok(false);
        }
        views
            .accounts
            .user_by_email(&admin.email)
            .map(|user| user.person())
    };
    let Some((user, secret)) = user.zip(
        admin
            .link
            .as_deref()
            .and_then(|link| link.rsplit('#').next()),
    ) else {
        return Ok(false);
    };
    let link = Some(
        steps
            .app
            .ports
            .secrets
            .seal(secret.into(), MAILED_LINK.to_owned())
            .await?,
    );
    steps
        .submit("mail", CommandBody::mail(LoginMailOrdered { user, link }))
        .await
        .map(|_| true)
}

/// A name for something that belongs to a customer, such as `acme-pbx`.
fn name_with_suffix(customer: &str, suffix: &str) -> String {
    format!(
        "{customer:.length$}-{suffix}",
        length = MAX_NAME_LENGTH - 1 - suffix.len()
    )
}
