//! Queries for backing up the cluster's state, and for recovering a cluster from such a backup.

use log_format::event::{
    DefaultsFollowed, Event, FailoverSet, Feature, ScheduleDefined, Selection,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::decide::compute::state::kept::KeptCustomer;
use crate::decide::compute::state::{Compute, ScheduleState};

impl Compute {
    /// When the cluster was recovered from the state of a lost cluster; zero if it never was.
    pub const fn recovered_at(&self) -> Timestamp {
        self.recovered_at
    }

    pub(in crate::decide::compute) fn record_recovery(&mut self, at: Timestamp) {
        if self.has(Feature::WholeState) {
            self.recovered_at = at;
        }
    }

    /// The jobs that still list this server of the lost cluster, until a restored server replaces
    /// it. A server that is deleted in this cluster is removed from its jobs instead.
    pub(super) fn schedules_listing_absent(
        &self,
        id: ServerId,
    ) -> impl Iterator<Item = &ScheduleState> {
        let is_absent = self.server(id).is_none();
        self.plans().filter(move |plan| {
            is_absent
                && matches!(&plan.schedule.selection, Selection::Listed(listed) if listed.contains(&id))
        })
    }

    /// The customers that are being removed.
    pub(crate) fn customers_in_removal(&self) -> impl Iterator<Item = &String> {
        self.removals.iter()
    }
}

impl KeptCustomer {
    /// The names of the jobs that the removed customer had, each with the events that define it.
    pub(crate) fn schedule_definitions(&self) -> impl Iterator<Item = (String, [Event; 3])> {
        self.schedules.iter().map(|schedule| {
            let name = &schedule.schedule.name;
            let events = [
                ScheduleDefined {
                    schedule: schedule.schedule.clone(),
                }
                .into(),
                FailoverSet {
                    schedule: name.clone(),
                    policy: schedule.failover,
                }
                .into(),
                DefaultsFollowed {
                    schedule: name.clone(),
                    is_following: schedule.follows_defaults,
                }
                .into(),
            ];
            (name.clone(), events)
        })
    }
}
