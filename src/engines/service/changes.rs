//! The session `Changes`: reports whether a container has changed while the session was open.

use std::io;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::Service;
use super::session::Session;
use crate::lxc::changes::Watch;
use crate::problem::IoContext;

impl Service {
    pub(super) fn watch_for_changes(
        &self,
        server: ServerId,
        session: &Session,
    ) -> Result<u8, Problem> {
        let (_, volume) = self.container_volume(server)?;
        let watch = Watch::begin(self.server_dirs.of(server))?;
        session.accept()?;
        io::copy(&mut session.input(), &mut io::sink())
            .failed_to("wait for the end of the watch")?;
        let change =
            session.cancel_on_disconnect(|context| watch.first_change(&volume, context))?;
        if let Some(change) = &change {
            tracing::info!("vps" = %server, "a server has changed during a command: {change}");
        }
        Ok(change.is_some().into())
    }
}
