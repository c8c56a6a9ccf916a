//! Gets the access token with which a mail account signs in (OAuth 2), without a person.
//!
//! | secret | grant |
//! |---|---|
//! | client secret at Microsoft | client credentials (RFC 6749, 4.4) |
//! | service account at Google | a signed JWT that names the mailbox (RFC 7523) |
//! | authorized user at Google | refresh token (RFC 6749, 6) |

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::{Request, StatusCode, header};
use log_format::event::{MailOauth, MailServer, OauthProvider, Text};
use log_format::time::Timestamp;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use projections::mail::google_secret::GoogleSecret;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject as _;
use serde::Deserialize;
use serde_json::json;
use tokio::time::timeout;

use super::{Fetcher, Reason, Target, read_body};

const MICROSOFT_SCOPE: &str = "https://outlook.office365.com/.default";
const GOOGLE_SCOPE: &str = "https://mail.google.com/";
/// How long a signed request is valid. Google takes an hour at most.
const ASSERTION_SECONDS: u64 = 1_800;
/// The timeout of the token endpoint.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum size of the endpoint's response in bytes. Microsoft's tokens have some thousands.
const MAX_ANSWER_BYTES: usize = 64 << 10;
/// The longest time for which a token is reused, whatever the endpoint says.
const MAX_TOKEN_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Clone)]
pub struct AccessToken {
    pub text: String,
    /// How long the token is valid.
    pub lifetime: Duration,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Answer {
    access_token: String,
    /// The token's lifetime in seconds. Some providers send it as a string.
    expires_in: serde_json::Value,
    error: String,
    error_description: String,
}

impl Fetcher {
    /// Requests a token from the server's endpoint. An error is a human-readable message without
    /// secrets.
    pub async fn access_token(
        &self,
        server: &MailServer,
        oauth: &MailOauth,
        secret: &str,
        now: Timestamp,
    ) -> Result<AccessToken, String> {
        let form = token_request_form(oauth, &server.user, secret, now)?;
        let response = timeout(
            TOKEN_TIMEOUT,
            self.for_server(server.may_be_inside)
                .post_form(&oauth.token_url, &form),
        )
        .await;
        let (status, body) = response
            .unwrap_or(Err(Reason::Late(TOKEN_TIMEOUT)))
            .map_err(|reason| format!("get an access token from {}: {reason}", oauth.token_url))?;
        let answer: Answer = serde_json::from_slice(&body).unwrap_or_default();
        let is_token = !answer.access_token.is_empty()
            && answer
                .access_token
                .bytes()
                .all(|byte| byte.is_ascii_graphic());
        if status.is_success() && is_token {
            let seconds = answer
                .expires_in
                .as_u64()
                .or_else(|| answer.expires_in.as_str()?.parse().ok());
            let life = Duration::from_secs(seconds.unwrap_or_default()).min(MAX_TOKEN_LIFETIME);
            return Ok(AccessToken {
                text: answer.access_token,
                lifetime: life,
            });
        }
        let message = match answer.error_description.lines().next() {
            Some(description) => format!("{}: {description}", answer.error),
            None if answer.error.is_empty() => format!("{status}, without a token"),
            None => answer.error,
        };
        let message = Text::new(message.replace(secret, "(hidden)").as_bytes()).visible();
        Err(format!("the token endpoint says {message}"))
    }

    async fn post_form(
        &self,
        url: &str,
        form: &[(&str, String)],
    ) -> Result<(StatusCode, Vec<u8>), Reason> {
        let pair = |(name, value): &(&str, String)| {
            format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))
        };
        let body = Full::new(Bytes::from(Vec::from_iter(form.iter().map(pair)).join("&")));
        let request =
            Request::post("/").header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let target = Target::parse(url).ok_or(Reason::NoUrl)?;
        let addresses = self.resolve(&target).await?;
        // An endpoint in a private network may use plain HTTP, but the secret must not cross the
        // internet unencrypted.
        if !target.is_secure()
            && addresses
                .iter()
                .any(|address| super::address::special_purpose(*address).is_none())
        {
            return Err(Reason::InClear);
        }
        let response = self
            .send(
                &target,
                &addresses,
                request.body(body).map_err(|_| Reason::NoUrl)?,
            )
            .await?;
        Ok((
            response.status(),
            read_body(response, MAX_ANSWER_BYTES).await?,
        ))
    }
}

/// The fields of the request for a token.
fn token_request_form(
    oauth: &MailOauth,
    mailbox: &str,
    secret: &str,
    now: Timestamp,
) -> Result<Vec<(&'static str, String)>, String> {
    if oauth.provider == OauthProvider::Microsoft {
        return Ok(vec![
            ("grant_type", "client_credentials".to_owned()),
            ("client_id", oauth.client_id.clone()),
            ("client_secret", secret.to_owned()),
            ("scope", MICROSOFT_SCOPE.to_owned()),
        ]);
    }
    Ok(match GoogleSecret::read(secret)? {
        GoogleSecret::AuthorizedUser {
            client_id,
            client_secret,
            refresh_token,
        } => vec![
            ("grant_type", "refresh_token".to_owned()),
            ("client_id", client_id),
            ("client_secret", client_secret),
            ("refresh_token", refresh_token),
        ],
        GoogleSecret::ServiceAccount {
            client_email,
            private_key,
        } => {
            let issued_at = now.since(Timestamp::ZERO).as_secs();
            let claims = json!({
                "iss": client_email, "sub": mailbox, "scope": GOOGLE_SCOPE, "aud": oauth.token_url,
                "iat": issued_at, "exp": issued_at + ASSERTION_SECONDS,
            });
            let grant = "urn:ietf:params:oauth:grant-type:jwt-bearer".to_owned();
            vec![
                ("grant_type", grant),
                ("assertion", sign_jwt(&claims.to_string(), &private_key)?),
            ]
        }
    })
}

/// Builds a JWT and signs it with RS256.
fn sign_jwt(claims: &str, private_key: &str) -> Result<String, String> {
    let unusable =
        || "the service account's private_key is no RSA key; download a new key as JSON".to_owned();
    let key = PrivatePkcs8KeyDer::from_pem_slice(private_key.as_bytes()).map_err(|_| unusable())?;
    let key = RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).map_err(|_| unusable())?;
    let text = [r#"{"alg":"RS256","typ":"JWT"}"#, claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(
        &RSA_PKCS1_SHA256,
        &SystemRandom::new(),
        text.as_bytes(),
        &mut signature,
    )
    .map_err(|_| unusable())?;
    Ok(format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature)))
}
