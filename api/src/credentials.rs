//! Seals (encrypts for the log) and checks users' credentials: passwords, links and second factors.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Factor, HostRole, PasswordLink, Sealed, TotpFailed};
use log_format::ids::{LogIndex, SecretId, UserId};
use projections::access::{Caller, User, rate_limited_customers};
use projections::common::{Refused, Rejection};
use projections::model::CommandBody;

use crate::app::App;
use crate::auth::{self, password, totp};
use crate::authorize::no_leader_error;
use crate::error::{ApiError, Code};
use crate::rate_limit::LimitedAction;
use crate::write::IdempotentWrite;

/// Fails if this host cannot check users' credentials: it has no keys, or its log may be behind.
pub(crate) async fn ensure_can_check_credentials(app: &App) -> Result<(), ApiError> {
    refuse_if_sensor_only(app)?;
    app.ports
        .reads
        .confirm()
        .await
        .map(drop)
        .ok_or_else(no_leader_error)
}

fn refuse_if_sensor_only(app: &App) -> Result<(), ApiError> {
    let host = app.ports.reads.cluster().this_host;
    if app
        .ports
        .reads
        .views()
        .hosts
        .get(host)
        .is_some_and(|row| row.role == HostRole::SensorOnly)
    {
        return Err(Rejection::SensorOnly { host }.into());
    }
    Ok(())
}

/// Hashes and seals a new password.
pub(crate) async fn seal_password(
    app: &App,
    user: UserId,
    new_password: String,
) -> Result<Sealed, ApiError> {
    refuse_if_sensor_only(app)?;
    password::check_length(&new_password)?;
    let stored = app
        .auth
        .hasher
        .hash_for_storage(new_password, auth::generate(&app.ports.random)?)
        .await?;
    Ok(app
        .ports
        .secrets
        .seal(stored, purpose("password", user))
        .await?)
}

pub(crate) async fn seal_seed(
    app: &App,
    user: UserId,
    seed: totp::Seed,
) -> Result<Sealed, ApiError> {
    Ok(app
        .ports
        .secrets
        .seal(seed.to_vec(), purpose("seed", user))
        .await?)
}

/// Checks a password, and returns the key that sealed it if it is right. An unknown or suspended
/// user costs a hash too.
pub(crate) async fn check_password(
    app: &App,
    user: Option<&User>,
    entered_password: String,
) -> Result<Option<SecretId>, ApiError> {
    let (key, stored) = match user
        .filter(|user| user.is_active())
        .and_then(|user| Some((user.id, user.password.clone()?)))
    {
        Some((id, sealed)) => (
            Some(sealed.key),
            app.ports
                .secrets
                .open(sealed, purpose("password", id))
                .await?,
        ),
        None => (None, Vec::new()),
    };
    let is_right = app.auth.hasher.matches(entered_password, &stored).await?;
    Ok(if is_right { key } else { None })
}

/// Checks the password of a user who is signed in, with the same back-off as a sign-in.
pub(crate) async fn reauthenticate(
    app: &App,
    user: &User,
    from: IpAddr,
    field: &str,
    entered_password: String,
) -> Result<(), ApiError> {
    app.auth.admit_attempt(from, Some(&user.profile.email))?;
    let key = check_password(app, Some(user), entered_password).await?;
    key.ok_or_else(|| ApiError::invalid_field(field, "this is not your password"))?;
    reset_back_off(app, user, from, Some(&user.profile.email));
    Ok(())
}

/// Resets the back-off after a correct password or password link.
pub(crate) fn reset_back_off(app: &App, user: &User, from: IpAddr, account: Option<&str>) {
    if app.try_charge_rate_limit(
        LimitedAction::BackOffReset,
        user.id,
        rate_limited_customers(&user.profile.customers),
    ) {
        app.auth.reset_back_off(from, account);
    }
}

/// Checks a second factor; the leader then checks that it is unused. A wrong one is counted in the
/// log before the response is sent, so that the limit applies across all hosts.
pub(crate) async fn check_factor(
    app: &App,
    user: &User,
    code: Option<String>,
) -> Result<Factor, ApiError> {
    let Some(second_factor) = &user.totp else {
        return Ok(Factor::None);
    };
    let code = code.ok_or_else(|| {
        let advice = format!(
            "repeat the request with the authenticator's code for {}",
            user.profile.email
        );
        ApiError::new(Code::SecondFactorRequired, advice)
    })?;
    let hash = totp::recovery_hash(&code);
    if second_factor.recovery_codes.contains(&hash) {
        return Ok(Factor::RecoveryCode(hash));
    }
    let seed = app
        .ports
        .secrets
        .open(second_factor.seed.clone(), purpose("seed", user.id))
        .await?;
    if let Some(step) = totp::matching_step(&seed, &code, app.ports.reads.now()) {
        return Ok(Factor::Step(step));
    }
    submit_as_system(
        app,
        CommandBody::account(TotpFailed {
            user: user.person(),
        }),
    )
    .await?;
    Err(Refused::WrongCode.into())
}

/// Submits a command about a credential that this host has checked. The client's `Idempotency-Key`
/// is ignored, since it would let a used code pass again.
pub(crate) async fn submit_as_system(
    app: &App,
    command: CommandBody,
) -> Result<LogIndex, ApiError> {
    let write = IdempotentWrite::new(
        &http::HeaderMap::new(),
        &app.keys,
        Caller::SYSTEM,
        Default::default(),
    )?;
    write.submit(&app.ports, command).await
}

/// Generates a password link. Returns its record for the log, and its secret.
pub(crate) fn generate_link(
    app: &App,
    lifetime: Duration,
) -> Result<(PasswordLink, String), ApiError> {
    let secret = auth::random_text(&app.ports.random)?;
    Ok((
        PasswordLink {
            hash: link_hash(&secret),
            until: app.ports.reads.now().after(lifetime),
        },
        secret,
    ))
}

pub(crate) fn link_hash(secret: &str) -> [u8; 32] {
    auth::digest(&[b"password link", secret.as_bytes()])
}

/// The text that binds a ciphertext to its user. A stored secret decrypts only with the same text.
fn purpose(secret_kind: &str, user: UserId) -> String {
    format!("{secret_kind} of {user}")
}
