//! What the servers of a network may reach of the hosts and of private networks.

use std::fmt::{self, Display, Formatter};
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::ListFields;
use crate::ids::HostId;

/// The destination of a [`ReachRule`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OpenTarget {
    /// All addresses of the cluster's hosts.
    Hosts,
    /// All private networks, without the hosts in them.
    Private,
    /// A range without the hosts in it, or one address, which may be a host's.
    Range(IpNet),
}

/// What a [`ReachRule`] lets through.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OpenPorts {
    /// All ports and protocols.
    All,
    /// Signalling and audio.
    Calls,
    /// This port of TCP and UDP.
    One(u16),
}

/// An exception that lets a network's servers reach a destination which is otherwise closed to
/// them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Opening")]
pub struct ReachRule {
    pub target: OpenTarget,
    pub ports: OpenPorts,
}

impl ReachRule {
    /// The most rules of one network.
    pub const MAX: usize = 64;

    /// The rule for one port of an address; for all its ports if `port` is 0.
    pub fn for_address_and_port(address: IpAddr, port: u16) -> Self {
        let ports = if port == 0 {
            OpenPorts::All
        } else {
            OpenPorts::One(port)
        };
        Self {
            target: OpenTarget::Range(address.into()),
            ports,
        }
    }

    /// Whether the rule can open a host. A range for an office's phones must not open the hosts in
    /// it.
    pub fn can_open_hosts(self) -> bool {
        match self.target {
            OpenTarget::Hosts => true,
            OpenTarget::Private => false,
            OpenTarget::Range(range) => range.prefix_len() == range.max_prefix_len(),
        }
    }

    /// Whether the rule can open a machine that is not a host.
    pub fn can_open_other_machines(self) -> bool {
        self.target != OpenTarget::Hosts
    }

    /// Whether the rule passes all packets for this address and port, provided that it applies to
    /// that kind of machine.
    pub fn covers(self, address: IpAddr, port: u16) -> bool {
        let has_address = match self.target {
            OpenTarget::Hosts | OpenTarget::Private => true,
            OpenTarget::Range(range) => range.contains(&address),
        };
        has_address && [OpenPorts::All, OpenPorts::One(port)].contains(&self.ports)
    }
}

impl Display for ReachRule {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let target = match self.target {
            OpenTarget::Hosts => "hosts".to_owned(),
            OpenTarget::Private => "private".to_owned(),
            OpenTarget::Range(range) if self.can_open_hosts() => range.addr().to_string(),
            OpenTarget::Range(range) => range.to_string(),
        };
        let bracketed_target = if target.contains(':') {
            format!("[{target}]")
        } else {
            target.clone()
        };
        match self.ports {
            OpenPorts::All => out.write_str(&target),
            OpenPorts::Calls => write!(out, "{bracketed_target}:calls"),
            OpenPorts::One(port) => write!(out, "{bracketed_target}:{port}"),
        }
    }
}

/// The error for text that is no [`ReachRule`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error(
    "name an address, a range, hosts or private, with :PORT or :calls for less than all ports, as in \
     192.168.1.0/24, hosts:9100 or [fd00::5]:calls"
)]
pub struct ParseReachRuleError;

impl FromStr for ReachRule {
    type Err = ParseReachRuleError;

    fn from_str(text: &str) -> Result<Self, ParseReachRuleError> {
        let text = text.trim().to_ascii_lowercase();
        let (target, ports) = match text.rsplit_once(':') {
            Some((target, ports)) if target.ends_with(']') || !target.contains(':') => {
                (target, Some(ports))
            }
            Some(_) | None => (text.as_str(), None),
        };
        let unbracketed = target
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
            .unwrap_or(target);
        let target = match unbracketed {
            "hosts" => OpenTarget::Hosts,
            "private" => OpenTarget::Private,
            _ => {
                let range = unbracketed
                    .parse::<IpNet>()
                    .ok()
                    .or_else(|| unbracketed.parse::<IpAddr>().ok().map(IpNet::from));
                // 192.168.1.5/24 could mean the machine or its network.
                OpenTarget::Range(
                    range
                        .filter(|range| range.trunc() == *range)
                        .ok_or(ParseReachRuleError)?,
                )
            }
        };
        let ports = match ports {
            None => OpenPorts::All,
            Some("calls") => OpenPorts::Calls,
            Some(port) => OpenPorts::One(
                port.parse()
                    .ok()
                    .filter(|port| *port != 0)
                    .ok_or(ParseReachRuleError)?,
            ),
        };
        Ok(Self { target, ports })
    }
}

/// The rules have changed for what a network's servers may reach on hosts and in private networks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkReachSet {
    /// The network's name.
    pub name: String,
    /// All rules from now on, sorted.
    pub reaches: Vec<ReachRule>,
}

/// A host has found other public addresses on its machine, or has closed itself to guests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PublicAddressesFound {
    pub host: HostId,
    /// The addresses, sorted.
    pub addresses: Vec<IpAddr>,
    /// Whether the host is closed to guests. After an upgrade it first opens the services in use.
    #[field(name = "guarded")]
    pub is_guarded: bool,
}

impl PublicAddressesFound {
    /// The most addresses of one host.
    pub const MAX: usize = 256;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_opening_is_read_as_it_is_written() {
        let canonical_texts = [
            "hosts",
            "private:calls",
            "10.0.0.0/8",
            "10.0.0.5:22",
            "fd00::5",
            "[fd00::/64]:calls",
        ];
        for text in canonical_texts {
            assert_eq!(text.parse::<ReachRule>().unwrap().to_string(), text);
        }
        for (input, expected) in [
            (" Hosts:9100 ", "hosts:9100"),
            ("10.0.0.5/32", "10.0.0.5"),
            ("[::5]", "::5"),
        ] {
            assert_eq!(input.parse::<ReachRule>().unwrap().to_string(), expected);
        }
        for invalid in [
            "",
            "host",
            "hosts:",
            "hosts:0",
            "hosts:65536",
            "10.0.0.5/24",
            ":22",
            "10.0.0.5:ssh",
        ] {
            assert_eq!(
                invalid.parse::<ReachRule>(),
                Err(ParseReachRuleError),
                "{invalid}"
            );
        }
    }
}
