//! Two fence agents in steps of 10 ms, on a link that loses frames. The simulator's steps are too
//! coarse for that.

mod lan;

use std::net::IpAddr;
use std::time::Duration;

use engine_protocol::fencing::agent::{
    Agent, AgentAction, CLAIM_INTERVAL, Frame, LocalServer, NoticeKind,
};
use engine_protocol::fencing::{LeaseGate, Orders, ProbedNetwork, WatchMode, WatchedServer};
use log_format::event::Mac;
use log_format::ids::{Epoch, HostId, ServerId};

const PBX: ServerId = ServerId::new([1; 16]);
const NIC: Mac = Mac([2, 0, 0, 0, 0, 1]);
const ROUTER: Mac = Mac([2, 0, 0, 0, 0, 9]);
/// The step at which the scenario begins, and the number of steps in a second.
const FIRST_SCENARIO_STEP: u64 = 300;
const STEPS_PER_SECOND: u64 = 100;

fn address(last: u8) -> IpAddr {
    [192, 0, 2, last].into()
}

fn orders(host: u64, mode: Option<WatchMode>) -> Orders {
    let name = "lan".to_owned();
    let guest = "192.0.2.9/24".parse().unwrap();
    let holder = HostId::new(1);
    let epoch = Epoch::new(1);
    let watched = mode.map(|mode| WatchedServer {
        server: PBX,
        holder,
        epoch,
        network: name.clone(),
        address: address(9),
        mac: NIC,
        mode,
    });
    let network = ProbedNetwork {
        name,
        bridge: "br0".to_owned(),
        vlan: None,
        gateway: address(1),
        guest,
        peers: vec![],
        is_unshared: false,
        is_unused: false,
    };
    Orders {
        host: HostId::new(host),
        networks: vec![network],
        watched: Vec::from_iter(watched),
        ..Orders::default()
    }
}

/// A source with 20 calls and without a majority, and its standby.
struct Pair {
    source: Agent,
    target: Agent,
    gate: LeaseGate,
    has_successor: bool,
    random: u64,
}

impl Pair {
    fn chance_percent(&mut self, percent: u64) -> bool {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random >> 33) % 100 < percent
    }

    fn local_servers(&self) -> [LocalServer; 1] {
        [LocalServer {
            server: PBX,
            network: "lan".to_owned(),
            address: address(9),
            gate: self.gate,
        }]
    }

    /// Carries out the source's actions. `link` is the percentage of frames that pass its port.
    fn carry_out_source_actions(
        &mut self,
        mut actions: Vec<AgentAction>,
        link: u64,
        now: Duration,
    ) {
        while let Some(action) = actions.pop() {
            let answer = match action {
                AgentAction::Renew(_, at) => {
                    return self.gate.renewed_at = self.gate.renewed_at.max(at);
                }
                AgentAction::Send(..) if !self.chance_percent(link) => continue,
                AgentAction::Send(_, Frame::WhoHas(target, _)) if target == address(1) => {
                    Frame::Has(target, ROUTER)
                }
                AgentAction::Send(_, Frame::WhoHas(target, _)) if self.has_successor => {
                    Frame::Has(target, NIC)
                }
                AgentAction::Send(_, frame) => {
                    self.target
                        .handle_frame("lan", &frame, &[], now, &mut Vec::new());
                    continue;
                }
                AgentAction::Confirm(..) | AgentAction::AskSip(_) => continue,
            };
            if self.chance_percent(link) {
                self.source
                    .handle_frame("lan", &answer, &self.local_servers(), now, &mut actions);
            }
        }
    }

    fn step(&mut self, link: u64, now: Duration) {
        if self.gate.is_open(now) && (0..10).any(|_| self.chance_percent(link)) {
            self.gate.renewed_at = now;
        }
        let mut source_actions = Vec::new();
        let mut sent = Vec::new();
        self.source
            .tick(&self.local_servers(), now, &mut source_actions);
        self.target.tick(&[], now, &mut sent);
        for action in sent {
            match action {
                AgentAction::Send(_, Frame::WhoHas(target, _)) if target == address(1) => {
                    self.target.handle_frame(
                        "lan",
                        &Frame::Has(target, ROUTER),
                        &[],
                        now,
                        &mut Vec::new(),
                    );
                }
                AgentAction::Send(_, frame @ Frame::Notice(notice, ..))
                    if self.chance_percent(link) =>
                {
                    if matches!(notice, NoticeKind::Claim | NoticeKind::Replaced) {
                        self.gate.claimed_at = now;
                    }
                    self.source.handle_frame(
                        "lan",
                        &frame,
                        &self.local_servers(),
                        now,
                        &mut source_actions,
                    );
                }
                AgentAction::Send(..)
                | AgentAction::Renew(..)
                | AgentAction::Confirm(..)
                | AgentAction::AskSip(_) => {}
            }
        }
        for action in source_actions {
            self.carry_out_source_actions(vec![action], link, now);
        }
    }
}

/// Plays a minute in which `link` gives the share of frames that pass at each step. Returns whether
/// the server has failed over, and whether its source serves at the end.
fn play_minute(seed: u64, link: impl Fn(u64) -> u64) -> (bool, bool) {
    let at = |step| CLAIM_INTERVAL * u32::try_from(step).unwrap();
    let gate = LeaseGate {
        epoch: Epoch::new(1),
        renewed_at: at(1),
        ..LeaseGate::default()
    };
    let mut pair = Pair {
        source: Agent::default(),
        target: Agent::default(),
        gate,
        has_successor: false,
        random: seed,
    };
    pair.source.apply_orders(&orders(1, None), at(1));
    pair.target
        .apply_orders(&orders(2, Some(WatchMode::ClaimIfSilent)), at(1));
    for step in 1..60 * STEPS_PER_SECOND {
        let link = step.checked_sub(FIRST_SCENARIO_STEP).map_or(100, &link);
        let now = at(step);
        pair.step(link, now);
        if pair
            .target
            .findings(now)
            .watch_statuses
            .iter()
            .any(|message| message.is_fenced)
        {
            pair.target
                .apply_orders(&orders(2, Some(WatchMode::Replace)), now);
            pair.has_successor = true;
        }
        assert!(
            !(pair.has_successor && pair.gate.is_open(now)),
            "twice at {now:?} with the seed {seed}"
        );
    }
    (
        pair.has_successor,
        pair.gate.is_open(at(60 * STEPS_PER_SECOND)),
    )
}

#[test]
fn a_cut_of_less_than_ten_seconds_ends_with_the_source_and_a_long_one_with_its_successor() {
    for tenths in (1..100).step_by(7) {
        assert_eq!(
            play_minute(1, |step| 100 * u64::from(10 * tenths <= step)),
            (false, true),
            "{tenths}"
        );
    }
    for seconds in [11, 12, 15, 30] {
        assert_eq!(
            play_minute(1, |step| 100
                * u64::from(seconds * STEPS_PER_SECOND <= step)),
            (true, false),
            "{seconds}"
        );
    }
}

#[test]
fn a_bad_link_leaves_the_server_on_the_network_once() {
    for seed in 1..=10 {
        let loose_cable = |step| {
            100 * u64::from(step % (200 + 20 * seed) <= seed % 4 || step > 20 * STEPS_PER_SECOND)
        };
        let heavy_loss = |step| if step < 20 * STEPS_PER_SECOND { 3 } else { 100 };
        for (has_failed_over, serves) in [
            play_minute(seed, loose_cable),
            play_minute(seed, heavy_loss),
        ] {
            assert_ne!(has_failed_over, serves, "{seed}");
        }
    }
}

#[test]
fn an_agent_that_was_frozen_reports_no_lost_gateway_until_its_probes_go_unanswered() {
    let mut agent = Agent::default();
    let at = Duration::from_secs;
    let gateways = |agent: &Agent, now| {
        Vec::from_iter(
            agent
                .findings(now)
                .paths
                .into_iter()
                .map(|(_, path)| path.gateway),
        )
    };
    agent.apply_orders(&orders(1, None), at(1));
    agent.tick(&[], at(1), &mut Vec::new());
    for frame in [Frame::Has(address(1), ROUTER), Frame::Loop] {
        agent.handle_frame("lan", &frame, &[], at(1), &mut Vec::new());
    }
    assert_eq!(gateways(&agent, at(1)), [Some(ROUTER)]);
    for second in 60..69 {
        assert_eq!(gateways(&agent, at(second)), []);
        agent.tick(&[], at(second), &mut Vec::new());
    }
    assert_eq!(gateways(&agent, at(69)), [None]);
}
