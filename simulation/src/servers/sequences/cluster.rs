//! One cluster over a plain log, which decides only while a majority of its hosts is connected.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use engine_protocol::{Claim, HookResult};
use log_format::event::{
    Actor, DEFAULT_SIP_PORT, Event, HostFault, HostRemoved, LEVEL, LevelRaised, Problem,
    ProblemCode, Text,
};
use log_format::ids::{
    CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt, ServerId,
};
use log_format::time::Timestamp;
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::Rejection;
use projections::failover::plan::lapses::{Lapses, Leader};
use projections::failover::plan::stalls::{Progress, Stalls};
use projections::inventory::{Report, Server};
use projections::model::{
    Command, CommandBody, Compute, ComputeCommand, Decision, Model, ReadModels, RemoteReport,
    decide,
};
use projections::networks::plan::routing::claims;

use crate::host::address_of;
use crate::prng::Prng;
use crate::servers::engine::{Engine, SHARED, Store, problem};
use crate::servers::plain::{MAX_DECISIONS, START, inactive_after};
use crate::servers::shell::Shell;
use crate::servers::{LEASE_SECONDS, Request, Site, StepContext};

/// The number of entries after which the cluster continues from a saved state.
const SAVED_EVERY: u64 = 256;
/// How long a host that boots works with its old state, unless it asks a majority.
const CATCH_UP_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Power {
    On,
    Off,
    /// The machine and its disks are gone for good.
    Gone,
}

pub(super) struct Machine {
    pub(super) power: Power,
    /// Whether the machine reaches only the phones and Ceph.
    pub(super) is_cut: bool,
    /// Whether the disk of the machine's log hangs. The machine is then cut off, except that its
    /// pings arrive.
    pub(super) is_hung: bool,
    /// Whether Palisade is down on the machine, and does not start at a boot. The machine is then
    /// cut off, too.
    pub(super) is_crashed: bool,
    /// The machine's broken uplinks and pools.
    pub(super) faults: BTreeSet<HostFault>,
    pub(super) booted_at: Duration,
    /// When the machine's cable was last plugged in.
    pub(super) connected_since: Duration,
    /// Whether a majority has confirmed the host's state since its boot.
    pub(super) is_confirmed: bool,
    /// Since when the host has been a member that reaches a majority.
    pub(super) in_majority_since: Option<Duration>,
    /// The host's outdated state; `None` if it has the newest one.
    old_state: Option<Rc<Compute>>,
    heard_at: Duration,
}

impl Machine {
    pub(super) fn is_connected(&self) -> bool {
        self.power == Power::On && !self.is_cut
    }
}

pub(super) struct Cluster {
    pub(super) model: Model,
    pub(super) views: ReadModels,
    pub(super) site: Site,
    pub(super) machines: BTreeMap<HostId, Machine>,
    /// The events that the judge has not read yet.
    pub(super) unread_events: Vec<Event>,
    now: Duration,
    prng: Prng,
    in_flight: Vec<(HostId, Request)>,
    /// What the leader has seen of the hosts, and since when it leads.
    leader: Option<(Lapses, Duration)>,
    stalls: Stalls,
    /// The host to which a hook has last switched each address.
    switched_addresses: BTreeMap<IpAddr, HostId>,
    hooks_done: BTreeSet<(HostId, IpAddr, u64)>,
}

impl Cluster {
    pub(super) fn new(seed: u64, hosts: usize) -> Self {
        let mut cluster = Self {
            model: Model::default(),
            views: ReadModels::default(),
            site: Site::new(Prng::new(seed), &[], None),
            machines: BTreeMap::new(),
            unread_events: Vec::new(),
            now: Duration::ZERO,
            prng: Prng::new(seed),
            in_flight: Vec::new(),
            leader: Some(Default::default()),
            stalls: Stalls::default(),
            switched_addresses: BTreeMap::new(),
            hooks_done: BTreeSet::new(),
        };
        for _ in 0..hosts {
            cluster.join();
        }
        cluster.decide_as_leader(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
        cluster
    }

    /// The newest state.
    pub(super) fn state(&self) -> &Compute {
        self.model.compute()
    }

    /// The state that a host works with.
    pub(super) fn state_at(&self, host: HostId) -> &Compute {
        self.machines
            .get(&host)
            .and_then(|machine| machine.old_state.as_deref())
            .unwrap_or(self.state())
    }

    pub(super) fn members(&self) -> Vec<HostId> {
        self.model.members().map(|member| member.host).collect()
    }

    pub(super) fn is_member(&self, host: HostId) -> bool {
        self.model.host_is_active(host).is_some()
    }

    pub(super) fn machine_matches(
        &self,
        host: HostId,
        predicate: impl Fn(&Machine) -> bool,
    ) -> bool {
        self.machines.get(&host).is_some_and(predicate)
    }

    pub(super) const fn has_leader(&self) -> bool {
        self.leader.is_some()
    }

    /// Whether a host follows a leader.
    pub(super) fn is_following_leader(&self, host: HostId) -> bool {
        self.machine_matches(host, |machine| machine.in_majority_since.is_some())
    }

    pub(super) fn engine(&mut self, host: HostId) -> Option<&mut Engine> {
        self.site.engines.get_mut(&host)
    }

    pub(super) fn store(
        &mut self,
        host: HostId,
        pool: &str,
        server: ServerId,
    ) -> Result<&mut Store, Problem> {
        let engine = self
            .site
            .engines
            .get_mut(&host)
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        engine.open_store(&mut self.site.ceph, pool, server)
    }

    /// Adds a new host.
    pub(super) fn join(&mut self) {
        let host = HostId::new(self.machines.len() as u64 + 1);
        self.add_machine(host);
        let name = Text::new(format!("h{host}").as_bytes());
        let addresses = vec![address_of(host)];
        self.decide_as_leader(CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer: None,
        });
    }

    /// Installs a new system on the machine of a host that is off. The disk with its pools is kept.
    pub(super) fn reinstall(&mut self, former: HostId, host: HostId) {
        let disk = self
            .engine(former)
            .map(|engine| std::mem::take(&mut engine.disk))
            .unwrap_or_default();
        self.set_power(former, Power::Gone);
        self.add_machine(host);
        self.site
            .engines
            .entry(host)
            .and_modify(|engine| (engine.disk, engine.is_unmounted) = (disk, true));
        self.update_majority();
    }

    fn add_machine(&mut self, host: HostId) {
        let now = self.now;
        let machine = Machine {
            power: Power::On,
            is_cut: false,
            is_hung: false,
            is_crashed: false,
            faults: BTreeSet::new(),
            booted_at: now,
            connected_since: now,
            is_confirmed: false,
            in_majority_since: Some(now),
            old_state: None,
            heard_at: now,
        };
        self.machines.insert(host, machine);
        let mut engine = Engine::new(host, None);
        engine.has_machines = true;
        engine.has_external_writer = true;
        self.site.engines.insert(host, engine);
        self.site.shells.insert(host, Shell::default());
    }

    pub(super) fn set_power(&mut self, host: HostId, power: Power) {
        let Some(machine) = self
            .machines
            .get_mut(&host)
            .filter(|machine| ![Power::Gone, power].contains(&machine.power))
        else {
            return;
        };
        machine.power = power;
        self.site.phones.frozen.remove(&host);
        if power == Power::On {
            machine.booted_at = self.now;
            machine.is_confirmed = false;
            self.site.boot(host);
        } else {
            self.site.cut_power(host);
            self.site
                .external_requests
                .steps
                .retain(|(asker, _), _| *asker != host);
        }
        self.update_majority();
    }

    pub(super) fn set_cut(&mut self, host: HostId, is_cut: bool) {
        self.site.phones.frozen.remove(&host);
        self.machines.entry(host).and_modify(|machine| {
            machine.is_cut = is_cut;
            machine.is_hung = false;
            machine.is_crashed = false;
            machine.connected_since = self.now;
        });
        self.update_majority();
    }

    /// Does what `recover --force-new-cluster` does on this host.
    pub(super) fn force_new_cluster(&mut self, survivor: HostId) {
        let others = self.members().into_iter().filter(|host| *host != survivor);
        let removed = others
            .map(|host| {
                HostRemoved {
                    host,
                    by: Actor::System,
                }
                .into()
            })
            .collect();
        self.append(
            &self.build_command(
                survivor,
                HOUSEKEEPING,
                CommandBody::MarkHostActive { host: survivor },
            ),
            removed,
        );
        self.site.kill_process(survivor);
        self.set_cut(survivor, false);
    }

    /// Updates the votes. With fewer than three hosts only the first one votes, and no host has
    /// leases.
    fn update_majority(&mut self) {
        let members = self.members();
        let voters = members
            .iter()
            .take(if members.len() < 3 { 1 } else { members.len() });
        let is_connected = |machine: &Machine| {
            machine.is_connected()
                || (members.len() == 1 && machine.power == Power::On && !machine.is_crashed)
        };
        let voter_count = voters.clone().count();
        let connected_voters = voters
            .filter(|host| self.machine_matches(**host, is_connected))
            .count();
        self.leader = (voter_count < 2 * connected_voters)
            .then(|| self.leader.take().unwrap_or((Lapses::default(), self.now)));
        for (host, machine) in &mut self.machines {
            if self.leader.is_some() && is_connected(machine) && members.contains(host) {
                machine.in_majority_since.get_or_insert(self.now);
                self.site
                    .lease_seconds
                    .insert(*host, if members.len() < 3 { 0 } else { LEASE_SECONDS });
            } else {
                machine.in_majority_since = None;
                machine
                    .old_state
                    .get_or_insert_with(|| Rc::new(self.model.compute().clone()));
            }
            match self.leader.is_some() && machine.is_connected() && !members.contains(host) {
                true => self.site.external_requests.removed.insert(*host),
                false => self.site.external_requests.removed.remove(host),
            };
        }
    }

    pub(super) fn step_to(&mut self, now: Duration) {
        self.now = now;
        self.update_majority();
        for (host, request) in std::mem::take(&mut self.in_flight) {
            match request {
                _ if !self.is_following_leader(host) => {}
                Request::Submit(command) => {
                    drop(self.decide(host, HOUSEKEEPING, CommandBody::compute(*command)))
                }
                Request::Confirm(asked_at) => {
                    self.machines.entry(host).and_modify(|machine| {
                        (machine.old_state, machine.is_confirmed) = (None, true)
                    });
                    self.site.record_confirmation(host, asked_at);
                }
                Request::End(_) => {}
            }
        }
        let stall = HostFault::Pool(SHARED.to_owned());
        let stalled = self
            .machines
            .iter()
            .filter(|(_, machine)| machine.faults.contains(&stall));
        self.site.ceph.stalled = stalled.map(|(host, _)| *host).collect();
        let has_no_uplink = |machine: &Machine| {
            machine
                .faults
                .iter()
                .any(|fault| matches!(fault, HostFault::Uplink(_)))
        };
        self.site.phones.without_uplink = self
            .machines
            .iter()
            .filter(|(_, machine)| has_no_uplink(machine))
            .map(|(host, _)| *host)
            .collect();
        self.report_faults();
        self.report_sip();
        self.run_hooks();
        self.run_housekeeping();
        let mut context = StepContext {
            now,
            states: BTreeMap::new(),
            cut: [].into(),
        };
        for (host, machine) in self
            .machines
            .iter()
            .filter(|(_, machine)| machine.power == Power::On && !machine.is_crashed)
        {
            context.states.insert(
                *host,
                machine.old_state.as_deref().unwrap_or(self.model.compute()),
            );
            if machine.in_majority_since.is_none() {
                context.cut.extend(
                    self.machines
                        .keys()
                        .flat_map(|other| [(*host, *other), (*other, *host)]),
                );
            }
        }
        self.in_flight = self.site.work_for_a_step(&context);
    }

    pub(super) fn report_from(&mut self, host: HostId, report: Report) {
        drop(self.decide(
            host,
            HOUSEKEEPING,
            CommandBody::compute(ComputeCommand::Report(report)),
        ));
    }

    /// The claims that each host acts on by its own state, with the servers that keep them valid.
    pub(super) fn announced_claims(&self) -> Vec<(HostId, Claim)> {
        let powered_engines =
            self.site.engines.iter().filter(|(host, _)| {
                self.machine_matches(**host, |machine| machine.power == Power::On)
            });
        let valid_claims = powered_engines.flat_map(|(host, engine)| {
            claims(self.state_at(*host).networks(), *host)
                .into_iter()
                .filter_map(|mut claim| {
                    claim
                        .servers
                        .retain(|id| engine.is_plugged_in(*id, self.now));
                    (!claim.servers.is_empty()).then_some((*host, claim))
                })
        });
        valid_claims.collect()
    }

    /// Runs the hooks. A host that is cut off from the others still reaches its provider.
    fn run_hooks(&mut self) {
        for (
            host,
            Claim {
                address,
                generation,
                ..
            },
        ) in self
            .announced_claims()
            .into_iter()
            .filter(|(_, claim)| claim.hook.is_some())
        {
            if self.hooks_done.insert((host, address, generation)) {
                self.switched_addresses.insert(address, host);
            }
            if self.is_following_leader(host) {
                self.report_from(
                    host,
                    Report::Hook(HookResult {
                        address,
                        generation,
                        problem: None,
                    }),
                );
            }
        }
    }

    /// Whether the outside sends the packets for an address to a host that serves it.
    pub(super) fn is_routed(&self, address: IpAddr) -> bool {
        let Some(routing) = self
            .state()
            .networks()
            .network_with(address)
            .map(|network| self.state().networks().routing_of(network))
        else {
            return true;
        };
        let receives_packets = |host: &HostId| {
            routing.on_move.is_none() || self.switched_addresses.get(&address) == Some(host)
        };
        !routing.is_routed
            || self
                .announced_claims()
                .iter()
                .any(|(host, claim)| claim.address == address && receives_packets(host))
    }

    fn report_sip(&mut self) {
        let is_unreported = |server: &&Server| {
            self.site.phones.speaks_sip
                && self.is_following_leader(server.place.host)
                && self.state().inventory().sip_port(server.id).is_none()
        };
        for (host, id) in Vec::from_iter(
            self.state()
                .inventory()
                .servers()
                .filter(is_unreported)
                .map(|server| (server.place.host, server.id)),
        ) {
            self.report_from(
                host,
                Report::SipAnswered {
                    server: id,
                    port: DEFAULT_SIP_PORT,
                },
            );
        }
    }

    fn report_faults(&mut self) {
        for host in Vec::from_iter(
            self.machines
                .keys()
                .copied()
                .filter(|host| self.is_following_leader(*host)),
        ) {
            let Some(broken) = self.machines.get(&host).map(|machine| &machine.faults) else {
                continue;
            };
            let reported_faults = self
                .state()
                .inventory()
                .faults_of(host)
                .map(|(fault, _)| fault)
                .filter(|fault| **fault != HostFault::Stalled);
            let is_uplink = |fault: &&HostFault| matches!(fault, HostFault::Uplink(_));
            let other_faults = reported_faults
                .chain(broken)
                .filter(|fault| !is_uplink(fault));
            let reports = other_faults.filter_map(|fault| {
                self.state()
                    .inventory()
                    .fault_report(host, fault.clone(), broken.contains(fault))
            });
            let uplinks = self.state().networks().all().filter_map(|network| {
                let lacks_carrier = broken.contains(&HostFault::Uplink(network.name.clone()));
                let verdict = self
                    .site
                    .shells
                    .get(&host)
                    .and_then(|shell| shell.probe_verdict(&network.name));
                self.state()
                    .networks()
                    .uplink_report(host, network, Some(lacks_carrier), verdict)
            });
            for report in Vec::from_iter(uplinks.chain(reports)) {
                self.report_from(host, report);
            }
        }
    }

    fn run_housekeeping(&mut self) {
        let (now, Some((lapses, since))) = (self.now, &mut self.leader) else {
            return;
        };
        let mut marks = Vec::new();
        let mut pings = Vec::new();
        for (host, machine) in &mut self.machines {
            if machine.in_majority_since.is_some() && machine.booted_at + CATCH_UP_TIME <= now {
                machine.old_state = None;
            }
            if machine.in_majority_since.is_some()
                || (machine.is_hung && machine.power == Power::On)
            {
                machine.heard_at = now;
                lapses.record_heard(*host, now);
                pings.push((
                    *host,
                    Progress {
                        applied: LogIndex::default(),
                        is_behind: machine.is_hung,
                        misses_renewals: false,
                    },
                ));
            }
            let host = *host;
            let last_heard = START.after(machine.heard_at);
            marks.extend(match self.model.host_is_active(host) {
                Some(false) if machine.heard_at == now => {
                    Some(CommandBody::MarkHostActive { host })
                }
                Some(true)
                    if machine.heard_at.max(*since)
                        + inactive_after(self.model.compute(), host)
                        <= now =>
                {
                    Some(CommandBody::MarkHostInactive { host, last_heard })
                }
                Some(_) | None => None,
            });
        }
        lapses.record_lease_policies(self.model.compute().failover(), now);
        let leader = Leader {
            host: HostId::new(0),
            since: *since,
            now,
            log_now: START.after(now),
        };
        self.stalls.record_progress(pings.into_iter(), now);
        let due = [
            lapses.due_reports(self.model.compute().failover(), leader),
            self.stalls
                .due(self.model.compute().failover(), *since, now),
        ]
        .concat();
        let reports = due
            .into_iter()
            .map(|report| CommandBody::compute(ComputeCommand::Report(report)));
        for body in marks.into_iter().chain(reports) {
            self.decide_as_leader(body);
        }
        for _ in 0..MAX_DECISIONS {
            let revision = self.state().inventory().revision();
            if now.subsec_millis() == 0 && self.state().tasks().may_be_due(START.after(now)) {
                self.decide_as_leader(CommandBody::compute(ComputeCommand::Report(Report::Due)));
            }
            if revision == self.state().inventory().revision() {
                break;
            }
        }
    }

    fn decide_as_leader(&mut self, body: CommandBody) {
        drop(self.decide(self.any_host(), HOUSEKEEPING, body));
    }

    fn any_host(&self) -> HostId {
        self.machines
            .keys()
            .copied()
            .find(|host| self.is_following_leader(*host))
            .unwrap_or(HostId::new(1))
    }

    /// Submits what a host has learnt from outside the cluster.
    pub(super) fn submit_remote_report(&mut self, report: RemoteReport) -> Result<(), String> {
        self.decide(
            self.any_host(),
            HOUSEKEEPING,
            CommandBody::compute(ComputeCommand::RemoteReport(report)),
        )
    }

    /// Submits a user's command. The error is the text of its refusal.
    pub(super) fn submit_command(&mut self, body: CommandBody) -> Result<(), String> {
        self.submit_command_from(self.any_host(), body)
    }

    pub(super) fn submit_command_from(
        &mut self,
        host: HostId,
        body: CommandBody,
    ) -> Result<(), String> {
        let id = CommandId::new(self.prng.bytes());
        let result = self.decide(host, id, body);
        self.update_majority();
        result
    }

    /// Writes an event that no command causes any more, but that the log of an upgraded cluster
    /// has.
    pub(super) fn append_legacy_event(&mut self, event: Event) {
        let body = CommandBody::compute(ComputeCommand::Report(Report::Due));
        let command = self.build_command(self.any_host(), HOUSEKEEPING, body);
        self.append(&command, vec![event]);
    }

    fn build_command(&self, host: HostId, id: CommandId, body: CommandBody) -> Command {
        let origin = Origin {
            host,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        Command {
            id,
            origin,
            observed_at: self.clock(),
            by: Caller::SYSTEM,
            body,
        }
    }

    pub(super) fn clock(&self) -> Timestamp {
        START.after(self.now)
    }

    fn decide(&mut self, host: HostId, id: CommandId, body: CommandBody) -> Result<(), String> {
        self.leader.as_ref().ok_or("the cluster has no leader")?;
        let command = self.build_command(host, id, body);
        match decide(&self.model, &command, self.clock())
            .map_err(|refusal: Rejection| refusal.to_string())?
        {
            Decision::Events(events) if !events.is_empty() => self.append(&command, events),
            Decision::Events(_) | Decision::AlreadyApplied { .. } => {}
        }
        Ok(())
    }

    fn append(&mut self, command: &Command, events: Vec<Event>) {
        self.unread_events.extend(events.iter().cloned());
        let envelope = command.envelope(events, &self.model, self.clock(), &mut Salt::default);
        self.views.evolve(self.model.applied().next(), &envelope);
        self.model.evolve(self.model.applied().next(), &envelope);
        if self.model.applied().get().is_multiple_of(SAVED_EVERY) {
            self.save_and_reload();
        }
    }

    /// Saves and reloads the state as a restart does, so that the rules are also judged on a saved
    /// state.
    fn save_and_reload(&mut self) {
        let folded = std::mem::take(&mut self.views);
        let reloaded = folded
            .hashed_frames()
            .and_then(|frames| ReadModels::from_frames(&frames));
        let reloaded = reloaded.map(|(reloaded, _)| reloaded).unwrap_or_default();
        assert!(
            reloaded.progress() == folded.progress(),
            "a saved state is read back as another one"
        );
        self.model = reloaded.model.clone();
        self.views = reloaded;
    }
}
