//! Users: listing, adding, changing and removing them.

use std::time::Duration;

use api_types::List;
use api_types::access::{PasswordLink, PostUser, PutUser, UserWritten, Written};
use api_types::routes::{self, JsonBody, UrlQuery, UserListQuery};
use http::StatusCode;
use log_format::event::{
    PasswordLinkIssued, Profile, TotpRemoved, UserChanged, UserCreated, UserRemoved,
};
use log_format::ids::{LogIndex, UserId};
use projections::access::User;
use projections::common::{Refused, normalise_name, to_nfc};
use projections::model::CommandBody;

use crate::auth::digest;
use crate::authorize::no_leader_error;
use crate::credentials;
use crate::dto;
use crate::dto::page;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

/// How long the invitation link of a user without a password is valid.
pub(in crate::routes) const INVITATION_LIFETIME: Duration = Duration::from_secs(24 * 3_600);
/// How long a link that resets a password is valid.
const RESET_LINK_LIFETIME: Duration = Duration::from_secs(15 * 60);

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_USERS, list),
    bind!(routes::ADD_USER, add),
    bind!(routes::SHOW_USER, show),
    bind!(routes::CHANGE_USER, change),
    bind!(routes::REMOVE_USER, remove),
    bind!(routes::ISSUE_PASSWORD_LINK, issue_link),
    bind!(routes::RESET_SECOND_FACTOR, reset_factor),
];

/// Begins a read that cannot show the past.
pub(in crate::routes) async fn read_present(call: &mut Call) -> Result<ReadContext, ApiError> {
    ReadContext::begin_present_only(
        call,
        "this endpoint shows the present; GET /audit lists the changes",
    )
    .await
}

async fn list(
    mut call: Call,
    query: UrlQuery<UserListQuery>,
) -> Result<Reply<List<api_types::access::User>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let UserListQuery {
        q,
        customer,
        role,
        page,
        per,
    } = call.query(query)?;
    let rights = call.rights()?;
    let now = context.now();
    let page = page::parse(page, per)?;
    let search_text = to_nfc(&q.to_lowercase());
    let [customer, role] = [customer, role].map(|name| name.as_deref().map(normalise_name));
    let matches_query = |user: &&User| {
        rights.may_see_user(user)
            && customer.as_ref().is_none_or(|name| {
                rights.has_access_to(name) && user.profile.customers.contains(name)
            })
            && role.as_ref().is_none_or(|name| user.profile.role == *name)
            && (to_nfc(&user.profile.email).contains(&search_text)
                || to_nfc(&user.person().name.to_lowercase()).contains(&search_text))
    };
    context.json(&context.view(|views| {
        let found: Vec<&User> = views.accounts.users().filter(matches_query).collect();
        let list = call.pages.page(views, now, found, page, |user| user.id);
        list.map(|user| dto::user::user(user, rights, &views.accounts, now))
    }))
}

async fn show(mut call: Call) -> Result<Reply<api_types::access::User>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let now = context.now();
    let user = context.view(|views| call.user_in(&views.accounts, call.path_value("user")))?;
    context.json(&context.view(|views| dto::user::user(&user, rights, &views.accounts, now)))
}

async fn add(mut call: Call, body: JsonBody<PostUser>) -> Result<Reply<UserWritten>, ApiError> {
    let form: PostUser = call.secret_json(body).await?;
    let profile = dto::user::updated_profile(&form, Profile::default())?;
    call.set_body_hash(digest(&[format!("{profile:?}").as_bytes()]));
    let write = call.idempotent_write()?;
    let user = UserId::new(write.id.get());
    let mut created = UserCreated {
        user,
        profile,
        password: None,
        link: None,
    };
    // Check first, since a sealed password leaves a key on every voter. A repeated request finds
    // its user.
    if call.precheck(created.clone()).is_err() {
        call.app
            .ports
            .reads
            .confirm()
            .await
            .ok_or_else(no_leader_error)?;
        call.find_user(&user.to_string())
            .map(drop)
            .or_else(|_| call.precheck(created.clone()))?;
    }
    let mut secret = None;
    match form.password {
        Some(_) if call.find_user(&user.to_string()).is_ok() => {}
        Some(password) => {
            created.password = Some(credentials::seal_password(&call.app, user, password).await?)
        }
        None => {
            (created.link, secret) =
                Some(credentials::generate_link(&call.app, INVITATION_LIFETIME)?).unzip()
        }
    }
    let index = write
        .submit(&call.app.ports, CommandBody::account(created))
        .await?;
    respond::json(
        StatusCode::CREATED,
        &user_written(&call, user, secret, index)?,
    )
}

async fn change(mut call: Call, body: JsonBody<PutUser>) -> Result<Reply<UserWritten>, ApiError> {
    let form: PutUser = call.json(body).await?;
    if form.password.is_some() {
        return Err(ApiError::invalid_field(
            "password",
            "only its user sets it; POST /users/{user}/password-link makes a link for that",
        ));
    }
    let User {
        id: user, profile, ..
    } = call.path_user()?;
    let changed = UserChanged {
        user,
        after: Box::new(dto::user::updated_profile(&form.into(), profile.clone())?),
        before: Box::new(profile),
    };
    let index = call.submit(CommandBody::account(changed)).await?;
    respond::json(StatusCode::OK, &user_written(&call, user, None, index)?)
}

async fn remove(call: Call) -> Result<Reply<Written>, ApiError> {
    let removed = UserRemoved {
        user: call.path_user()?.person(),
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(removed)).await?,
    )
}

async fn issue_link(call: Call) -> Result<Reply<UserWritten>, ApiError> {
    let user = call.path_user()?;
    let (link, secret) = credentials::generate_link(
        &call.app,
        if user.password.is_some() {
            RESET_LINK_LIFETIME
        } else {
            INVITATION_LIFETIME
        },
    )?;
    let index = call
        .submit(CommandBody::account(PasswordLinkIssued {
            user: user.person(),
            link,
        }))
        .await?;
    respond::json(
        StatusCode::CREATED,
        &user_written(&call, user.id, Some(secret), index)?,
    )
}

async fn reset_factor(call: Call) -> Result<Reply<Written>, ApiError> {
    let user = call.path_user()?.person();
    if call.rights()?.user == Some(user.id) {
        return Err(ApiError::new(
            Code::Forbidden,
            "turn your own second factor off under Account, with your password",
        ));
    }
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(TotpRemoved { user }))
            .await?,
    )
}

/// The response to a write: the user, and the link for `secret`. The secret is in the URL's
/// fragment, which a browser sends to no server.
fn user_written(
    call: &Call,
    id: UserId,
    secret: Option<String>,
    index: LogIndex,
) -> Result<UserWritten, ApiError> {
    let now = call.app.ports.reads.now();
    let views = call.app.ports.reads.views();
    let user = views
        .accounts
        .user(id)
        .ok_or_else(|| Refused::NotFound("user", id.to_string()))?;
    let link = secret.map(|secret| match &user.link {
        Some(link) if link.hash == credentials::link_hash(&secret) => Ok(PasswordLink {
            path: format!("/set-password#{secret}"),
            expires_at: link.until.into(),
        }),
        Some(_) | None => Err(ApiError::new(
            Code::SecretNotRecoverable,
            "an earlier request did this, and got the link; make a new link",
        )),
    });
    Ok(UserWritten {
        user: dto::user::user(user, call.rights()?, &views.accounts, now),
        link: link.transpose()?,
        log_index: index.get(),
    })
}
