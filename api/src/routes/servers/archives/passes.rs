//! Migration of a machine into a server. A *pass* is one upload of the machine's files. This module
//! has the steps after the first pass, and the routes of later ones.

use std::time::Duration;

use api_types::compute::{MovedIn, StartedTask, TaskState};
use api_types::routes::{PassQuery, UrlQuery};
use engine_protocol::session::SessionRequest;
use engine_protocol::{ArchiveSession, ImportResult};
use http::StatusCode;
use log_format::event::{BackupExclusion, EngineKind, GuestAccess, OwnRules, ServerSpec};
use log_format::ids::ServerId;
use projections::access::SYSTEM;
use projections::common::{RefusalText, Refused};
use projections::model::{CommandBody, ComputeCommand};
use projections::networks::NicRequest;
use projections::servers::ServerChange;
use warp::reply::Response;

use super::send_archive;
use crate::app::App;
use crate::dto::compute::escape_for_display;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::compute::{await_task, start_task};
use crate::routes::networks::probes;
use crate::routes::respond::{self, Reply};
use crate::routes::servers::files::{discard_rest, stream_attachment};
use crate::routes::servers::server_access::ServerAccess;
use crate::write::IdempotentWrite;

/// The memory for a machine whose memory is unknown. FreePBX needs this much.
const DEFAULT_MEMORY_BYTES: u64 = 2 << 30;
/// The time allowed for a shutdown. A machine with a database needs longer than a template's
/// server.
const GRACE_SECONDS: u32 = 90;
/// The label of the snapshot that is taken after the first pass, and gets a restore test.
const FIRST_LABEL: &str = "moved-in";
/// How long a request waits for one of its own tasks, none of which copies data.
const TASK_WAIT: Duration = Duration::from_secs(120);

/// The initial settings of a migrated machine, before its files are read.
pub(super) fn spec_of_machine(name: String) -> ServerSpec {
    ServerSpec {
        name,
        customer: SYSTEM.to_owned(),
        engine: EngineKind::Lxc,
        origin: ImportResult::ORIGIN.to_owned(),
        memory_bytes: DEFAULT_MEMORY_BYTES,
        may_emulate: false,
        grace_seconds: GRACE_SECONDS,
        nics: Vec::new(),
        exclusion: BackupExclusion::Never,
        rules: OwnRules::default(),
        options: Vec::new(),
    }
}

/// The settings that the caller of a first pass has left to be read from the machine's files.
pub(super) struct Choices {
    /// `None`: the server is isolated.
    pub(super) nic: Option<NicRequest>,
    pub(super) has_memory: bool,
}

/// The commands that one request sends about a server.
struct CommandSequence<'a> {
    app: &'a App,
    write: IdempotentWrite,
    server: ServerId,
}

impl CommandSequence<'_> {
    async fn submit(&self, name: &str, command: ComputeCommand) -> Result<(), ApiError> {
        let write = self.write.part_named(name.as_bytes());
        write
            .submit(&self.app.ports, CommandBody::compute(command))
            .await
            .map(drop)
    }

    async fn change(&self, name: &str, change: ServerChange) -> Result<(), ApiError> {
        self.submit(
            name,
            ComputeCommand::Change {
                server: self.server,
                change,
                options: Vec::new(),
            },
        )
        .await
    }

    async fn snapshot(&self, label: &str) -> Result<(), ApiError> {
        let command = ComputeCommand::Snapshot {
            server: self.server,
            label: label.to_owned(),
        };
        let started = start_task(self.app, &self.write.part_named(b"snapshot"), command).await?;
        let ended = await_task(self.app, started, TASK_WAIT).await;
        let failed = || {
            ApiError::new(
                Code::Refused,
                RefusalText::advised(
                    format!("the snapshot {label} was not taken"),
                    "see `palisade tasks`",
                ),
            )
        };
        (ended.state == Some(TaskState::Completed))
            .then_some(())
            .ok_or_else(failed)
    }

    /// Starts a restore test, and returns its task.
    async fn start_test_boot(&self) -> Result<Option<String>, ApiError> {
        self.snapshot(FIRST_LABEL).await?;
        let point = self
            .app
            .ports
            .reads
            .views()
            .compute
            .copies()
            .snapshot_by_label(self.server, FIRST_LABEL)
            .map(|point| point.id);
        let point = point.ok_or_else(|| Refused::NotFound("snapshot", FIRST_LABEL.to_owned()))?;
        Ok(start_task(
            self.app,
            &self.write.part_named(b"test boot"),
            ComputeCommand::RestoreTest(point),
        )
        .await?
        .task)
    }

    /// Gives the server the machine's address and MAC address, unless the caller has chosen others.
    async fn assign_nic(
        &self,
        wanted: NicRequest,
        import_result: &ImportResult,
        notes: &mut Vec<String>,
    ) {
        let mut has_former_address =
            wanted.address.is_some() && wanted.address == import_result.address;
        if let (None, Some(former)) = (wanted.address, import_result.address) {
            let request = NicRequest {
                address: Some(former),
                ..wanted.clone()
            };
            let result = self
                .submit(
                    "former address",
                    ComputeCommand::AddAddress {
                        server: self.server,
                        request,
                    },
                )
                .await;
            has_former_address = result.is_ok();
            notes.extend(refusal_note(
                &format!("it has not got its old address {former}"),
                result,
            ));
        }
        if wanted.address.is_none() && !has_former_address {
            // Probe this address: unlike the old machine's, it must not be in use.
            let command = CommandBody::compute(ComputeCommand::AddAddress {
                server: self.server,
                request: wanted.clone(),
            });
            let result =
                probes::submit_after_probing(self.app, &self.write.part_named(b"address"), command)
                    .await;
            notes.extend(refusal_note("it has no address", result));
        }
        if has_former_address && wanted.mac.is_none() && import_result.mac.is_some() {
            let result = self
                .change(
                    "mac",
                    ServerChange {
                        mac: import_result.mac,
                        ..ServerChange::default()
                    },
                )
                .await;
            notes.extend(refusal_note("it has not got its old MAC address", result));
        }
    }
}

fn refusal_note<T>(what: &str, result: Result<T, ApiError>) -> Option<String> {
    result
        .err()
        .map(|error| format!("{what}: {}", error.detail()))
}

fn moved_in_response(import_result: &ImportResult) -> MovedIn {
    MovedIn {
        changes: import_result
            .changes
            .iter()
            .map(|line| escape_for_display(line))
            .collect(),
        ..MovedIn::default()
    }
}

/// Gives a new server the settings that its files name, and begins its restore test. The server
/// exists by now, so each refusal becomes a note.
pub(super) async fn apply_machine_settings(
    app: &App,
    write: IdempotentWrite,
    started: StartedTask,
    import_result: &ImportResult,
    Choices { nic, has_memory }: Choices,
) -> StartedTask {
    let started = await_task(app, started, TASK_WAIT).await;
    let mut moved = moved_in_response(import_result);
    let Some(server) = started.server.as_deref().and_then(ServerId::parse) else {
        return started;
    };
    let steps = CommandSequence { app, write, server };
    if let Some(wanted) = nic {
        steps
            .assign_nic(wanted, import_result, &mut moved.notes)
            .await;
    }
    if !has_memory && import_result.memory_bytes.is_some() {
        let change = ServerChange {
            memory_bytes: import_result.memory_bytes,
            ..ServerChange::default()
        };
        moved.notes.extend(refusal_note(
            "it has not got its old memory",
            steps.change("memory", change).await,
        ));
    }
    let test_boot = steps.start_test_boot().await;
    moved.test_boot = test_boot.as_ref().ok().cloned().flatten();
    moved
        .notes
        .extend(refusal_note("it got no restore test", test_boot));
    StartedTask {
        moved_in: Some(moved),
        ..started
    }
}

/// Refuses a server that cannot receive a pass. If the server has run and has no snapshot of its
/// own writes, returns the label for one.
fn check_can_receive_pass(app: &App, id: ServerId) -> Result<Option<String>, ApiError> {
    let compute = &app.ports.reads.views().compute;
    let server = compute
        .inventory()
        .server(id)
        .ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
    let name = &server.profile.name;
    let detail = if server.profile.origin != ImportResult::ORIGIN {
        format!(
            "{name} has not moved in from a machine, so it takes no second pass; import under a new name"
        )
    } else if server.is_on {
        format!(
            "{name} is switched on, and a pass replaces its files; run `palisade server stop {name}` first"
        )
    } else {
        let label = format!(
            "before-pass-{}",
            Duration::from_nanos(server.condition.1.nanos()).as_secs()
        );
        return Ok(Some(label).filter(|label| {
            server.last_stop.is_some() && compute.copies().snapshot_by_label(id, label).is_none()
        }));
    };
    Err(ApiError::new(Code::Refused, detail))
}

pub(super) async fn list_files(mut call: Call) -> Result<Response, ApiError> {
    let server_access = ServerAccess::of_server(&mut call).await?;
    check_can_receive_pass(&server_access.app, server_access.server())?;
    let access = GuestAccess::Download {
        path: "/".to_owned(),
        point: None,
    };
    let session = server_access
        .record_and_open(
            access,
            SessionRequest::Archive(ArchiveSession::List(server_access.server())),
        )
        .await?;
    stream_attachment(
        server_access,
        session,
        call.request.connection.disconnect,
        "files",
    )
    .await
}

pub(super) async fn receive_pass(
    mut call: Call,
    query: UrlQuery<PassQuery>,
) -> Result<Reply<MovedIn>, ApiError> {
    let PassQuery {
        changes: has_changes,
    } = call.query(query)?;
    let server_access = ServerAccess::of_server(&mut call).await?;
    let server = server_access.server();
    let label = check_can_receive_pass(&server_access.app, server_access.server())?;
    if let Some(label) = &label {
        CommandSequence {
            app: &server_access.app,
            write: call.idempotent_write()?,
            server,
        }
        .snapshot(label)
        .await?;
    }
    server_access
        .record_access(GuestAccess::Upload {
            path: "/".to_owned(),
        })
        .await?;
    let mut parts = call.request.body.take_chunks();
    let disk_bytes = server_access
        .app
        .ports
        .reads
        .views()
        .compute
        .customers()
        .import_pass_disk_limit(server);
    let request = ArchiveSession::Pass {
        server,
        has_changes,
        disk_bytes,
    };
    let import_result = send_archive(&server_access, request, &mut parts).await;
    if import_result.is_err() {
        discard_rest(parts);
    }
    let notes =
        label.map(|label| format!("the server had run, so the snapshot {label} keeps what it had"));
    let moved = MovedIn {
        notes: Vec::from_iter(notes),
        ..moved_in_response(&import_result.map_err(ApiError::with_connection_close)?)
    };
    respond::json(StatusCode::OK, &moved)
}
