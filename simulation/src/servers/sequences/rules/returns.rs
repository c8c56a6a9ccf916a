//! Whatever comes back is complete: an undeleted server has its last write, a forward uses an
//! address of its host, and a failover that the cluster has promised succeeds.

use log_format::event::{Step, TaskKind, TaskOutcome};
use log_format::ids::ServerId;
use projections::inventory::Task;

use super::DesiredPower;
use crate::servers::sequences::link::counterpart_id;
use crate::servers::sequences::world::{AFTERMATH, Side, World};
use crate::servers::sequences::{Check, Exemption};

impl World {
    pub(super) fn note_undeletion(&mut self, id: ServerId) {
        let server = (Side::Source, id);
        self.judge.deleted.remove(&server);
        self.judge.of_removed_customers.remove(&server);
        if !self.is_suspended(server) {
            self.judge.barred_at_site.remove(&counterpart_id(id));
        }
        self.judge
            .desired_powers
            .remove(&(Side::Site, counterpart_id(id)));
        // The end of a suspension starts it if it ran before that.
        let desired_power = match self.server(server).is_some_and(|server| server.is_on) {
            true => DesiredPower::On,
            false if self.is_suspended(server) => DesiredPower::Unknown,
            false => DesiredPower::Off,
        };
        self.set_desired_power(server, desired_power);
    }

    /// Checks the end of a task at the source.
    pub(super) fn check_task_end_at_source(
        &mut self,
        task: &Task,
        id: ServerId,
        outcome: &TaskOutcome,
    ) {
        let server = (Side::Source, id);
        if task.work == TaskKind::Delete && task.result_of(Step::Snapshot).is_none() {
            self.judge.at_deletion.remove(&id);
        }
        if task.is_failover() && matches!(outcome, TaskOutcome::Failed(_)) {
            self.check_promised_failover(task, id);
        }
        let TaskKind::Restore { of, point } = task.work else {
            return;
        };
        if of == id && *outcome != TaskOutcome::Completed {
            self.note_deletion(server);
        } else if of == id {
            let restored_write = self.volume_contents(server, task.at.host);
            let write_at_deletion = self.judge.at_deletion.remove(&id);
            if restored_write.zip(write_at_deletion).is_some_and(
                |(restored_write, write_at_deletion)| {
                    write_at_deletion != 0
                        && !self
                            .judge
                            .writes
                            .includes(restored_write, write_at_deletion)
                },
            ) {
                self.record_violation(
                    Check::WriteLost,
                    format!(
                        "{} is undeleted from {point} without its last write",
                        self.name(server)
                    ),
                );
            }
        }
    }

    /// Checks that a failover fails only because of a fault that the cluster could not know of when
    /// it began.
    fn check_promised_failover(&mut self, task: &Task, id: ServerId) {
        // With two votes, readiness promises nothing for a host's death.
        let is_promised =
            self.source.members().len() >= 3 || self.source.is_following_leader(task.at.host);
        if !is_promised {
            return;
        }
        let Some(to) = task.work.target() else { return };
        let task_duration = self.source.clock().since(task.started_at);
        let is_troubled = |at: &_| self.now < *at + task_duration + AFTERMATH;
        let has_fault = !self
            .source
            .machine_matches(to.host, |machine| machine.faults.is_empty())
            || !self.source.site.phones.path_faults.is_empty()
            || self.now < self.last_fault_at + task_duration;
        let exemptions = [
            (
                self.judge
                    .troubled_at
                    .get(&to.host)
                    .is_some_and(is_troubled),
                Exemption::HostAway,
            ),
            (has_fault, Exemption::NoForecast),
        ];
        let detail = format!(
            "the failover of {} to h{} fails",
            self.name((Side::Source, id)),
            to.host
        );
        self.record_violation_unless_exempt(Check::PromiseBroken, &exemptions, detail);
    }

    pub(super) fn check_forwards(&mut self) {
        let hosts = &self.source.views.hosts;
        let misplaced =
            self.source
                .state()
                .inventory()
                .forwards()
                .find_map(|(server, forwards)| {
                    let host = forwards.host?;
                    let address = forwards.outside.address;
                    let owner = self.source.members().into_iter().find(|host| {
                        hosts
                            .get(*host)
                            .is_some_and(|row| row.addresses.contains(&address))
                    });
                    let is_wrong = owner.map_or(self.source.is_member(host), |owner| owner != host);
                    is_wrong.then(|| {
                        format!(
                            "the forwards of {} lie at {address}, which h{host} has not",
                            server.profile.name
                        )
                    })
                });
        if let Some(detail) = misplaced {
            self.record_violation(Check::AddressChanged, detail);
        }
    }
}
