//! Events of addresses: blocked, released, denied, allowed.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::named::named;
use super::{AttackKind, Evidence, Fields, ListFields, Rule, Sanction, Scope, Text};
use crate::ids::BlockId;
use crate::time::Timestamp;

/// A dynamic block began. It ends by itself at `until`, also on hosts that are cut off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressBlocked {
    /// The block's identity: the id of the command that made it.
    pub block: BlockId,
    /// The blocked address, canonical (no IPv4-mapped IPv6).
    pub source: IpAddr,
    /// The part of the source that is blocked.
    pub scope: Scope,
    /// [`Sanction::SoftBlock`] (SIP ports only) or [`Sanction::Block`].
    pub sanction: Sanction,
    pub reason: BlockReason,
    pub until: Timestamp,
    /// The number of this dynamic block within the threshold's window, from 1; 0 if it does not
    /// count.
    #[serde(rename = "strikes")]
    #[field(name = "strikes")]
    pub block_count: u32,
}

/// Why an address was blocked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockReason {
    /// A rule was triggered.
    Attack {
        rule: Rule,
        /// SIP method or protocol.
        attack: AttackKind,
        /// How certain the source address is.
        evidence: Evidence,
        /// How often the rule's condition was met within its window, over all hosts.
        count: u32,
        /// The victim of the packet that triggered the rule.
        victim: IpAddr,
        /// Whether the packet's User-Agent is that of a known attack tool.
        known_user_agent: bool,
    },
    /// An administrator blocked the address.
    Manual {
        by: Actor,
        /// A note; may be empty.
        note: Text,
    },
}

impl ListFields for BlockReason {
    fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::Attack {
                rule,
                attack,
                evidence,
                count,
                victim,
                known_user_agent,
            } => {
                out.word("rule", rule.name());
                out.word("attack", attack.name());
                out.word("evidence", evidence.name());
                out.word("count", count);
                out.word("victim", victim);
                out.word("known_user_agent", known_user_agent);
            }
            Self::Manual { by, note } => {
                out.actor(by);
                out.text("note", note);
            }
        }
    }
}

/// The author of a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// The cluster itself.
    System,
    /// The administrator with this name.
    Administrator(Text),
}

/// All blocks of an address ended, and so did its own entry on the denylist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressReleased {
    pub source: IpAddr,
    pub cause: ReleaseCause,
}

/// Why an address was released.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseCause {
    Expired,
    /// An administrator released the address.
    Manual {
        by: Actor,
    },
}

impl ListFields for ReleaseCause {
    fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::Expired => out.word("cause", "expired"),
            Self::Manual { by } => {
                out.word("cause", "manual");
                out.actor(by);
            }
        }
    }
}

/// An address or network is blocked until a given time or for good.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressDenied {
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    pub reason: DenyReason,
    /// When the entry expires; `None`: it stays until an administrator removes it.
    #[field(with = list_expiry)]
    pub until: Option<Timestamp>,
}

/// Why an address is denied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DenyReason {
    /// The address was blocked more often than the threshold allows.
    Threshold {
        /// How many dynamic blocks the address had.
        blocks: u32,
        /// The attack that exceeded the threshold.
        last: BlockReason,
    },
    /// An administrator denied the address.
    Manual {
        by: Actor,
        /// A note; may be empty.
        note: Text,
    },
}

impl ListFields for DenyReason {
    fn list_fields(&self, out: &mut Fields) {
        match self {
            Self::Threshold { blocks, last } => {
                out.word("blocks", blocks);
                last.list_fields(out);
            }
            Self::Manual { by, note } => {
                out.actor(by);
                out.text("note", note);
            }
        }
    }
}

/// An address or network is never blocked, until a given time or for good.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressAllowed {
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    /// When the entry expires; `None`: it stays until an administrator removes it.
    #[field(with = list_expiry)]
    pub until: Option<Timestamp>,
    pub by: Actor,
    /// A note; may be empty.
    pub note: Text,
}

named! {
    /// One of the two lists that administrators keep.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum AddressList {
        /// Addresses that are never blocked.
        Allow = "allow",
        /// Addresses that are blocked.
        Deny = "deny",
    }
}

/// An address or network was removed from a list; all other rules about it remain. If an
/// administrator removes a network from the denylist that is not on it, its temporary block ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressDelisted {
    pub list: AddressList,
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    pub cause: ReleaseCause,
}

/// Adds a list entry's expiry to the fields. An entry without one stays until it is removed.
fn list_expiry(until: &Option<Timestamp>, out: &mut Fields) {
    match until {
        Some(until) => out.word("until", until),
        None => out.word("until", "removed"),
    }
}
