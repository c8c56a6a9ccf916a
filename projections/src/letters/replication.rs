//! Mails about the copies of virtual servers.

use log_format::event::Text;
use log_format::time::Timestamp;

use super::{Letter, Writer};

impl Writer<'_> {
    /// With a reason the copy failed; without one it works again.
    pub(super) fn replication(
        &self,
        [server, target]: [&Text; 2],
        reason: Option<&Text>,
        at: Timestamp,
    ) -> Letter {
        let what = format!("The replication of {} to {}", server.visible(), target.visible());
        let letter = match reason {
            Some(reason) => self
                .begin("Replication Failed", at, format!("{what} has failed, so its copy is getting old."))
                .fact("Error", reason.visible()),
            None => self.begin("Replication Recovered", at, format!("{what} works again.")),
        };
        letter.link("Open the console", self.url("/"))
    }
}
