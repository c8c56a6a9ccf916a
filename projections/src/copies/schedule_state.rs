//! The state of schedules, and the queries that find schedules, runs and datasets.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use log_format::event::{
    BackupExclusion, Dataset, Destination, FailoverPolicy, Schedule, SkipReason,
};
use log_format::ids::{HostId, RunId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Copies;
use super::run_state::Run;
use crate::common::Calendar;
use crate::inventory::Server;

/// A schedule with its runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleState {
    pub schedule: Schedule,
    /// Run times up to this time are used up, and can start no further run.
    pub claimed_until: Timestamp,
    /// The requested time of the first run; earlier run times are skipped.
    pub first_slot: Option<Timestamp>,
    /// The schedule's most recent runs, the oldest first.
    pub runs: VecDeque<Run>,
    /// The servers whose last copy failed.
    pub failing: BTreeSet<ServerId>,
    /// Whether the network link to the schedule's target is too slow.
    pub is_slow: bool,
    /// When the link was last found to be too slow.
    pub slow_at: Timestamp,
    /// How the schedule's servers are taken over.
    pub failover: FailoverPolicy,
    /// Whether the schedule follows the cluster's defaults, and copies the servers that use them.
    pub follows_defaults: bool,
    /// The host to which the schedule last tried to copy each server since that server last moved.
    pub(super) copied_to: BTreeMap<ServerId, HostId>,
    /// The servers that have got another volume since the schedule last tried to copy them.
    pub(super) replaced: BTreeSet<ServerId>,
}

impl ScheduleState {
    /// The runs that have not ended, the oldest first. A slow server keeps its run open, while
    /// later runs copy the others.
    pub fn open_runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.iter().filter(|run| run.ended_at.is_none())
    }

    /// The newest run that has not ended.
    pub fn open_run(&self) -> Option<&Run> {
        self.open_runs().next_back()
    }

    /// Whether the last two scheduled times both found an earlier run unfinished: it either covered
    /// all servers or had servers still waiting.
    pub fn is_cycle_too_short(&self) -> bool {
        let since_waiting = self
            .runs
            .iter()
            .skip_while(|run| run.waiting.is_empty())
            .skip(1);
        self.runs
            .iter()
            .rev()
            .take_while(|run| run.skip == Some(SkipReason::StillRunning))
            .count()
            >= 2
            || since_waiting.filter(|run| run.slot.is_some()).count() >= 2
    }

    /// Whether the schedule replicates to a host or a site, rather than making backups.
    pub const fn is_replication(&self) -> bool {
        !matches!(self.schedule.destination, Destination::Dataset(_))
    }

    /// Whether the schedule's selection includes this server.
    pub fn selects(&self, server: &Server) -> bool {
        if self.follows_defaults {
            server.safety.has_schedule(&self.schedule.name)
        } else {
            server.is_selected_by(&self.schedule.selection)
        }
    }

    /// Whether the schedule copies this server to its own destination.
    pub(crate) fn copies_to_destination(&self, server: &Server) -> bool {
        self.selects(server)
            && match self.schedule.destination {
                Destination::Host(host, _) => host != server.place.host,
                Destination::Dataset(_) => server.profile.exclusion == BackupExclusion::Never,
                Destination::Site(..) => true,
                Destination::AnyHost(_) => false,
            }
    }

    /// The age up to which a recovery point counts as fresh: two intervals, plus an hour for the
    /// end of daylight saving time. Intervals below an hour get that hour only just after a clock
    /// change, and otherwise five minutes for the copy itself.
    pub fn max_fresh_age(&self, server: &Server, now: Timestamp) -> Duration {
        let minutes = self.cycle_of(server);
        let hour = Duration::from_secs(3_600);
        let calendar = Calendar::named(&self.schedule.time_zone).unwrap_or(Calendar::UTC);
        let is_steady =
            (calendar.minute_at(now.before(2 * hour)) + 120) % 1_440 == calendar.minute_at(now);
        Duration::from_secs(u64::from(minutes) * 120)
            + if minutes < 60 && is_steady {
                hour / 12
            } else {
                hour
            }
    }
}

impl<'a> Copies<'a> {
    /// Every dataset, in order of name.
    pub fn datasets(self) -> impl Iterator<Item = &'a Dataset> {
        self.state.datasets.values()
    }

    pub fn dataset(self, name: &str) -> Option<&'a Dataset> {
        self.state.datasets.get(name)
    }

    /// Every schedule, in order of name.
    pub fn plans(self) -> impl Iterator<Item = &'a ScheduleState> {
        self.state.plans.values()
    }

    /// The schedules that select a server, in order of name. This does not scan other customers'
    /// schedules.
    pub fn plans_of(self, server: &Server) -> impl Iterator<Item = &'a ScheduleState> {
        server
            .schedules
            .iter()
            .filter_map(move |name| self.plan(name))
    }

    /// Finds a schedule by its name.
    pub fn plan(self, name: &str) -> Option<&'a ScheduleState> {
        self.state.plans.get(name)
    }

    /// Finds a run by its id, and returns it with its schedule.
    pub fn run(self, id: RunId) -> Option<(&'a ScheduleState, &'a Run)> {
        self.plans()
            .find_map(|plan| Some((plan, plan.runs.iter().rfind(|run| run.id == id)?)))
    }

    /// The first kind of object that a customer still owns, such as "networks"; `None`: it owns
    /// none.
    pub(crate) fn use_of(self, customer: &str) -> Option<&'static str> {
        let uses = [
            (
                "virtual servers",
                self.inventory()
                    .servers()
                    .any(|server| server.profile.customer == customer),
            ),
            (
                "networks",
                self.networks()
                    .all()
                    .any(|network| network.customer == customer),
            ),
            (
                "backups",
                self.inventory().points().any(|point| {
                    point.profile.customer == customer && !self.is_kept_for_undelete(point)
                }),
            ),
            (
                "sites",
                self.sites()
                    .all()
                    .filter_map(|state| state.site.policy())
                    .any(|policy| policy.customer == customer),
            ),
        ];
        uses.into_iter()
            .find_map(|(what, is_used)| is_used.then_some(what))
    }
}
