//! API tokens.

use std::time::Duration;

use log_format::event::Narrowing;
use log_format::time::Timestamp;
use projections::decide::{ApiToken, User, plain_name};
use serde::{Deserialize, Serialize};

use super::list_entry::parse_network;
use super::page::List;
use super::shown;
use crate::error::ApiError;

/// The longest life of a token that has an end: a hundred years.
const MOST_SECONDS: u64 = 36_525 * 86_400;

/// `POST /me/tokens`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PostApiToken {
    pub(crate) name: String,
    read_only: bool,
    partitions: Vec<String>,
    networks: Vec<String>,
    seconds: Option<u64>,
}

impl PostApiToken {
    pub(crate) fn narrowing(&self, now: Timestamp) -> Result<Narrowing, ApiError> {
        if let Some(seconds) = self.seconds.filter(|seconds| !(1..=MOST_SECONDS).contains(seconds)) {
            let advice = format!("{seconds} is not between 1 and {MOST_SECONDS}; leave it out for no end");
            return Err(ApiError::invalid_field("seconds", advice));
        }
        Ok(Narrowing {
            is_read_only: self.read_only,
            partitions: self.partitions.iter().map(|name| plain_name(name)).collect(),
            networks: self
                .networks
                .iter()
                .map(|text| parse_network("networks", text))
                .collect::<Result<_, _>>()?,
            until: self.seconds.map(|seconds| now.after(Duration::from_secs(seconds))),
        })
    }
}

/// A token, without its secret.
#[derive(Serialize)]
pub(crate) struct TokenShown {
    id: String,
    name: String,
    user: String,
    read_only: bool,
    partitions: Vec<String>,
    networks: Vec<String>,
    created_at: String,
    expires_at: Option<String>,
    last_used: Option<LastUsed>,
}

#[derive(Serialize)]
struct LastUsed {
    at: String,
    address: String,
    client: String,
}

impl TokenShown {
    pub(crate) fn new(token: &ApiToken, owner: &User) -> Self {
        let Narrowing { is_read_only, partitions, networks, until } = &token.narrowing;
        Self {
            id: token.id.to_string(),
            name: token.name.clone(),
            user: owner.profile.email.clone(),
            read_only: *is_read_only,
            partitions: partitions.clone(),
            networks: networks.iter().map(ToString::to_string).collect(),
            created_at: token.created_at.to_string(),
            expires_at: until.map(|until| until.to_string()),
            last_used: token.last_used.as_ref().map(|used| LastUsed {
                at: used.at.to_string(),
                address: used.address.to_string(),
                client: shown(&used.client),
            }),
        }
    }
}

/// A page of tokens, and how many one user may have.
#[derive(Serialize)]
pub(crate) struct TokenList {
    #[serde(flatten)]
    pub(crate) list: List<TokenShown>,
    pub(crate) limit: usize,
}

/// The only answer that has a token's secret.
#[derive(Serialize)]
pub(crate) struct TokenCreated {
    pub(crate) token: String,
    #[serde(flatten)]
    pub(crate) shown: TokenShown,
    pub(crate) log_index: u64,
}
