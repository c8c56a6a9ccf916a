//! The route that adds a partition, and with it a whole customer: quotas, first user, server and
//! its copies.
//!
//! Each is a command of its own. If one of the first five is refused, the earlier ones are taken
//! back. The copies and the mail only add to a customer who works, so their refusals become notes.

use std::sync::Arc;

use api_types::compute::{
    Cause, FirstUser, NoteCode, PartitionAdded, PostFirstServer, PostFirstUser, PostPartition, VpsCreated,
};
use engine_protocol::GuestSetup;
use http::StatusCode;
use log_format::event::{
    BackupTo, CopyEvery, Destination, LoginMailOrdered, PartitionCreated, PartitionRemoved, Privilege,
    Profile, Source, UserCreated, UserRemoved, VpsOption,
};
use log_format::ids::{CommandId, LogIndex, UserId, VpsId};
use log_format::time::Timestamp;
use projections::decide::{
    CommandBody, Compute, ComputeCommand, NewVps, NicRequest, PartitionCommand, Rights, SYSTEM,
    ScheduleState, Vps, VpsChange, plain_email, plain_name, short_name,
};
use projections::read::{EntryFilter, ReadModels, SortOrder};
use warp::reply::Response;

use super::deleted;
use super::quotas::{description_command, limits_command, parse_quotas};

use super::images::find_source;
use super::options::parse_cpus;
use super::setup::{new_accounts, seal_random_password, seal_setup};
use super::{LONGEST_NAME, anywhere, await_task, find_host, is_auto, start_task};
use crate::app::App;
use crate::dto::compute::{ComputeView, vps_created};
use crate::error::{ApiError, Code};
use crate::ports::{At, EntryQuery, MAILED_LINK};
use crate::proofs;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::route::Route;
use crate::routes::users::INVITATION;
use crate::write::IdempotentWrite;

pub(in crate::routes) const ROUTES: &[Route] =
    &[Route::post("/partitions", |call| Box::pin(add(call))).may(Privilege::PartitionEdit).waits()];

/// The minutes between the copies of a new customer's server, in an upgraded cluster whose defaults
/// have none.
const COPY_MINUTES: u16 = 60;

/// How often one order may be refused, and tried again.
const MAX_ATTEMPTS: usize = 32;
/// A refused order is taken back within so many entries.
const UNDONE_WITHIN: u64 = 50_000;

/// The commands of one request.
struct Steps {
    app: Arc<App>,
    write: IdempotentWrite,
    partition: String,
}

impl Steps {
    fn part(&self, name: &str) -> IdempotentWrite {
        // A request that was taken back and is sent again has another partition, and so other ids.
        let since = self.app.ports.reads.views().accounts.partition_since(&self.partition);
        self.write.part_named(format!("{name} {since}").as_bytes())
    }

    async fn submit(&self, name: &str, command: CommandBody) -> Result<LogIndex, ApiError> {
        self.part(name).submit(&self.app.ports, command).await
    }

    /// The command that takes back the customer of this entry.
    fn undoing(&self, created: LogIndex) -> IdempotentWrite {
        self.write.part_named(format!("no customer {created}").as_bytes())
    }

    /// Adds the customer, unless this order has done so before. Returns that entry, and whether he is
    /// still there. Only an order that has taken him back itself adds him again.
    async fn create(&self) -> Result<(LogIndex, bool), ApiError> {
        let (mut write, reads) = (self.write.clone(), &self.app.ports.reads);
        for _ in 0..MAX_ATTEMPTS {
            let before = reads.views().applied();
            let created = CommandBody::account(PartitionCreated { partition: self.partition.clone() });
            let index = write.submit(&self.app.ports, created).await?;
            if before < index && reads.views().accounts.has_partition(&self.partition) {
                return Ok((index, true));
            }
            let made_at = self.find(write.id, index).await?;
            let is_own = |views: &ReadModels| {
                views.accounts.has_partition(&self.partition)
                    && made_at == Some(views.accounts.partition_since(&self.partition))
            };
            let is_there = is_own(&reads.views());
            if is_there || self.find(self.undoing(index).id, index).await?.is_none() {
                return Ok((index, is_there));
            }
            write = self.write.part_named(format!("again {index}").as_bytes());
        }
        Err(ApiError::new(
            Code::KeyReused,
            "this order was refused too often; send it with a new Idempotency-Key",
        ))
    }

    /// When a command took effect, if that was soon after this entry.
    async fn find(&self, command: CommandId, from: LogIndex) -> Result<Option<Timestamp>, ApiError> {
        let [since, until] =
            [0, UNDONE_WITHIN].map(|later| Some(At::Index(LogIndex::new(from.get() + later))));
        let filter = EntryFilter { command: Some(command), ..EntryFilter::default() };
        let query = EntryQuery { since, until, at: None, order: SortOrder::Ascending, most: 1, filter };
        let found = self.app.ports.reads.entries(query).await.map_err(crate::routes::past::problem)?;
        Ok(found.entries.first().map(|(_, envelope)| envelope.accepted_at))
    }
}

async fn add(mut call: Call) -> Result<Response, ApiError> {
    let PostPartition { name, display_name, contact, note, quota, admin, server } = call.json().await?;
    let (mut form, short) = (quota.unwrap_or_default(), short_name(&name));
    let typed = (short != plain_name(&name)).then(|| name.clone());
    (form.display_name, form.contact, form.note) =
        (display_name.or(form.display_name).or(typed), contact.or(form.contact), note.or(form.note));
    let (texts, limits) = (description_command(&short, &form)?, limits_command(&short, &form));
    let quotas = parse_quotas(form)?;
    let steps = Steps { app: call.app.clone(), write: call.write()?, partition: short };
    let (index, is_there) = steps.create().await?;
    let is_more =
        !quotas.is_empty() || limits.is_some() || texts.is_some() || admin.is_some() || server.is_some();
    let mut added =
        PartitionAdded { log_index: index.get(), name: steps.partition.clone(), ..Default::default() };
    if !is_there {
        return respond::json(StatusCode::CREATED, &added);
    }
    let wants_jobs = server.as_ref().is_some_and(|server| server.jobs != Some(false));
    let made = async {
        if !quotas.is_empty() {
            steps
                .submit(
                    "quotas",
                    CommandBody::compute(ComputeCommand::SetQuotas(steps.partition.clone(), quotas)),
                )
                .await?;
        }
        if let Some(limits) = limits {
            steps.submit("limits", CommandBody::compute(limits)).await?;
        }
        if let Some(texts) = texts {
            steps.submit("texts", CommandBody::compute(texts)).await?;
        }
        if let Some(admin) = admin {
            added.admin = Some(add_user(&steps, admin).await.map_err(|error| error.within("admin"))?);
        }
        if let Some(server) = server {
            added.server =
                Some(add_server(&mut call, &steps, server).await.map_err(|error| error.within("server"))?);
        }
        Ok::<_, ApiError>(())
    };
    if let Err(error) = made.await {
        if error.status().is_client_error() {
            take_back(&steps, index).await;
        }
        return Err(error);
    }
    let within = call.wait();
    complete(&steps, &mut added, wants_jobs).await;
    added.log_index = if is_more { steps.app.ports.reads.views().applied().get() } else { added.log_index };
    if let Some(server) = &mut added.server {
        server.started = await_task(&steps.app, server.started.clone(), within).await;
    }
    let mut response = respond::json(StatusCode::CREATED, &added)?;
    let location = format!("/api/v1/partitions/{}", added.name).parse().ok();
    response.headers_mut().extend(location.map(|location| (http::header::LOCATION, location)));
    Ok(response)
}

async fn add_user(
    steps: &Steps,
    PostFirstUser { email, first_name, last_name }: PostFirstUser,
) -> Result<FirstUser, ApiError> {
    let (email, user) = (plain_email(&email), UserId::new(steps.part("user").id.get()));
    let profile = Profile {
        email: email.clone(),
        role: "partition-admin".to_owned(),
        partitions: vec![steps.partition.clone()],
        first_name: first_name.trim().to_owned(),
        last_name: last_name.trim().to_owned(),
        ..Profile::default()
    };
    let (link, secret) = proofs::draw_link(&steps.app, INVITATION)?;
    steps
        .submit("user", CommandBody::account(UserCreated { user, profile, password: None, link: Some(link) }))
        .await?;
    let stored = steps.app.ports.reads.views().accounts.user(user).and_then(|user| user.link.clone());
    let is_first = stored.is_some_and(|link| link.hash == proofs::link_hash(&secret));
    Ok(FirstUser { email, link: is_first.then(|| format!("/set-password#{secret}")), mailed: false })
}

async fn add_server(call: &mut Call, steps: &Steps, form: PostFirstServer) -> Result<VpsCreated, ApiError> {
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
    let source = first_source(&steps.app.ports.reads.views(), call.rights()?, template, image)?;
    let (host, write) = (host.filter(|typed| !is_auto(&steps.app, typed)), steps.part("server"));
    let setup = GuestSetup { accounts: new_accounts(call, &source)?, ssh_keys, ..GuestSetup::default() };
    let sizes = [cpus.map(parse_cpus).transpose()?.map(VpsOption::Cpus), disk_bytes.map(VpsOption::Disk)];
    let password = if matches!(source, Source::Added(_)) { seal_random_password(call).await? } else { None };
    let new = NewVps {
        partition: Some(steps.partition.clone()),
        host: host.as_deref().map(|typed| find_host(&steps.app, "host", typed)).transpose()?,
        memory_bytes,
        password,
        card: NicRequest { network, ..NicRequest::default() },
        ..NewVps::named(&name.unwrap_or_else(|| name_with(&steps.partition, "pbx")), source)
    };
    let is_repeated = steps.app.ports.reads.views().compute.jobs().any(|job| job.command == write.id);
    let sealed = seal_setup(call, &setup).await?;
    let is_off = jobs == Some(false) && steps.app.ports.reads.views().compute.defaults().is_some();
    let off = [VpsOption::CopyEvery(CopyEvery::Off), VpsOption::Backup(BackupTo::Off)];
    let command = ComputeCommand::create(
        new,
        off.into_iter().filter(|_| is_off).chain(sizes.into_iter().flatten()).collect(),
        sealed,
    );
    let started = start_task(&steps.app, &write, anywhere(&steps.app, command)).await?;
    Ok(vps_created(started, if is_repeated { Vec::new() } else { setup.accounts }))
}

fn first_source(
    views: &ReadModels,
    rights: &Rights,
    template: String,
    image: Option<String>,
) -> Result<Source, ApiError> {
    let Some(typed) = image else {
        return check_template(views, &template).map(|()| Source::Template(template));
    };
    let found = find_source(views, rights, typed.clone()).ok();
    let advice =
        match found.filter(|source| matches!(source, Source::Added(_)) && !views.compute.is_iso(source)) {
            _ if !template.is_empty() => "give a template or an image, not both".to_owned(),
            Some(source) => return Ok(source),
            None => format!(
                "{} is no image for containers; `palisade image list` shows them",
                projections::decide::quoted(&typed)
            ),
        };
    Err(ApiError::invalid_field("image", advice))
}

/// A name that no host knows is the caller's mistake, and no fault of a host.
fn check_template(views: &ReadModels, name: &str) -> Result<(), ApiError> {
    let surveys = views.hosts.rows().filter_map(|row| views.compute.survey_of(row.host).ok());
    let mut known = surveys.flat_map(|survey| &survey.templates).map(|own| own.name.as_str()).peekable();
    if known.peek().is_none() || known.any(|own| own == name) {
        return Ok(());
    }
    let advice = format!("{} is no template; GET /templates lists them", projections::decide::quoted(name));
    Err(ApiError::invalid_field("template", advice))
}

/// Removes what the request has made. A partition that has got a server meanwhile stays.
async fn take_back(steps: &Steps, created: LogIndex) {
    let id = UserId::new(steps.part("user").id.get());
    let user = steps.app.ports.reads.views().accounts.user(id).map(|user| user.person());
    if let Some(user) = user {
        drop(steps.submit("no user", CommandBody::account(UserRemoved { user })).await);
    }
    let removal = CommandBody::account(PartitionRemoved { partition: steps.partition.clone() });
    let is_removed = steps.undoing(created).submit(&steps.app.ports, removal).await.is_ok();
    // He would hide an earlier customer of that name from `customer undelete`.
    let kept = deleted::find_customer(&steps.app.ports.reads.views(), &steps.partition);
    if let Some(kept) = kept.filter(|kept| is_removed && kept.servers.is_empty()) {
        drop(steps.submit("nothing kept", deleted::erase(kept)).await);
    }
}

/// Offers the server's network to the customer, has the server copied, and mails the link.
async fn complete(steps: &Steps, added: &mut PartitionAdded, wants_jobs: bool) {
    let id = added.server.as_ref().and_then(|server| VpsId::parse(server.started.vps.as_deref()?));
    let reads = &steps.app.ports.reads;
    let commands = id.map(|id| further_commands(&reads.views(), id, wants_jobs, added)).unwrap_or_default();
    for (name, code, command) in commands {
        if let Err(error) = steps.submit(name, CommandBody::compute(command)).await {
            add_note(added, code, &format!("no {name}"), error.detail());
        }
    }
    if let Some(vps) = id.filter(|_| wants_jobs).and_then(|id| reads.views().compute.vps(id).cloned()) {
        added.jobs =
            [false, true].into_iter().filter_map(|kind| job_of(&reads.views(), &vps, kind)).collect();
    }
    if let Some(admin) = &mut added.admin {
        match mail_link(steps, admin).await {
            Ok(is_mailed) => admin.mailed = is_mailed,
            Err(error) => add_note(added, NoteCode::NotMailed, "the link was not mailed", error.detail()),
        }
    }
}

/// The job that backs a server up, or that copies it to another host.
fn job_of(views: &ReadModels, vps: &Vps, is_backup: bool) -> Option<String> {
    let compute = &views.compute;
    let copies_it = |plan: &&ScheduleState| {
        let is_own_host =
            matches!(plan.schedule.destination, Destination::Host(host, _) if host == vps.place.host);
        // With defaults, a job to a site does not stand for copies to a host.
        let is_of_kind = plan.is_replication() != is_backup
            && (is_backup || compute.defaults().is_none() || plan.schedule.destination.is_host());
        plan.schedule.is_enabled && plan.selects(vps) && is_of_kind && !is_own_host && !plan.is_of_cluster()
    };
    let of_cluster = match is_backup {
        true => vps.safety.backups.clone(),
        false => vps.safety.copies.clone().map(|(job, _)| job).filter(|_| has_other_host(views, vps)),
    };
    compute.plans().find(copies_it).map(|plan| plan.schedule.name.clone()).or(of_cluster)
}

/// Notes what could not be set up. For some codes `why` is the refusal of a command.
fn add_note(added: &mut PartitionAdded, code: NoteCode, what: &str, why: &str) {
    let is_refusal = !matches!(code, NoteCode::NoAddress | NoteCode::NoOtherHost | NoteCode::NoDataset);
    added.notes.push(format!("{what}: {why}"));
    added.note_causes.push(Cause { code, name: None, error: is_refusal.then(|| why.to_owned()) });
}

/// Each command has a name, and the code of the note that its refusal gets.
fn further_commands(
    views: &ReadModels,
    id: VpsId,
    wants_jobs: bool,
    added: &mut PartitionAdded,
) -> Vec<(&'static str, NoteCode, ComputeCommand)> {
    let Some(vps) = views.compute.vps(id) else { return Vec::new() };
    let (partition, network) = (&vps.profile.partition, views.compute.networks_of(&vps.profile).next());
    let offer = network.filter(|network| network.partition == SYSTEM).map(|network| {
        (
            "offer of the network",
            NoteCode::NoOffer,
            ComputeCommand::Partition(
                partition.clone(),
                PartitionCommand::OfferNetwork(network.name.clone()),
            ),
        )
    });
    if network.is_none() {
        let advice = "add a network, and then run `palisade server address add`";
        add_note(added, NoteCode::NoAddress, "the server has no address", advice);
    }
    let jobs = [false, true].into_iter().filter(|_| wants_jobs);
    offer.into_iter().chain(jobs.filter_map(|is_backup| copy_command(views, vps, is_backup, added))).collect()
}

/// The command that has a server copied or backed up, unless a job does that or none can.
fn copy_command(
    views: &ReadModels,
    vps: &Vps,
    is_backup: bool,
    added: &mut PartitionAdded,
) -> Option<(&'static str, NoteCode, ComputeCommand)> {
    let (kind, code) = match is_backup {
        true => ("backup job", NoteCode::NoBackupJob),
        false => ("replication job", NoteCode::NoReplicationJob),
    };
    job_of(views, vps, is_backup).is_none().then_some(())?;
    let option = if is_backup { backup_option(&views.compute) } else { copy_option(views, vps) };
    let option = option.map_err(|(lack, why)| {
        add_note(added, lack.unwrap_or_else(|| code.clone()), &format!("no {kind}"), why)
    });
    Some((kind, code, ComputeCommand::Change(vps.id, VpsChange::default(), vec![option.ok()?])))
}

/// The code and the words for what a copy lacks.
type Lack = (Option<NoteCode>, &'static str);

fn copy_option(views: &ReadModels, vps: &Vps) -> Result<VpsOption, Lack> {
    let defaults = views.compute.defaults().filter(|_| !views.compute.is_upgraded());
    if defaults.is_some_and(|defaults| defaults.copy_minutes.is_none()) {
        return Err((None, "the defaults say that copies are off"));
    }
    let option = has_other_host(views, vps).then_some(VpsOption::CopyEvery(CopyEvery::Minutes(COPY_MINUTES)));
    option.ok_or((Some(NoteCode::NoOtherHost), "there is no other host with a pool"))
}

fn backup_option(compute: &Compute) -> Result<VpsOption, Lack> {
    let name = match compute.defaults().map(|defaults| &defaults.backup) {
        Some(BackupTo::Off) => return Err((None, "the defaults say that backups are off")),
        Some(BackupTo::Dataset(name)) => Some(name),
        Some(BackupTo::Default) | None => compute.datasets().next().map(|first| &first.name),
    };
    let option = name.map(|name| VpsOption::Backup(BackupTo::Dataset(name.clone())));
    option.ok_or((Some(NoteCode::NoDataset), "there is no dataset"))
}

/// Whether another host that answers has a pool of the server's kind.
fn has_other_host(views: &ReadModels, vps: &Vps) -> bool {
    let (compute, shown) = (&views.compute, ComputeView::new(views, views.last_accepted_at()));
    let has_pool = |host| {
        let mut pools = compute.host(host).into_iter().flat_map(|known| &known.survey.pools);
        pools.any(|pool| Some(pool.kind) == compute.store_of(vps))
    };
    compute.engine_hosts().any(|host| host != vps.place.host && shown.is_active(host) && has_pool(host))
}

/// Returns whether there was a link, and a mail server to send it.
async fn mail_link(steps: &Steps, admin: &FirstUser) -> Result<bool, ApiError> {
    let user = {
        let views = steps.app.ports.reads.views();
        views
            .accounts
            .user_by_email(&admin.email)
            .filter(|_| views.mail.server.is_some())
            .map(|user| user.person())
    };
    let Some((user, secret)) = user.zip(admin.link.as_deref().and_then(|link| link.rsplit('#').next()))
    else {
        return Ok(false);
    };
    let link = Some(steps.app.ports.secrets.seal(secret.into(), MAILED_LINK.to_owned()).await?);
    steps.submit("mail", CommandBody::mail(LoginMailOrdered { user, link })).await.map(|_| true)
}

/// A name for something of a partition, such as `acme-pbx`.
fn name_with(partition: &str, ending: &str) -> String {
    format!("{partition:.length$}-{ending}", length = LONGEST_NAME - 1 - ending.len())
}
