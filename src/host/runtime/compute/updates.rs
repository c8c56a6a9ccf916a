//! The two steps of an update that its server's host carries out: the command, and the wait until
//! the server serves again.

mod verdict;

use std::net::IpAddr;
use std::time::Duration;

use api::packages;
use api::ports::{GuestSession, UPDATE_COMMAND, UPDATE_OUTPUT};
use engine_protocol::session::{Exec, Frame, SessionRequest};
use engine_protocol::{HealthCheckResult, HealthProbe};
use log_format::event::{
    CommandRun, Output, Problem, ProblemCode, Sealed, TestCallOccasion, UpdateCommand,
};
use log_format::ids::{ServerId, TaskId};
use log_format::time::Timestamp;
use projections::servers::plan::checks::health_probe_of;
use sensors::service::Summary;
use tokio::time::{sleep, timeout};

use self::verdict::{Wait, service_state};
use super::host::EngineHost;
use crate::runtime::locks::lock;

/// How many bytes from the end of a command's output are kept.
const KEPT_OUTPUT_BYTES: usize = 4_096;
/// The pause between two health checks. No PBX restarts in less time.
const CHECK_INTERVAL: Duration = Duration::from_millis(300);
/// How long the engine service may search a container for what a failed command has changed.
const CHANGE_SEARCH_TIMEOUT: Duration = Duration::from_secs(60);
/// The command's environment. It keeps a package manager from prompting, since the command has no
/// input.
const COMMAND_ENVIRONMENT: [&str; 1] = ["DEBIAN_FRONTEND=noninteractive"];

/// The log's data about an update.
struct Update {
    server: ServerId,
    addresses: Vec<IpAddr>,
    probe: Option<HealthProbe>,
    boot_limit: Duration,
    command: UpdateCommand,
    run: Option<CommandRun>,
}

fn engine_failure(detail: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::EngineFailed, detail)
}

/// Ends the session that watches a container's files, and returns whether none has changed. Any
/// failure counts as a change.
async fn is_unchanged(mut watch: GuestSession) -> bool {
    // If the send fails, the session's last frame says why.
    let _ = watch.input.send(Frame::End).await;
    matches!(
        timeout(CHANGE_SEARCH_TIMEOUT, watch.output.recv()).await,
        Ok(Some(Frame::Exit(0)))
    )
}

impl EngineHost {
    /// Permits the update's command to run. The log cannot show whether a command had begun when
    /// its host's process ended. So only the process that has seen the update's last wait end runs
    /// the command, and only once.
    pub(super) fn allow_command(&self, task: TaskId) {
        let views = self.host.views();
        let mut due = lock(&self.permitted_commands);
        due.retain(|id| {
            views
                .compute
                .inventory()
                .task(*id)
                .is_some_and(|task| task.end.is_none())
        });
        due.insert(task);
    }

    fn update_from_log(&self, task: TaskId) -> Result<Update, Problem> {
        let compute = &self.host.views().compute;
        let found = compute.inventory().task(task).and_then(|task| {
            let server = compute.inventory().server(task.server()?)?;
            Some(Update {
                server: server.id,
                addresses: server
                    .profile
                    .addresses()
                    .map(|address| address.address)
                    .collect(),
                probe: compute
                    .inventory()
                    .required_check(server)
                    .and_then(|check| health_probe_of(compute.servers(), server, check)),
                boot_limit: server.boot_limit(),
                command: compute.tasks().update_command_of(task)?.clone(),
                run: task.command_run().cloned(),
            })
        });
        found
            .ok_or_else(|| Problem::new(ProblemCode::Missing, "the update is no longer in the log"))
    }

    fn summary_of(&self, update: &Update) -> Summary {
        let now = self.host.clocks.now().wall;
        self.sensors
            .get()
            .map(|sensors| sensors.summary(&update.addresses, now))
            .unwrap_or_default()
    }

    pub(super) async fn run_command(&self, task: TaskId) -> Result<Output, Problem> {
        if !lock(&self.permitted_commands).remove(&task) {
            return Err(engine_failure(
                "the command was interrupted, since Palisade was restarted on its host",
            ));
        }
        let update = self.update_from_log(task)?;
        let opened = self
            .secrets
            .open(update.command.words.clone(), UPDATE_COMMAND.to_owned())
            .await;
        let arguments = serde_json::from_slice(&opened.map_err(engine_failure)?)
            .map_err(|_| engine_failure("the command cannot be read"))?;
        let has_answered = self.record_reply_before_update(
            task,
            self.check_health(update.server, update.probe.clone()).await,
        );
        let before = service_state(has_answered, &self.summary_of(&update));
        let mut output = Vec::new();
        let mut silent_at = None;
        let limit = Duration::from_secs(update.command.timeout_seconds.into());
        // Watch the server's files for changes. The engine service refuses this for a VM, whose
        // files it cannot see.
        let watch = self
            .open_session_at(self.local_host_id(), SessionRequest::Changes(update.server))
            .await;
        let exit_code = tokio::select! {
            ended = timeout(limit, self.execute_in_guest(update.server, arguments, &mut output)) => ended.ok().transpose()?,
            never = self.record_first_silence(&update, &mut silent_at) => match never {},
        };
        let has_changed_nothing = match (exit_code, watch) {
            // A command that was ended at its time limit may still be writing.
            (None | Some(0), _) => false,
            (Some(code), _) if update.command.program == packages::PROGRAM => {
                code == packages::UNCHANGED_EXIT_CODE
            }
            (Some(_), Ok(watch)) => is_unchanged(watch).await,
            (Some(_), Err(_)) => false,
        };
        let run = Box::new(CommandRun {
            exit_code,
            output: self.encrypt_output(output).await,
            before,
            silent_at,
        });
        let cluster_knows_unchanged = self.host.views().compute.tasks().knows_unchanged_updates();
        Ok(if has_changed_nothing && cluster_knows_unchanged {
            Output::Unchanged(run)
        } else {
            Output::Ran(run)
        })
    }

    /// Runs the command and keeps the end of its output. Dropping the future ends the command.
    async fn execute_in_guest(
        &self,
        server: ServerId,
        command: Vec<String>,
        output: &mut Vec<u8>,
    ) -> Result<u8, Problem> {
        let exec = Exec {
            command,
            env: COMMAND_ENVIRONMENT.map(str::to_owned).into(),
            ..Exec::default()
        };
        let mut session = self
            .open_session_at(self.local_host_id(), SessionRequest::Exec(server, exec))
            .await?;
        // If the send fails, the session's last frame says why.
        let _ = session.input.send(Frame::End).await;
        loop {
            match session
                .output
                .recv()
                .await
                .ok_or_else(|| engine_failure("the command's session was cut"))?
            {
                Frame::Data(bytes) | Frame::Errors(bytes) => output.extend(bytes),
                Frame::Exit(code) => return Ok(code),
                Frame::Failed(problem) => return Err(problem),
                Frame::End | Frame::Resize(_) => {}
            }
            output.drain(..output.len().saturating_sub(KEPT_OUTPUT_BYTES));
        }
    }

    /// Finds out whether the command restarts the PBX, whose trunks must then register again.
    async fn record_first_silence(
        &self,
        update: &Update,
        silent_at: &mut Option<Timestamp>,
    ) -> std::convert::Infallible {
        while silent_at.is_none() && matches!(update.probe, Some(HealthProbe::Sip { .. })) {
            let asked_at = self.host.clocks.now().wall;
            if self.check_health(update.server, update.probe.clone()).await
                == HealthCheckResult::Silent
            {
                *silent_at = Some(asked_at);
            }
            sleep(CHECK_INTERVAL).await;
        }
        std::future::pending().await
    }

    async fn encrypt_output(&self, output: Vec<u8>) -> Option<Sealed> {
        let sealed = self
            .secrets
            .seal(
                Some(output).filter(|bytes| !bytes.is_empty())?,
                UPDATE_OUTPUT.to_owned(),
            )
            .await;
        sealed
            .inspect_err(|error| tracing::warn!("cannot keep the output of an update: {error}"))
            .ok()
    }

    pub(super) async fn await_service(&self, task: TaskId) -> Result<Output, Problem> {
        let update = self.update_from_log(task)?;
        let run = update
            .run
            .as_ref()
            .ok_or_else(|| engine_failure("the command has not ended"))?;
        let mut wait = Wait::new(run, update.boot_limit);
        let began = self.host.clocks.now().monotonic;
        loop {
            let asked_at = self.host.clocks.now().wall;
            let reply = self.check_health(update.server, update.probe.clone()).await;
            let drops_unknown_sources = reply == HealthCheckResult::Nearby;
            let reply = self.judge_reply_after_update(task, &update.addresses, reply);
            let waited = self.host.clocks.now().monotonic.saturating_sub(began);
            if let Some(verdict) =
                wait.record_check(reply, asked_at, &self.summary_of(&update), waited)
            {
                verdict.map_err(engine_failure)?;
                // If the server drops unknown sources, its phones have shown that it works, and the
                // guest's new firewall would only drop the test call.
                if !drops_unknown_sources {
                    self.call_for_update(task, TestCallOccasion::Update).await;
                }
                return Ok(Output::Done);
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}
