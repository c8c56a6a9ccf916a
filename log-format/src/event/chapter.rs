//! The log's own bookkeeping: chapters, their seals, and what was erased.

use serde::{Deserialize, Serialize};

use super::{Actor, AttackKind, Fields, ListFields};
use crate::ids::{ChapterNumber, HostId, LogIndex};
use crate::time::Timestamp;

/// Every host seals the entries after the previous chapter, up to and including `last`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ChapterCut {
    /// The chapter, one more than the previous one.
    pub chapter: ChapterNumber,
    /// The chapter's last entry.
    pub last: LogIndex,
}

/// The leader's seal of a chapter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ChapterSealed {
    pub chapter: ChapterNumber,
    /// The seal's hash.
    #[field(hex)]
    pub seal: [u8; 32],
}

/// A host signed a seal with the key that it announced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SealWitnessed {
    pub chapter: ChapterNumber,
    pub host: HostId,
    /// The host's Ed25519 signature of the seal's hash (RFC 8032), 64 bytes.
    #[field(hex)]
    pub signature: Vec<u8>,
}

/// A host has saved the state at the end of a chapter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct StateSaved {
    pub chapter: ChapterNumber,
    pub host: HostId,
    /// The version of the state's format. Only states of the same version can be compared.
    pub form: u32,
    /// The state's hash.
    #[field(hex)]
    pub hash: [u8; 32],
}

/// The attack data of all chapters up to this one is erased on every host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RetentionCut {
    /// The last chapter whose attack data is erased.
    pub chapter: ChapterNumber,
    /// The last entry of that chapter.
    pub last: LogIndex,
    pub by: Actor,
}

/// Counts that remain of a chapter's attack data, without addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AttackRolledUp {
    pub chapter: ChapterNumber,
    /// The counts, in order of day, host and attack.
    #[field(with = list_counts)]
    pub counts: Vec<AttackCount>,
}

fn list_counts(counts: &[AttackCount], out: &mut Fields) {
    for AttackCount {
        day,
        host,
        attack,
        count,
    } in counts
    {
        out.word(
            "attacks",
            format_args!("{day}/{host}/{}/{count}", attack.name()),
        );
    }
}

/// How many attacks of one kind a host saw on one day.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AttackCount {
    /// The first moment of the day, UTC.
    pub day: Timestamp,
    pub host: HostId,
    /// SIP method or protocol.
    pub attack: AttackKind,
    pub count: u64,
}
