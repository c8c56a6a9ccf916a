//! Serves the later passes of a machine's import: the list of its server's files, and the changes.

use std::fs::File;

use engine_protocol::ImportResult;
use engine_protocol::session::Frame;
use log_format::event::Problem;
use log_format::ids::ServerId;

use crate::images::passes::{self, Incoming};
use crate::problem::{IoContext, failed, invalid};
use crate::service::locks::LockKind;
use crate::service::session::Session;
use crate::service::{Service, find_guest};

impl Service {
    pub(super) fn list_files(&self, server: ServerId, session: &Session) -> Result<(), Problem> {
        let (_, volume) = self.container_volume(server)?;
        session.accept()?;
        session.cancel_on_disconnect(|context| passes::write_listing(&volume, session, context))
    }

    pub(super) fn receive_pass(
        &self,
        server: ServerId,
        has_changes: bool,
        disk_bytes: Option<u64>,
        session: &Session,
    ) -> Result<(), Problem> {
        let epoch = self.epochs.epoch(server)?;
        let server_dir = self.server_dirs.of(server);
        let require_stopped = || match find_guest(&server_dir) {
            Some(_) => Err(invalid(
                "the server runs, so its files cannot be replaced; stop it first",
            )),
            None => Ok(()),
        };
        let import_result = session.cancel_on_disconnect(|context| {
            session.accept()?;
            // The lock keeps snapshots from seeing a half-applied pass.
            let _volume_lock = self.locks.take(server, LockKind::Volume, context)?;
            let (pool, volume) = require_stopped().and_then(|()| self.container_volume(server))?;
            let incoming = Incoming {
                input: session.input(),
                is_incremental: has_changes,
                disk_bytes,
                reader: self.user,
            };
            let staged = incoming.stage(&volume, context)?;
            staged.check_identity(&volume)?;
            let _power_lock = self.locks.take(server, LockKind::Power, context)?;
            require_stopped()?;
            if self.epochs.epoch(server)? != epoch {
                return Err(failed(
                    "the server was moved or rolled back during the pass; try again",
                ));
            }
            let import_result = staged.apply(&volume)?;
            let synced = File::open(&volume).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
            synced
                .failed_to(format_args!("write to the pool {pool}"))
                .map(|()| import_result)
        })?;
        send_import_result(&import_result, session)
    }
}

pub(super) fn send_import_result(
    import_result: &ImportResult,
    session: &Session,
) -> Result<(), Problem> {
    let json = serde_json::to_vec(import_result).failed_to("list the changes")?;
    session
        .send(Frame::Data(json))
        .failed_to("send the list of changes")
}
