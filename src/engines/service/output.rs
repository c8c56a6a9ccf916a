//! The session `Output`: sends what a server has printed.

use std::io::{BufWriter, Write};

use engine_protocol::session::MAX_BODY;
use log_format::event::Problem;
use log_format::ids::ServerId;

use super::Service;
use super::session::{DISCONNECT_CHECK_INTERVAL, Session};
use crate::console::ConsoleReader;
use crate::problem::{IoContext, missing};

impl Service {
    pub(super) fn send_output(
        &self,
        server: ServerId,
        follows: bool,
        session: &Session,
    ) -> Result<(), Problem> {
        let folder = self.server_dirs.of(server).folder;
        self.find_volume(server)?
            .ok_or_else(|| missing(format!("{server} has no volume on this host")))?;
        session.accept()?;
        let mut reader = ConsoleReader::new(&folder);
        let mut out = BufWriter::with_capacity(MAX_BODY, session);
        let mut had_folder = false;
        loop {
            // A server that has never run has no folder yet, and a wipe removes the folder.
            let has_folder = folder.exists();
            let is_wiped = !has_folder && (had_folder || self.epochs.is_wiped(server));
            had_folder = has_folder;
            reader
                .copy_new(&mut out)
                .and_then(|()| out.flush())
                .failed_to("send the server's output")?;
            if !follows || is_wiped || session.wait_for_disconnect(DISCONNECT_CHECK_INTERVAL) {
                return Ok(());
            }
        }
    }
}
