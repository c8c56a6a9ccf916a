//! The policy of the sensor: ports, modes and limits.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{PortRange, Rule, Text};
use serde::{Deserialize, Serialize};

pub use crate::detect::meter::Rate;
use crate::engine::coverage::LocalNetworks;
use crate::servers::VirtualServer;

/// Port of TFTP requests (RFC 1350, 4).
pub(crate) const TFTP: u16 = 69;
/// Port of DNS queries (RFC 1035, 4.2.1).
pub(crate) const DNS: u16 = 53;

/// What follows from a rule's verdicts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// The rule is off.
    Off,
    /// The rule only writes notes.
    Observe,
    /// The rule's verdicts take effect.
    Enforce,
}

/// A mode for every rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Modes([Mode; Rule::ALL.len()]);

impl Modes {
    /// The mode of a rule.
    pub fn of(&self, rule: Rule) -> Mode {
        self.0.get(rule as usize).copied().unwrap_or(Mode::Off)
    }

    /// Sets the mode of a rule.
    pub fn set(&mut self, rule: Rule, mode: Mode) {
        if let Some(slot) = self.0.get_mut(rule as usize) {
            *slot = mode;
        }
    }
}

impl Default for Modes {
    /// The cluster's initial settings. `log_format::event::RuleMode::standard` has the reasons.
    fn default() -> Self {
        let mut modes = Self([Mode::Enforce; Rule::ALL.len()]);
        for rule in [Rule::NotSip, Rule::TlsSessions, Rule::AccountFraud] {
            modes.set(rule, Mode::Observe);
        }
        modes
    }
}

/// A count within a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limit {
    /// The count that triggers the rule; 0 counts as 1.
    pub count: u32,
    /// The time.
    pub within: Duration,
}

const fn limit(count: u32, seconds: u64) -> Limit {
    Limit {
        count,
        within: Duration::from_secs(seconds),
    }
}

/// The settings of the sensor. `default()` has the product's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// SIP ports over UDP and TCP.
    pub sip_ports: Vec<PortRange>,
    /// SIP ports over TCP only.
    pub sip_tcp_ports: Vec<PortRange>,
    /// Ports of unencrypted SIP over WebSocket. Other HTTP traffic there is ignored.
    pub websocket_ports: Vec<PortRange>,
    /// Ports of SIP over TLS, whose messages the sensor cannot read.
    pub tls_ports: Vec<PortRange>,
    /// What becomes of each rule's verdicts.
    pub modes: Modes,
    /// Bad registrations within a minute that trigger the rule; 0 counts as 1.
    pub bad_registrations_per_minute: u32,
    /// The limits of the other rules.
    pub limits: Limits,
    /// User agents to block: whole words at the start of the header, case-sensitive.
    pub blocked_user_agents: Vec<Text>,
    /// Block duration for proven attackers.
    pub block_seconds: u64,
    /// Block duration without proof.
    pub soft_block_seconds: u64,
    /// Block duration for a blocked user agent without proof.
    pub agent_soft_block_seconds: u64,
    /// Addresses that are never blamed: those of the cluster and of the systems it protects. For
    /// example, a protected PBX whose registration at a provider keeps failing is no attacker.
    pub never: Vec<IpAddr>,
    /// Allowlisted networks: attacks are reported without a sanction.
    pub allowed: Vec<IpNet>,
    /// The cluster's allowlist. Its sources may be carriers, and are answered although a sensor
    /// has blocked them. Sanctions against them are left to the leader to refuse.
    pub allowlist: Vec<IpNet>,
    /// Sources that partitions let through to their own systems. Those that they allow count as
    /// allowlisted there.
    #[serde(rename = "partitions")]
    pub customers: crate::customers::CustomerPasses,
    /// Networks without any host. A source that sends there is scanning.
    pub decoys: Vec<IpNet>,
    /// Users that do not exist. A source that asks for one is guessing.
    pub canary_users: Vec<Text>,
    /// Networks of the protected systems. Their own packets are never attacks.
    pub protected: Vec<IpNet>,
    /// Protected systems, each with one of its business partners, from the cluster's log.
    pub partners: Vec<(IpAddr, IpAddr)>,
    /// Addresses that an administrator has removed from the partners.
    pub no_partners: Vec<IpAddr>,
    /// The telephone systems whose phones, calls and trunks are followed.
    pub followed: Vec<IpNet>,
    /// The ports whose packets are left to the sensor on their server's bridge.
    pub forwarded: Vec<crate::ForwardedPorts>,
    /// MAC addresses of the guests behind the watched bridges.
    pub guests: Vec<[u8; 6]>,
    /// The virtual servers of all hosts. Their addresses belong in `never`, too.
    pub servers: Vec<VirtualServer>,
    /// The protected systems with rules of their own.
    pub systems: BTreeMap<IpAddr, SystemRules>,
    /// Where this machine is. No rule uses it, only the search for unprotected traffic.
    #[serde(rename = "vicinity")]
    pub local_networks: LocalNetworks,
}

/// What differs for attacks on one protected system.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SystemRules {
    /// Modes of rules.
    pub modes: Vec<(Rule, Mode)>,
    /// Bad registrations within a minute that trigger the rule.
    pub bad_registrations_per_minute: Option<u32>,
}

/// The limits of the rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The failed authentications of a source that trigger `slow-guessing`.
    pub slow: Limit,
    /// The failed authentications of a source that trigger `very-slow-guessing`.
    pub very_slow: Limit,
    /// The different users that trigger `enumeration`.
    pub users: Limit,
    /// The protected addresses that trigger `sweep` within a short time.
    pub victims: Limit,
    /// The protected addresses that trigger `sweep` within a long time.
    pub victims_slow: Limit,
    /// The different prefixes before one number that trigger `prefix-walk`.
    pub prefixes: Limit,
    /// The unreadable messages over UDP that trigger `malformed`.
    pub malformed: Limit,
    /// The unreadable messages over TCP that trigger `malformed`.
    pub malformed_tcp: Limit,
    /// The connections with another protocol that trigger `not-sip`.
    pub not_sip: Limit,
    /// The points that trigger `uri-injection` (3 for a request) and `toll-fraud` (2 for a call).
    pub points: Limit,
    /// The requests without credentials that `request-rate` allows.
    pub requests: Rate,
    /// The requests without credentials that `request-rate` allows a source that has registered.
    pub protected_requests: Rate,
    /// The requests for different phones or other files that `tftp` allows.
    pub tftp: Rate,
    /// The requests of any kind that `tftp` allows.
    pub tftp_all: Rate,
    /// The phones without files that trigger `tftp`.
    pub tftp_phones: Limit,
    /// The files after which `tftp` blocks a proven address.
    pub tftp_proven: Limit,
    /// The queries or answers that `dns` allows a network.
    pub dns: Rate,
    /// The queries of type ANY that `dns` allows a network.
    pub dns_any: Rate,
    /// The sources that must fail with one account before `account-under-attack` applies.
    pub account_sources: Limit,
    /// The failures of an unknown source with such an account that trigger the rule.
    pub account_tries: u32,
    /// The unanswered registrations with credentials that trigger `volume`.
    pub volume: Limit,
    /// The TLS sessions without data that trigger `tls-sessions`.
    pub tls_sessions: Limit,
    /// The unknown sources that must fail at one system before `distributed-guessing` applies.
    #[serde(rename = "strangers")]
    pub unknown_sources: Limit,
    /// The new sources with unproven addresses at one system that trigger `flood`.
    pub flood: Limit,
    /// Whether a source that asks the same few systems again, slowly, counts as monitoring and not
    /// as a scanner.
    pub spares_monitoring: bool,
    /// The factor by which a known source may exceed the limits for failed authentications.
    pub protected_factor: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            slow: limit(30, 3_600),
            very_slow: limit(60, 86_400),
            users: limit(8, 60),
            victims: limit(3, 60),
            victims_slow: limit(5, 3_600),
            prefixes: limit(3, 3_600),
            malformed: limit(25, 30),
            malformed_tcp: limit(5, 30),
            not_sip: limit(3, 60),
            points: limit(10, 60),
            requests: Rate {
                every: Duration::from_millis(200),
                burst: 100,
            },
            protected_requests: Rate {
                every: Duration::from_millis(20),
                burst: 1_000,
            },
            tftp: Rate {
                every: Duration::from_secs(6),
                burst: 10,
            },
            tftp_all: Rate {
                every: Duration::from_secs(6),
                burst: 60,
            },
            tftp_phones: limit(5, 600),
            tftp_proven: limit(20, 60),
            dns: Rate {
                every: Duration::from_millis(50),
                burst: 100,
            },
            dns_any: Rate {
                every: Duration::from_secs(1),
                burst: 10,
            },
            account_sources: limit(5, 86_400),
            account_tries: 5,
            volume: limit(20, 60),
            tls_sessions: limit(10, 60),
            unknown_sources: limit(10, 3_600),
            flood: limit(100, 10),
            spares_monitoring: true,
            protected_factor: 5,
        }
    }
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            sip_ports: vec![PortRange {
                first: 5060,
                last: 5060,
            }],
            sip_tcp_ports: Vec::new(),
            websocket_ports: [80, 5066, 8080, 8088]
                .map(|port| PortRange {
                    first: port,
                    last: port,
                })
                .to_vec(),
            tls_ports: vec![PortRange {
                first: 5061,
                last: 5061,
            }],
            modes: Modes::default(),
            bad_registrations_per_minute: 10,
            limits: Limits::default(),
            blocked_user_agents: [&b"friendly-scanner"[..], b"sipsak", b"Elite"]
                .map(Text::new)
                .to_vec(),
            block_seconds: 3_600,
            soft_block_seconds: 300,
            agent_soft_block_seconds: 300,
            never: Vec::new(),
            allowed: Vec::new(),
            customers: Default::default(),
            decoys: Vec::new(),
            canary_users: Vec::new(),
            protected: Vec::new(),
            allowlist: Vec::new(),
            partners: Vec::new(),
            no_partners: Vec::new(),
            followed: Vec::new(),
            forwarded: Vec::new(),
            guests: Vec::new(),
            servers: Vec::new(),
            systems: BTreeMap::new(),
            local_networks: LocalNetworks::default(),
        }
    }
}

impl Policy {
    /// The behaviour of sipPROT: only its classic rules take effect, and a blocked user agent costs
    /// an hour at once. One forged packet is enough for such a block, which the notes point out.
    pub fn sipprot_compat() -> Self {
        let mut policy = Self {
            agent_soft_block_seconds: 3_600,
            ..Self::default()
        };
        for rule in Rule::ALL {
            let is_classic = matches!(
                rule,
                Rule::BadRegistrations | Rule::BlockedUserAgent | Rule::Tftp | Rule::Dns
            );
            policy.modes.set(
                rule,
                if is_classic {
                    Mode::Enforce
                } else {
                    Mode::Observe
                },
            );
        }
        policy.limits.protected_factor = 1;
        policy.limits.spares_monitoring = false;
        policy
    }

    /// All ports whose packets the rules need.
    pub fn watched_ports(&self) -> Vec<PortRange> {
        let mut ports = [
            &self.sip_ports[..],
            &self.sip_tcp_ports,
            &self.websocket_ports,
            &self.tls_ports,
        ]
        .concat();
        for (rule, port) in [(Rule::Tftp, TFTP), (Rule::Dns, DNS)] {
            if self.is_on(rule) {
                ports.push(PortRange {
                    first: port,
                    last: port,
                });
            }
        }
        ports
    }

    /// Whether a rule is on for any system.
    pub fn is_on(&self, rule: Rule) -> bool {
        self.modes.of(rule) != Mode::Off
            || self
                .systems
                .keys()
                .any(|system| self.is_on_for(rule, *system))
    }

    /// Whether a rule is on for attacks on this system.
    pub fn is_on_for(&self, rule: Rule, victim: IpAddr) -> bool {
        self.mode_for(rule, victim) != Mode::Off
    }

    /// The mode of a rule for attacks on this system.
    pub fn mode_for(&self, rule: Rule, victim: IpAddr) -> Mode {
        let system_mode = self.systems.get(&victim).and_then(|system| {
            system
                .modes
                .iter()
                .find(|(other_rule, _)| *other_rule == rule)
        });
        system_mode.map_or(self.modes.of(rule), |(_, mode)| *mode)
    }
}

/// The ports of a policy, with one bit for each port.
#[derive(Debug, Clone)]
pub(crate) struct Ports(Box<[u64]>);

impl Ports {
    pub(crate) fn new(ranges: &[PortRange]) -> Self {
        let mut words = vec![0_u64; 1024];
        for port in ranges.iter().flat_map(|range| range.first..=range.last) {
            if let Some(word) = words.get_mut(usize::from(port / 64)) {
                *word |= 1 << (port % 64);
            }
        }
        Self(words.into_boxed_slice())
    }

    #[inline]
    pub(crate) fn contains(&self, port: u16) -> bool {
        self.0
            .get(usize::from(port / 64))
            .is_some_and(|word| word >> (port % 64) & 1 == 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_those_of_the_ranges() {
        let ports = Ports::new(&[
            PortRange {
                first: 5060,
                last: 5062,
            },
            PortRange {
                first: 65_535,
                last: 65_535,
            },
            PortRange { first: 9, last: 3 },
        ]);
        let contained: Vec<u16> = (0..=u16::MAX)
            .filter(|port| ports.contains(*port))
            .collect();
        assert_eq!(contained, [5060, 5061, 5062, 65_535]);
    }

    #[test]
    fn every_rule_has_a_mode_of_its_own() {
        for rule in Rule::ALL {
            let mut modes = Modes::default();
            modes.set(rule, Mode::Off);
            let off: Vec<Rule> = Rule::ALL
                .into_iter()
                .filter(|other| modes.of(*other) == Mode::Off)
                .collect();
            assert_eq!(off, [rule]);
        }
    }
}
