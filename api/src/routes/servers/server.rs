//! Routes that create, show, change, start, stop, clone and delete a server.

use api_types::access::Written;
use api_types::compute::{
    self as dto, PatchServer, PostServer, PostServerClone, PostServerStop, PostWhenIdle,
    PutServerMac, ServerProtection,
};
use api_types::routes::{self, JsonBody, PurgeQuery, ShowServerQuery, UrlQuery};
use engine_protocol::{GuestSetup, format_bytes};
use http::StatusCode;
use log_format::event::{
    BackupExclusion, EngineKind, Mac, OwnRules, Privilege, Rule, RuleMode, ServerOption, Source,
};
use log_format::ids::{LogIndex, ServerId};
use projections::access::Rights;
use projections::common::{Refused, quoted, short_name};
use projections::inventory::Server;
use projections::model::ComputeCommand;
use projections::networks::NicRequest;
use projections::servers::{NewClone, NewServer, ServerChange};
use projections::tasks::IdleWork;

use super::images::find_source;
use super::options::{parse_options, parse_safety};
use super::phones::fetch_health;
use super::setup::{new_accounts, seal_root_password, seal_setup};
use crate::dto::compute::{ComputeView, server_created};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{
    find_host, find_server, is_automatic_host, named_or_local_host, parse_choice, parse_field,
};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::tasks::idle::{command_for, idle_deadline};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::CREATE_SERVER, create_server),
    bind!(routes::SHOW_SERVER, show_server),
    bind!(routes::CHANGE_SERVER, change_server),
    bind!(routes::DELETE_SERVER, delete_server),
    bind!(routes::START_SERVER, start_server),
    bind!(routes::STOP_SERVER, stop_server),
    bind!(routes::RESTART_SERVER, restart_server),
    bind!(routes::CLONE_SERVER, clone_server),
    bind!(routes::EJECT_SERVER_ISO, eject_iso),
    bind!(routes::SET_SERVER_MAC, set_mac),
];

/// The template for a new server if the request names neither a template nor an image.
const DEFAULT_TEMPLATE: &str = "busybox";

/// A server's health check as the caller may see it. A command's line may hold a password.
pub(super) fn visible_health_check(rights: &Rights, server: &Server) -> String {
    let check = ServerOption::check(&server.profile.options)
        .cloned()
        .unwrap_or_default();
    if rights.has(Privilege::ServerEnter) {
        check.to_unmasked_string()
    } else {
        check.to_string()
    }
}

async fn show_server(
    mut call: Call,
    query: UrlQuery<ShowServerQuery>,
) -> Result<Reply<dto::ServerWithUsage>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    let app = call.app.clone();
    let (id, host) = context.view(|views| {
        let id = find_server(views, call.rights()?, call.path_value("vps"))?;
        let host = views
            .compute
            .inventory()
            .server(id)
            .map(|server| server.place.host);
        Ok::<_, ApiError>((
            id,
            host.filter(|host| {
                context.past().is_none() && ComputeView::new(views, now).is_active(*host)
            }),
        ))
    })?;
    let ShowServerQuery { usage: wants_usage } = call.query(query)?;
    let usage = match host {
        Some(host) if wants_usage != Some(false) => app.ports.engines.usage(host, id).await,
        Some(_) | None => None,
    };
    let health = fetch_health(&app, |other| Some(*other) == host).await;
    let rights = call.rights()?;
    let cluster = context.cluster();
    let staleness = context.fetch_unless_past(async { cluster.staleness }).await;
    let response = context.view(|views| {
        let view = ComputeView {
            health: &health,
            staleness,
            ..context.compute_view(views, now)
        };
        let server = views.compute.inventory().server(id)?;
        let mut response = view.server_with_usage(server, usage.as_ref());
        response.survival = view.survival_of(server, &cluster);
        response.server.check = visible_health_check(rights, server);
        response.server.safety = view.safety(server, rights.has_access_to_all());
        if rights.has(Privilege::ServerEnter) && response.server.endings.is_some() {
            response.server.endings = view
                .health_of(server)
                .and_then(|server_health| server_health.endings.clone());
        }
        Some(response)
    });
    context.json(&response.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?)
}

pub(in crate::routes) fn parse_nic_request(
    network: Option<String>,
    address: Option<&str>,
    mac: Option<&str>,
) -> Result<NicRequest, ApiError> {
    let address = address
        .map(|typed| parse_field("address", typed, "an address such as 10.1.0.5"))
        .transpose()?;
    Ok(NicRequest {
        network,
        address,
        mac: mac.map(parse_mac).transpose()?,
    })
}

fn parse_mac(text: &str) -> Result<Mac, ApiError> {
    parse_field("mac", text, "a MAC address such as 02:00:5e:10:00:01")
}

fn parse_backup_exclusion(
    typed: Option<dto::BackupExclusion>,
) -> Result<Option<BackupExclusion>, ApiError> {
    typed
        .map(|typed| {
            parse_choice(
                "exclude_from_backup",
                typed.as_str(),
                &BackupExclusion::ALL,
                BackupExclusion::name,
            )
        })
        .transpose()
}

async fn parse_source(
    call: &mut Call,
    template: Option<String>,
    image: Option<String>,
    iso: Option<String>,
) -> Result<Source, ApiError> {
    let (image_name, wants_iso) = match (template, image, iso) {
        (template, None, None) => {
            return Ok(Source::Template(
                template.unwrap_or_else(|| DEFAULT_TEMPLATE.to_owned()),
            ));
        }
        (None, Some(image_name), None) => (image_name, false),
        (None, None, Some(image_name)) => (image_name, true),
        (.., None) => {
            return Err(ApiError::invalid_field(
                "image",
                "give a template or an image, not both",
            ));
        }
        (.., Some(_)) => {
            return Err(ApiError::invalid_field(
                "iso",
                "give an ISO without a template or an image",
            ));
        }
    };
    call.catch_up_with_log().await;
    let views = call.app.ports.reads.views();
    let source = find_source(&views, call.rights()?, image_name.clone())?;
    if wants_iso && !views.compute.inventory().is_iso(&source) {
        let advice = format!(
            "{} is no ISO; give an image from a file whose name ends in .iso",
            quoted(&image_name)
        );
        return Err(ApiError::invalid_field("iso", advice));
    }
    Ok(source)
}

async fn create_server(
    mut call: Call,
    body: JsonBody<PostServer>,
) -> Result<Reply<dto::ServerCreated>, ApiError> {
    let form: PostServer = call.json(body).await?;
    let given = form.options();
    let engine = form
        .engine
        .or_else(|| form.iso.as_ref().map(|_| dto::EngineKind::Qemu));
    let source = parse_source(&mut call, form.template, form.image, form.iso).await?;
    let options = [parse_options(given.clone())?, parse_safety(&call, given)?].concat();
    let is_anywhere = form
        .host
        .as_deref()
        .is_some_and(|typed| is_automatic_host(&call.app, typed));
    let host_name = if is_anywhere {
        None
    } else {
        form.host.as_deref()
    };
    let accounts = new_accounts(&call, &source)?;
    let ssh_keys = form.ssh_keys;
    let environment = form.env;
    let user_data = form.user_data;
    let setup = GuestSetup {
        ssh_keys,
        environment,
        accounts,
        user_data,
        ..GuestSetup::default()
    };
    let new = NewServer {
        customer: form.customer.as_deref().map(short_name),
        host: host_name
            .map(|typed| find_host(&call.app, "host", typed))
            .transpose()?,
        pool: form.pool,
        engine: engine
            .map(|typed| parse_choice("engine", typed.as_str(), &EngineKind::ALL, EngineKind::name))
            .transpose()?,
        memory_bytes: form.memory_bytes,
        grace_seconds: form.grace_seconds,
        may_emulate: form.allow_emulation,
        nic: parse_nic_request(form.network, form.address.as_deref(), form.mac.as_deref())?,
        is_on: form.start.unwrap_or(true),
        ..NewServer::named(&form.name, source)
    };
    super::setup::check_for_engine(&setup, new.engine)?;
    let sealed_setup = seal_setup(&mut call, &setup).await?;
    let password = seal_root_password(&mut call, form.root_password).await?;
    let app = call.app.clone();
    // Check the host again: a missing prerequisite may have been installed a moment ago.
    let host = named_or_local_host(&app, host_name)?;
    if app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .missing_for_containers(host)
        .is_some()
    {
        app.ports.engines.refresh(host).await;
    }
    let command = ComputeCommand::create(NewServer { password, ..new }, options, sealed_setup);
    let started = call
        .start_task(if is_anywhere {
            command.on_any_host()
        } else {
            command
        })
        .await?;
    crate::routes::compute::accepted_response(
        &started.clone(),
        &server_created(started, setup.accounts),
    )
}

fn parse_own_rules(form: ServerProtection) -> Result<OwnRules, ApiError> {
    let mode = |(rule, mode): (String, dto::RuleMode)| {
        Ok((
            parse_choice("rules", &rule, &Rule::ALL, Rule::name)?,
            parse_choice("rules", mode.as_str(), &RuleMode::ALL, RuleMode::name)?,
        ))
    };
    let modes = form
        .rules
        .into_iter()
        .map(mode)
        .collect::<Result<_, ApiError>>()?;
    Ok(OwnRules {
        modes,
        bad_registrations_per_minute: form.bad_registrations_per_minute,
    })
}

/// Refuses a disk limit below the server's current data, since it could then write nothing. Only
/// its host knows the amount.
async fn refuse_disk_below_data(
    call: &mut Call,
    id: ServerId,
    wanted: Option<u64>,
) -> Result<(), ApiError> {
    let Some(wanted) = wanted.filter(|bytes| *bytes > 0) else {
        return Ok(());
    };
    let shrinks = |server: &&Server| {
        server.profile.engine == EngineKind::Lxc
            && ServerOption::disk_bytes(&server.profile.options)
                .is_none_or(|current_limit| wanted < *current_limit)
    };
    let host = call
        .app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .server(id)
        .filter(shrinks)
        .map(|server| server.place.host);
    let Some(host) = host else { return Ok(()) };
    let why = match fetch_data_size(&call.app.clone(), host, id).await {
        Some(data) if data <= wanted => return Ok(()),
        Some(data) => format!(
            "is less than the server's data, {}; remove files first",
            format_bytes(data)
        ),
        None => "may be less than the server's data, which its host has not counted yet; try again"
            .to_owned(),
    };
    Err(ApiError::invalid_field(
        "disk_bytes",
        format!("{} {why}", format_bytes(wanted)),
    ))
}

/// The size of a server's data in bytes. Its host starts to count in the background when asked.
#[expect(
    clippy::disallowed_methods,
    reason = "it pauses between two questions to a host"
)]
async fn fetch_data_size(
    app: &crate::app::App,
    host: log_format::ids::HostId,
    id: ServerId,
) -> Option<u64> {
    const MAX_ATTEMPTS: usize = 20;
    const PAUSE: std::time::Duration = std::time::Duration::from_millis(250);
    for _ in 0..MAX_ATTEMPTS {
        let usage = app.ports.engines.usage(host, id).await?;
        if usage.stale_millis.is_none() && usage.referenced_bytes.is_some() {
            return usage.referenced_bytes;
        }
        tokio::time::sleep(PAUSE).await;
    }
    None
}

async fn change_server(
    mut call: Call,
    body: JsonBody<PatchServer>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let form: PatchServer = call.json(body).await?;
    refuse_disk_below_data(&mut call, server, form.disk_bytes).await?;
    let trunks = super::options::parse_trunks(&form)?;
    let given = form.options();
    let change = ServerChange {
        name: form.name,
        memory_bytes: form.memory_bytes,
        grace_seconds: form.grace_seconds,
        exclusion: parse_backup_exclusion(form.exclude_from_backup)?,
        rules: form.protection.map(parse_own_rules).transpose()?,
        ..ServerChange::default()
    };
    let options = [
        parse_options(given.clone())?,
        trunks,
        parse_safety(&call, given)?,
    ]
    .concat();
    let has_settings = change != ServerChange::default() || !options.is_empty();
    let mut changes = Vec::new();
    // The settings come first, so that they can make the server fit the new owner's quota.
    if has_settings || form.customer.is_none() {
        changes.push(ComputeCommand::Change {
            server,
            change,
            options,
        });
    }
    if let Some(customer) = form.customer {
        let handover = projections::customers::CustomerCommand::TakeServer(server);
        changes.push(ComputeCommand::Customer {
            name: short_name(&customer),
            command: handover,
        });
    }
    call.submit_together(StatusCode::OK, changes).await
}

async fn set_mac(mut call: Call, body: JsonBody<PutServerMac>) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let PutServerMac { mac, live } = call.json(body).await?;
    let change = ServerChange {
        mac: Some(parse_mac(&mac)?),
        is_live: live,
        ..ServerChange::default()
    };
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Change {
            server,
            change,
            options: Vec::new(),
        },
    )
    .await
}

async fn eject_iso(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let empty = vec![ServerOption::Iso(String::new())];
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Change {
            server,
            change: ServerChange::default(),
            options: empty,
        },
    )
    .await
}

async fn delete_server(
    mut call: Call,
    query: UrlQuery<PurgeQuery>,
) -> Result<Reply<dto::StartedTask>, ApiError> {
    let server = call.server().await?;
    let is_purge = super::deleted::is_purge(&call, query)?;
    call.submit_task(if is_purge {
        ComputeCommand::Purge(server)
    } else {
        ComputeCommand::Delete(server)
    })
    .await
}

async fn start_server(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    call.submit_power_change(server, ComputeCommand::Start(server))
        .await
}

async fn stop_server(
    mut call: Call,
    body: JsonBody<PostServerStop>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let PostServerStop {
        grace_seconds,
        when_idle,
        deadline_seconds,
    } = call.json(body).await?;
    let deadline = idle_deadline(PostWhenIdle {
        when_idle: Some(when_idle),
        deadline_seconds,
    })?;
    if deadline.is_none() {
        return call
            .submit_power_change(
                server,
                ComputeCommand::Stop {
                    server,
                    grace_seconds,
                },
            )
            .await;
    }
    let started = call
        .start_task(command_for(server, IdleWork::Stop(grace_seconds), deadline))
        .await?;
    match started.task {
        Some(_) => {
            Ok(crate::routes::compute::accepted_response(&started, &started)?.into_other_answer())
        }
        None => respond::written(StatusCode::OK, LogIndex::new(started.log_index)),
    }
}

async fn clone_server(
    mut call: Call,
    body: JsonBody<PostServerClone>,
) -> Result<Reply<dto::StartedTask>, ApiError> {
    let original = call.server().await?;
    let PostServerClone {
        name,
        network,
        address,
        mac,
        replicate,
        exclude_from_backup,
        start,
        with_trunks,
    } = call.json(body).await?;
    let nic = parse_nic_request(network, address.as_deref(), mac.as_deref())?;
    let exclusion = parse_backup_exclusion(exclude_from_backup)?.unwrap_or_default();
    let clone = NewClone {
        original,
        name,
        nic,
        replicate,
        exclusion,
        is_on: start.unwrap_or(true),
        with_trunks,
    };
    call.submit_task(ComputeCommand::Clone(clone)).await
}

async fn restart_server(
    mut call: Call,
    body: JsonBody<PostWhenIdle>,
) -> Result<Reply<dto::StartedTask>, ApiError> {
    let server = call.server().await?;
    let deadline = idle_deadline(call.optional_json(body).await?)?;
    call.submit_task(command_for(server, IdleWork::Restart, deadline))
        .await
}
