//! API tokens.

use std::time::Duration;

use api_types::access::{self, PostApiToken, TokenUse};
use log_format::event::TokenRestrictions;
use log_format::time::Timestamp;
use projections::access::{ApiToken, User};
use projections::common::short_name;

use super::list_entry::parse_network;
use super::shown;
use crate::error::ApiError;

/// The longest lifetime of a token that expires: a hundred years.
const MAX_LIFETIME_SECONDS: u64 = 36_525 * 86_400;

pub(crate) fn parse_restrictions(
    posted: &PostApiToken,
    now: Timestamp,
) -> Result<TokenRestrictions, ApiError> {
    if let Some(seconds) = posted
        .seconds
        .filter(|seconds| !(1..=MAX_LIFETIME_SECONDS).contains(seconds))
    {
        let advice = format!(
            "{seconds} is not between 1 and {MAX_LIFETIME_SECONDS}; leave it out for no end"
        );
        return Err(ApiError::invalid_field("seconds", advice));
    }
    Ok(TokenRestrictions {
        is_read_only: posted.read_only,
        customers: posted
            .customers
            .iter()
            .map(|name| short_name(name))
            .collect(),
        networks: posted
            .networks
            .iter()
            .map(|text| parse_network("networks", text))
            .collect::<Result<_, _>>()?,
        until: posted
            .seconds
            .map(|seconds| now.after(Duration::from_secs(seconds))),
    })
}

pub(crate) fn token(token: &ApiToken, owner: &User) -> access::ApiToken {
    let TokenRestrictions {
        is_read_only,
        customers,
        networks,
        until,
    } = &token.restrictions;
    access::ApiToken {
        id: token.id.to_string(),
        name: token.name.clone(),
        user: owner.profile.email.clone(),
        read_only: *is_read_only,
        customers: customers.clone(),
        networks: networks.iter().map(ToString::to_string).collect(),
        created_at: token.created_at.into(),
        expires_at: until.map(Into::into),
        last_used: token.last_used.as_ref().map(|used| TokenUse {
            at: used.at.into(),
            address: used.address.to_string(),
            client: shown(&used.client),
        }),
    }
}
