//! The caller's own account: rights, password and second factor.

use api_types::access::{
    Me, PasswordChosen, PostPassword, PostTotpRemoval, PutPassword, PutTotp, RecoveryCodes,
    TotpOffer, Written,
};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{Factor, PasswordSet, TotpEnrolled, TotpRemoved};
use projections::access::User;
use projections::common::Refused;
use projections::model::CommandBody;

use super::users::read_present;
use crate::auth::{self, totp};
use crate::credentials;
use crate::dto::user::me;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_ME, show),
    bind!(routes::CHANGE_PASSWORD, change_password),
    bind!(routes::OFFER_SECOND_FACTOR, offer_seed),
    bind!(routes::SET_UP_SECOND_FACTOR, enrol),
    bind!(routes::REMOVE_SECOND_FACTOR, remove_factor),
    bind!(routes::SET_PASSWORD, set_password_by_link),
];

async fn show(mut call: Call) -> Result<Reply<Me>, ApiError> {
    let context = read_present(&mut call).await?;
    let caller = call.caller()?;
    let now = context.now();
    context.json(&context.view(|views| me(&caller.name, &caller.rights, &views.accounts, now)))
}

/// The caller, who must be a user in a session.
fn signed_in_user(call: &Call) -> Result<User, ApiError> {
    call.rights()?.require_not_token()?;
    call.own_user()
}

async fn change_password(
    mut call: Call,
    body: JsonBody<PutPassword>,
) -> Result<Reply<Written>, ApiError> {
    let user = signed_in_user(&call)?;
    let from = call.request.address();
    let PutPassword { current, password } = call.secret_json(body).await?;
    credentials::reauthenticate(&call.app, &user, from, "current", current).await?;
    let password = credentials::seal_password(&call.app, user.id, password).await?;
    let set = PasswordSet {
        user: user.person(),
        password,
        link: None,
        factor: Factor::None,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(set)).await?,
    )
}

async fn set_password_by_link(
    mut call: Call,
    body: JsonBody<PostPassword>,
) -> Result<Reply<PasswordChosen>, ApiError> {
    let PostPassword {
        link,
        password,
        code,
    } = call.secret_json(body).await?;
    let from = call.request.address();
    let app = &call.app;
    let hash = credentials::link_hash(&link);
    app.auth.admit_attempt(from, None)?;
    credentials::ensure_can_check_credentials(app).await?;
    let now = app.ports.reads.now();
    let user = app
        .ports
        .reads
        .views()
        .accounts
        .user_by_link(&hash, now)
        .cloned()
        .ok_or(Refused::LinkVoid)?;
    credentials::reset_back_off(app, &user, from, None);
    auth::password::check_length(&password)?;
    let factor = credentials::check_factor(app, &user, code).await?;
    let password = credentials::seal_password(app, user.id, password).await?;
    let set = PasswordSet {
        user: user.person(),
        password,
        link: Some(hash),
        factor,
    };
    let index = credentials::submit_as_system(app, CommandBody::account(set)).await?;
    respond::json(
        StatusCode::OK,
        &PasswordChosen {
            email: user.profile.email,
            log_index: index.get(),
        },
    )
}

async fn offer_seed(call: Call) -> Result<Reply<TotpOffer>, ApiError> {
    let user = signed_in_user(&call)?;
    let seed = auth::generate(&call.app.ports.random)?;
    let offer = TotpOffer {
        secret: totp::seed_text(&seed),
        uri: totp::uri(&seed, &user.profile.email),
    };
    respond::json(StatusCode::OK, &offer)
}

async fn enrol(mut call: Call, body: JsonBody<PutTotp>) -> Result<Reply<RecoveryCodes>, ApiError> {
    let user = signed_in_user(&call)?;
    let from = call.request.address();
    let PutTotp {
        password,
        secret,
        code,
    } = call.secret_json(body).await?;
    if user.totp.is_some() {
        return Err(Refused::Exists("second factor of", user.profile.email).into());
    }
    let seed = totp::read_seed(&secret)
        .ok_or_else(|| ApiError::invalid_field("secret", "send the one that POST /me/totp gave"))?;
    credentials::reauthenticate(&call.app, &user, from, "password", password).await?;
    let step = totp::matching_step(&seed, &code, call.app.ports.reads.now()).ok_or_else(|| {
        ApiError::invalid_field(
            "code",
            "it does not match; type the six digits again, and check the phone's clock",
        )
    })?;
    let codes = totp::generate_recovery_codes(&call.app.ports.random)?;
    let recovery_codes = codes.iter().map(|code| totp::recovery_hash(code)).collect();
    let seed = credentials::seal_seed(&call.app, user.id, seed).await?;
    let enrolled = TotpEnrolled {
        user: user.person(),
        seed,
        step,
        recovery_codes,
    };
    let index = call.submit(CommandBody::account(enrolled)).await?;
    respond::json(
        StatusCode::OK,
        &RecoveryCodes {
            recovery_codes: codes,
            log_index: index.get(),
        },
    )
}

async fn remove_factor(
    mut call: Call,
    body: JsonBody<PostTotpRemoval>,
) -> Result<Reply<Written>, ApiError> {
    let user = signed_in_user(&call)?;
    let from = call.request.address();
    let PostTotpRemoval { password } = call.secret_json(body).await?;
    credentials::reauthenticate(&call.app, &user, from, "password", password).await?;
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(TotpRemoved {
            user: user.person(),
        }))
        .await?,
    )
}
