//! Limits how many copies run at once. Full and incremental copies wait in separate queues, so a
//! copy that takes hours does not delay one that takes a second.

use std::time::Duration;

use log_format::event::{PoolRef, SnapshotPurpose, TaskKind};
use log_format::ids::HostId;

use super::{Copies, Rules};
use crate::access::SYSTEM;
use crate::inventory::{Server, Task};

/// The most incremental copies that one host sends at once, and the most that it receives.
pub(super) const MAX_COPIES_PER_HOST: usize = 4;

/// The most concurrent full copies per host and per site. With more, each would only finish later.
const MAX_FULL_COPIES: usize = 2;

/// The most copies that go to one site at once, which is less than a site accepts.
const MAX_COPIES_PER_SITE: usize = 4;

/// The most copies of one customer in one queue.
const MAX_COPIES_PER_CUSTOMER: usize = 3;

/// After this time, or after half of its schedule's cycle, a copy counts as slow, and further
/// copies may start alongside it.
const SLOW_AFTER: Duration = Duration::from_secs(10 * 60);

/// Whether a copy is full or incremental.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransferKind {
    Full,
    Incremental,
}

impl Copies<'_> {
    pub(super) fn transfer_kind_of_copy(
        self,
        server: &Server,
        to: &PoolRef,
        purpose: &SnapshotPurpose,
    ) -> TransferKind {
        let has_base = self.inventory().points_of(server.id).iter().any(|point| {
            if matches!(purpose, SnapshotPurpose::Replica(_)) {
                point.place == *to
                    && self
                        .inventory()
                        .point(server.id, point.id, &server.place)
                        .is_some()
            } else {
                point.purpose == *purpose
            }
        });
        if has_base {
            TransferKind::Incremental
        } else {
            TransferKind::Full
        }
    }

    fn transfer_kind_of(self, task: &Task) -> Option<TransferKind> {
        let TaskKind::Copy { to, purpose, .. } = &task.work else {
            return None;
        };
        Some(self.transfer_kind_of_copy(self.inventory().server(task.server()?)?, to, purpose))
    }

    /// Whether a full copy of any server to another host is in progress.
    pub(super) fn has_full_replication(self) -> bool {
        self.inventory().open_tasks().any(|task| {
            matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            ) && self.transfer_kind_of(task) == Some(TransferKind::Full)
        })
    }

    /// Whether a further copy of a server may go to a site.
    pub(super) fn may_start_copy_to_site(
        self,
        site: &String,
        server: &Server,
        transfer_kind: TransferKind,
    ) -> bool {
        let copies = Vec::from_iter(
            self.inventory()
                .open_tasks()
                .filter(|task| task.site.as_ref() == Some(site)),
        );
        let full_count = copies
            .iter()
            .filter(|task| self.transfer_kind_of(task) == Some(TransferKind::Full))
            .count();
        copies.len() < MAX_COPIES_PER_SITE
            && (transfer_kind == TransferKind::Incremental || full_count < MAX_FULL_COPIES)
            && is_below_customer_limit(&copies, server)
    }
}

impl Rules<'_> {
    pub(crate) fn is_slow(self, copy: &Task) -> bool {
        let plan = copy
            .run()
            .and_then(|run| self.copies().run(run))
            .map(|(plan, _)| plan);
        let half_cycle = plan.map_or(SLOW_AFTER, |plan| {
            // Half of the cycle: 30 seconds for each of its minutes.
            Duration::from_secs(u64::from(plan.schedule.cycle_minutes) * 30)
        });
        SLOW_AFTER.min(half_cycle) <= copy.duration(self.base.now.log)
    }

    /// Whether a server's host may send a further copy.
    pub(super) fn may_send_copy(self, server: &Server, transfer_kind: TransferKind) -> bool {
        self.may_start_copy(
            |task| task.at.host == server.place.host,
            server,
            transfer_kind,
        )
    }

    pub(super) fn may_receive_copy(
        self,
        host: HostId,
        server: &Server,
        transfer_kind: TransferKind,
    ) -> bool {
        self.may_start_copy(
            |task| task.work.target().is_some_and(|to| to.host == host),
            server,
            transfer_kind,
        )
    }

    /// Whether a host's queue can take a further copy. Slow copies do not count, up to the size of
    /// the queue.
    fn may_start_copy(
        self,
        is_of_host: impl Fn(&Task) -> bool,
        server: &Server,
        transfer_kind: TransferKind,
    ) -> bool {
        let copies = self
            .inventory()
            .open_tasks()
            .filter(|task| is_of_host(task));
        let copies =
            copies.filter(|task| self.copies().transfer_kind_of(task) == Some(transfer_kind));
        #[cfg(bug = "copies_unbounded")]
        if log_format::planted::is_on("copies_unbounded") {
            return is_below_customer_limit(&[], server);
        }
        let copies = Vec::from_iter(copies);
        let limit = if transfer_kind == TransferKind::Full {
            MAX_FULL_COPIES
        } else {
            MAX_COPIES_PER_HOST
        };
        let slow_count = copies.iter().filter(|task| self.is_slow(task)).count();
        copies.len() < limit + slow_count.min(limit) && is_below_customer_limit(&copies, server)
    }
}

/// Whether the server's customer is still below its limit of copies among `copies`.
fn is_below_customer_limit(copies: &[&Task], server: &Server) -> bool {
    let customer = &server.profile.customer;
    customer == SYSTEM
        || copies
            .iter()
            .filter(|task| task.is_of_customer(customer))
            .count()
            < MAX_COPIES_PER_CUSTOMER
}
