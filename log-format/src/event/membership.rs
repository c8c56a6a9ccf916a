//! Join tokens, certificate authorities, and forced repairs of the cluster.

use serde::{Deserialize, Serialize};

use super::{Actor, Fields, HostRole};
use crate::ids::{ClusterId, HostId, JoinTokenId, Level, LogIndex};
use crate::time::Timestamp;

/// A join token admits one host until it expires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTokenIssued {
    /// The token's public id.
    pub token: JoinTokenId,
    /// Verifies the secret without revealing it. A host cannot join with this alone.
    pub verifier: [u8; 32],
    /// The role that the host may take.
    pub role: HostRole,
    pub expires: Timestamp,
    pub by: Actor,
}

impl JoinTokenIssued {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            token,
            verifier: _,
            role,
            expires,
            by,
        } = self;
        out.word("token", token);
        out.word("role", role.name());
        out.word("expires", expires);
        out.actor(by);
    }
}

/// A join token was revoked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTokenRevoked {
    pub token: JoinTokenId,
    pub by: Actor,
}

impl JoinTokenRevoked {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { token, by } = self;
        out.word("token", token);
        out.actor(by);
    }
}

/// Certificates of this certificate authority (CA) are trusted from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorityAdded {
    /// The CA's certificate, as DER.
    pub certificate: Vec<u8>,
    pub by: Actor,
}

impl AuthorityAdded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { certificate, by } = self;
        out.word("certificate", format_args!("{} bytes", certificate.len()));
        out.actor(by);
    }
}

/// Certificates of this certificate authority (CA) are no longer trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorityRetired {
    /// SHA-256 of the CA's public key (its SubjectPublicKeyInfo, DER).
    pub key_hash: [u8; 32],
    pub by: Actor,
}

impl AuthorityRetired {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { key_hash, by } = self;
        out.bytes("key_hash", key_hash);
        out.actor(by);
    }
}

/// One host continued alone as a new cluster: entries that only the others held are lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

impl ClusterForced {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            host,
            previous,
            members,
            last,
            by,
        } = self;
        out.word("host", host);
        out.word("previous", previous);
        out.list("members", members.iter());
        out.word("last", last);
        out.actor(by);
    }
}

/// The damaged end of a host's log was cut off: acknowledged entries may be lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TailLossAccepted {
    pub host: HostId,
    /// The last entry that was kept.
    pub last: LogIndex,
    /// Bytes that were cut off.
    pub bytes: u64,
    pub by: Actor,
}

impl TailLossAccepted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            host,
            last,
            bytes,
            by,
        } = self;
        out.word("host", host);
        out.word("last", last);
        out.word("bytes", bytes);
        out.actor(by);
    }
}

/// Every member reads the events of this level, so the leader may write them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelRaised {
    /// The cluster's level from now on.
    pub level: Level,
}

impl LevelRaised {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("level", self.level);
    }
}

/// The log's time is minutes ahead of the leader's clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRanAhead {
    /// What the leader's clock showed at the time of this entry.
    pub clock: Timestamp,
}

impl LogRanAhead {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("clock", self.clock);
    }
}
