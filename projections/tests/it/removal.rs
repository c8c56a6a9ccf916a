//! Removing a rule removes only that rule. A naive model decides which addresses must be blocked.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    AddressList, AttackEvent, DenylistEvent, Event, Evidence, Sanction, Scope, Text,
};
use log_format::time::Timestamp;
use projections::model::CommandBody;
use projections::protection::Reason;
use projections::protection::firewall::{FirewallPlan, desired_plan};
use projections::protection::precedence::Verdict;

use crate::world::{THIS_HOST, World, attack, auth_failures, list, replay};

/// Few addresses and many networks around them, so that rules overlap.
const ADDRESSES: [&str; 6] = [
    "203.0.113.1",
    "203.0.113.2",
    "203.0.113.50",
    "198.51.100.7",
    "2001:db8::",
    "2001:db8::7",
];
const NETWORKS: [&str; 11] = [
    "203.0.113.1/32",
    "203.0.113.0/30",
    "203.0.113.0/26",
    "203.0.113.0/24",
    "203.0.112.0/23",
    "198.51.100.7/32",
    "198.0.0.0/8",
    "2001:db8::/128",
    "2001:db8::7/128",
    "2001:db8::/64",
    "2001:db8::/32",
];

/// The naive model: rules are independent of each other.
#[derive(Default)]
struct Rules {
    blocked: Vec<(IpAddr, Timestamp)>,
    denied: BTreeMap<IpNet, Timestamp>,
    allowed: BTreeMap<IpNet, Timestamp>,
}

impl Rules {
    fn drop(&self, address: IpAddr, now: Timestamp) -> bool {
        let longest = |list: &BTreeMap<IpNet, Timestamp>| {
            let live = list
                .iter()
                .filter(|(network, until)| network.contains(&address) && now < **until);
            live.map(|(network, _)| network.prefix_len()).max()
        };
        match (longest(&self.allowed), longest(&self.denied)) {
            (allowed, denied) if allowed < denied => true,
            (Some(_), _) => false,
            (None, _) => self
                .blocked
                .iter()
                .any(|(blocked, until)| *blocked == address && now < *until),
        }
    }

    fn list(&mut self, list: AddressList) -> &mut BTreeMap<IpNet, Timestamp> {
        match list {
            AddressList::Allow => &mut self.allowed,
            AddressList::Deny => &mut self.denied,
        }
    }
}

/// splitmix64: the same steps for the same seed.
struct Prng(u64);

impl Prng {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % end as u64).unwrap()
    }

    fn one_of<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }
}

/// Runs one command, and applies it to the naive model if it was accepted.
fn run_random_step(world: &mut World, rules: &mut Rules, prng: &mut Prng) -> String {
    let address: IpAddr = prng.one_of(&ADDRESSES).parse().unwrap();
    let network: IpNet = prng.one_of(&NETWORKS).parse().unwrap();
    let address_list = prng.one_of(&AddressList::ALL);
    let seconds = prng.one_of(&[None, Some(60), Some(600), Some(6_000)]);
    let end = |world: &World, seconds: Option<u64>| {
        seconds.map_or(Timestamp::MAX, |seconds| {
            world
                .model
                .last_accepted_at()
                .after(Duration::from_secs(seconds))
        })
    };
    match prng.below(8) {
        0 | 1 => {
            let seconds = Some(seconds.unwrap_or(60_000));
            let note = Text::default();
            let body = CommandBody::BlockAddress {
                source: address,
                seconds,
                note,
            };
            if world.submit(body).is_ok() {
                rules.blocked.push((address, end(world, seconds)));
            }
            format!("block {address} {seconds:?}")
        }
        2 => {
            let body = CommandBody::UnblockAddress {
                source: address,
                allow_seconds: None,
            };
            if world.submit(body).is_ok() {
                rules.blocked.retain(|(blocked, _)| *blocked != address);
                rules.denied.remove(&IpNet::from(address));
            }
            format!("unblock {address}")
        }
        3 | 4 => {
            if world
                .submit(list(address_list, network, seconds, b""))
                .is_ok()
            {
                let end = end(world, seconds);
                rules.list(address_list).insert(network, end);
            }
            format!("{} {network} {seconds:?}", address_list.name())
        }
        5 | 6 => {
            let body = CommandBody::DelistNetworks {
                list: address_list,
                networks: vec![network],
            };
            if world.submit(body).is_ok() {
                rules.list(address_list).remove(&network);
            }
            format!("{} remove {network}", address_list.name())
        }
        _ => {
            let seconds = prng.one_of(&[30, 300, 3_000]);
            world.advance_seconds(seconds);
            format!("pass {seconds}")
        }
    }
}

/// Makes the leader record expired rules. That is how kernels learn of expired denials and
/// allowances.
fn record_expiries(world: &mut World) -> Timestamp {
    let now = |world: &World| world.now.max(world.model.last_accepted_at());
    while world
        .model
        .next_expiry()
        .is_some_and(|end| end <= now(world))
    {
        world.submit(CommandBody::ExpireBlocks).unwrap();
    }
    now(world)
}

/// The plan without its expired blocks, which the kernel ends by itself.
fn without_expired_blocks(plan: &FirewallPlan, now: Timestamp) -> FirewallPlan {
    let mut plan = plan.clone();
    plan.blocked.retain(|_, until| now < *until);
    plan.soft_blocked.retain(|_, until| now < *until);
    plan
}

#[test]
fn removing_a_rule_never_disables_another_one() {
    for seed in 0..1_000 {
        let mut world = World::new();
        let mut rules = Rules::default();
        let mut prng = Prng(seed);
        let mut steps = Vec::new();
        for _ in 0..30 {
            steps.push(run_random_step(&mut world, &mut rules, &mut prng));
            let now = record_expiries(&mut world);
            for text in ADDRESSES {
                let address = text.parse().unwrap();
                let verdict = world.model.verdict(address, now);
                let should_drop = rules.drop(address, now);
                assert_eq!(
                    verdict.drops(),
                    should_drop,
                    "seed {seed}: {address} is {verdict:?} after {steps:#?}"
                );
                let rows = world.views.denylist.rows_of(address, now).count();
                assert!(
                    !should_drop || rows > 0,
                    "seed {seed}: no row says why {address} is dropped"
                );
            }
            let incremental = without_expired_blocks(&world.plan, now);
            let whole = desired_plan(&world.model.protection(), THIS_HOST, now);
            assert_eq!(
                incremental, whole,
                "seed {seed}: change by change, and whole, after {steps:#?}"
            );
        }
        let (model, views) = replay(&world.log);
        assert_eq!(
            projections::model::state_hash(&model, &views),
            world.hash(),
            "seed {seed}: a restart"
        );
    }
}

fn submit(world: &mut World, body: CommandBody) {
    world.submit(body).unwrap();
}

fn remove_denial_command(network: IpNet) -> CommandBody {
    CommandBody::DelistNetworks {
        list: AddressList::Deny,
        networks: vec![network],
    }
}

#[test]
fn a_block_applies_again_when_the_denial_before_it_is_removed() {
    let source: IpAddr = "203.0.113.50".parse().unwrap();
    for network in ["203.0.113.0/24", "203.0.113.50/32"] {
        let mut world = World::new();
        let network = network.parse().unwrap();
        let seconds = Some(604_800);
        let note = Text::default();
        submit(
            &mut world,
            CommandBody::BlockAddress {
                source,
                seconds,
                note,
            },
        );
        submit(&mut world, list(AddressList::Deny, network, None, b""));
        submit(&mut world, remove_denial_command(network));
        assert!(
            matches!(
                world.model.verdict(source, world.now),
                Verdict::Blocked { .. }
            ),
            "{network}"
        );
        assert!(world.plan.blocked.contains_key(&source), "{network}");
    }
}

#[test]
fn a_released_address_leaves_the_other_blocks_of_its_network_alone() {
    let mut world = World::new();
    let base: IpAddr = "2001:db8::".parse().unwrap();
    let member: IpAddr = "2001:db8::7".parse().unwrap();
    world.observe(1, attack(base, Evidence::Proven, Sanction::Block));
    let CommandBody::Observe(AttackEvent::Observed(mut observed)) =
        attack(member, Evidence::Proven, Sanction::Block)
    else {
        unreachable!("an attack is reported");
    };
    observed.scope = Scope::Prefix(64);
    world.observe(1, CommandBody::Observe(AttackEvent::Observed(observed)));
    assert!(world.model.verdict(member, world.now).drops());
    let unblock = CommandBody::UnblockAddress {
        source: member,
        allow_seconds: None,
    };
    submit(&mut world, unblock);
    assert_eq!(world.model.verdict(member, world.now), Verdict::Free);
    assert!(
        world.model.verdict(base, world.now).drops(),
        "its own block is another rule"
    );
    assert_eq!(
        world.plan,
        desired_plan(&world.model.protection(), THIS_HOST, world.now)
    );
}

/// The number and the seconds of the block that an attack caused.
fn block_count_and_seconds(world: &World, events: &[Event]) -> Option<(u32, u64)> {
    events.iter().find_map(|event| {
        let Event::Denylist(DenylistEvent::AddressBlocked(blocked)) = event else {
            return None;
        };
        Some((
            blocked.block_count,
            blocked
                .until
                .since(world.model.last_accepted_at())
                .as_secs(),
        ))
    })
}

#[test]
fn a_released_address_is_a_new_one() {
    let mut world = World::new();
    let source = "203.0.113.50".parse().unwrap();
    for strike in 1..=2 {
        let events = world.observe(1, attack(source, Evidence::Proven, Sanction::Block));
        assert_eq!(
            block_count_and_seconds(&world, &events).map(|(strike, _)| strike),
            Some(strike)
        );
        world.advance_seconds(20_000);
        submit(&mut world, CommandBody::ExpireBlocks);
    }
    world.observe(1, attack(source, Evidence::Proven, Sanction::Block));
    world.observe(2, auth_failures(source, 9, 0));
    submit(
        &mut world,
        CommandBody::UnblockAddress {
            source,
            allow_seconds: None,
        },
    );
    // Failed authentications that other hosts saw before the unblock are still arriving, and nine
    // new ones are not too many.
    world.advance_seconds(1);
    world.observe(2, auth_failures(source, 500, 0));
    world.advance_seconds(2);
    world.observe(3, auth_failures(source, 9, 0));
    assert_eq!(world.model.verdict(source, world.now), Verdict::Free);
    let events = world.observe(1, attack(source, Evidence::Proven, Sanction::Block));
    let (strike, seconds) =
        block_count_and_seconds(&world, &events).expect("its second wave is blocked");
    assert_eq!((strike, seconds / 1_000), (1, 3), "like a first attack");
    let rows: Vec<_> = world.views.denylist.rows_of(source, world.now).collect();
    let [row] = rows.as_slice() else {
        panic!("{rows:?}")
    };
    let Reason::Attack(reason) = row.reason else {
        panic!("{row:?}")
    };
    assert_eq!(reason.user_agent, Text::new(b"friendly-scanner"));
}
