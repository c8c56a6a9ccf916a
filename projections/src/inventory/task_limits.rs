//! A customer's share of the cluster's tasks, and the quota for tasks that create no server.

use log_format::event::{Event, ServerSpec, Subject, TaskCharged, TaskKind};

use super::Inventory;
use super::rules::Rules;
use super::task::Task;
use super::task_rules::MAX_OPEN_TASKS;
use crate::common::Refused;

/// The most tasks of one customer at once.
const MAX_TASKS: usize = 128;

/// The most tasks of one customer while half of the cluster's limit is in use.
const MAX_TASKS_WHEN_CROWDED: usize = 4;

/// No customer gets a task while the cluster has this many. The rest is reserved for the provider.
const MAX_OPEN_FOR_CUSTOMERS: usize = MAX_OPEN_TASKS / 8 * 7;

impl Task {
    pub(crate) fn is_of_customer(&self, customer: &str) -> bool {
        self.subject
            .as_ref()
            .is_some_and(|subject| subject.customer == customer)
    }
}

impl Inventory {
    /// The open restore tests that customers have asked for, each with the settings of its copy.
    pub(crate) fn charged_restore_tests(&self) -> impl Iterator<Item = (&Task, &ServerSpec)> {
        self.open_tasks()
            .filter(|task| task.is_charged)
            .filter_map(|task| Some((task, &self.point_booted_by(task)?.profile)))
    }
}

impl Rules<'_> {
    /// Refuses a task beyond the customer's share. The share shrinks as the cluster gets busier.
    pub(super) fn require_share_of_tasks(&self, subject: Option<&Subject>) -> Result<(), Refused> {
        if self.is_provider() {
            return Ok(());
        }
        let Some(Subject { customer, .. }) = subject else {
            return Ok(());
        };
        let limit = match self.inventory.open.len() {
            open if open < MAX_OPEN_TASKS / 2 => MAX_TASKS,
            open if open < MAX_OPEN_FOR_CUSTOMERS => MAX_TASKS_WHEN_CROWDED,
            _ => 0,
        };
        let count = self
            .inventory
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
    pub(super) fn task_charged_event(&self, work: &TaskKind) -> Option<Event> {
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
}
