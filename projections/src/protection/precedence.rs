//! The order of decision: which of several rules about an address applies.
//!
//! ```text
//!  never-block ─> lists ─> narrow-block ─> block ─> permanent ─> feeds ─> countries ─> accept
//! ```
//!
//! The order is one pure function. [`super::Protection::verdict`] uses it for the decision
//! model, and the firewall's plan follows that verdict. An explanation uses it for the read models
//! and also shows the skipped steps. The first step that decides wins, except that a permanent
//! block overrides a soft block and a block of one port.
//!
//! No list cuts off working phones or a trunk: they are exempt from denied networks, feeds and
//! countries. Only an entry for their exact address drops them, see [`names_one_address`].

use std::fmt;

use ipnet::IpNet;
use log_format::event::Sanction;
use log_format::time::Timestamp;

use crate::common::NeverBlocked;

pub use super::block_table::{BlockedPorts, LiveBlock};

/// A step in the order of decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Addresses that are never blocked: special ones, and those of the cluster's hosts.
    NeverBlock,
    /// The allowlist and the denylist. The longest prefix wins, and the allowlist wins a tie.
    Lists,
    /// A block of one port of the address.
    PortBlock,
    /// A temporary block of the address, or of a network around it.
    Block,
    /// A permanent block after too many temporary ones.
    Permanent,
    /// Enough feeds list the address.
    Feeds,
    /// The address's country is blocked.
    Countries,
    /// No rule applies.
    Accept,
}

impl Step {
    /// Every step, in order.
    pub const ALL: [Self; 8] = [
        Self::NeverBlock,
        Self::Lists,
        Self::PortBlock,
        Self::Block,
        Self::Permanent,
        Self::Feeds,
        Self::Countries,
        Self::Accept,
    ];

    /// The name in API and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NeverBlock => "never-block",
            Self::Lists => "lists",
            Self::PortBlock => "narrow-block",
            Self::Block => "block",
            Self::Permanent => "permanent",
            Self::Feeds => "feeds",
            Self::Countries => "countries",
            Self::Accept => "accept",
        }
    }
}

/// All rules about an address at one time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AddressRules {
    /// Why the address is never blocked.
    pub never: Option<NeverBlocked>,
    /// The live allowance with the longest prefix, and its end.
    pub allowed: Option<(IpNet, Option<Timestamp>)>,
    /// An administrator's live denial with the longest prefix, and its end.
    pub denied: Option<(IpNet, Option<Timestamp>)>,
    /// The blocks of the address's ports.
    pub ports: BlockedPorts,
    /// The strongest live block of the address, or of a network around it.
    pub block: Option<LiveBlock>,
    /// The permanent block after too many temporary ones.
    pub permanent: Option<IpNet>,
    /// The network that enough feeds list. It is not in the log: only hosts that have read the
    /// feeds' files know it.
    pub feeds: Option<IpNet>,
    /// Whether the address's country is blocked. This is not in the log.
    pub country_access: CountryAccess,
    /// Whether the log knows the address as a source of working phones, a trunk or a business
    /// partner.
    pub is_known_source: bool,
    /// Whether the answering host treats the address as a known source. A host does so for a day
    /// longer than the log.
    pub is_known_here: bool,
}

/// Whether a denylist entry is for a single address. Entries for networks do not apply to known
/// sources.
pub fn names_one_address(network: &IpNet) -> bool {
    network.prefix_len() == network.max_prefix_len()
}

impl AddressRules {
    /// Whether the address is in a denied network, but exempt as a known source.
    pub fn is_spared_by_denial(&self) -> bool {
        self.is_known_source
            && self
                .denied
                .is_some_and(|(network, _)| !names_one_address(&network))
    }
}

/// Whether an address may connect because of its country.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CountryAccess {
    /// The country may connect, or is unknown.
    #[default]
    Open,
    /// The country is blocked, and so is this network.
    Closed(IpNet),
    /// The country is blocked, but the host knows the address as a phone or a carrier.
    Exempt,
}

/// Why a step does not decide, so that the next step is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Passed {
    /// The address is not among those that are never blocked.
    NotProtected,
    /// The address is on no list of an administrator.
    OnNoList,
    /// None of the address's ports is blocked.
    NoPortBlock,
    /// This many other ports of the address are blocked.
    OtherPorts(usize),
    /// The address is blocked at single systems, except for its working phones.
    AroundPhones,
    /// Neither the address nor a network around it is blocked for a time.
    NoBlock,
    /// The address has a soft block or a port block, which its permanent block overrides.
    WeakerThanPermanent,
    /// The address has not been blocked often enough for a permanent block.
    NotPermanent,
    /// Too few feeds list the address.
    OnNoFeed,
    /// The address's country may connect, or is unknown.
    OpenCountry,
    /// The address's country is blocked, except for phones and carriers that the host knows.
    LocalFacts,
    /// A denied network or a feed contains the address, but spares it as a phone or a carrier.
    Spared,
}

impl fmt::Display for Passed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotProtected => {
                f.write_str("it is neither the address of a host nor a special one")
            }
            Self::OnNoList => f.write_str("it is on neither list"),
            Self::NoPortBlock => f.write_str("none of its ports is blocked"),
            Self::OtherPorts(1) => f.write_str("one of its ports is blocked, the others are not"),
            Self::OtherPorts(count) => {
                write!(f, "{count} of its ports are blocked, the others are not")
            }
            Self::AroundPhones => {
                f.write_str("it is blocked at attacked systems only, around its phones")
            }
            Self::NoBlock => f.write_str("it has no temporary block"),
            Self::WeakerThanPermanent => f.write_str("its permanent block is stronger"),
            Self::NotPermanent => f.write_str("it has no permanent block"),
            Self::OnNoFeed => f.write_str("no feed blocks it"),
            Self::OpenCountry => f.write_str("its country is not blocked, or not known"),
            Self::Spared => f.write_str("it is listed, but known as a phone or a carrier"),
            Self::LocalFacts => f.write_str(
                "its country is blocked, but this host knows it as a phone or a carrier",
            ),
        }
    }
}

/// What applies to an address: the result of the first step of the order that decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The address is never blocked, whatever the lists say.
    NeverBlocked(NeverBlocked),
    /// An administrator has allowed the address. Among administrators' list entries the longest
    /// prefix wins, and the allowance wins a tie.
    Allowed {
        network: IpNet,
        /// `None` if the entry does not expire.
        until: Option<Timestamp>,
    },
    /// The address is on the denylist.
    Denied {
        network: IpNet,
        /// `None` if the entry does not expire.
        until: Option<Timestamp>,
    },
    /// The address is blocked for a time.
    Blocked { until: Timestamp },
    /// The address is blocked on SIP ports for some minutes.
    SoftBlocked { until: Timestamp },
    /// No rule applies.
    Free,
}

impl Verdict {
    /// Whether the address is blocked, at least on SIP ports.
    pub const fn drops(&self) -> bool {
        match self {
            Self::Denied { .. } | Self::Blocked { .. } | Self::SoftBlocked { .. } => true,
            Self::NeverBlocked(_) | Self::Allowed { .. } | Self::Free => false,
        }
    }
}

/// What applies to an address, and how it was decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ruling {
    pub verdict: Verdict,
    /// The step that decided.
    pub step: Step,
    /// The steps that were skipped before `step`, in order, each with its reason.
    pub passed: Vec<(Step, Passed)>,
}

/// The verdict that follows from the rules about an address.
pub fn verdict(rules: &AddressRules) -> Verdict {
    first_deciding_step(rules, |_, _| {}).1
}

/// The verdict for an address, with the steps that led to it.
pub fn ruling(rules: &AddressRules) -> Ruling {
    let mut passed = Vec::new();
    let (step, verdict) = first_deciding_step(rules, |step, why| passed.push((step, why)));
    Ruling {
        verdict,
        step,
        passed,
    }
}

fn first_deciding_step(
    rules: &AddressRules,
    mut on_skipped: impl FnMut(Step, Passed),
) -> (Step, Verdict) {
    for step in Step::ALL {
        match evaluate_step(step, rules) {
            Ok(verdict) => return (step, verdict),
            Err(why) => on_skipped(step, why),
        }
    }
    (Step::Accept, Verdict::Free)
}

fn evaluate_step(step: Step, rules: &AddressRules) -> Result<Verdict, Passed> {
    match step {
        Step::NeverBlock => rules
            .never
            .map(Verdict::NeverBlocked)
            .ok_or(Passed::NotProtected),
        Step::Lists if rules.is_spared_by_denial() => verdict_of_lists(&AddressRules {
            denied: None,
            ..*rules
        })
        .ok_or(Passed::Spared),
        Step::Lists => verdict_of_lists(rules).ok_or(Passed::OnNoList),
        Step::PortBlock => match rules.ports {
            BlockedPorts {
                of_wanted_port: Some(_),
                other_ports: _,
            } if rules.permanent.is_some() => Err(Passed::WeakerThanPermanent),
            BlockedPorts {
                of_wanted_port: Some(block),
                other_ports: _,
            } => Ok(verdict_of_block(block)),
            BlockedPorts {
                of_wanted_port: None,
                other_ports: 0,
            } => Err(Passed::NoPortBlock),
            BlockedPorts {
                of_wanted_port: None,
                other_ports: others,
            } => Err(Passed::OtherPorts(others)),
        },
        Step::Block => match (rules.block, rules.permanent) {
            (None, _) => Err(Passed::NoBlock),
            (Some(block), Some(_)) if block.sanction <= Sanction::SoftBlock => {
                Err(Passed::WeakerThanPermanent)
            }
            (Some(block), _) => Ok(verdict_of_block(block)),
        },
        Step::Permanent => rules
            .permanent
            .map(|network| Verdict::Denied {
                network,
                until: None,
            })
            .ok_or(Passed::NotPermanent),
        Step::Feeds if rules.feeds.is_some() && rules.is_known_here => Err(Passed::Spared),
        Step::Feeds => rules
            .feeds
            .map(|network| Verdict::Denied {
                network,
                until: None,
            })
            .ok_or(Passed::OnNoFeed),
        Step::Countries => match rules.country_access {
            CountryAccess::Open => Err(Passed::OpenCountry),
            CountryAccess::Exempt => Err(Passed::LocalFacts),
            CountryAccess::Closed(network) => Ok(Verdict::Denied {
                network,
                until: None,
            }),
        },
        Step::Accept => Ok(Verdict::Free),
    }
}

fn verdict_of_lists(rules: &AddressRules) -> Option<Verdict> {
    match (rules.allowed, rules.denied) {
        (Some((network, until)), denied)
            if denied.is_none_or(|(denied, _)| denied.prefix_len() <= network.prefix_len()) =>
        {
            Some(Verdict::Allowed { network, until })
        }
        (_, Some((network, until))) => Some(Verdict::Denied { network, until }),
        (_, None) => None,
    }
}

fn verdict_of_block(
    LiveBlock {
        network: _,
        sanction,
        until,
    }: LiveBlock,
) -> Verdict {
    if sanction <= Sanction::SoftBlock {
        Verdict::SoftBlocked { until }
    } else {
        Verdict::Blocked { until }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn drops(verdict: Verdict) -> bool {
        match verdict {
            Verdict::Denied { .. } | Verdict::Blocked { .. } | Verdict::SoftBlocked { .. } => true,
            Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Free => false,
        }
    }

    fn network() -> impl Strategy<Value = IpNet> {
        (8..=32_u8).prop_map(|length| {
            format!("192.0.2.1/{length}")
                .parse::<IpNet>()
                .unwrap()
                .trunc()
        })
    }

    fn block() -> impl Strategy<Value = LiveBlock> {
        let sanction = prop::sample::select(vec![Sanction::SoftBlock, Sanction::Block]);
        (network(), sanction, 1..100_u64).prop_map(|(network, sanction, until)| LiveBlock {
            network,
            sanction,
            until: Timestamp::from_seconds(until),
        })
    }

    prop_compose! {
        fn held()(
            never in prop::option::weighted(0.2, Just(NeverBlocked::Loopback)),
            allowed in prop::option::of(network()),
            denied in prop::option::of(network()),
            asked in prop::option::of(block()),
            others in 0..3_usize,
            block in prop::option::of(block()),
            permanent in prop::option::of(network()),
            feeds in prop::option::of(network()),
            country_access in prop_oneof![Just(CountryAccess::Open), Just(CountryAccess::Exempt), network().prop_map(CountryAccess::Closed)],
        ) -> AddressRules {
            let ports = BlockedPorts { of_wanted_port: asked, other_ports: others };
            let lists = [allowed, denied].map(|network| network.map(|network| (network, None)));
            let [allowed, denied] = lists;
            AddressRules { never, allowed, denied, ports, block, permanent, feeds, country_access, ..AddressRules::default() }
        }
    }

    #[test]
    fn a_permanent_block_is_stronger_than_that_of_a_port() {
        let network = "192.0.2.1/32".parse().unwrap();
        let port = LiveBlock {
            network,
            sanction: Sanction::SoftBlock,
            until: Timestamp::from_seconds(9),
        };
        let ports = BlockedPorts {
            of_wanted_port: Some(port),
            other_ports: 0,
        };
        let ruling = ruling(&AddressRules {
            ports,
            permanent: Some(network),
            ..AddressRules::default()
        });
        assert_eq!(
            (ruling.step, ruling.verdict),
            (
                Step::Permanent,
                Verdict::Denied {
                    network,
                    until: None
                }
            )
        );
    }

    #[test]
    fn only_an_entry_for_its_very_address_drops_a_known_source() {
        let address: IpNet = "192.0.2.1/32".parse().unwrap();
        let network: IpNet = "192.0.2.0/24".parse().unwrap();
        for (listed, is_spared) in [
            (
                AddressRules {
                    denied: Some((network, None)),
                    ..AddressRules::default()
                },
                true,
            ),
            (
                AddressRules {
                    feeds: Some(network),
                    ..AddressRules::default()
                },
                true,
            ),
            (
                AddressRules {
                    feeds: Some(address),
                    ..AddressRules::default()
                },
                true,
            ),
            (
                AddressRules {
                    denied: Some((address, None)),
                    ..AddressRules::default()
                },
                false,
            ),
        ] {
            assert!(drops(verdict(&listed)), "a stranger passes: {listed:?}");
            let known = ruling(&AddressRules {
                is_known_source: true,
                is_known_here: true,
                ..listed
            });
            assert_eq!(drops(known.verdict), !is_spared, "{listed:?}");
            assert_eq!(
                known.passed.iter().any(|(_, why)| *why == Passed::Spared),
                is_spared
            );
        }
    }

    proptest! {
        #[test]
        fn never_blocked_addresses_are_never_blocked_by_any_rule(held in held()) {
            let never = Some(NeverBlocked::Multicast);
            let held = AddressRules { never, ..held };
            prop_assert!(!drops(verdict(&held)));
        }

        #[test]
        fn the_longest_prefix_wins_and_of_equals_the_allowance(held in held()) {
            let held = AddressRules { never: None, ..held };
            match (held.allowed, held.denied) {
                (None, None) => {}
                (Some(_), None) => prop_assert!(!drops(verdict(&held))),
                (None, Some(_)) => prop_assert!(drops(verdict(&held))),
                (Some((allowed, _)), Some((denied, _))) => {
                    prop_assert_eq!(drops(verdict(&held)), allowed.prefix_len() < denied.prefix_len());
                }
            }
        }

        #[test]
        fn cluster_rules_override_feeds(held in held()) {
            let held = AddressRules { country_access: CountryAccess::Open, ..held };
            let without = verdict(&AddressRules { feeds: None, ..held });
            if without == Verdict::Free {
                prop_assert_eq!(drops(verdict(&held)), held.feeds.is_some());
            } else {
                prop_assert_eq!(verdict(&held), without);
            }
        }

        #[test]
        fn a_country_decides_only_where_nothing_else_does(held in held()) {
            let without = verdict(&AddressRules { country_access: CountryAccess::Open, ..held });
            let expected = drops(without) || without == Verdict::Free && matches!(held.country_access, CountryAccess::Closed(_));
            prop_assert_eq!(drops(verdict(&held)), expected);
        }

        #[test]
        fn a_port_block_affects_only_its_port(held in held()) {
            let ports = held.ports;
            let free = AddressRules { ports, ..AddressRules::default() };
            prop_assert_eq!(drops(verdict(&free)), held.ports.of_wanted_port.is_some());
        }

        #[test]
        fn without_rules_nothing_is_blocked_and_soft_blocks_do_not_weaken_permanent_ones(held in held()) {
            prop_assert_eq!(verdict(&AddressRules::default()), Verdict::Free);
            let plain = AddressRules { never: None, allowed: None, ports: BlockedPorts::default(), ..held };
            if plain.permanent.is_some() {
                let is_soft = matches!(verdict(&plain), Verdict::SoftBlocked { .. } | Verdict::Free);
                prop_assert!(!is_soft);
            }
        }

        #[test]
        fn a_ruling_is_the_verdict_with_every_step_before_it(held in held()) {
            let ruling = ruling(&held);
            prop_assert_eq!(ruling.verdict, verdict(&held));
            let passed: Vec<Step> = ruling.passed.iter().map(|(step, _)| *step).collect();
            let before: Vec<Step> = Step::ALL.into_iter().take_while(|step| *step < ruling.step).collect();
            prop_assert_eq!(passed, before);
        }
    }
}
