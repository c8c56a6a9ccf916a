//! A plain log in place of consensus, kept by an imaginary majority that includes none of the three
//! hosts. Hosts lag behind it, lose their connection to it, and come back from a crash with an
//! older state.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use log_format::event::{BridgeState, Event, LEVEL, LeaseAbsence, LevelRaised, Text};
use log_format::ids::{CommandId, HostId, Incarnation, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::Rejection;
use projections::failover::plan::lapses::{Lapses, Leader};
use projections::failover::plan::watch::VANISHED_AFTER;
use projections::inventory::Report;
use projections::model::{Command, CommandBody, Compute, ComputeCommand, Decision, decide};

use super::{
    EngineDefect, LONG_LEASE_SECONDS, Request, SETTLED_WITHIN, STEP, Site, StepContext, Work, users,
};
use crate::check::{Checker, Violation, ensure};
use crate::host::{address_of, first_hosts};
use crate::prng::Prng;
use crate::trace::Echo;

pub(super) const START: Timestamp = Timestamp::from_seconds(1_767_225_600);
/// How long a host is silent before it is marked inactive, as in the product.
const INACTIVE_AFTER: Duration = Duration::from_secs(15);
/// The length of the phase with faults.
const FAULT_PHASE: Duration = Duration::from_secs(240);
/// The longest absence of a host: longer than a task waits for a silent host.
const LONGEST_ABSENCE: Duration = Duration::from_secs(80);
/// The maximum number of changes that a host applies again after a crash.
const MAX_REPLAYED: u64 = 6;
/// The maximum number of copies and moves that the leader starts in one second.
pub(super) const MAX_DECISIONS: usize = 8;
/// How many of the last log entries are printed after a failure.
const TAIL_ENTRIES: usize = 30;

/// A fault that makes a host, or a part of it, absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Disruption {
    PowerCut,
    Process,
    Service,
    /// The host runs, but reaches no other host.
    CutOff,
    /// Like `CutOff`, and the host does not reach the phones' network either.
    Unplugged,
    /// The host reaches the other two hosts, but not the log's majority.
    CutFromLog,
    /// The process is frozen.
    Pause,
    /// The process stops gracefully.
    Stop,
    /// The machine shuts down gracefully.
    ShutDown,
}

/// The faults of the matrix.
pub(super) const DISRUPTIONS: [Disruption; 4] = [
    Disruption::PowerCut,
    Disruption::Process,
    Disruption::Service,
    Disruption::CutOff,
];

#[derive(Clone, Default)]
struct Follower {
    /// The index in `PlainCluster::states` of the state that this host has applied.
    applied: usize,
    down_until: Duration,
    cut_from_log_until: Duration,
    /// The times until which the host cannot reach the other hosts, and the phones.
    cut_from_hosts_until: Duration,
    unplugged_until: Duration,
    /// The host applies nothing new until this time, unless it asks a majority to confirm its
    /// state.
    lags_until: Duration,
    heard_at: Duration,
    /// How long the host stays away once its process has stopped gracefully.
    absence: Option<Duration>,
}

#[derive(Clone)]
pub(super) struct PlainCluster {
    pub(super) site: Site,
    pub(super) now: Duration,
    pub(super) prng: Prng,
    /// The state after each change.
    states: Vec<Rc<Compute>>,
    hosts: BTreeMap<HostId, Follower>,
    /// Requests in flight to the log: the time of arrival, the index of the newest state when the
    /// request was made, its host, and the request.
    in_flight: Vec<(Duration, usize, HostId, Request)>,
    tail: VecDeque<(Duration, HostId, Rc<Vec<Event>>)>,
    /// What the leader has seen of the hosts, and since when it leads.
    leader: (Lapses, Duration),
}

/// How long a host is silent before the leader marks it inactive, as in the product.
pub(super) fn inactive_after(state: &Compute, host: HostId) -> Duration {
    if state.failover().are_servers_silent(host) {
        VANISHED_AFTER
    } else {
        INACTIVE_AFTER
    }
}

/// Whether the hosts of a seed run fence agents.
pub(super) fn has_agents(seed: u64) -> bool {
    (300..600).contains(&(seed % 1_000))
}

/// Runs one seed of users and faults over a plain log. `echo` gets the last entries of a failure.
pub fn run_servers(
    seed: u64,
    defect: Option<EngineDefect>,
    echo: Option<Echo>,
) -> Result<Work, Violation> {
    let mut cluster = PlainCluster::new(seed, defect)?;
    if has_agents(seed) && !seed.is_multiple_of(4) {
        cluster.connect_phones()?;
    }
    cluster.site.phones.has_agents = has_agents(seed);
    let result = cluster.run_with_faults();
    if let (Err(_), Some(mut echo)) = (&result, echo) {
        for line in cluster.tail() {
            echo(&line);
        }
    }
    result.map(|()| cluster.site.work())
}

impl PlainCluster {
    pub(super) fn new(seed: u64, defect: Option<EngineDefect>) -> Result<Self, Violation> {
        let mut prng = Prng::new(seed);
        let hosts = first_hosts(3);
        let mut cluster = Self {
            site: Site::new(prng.fork(), hosts, defect),
            now: Duration::ZERO,
            prng,
            states: vec![Rc::default()],
            hosts: hosts
                .iter()
                .map(|host| (*host, Follower::default()))
                .collect(),
            in_flight: Vec::new(),
            tail: VecDeque::new(),
            leader: Default::default(),
        };
        for host in hosts {
            let name = Text::new(format!("host-{host}").as_bytes());
            let addresses = vec![address_of(*host)];
            cluster.decide_as_leader(CommandBody::EnrolHost {
                host: *host,
                name,
                addresses,
                peer: None,
            })?;
        }
        cluster.decide_as_leader(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }))?;
        Ok(cluster)
    }

    /// Makes the network a switch that the administrator manages, and that the hosts probe.
    pub(super) fn connect_phones(&mut self) -> Result<(), Violation> {
        self.site.phones.has_agents = true;
        if let Some(add) = users::add_network_command()
            && self.state().networks().all().next().is_none()
        {
            self.submit(HostId::new(1), add)?;
        }
        let seen = self
            .state()
            .networks()
            .all()
            .map(|network| (network.clone(), BridgeState::Other))
            .collect();
        self.submit(
            HostId::new(1),
            ComputeCommand::Report(Report::Bridges(seen)),
        )
        .map(drop)
    }

    /// In a seed with fence agents, picks one of three kinds for a cut, and may restart agents
    /// and the router.
    fn vary_disruption(&mut self, host: HostId, disruption: Disruption) -> Disruption {
        if !self.site.phones.has_agents {
            return disruption;
        }
        if self.prng.chance_per_mille(150) {
            self.site.phones.router_back_at =
                self.now + self.prng.log_uniform_up_to(LONGEST_ABSENCE) / 4;
        }
        if disruption == Disruption::Service && self.prng.chance_per_mille(500) {
            self.site
                .engines
                .entry(host)
                .and_modify(|engine| engine.agent = Default::default());
        }
        let cuts = [
            Disruption::CutOff,
            Disruption::Unplugged,
            Disruption::Unplugged,
            Disruption::CutFromLog,
        ];
        // The cut is drawn for every disruption, so that the seeds keep their random numbers.
        let cut = self.prng.pick(&cuts).copied().unwrap_or(disruption);
        if disruption == Disruption::CutOff {
            cut
        } else {
            disruption
        }
    }

    fn run_with_faults(&mut self) -> Result<(), Violation> {
        self.site.enable_faults();
        let faults_per_mille = 5 + self.prng.below(40);
        while self.now < FAULT_PHASE {
            let host = HostId::new(1 + self.prng.below(3));
            let disruption = if self.prng.chance_per_mille(150) {
                Some(Disruption::Pause)
            } else {
                self.prng.pick(&DISRUPTIONS).copied()
            };
            let is_injected = disruption.is_some() && self.prng.chance_per_mille(faults_per_mille);
            if self.prng.chance_per_mille(10) {
                self.elect_new_leader();
            }
            if is_injected && let Some(disruption) = disruption {
                let absence = self.prng.between(Duration::ZERO, LONGEST_ABSENCE)
                    / if self.prng.chance_per_mille(500) {
                        1
                    } else {
                        10
                    };
                let disruption = self.vary_disruption(host, disruption);
                self.inject(host, disruption, absence);
            } else if self.prng.chance_per_mille(50) {
                let until = self.now + self.prng.between(Duration::ZERO, 8 * STEP);
                self.hosts
                    .entry(host)
                    .and_modify(|host| host.lags_until = until);
            }
            self.step()?;
        }
        self.site.disable_faults();
        self.settle()
    }

    pub(super) fn state(&self) -> &Compute {
        self.site.model().compute()
    }

    pub(super) fn tail(&self) -> impl Iterator<Item = String> {
        self.tail
            .iter()
            .map(|(at, host, events)| format!("{at:?} host {host}: {events:?}"))
    }

    /// Makes another member of the majority the leader. It has had no contact with any host yet.
    pub(super) fn elect_new_leader(&mut self) {
        self.leader = (Lapses::default(), self.now);
    }

    pub(super) fn inject(&mut self, id: HostId, disruption: Disruption, absence: Duration) {
        let (until, Some(host)) = (self.now + absence, self.hosts.get_mut(&id)) else {
            return;
        };
        match disruption {
            Disruption::Service => return self.site.kill_service(id, until),
            Disruption::CutOff | Disruption::Unplugged | Disruption::CutFromLog => {
                let extend_if =
                    |end: Duration, applies: bool| if applies { end.max(until) } else { end };
                host.cut_from_hosts_until = extend_if(
                    host.cut_from_hosts_until,
                    disruption != Disruption::CutFromLog,
                );
                host.unplugged_until =
                    extend_if(host.unplugged_until, disruption == Disruption::Unplugged);
                return host.cut_from_log_until = host.cut_from_log_until.max(until);
            }
            Disruption::Pause => return host.down_until = host.down_until.max(until),
            Disruption::Stop | Disruption::ShutDown => {
                host.absence = Some(absence);
                let long_absence = LeaseAbsence::Stopped(LONG_LEASE_SECONDS);
                return self.site.stop_gracefully(
                    id,
                    if disruption == Disruption::Stop {
                        long_absence
                    } else {
                        LeaseAbsence::ShutDown
                    },
                    self.now,
                );
            }
            Disruption::PowerCut => self.site.cut_power(id),
            Disruption::Process => self.site.kill_process(id),
        }
        let replayed = usize::try_from(self.prng.below(MAX_REPLAYED)).unwrap_or(0);
        host.applied = host.applied.saturating_sub(replayed);
        host.down_until = host.down_until.max(until);
        host.lags_until = until + 6 * STEP;
        self.in_flight.retain(|(_, _, from, _)| *from != id);
    }

    /// Runs the simulation until every host is back and the engines match the log.
    pub(super) fn settle(&mut self) -> Result<(), Violation> {
        let all_back_at = self
            .hosts
            .values()
            .map(|host| {
                host.lags_until
                    .max(host.cut_from_log_until)
                    .max(host.down_until)
            })
            .max()
            .unwrap_or_default();
        let end = self.now.max(all_back_at) + SETTLED_WITHIN;
        loop {
            self.step()?;
            if all_back_at < self.now
                && self
                    .in_flight
                    .iter()
                    .all(|(.., request)| matches!(request, Request::Confirm(_)))
            {
                let Some(pending_work) = self.site.pending_work(self.now) else {
                    return Ok(());
                };
                ensure(self.now < end, Checker::Liveness, || pending_work)?;
            }
        }
    }

    pub(super) fn step(&mut self) -> Result<(), Violation> {
        self.now += STEP;
        let now = self.now;
        self.deliver_requests()?;
        self.run_housekeeping()?;
        let newest_state = self.states.len() - 1;
        let unplugged = self
            .hosts
            .iter()
            .filter(|(_, host)| now < host.unplugged_until);
        self.site.phones.without_uplink = unplugged.map(|(id, _)| *id).collect();
        let mut context = StepContext {
            now,
            states: BTreeMap::new(),
            cut: [].into(),
        };
        for (id, host) in self
            .hosts
            .iter_mut()
            .filter(|(_, host)| host.down_until <= now)
        {
            self.site.boot(*id);
            if now < host.cut_from_log_until {
                let others = first_hosts(3)
                    .iter()
                    .filter(|other| *other != id && now < host.cut_from_hosts_until);
                context
                    .cut
                    .extend(others.flat_map(|other| [(*id, *other), (*other, *id)]));
            } else {
                host.heard_at = now;
                host.applied = if host.lags_until <= now {
                    newest_state
                } else {
                    host.applied
                };
            }
            context
                .states
                .extend(self.states.get(host.applied).map(|state| (*id, &**state)));
        }
        for (host, request) in self.site.step(&context)? {
            if let Request::End(absence) = request {
                let downtime = self
                    .hosts
                    .get_mut(&host)
                    .and_then(|host| host.absence.take());
                let downtime =
                    downtime.unwrap_or_else(|| self.prng.log_uniform_up_to(LONGEST_ABSENCE));
                self.inject(
                    host,
                    if absence == LeaseAbsence::ShutDown {
                        Disruption::PowerCut
                    } else {
                        Disruption::Process
                    },
                    downtime,
                );
                continue;
            }
            let is_slow = self.site.has_faults && self.prng.chance_per_mille(200);
            let delay = if is_slow {
                self.prng.between(STEP, 6 * STEP)
            } else {
                STEP
            };
            if self
                .hosts
                .get(&host)
                .is_some_and(|host| host.cut_from_log_until <= now)
            {
                self.leader.0.record_heard(host, now);
                self.in_flight
                    .push((now + delay, newest_state, host, request));
            }
        }
        Ok(())
    }

    fn deliver_requests(&mut self) -> Result<(), Violation> {
        let now = self.now;
        for (_, newest_state, id, request) in self
            .in_flight
            .extract_if(.., |(at, ..)| *at <= now)
            .collect::<Vec<_>>()
        {
            let Some(host) = self
                .hosts
                .get_mut(&id)
                .filter(|host| host.cut_from_log_until <= now)
            else {
                continue;
            };
            match request {
                Request::Submit(command) => drop(self.submit(id, *command)?),
                Request::Confirm(asked_at) => {
                    host.applied = host.applied.max(newest_state);
                    self.site.record_confirmation(id, asked_at);
                }
                Request::End(_) => {}
            }
        }
        Ok(())
    }

    fn run_housekeeping(&mut self) -> Result<(), Violation> {
        for (host, heard_at) in self
            .hosts
            .iter()
            .map(|(id, host)| (*id, host.heard_at))
            .collect::<Vec<_>>()
        {
            let is_silent = heard_at + inactive_after(self.state(), host) <= self.now;
            if self.site.model().host_is_active(host) == Some(is_silent) {
                self.decide_as_leader(match is_silent {
                    true => CommandBody::MarkHostInactive {
                        host,
                        last_heard: START.after(heard_at),
                    },
                    false => CommandBody::MarkHostActive { host },
                })?;
            }
        }
        let state = self.site.model().compute();
        let (lapses, since) = &mut self.leader;
        lapses.record_lease_policies(state.failover(), self.now);
        let leader = Leader {
            host: HostId::new(0),
            since: *since,
            now: self.now,
            log_now: START.after(self.now),
        };
        for report in lapses.due_reports(state.failover(), leader) {
            self.decide_as_leader(CommandBody::compute(ComputeCommand::Report(report)))?;
        }
        for _ in 0..MAX_DECISIONS {
            let revision = self.state().inventory().revision();
            if self.now.subsec_millis() == 0
                && self.state().tasks().may_be_due(START.after(self.now))
            {
                self.decide_as_leader(CommandBody::compute(ComputeCommand::Report(Report::Due)))?;
            }
            if revision == self.state().inventory().revision() {
                break;
            }
        }
        Ok(())
    }

    fn decide_as_leader(&mut self, body: CommandBody) -> Result<(), Violation> {
        let rejection = self.decide(HostId::new(1), HOUSEKEEPING, body)?;
        ensure(rejection.is_none(), Checker::Running, || {
            format!("the leader is refused: {rejection:?}")
        })
    }

    /// Decides on a command at once. Returns the rejection, if there is one.
    pub(super) fn submit(
        &mut self,
        host: HostId,
        command: ComputeCommand,
    ) -> Result<Option<Rejection>, Violation> {
        let id = if let ComputeCommand::Report(_) = command {
            HOUSEKEEPING
        } else {
            CommandId::new(self.prng.bytes())
        };
        self.decide(host, id, CommandBody::compute(command))
    }

    fn decide(
        &mut self,
        host: HostId,
        id: CommandId,
        body: CommandBody,
    ) -> Result<Option<Rejection>, Violation> {
        let model = self.site.model();
        let now = START.after(self.now);
        let origin = Origin {
            host,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        let command = Command {
            id,
            origin,
            observed_at: now,
            by: Caller::SYSTEM,
            body,
        };
        let events = match decide(model, &command, now) {
            Ok(Decision::Events(events)) if !events.is_empty() => events,
            other => return Ok(other.err()),
        };
        self.tail
            .drain(..self.tail.len().saturating_sub(TAIL_ENTRIES));
        self.tail
            .push_back((self.now, host, Rc::new(events.clone())));
        let envelope = command.envelope(events, model, now, &mut Salt::default);
        self.site.check_entry(model.applied().next(), &envelope)?;
        self.states.push(Rc::new(self.state().clone()));
        Ok(None)
    }
}
