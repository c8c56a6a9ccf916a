//! API tokens: the caller's own, and those of other users.

use std::cmp::Reverse;

use api_types::access::{self, ApiTokenList, PostApiToken, Written};
use api_types::routes::{self, JsonBody, TokenListQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{ApiTokenCreated, ApiTokensRevoked};
use projections::access::User;
use projections::common::{MAX_API_TOKENS, Refused};
use projections::model::CommandBody;

use crate::auth::api_token;
use crate::dto;
use crate::dto::page;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_OWN_TOKENS, |call, query| list(
        call,
        query,
        Some(Call::own_user)
    )),
    bind!(routes::CREATE_OWN_TOKEN, |call, body| create(
        call,
        body,
        Call::own_user
    )),
    bind!(routes::REVOKE_OWN_TOKENS, |call| revoke_all(
        call,
        Call::own_user
    )),
    bind!(routes::REVOKE_OWN_TOKEN, |call| revoke(
        call,
        Some(Call::own_user)
    )),
    bind!(routes::LIST_USER_TOKENS, |call, query| list(
        call,
        query,
        Some(Call::path_user)
    )),
    bind!(routes::CREATE_USER_TOKEN, |call, body| create(
        call,
        body,
        Call::path_user
    )),
    bind!(routes::REVOKE_USER_TOKENS, |call| revoke_all(
        call,
        Call::path_user
    )),
    bind!(routes::LIST_TOKENS, |call, query| list(call, query, None)),
    bind!(routes::REVOKE_ANY_TOKEN, |call| revoke(call, None)),
];

/// Finds the user whose tokens a route is about.
type FindOwner = fn(&Call) -> Result<User, ApiError>;

async fn list(
    mut call: Call,
    query: UrlQuery<TokenListQuery>,
    owner: Option<FindOwner>,
) -> Result<Reply<ApiTokenList>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let TokenListQuery { q, page, per } = call.query(query)?;
    let rights = call.rights()?;
    let now = context.now();
    let page = page::parse(page, per)?;
    let search_text = q.to_lowercase();
    let owner = match (context.past(), call.path_value("user")) {
        (Some(views), name) if !name.is_empty() => Some(call.user_in(&views.accounts, name)?),
        _ => owner.map(|find| find(&call)).transpose()?,
    };
    let is_chosen = |user: &&User| owner.as_ref().is_none_or(|owner| owner.id == user.id);
    let list = context.view(|views| {
        let owners = views.accounts.users().filter(is_chosen);
        let mut found: Vec<_> = owners
            .flat_map(|user| {
                views
                    .accounts
                    .tokens_of(user, now)
                    .map(move |token| (token, user))
            })
            .collect();
        found.retain(|(token, user)| {
            user.profile.email.contains(&search_text)
                || token.name.to_lowercase().contains(&search_text)
        });
        found.retain(|(token, user)| {
            rights.token == Some(token.id) || rights.has_access_to_each(&user.profile.customers)
        });
        found.sort_by_key(|(token, _)| Reverse(token.created_at));
        let list = call
            .pages
            .page(views, now, found, page, |(token, _)| token.id.to_string());
        list.map(|(token, user)| dto::api_token::token(token, user))
    });
    context.json(&ApiTokenList {
        list,
        limit: MAX_API_TOKENS,
    })
}

async fn create(
    mut call: Call,
    body: JsonBody<PostApiToken>,
    owner: FindOwner,
) -> Result<Reply<access::ApiTokenCreated>, ApiError> {
    call.rights()?.require_not_token()?;
    let owner = owner(&call)?;
    let posted: PostApiToken = call.json(body).await?;
    let write = call.idempotent_write()?;
    let ports = &call.app.ports;
    let (id, token) = api_token::generate_token(write.id, &ports.random)?;
    let hash = api_token::hash(&token);
    let restrictions = dto::api_token::parse_restrictions(&posted, ports.reads.now())?;
    let name = posted.name.trim().to_owned();
    let created = ApiTokenCreated {
        user: owner.person(),
        token: id,
        name,
        hash,
        restrictions,
    };
    let index = write
        .submit(ports, CommandBody::account(created))
        .await
        .map_err(add_token_limit_details)?;
    let views = ports.reads.views();
    let stored = views.accounts.token(id).filter(|stored| stored.hash == hash).ok_or_else(|| {
        let advice = format!(
            "an earlier request created the token {id}, and got its secret; revoke it and create another"
        );
        ApiError::new(Code::SecretNotRecoverable, advice).with(|problem| problem.token = Some(id.to_string()))
    })?;
    respond::json(
        StatusCode::CREATED,
        &access::ApiTokenCreated {
            token,
            shown: dto::api_token::token(stored, &owner),
            log_index: index.get(),
        },
    )
}

fn add_token_limit_details(error: ApiError) -> ApiError {
    let code = Refused::TokenLimit.code();
    if error.code() != code {
        return error;
    }
    error.with(|problem| {
        problem.error = Some(code.to_owned());
        problem.limit = Some(MAX_API_TOKENS);
        problem.active = Some(MAX_API_TOKENS);
        problem.hint = Some("revoke a token first".to_owned());
    })
}

async fn revoke(call: Call, owner: Option<FindOwner>) -> Result<Reply<Written>, ApiError> {
    let owner = owner.map(|find| find(&call)).transpose()?;
    let (token, user) = call.find_token(call.path_value("token"), owner.as_ref())?;
    let revoked = ApiTokensRevoked {
        user: user.person(),
        tokens: vec![token.id],
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(revoked)).await?,
    )
}

async fn revoke_all(call: Call, owner: FindOwner) -> Result<Reply<Written>, ApiError> {
    let revoked = ApiTokensRevoked {
        user: owner(&call)?.person(),
        tokens: Vec::new(),
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(revoked)).await?,
    )
}
