//! Selects the telephone systems for a test.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use config::SelfTestConfig;
use ipnet::IpNet;
use log_format::event::PortRange;
use node::wire::MAX_REPORTED;

use super::options_sender::check_destination;

/// The default SIP port.
const DEFAULT_SIP_PORT: u16 = 5060;

/// The sources from which the systems to test are chosen.
pub(super) struct CandidateSources<'a> {
    pub(super) config: &'a SelfTestConfig,
    pub(super) own_addresses: Vec<IpAddr>,
    /// The networks that this host reaches without a gateway.
    pub(super) connected: BTreeSet<IpNet>,
    /// Systems that this host's sensors have seen.
    pub(super) seen: Vec<SocketAddr>,
    /// Systems that passed a recent test, from the log.
    pub(super) passed: Vec<SocketAddr>,
    /// The cluster's SIP ports.
    pub(super) sip_ports: &'a [PortRange],
}

/// A system to be tested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) system: SocketAddr,
    /// Whether the system is expected to answer. An address of the host itself may have no
    /// telephone system.
    pub(super) is_expected: bool,
}

impl CandidateSources<'_> {
    /// The systems to test, configured ones first, at most [`MAX_REPORTED`].
    pub(super) fn candidates(&self) -> Vec<Candidate> {
        let ports = || self.sip_ports.iter().map(|range| range.first);
        let default_port = ports().next().unwrap_or(DEFAULT_SIP_PORT);
        let configured = self
            .config
            .systems
            .iter()
            .map(|(address, port)| (*address, port.unwrap_or(default_port)));
        let configured = configured.map(|system| Candidate {
            system: system.into(),
            is_expected: true,
        });
        let others = self
            .passed
            .iter()
            .chain(&self.seen)
            .filter(|system| self.is_in_own_networks(system.ip()));
        let others = others.map(|system| Candidate {
            system: *system,
            is_expected: true,
        });
        let on_host = self
            .own_addresses
            .iter()
            .flat_map(|address| ports().map(move |port| SocketAddr::new(*address, port)));
        let on_host = on_host.map(|system| Candidate {
            system,
            is_expected: self.passed.contains(&system),
        });
        // Configured systems are not filtered, so that the tester reports what is wrong with them.
        let others = others
            .chain(on_host)
            .filter(|candidate| check_destination(candidate.system, self.sip_ports).is_ok());
        let mut listed = BTreeSet::new();
        configured
            .chain(others)
            .filter(|candidate| listed.insert(candidate.system))
            .take(MAX_REPORTED)
            .collect()
    }

    /// Whether a system that the sensors have seen may be tested. They also see third parties'
    /// systems, such as carriers, which must not get requests. If no networks are configured, the
    /// systems on directly connected networks count as guests.
    fn is_in_own_networks(&self, address: IpAddr) -> bool {
        let configured = &self.config.networks;
        let networks = if configured.is_empty() {
            &self.connected
        } else {
            configured
        };
        networks.iter().any(|network| network.contains(&address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORTS: [PortRange; 2] = [
        PortRange {
            first: 5060,
            last: 5061,
        },
        PortRange {
            first: 5080,
            last: 5080,
        },
    ];

    fn addresses(texts: &[&str]) -> Vec<SocketAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    fn tested(config: &SelfTestConfig) -> Vec<(String, bool)> {
        let known = CandidateSources {
            config,
            own_addresses: vec!["192.0.2.1".parse().unwrap(), "127.0.0.1".parse().unwrap()],
            connected: BTreeSet::from(["198.51.100.0/31".parse().unwrap()]),
            seen: addresses(&["203.0.113.9:5060", "198.51.100.1:5060", "198.51.100.2:9999"]),
            passed: addresses(&["203.0.113.8:5061", "192.0.2.1:5080", "198.51.100.3:5060"]),
            sip_ports: &PORTS,
        };
        let candidates = known.candidates();
        candidates
            .iter()
            .map(|candidate| (candidate.system.to_string(), candidate.is_expected))
            .collect()
    }

    #[test]
    fn each_system_is_tested_once_and_foreign_ones_are_not() {
        let mut config = SelfTestConfig::default();
        let text = |expected: &[(&str, bool)]| -> Vec<(String, bool)> {
            expected
                .iter()
                .map(|(system, is_expected)| ((*system).to_owned(), *is_expected))
                .collect()
        };
        // An address of the host itself must answer only if it passed recently.
        let on_host = [("192.0.2.1:5060", false), ("192.0.2.1:5080", true)];
        assert_eq!(
            tested(&config),
            text(&[&[("198.51.100.1:5060", true)][..], &on_host].concat())
        );

        config.networks = ["203.0.113.0/24".parse().unwrap()].into();
        let seen = [("203.0.113.8:5061", true), ("203.0.113.9:5060", true)];
        assert_eq!(tested(&config), text(&[&seen[..], &on_host].concat()));

        // Configured systems stay even if the tester will refuse them.
        config.systems = [
            ("192.0.2.1".parse().unwrap(), None),
            ("127.0.0.1".parse().unwrap(), Some(22)),
        ]
        .into();
        let named = [("127.0.0.1:22", true), ("192.0.2.1:5060", true)];
        assert_eq!(
            tested(&config),
            text(&[&named[..], &seen, &on_host[1..]].concat())
        );
    }
}
