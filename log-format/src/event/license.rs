//! The cluster's licence. A cluster without one has no limits.

use serde::{Deserialize, Serialize};

use super::{Actor, ListFields};
use crate::time::Timestamp;

/// What a licence file says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LicenseTerms {
    /// Eight hexadecimal digits in capitals. A renewed licence keeps its key.
    #[field(name = "license")]
    pub key: String,
    /// The Ed25519 public key of the file's signer.
    #[field(hex, last)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LicenseApplied {
    /// The file's content, for readers of the log. Hosts trust only the signed file.
    pub terms: LicenseTerms,
    /// The signed file.
    #[field(skip)]
    pub file: String,
    /// Whether the file replaced a newer one.
    pub forced: bool,
    pub by: Actor,
}

/// The cluster has no licence any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LicenseRemoved {
    /// The key of the removed licence.
    #[field(name = "license")]
    pub key: String,
    pub by: Actor,
}
