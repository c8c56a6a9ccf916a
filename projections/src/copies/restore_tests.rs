//! Evaluates the restore tests of recovery points and backups, and queues the mails about lost
//! snapshots and failed rollbacks.

use log_format::event::{
    ComputeEvent, DEFAULT_SIP_PORT, Event, HealthCheckSetting, Leftover, Output, Problem,
    ProblemCode, RecoveryPoint, RecoveryPointTested, ServerOption, ServerSpec, SnapshotPurpose,
    Step, TaskEnded, TaskOutcome, Topic,
};
use log_format::ids::ServerId;

use super::repository_checks::is_repository_damage;
use super::{Copies, Rules};
use crate::inventory::Task;

impl Copies<'_> {
    /// Whether a restore test of this snapshot must answer SIP: true if its server did when this or
    /// an older kept snapshot was taken. Older ones count so that a telephone system that had died
    /// before the copy is noticed.
    pub fn expects_sip(self, point: &RecoveryPoint) -> bool {
        let mut own_and_older = self
            .points_in_same_series(point)
            .skip_while(|peer| peer.id != point.id);
        own_and_older.any(|peer| self.answered_sip(peer))
    }

    /// The health check for a copy of a server with these settings: the server's own check, or else
    /// SIP.
    pub fn health_check_of_copy(
        self,
        server: ServerId,
        settings: &ServerSpec,
    ) -> HealthCheckSetting {
        match ServerOption::check(&settings.options) {
            Some(chosen @ (HealthCheckSetting::Sip(_) | HealthCheckSetting::Command(_))) => {
                chosen.clone()
            }
            Some(HealthCheckSetting::Auto | HealthCheckSetting::Off) | None => {
                HealthCheckSetting::Sip(
                    self.inventory()
                        .sip_port(server)
                        .unwrap_or(DEFAULT_SIP_PORT),
                )
            }
        }
    }

    pub(super) fn answered_sip(self, point: &RecoveryPoint) -> bool {
        self.facts(point).is_some_and(|facts| facts.answered_sip)
    }
}

impl Rules<'_> {
    /// The problem to report if a restore test stayed up but did not answer SIP, although it
    /// should.
    pub(crate) fn missing_sip_answer(self, task: &Task) -> Option<Problem> {
        let point = self.inventory().point_booted_by(task)?;
        let name = self.copies().subject_of(point).name;
        let was_reached = self
            .copies()
            .facts(point)
            .is_some_and(|facts| facts.was_reached);
        let boot_output = task.output_of(Step::Try)?;
        if was_reached && *boot_output == Output::TestBooted(true) {
            let detail = format!(
                "the copy started, but answered no SIP from outside its subnet, which {name} did when it was \
                 copied; look at the firewall and the routes that it sets up at its start"
            );
            return Some(Problem::new(ProblemCode::EngineFailed, detail));
        }
        if *boot_output != Output::TestBooted(false) || !self.copies().expects_sip(point) {
            return None;
        }
        let when = if self.copies().answered_sip(point) {
            "when it was copied"
        } else {
            "at an earlier copy that is still kept"
        };
        let detail = match self
            .copies()
            .health_check_of_copy(point.server, &point.profile)
        {
            HealthCheckSetting::Sip(port) => {
                format!(
                    "the copy started, but answered no SIP on port {port}, which {name} did {when}"
                )
            }
            HealthCheckSetting::Auto | HealthCheckSetting::Off | HealthCheckSetting::Command(_) => {
                format!(
                    "the copy started, but failed the command of its check, which {name} passed {when}"
                )
            }
        };
        Some(Problem::new(ProblemCode::EngineFailed, detail))
    }

    /// Records the result of an ending restore test on its snapshot. If that is the newest backup,
    /// the retention rule removes older backups at this point.
    pub(crate) fn record_restore_test(
        self,
        task: &Task,
        ending: &TaskOutcome,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        let Some(point) = self.inventory().point_booted_by(task) else {
            return;
        };
        // `None`: the test says nothing. `Some(None)`: it passed. `Some(Some(_))`: it failed.
        let verdict = match ending {
            TaskOutcome::Completed => Some(None),
            // A snapshot that has passed a check stays good if a later check cannot even boot it.
            TaskOutcome::Failed(problem)
                if self.copies().has_passed_restore_test(point) == Some(true)
                    && !is_fault_of_snapshot(task, problem) =>
            {
                None
            }
            // A failure due to an inactive host says nothing about the backup, so the test is
            // repeated.
            TaskOutcome::Failed(Problem {
                code: ProblemCode::HostInactive,
                ..
            }) if self.copies().restore_test_cycle().is_some()
                && self
                    .copies()
                    .dataset_of(point)
                    .is_some_and(|dataset| !dataset.tests_each_backup) =>
            {
                None
            }
            TaskOutcome::Failed(problem) => Some(Some(problem.clone())),
            TaskOutcome::Cancelled(_) => None,
        };
        let peers: Vec<&RecoveryPoint> = self.copies().points_in_same_series(point).collect();
        if peers.first() == Some(&point)
            && let Some(dataset) = self.copies().dataset_of(point)
        {
            let has_passed = |peer: &RecoveryPoint| match &verdict {
                Some(problem) if peer.id == point.id => Some(problem.is_none()),
                Some(_) | None => self.copies().has_passed_restore_test(peer),
            };
            leftovers.extend(self.surplus_backups(dataset, &peers, has_passed));
        }
        events.extend(verdict.map(|problem| self.point_tested_event(point, problem)));
    }

    pub(crate) fn point_tested_event(
        self,
        point: &RecoveryPoint,
        problem: Option<Problem>,
    ) -> Event {
        let subject = self.copies().subject_of(point);
        let host = point.place.host;
        let purpose = point.purpose.clone();
        RecoveryPointTested {
            subject,
            point: point.id,
            host,
            purpose,
            problem,
        }
        .into()
    }

    /// Queues one mail if these events show that snapshots were lost, or that a rollback has failed
    /// to replace a volume.
    pub(crate) fn mail_about_losses(self, events: &[Event]) -> Option<Event> {
        let is_loss = |event: &Event| {
            let Event::Compute(event) = event else {
                return false;
            };
            if let ComputeEvent::TaskEnded(TaskEnded {
                task,
                ending: TaskOutcome::Failed(_),
                ..
            }) = &**event
            {
                return self
                    .inventory()
                    .task(*task)
                    .is_some_and(Task::is_replacing_volume);
            }
            matches!(&**event, ComputeEvent::RecoveryPointLost(lost) if !matches!(lost.purpose, SnapshotPurpose::Base(_) | SnapshotPurpose::SentToSite(_)))
        };
        let ordinal = u16::try_from(events.iter().position(is_loss)?).ok()?;
        self.base.queue_mails(vec![Topic::Incident { ordinal }])
    }
}

fn is_fault_of_snapshot(task: &Task, problem: &Problem) -> bool {
    is_repository_damage(problem)
        || (task.output_of(Step::MakeVolume).is_some()
            && matches!(
                problem.code,
                ProblemCode::EngineFailed | ProblemCode::Invalid
            ))
}
