//! Applies the events about schedules, their runs and their datasets.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use log_format::event::{
    Condition, Dataset, DatasetRemoved, Destination, FailoverPolicy, FailoverSet, Feature,
    LinkJudged, PoolRef, RunClaimed, Schedule, ScheduleRemoved, Selection, SlotsReset, TaskStarted,
};
use log_format::ids::{CommandId, Epoch, RunId, ServerId};
use log_format::time::Timestamp;

use super::run_state::{Run, Tally};
use super::schedule_state::ScheduleState;
use super::{Copies, Fold};
use crate::inventory::{HostTransfer, Task};

/// The most runs that the state keeps for each schedule.
const MAX_RUNS: usize = 50;

impl ScheduleState {
    fn remove_server_from_runs(&mut self, id: ServerId, at: Timestamp) {
        self.failing.remove(&id);
        for run in &mut self.runs {
            run.waiting.retain(|waiting| *waiting != id);
            run.end_if_done(at);
        }
    }
}

impl Copies<'_> {
    /// Builds the initial state of a task from its `TaskStarted` event.
    pub(crate) fn task_from_start_event(
        self,
        started: &TaskStarted,
        command: CommandId,
        at: Timestamp,
    ) -> Task {
        let TaskStarted {
            task: id,
            subject,
            at: place,
            work,
            by,
        } = started.clone();
        let server = subject
            .as_ref()
            .and_then(|subject| self.inventory().server(subject.id));
        let task = Task {
            id,
            command,
            profile: server.map(|server| server.profile.clone()),
            epoch: server.map_or(Epoch::new(1), |server| server.epoch),
            subject,
            at: place,
            work,
            by,
            started_at: at,
            setup: None,
            planned: None,
            cause: None,
            done: Vec::new(),
            failures: 0,
            problem: None,
            mac_held_by: None,
            deadline: None,
            repository: None,
            site: None,
            is_switched_off: false,
            is_charged: false,
            phones: None,
            end: None,
        };
        let task = Task {
            repository: self.repository_used_by(&task),
            site: self.sites().site_used_by(&task),
            ..task
        };
        if task.has_own_epoch() {
            Task {
                epoch: task.epoch.next(),
                ..task
            }
        } else {
            task
        }
    }
}

impl Fold<'_> {
    pub(crate) fn set_new_host(&mut self, id: ServerId, to: &PoolRef, at: Timestamp) {
        self.inventory_mut().change_desired_state(id, |server| {
            let former = std::mem::replace(&mut server.place, to.clone());
            if former.host != to.host {
                server.former_place = Some(former);
            }
            server.condition = (Condition::Stopped(None), at);
            server.is_outdated = false;
            server.waived_at = None;
            server.former_addresses.clear();
        });
        for plan in self.state.plans.values_mut() {
            plan.copied_to.remove(&id);
        }
        // No server is replicated to its own host.
        let targets_new_host = |plan: &&mut ScheduleState| matches!(plan.schedule.destination, Destination::Host(host, _) if host == to.host);
        for plan in self.state.plans.values_mut().filter(targets_new_host) {
            plan.remove_server_from_runs(id, at);
        }
    }

    /// Finds a run by its id, for changing. Also returns its schedule's set of servers whose last
    /// copy failed.
    pub(crate) fn run_mut(&mut self, id: RunId) -> Option<(&mut BTreeSet<ServerId>, &mut Run)> {
        let mut plans = self.state.plans.values_mut();
        plans.find_map(|plan| {
            Some((
                &mut plan.failing,
                plan.runs.iter_mut().rfind(|run| run.id == id)?,
            ))
        })
    }

    pub(crate) fn apply_schedule_defined(&mut self, schedule: &Schedule, at: Timestamp) {
        let plan = self
            .state
            .plans
            .entry(schedule.name.clone())
            .or_insert_with(|| ScheduleState {
                schedule: schedule.clone(),
                claimed_until: at,
                first_slot: None,
                runs: VecDeque::new(),
                failing: BTreeSet::new(),
                is_slow: false,
                slow_at: Timestamp::ZERO,
                failover: FailoverPolicy::default(),
                // For a customer's schedule, the next event says that it follows the defaults.
                follows_defaults: schedule.name.contains('_'),
                copied_to: BTreeMap::new(),
                replaced: BTreeSet::new(),
            });
        plan.schedule = schedule.clone();
        plan.claimed_until = at;
        for server in self
            .networks
            .inventory_mut()
            .servers_mut()
            .filter(|server| !plan.follows_defaults && plan.copies_to_destination(server))
        {
            server.history.had_schedule = true;
        }
    }

    pub(crate) fn apply_run_claimed(
        &mut self,
        claimed: &RunClaimed,
        command: CommandId,
        at: Timestamp,
    ) {
        let RunClaimed {
            run: id,
            schedule,
            slot,
            missed,
            skip,
            servers,
        } = claimed.clone();
        let Some(plan) = self.state.plans.get_mut(&schedule) else {
            return;
        };
        plan.claimed_until = plan.claimed_until.max(slot.unwrap_or(Timestamp::ZERO));
        let mut run = Run {
            id,
            command,
            slot,
            missed,
            skip,
            settings: (plan.schedule.destination.clone(), plan.schedule.limit_mbps),
            started_at: at,
            waiting: servers,
            tasks: Vec::new(),
            tally: Tally::default(),
            ended_at: None,
        };
        run.end_if_done(at);
        plan.runs.push_back(run);
        if plan.runs.len() > MAX_RUNS
            && let Some(oldest) = plan.runs.iter().position(|run| run.ended_at.is_some())
        {
            plan.runs.remove(oldest);
        }
    }

    pub(crate) fn apply_failover_set(&mut self, set: &FailoverSet) {
        self.state
            .plans
            .entry(set.schedule.clone())
            .and_modify(|plan| plan.failover = set.policy);
    }

    pub(crate) fn apply_dataset_removed(&mut self, removed: &DatasetRemoved) {
        self.forget_repository(&removed.name);
        self.state.datasets.remove(&removed.name);
        self.state.meant_retentions.remove(&removed.name);
    }

    pub(crate) fn apply_schedule_removed(&mut self, removed: &ScheduleRemoved) {
        self.state.plans.remove(&removed.schedule);
        for deleted in self.state.deleted.values_mut() {
            deleted
                .schedules
                .retain(|schedule| *schedule != removed.schedule);
        }
    }

    pub(crate) fn apply_slots_reset(&mut self, reset: &SlotsReset) {
        if let Some(plan) = self.state.plans.get_mut(&reset.schedule) {
            plan.claimed_until = reset.after;
            plan.first_slot = reset.first;
        }
    }

    pub(crate) fn apply_link_judged(&mut self, judged: &LinkJudged, at: Timestamp) {
        if let Some(plan) = self.state.plans.get_mut(&judged.schedule) {
            plan.is_slow = judged.is_slow;
            plan.slow_at = if judged.is_slow { at } else { plan.slow_at };
        }
    }

    pub(crate) fn remove_server_from_schedules(&mut self, id: ServerId, at: Timestamp) {
        for plan in self.state.plans.values_mut() {
            if let Selection::Listed(servers) = &mut plan.schedule.selection {
                servers.retain(|listed| *listed != id);
            }
            plan.copied_to.remove(&id);
            plan.replaced.remove(&id);
            plan.remove_server_from_runs(id, at);
        }
    }

    /// Gives a reinstalled host the schedules and datasets of the former host.
    pub(crate) fn transfer_host(&mut self, transfer: &HostTransfer) {
        for plan in self.state.plans.values_mut() {
            for target in plan.copied_to.values_mut() {
                transfer.apply_to_host(target);
            }
            if let Destination::Host(target, _) = &mut plan.schedule.destination {
                transfer.apply_to_host(target);
            }
        }
        self.state
            .routines
            .spent
            .retain(|leftover| leftover.place.host != transfer.former);
        for dataset in self.state.datasets.values_mut() {
            transfer.apply_to_place(&mut dataset.place);
        }
    }

    pub(crate) fn apply_dataset_defined(&mut self, dataset: &Dataset) {
        self.state
            .datasets
            .insert(dataset.name.clone(), dataset.clone());
        if self.inventory().has(Feature::RetentionByTime) {
            self.state.meant_retentions.insert(dataset.name.clone());
        }
    }
}
