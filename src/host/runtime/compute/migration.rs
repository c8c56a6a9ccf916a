//! The target host's part in a live move: it connects the source host's engine service with its
//! own.

use std::future::pending;
use std::time::Duration;

use api::ports::GuestSession;
use engine_protocol::session::{Frame, SessionRequest};
use engine_protocol::{
    EngineRequest, EngineResponse, EpochToken, Hardware, MigrationRequest, MigrationSession,
    Progress,
};
use log_format::event::{Problem, ProblemCode, Step};
use log_format::ids::HostId;
use projections::servers::plan::actions::LiveMove;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::time::timeout;

use super::host::EngineHost;

/// How long the source may take to describe its machine.
const DESCRIPTION_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the target's service has for its last frames once the source has ended.
const LAST_FRAMES_TIMEOUT: Duration = Duration::from_secs(30);

fn connection_ended() -> Problem {
    Problem::new(
        ProblemCode::TargetUnreachable,
        "the connection to the machine's host has ended",
    )
}

impl EngineHost {
    async fn open_migration(
        &self,
        host: HostId,
        session: MigrationSession,
    ) -> Result<GuestSession, Problem> {
        self.open_session_at(host, SessionRequest::Migration(session))
            .await
    }

    async fn hardware_of(&self, machine: &LiveMove) -> Result<Hardware, Problem> {
        let mut session = self
            .open_migration(
                machine.from,
                MigrationSession::Describe(machine.epoch_token.server),
            )
            .await?;
        match timeout(DESCRIPTION_TIMEOUT, session.output.recv()).await {
            Ok(Some(Frame::Data(json))) => serde_json::from_slice(&json).map_err(|_| {
                Problem::new(
                    ProblemCode::Invalid,
                    "the machine's host runs a later version of Palisade",
                )
            }),
            Ok(Some(Frame::Failed(problem))) => Err(problem),
            Ok(_) | Err(_) => Err(connection_ended()),
        }
    }

    pub(super) async fn check_hardware(
        &self,
        machine: &LiveMove,
    ) -> Result<EngineResponse, Problem> {
        let check = MigrationRequest::Check(
            machine.definition.pool.clone(),
            self.hardware_of(machine).await?.into(),
        );
        self.client.execute(EngineRequest::Migration(check)).await
    }

    /// Migrates the machine to this host. The local engine service says afterwards whether it has
    /// arrived, also if an earlier process of this host began the migration.
    pub(super) async fn migrate(
        &self,
        machine: &LiveMove,
        report_progress: impl Fn(Progress),
    ) -> Result<EngineResponse, Problem> {
        let relayed = self.relay_machine(machine, report_progress).await;
        let answer = self
            .client
            .execute(EngineRequest::Migration(MigrationRequest::Conclude(
                machine.epoch_token,
            )))
            .await?;
        if matches!(answer, EngineResponse::Arrived(Some(_))) {
            Ok(answer)
        } else {
            Err(relayed.err().unwrap_or_else(connection_ended))
        }
    }

    async fn relay_machine(
        &self,
        machine: &LiveMove,
        report_progress: impl Fn(Progress),
    ) -> Result<(), Problem> {
        let hardware = self.hardware_of(machine).await?;
        let total_bytes = hardware
            .data_bytes
            .saturating_add(hardware.definition.memory_bytes);
        let receive =
            MigrationSession::Receive(machine.epoch_token, machine.definition.clone().into());
        let mut source = self
            .open_migration(machine.from, MigrationSession::Send(machine.epoch_token))
            .await?;
        let mut target = self.open_migration(self.local_host_id(), receive).await?;
        let mut done_bytes = 0;
        let count_bytes = |bytes| {
            done_bytes += bytes;
            report_progress(Progress {
                done_bytes,
                total_bytes: Some(total_bytes.max(done_bytes)),
                ..Progress::default()
            });
        };
        let from_source = async {
            forward(&mut source.output, &target.input, count_bytes).await?;
            timeout(LAST_FRAMES_TIMEOUT, pending())
                .await
                .map_err(|_| connection_ended())
        };
        tokio::select! {
            result = from_source => result,
            result = forward(&mut target.output, &source.input, drop) => result,
        }
    }

    /// Refuses to send a machine unless the log has a live move of it to that host, in that epoch.
    pub(super) async fn admit_migration(
        &self,
        to: HostId,
        session: &MigrationSession,
    ) -> Result<(), Problem> {
        let refused = || Problem::new(ProblemCode::Fenced, "the source's log has no such move");
        let epoch_token = match session {
            MigrationSession::Describe(_) => return Ok(()),
            MigrationSession::Send(epoch_token) => *epoch_token,
            MigrationSession::Receive(..) => return Err(refused()),
        };
        let unconfirmed = || {
            Problem::new(
                ProblemCode::TargetUnreachable,
                "the source hears no majority",
            )
        };
        self.host
            .catch_up_with_leader()
            .await
            .ok_or_else(unconfirmed)?;
        let views = self.host.views();
        let mut moves = views
            .compute
            .inventory()
            .open_tasks()
            .filter(|task| task.step() == Some(Step::Migrate) && task.host() == to);
        let is_in_log = moves.any(|task| {
            task.server().map(|server| EpochToken {
                server,
                epoch: task.epoch,
            }) == Some(epoch_token)
        });
        is_in_log.then_some(()).ok_or_else(refused)
    }
}

/// Forwards the data of one engine service to the other, and returns how the sender ended.
async fn forward(
    from: &mut Receiver<Frame>,
    to: &Sender<Frame>,
    mut count_bytes: impl FnMut(u64),
) -> Result<(), Problem> {
    loop {
        match from.recv().await {
            Some(Frame::Data(bytes)) => {
                count_bytes(bytes.len() as u64);
                // If the send fails, the receiver's last frame says why.
                let _ = to.send(Frame::Data(bytes)).await;
            }
            Some(Frame::Exit(_)) => return Ok(()),
            Some(Frame::Failed(problem)) => return Err(problem),
            Some(_) | None => return Err(connection_ended()),
        }
    }
}
