//! The one error of the HTTP API: a stable code for programs, a sentence for people, as
//! `application/problem+json`.
//!
//! | status | means here |
//! |---|---|
//! | 400 | the request cannot be read: query, path or JSON |
//! | 401 | no valid credentials |
//! | 403 | the credentials are valid, but do not allow the request (role, token, cross-site) |
//! | 404, 405 | no such route, or no such object in the caller's partitions; another method |
//! | 409 | a rule of the cluster refuses it, or it would lock out the caller |
//! | 412, 428 | `If-Match` names another version, or is missing |
//! | 422 | the value of a field is not allowed |
//! | 429 | too many attempts; `Retry-After` says when to try again |
//! | 502 | the licence server did not deliver, or the host of a virtual server does not answer |
//! | 503 | no leader, overload or an unknown outcome: repeat with the same `Idempotency-Key` |
//! | 507 | the leader's disk is nearly full: only urgent changes are accepted |

use std::time::Duration;

use api_types::access::Problem;
use http::StatusCode;
use http::header::{ALLOW, CONNECTION, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use projections::common::{Refusal, RefusalText, Refused, Rejection, Unprobed};
use warp::reply::Response;

use crate::ports::{NoRandomness, SecretError};

/// The media type of every error (RFC 9457).
pub(crate) const PROBLEM_JSON: &str = "application/problem+json";

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $text:literal, $status:ident, $title:literal;)*) => {
        /// What went wrong, for programs. Published codes keep their meaning.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Code { $($(#[$doc])* $name,)* }

        impl Code {
            /// Every code.
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$(Self::$name,)*];

            /// The text in the problem's `code`.
            pub(crate) const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// The HTTP status that goes with it.
            pub(crate) const fn status(self) -> StatusCode {
                match self { $(Self::$name => StatusCode::$status,)* }
            }

            /// The problem's `title`.
            pub(crate) const fn title(self) -> &'static str {
                match self { $(Self::$name => $title,)* }
            }
        }
    };
}

codes! {
    /// A query parameter, path segment or header cannot be read.
    InvalidParameter = "invalid_parameter", BAD_REQUEST, "A parameter cannot be read";
    /// The body is not the JSON that the route takes.
    InvalidJson = "invalid_json", BAD_REQUEST, "The body cannot be read";
    /// The body did not arrive in time, or ended early.
    IncompleteBody = "incomplete_body", REQUEST_TIMEOUT, "The body did not arrive";
    /// No valid credentials.
    Unauthenticated = "unauthenticated", UNAUTHORIZED, "Sign in first";
    /// The password is wrong or was used already.
    WrongPassword = "wrong_password", UNAUTHORIZED, "Wrong password";
    /// The password is right, and the user has a second factor.
    SecondFactorRequired = "second_factor_required", UNAUTHORIZED, "A second factor is needed";
    /// The second factor is wrong or was used already.
    WrongFactor = "wrong_code", UNAUTHORIZED, "Wrong code";
    /// The link sets no password.
    LinkVoid = "link_void", UNAUTHORIZED, "This link does not work";
    /// The caller's role or token does not allow it.
    Forbidden = "forbidden", FORBIDDEN, "You may not do that";
    /// The partition of the caller, or of the server that is to start, is suspended.
    CustomerSuspended = "partition_suspended", FORBIDDEN, "This customer is suspended";
    /// The caller's role needs a second factor.
    SecondFactorMissing = "second_factor_missing", FORBIDDEN, "Set up a second factor first";
    /// A repeated request cannot get the secret of the first.
    SecretNotRecoverable = "already_created_secret_not_recoverable", CONFLICT, "The secret was shown once";
    /// A secret cannot be sealed or opened now.
    SecretUnavailable = "secret_unavailable", SERVICE_UNAVAILABLE, "A key is not available";
    /// A write by cookie without the session's token, or from another site.
    CrossSite = "cross_site", FORBIDDEN, "This request did not come from the console";
    /// Only the host's own command line may call the route.
    LocalOnly = "local_only", FORBIDDEN, "Only this host's command line may do that";
    /// There is no such route or object.
    NotFound = "not_found", NOT_FOUND, "There is nothing here";
    /// The route exists, with other methods.
    MethodNotAllowed = "method_not_allowed", METHOD_NOT_ALLOWED, "This path has other methods";
    /// The body is over the limit.
    BodyTooLarge = "body_too_large", PAYLOAD_TOO_LARGE, "The body is too large";
    /// The route takes another content type, or the body is encoded.
    UnsupportedMediaType = "unsupported_media_type", UNSUPPORTED_MEDIA_TYPE, "The body has the wrong content type";
    /// The `Host` header names another server.
    UnknownHost = "unknown_host", MISDIRECTED_REQUEST, "This server has another name";
    /// It would lock out the caller; `confirm=true` does it anyway.
    WouldLockOut = "would_lock_out", CONFLICT, "That would lock you out";
    /// It would do more than it says; `confirm=true` does it anyway.
    WouldHarm = "would_harm", CONFLICT, "That would do more than it says";
    /// A rule of the cluster refuses it; the problem has the rule's own code.
    Refused = "refused", CONFLICT, "The cluster refuses that";
    /// The host's configuration names no licence server.
    NoLicenseServer = "no_license_server", CONFLICT, "No licence server is configured";
    /// The licence server did not answer, or not with a licence.
    LicenseNotFetched = "license_not_fetched", BAD_GATEWAY, "The licence could not be fetched";
    /// The host of a virtual server, or its engine service, does not answer.
    GuestUnreachable = "guest_unreachable", BAD_GATEWAY, "The server's host does not answer";
    /// Another cluster does not answer.
    SiteUnreachable = "site_unreachable", BAD_GATEWAY, "The site does not answer";
    /// A list has no room for the new entries.
    ListFull = "list_full", CONFLICT, "The list is full";
    /// The host no longer has the order of a list that `as_of` names.
    ListChanged = "list_changed", CONFLICT, "The list has changed";
    /// `If-Match` names an older version.
    ChangedMeanwhile = "changed_meanwhile", PRECONDITION_FAILED, "It was changed in the meantime";
    /// `If-Match` is missing.
    VersionRequired = "version_required", PRECONDITION_REQUIRED, "If-Match is missing";
    /// A field's value is not allowed.
    InvalidField = "invalid_field", UNPROCESSABLE_ENTITY, "A value is not allowed";
    /// The `Idempotency-Key` was sent before, with another body or query.
    KeyReused = "idempotency_key_reused", UNPROCESSABLE_ENTITY, "This key belongs to another request";
    /// Too many attempts to sign in.
    TooManyAttempts = "too_many_attempts", TOO_MANY_REQUESTS, "Too many attempts";
    /// Too many event streams.
    TooManyStreams = "too_many_streams", TOO_MANY_REQUESTS, "Too many event streams";
    /// The cluster has no leader.
    NoLeader = "no_leader", SERVICE_UNAVAILABLE, "The cluster has no leader";
    /// It may or may not have taken effect.
    OutcomeUnknown = "outcome_unknown", SERVICE_UNAVAILABLE, "The outcome is unknown";
    /// The leader's disk is nearly full, and the change is not urgent.
    DiskLow = "disk_low", INSUFFICIENT_STORAGE, "The leader's disk is nearly full";
    /// Overload.
    Busy = "busy", SERVICE_UNAVAILABLE, "This host is busy";
    /// This host has not applied the index that was asked for.
    NotCaughtUp = "not_caught_up", SERVICE_UNAVAILABLE, "This host is behind";
    /// The host is still reading the log up to the requested time.
    StillFolding = "still_folding", SERVICE_UNAVAILABLE, "The past is still being read";
    /// No quorum confirmed a linearizable read.
    NotConfirmed = "not_confirmed", SERVICE_UNAVAILABLE, "No majority confirmed this read";
    /// A bug or a broken host; the request id leads to the host's log.
    Internal = "internal", INTERNAL_SERVER_ERROR, "Something went wrong here";
}

/// Why a request was not carried out. Boxed, so that the results of handlers stay small.
#[derive(Debug)]
pub(crate) struct ApiError(Box<ApiErrorInner>);

#[derive(Debug)]
struct ApiErrorInner {
    /// Its `detail`, `brief` and `remedy` are filled in from `text` when it is sent.
    problem: Problem,
    text: RefusalText,
    status: StatusCode,
    retry_after: Option<Duration>,
    allow: Option<String>,
    must_close: bool,
    unprobed: Option<Unprobed>,
}

impl ApiError {
    /// An error with a sentence for people: what is wrong and what to do.
    pub(crate) fn new(code: Code, text: impl Into<RefusalText>) -> Self {
        Self(Box::new(ApiErrorInner {
            problem: Problem {
                title: code.title().to_owned(),
                status: code.status().as_u16(),
                code: code.text().into(),
                ..Problem::default()
            },
            text: text.into(),
            status: code.status(),
            retry_after: None,
            allow: None,
            must_close: false,
            unprobed: None,
        }))
    }

    /// A refusal by a rule of the cluster, with the rule's text, and its code unless a value is
    /// wrong.
    pub(crate) fn rejected(refusal: &Refusal) -> Self {
        let Refusal {
            code,
            field,
            unprobed,
            ..
        } = refusal;
        let field = field.as_deref().map(with_api_field_names);
        let mut detail = refusal.text().map_text(with_api_field_names);
        // The command completes the last clause of the rule's text, so the two are the remedy.
        if code == "allowlisted"
            && let Some((fault, last)) = detail.as_str().rsplit_once("; ")
        {
            detail = RefusalText::advised(
                fault,
                format!("{last}: `palisade allow remove NETWORK` ends it"),
            );
        }
        let mut error = match (code.as_str(), field) {
            ("version_conflict", _) => Self::new(Code::ChangedMeanwhile, detail),
            ("forbidden", _) => Self::new(Code::Forbidden, detail),
            ("not_found", _) => Self::new(Code::NotFound, detail),
            ("wrong_password", _) => Self::new(Code::WrongPassword, detail),
            ("wrong_code", _) => Self::new(Code::WrongFactor, detail),
            ("link_void", _) => Self::new(Code::LinkVoid, detail),
            ("partition_suspended", _) => Self::new(Code::CustomerSuspended, detail),
            ("session_ended" | "token_ended", _) => Self::new(Code::Unauthenticated, detail),
            ("disk_low", _) => Self::new(Code::DiskLow, detail),
            ("too_many_attempts", _) => {
                return Self::new(Code::TooManyAttempts, detail)
                    .retry_after(Duration::from_secs(3_600));
            }
            (_, Some(field)) => Self::new(Code::InvalidField, detail).in_field(field),
            (_, None) => {
                Self::new(Code::Refused, detail).with(|problem| problem.code = code.as_str().into())
            }
        };
        error.0.unprobed = unprobed.as_deref().cloned();
        error.with(|problem| problem.rejection = Some(code.as_str().into()))
    }

    /// The address that has to be probed before the command is sent again.
    pub(crate) fn unprobed(&self) -> Option<&Unprobed> {
        self.0.unprobed.as_ref()
    }

    /// A value that is not allowed.
    pub(crate) fn invalid_field(field: &str, reason: impl Into<RefusalText>) -> Self {
        let text = reason
            .into()
            .map_text(|reason| format!("{field}: {reason}"));
        Self::new(Code::InvalidField, text).in_field(field)
    }

    /// The same error for a member of the body that has fields of its own.
    pub(crate) fn nested_in(self, member: &str) -> Self {
        let field = self.field().map(|field| format!("{member}.{field}"));
        field.into_iter().fold(self, Self::in_field)
    }

    /// A parameter that cannot be read.
    pub(crate) fn invalid_parameter(name: &str, reason: impl Into<RefusalText>) -> Self {
        Self::new(
            Code::InvalidParameter,
            reason.into().map_text(|reason| format!("{name}: {reason}")),
        )
        .with(|problem| problem.parameter = Some(name.to_owned()))
    }

    /// Sets further members of the problem.
    #[must_use]
    pub(crate) fn with(mut self, set: impl FnOnce(&mut Problem)) -> Self {
        set(&mut self.0.problem);
        self
    }

    /// Changes the words around the remedy.
    #[must_use]
    pub(crate) fn map_text(mut self, change: impl Fn(&str) -> String) -> Self {
        self.0.text = self.text().map_text(change);
        self
    }

    /// Names the field whose value is not allowed.
    #[must_use]
    pub(crate) fn in_field(self, field: impl Into<String>) -> Self {
        self.with(|problem| problem.field = Some(field.into()))
    }

    /// Says when to try again.
    #[must_use]
    pub(crate) fn retry_after(mut self, wait: Duration) -> Self {
        self.0.retry_after = Some(wait);
        self
    }

    /// Says to come back in a second: elections and bursts take about that long.
    #[must_use]
    pub(crate) fn retry_soon(self) -> Self {
        self.retry_after(Duration::from_secs(1))
    }

    /// Names the methods of the path.
    #[must_use]
    pub(crate) fn with_allowed_methods(mut self, methods: String) -> Self {
        self.0.allow = Some(methods);
        self
    }

    /// Closes the connection after the answer: its next bytes may belong to a refused body.
    #[must_use]
    pub(crate) fn with_connection_close(mut self) -> Self {
        self.0.must_close = true;
        self
    }

    /// The error's code: a [`Code`], or that of a rule.
    pub(crate) fn code(&self) -> &str {
        self.0.problem.code.as_str()
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.0.status
    }

    /// The field whose value is not allowed.
    pub(crate) fn field(&self) -> Option<&str> {
        self.0.problem.field.as_deref()
    }

    /// What went wrong, for people.
    pub(crate) fn detail(&self) -> &str {
        self.0.text.as_str()
    }

    /// The text of [`Self::detail`] with its remedy marked, for another error or answer that
    /// repeats it.
    pub(crate) fn text(&self) -> RefusalText {
        self.0.text.clone()
    }

    /// What the change would do, if a confirmation lets it through.
    pub(crate) fn harm(&self) -> Option<&str> {
        self.0.problem.harm.as_deref()
    }

    /// The answer on the wire.
    pub(crate) fn into_response(self, request_id: &str) -> Response {
        let ApiErrorInner {
            mut problem,
            text,
            status,
            retry_after,
            allow,
            must_close,
            unprobed: _,
        } = *self.0;
        problem.r#type = format!("urn:palisade:problem:{}", problem.code);
        problem.request_id = request_id.to_owned();
        problem.detail = text.to_string();
        problem.brief = text.brief().map(str::to_owned);
        problem.remedy = text.remedy().map(str::to_owned);
        problem.reason = reason_without_field_name(&problem).map(str::to_owned);
        // Texts and numbers can always be written.
        let mut response =
            Response::new(serde_json::to_string(&problem).unwrap_or_default().into());
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(PROBLEM_JSON));
        if let Some(wait) = retry_after {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds_rounded_up(wait)));
        }
        if let Some(methods) = allow.and_then(|methods| HeaderValue::from_str(&methods).ok()) {
            headers.insert(ALLOW, methods);
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(
                WWW_AUTHENTICATE,
                HeaderValue::from_static("Bearer realm=\"palisade\""),
            );
        }
        if must_close {
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

impl From<Rejection> for ApiError {
    fn from(rejection: Rejection) -> Self {
        Self::rejected(&(&rejection).into())
    }
}

impl From<Refused> for ApiError {
    fn from(refused: Refused) -> Self {
        Rejection::from(refused).into()
    }
}

impl From<SecretError> for ApiError {
    fn from(SecretError(why): SecretError) -> Self {
        Self::new(Code::SecretUnavailable, RefusalText::from_plain_text(why)).retry_soon()
    }
}

impl From<NoRandomness> for ApiError {
    fn from(error: NoRandomness) -> Self {
        tracing::error!(
            error = &error as &dyn std::error::Error,
            "the operating system gives no random bytes"
        );
        Self::new(
            Code::Internal,
            "this host cannot draw random numbers; see its log",
        )
    }
}

/// The message after the name of its field or parameter. A field within a member is named alone.
fn reason_without_field_name(problem: &Problem) -> Option<&str> {
    let name = problem.field.as_deref().or(problem.parameter.as_deref())?;
    let (prefix, reason) = problem
        .brief
        .as_deref()
        .unwrap_or(&problem.detail)
        .split_once(": ")?;
    (name == prefix || name.strip_suffix(prefix)?.ends_with('.')).then_some(reason)
}

/// The rules' `source` is an `address` in this API, also within the items of a batch.
fn with_api_field_names(text: &str) -> String {
    match text.split_once("source") {
        Some((field_prefix, rest)) if field_prefix.is_empty() || field_prefix.ends_with("].") => {
            format!("{field_prefix}address{rest}")
        }
        Some(_) | None => text.to_owned(),
    }
}

/// Rounded up, so that a client that waits this long is not early.
fn seconds_rounded_up(wait: Duration) -> u64 {
    wait.as_secs() + u64::from(wait.subsec_nanos() != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(error: &ApiError, brief: &str, remedy: &str) {
        let text = error.text();
        assert_eq!(text.as_str(), format!("{brief}; {remedy}"));
        assert_eq!(text.brief(), Some(brief));
        assert_eq!(text.remedy(), Some(remedy));
    }

    #[test]
    fn the_remedy_stays_apart_when_a_field_is_named() {
        let text = RefusalText::advised("'x' is no host", "`palisade cluster status` shows them");
        let error = ApiError::invalid_field("host", text);
        check(
            &error,
            "host: 'x' is no host",
            "`palisade cluster status` shows them",
        );
    }

    #[test]
    fn an_allowlisted_address_has_the_command_that_ends_the_allowance_as_its_remedy() {
        let network = "192.0.2.0/24".parse().unwrap();
        check(
            &Rejection::Allowlisted {
                network,
                allowed: network,
            }
            .into(),
            "address: 192.0.2.0/24 is on the allowlist through 192.0.2.0/24",
            "shorten that allowance first: `palisade allow remove NETWORK` ends it",
        );
    }

    #[test]
    fn the_remedy_of_a_secret_error_is_found_in_its_text() {
        let error = SecretError("no host has the key; see `palisade doctor`".to_owned());
        check(
            &error.into(),
            "no host has the key",
            "see `palisade doctor`",
        );
    }
}
