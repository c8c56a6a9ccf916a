//! Mails about the copies of virtual servers.

use log_format::event::{ComputeEvent, Event, LinkJudged, Text};
use log_format::time::Timestamp;

use super::{Letter, Writer, visible};
use crate::decide::{LOW_MBPS, bytes_in_words, link_mbps};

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
        letter.link("Open the console", self.url("/replication"))
    }

    /// A link has become too slow, or is fast enough again.
    pub(super) fn link(&self, event: &Event, at: Timestamp) -> Option<Letter> {
        let Event::Compute(event) = event else { return None };
        let ComputeEvent::LinkJudged(LinkJudged { schedule, target, is_slow, rate }) = &**event else {
            return None;
        };
        let link = format!("The link to {}", visible(target));
        let letter = match is_slow {
            true => self.begin(
                "Replication Transfer Rate Low",
                at,
                format!(
                    "{link} carries less than {LOW_MBPS} Mbps, so copies take long and may miss their cycle."
                ),
            ),
            false => {
                self.begin("Replication Transfer Rate Recovered", at, format!("{link} is fast enough again."))
            }
        };
        let letter =
            letter.fact("Job", visible(schedule)).fact("Rate", format!("{:.1} Mbps", link_mbps(rate)));
        Some(
            letter
                .fact("Data", bytes_in_words(rate.bytes))
                .link("Open the console", self.url("/replication")),
        )
    }
}
