//! API tokens. The log has a token's hash, never its secret.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{ListFields, Person, Text};
use crate::ids::CredentialId;
use crate::time::Timestamp;

/// The public id of an API token: the eight letters and digits after `plsd_`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ApiTokenId([u8; 8]);

impl ApiTokenId {
    /// Reads eight letters and digits.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = <[u8; 8]>::try_from(text.as_bytes()).ok()?;
        bytes
            .iter()
            .all(u8::is_ascii_alphanumeric)
            .then_some(Self(bytes))
    }

    /// The id in a [`super::Credential`]: these eight bytes, then zeros.
    pub fn credential(self) -> CredentialId {
        CredentialId::new(u128::from(u64::from_le_bytes(self.0)).to_le_bytes())
    }

    /// The inverse of [`Self::credential`].
    pub fn from_credential(credential: CredentialId) -> Self {
        Self(credential.get().first_chunk().copied().unwrap_or_default())
    }
}

impl fmt::Display for ApiTokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

/// Restricts a token to fewer rights than its owner has. The default restricts nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
#[serde(rename = "Narrowing")]
pub struct TokenRestrictions {
    #[field(name = "read_only")]
    pub is_read_only: bool,
    /// The customers that the token may access; empty means all of the owner's.
    #[serde(rename = "partitions")]
    #[field(name = "only_in")]
    pub customers: Vec<String>,
    /// The networks from which the token may be used; empty means all.
    #[field(name = "only_from")]
    pub networks: Vec<IpNet>,
    /// When the token expires; `None`: never.
    pub until: Option<Timestamp>,
}

/// An API token was created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ApiTokenCreated {
    /// The token's owner.
    pub user: Person,
    pub token: ApiTokenId,
    /// The owner's description of the token.
    #[field(name = "token_name")]
    pub name: String,
    /// SHA-256 of the whole token.
    #[field(skip)]
    pub hash: [u8; 32],
    #[serde(rename = "narrowing")]
    pub restrictions: TokenRestrictions,
}

/// These API tokens are invalid from this entry on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ApiTokensRevoked {
    /// The tokens' owner.
    pub user: Person,
    /// The tokens. In a command, an empty list asks for all of the owner's.
    pub tokens: Vec<ApiTokenId>,
}

/// The last use of a token at a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TokenUse {
    pub token: ApiTokenId,
    /// The time of use, by the host's clock.
    pub at: Timestamp,
    /// The client's address.
    pub address: IpAddr,
    /// The first word of the client's User-Agent, such as `curl`.
    pub client: Text,
}

/// The tokens that were used at a host in the last minute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ApiTokensUsed {
    /// At most [`Self::MAX_USES`].
    pub uses: Vec<TokenUse>,
}

impl ApiTokensUsed {
    /// Maximum uses of one report.
    pub const MAX_USES: usize = 256;
}
