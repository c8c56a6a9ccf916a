//! How phones reach a server besides its addresses: its port forwards and certificate names.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{Fields, Forward, ListFields, ServerOption, ServerSpec, Subject};
use crate::ids::HostId;

/// The address at which a server is reached through forwards.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Outside")]
pub struct OutsideAddress {
    pub address: IpAddr,
    /// The forwards, sorted.
    pub forwards: Vec<Forward>,
}

impl fmt::Display for OutsideAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let forwards = Vec::from_iter(self.forwards.iter().map(Forward::to_string));
        write!(out, "{} at {}", forwards.join(", "), self.address)
    }
}

/// The forwards of one server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Forwards {
    /// The outside address and its ports.
    pub outside: OutsideAddress,
    /// The host that owns the outside address; `None` if the address moves with its servers.
    pub host: Option<HostId>,
}

/// A server's forwards and the names of its certificate. Only `ForwardSet` and `CertificateChanged`
/// give them to a server: in the settings of a copy they say what its original had.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Reachability {
    pub forwards: Option<Forwards>,
    /// The names in DNS.
    pub names: Vec<String>,
}

impl Reachability {
    /// The value for a server without forwards and names.
    pub const NONE: &Self = &Self {
        forwards: None,
        names: Vec::new(),
    };
    /// The most forwards of one server.
    pub const MAX_FORWARDS: usize = 32;
    /// The most names of one server.
    pub const MAX_NAMES: usize = 20;

    /// Whether there is neither a forward nor a name.
    pub const fn is_empty(&self) -> bool {
        self.forwards.is_none() && self.names.is_empty()
    }

    /// The outside address with its forwards.
    pub fn outside(&self) -> Option<&OutsideAddress> {
        self.forwards.as_ref().map(|forwards| &forwards.outside)
    }

    /// Keeps the forwards for which `stays` is true, given their address.
    pub fn retain_forwards(&mut self, mut stays: impl FnMut(IpAddr, &Forward) -> bool) {
        self.forwards.take_if(
            |Forwards {
                 outside: OutsideAddress { address, forwards },
                 ..
             }| {
                forwards.retain(|forward| stays(*address, forward));
                forwards.is_empty()
            },
        );
    }
}

impl fmt::Display for Reachability {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self
            .outside()
            .map(OutsideAddress::to_string)
            .into_iter()
            .chain(self.names.iter().cloned());
        out.write_str(&Vec::from_iter(parts).join(", "))
    }
}

impl ServerSpec {
    /// The server's forwards and the names of its certificate.
    pub fn reachability(&self) -> &Reachability {
        ServerOption::reachability(&self.options).unwrap_or(Reachability::NONE)
    }

    /// Changes the server's forwards and names.
    pub fn change_reachability(&mut self, change: impl FnOnce(&mut Reachability)) {
        let mut reachability = self.reachability().clone();
        change(&mut reachability);
        self.set(ServerOption::Reachability(reachability));
    }

    /// Removes the server's forwards and names.
    pub fn drop_reachability(&mut self) {
        self.options
            .retain(|option| !matches!(option, ServerOption::Reachability(_)));
    }
}

/// A restore, an import, a takeover or a new owner has left a server without forwards or names
/// that it had before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ReachabilityLost {
    pub subject: Subject,
    /// The forwards and names that the server lacks.
    #[field(with = list_lost)]
    pub lost: Reachability,
}

fn list_lost(lost: &Reachability, out: &mut Fields) {
    out.string(
        "forwards",
        &lost
            .outside()
            .map(OutsideAddress::to_string)
            .unwrap_or_default(),
    );
    out.strings("names", &lost.names);
}
