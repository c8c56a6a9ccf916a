//! Join tokens, certificate authorities, and forced repairs of the cluster.

use serde::{Deserialize, Serialize};

use super::{Actor, Fields, HostRole, ListFields};
use crate::ids::{ClusterId, HostId, JoinTokenId, Level, LogIndex};
use crate::time::Timestamp;

/// A join token admits one host until it expires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct JoinTokenIssued {
    /// The token's public id.
    pub token: JoinTokenId,
    /// Verifies the secret without revealing it. A host cannot join with this alone.
    #[field(skip)]
    pub verifier: [u8; 32],
    /// The role that the host may take.
    pub role: HostRole,
    pub expires: Timestamp,
    pub by: Actor,
}

/// A join token was revoked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct JoinTokenRevoked {
    pub token: JoinTokenId,
    pub by: Actor,
}

/// Certificates of this certificate authority (CA) are trusted from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AuthorityAdded {
    /// The CA's certificate, as DER.
    #[field(with = list_certificate)]
    pub certificate: Vec<u8>,
    pub by: Actor,
}

fn list_certificate(certificate: &[u8], out: &mut Fields) {
    out.word("certificate", format_args!("{} bytes", certificate.len()));
}

/// Certificates of this certificate authority (CA) are no longer trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AuthorityRetired {
    /// SHA-256 of the CA's public key (its SubjectPublicKeyInfo, DER).
    #[field(hex)]
    pub key_hash: [u8; 32],
    pub by: Actor,
}

/// One host continued alone as a new cluster: entries that only the others held are lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ClusterForced {
    /// The host that continued.
    pub host: HostId,
    pub previous: ClusterId,
    /// The previous members, in order.
    pub members: Vec<HostId>,
    /// The last entry that was kept.
    pub last: LogIndex,
    pub by: Actor,
}

/// The damaged end of a host's log was cut off: acknowledged entries may be lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TailLossAccepted {
    pub host: HostId,
    /// The last entry that was kept.
    pub last: LogIndex,
    /// Bytes that were cut off.
    pub bytes: u64,
    pub by: Actor,
}

/// Every member reads the events of this level, so the leader may write them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LevelRaised {
    /// The cluster's level from now on.
    pub level: Level,
}

/// The log's time is minutes ahead of the leader's clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LogRanAhead {
    /// What the leader's clock showed at the time of this entry.
    pub clock: Timestamp,
}
