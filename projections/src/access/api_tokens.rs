//! The rules for API tokens. The leader decides one command after the other, so the limit is exact.

use log_format::event::{ApiTokenCreated, ApiTokensRevoked, ApiTokensUsed, Event, Privilege};

use super::accounts::User;
use super::reach::forbid_unless;
use super::rules::{Decided, Rules};
use crate::common::{MAX_API_TOKENS, Refused, check_text};

/// The maximum number of networks from which one token works.
const MAX_NETWORKS: usize = 64;

impl Rules<'_> {
    pub(super) fn create_token(&self, mut created: ApiTokenCreated) -> Decided {
        let user = self.own_or_managed_user(created.user.id, Privilege::TokenAdmin)?;
        self.rights.require_not_token()?;
        forbid_unless(
            !self.rights.lacks_second_factor,
            "your role needs a second factor; set it up first",
        )?;
        check_text("name", &created.name)?;
        if created.name.is_empty() {
            return Err(Refused::invalid(
                "name",
                "",
                "is empty; say what the token is for, such as monitoring",
            ));
        }
        let restrictions = &mut created.restrictions;
        let owner_rights = self.accounts.rights_of(user, None);
        self.check_customers(&mut restrictions.customers)?;
        if let Some(foreign) = restrictions
            .customers
            .iter()
            .find(|name| !owner_rights.has_access_to(name))
        {
            return Err(Refused::invalid(
                "partitions",
                foreign,
                "is not a customer of the token's owner",
            ));
        }
        if let Some(extra) = restrictions.networks.get(MAX_NETWORKS) {
            let advice = format!("is too many; name {MAX_NETWORKS} at most");
            return Err(Refused::invalid("networks", &extra.to_string(), advice));
        }
        if !user.is_active() {
            return Err(Refused::Suspended(user.profile.email.clone()));
        }
        if self.accounts.token(created.token).is_some() {
            return Err(Refused::Exists("token", created.token.to_string()));
        }
        if self.accounts.tokens_of(user, self.now).count() >= MAX_API_TOKENS {
            return Err(Refused::TokenLimit);
        }
        Ok(vec![
            ApiTokenCreated {
                user: user.person(),
                ..created
            }
            .into(),
        ])
    }

    pub(super) fn revoke_tokens(
        &self,
        ApiTokensRevoked { user, tokens }: ApiTokensRevoked,
    ) -> Decided {
        let is_revoking_itself = self
            .rights
            .token
            .is_some_and(|api_token| tokens == [api_token]);
        let user = if is_revoking_itself {
            self.user(user.id)
        } else {
            self.own_or_managed_user(user.id, Privilege::TokenAdmin)
        }?;
        if let Some(unknown) = tokens.iter().find(|id| !user.tokens.contains(id)) {
            return Err(Refused::NotFound("token", unknown.to_string()));
        }
        if tokens.is_empty() {
            return Ok(revoke_all(user).into_iter().collect());
        }
        Ok(vec![
            ApiTokensRevoked {
                user: user.person(),
                tokens,
            }
            .into(),
        ])
    }

    pub(super) fn record_token_uses(&self, ApiTokensUsed { mut uses }: ApiTokensUsed) -> Decided {
        self.require_host_caller()?;
        uses.truncate(ApiTokensUsed::MAX_USES);
        // A time in the future would hide later uses.
        for token_use in &mut uses {
            token_use.at = token_use.at.min(self.now);
        }
        Ok(vec![ApiTokensUsed { uses }.into()])
    }
}

/// Revokes the tokens that a user has at this entry.
pub(super) fn revoke_all(user: &User) -> Option<Event> {
    let tokens: Vec<_> = user.tokens.iter().copied().collect();
    (!tokens.is_empty()).then(|| {
        ApiTokensRevoked {
            user: user.person(),
            tokens,
        }
        .into()
    })
}
