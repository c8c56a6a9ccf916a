//! Certificates from a certificate authority that speaks ACME, for the console and for servers.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{ListFields, Sealed, Subject};
use crate::time::Timestamp;

/// The settings for an ACME certificate authority (CA).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AcmeSettings {
    /// The URL of the CA's ACME directory.
    pub directory: String,
    /// The account's contact.
    #[field(name = "contact")]
    pub email: String,
    /// The root certificates, as PEM, that verify the directory's server in place of the system's.
    #[field(name = "own_ca", is_some)]
    pub directory_ca: Option<String>,
    /// The name of the hook that sets records in DNS.
    #[field(or_default)]
    pub dns_hook: Option<String>,
    /// Whether the directory may have a private address, because it was set at a host's shell.
    #[field(skip)]
    pub may_be_inside: bool,
}

/// The cluster has an ACME account at a CA.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AcmeSet {
    pub settings: AcmeSettings,
    /// The account's key, as PKCS #8.
    #[field(skip)]
    pub key: Sealed,
}

/// The provider has chosen the names for which a customer may get certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateNamesGiven {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The names; `*.example.com` stands for all below that domain.
    pub names: Vec<String>,
}

named! {
    /// The requested change for a DNS name.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CertificateChange {
        /// The name gets a certificate.
        Add = "add",
        /// The name's certificate is renewed now.
        Renew = "renew",
        /// The name's certificate is no longer renewed.
        Remove = "remove",
    }
}

/// A name was added to a certificate or removed from it, or a renewal was asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateChanged {
    /// The server; `None`: the console.
    #[field(last)]
    pub server: Option<Subject>,
    /// The name in DNS.
    #[field(name = "dns_name")]
    pub name: String,
    pub change: CertificateChange,
    /// Whether the change counts against the customer's limit of ACME orders.
    #[field(skip)]
    pub is_charged: bool,
}

/// A CA has issued a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateIssued {
    /// The server; `None`: the console.
    #[field(last)]
    pub server: Option<Subject>,
    pub names: Vec<String>,
    /// The URL of the CA's directory.
    #[field(skip)]
    pub directory: String,
    /// The serial number, in hexadecimal.
    pub serial: String,
    #[field(skip)]
    pub renew_at: Timestamp,
    pub expires_at: Timestamp,
    /// The private key followed by the chain, as PEM.
    #[field(skip)]
    pub pem: Sealed,
}

impl CertificateIssued {
    /// The new renewal time if the CA suggests this window; `None` if the time stays. The serial
    /// number spreads renewals over the window. A suggestion is ignored if it would delay the
    /// renewal by more than half of the time between the planned renewal and the expiry.
    pub fn renewal_time_within(&self, window: &std::ops::Range<Timestamp>) -> Option<Timestamp> {
        let position_in_256ths = self
            .serial
            .get(self.serial.len().saturating_sub(2)..)
            .and_then(|serial| u8::from_str_radix(serial, 16).ok());
        let chosen = window.start.after(
            window.end.since(window.start) / 256
                * u32::from(position_in_256ths.unwrap_or_default()),
        );
        let is_too_late = self
            .renew_at
            .after(self.expires_at.since(self.renew_at) / 2)
            < chosen;
        (!window.contains(&self.renew_at) && !is_too_late).then_some(chosen)
    }
}

/// An order for a certificate has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateFailed {
    /// The server; `None`: the console.
    #[field(last)]
    pub server: Option<Subject>,
    /// The names of the order.
    pub names: Vec<String>,
    /// The time of the failure, by the leader's clock.
    #[field(skip)]
    pub at: Timestamp,
    pub problem: String,
    /// The error of the DNS hook, if that has failed. Only the provider sees it.
    #[field(skip)]
    pub hook_problem: Option<String>,
    /// The time before which the CA accepts no further order.
    #[field(skip)]
    pub not_before: Option<Timestamp>,
}

impl CertificateFailed {
    /// The text in `problem` if a rate limit of the CA has refused the order.
    pub const RATE_LIMITED: &str = "the authority says rateLimited";

    /// Whether a rate limit has refused the order.
    pub fn is_rate_limited(&self) -> bool {
        self.problem.starts_with(Self::RATE_LIMITED)
    }
}

/// A CA has asked for another renewal time (RFC 9773), as it does after a revocation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RenewalRescheduled {
    /// The server; `None`: the console.
    #[field(last)]
    pub server: Option<Subject>,
    /// The certificate's names.
    pub names: Vec<String>,
    pub serial: String,
    pub renew_at: Timestamp,
}

/// A host has put a certificate into a server, or has failed to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateInstalled {
    pub subject: Subject,
    /// The certificate's serial number.
    pub serial: String,
    /// The start time in the log of the server's current run.
    #[field(skip)]
    pub run: Timestamp,
    /// Whether the server was seen to show the certificate on port 5061.
    #[field(name = "in_use")]
    pub is_in_use: bool,
    /// The guest's error message, if the installation has failed.
    #[field(or_default)]
    pub problem: Option<String>,
}

/// The public part of a server's certificate. With it the certificate can be revoked, also after
/// its key is erased in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateNoted {
    #[field(last)]
    pub subject: Subject,
    pub names: Vec<String>,
    /// The URL of the CA's directory.
    #[field(skip)]
    pub directory: String,
    pub serial: String,
    #[field(skip)]
    pub expires_at: Timestamp,
    /// The certificate without its chain, as DER.
    #[field(skip)]
    pub certificate: Vec<u8>,
}

/// The keys of a server's certificates could not be withheld from a copy, or from a new owner. The
/// certificates are to be replaced and revoked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct KeysExposed {
    pub subject: Subject,
    /// Whether another customer gets the keys.
    #[field(name = "new_owner")]
    pub has_new_owner: bool,
}

/// A CA has revoked a certificate whose key was exposed, or has declined to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CertificateRevoked {
    /// The server, as it was when it got the certificate.
    #[field(last)]
    pub subject: Subject,
    /// The certificate's names.
    pub names: Vec<String>,
    pub serial: String,
    /// Why the certificate stays valid; `None` if it is revoked.
    #[field(or_default)]
    pub problem: Option<String>,
}
