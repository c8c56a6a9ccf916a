//! The cluster's licence. A cluster without one has no limits.

use serde::{Deserialize, Serialize};

use super::{Actor, Fields};
use crate::time::Timestamp;

/// What a licence file says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseTerms {
    /// Eight hexadecimal digits in capitals. A renewed licence keeps its key.
    pub key: String,
    /// The Ed25519 public key of the file's signer.
    pub authority: [u8; 32],
    /// The licensee.
    pub customer: String,
    /// How many hosts the cluster may have.
    pub host_limit: u32,
    /// When the file was signed.
    pub issued_at: Timestamp,
    /// The earliest time at which the licence can be applied; `None` means at once.
    pub not_before: Option<Timestamp>,
    pub expires_at: Timestamp,
}

/// The cluster has a licence, or another one than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseApplied {
    /// The file's content, for readers of the log. Hosts trust only the signed file.
    pub terms: LicenseTerms,
    /// The signed file.
    pub file: String,
    /// Whether the file replaced a newer one.
    pub forced: bool,
    pub by: Actor,
}

impl LicenseApplied {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            terms,
            file: _,
            forced,
            by,
        } = self;
        let LicenseTerms {
            key,
            authority,
            customer,
            host_limit,
            issued_at,
            not_before,
            expires_at,
        } = terms;
        out.string("license", key);
        out.string("customer", customer);
        out.word("host_limit", host_limit);
        out.word("issued_at", issued_at);
        if let Some(not_before) = not_before {
            out.word("not_before", not_before);
        }
        out.word("expires_at", expires_at);
        out.bytes("authority", authority);
        out.word("forced", forced);
        out.actor(by);
    }
}

/// The cluster has no licence any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseRemoved {
    /// The key of the removed licence.
    pub key: String,
    pub by: Actor,
}

impl LicenseRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { key, by } = self;
        out.string("license", key);
        out.actor(by);
    }
}
