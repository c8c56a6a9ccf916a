//! The commands about certificates.

use log_format::event::{
    AcmeSet, CertificateFailed, CertificateInstalled, CertificateIssued, CertificateNoted,
    CertificateRevoked, RenewalRescheduled,
};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateCommand {
    /// Use this ACME account from now on.
    SetAccount(AcmeSet),
    /// Let a customer have certificates for these names, and no others.
    GiveNames {
        customer: String,
        names: Vec<String>,
    },
    /// Get a certificate for a name: for this server, or for the console.
    Add {
        name: String,
        server: Option<ServerId>,
    },
    /// Renew the certificate with this name now.
    Renew(String),
    /// Stop renewing the certificate for this name.
    Remove(String),
    /// The leader has obtained a certificate.
    Issued(CertificateIssued),
    /// The leader's order for a certificate has failed.
    Failed(CertificateFailed),
    /// A host has installed or checked the certificate in its server.
    Installed(CertificateInstalled),
    /// The certificate authority has suggested another time for a renewal.
    Rescheduled(RenewalRescheduled),
    /// The leader has read the public part of a server's certificate.
    Noted(CertificateNoted),
    /// The leader has asked for a revocation.
    Revoked(CertificateRevoked),
}
