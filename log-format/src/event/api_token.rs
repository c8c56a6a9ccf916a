//! API tokens. The log has a token's hash, never its secret.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fields, Person, Text};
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
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "Narrowing")]
pub struct TokenRestrictions {
    pub is_read_only: bool,
    /// The customers that the token may access; empty means all of the owner's.
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    /// The networks from which the token may be used; empty means all.
    pub networks: Vec<IpNet>,
    /// When the token expires; `None`: never.
    pub until: Option<Timestamp>,
}

impl TokenRestrictions {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            is_read_only,
            customers,
            networks,
            until,
        } = self;
        out.word("read_only", is_read_only);
        out.strings("only_in", customers);
        out.list("only_from", networks.iter());
        if let Some(until) = until {
            out.word("until", until);
        }
    }
}

/// An API token was created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiTokenCreated {
    /// The token's owner.
    pub user: Person,
    pub token: ApiTokenId,
    /// The owner's description of the token.
    pub name: String,
    /// SHA-256 of the whole token.
    pub hash: [u8; 32],
    #[serde(rename = "narrowing")]
    pub restrictions: TokenRestrictions,
}

impl ApiTokenCreated {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            user,
            token,
            name,
            hash: _,
            restrictions,
        } = self;
        user.list_fields(out);
        out.word("token", token);
        out.string("token_name", name);
        restrictions.list_fields(out);
    }
}

/// These API tokens are invalid from this entry on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiTokensRevoked {
    /// The tokens' owner.
    pub user: Person,
    /// The tokens. In a command, an empty list asks for all of the owner's.
    pub tokens: Vec<ApiTokenId>,
}

impl ApiTokensRevoked {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { user, tokens } = self;
        user.list_fields(out);
        out.list("tokens", tokens.iter());
    }
}

/// The last use of a token at a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenUse {
    pub token: ApiTokenId,
    /// The time of use, by the host's clock.
    pub at: Timestamp,
    /// The client's address.
    pub address: IpAddr,
    /// The first word of the client's User-Agent, such as `curl`.
    pub client: Text,
}

impl TokenUse {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            token,
            at,
            address,
            client,
        } = self;
        out.word("token", token);
        out.word("at", at);
        out.word("address", address);
        out.text("client", client);
    }
}

/// The tokens that were used at a host in the last minute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiTokensUsed {
    /// At most [`Self::MAX_USES`].
    pub uses: Vec<TokenUse>,
}

impl ApiTokensUsed {
    /// Maximum uses of one report.
    pub const MAX_USES: usize = 256;

    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { uses } = self;
        for token_use in uses {
            token_use.list_fields(out);
        }
    }
}
