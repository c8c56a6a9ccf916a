//! Mails about the copies of servers.

use engine_protocol::format_bytes;
use log_format::envelope::Envelope;
use log_format::event::{
    ComputeEvent, Event, Kind, LinkJudged, PoolJudged, RecoveryPointLost, RecoveryPointTested,
    SnapshotPurpose, TaskEnded, TaskOutcome, Text,
};
use log_format::time::Timestamp;

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::copies::{SLOW_LINK_MBPS, link_mbps};

impl Writer<'_> {
    /// The mail that a copy has failed for this reason or, without a reason, that it works again.
    pub(super) fn replication_mail(
        &self,
        [server, target]: [&Text; 2],
        reason: Option<&Text>,
        at: Timestamp,
    ) -> RenderedMail {
        let subject_text = format!(
            "The replication of {} to {}",
            server.visible(),
            target.visible()
        );
        let mail = match reason {
            Some(reason) => self
                .new_mail(
                    "Replication Failed",
                    at,
                    format!("{subject_text} has failed, so its replica is falling behind."),
                )
                .fact("Error", reason.visible()),
            None => self.new_mail(
                "Replication Recovered",
                at,
                format!("{subject_text} works again."),
            ),
        };
        mail.link("Open the console", self.url("/replication"))
    }

    /// The mail about a slow network link, a test boot, a lost snapshot, a failed rollback or the
    /// servers after a takeover; `None` for other events.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other events have topics of their own, or no mail"
    )]
    pub(super) fn link_or_snapshot_mail(
        &self,
        entry: &Envelope,
        event: &Event,
        at: Timestamp,
    ) -> Option<RenderedMail> {
        let Event::Compute(event) = event else {
            return None;
        };
        match &**event {
            ComputeEvent::LinkJudged(judged) => Some(self.link_speed_mail(judged, at)),
            ComputeEvent::PoolJudged(judged) => Some(self.full_pool_mail(judged, at)),
            ComputeEvent::RecoveryPointTested(checked) => Some(self.restore_test_mail(checked, at)),
            ComputeEvent::RecoveryPointLost(lost) => Some(self.lost_snapshot_mail(entry, lost, at)),
            ComputeEvent::PhonesCounted(counted) => self.takeovers_mail(counted.task, at),
            ComputeEvent::OutageEnded(ended) => self.takeovers_mail(ended.outage.task?, at),
            ComputeEvent::TaskEnded(TaskEnded {
                subject: Some(subject),
                ending: TaskOutcome::Failed(problem),
                ..
            }) => {
                let lead = format!(
                    "The rollback of {} has failed after the server was stopped.",
                    visible(&subject.name)
                );
                let mail = self
                    .new_mail("Rollback Failed", at, lead)
                    .fact("Error", visible(&problem.detail));
                Some(mail.link("Open the console", self.url("/servers")))
            }
            _ => None,
        }
    }

    fn full_pool_mail(&self, judged: &PoolJudged, at: Timestamp) -> RenderedMail {
        let pool = visible(&judged.place.pool);
        let host = self.host_name(judged.place.host);
        let lead = format!(
            "The pool {pool} on {host} is nearly full, so its servers may soon be unable to write. \
             Grow the pool, or move a server to another host."
        );
        self.new_mail("Pool Nearly Full", at, lead)
            .fact("Free", format_bytes(judged.free_bytes))
            .fact("Size", format_bytes(judged.total_bytes))
            .link("Open the console", self.url("/storage"))
    }

    fn restore_test_mail(
        &self,
        RecoveryPointTested {
            subject,
            point,
            host,
            purpose,
            problem,
        }: &RecoveryPointTested,
        at: Timestamp,
    ) -> RenderedMail {
        let (title, snapshot_text, page) = purpose_words_and_page(purpose);
        let snapshot_text = format!(
            "A {snapshot_text} of {} on {}",
            visible(&subject.name),
            self.host_name(*host)
        );
        let mail = match problem {
            Some(problem) => self
                .new_mail(
                    &format!("{title} Failed Its Restore Test"),
                    at,
                    format!("{snapshot_text} has failed its restore test, so do not rely on it."),
                )
                .fact("Error", visible(&problem.detail)),
            None => self.new_mail(
                &format!("{title} Passed Its Restore Test"),
                at,
                format!("{snapshot_text} has passed its restore test again."),
            ),
        };
        mail.fact("ID", format!("{:.8}", point.to_string()))
            .link("Open the console", self.url(page))
    }

    fn lost_snapshot_mail(
        &self,
        entry: &Envelope,
        lost: &RecoveryPointLost,
        at: Timestamp,
    ) -> RenderedMail {
        let (title, noun, page) = purpose_words_and_page(&lost.purpose);
        let name = visible(&lost.subject.name);
        let host = self.host_name(lost.place.host);
        let count = entry
            .events
            .iter()
            .filter(|recorded| recorded.event.kind() == Kind::RecoveryPointLost)
            .count();
        let lead = format!(
            "A {noun} of {name} is gone from its pool on {host}. Palisade did not remove it, and no longer lists it."
        );
        self.new_mail(&format!("{title} Lost"), at, lead)
            .fact("Taken", self.calendar.describe(lost.taken_at))
            .fact("Pool", visible(&lost.place.pool))
            .fact("Snapshots of this server that are gone", count.to_string())
            .link("Open the console", self.url(page))
    }

    /// The mail that a link has become too slow, or is fast enough again.
    fn link_speed_mail(
        &self,
        LinkJudged {
            schedule,
            target,
            is_slow,
            rate,
        }: &LinkJudged,
        at: Timestamp,
    ) -> RenderedMail {
        let link = format!("The link to {}", visible(target));
        let mail = match is_slow {
            true => self.new_mail(
                "Replication Transfer Rate Low",
                at,
                format!(
                    "{link} carries less than {SLOW_LINK_MBPS} Mbps, so a run may take longer than the job's interval."
                ),
            ),
            false => self.new_mail(
                "Replication Transfer Rate Recovered",
                at,
                format!("{link} is fast enough again."),
            ),
        };
        let mail = mail
            .fact("Job", visible(schedule))
            .fact("Rate", format!("{:.1} Mbps", link_mbps(rate)));
        mail.fact("Data", format_bytes(rate.bytes))
            .link("Open the console", self.url("/replication"))
    }
}

/// The words for a snapshot's purpose in a title and in a sentence, and its console page.
const fn purpose_words_and_page(
    purpose: &SnapshotPurpose,
) -> (&'static str, &'static str, &'static str) {
    match purpose {
        SnapshotPurpose::Backup(_) => ("Backup", "backup", "/backups"),
        SnapshotPurpose::Labelled(_) => ("Snapshot", "snapshot", "/servers"),
        SnapshotPurpose::Replica(_)
        | SnapshotPurpose::Base(_)
        | SnapshotPurpose::Diverged
        | SnapshotPurpose::Deleted
        | SnapshotPurpose::SentToSite(_)
        | SnapshotPurpose::FromSite(_) => ("Recovery Point", "recovery point", "/replication"),
    }
}
