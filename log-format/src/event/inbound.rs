//! The inbound port rules of a server. SIP, RTP, ICMP, replies and the traffic needed for
//! certificates always pass.

use std::fmt::{self, Display, Formatter};
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{PortRange, Protocol, ServerOption, ServerSpec};

/// The sources that a port is open to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OpenTo {
    /// Every address.
    Everybody,
    /// The addresses from which a phone of the server is registered, with a proven return path.
    Phones,
    /// A network, or one address.
    Network(IpNet),
}

impl OpenTo {
    /// Whether these sources always include every address of `other`.
    pub fn covers(self, other: Self) -> bool {
        match (self, other) {
            (Self::Everybody, _) | (Self::Phones, Self::Phones) => true,
            (Self::Network(wide), Self::Network(narrow)) => wide.contains(&narrow),
            (Self::Phones | Self::Network(_), _) => false,
        }
    }
}

impl Display for OpenTo {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everybody => out.write_str("everybody"),
            Self::Phones => out.write_str("phones"),
            Self::Network(range) if range.prefix_len() == range.max_prefix_len() => {
                range.addr().fmt(out)
            }
            Self::Network(range) => range.fmt(out),
        }
    }
}

/// The error for text that names no source of packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("use an address, a network such as 198.51.100.0/24, phones or everybody")]
pub struct ParseOpenToError;

impl FromStr for OpenTo {
    type Err = ParseOpenToError;

    fn from_str(text: &str) -> Result<Self, ParseOpenToError> {
        match text.trim() {
            "everybody" => Ok(Self::Everybody),
            "phones" => Ok(Self::Phones),
            other => {
                let range = other
                    .parse::<IpAddr>()
                    .map(IpNet::from)
                    .or_else(|_| other.parse());
                range.map(Self::Network).map_err(|_| ParseOpenToError)
            }
        }
    }
}

/// Ports of a server that only the named sources reach.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PortRule {
    pub protocol: Protocol,
    /// The ports at the server. For a forward, its target ports.
    pub ports: PortRange,
    /// The sources, sorted; empty if the ports are closed. [`OpenTo::Everybody`] is never combined
    /// with others.
    pub from: Vec<OpenTo>,
}

impl Display for PortRule {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}=", self.ports, self.protocol.name())?;
        if self.from.is_empty() {
            return out.write_str("closed");
        }
        out.write_str(&Vec::from_iter(self.from.iter().map(OpenTo::to_string)).join("+"))
    }
}

/// The inbound rules of a server. By default it has none, and all ports are open.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct InboundPorts {
    /// The rules, sorted. No two of one protocol share a port.
    pub rules: Vec<PortRule>,
    /// Whether the ports that no rule names are closed.
    pub closes_others: bool,
}

impl InboundPorts {
    /// The rules of a server that has all ports open.
    pub const OPEN: &Self = &Self {
        rules: Vec::new(),
        closes_others: false,
    };
    /// The most rules of one server.
    pub const MAX_RULES: usize = 64;
    /// The most sources in all rules of one server together.
    pub const MAX_SOURCES: usize = 256;

    /// The rule that names a port.
    pub fn rule_of(&self, protocol: Protocol, port: u16) -> Option<&PortRule> {
        self.rules
            .iter()
            .find(|rule| rule.protocol == protocol && rule.ports.contains(port))
    }

    /// The sources that a port is open to; empty: the port is closed.
    pub fn open_to(&self, protocol: Protocol, port: u16) -> &[OpenTo] {
        match self.rule_of(protocol, port) {
            Some(rule) => &rule.from,
            None if self.closes_others => &[],
            None => &[OpenTo::Everybody],
        }
    }

    /// Whether the rules let a source reach a port.
    pub fn admits(&self, protocol: Protocol, port: u16, source: IpAddr, is_phone: bool) -> bool {
        self.open_to(protocol, port)
            .iter()
            .any(|open_to| match open_to {
                OpenTo::Everybody => true,
                OpenTo::Phones => is_phone,
                OpenTo::Network(range) => range.contains(&source),
            })
    }

    /// Whether these rules may refuse a packet that the `former` ones admit.
    pub fn is_narrower_than(&self, former: &Self) -> bool {
        let rules = self.rules.iter().chain(&former.rules);
        // A port's sources change only at the start of a rule and just after its end.
        let boundary_ports =
            rules.flat_map(|rule| [rule.ports.first, rule.ports.last.saturating_add(1)]);
        let loses_source = |protocol: Protocol, port: u16| {
            let new_sources = self.open_to(protocol, port);
            former
                .open_to(protocol, port)
                .iter()
                .any(|old_source| !new_sources.iter().any(|source| source.covers(*old_source)))
        };
        boundary_ports
            .chain([1])
            .any(|port| loses_source(Protocol::Tcp, port) || loses_source(Protocol::Udp, port))
    }

    /// Whether a port is open to the server's phones.
    pub fn has_rule_for_phones(&self) -> bool {
        self.rules
            .iter()
            .any(|rule| rule.from.contains(&OpenTo::Phones))
    }
}

/// Formats the rules as one word, as the audit log lists an option.
impl Display for InboundPorts {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        for rule in &self.rules {
            write!(out, "{rule};")?;
        }
        out.write_str(if self.closes_others {
            "others=closed"
        } else {
            "others=open"
        })
    }
}

impl ServerSpec {
    /// Who may reach which of the server's ports.
    pub fn ports(&self) -> &InboundPorts {
        ServerOption::ports(&self.options).unwrap_or(InboundPorts::OPEN)
    }
}
