//! Unscheduled copies: of one server at a user's request, and of all servers of a host that shuts
//! down.

use std::collections::BTreeMap;

use log_format::event::{Event, FailoverMode, Privilege, RunClaimed};
use log_format::ids::{HostId, RunId, ServerId};

use super::runs::MAX_OPEN_RUNS;
use super::schedule_state::ScheduleState;
use super::{Copies, Rules};
use crate::common::Refused;
use crate::inventory::{Decided, Server};

impl<'a> Copies<'a> {
    /// The job whose recovery points a takeover of this server would use, if the job's target
    /// answers.
    fn schedule_for_last_copy(self, server: &Server) -> Option<&'a ScheduleState> {
        let has_points = |plan: &&ScheduleState| {
            plan.schedule.is_enabled
                && plan.selects(server)
                && self.newest_replica(server, &plan.schedule.name).is_some()
                && self
                    .copy_host(plan, server)
                    .is_some_and(|host| !self.inventory().is_away(host))
                && self.would_copy_now(plan, server)
        };
        self.plans()
            .filter(has_points)
            .min_by_key(|plan| plan.failover_of(server) != FailoverMode::Automatic)
    }

    /// Whether a server of this host has yet to be copied to a host that answers.
    pub fn awaits_last_copies(self, host: HostId) -> bool {
        let servers = self
            .inventory()
            .servers()
            .filter(|server| server.place.host == host);
        servers
            .filter_map(|server| Some((server, self.schedule_for_last_copy(server)?)))
            .any(|(server, plan)| self.pending_servers(plan).contains(&server.id))
    }
}

impl<'a> Rules<'a> {
    /// The id of the run that a job begins in this log entry.
    pub(crate) fn new_run_id(self, plan: &ScheduleState) -> RunId {
        RunId::new(
            self.base
                .unique_bytes(&[b"run ", plan.schedule.name.as_bytes()].concat()),
        )
    }

    pub(crate) fn run_claimed_event(self, plan: &ScheduleState, servers: Vec<ServerId>) -> Event {
        let run = self.new_run_id(plan);
        let schedule = plan.schedule.name.clone();
        RunClaimed {
            run,
            schedule,
            slot: None,
            missed: 0,
            skip: None,
            servers,
        }
        .into()
    }

    /// Begins a run for one server in each of its replication jobs, or each of its backup jobs.
    pub(crate) fn copy_now(self, id: ServerId, is_backup: bool) -> Decided {
        let plans = self.schedules_that_copy(id, is_backup)?;
        if plans
            .iter()
            .any(|plan| plan.open_runs().count() >= MAX_OPEN_RUNS)
        {
            let name = &self
                .base
                .server(id, Privilege::ReplicationEdit)?
                .profile
                .name;
            return Err(Refused::conflict(
                "run_at_work",
                format!("{name} is being copied; wait for that"),
            ));
        }
        Ok(plans
            .iter()
            .map(|plan| self.run_claimed_event(plan, vec![id]))
            .collect())
    }

    /// A server's replication jobs or its backup jobs, or why it has none.
    pub(crate) fn schedules_that_copy(
        self,
        id: ServerId,
        is_backup: bool,
    ) -> Result<Vec<&'a ScheduleState>, Refused> {
        let server = self.base.server(id, Privilege::ReplicationEdit)?;
        self.site_rules().refuse_if_at_site(server)?;
        let name = &server.profile.name;
        let plans = self.copies().plans().filter(|plan| {
            plan.is_replication() != is_backup && self.copies().schedule_copies(plan, server)
        });
        let plans = Vec::from_iter(plans);
        let reason = match (is_backup, server.safety.copies.is_some()) {
            _ if !plans.is_empty() => return Ok(plans),
            (true, _) => format!(
                "no job backs {name} up; run `palisade server set {name} --backup DATASET --exclude-from-backup never`"
            ),
            (false, true) => {
                format!("no other host has a pool for {name}; run `palisade storage init` on one")
            }
            (false, false) => {
                format!("no job copies {name}; run `palisade server set {name} --copy-every 5m`")
            }
        };
        Err(Refused::conflict("no_job", reason))
    }

    /// Begins the runs that copy the servers which the reporting host has stopped for its shutdown.
    pub(crate) fn start_shutdown_copies(self) -> Vec<Event> {
        let mut by_schedule = BTreeMap::<&String, (&ScheduleState, Vec<ServerId>)>::new();
        for server in self.inventory().servers_by_priority(self.base.origin) {
            let plan = self
                .copies()
                .schedule_for_last_copy(server)
                .filter(|plan| plan.open_runs().count() < MAX_OPEN_RUNS);
            if let Some(plan) = plan {
                by_schedule
                    .entry(&plan.schedule.name)
                    .or_insert((plan, Vec::new()))
                    .1
                    .push(server.id);
            }
        }
        by_schedule
            .into_values()
            .map(|(plan, servers)| self.run_claimed_event(plan, servers))
            .collect()
    }
}
