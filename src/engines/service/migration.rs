//! A live move: what the engine services of source and target do, and say to each other.
//!
//! ```text
//! source   Hardware, files ─>    mirror ─>  Mirrored ─>      memory, pause ─>       Go ─>
//! target                <─ Ready                  <─ Ready               <─ Loaded     runs
//! ```
//! The target runs the machine only after `Go`, and the source never continues it after `Go`. Which
//! of them has it in the end is decided in the log.

mod link;
mod source;
mod target;

use std::io::Write;

use engine_protocol::{EngineResponse, Hardware, MigrationRequest, MigrationSession};
use log_format::event::Problem;
use log_format::ids::ServerId;

pub(super) use self::source::undo_handover;
use super::Service;
use super::session::Session;
use crate::context::CallContext;
use crate::problem::{IoContext, missing};
use crate::qemu::hardware;

impl Service {
    pub(super) fn execute_migration_request(
        &self,
        request: MigrationRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        match request {
            MigrationRequest::Check(pool, hardware) => self
                .admit_machine(&pool, *hardware, context)
                .map(|_| EngineResponse::Done),
            MigrationRequest::Conclude(epoch_token) => self
                .conclude_arrival(epoch_token, context)
                .map(EngineResponse::Arrived),
        }
    }

    pub(super) fn serve_migration(
        &self,
        request: MigrationSession,
        mut session: &Session,
    ) -> Result<(), Problem> {
        match request {
            MigrationSession::Describe(server) => {
                let json = serde_json::to_vec(&self.describe_machine(server)?.0)
                    .failed_to("describe the machine")?;
                session
                    .accept()
                    .and_then(|()| session.write_all(&json).failed_to("describe the machine"))
            }
            MigrationSession::Send(epoch_token) => self.send_machine(epoch_token, session),
            MigrationSession::Receive(epoch_token, definition) => {
                self.receive_machine(epoch_token, &definition, session)
            }
        }
    }

    /// Returns a running machine's hardware, and the folder of its volume.
    fn describe_machine(
        &self,
        server: ServerId,
    ) -> Result<(Hardware, std::path::PathBuf), Problem> {
        let (_, volume) = self
            .find_volume(server)?
            .ok_or_else(|| missing(format!("{server} has no volume here")))?;
        Ok((
            hardware::describe(&self.server_dirs.of(server), &volume)?,
            volume,
        ))
    }
}
