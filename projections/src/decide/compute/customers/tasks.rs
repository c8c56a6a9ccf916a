//! A customer's share of the cluster's tasks, and the quota for tasks that create no server.

use log_format::event::{
    Event, PoolRef, RecoveryPoint, Resource, ServerSpec, Subject, TaskCharged, TaskKind,
};

use super::quotas::quota_usage_of;
use crate::decide::compute::rules::{MAX_OPEN_TASKS, Rules};
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::task::Task;
use crate::decide::{RefusalText, Refused};

/// The most tasks of one customer at once.
const MAX_TASKS: usize = 128;
/// The most tasks of one customer while half of the cluster's limit is in use.
const MAX_TASKS_WHEN_CROWDED: usize = 4;
/// No customer gets a task while the cluster has this many. The rest is reserved for the provider.
const MAX_OPEN_FOR_CUSTOMERS: usize = MAX_OPEN_TASKS / 8 * 7;
/// The most concurrent restore tests that one customer may request.
const MAX_RESTORE_TESTS: usize = 2;

impl Task {
    pub(in crate::decide::compute) fn is_of_customer(&self, customer: &str) -> bool {
        self.subject
            .as_ref()
            .is_some_and(|subject| subject.customer == customer)
    }
}

impl Compute {
    /// The open restore tests that customers have asked for, each with the settings of its copy.
    pub(super) fn charged_restore_tests(&self) -> impl Iterator<Item = (&Task, &ServerSpec)> {
        self.open_tasks()
            .filter(|task| task.is_charged)
            .filter_map(|task| Some((task, &self.point_booted_by(task)?.profile)))
    }
}

impl Rules<'_> {
    /// Refuses a task beyond the customer's share. The share shrinks as the cluster gets busier.
    pub(in crate::decide::compute) fn require_share_of_tasks(
        &self,
        subject: Option<&Subject>,
    ) -> Result<(), Refused> {
        if self.is_provider() {
            return Ok(());
        }
        let Some(Subject { customer, .. }) = subject else {
            return Ok(());
        };
        let limit = match self.compute.open.len() {
            open if open < MAX_OPEN_TASKS / 2 => MAX_TASKS,
            open if open < MAX_OPEN_FOR_CUSTOMERS => MAX_TASKS_WHEN_CROWDED,
            _ => 0,
        };
        let count = self
            .compute
            .open_tasks()
            .filter(|task| task.is_of_customer(customer))
            .count();
        let detail = format!(
            "{customer} has {count} tasks at work, and may have {limit} now; wait for their end"
        );
        if count < limit {
            Ok(())
        } else {
            Err(Refused::conflict("quota_exceeded", detail))
        }
    }

    /// The event that makes a new task count for its customer's quotas, if the customer has asked
    /// for it.
    pub(in crate::decide::compute) fn task_charged_event(&self, work: &TaskKind) -> Option<Event> {
        let takes_quota = matches!(
            work,
            TaskKind::RestoreTest { .. }
                | TaskKind::Snapshot { .. }
                | TaskKind::Rollback { .. }
                | TaskKind::Update { .. }
        );
        (takes_quota && !self.is_provider()).then(|| {
            TaskCharged {
                task: self.new_task_id(),
            }
            .into()
        })
    }

    /// Refuses a customer's restore test unless its copy fits the quotas and its host, as a server
    /// would.
    pub(in crate::decide::compute) fn require_room_for_restore_test(
        &self,
        point: &RecoveryPoint,
        place: &PoolRef,
    ) -> Result<(), Refused> {
        if self.is_provider() {
            return Ok(());
        }
        let Subject { name, customer, .. } = self.compute.subject_of(point);
        let is_own = |task: &&Task| {
            matches!(task.work, TaskKind::RestoreTest { .. }) && task.is_of_customer(&customer)
        };
        let tests = Vec::from_iter(self.compute.open_tasks().filter(is_own));
        if tests.len() >= MAX_RESTORE_TESTS
            || tests.iter().any(|task| task.server() == Some(point.server))
        {
            let detail = RefusalText::advised(
                format!(
                    "a server has one restore test at a time, and a customer {MAX_RESTORE_TESTS}"
                ),
                format!("test {name} when `palisade tasks` shows that they have ended"),
            );
            return Err(Refused::conflict("vps_busy", detail));
        }
        for resource in [Resource::Memory, Resource::Cpus, Resource::Disk] {
            self.check_growth(
                &customer,
                resource,
                quota_usage_of(&point.profile, resource),
            )?;
        }
        let tests_on_host = self
            .compute
            .charged_restore_tests()
            .filter(|(task, _)| task.at.host == place.host);
        let memory = tests_on_host
            .map(|(_, spec)| spec.memory_bytes)
            .fold(point.profile.memory_bytes, u64::saturating_add);
        self.require_memory(place.host, memory, 0)
    }
}
