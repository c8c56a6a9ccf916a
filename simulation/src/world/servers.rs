//! Servers on the simulated hosts, in a share of the runs.

use std::collections::BTreeMap;
use std::time::Duration;

use consensus::core::{Role, Ticket};
use log_format::event::LeaseAbsence;
use log_format::ids::{CommandId, HostId};
use node::Input;
use projections::access::{Caller, HOUSEKEEPING};
use projections::inventory::Report;
use projections::model::{CommandBody, ComputeCommand};

use super::{Event, World};
use crate::check::Violation;
use crate::disk::End;
use crate::faults::Class;
use crate::servers::{Request, STEP, Site, StepContext};

/// Every seed that is a multiple of this has a second run, with servers.
pub(super) const SEED_INTERVAL: u64 = 16;
/// The phase with faults is this much longer, since tasks wait for leases and for silent hosts.
pub(super) const EXTRA_FAULT_TIME: Duration = Duration::from_secs(100);
/// The longest absence of a host that has stopped gracefully.
const LONGEST_ABSENCE: Duration = Duration::from_secs(60);
/// The faults that these runs leave out: they keep their hosts, and no clock leaps for an erasure.
pub(super) const EXCLUDED_FAULTS: [Class; 7] = [
    Class::Members,
    Class::Wipe,
    Class::Rot,
    Class::LiveRot,
    Class::RotWhileDown,
    Class::Unreadable,
    Class::Erasure,
];

/// The machines, and the reads that confirm their states, each with its start.
pub(super) struct SimulatedServers {
    pub(super) site: Site,
    pub(super) reads: BTreeMap<Ticket, (HostId, Duration)>,
}

impl World {
    pub(super) fn step_servers(&mut self) -> Result<(), Violation> {
        let (now, Some(SimulatedServers { site, .. })) = (self.now, &mut self.servers) else {
            return Ok(());
        };
        for (index, envelope) in self.checks.envelopes_after(site.model().applied()) {
            site.check_entry(index, &envelope)?;
        }
        let awake = self.hosts.values().filter(|host| host.resumes_at <= now);
        let nodes: Vec<_> = awake
            .filter_map(|host| Some((host, host.node()?)))
            .collect();
        let pairs = self
            .members
            .iter()
            .flat_map(|from| self.members.iter().map(move |to| (*from, *to)));
        let cut = pairs
            .filter(|(from, to)| from != to && !self.network.can_connect(now, *from, *to))
            .collect();
        let models = Vec::from_iter(nodes.iter().map(|(host, node)| (host.id, node.model())));
        let states = models
            .iter()
            .map(|(host, model)| (*host, model.compute()))
            .collect();
        let requests = site.step(&StepContext { now, states, cut })?;
        drop(models);
        let leaders = nodes
            .iter()
            .filter(|(_, node)| node.consensus().role == Role::Leader);
        let due = leaders.filter(|(host, node)| {
            node.model()
                .compute()
                .tasks()
                .may_be_due(host.now(now).wall)
        });
        for host in Vec::from_iter(due.map(|(host, _)| host.id)) {
            self.submit(
                host,
                HOUSEKEEPING,
                CommandBody::compute(ComputeCommand::Report(Report::Due)),
            );
        }
        for (host, request) in requests {
            self.forward_request(host, request);
        }
        self.schedule(STEP, Event::Servers);
        Ok(())
    }

    fn forward_request(&mut self, host: HostId, request: Request) {
        match request {
            Request::Submit(command) => {
                let id = if let ComputeCommand::Report(_) = *command {
                    HOUSEKEEPING
                } else {
                    CommandId::new(self.prng.bytes())
                };
                self.trace.command(self.now, host, &command);
                self.submit(host, id, CommandBody::Compute(command));
            }
            Request::End(absence) => {
                let downtime =
                    self.prng
                        .log_uniform_up_to(if self.is_calm { STEP } else { LONGEST_ABSENCE });
                if absence == LeaseAbsence::ShutDown
                    && let Some(site) = self.site()
                {
                    site.cut_power(host);
                }
                self.crash(host, End::Killed, downtime);
            }
            Request::Confirm(asked_at) => {
                let ticket = self.workload.fresh_ticket();
                if let Some(servers) = &mut self.servers {
                    servers.reads.insert(ticket, (host, asked_at));
                }
                self.push_input(host, Input::Read { ticket });
            }
        }
    }

    fn submit(&mut self, host: HostId, id: CommandId, body: CommandBody) {
        let ticket = self.workload.fresh_ticket();
        self.push_input(
            host,
            Input::Submit {
                ticket,
                id,
                by: Caller::SYSTEM,
                body,
            },
        );
    }

    /// Handles the answer to a read, which may confirm a host's state.
    pub(super) fn confirm_state_after_read(&mut self, ticket: Ticket) {
        if let Some(SimulatedServers { site, reads }) = &mut self.servers
            && let Some((host, asked_at)) = reads.remove(&ticket)
        {
            site.record_confirmation(host, asked_at);
        }
    }

    pub(super) fn site(&mut self) -> Option<&mut Site> {
        self.servers.as_mut().map(|servers| &mut servers.site)
    }

    /// Why the machines do not match the log yet.
    pub(super) fn pending_work_of_servers(&self) -> Option<String> {
        self.servers.as_ref()?.site.pending_work(self.now)
    }
}
