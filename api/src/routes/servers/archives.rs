//! Routes that export a server or a backup as one `.tar.zst`, and make a server from such a file
//! or from the root of a machine.

#![expect(
    clippy::disallowed_methods,
    reason = "an import goes on in a task of its own"
)]

mod head;
mod passes;

use api_types::access::Written;
use api_types::compute::StartedTask;
use api_types::routes::{self, ServerExportQuery, ServerImportQuery, UrlQuery};
use bytes::Bytes;
use engine_protocol::session::SessionRequest;
use engine_protocol::{ArchiveSession, EpochToken, ImportResult, Manifest, RepositorySession};
use futures_util::stream::{self, StreamExt};
use http::StatusCode;
use log_format::event::{
    GuestAccess, Privilege, Problem, ProblemCode, RecoveryPoint, ServerOption, ServerSpec,
};
use log_format::ids::TaskId;
use projections::access::SYSTEM;
use projections::common::{RefusalText, Refused, normalise_name};
use projections::model::{CommandBody, ComputeCommand, RemoteCommand, Trusted};
use projections::networks::NicRequest;
use projections::servers::plan::manifests::Manifests;
use projections::servers::{IncomingServer, NewImport, dropped_settings};
use warp::reply::Response;

use self::head::Head;
use self::passes::Choices;
use super::files::{
    BodyParts, discard_rest, find_readable_point, next_part, send_body, stream_attachment,
};
use super::options::parse_check;
use super::server::parse_nic_request;
use super::server_access::{ServerAccess, api_error};
use crate::app::App;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::compute::{find_host, find_point, start_task};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::EXPORT_SERVER, export_server),
    bind!(routes::EXPORT_POINT, export_by_id),
    bind!(routes::IMPORT_SERVER, import),
    bind!(routes::LIST_IMPORTED_FILES, passes::list_files),
    bind!(routes::UPDATE_IMPORTED_SERVER, passes::receive_pass),
];

async fn export_server(
    mut call: Call,
    query: UrlQuery<ServerExportQuery>,
) -> Result<Response, ApiError> {
    if let ServerExportQuery {
        point: Some(point_name),
    } = call.query(query)?
    {
        call.catch_up_with_log().await;
        let point = find_readable_point(
            &call.app.ports.reads.views(),
            call.rights()?,
            call.path_value("vps"),
            &point_name,
        )?;
        return export_point(call, point).await;
    }
    let server_access = ServerAccess::of_server(&mut call).await?;
    let (pool, manifest) = {
        let cluster = server_access.app.ports.engines.cluster();
        let views = server_access.app.ports.reads.views();
        let not_found = || Refused::NotFound("virtual server", server_access.server().to_string());
        let server = views
            .compute
            .inventory()
            .server(server_access.server())
            .ok_or_else(not_found)?;
        (
            server.place.pool.clone(),
            Manifests {
                servers: views.compute.servers(),
                cluster,
            }
            .of_server(server),
        )
    };
    let name = format!("{}.tar.zst", manifest.name);
    let request = SessionRequest::Archive(ArchiveSession::Export(pool, Box::new(manifest)));
    let session = server_access
        .record_and_open(GuestAccess::Export(None), request)
        .await?;
    stream_attachment(
        server_access,
        session,
        call.request.connection.disconnect,
        &name,
    )
    .await
}

async fn export_by_id(mut call: Call) -> Result<Response, ApiError> {
    call.catch_up_with_log().await;
    let point = {
        let views = call.app.ports.reads.views();
        let rights = call.rights()?;
        let id_prefix = call.path_value("point");
        let id = find_point(&views, rights, id_prefix)?;
        let server = views
            .compute
            .inventory()
            .points()
            .find(|point| point.id == id)
            .map(|point| point.server.to_string());
        find_readable_point(&views, rights, &server.unwrap_or_default(), &id.to_string())?
    };
    export_point(call, point).await
}

async fn export_point(mut call: Call, point: RecoveryPoint) -> Result<Response, ApiError> {
    let server_access = ServerAccess::new(
        &mut call,
        point.server,
        point.profile.customer.clone(),
        point.place.host,
    )?;
    let manifest = {
        let cluster = server_access.app.ports.engines.cluster();
        let views = server_access.app.ports.reads.views();
        Box::new(
            Manifests {
                servers: views.compute.servers(),
                cluster,
            }
            .of_point(&point),
        )
    };
    let name = format!("{}-{:.8}.tar.zst", manifest.name, point.id.to_string());
    let pool = point.place.pool.clone();
    server_access
        .record_access(GuestAccess::Export(Some(point.id)))
        .await?;
    let request = match server_access.repository_of(&point).await? {
        Some(access) => {
            SessionRequest::Repository(access, RepositorySession::Export(pool, manifest))
        }
        None => SessionRequest::Archive(ArchiveSession::Export(pool, manifest)),
    };
    let session = server_access.open_session(request).await?;
    stream_attachment(
        server_access,
        session,
        call.request.connection.disconnect,
        &name,
    )
    .await
}

/// The server's primary NIC; `None` if it gets no network, since it had none or is `isolated`.
pub(super) fn nic_for(
    had_nic: bool,
    wanted: NicRequest,
    isolated: bool,
) -> Result<Option<NicRequest>, ApiError> {
    let is_chosen = wanted != NicRequest::default();
    if isolated && is_chosen {
        return Err(ApiError::invalid_field(
            "isolated",
            "an isolated server has no network and no address",
        ));
    }
    Ok((is_chosen || (had_nic && !isolated)).then_some(wanted))
}

/// A client that disconnects drops its handler, but the task that it has started must still be
/// cancelled.
async fn import(
    mut call: Call,
    query: UrlQuery<ServerImportQuery>,
) -> Result<Reply<StartedTask>, ApiError> {
    if call.query(query)?.dry_run {
        return Ok(dry_run_import(call, query).await?.into_other_answer());
    }
    let work = async move {
        let mut parts = call.request.body.take_chunks();
        let started = import_from(&mut call, query, &mut parts).await;
        if started.is_err() {
            discard_rest(parts);
        }
        let started = started.map_err(ApiError::with_connection_close)?;
        crate::routes::compute::accepted_response(&started, &started)
    };
    tokio::spawn(work)
        .await
        .map_err(|_| ApiError::new(Code::Internal, "the import was not completed"))?
}

/// Asks the leader whether it would accept a machine's root file system with these settings.
async fn dry_run_import(
    mut call: Call,
    query: UrlQuery<ServerImportQuery>,
) -> Result<Reply<Written>, ApiError> {
    discard_rest(call.request.body.take_chunks());
    let query: ServerImportQuery = call.query(query)?;
    let wanted = parse_nic_request(
        query.network.clone(),
        query.address.as_deref(),
        query.mac.as_deref(),
    )?;
    let host = query
        .host
        .as_ref()
        .map(|typed| find_host(&call.app, "host", typed))
        .transpose()?;
    let new = incoming_server(&query, None, nic_for(true, wanted, query.isolated)?)?;
    let import = NewImport {
        new,
        host,
        pool: query.pool,
        original: None,
        with_trunks: query.with_trunks,
    };
    let command = ComputeCommand::Remote(RemoteCommand::TryImport(Box::new(import)));
    call.mark_body_secret()?;
    let index = call.submit(CommandBody::compute(command)).await?;
    respond::written(StatusCode::OK, index)
}

async fn import_from(
    call: &mut Call,
    query: UrlQuery<ServerImportQuery>,
    parts: &mut BodyParts,
) -> Result<StartedTask, ApiError> {
    let query: ServerImportQuery = call.query(query)?;
    let wanted = parse_nic_request(
        query.network.clone(),
        query.address.as_deref(),
        query.mac.as_deref(),
    )?;
    let host = query
        .host
        .as_ref()
        .map(|typed| find_host(&call.app, "host", typed))
        .transpose()?;
    let slot = call.acquire_stream_slot()?;
    let (manifest, first_bytes) = read_manifest(parts).await?;
    let nic = nic_for(
        manifest
            .as_ref()
            .is_none_or(|manifest| !manifest.nics.is_empty()),
        wanted,
        query.isolated,
    )?;
    let new = incoming_server(&query, manifest.as_ref(), nic.clone())?;
    // The body is not known yet, so a repeated request cannot be told from another one.
    call.mark_body_secret()?;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let requested_spec = new.spec.clone();
    let original = manifest.as_ref().map(|manifest| manifest.id);
    let import = Box::new(NewImport {
        new,
        host,
        pool: query.pool,
        original,
        with_trunks: query.with_trunks,
    });
    let command = if query.keep_settings {
        RemoteCommand::KeepSettings(Trusted::Import(import))
    } else {
        RemoteCommand::ImportCopy(import)
    };
    let mut started = start_task(&app, &write, ComputeCommand::Remote(command)).await?;
    let is_owner_chosen = query.customer.is_some() || !call.rights()?.has_access_to(SYSTEM);
    let task = started.task.as_deref().and_then(TaskId::parse);
    let task = task.ok_or_else(|| ApiError::new(Code::Internal, "the import has no task"))?;
    started.dropped = original
        .map(|_| settings_not_kept_by_task(&app, &started, &requested_spec, is_owner_chosen))
        .unwrap_or_default();
    drop(slot);
    let rest = std::mem::replace(parts, stream::empty().boxed());
    *parts = stream::iter([Ok(Bytes::from(first_bytes))])
        .chain(rest)
        .boxed();
    match fill_volume(call, task, manifest.is_some(), parts).await {
        Ok(_) if manifest.is_some() => Ok(started),
        Ok(arrival) => {
            let choices = Choices {
                nic,
                has_memory: query.memory_bytes.is_some(),
            };
            Ok(passes::apply_machine_settings(&app, write, started, &arrival, choices).await)
        }
        Err(error) => {
            // The task may have failed by itself. If the leader is gone, it fails after a minute.
            let cancel = CommandBody::compute(ComputeCommand::Cancel(task));
            drop(write.part_named(b"cancel").submit(&app.ports, cancel).await);
            Err(error)
        }
    }
}

/// Describes the server to import: the one in an export's manifest, or else a migrated machine. A
/// migrated server stays off, since the old machine may still be in service. Its address is left
/// unset, since its files may name one.
fn incoming_server(
    query: &ServerImportQuery,
    manifest: Option<&Manifest>,
    nic: Option<NicRequest>,
) -> Result<IncomingServer, ApiError> {
    let advice = "this is no export, so it needs a name for its server, as in --as pbx1";
    let mut spec = match (manifest, &query.name) {
        (Some(manifest), _) => manifest.to_server_spec(),
        (None, Some(name)) => passes::spec_of_machine(name.clone()),
        (None, None) => return Err(ApiError::invalid_field("name", advice)),
    };
    if let Some(bytes) = query.disk_bytes {
        spec.set(ServerOption::Disk(bytes));
    }
    if let Some(typed) = &query.check {
        spec.set(ServerOption::Check(parse_check(typed)?));
    }
    spec.memory_bytes = query.memory_bytes.unwrap_or(spec.memory_bytes);
    Ok(IncomingServer {
        spec,
        name: query.name.clone(),
        customer: query.customer.as_deref().map(normalise_name),
        nic: nic.filter(|nic| manifest.is_some() || nic.address.is_some()),
        is_on: manifest.is_some() && query.start.unwrap_or(true),
    })
}

/// The settings in a manifest that the imported server did not get.
pub(in crate::routes) fn settings_not_kept_by_task(
    app: &App,
    started: &StartedTask,
    requested: &ServerSpec,
    is_owner_chosen: bool,
) -> Vec<String> {
    let compute = &app.ports.reads.views().compute;
    let task = started
        .task
        .as_deref()
        .and_then(TaskId::parse)
        .and_then(|task| compute.inventory().task(task));
    task.and_then(|task| task.profile.as_ref())
        .map(|created| settings_not_kept(requested, created, is_owner_chosen))
        .unwrap_or_default()
}

/// The names of the requested settings that the created server did not get.
pub(super) fn settings_not_kept(
    requested: &ServerSpec,
    created: &ServerSpec,
    is_owner_chosen: bool,
) -> Vec<String> {
    let owner = (!is_owner_chosen && requested.customer != created.customer).then_some("partition");
    owner
        .into_iter()
        .chain(dropped_settings(requested, created))
        .map(str::to_owned)
        .collect()
}

/// Reads the manifest from the start of the body, unless that is the root of a machine. Also
/// returns the bytes that were consumed.
async fn read_manifest(parts: &mut BodyParts) -> Result<(Option<Manifest>, Vec<u8>), ApiError> {
    let no_export = |why: RefusalText| ApiError::new(Code::InvalidField, why).in_field("body");
    let mut head = Head::new().map_err(no_export)?;
    while !head.is_complete()
        && let Some(part) = next_part(parts).await?
    {
        head.push(&part).map_err(no_export)?;
    }
    head.finish().map_err(no_export)
}

async fn fill_volume(
    call: &mut Call,
    task: TaskId,
    is_export: bool,
    body: &mut BodyParts,
) -> Result<ImportResult, ApiError> {
    let found = {
        let compute = &call.app.ports.reads.views().compute;
        compute.inventory().task(task).and_then(|task| {
            Some((
                task.subject.clone()?,
                task.at.clone(),
                task.epoch,
                compute.customers().import_limit(task),
            ))
        })
    };
    let (subject, at, epoch, limit) =
        found.ok_or_else(|| Refused::NotFound("task", task.to_string()))?;
    let server_access = ServerAccess::new(call, subject.id, subject.customer, at.host)?
        .with_required_privilege(Privilege::ServerEdit);
    let epoch_token = EpochToken {
        server: subject.id,
        epoch,
    };
    let request = match limit {
        _ if !is_export => ArchiveSession::MoveIn(at.pool, epoch_token, limit),
        Some(bytes) => ArchiveSession::ImportWithin(at.pool, epoch_token, bytes),
        None => ArchiveSession::Import(at.pool, epoch_token),
    };
    send_archive(&server_access, request, body).await
}

/// Sends the archive to the engine service. The result is empty if the archive is a server's
/// export, and not a machine's root file system.
async fn send_archive(
    server_access: &ServerAccess,
    request: ArchiveSession,
    body: &mut BodyParts,
) -> Result<ImportResult, ApiError> {
    let session = server_access
        .open_session(SessionRequest::Archive(request))
        .await?;
    let reply = send_body(server_access, session, body).await?;
    reply
        .map(|json| serde_json::from_slice(&json).unwrap_or_default())
        .map_err(|problem| {
            // A damaged file is reported as the caller's error, not the host's.
            let code = if problem.code == ProblemCode::CorruptStream {
                ProblemCode::Invalid
            } else {
                problem.code
            };
            api_error(Problem { code, ..problem })
        })
}
