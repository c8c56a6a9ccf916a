//! Certificates by ACME.

use serde::{Deserialize, Serialize};

use crate::Time;

/// The certificate of a virtual server, or that for one name of the console.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Certificate {
    /// The names that it should have.
    pub names: Vec<String>,
    /// The server's name; null for the console.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    #[serde(rename = "partition")]
    pub customer: String,
    pub state: CertificateState,
    /// Of the newest one that was issued, in hexadecimal.
    pub serial: Option<String>,
    pub expires_at: Option<Time>,
    /// The renewal, or the next attempt after a failure; null if that is due.
    pub next_order_at: Option<Time>,
    pub problem: Option<String>,
    /// Whether a rate limit of the CA holds up its order.
    pub rate_limited: bool,
}

words! {
    /// `issued` is the last state for the console. A server's certificate is `in_use` if its port
    /// 5061 shows it, and `installed` if that cannot be asked. `waiting`: the server does not run.
    CertificateState {
        Ordering = "ordering",
        Installing = "installing",
        Waiting = "waiting",
        Issued = "issued",
        Installed = "installed",
        InUse = "in_use",
        Failed = "failed",
        Expired = "expired",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostCertificate {
    /// A name in DNS, such as pbx.example.com.
    pub name: String,
    /// The server's name or id. Without it, the certificate is for the console.
    #[serde(rename = "vps", skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
}

/// The authority. All is null until one is named.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Acme {
    pub directory: Option<String>,
    pub email: Option<String>,
    pub directory_ca: Option<String>,
    pub dns_hook: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutAcme {
    /// The URL of the authority's directory.
    pub directory: String,
    /// The account's contact.
    pub email: String,
    /// The certificates, as PEM, that vouch for the directory's server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory_ca: Option<String>,
    /// The name of a hook that root has installed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns_hook: Option<String>,
    /// For a CA that asks for external account binding (EAB): the key's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub eab_key_id: Option<String>,
    /// That HMAC key, in Base64. It makes a new account, and is not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub eab_hmac_key: Option<String>,
}

/// The names for which a customer may get certificates.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CertificateNames {
    pub names: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutCertificateNames {
    /// Such as pbx.example.com, or *.bank.example.com for all below a domain.
    pub names: Vec<String>,
}
