//! One agent among fakes that answer as a test says: its budget, its verdict about a gateway that
//! misses probes, and its SIP health checks.

use std::net::SocketAddr;

use engine_protocol::fencing::budget::{AGENT_SHARE, ArpBudget};
use engine_protocol::fencing::{Findings, SipTarget};

use super::*;

const STEP: Duration = Duration::from_millis(100);
const OWN_HOST: HostId = HostId::new(2);

struct Lan {
    agent: Agent,
    held: Vec<LocalServer>,
    now: Duration,
    sent: Vec<(Duration, AgentAction)>,
}

impl Lan {
    fn new(orders: &Orders) -> Self {
        let now = Duration::from_secs(100);
        let mut agent = Agent::default();
        agent.apply_orders(orders, now);
        Self {
            agent,
            held: Vec::new(),
            now,
            sent: Vec::new(),
        }
    }

    /// Advances time. `answer` returns the frames that follow an action. The bridge loops every
    /// packet back.
    fn run_for_seconds(&mut self, seconds: u32, answer: impl Fn(&AgentAction) -> Option<Frame>) {
        for _ in 0..10 * seconds {
            self.now += STEP;
            let mut actions = Vec::new();
            self.agent.tick(&self.held, self.now, &mut actions);
            while let Some(action) = actions.pop() {
                let reply = answer(&action);
                match &action {
                    AgentAction::Send(name, frame) => {
                        let looped = (*frame == Frame::Loop).then_some(Frame::Loop);
                        if let Some(frame) = reply.or(looped) {
                            self.agent.handle_frame(
                                name,
                                &frame,
                                &self.held,
                                self.now,
                                &mut actions,
                            );
                        }
                    }
                    AgentAction::AskSip(target) if reply.is_some() => {
                        self.agent.record_sip_answer(target.server, self.now)
                    }
                    AgentAction::Renew(server, at) => {
                        for local in self.held.iter_mut().filter(|local| local.server == *server) {
                            local.gate.renewed_at = *at;
                        }
                    }
                    AgentAction::AskSip(_) | AgentAction::Confirm(..) => {}
                }
                self.sent.push((self.now, action));
            }
        }
    }

    fn findings(&self) -> Findings {
        self.agent.findings(self.now)
    }

    fn answers(&self) -> Vec<Option<bool>> {
        self.findings()
            .watch_statuses
            .iter()
            .map(|message| message.answers)
            .collect()
    }

    fn is_gateway_lost(&self) -> bool {
        let found = self.findings();
        found.paths[0].1.gateway.is_none() && found.outvoted.is_empty()
    }

    fn questions_in_busiest_second(&self) -> usize {
        let is_question = |(_, action): &&(Duration, AgentAction)| {
            matches!(
                action,
                AgentAction::Send(_, Frame::WhoHas(..) | Frame::WhoServes(..))
            )
        };
        let times = Vec::from_iter(self.sent.iter().filter(is_question).map(|(at, _)| *at));
        let second_from = |from: &Duration| *from..*from + Duration::from_secs(1);
        times
            .iter()
            .map(|from| {
                times
                    .iter()
                    .filter(|at| second_from(from).contains(at))
                    .count()
            })
            .max()
            .unwrap()
    }
}

fn router_reply(action: &AgentAction) -> Option<Frame> {
    matches!(action, AgentAction::Send(_, Frame::WhoHas(target, _)) if *target == address(1))
        .then_some(Frame::Has(address(1), ROUTER))
}

/// The answers of the router, and of the kernel of the server that `orders` names.
fn kernel_reply(action: &AgentAction) -> Option<Frame> {
    let is_asked =
        matches!(action, AgentAction::Send(_, Frame::WhoHas(target, _)) if *target == address(9));
    is_asked
        .then_some(Frame::Has(address(9), NIC))
        .or_else(|| router_reply(action))
}

/// Orders to claim `servers` servers of one host, spread over `networks` networks.
fn orders_for_many(servers: u8, networks: u8) -> Orders {
    let template = orders(2, Some(WatchMode::ClaimIfSilent));
    let name = |number: u8| format!("lan{}", number % networks);
    let network = |number| ProbedNetwork {
        name: name(number),
        ..template.networks[0].clone()
    };
    let server = |number| WatchedServer {
        server: ServerId::new([number; 16]),
        network: name(number),
        address: address(9 + number),
        ..template.watched[0].clone()
    };
    Orders {
        networks: (0..networks).map(network).collect(),
        watched: (0..servers).map(server).collect(),
        ..template
    }
}

#[test]
fn a_budget_delays_only_the_frames_beyond_its_limit() {
    let mut budget = ArpBudget::new();
    let turns = [0, 0, 300, 300, 300, 5_000]
        .map(|millis| budget.reserve(2, Duration::from_millis(millis)).as_millis());
    assert_eq!(turns, [0, 0, 1_000, 1_000, 2_000, 5_000]);
}

#[test]
fn the_servers_of_a_dead_host_are_fenced_as_fast_and_within_the_budget_however_many_they_are() {
    for (servers, networks) in [(1, 1), (200, 1), (200, 17)] {
        let orders = orders_for_many(servers, networks);
        let mut lan = Lan::new(&Orders {
            watched: Vec::new(),
            ..orders.clone()
        });
        lan.run_for_seconds(5, router_reply);
        lan.agent.apply_orders(&orders, lan.now);
        lan.run_for_seconds(10, router_reply);
        assert!(
            lan.findings()
                .watch_statuses
                .iter()
                .all(|message| message.answers == Some(false) && !message.is_fenced)
        );
        lan.run_for_seconds(1, router_reply);
        assert!(
            lan.findings()
                .watch_statuses
                .iter()
                .all(|message| message.is_fenced),
            "{servers} on {networks}"
        );
        assert!(lan.questions_in_busiest_second() <= AGENT_SHARE);
    }
}

#[test]
fn once_a_kernel_answers_no_server_is_silent_before_it_was_asked_itself() {
    let mut lan = Lan::new(&orders_for_many(40, 1));
    let all_but_one = |action: &AgentAction| match action {
        AgentAction::Send(_, Frame::WhoHas(target, Some(NIC))) if *target != address(40) => {
            Some(Frame::Has(*target, NIC))
        }
        AgentAction::Send(..)
        | AgentAction::Renew(..)
        | AgentAction::Confirm(..)
        | AgentAction::AskSip(_) => router_reply(action),
    };
    lan.run_for_seconds(5, all_but_one);
    assert!(!lan.answers().contains(&Some(false)));
    lan.run_for_seconds(15, all_but_one);
    assert_eq!(
        lan.answers(),
        Vec::from_iter((9..49).map(|last| Some(last != 40)))
    );
}

#[test]
fn idle_servers_on_many_networks_open_and_keep_their_leases_within_the_budget() {
    let orders = orders_for_many(12, 12);
    let mut lan = Lan::new(&Orders {
        watched: Vec::new(),
        ..orders.clone()
    });
    let gate = LeaseGate {
        renewed_at: STEP,
        ..LeaseGate::default()
    };
    let local_server = |server: WatchedServer| LocalServer {
        server: server.server,
        network: server.network,
        address: server.address,
        gate,
    };
    lan.held = orders.watched.into_iter().map(local_server).collect();
    lan.run_for_seconds(25, router_reply);
    for _ in 0..20 {
        lan.run_for_seconds(1, router_reply);
        assert!(lan.held.iter().all(|local| local.gate.is_open(lan.now)));
    }
    assert!(lan.questions_in_busiest_second() <= AGENT_SHARE);
}

#[test]
fn a_gateway_that_misses_probes_is_asked_both_ways_and_is_lost_only_without_other_signs() {
    let after_answers = |is_unused| {
        let mut orders = orders(2, None);
        orders.networks[0].is_unused = is_unused;
        let mut lan = Lan::new(&orders);
        lan.run_for_seconds(3, router_reply);
        lan.sent.clear();
        lan
    };
    let peer = |reaches_gateway| {
        move |action: &AgentAction| {
            let reply = Frame::Reply {
                doubters: vec![OWN_HOST],
                reaches_gateway,
            };
            matches!(action, AgentAction::Send(_, Frame::Doubt(OWN_HOST))).then_some(reply)
        }
    };
    let mut lan = after_answers(false);
    lan.run_for_seconds(12, |_| None);
    assert!(lan.is_gateway_lost());
    for to in [None, Some(ROUTER)] {
        let question = AgentAction::Send("lan".to_owned(), Frame::WhoHas(address(1), to));
        assert!(
            lan.sent
                .iter()
                .filter(|(_, action)| *action == question)
                .count()
                > 3
        );
    }
    lan.agent.record_traffic("lan", lan.now);
    assert!(!lan.is_gateway_lost());
    lan.run_for_seconds(11, |_| None);
    assert!(lan.is_gateway_lost());

    for (is_unused, reaches_gateway, is_lost_at_last) in [
        (true, true, false),
        (true, false, true),
        (false, true, true),
    ] {
        let mut lan = after_answers(is_unused);
        lan.run_for_seconds(140, peer(reaches_gateway));
        assert!(!lan.is_gateway_lost());
        lan.run_for_seconds(20, peer(reaches_gateway));
        assert_eq!(lan.is_gateway_lost(), is_lost_at_last);
    }
}

#[test]
fn a_host_that_shares_no_network_sends_nothing_and_still_tests_its_firewall() {
    let mut orders = orders(2, None);
    orders.networks[0].is_unshared = true;
    let mut lan = Lan::new(&orders);
    lan.run_for_seconds(12, router_reply);
    assert!(
        lan.sent
            .iter()
            .all(|(_, action)| matches!(action, AgentAction::Send(_, Frame::Loop)))
    );
    assert!(!lan.is_gateway_lost() && lan.findings().paths[0].1.filter.is_none());
    // Another frame arrives instead of the packet that should come back.
    lan.run_for_seconds(12, |_| Some(Frame::Doubt(OWN_HOST)));
    assert!(!lan.is_gateway_lost() && lan.findings().paths[0].1.filter.is_some());
}

#[test]
fn a_standby_asks_its_first_servers_at_once_and_many_as_slowly_as_monitoring_does() {
    let target = |number| SipTarget {
        server: ServerId::new([number; 16]),
        holder: HostId::new(1),
        network: "lan".to_owned(),
        address: SocketAddr::new(address(number), 5060),
    };
    let mut lan = Lan::new(&Orders {
        sip_targets: (10..110).map(target).collect(),
        ..orders(2, None)
    });
    let pbx = |action: &AgentAction| {
        matches!(action, AgentAction::AskSip(_))
            .then_some(Frame::Loop)
            .or_else(|| router_reply(action))
    };
    let requests = |lan: &Lan| {
        lan.sent
            .iter()
            .filter(|(_, action)| matches!(action, AgentAction::AskSip(_)))
            .count()
    };
    let is_asked = |lan: &Lan, number| {
        lan.sent
            .iter()
            .any(|(_, action)| *action == AgentAction::AskSip(target(number)))
    };
    let servers = |lan: &Lan| (10..110).filter(|number| is_asked(lan, *number)).count();
    lan.run_for_seconds(3, pbx);
    assert!(servers(&lan) >= 8);
    lan.run_for_seconds(97, pbx);
    assert!(requests(&lan) <= 100 + 16);
    assert!(2 * servers(&lan) <= requests(&lan) + 16);
}

#[test]
fn silence_to_sip_counts_only_after_an_answer_and_never_while_the_server_serves() {
    let pbx = |action: &AgentAction| {
        matches!(action, AgentAction::AskSip(_))
            .then_some(Frame::Loop)
            .or_else(|| kernel_reply(action))
    };
    let serving_port = |action: &AgentAction| {
        matches!(action, AgentAction::Send(_, Frame::WhoServes(..)))
            .then_some(Frame::Has(address(9), NIC))
            .or_else(|| kernel_reply(action))
    };
    type Answer = fn(&AgentAction) -> Option<Frame>;
    let cases: [(&str, [Answer; 3], bool); 5] = [
        ("hung", [pbx, pbx, kernel_reply], false),
        ("answers", [pbx, pbx, pbx], true),
        ("serves phones", [pbx, pbx, serving_port], true),
        (
            "never answered",
            [kernel_reply, kernel_reply, kernel_reply],
            true,
        ),
        (
            "has banned the standby",
            [pbx, kernel_reply, kernel_reply],
            true,
        ),
    ];
    for (case, [at_first, later, in_doubt], answers) in cases {
        let address = SocketAddr::new(address(9), 5060);
        let target = SipTarget {
            server: PBX,
            holder: HostId::new(1),
            network: "lan".to_owned(),
            address,
        };
        let orders = |mode| Orders {
            sip_targets: vec![target.clone()],
            ..orders(2, mode)
        };
        let mut lan = Lan::new(&orders(None));
        lan.run_for_seconds(5, at_first);
        lan.run_for_seconds(310, later);
        lan.agent
            .apply_orders(&orders(Some(WatchMode::Ask)), lan.now);
        lan.run_for_seconds(30, in_doubt);
        assert_eq!(lan.answers(), [Some(answers)], "{case}");
    }
}
