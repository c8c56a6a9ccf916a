//! Blocks of servers. A server that attacks another one is dropped at other servers only,
//! so that its phones and trunks go on working. Such a block is a set of pairs of addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{Sanction, Scope};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The maximum number of pairs for one attacking address. The pair that ends first is evicted.
const MAX_VICTIMS: usize = 64;

/// The packets that one server may not send to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pair {
    /// The address of the server that has attacked.
    pub source: IpAddr,
    /// The address at which its packets are dropped.
    pub victim: IpAddr,
    pub closed: Closed,
}

/// Which packets the block of a pair drops, from the narrowest to the widest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Closed {
    /// Packets from this port to SIP ports.
    SourcePort(u16),
    /// Packets to SIP ports.
    SipPorts,
    /// Packets to the ports that a block closes.
    BlockPorts,
}

impl Closed {
    /// What a sanction with this scope closes.
    pub fn of(scope: Scope, sanction: Sanction) -> Self {
        match scope {
            Scope::AddressPort(port) | Scope::PortAtSystem(port) => Self::SourcePort(port),
            _ if sanction <= Sanction::SoftBlock => Self::SipPorts,
            Scope::Address | Scope::Prefix(_) | Scope::AroundPhones => Self::BlockPorts,
        }
    }

    /// Whether only one port of the source is blocked, rather than its whole address.
    pub(crate) const fn is_port(self) -> bool {
        matches!(self, Self::SourcePort(_))
    }
}

/// For each blocked server's address, the pairs with the servers that it has attacked, and their
/// ends.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct AttackedPairs(BTreeMap<IpAddr, Vec<(Pair, Timestamp)>>);

impl AttackedPairs {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether this address belongs to a server that is blocked for attacks on other servers.
    pub(crate) fn has(&self, source: IpAddr) -> bool {
        self.0.contains_key(&source)
    }

    /// The pairs that are blocked at `now`, with their ends.
    pub(crate) fn live(&self, now: Timestamp) -> impl Iterator<Item = (Pair, Timestamp)> {
        self.0
            .values()
            .flatten()
            .copied()
            .filter(move |(_, until)| now < *until)
    }

    /// Whether a live block drops all that the block of this pair would.
    pub(crate) fn covers(&self, pair: Pair, now: Timestamp) -> bool {
        let is_wider = |existing: Closed| {
            existing == pair.closed || (pair.closed < existing && !existing.is_port())
        };
        let mut existing = self.0.get(&pair.source).into_iter().flatten();
        existing.any(|(existing, until)| {
            existing.victim == pair.victim && is_wider(existing.closed) && now < *until
        })
    }

    pub(crate) fn block(&mut self, pair: Pair, until: Timestamp, at: Timestamp) {
        self.forget_ended(at);
        let pairs = self.0.entry(pair.source).or_default();
        pairs.retain(|(existing, _)| *existing != pair);
        if pairs.len() >= MAX_VICTIMS {
            pairs.sort_by_key(|(existing, until)| std::cmp::Reverse((*until, *existing)));
            pairs.pop();
        }
        pairs.push((pair, until));
    }

    /// Forgets the sources whose blocks have all ended.
    pub(crate) fn forget_ended(&mut self, now: Timestamp) {
        self.0
            .retain(|_, pairs| pairs.iter().any(|(_, until)| now < *until));
    }

    pub(crate) fn release(&mut self, source: IpAddr) {
        self.0.remove(&source);
    }
}
