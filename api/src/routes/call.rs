//! One request to an endpoint, as its handler sees it.

use std::sync::Arc;
use std::time::Duration;

use api_types::routes::{JsonBody, RouteInfo, UrlQuery};
use bytes::Bytes;
use log_format::event::{Actor, CredentialKind, HttpRequest, Privilege};
use log_format::ids::LogIndex;
use projections::access::{Caller, Rights};
use projections::model::CommandBody;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::app::App;
use crate::auth;
use crate::authorize::{Principal, VerifiedCredential, no_leader_error};
use crate::error::{ApiError, Code};
use crate::pages::Pages;
use crate::rate_limit::LimitedAction;
use crate::request::Request;
use crate::streams::{StreamOwner, StreamSlot};
use crate::write::IdempotentWrite;

/// The path parameters, such as `{host}`, by name.
pub(super) type PathValues = Vec<(&'static str, String)>;

/// A request with its caller. A handler gets it only if the caller has the permission of its route.
pub(crate) struct Call {
    pub(super) app: Arc<App>,
    pub(super) request: Request,
    /// The request as the audit log records it.
    pub(super) audit_request: Arc<HttpRequest>,
    caller: Option<Principal>,
    path_values: PathValues,
    /// The body or its hash, once it was read. It distinguishes a repeated write from a different
    /// one.
    body: Bytes,
    /// Whether `body` holds random bytes because the real body contains a secret.
    is_body_secret: bool,
    /// How long the response may wait for the requested work, and the stream slot held meanwhile.
    wait: Option<(Duration, StreamSlot)>,
    /// The pagination of the list that the request reads.
    pub(super) pages: Pages,
    /// The log entry that `If-Match` names.
    read_at: Option<LogIndex>,
    /// Whether the caller has confirmed the change's harmful side effects.
    pub(super) is_confirmed: bool,
}

impl Call {
    pub(super) fn new(
        app: Arc<App>,
        request: Request,
        caller: Option<Principal>,
        path_values: PathValues,
        audit_request: Arc<HttpRequest>,
    ) -> Self {
        Self {
            app,
            request,
            audit_request,
            caller,
            path_values,
            body: Bytes::new(),
            is_body_secret: false,
            wait: None,
            pages: Pages::default(),
            read_at: None,
            is_confirmed: false,
        }
    }

    /// A copy of the request with this body, based on the state that this host has now.
    pub(super) fn clone_for_present_state(&self, body: Bytes) -> Self {
        let request = self.request.clone_with_body(body, &self.app.limits);
        let app = Arc::clone(&self.app);
        let audit_request = Arc::clone(&self.audit_request);
        let call = Self::new(
            app,
            request,
            self.caller.clone(),
            self.path_values.clone(),
            audit_request,
        );
        Self {
            read_at: Some(self.app.ports.reads.views().applied()),
            is_confirmed: self.is_confirmed,
            ..call
        }
    }

    /// The authenticated caller; an error on a route that needs no credentials.
    pub(super) fn caller(&self) -> Result<&Principal, ApiError> {
        self.caller
            .as_ref()
            .ok_or_else(|| ApiError::new(Code::Unauthenticated, "sign in at /api/v1/session"))
    }

    pub(super) fn rights(&self) -> Result<&Rights, ApiError> {
        Ok(&self.caller()?.rights)
    }

    /// The caller's credential, for a stream.
    pub(super) fn verified_credential(&self) -> Result<VerifiedCredential, ApiError> {
        Ok(self.caller()?.verified_credential.clone())
    }

    /// Checks with the cluster that the caller's credential is still valid. Needed for changes that
    /// the leader does not check.
    pub(super) async fn revalidate_caller(&mut self) -> Result<(), ApiError> {
        if self.rights()?.user.is_some() {
            self.app
                .ports
                .reads
                .confirm()
                .await
                .ok_or_else(no_leader_error)?;
            self.caller = Some(self.verified_credential()?.into_principal(&self.app)?);
        }
        Ok(())
    }

    /// Takes one of the caller's slots for streams.
    pub(super) fn acquire_stream_slot(&self) -> Result<StreamSlot, ApiError> {
        let credential = self.caller()?.verified_credential.credential;
        let rights = self.rights()?;
        let owner = match rights.user {
            Some(user) => StreamOwner::User(user, rights.rate_limited_customers()),
            None if credential.kind == CredentialKind::LocalToken => StreamOwner::CommandLine,
            None => StreamOwner::OneTimeSession(credential.id),
        };
        self.app.streams.open(owner).ok_or_else(|| {
            ApiError::new(
                Code::TooManyStreams,
                "close another tab, or wait until a stream ends",
            )
            .retry_after(self.app.limits.heartbeat)
        })
    }

    /// Charges the caller's rate limit for records that stay in the log. A user who may block
    /// addresses is trusted with the size of the log, and is exempt.
    pub(super) fn charge_audit_record(&self) -> Result<(), ApiError> {
        let rights = self.rights()?;
        let rate_limited = if rights.has(Privilege::SipBlock) {
            None
        } else {
            rights.user
        };
        if rate_limited.is_none_or(|user| {
            self.app.try_charge_rate_limit(
                LimitedAction::Record,
                user,
                &rights.rate_limited_customers(),
            )
        }) {
            return Ok(());
        }
        let advice = "too many changes and exports of this user or customer; send one a second";
        Err(ApiError::new(Code::TooManyAttempts, advice).retry_soon())
    }

    /// The caller as events name it.
    pub(super) fn actor(&self) -> Result<Actor, ApiError> {
        Ok(self.audit_caller()?.actor)
    }

    /// The caller with the credential, for the leader's check and the log.
    pub(super) fn audit_caller(&self) -> Result<Caller, ApiError> {
        let request = Some(Box::new(HttpRequest::clone(&self.audit_request)));
        Ok(Caller {
            request,
            read_at: self.read_at,
            ..self.caller()?.caller()
        })
    }

    /// Reads `If-Match`, and waits until this host has applied what the caller has read, so that
    /// the change is based on the current state.
    pub(super) async fn take_if_match(&mut self) -> Result<(), ApiError> {
        let Some(tag) = self
            .request
            .header("if-match")
            .map(str::trim)
            .filter(|tag| *tag != "*")
        else {
            return Ok(());
        };
        let index = tag
            .trim_start_matches("W/")
            .strip_prefix('"')
            .and_then(|rest| rest.strip_suffix('"')?.parse().ok());
        let advice = "send one ETag as it was read, in quotes, such as \"4711\"";
        let index =
            LogIndex::new(index.ok_or_else(|| ApiError::invalid_parameter("if-match", advice))?);
        let app = Arc::clone(&self.app);
        let applied = || *app.ports.reads.subscribe().borrow();
        if applied() < index && app.ports.reads.confirm().await.is_some() && applied() < index {
            return Err(ApiError::new(
                Code::ChangedMeanwhile,
                "this cluster has never given that ETag; read again",
            ));
        }
        super::consistency::wait_for_index(&app, index).await?;
        self.read_at = Some(index);
        Ok(())
    }

    fn open_pages(&mut self) -> Result<(), ApiError> {
        let advice = "send the as_of of the first page";
        let as_of = self
            .take_parameter("as_of")
            .map(|value| value.parse().map(LogIndex::new))
            .transpose();
        let as_of = as_of.map_err(|_| ApiError::invalid_parameter("as_of", advice))?;
        let is_of_page = |pair: &&str| {
            matches!(
                pair.split('=').next(),
                Some("" | "page" | "per" | "min_index" | "consistency")
            )
        };
        let mut parts = Vec::from_iter(
            self.request
                .query
                .split('&')
                .filter(|pair| !is_of_page(pair))
                .map(str::as_bytes),
        );
        parts.sort_unstable();
        let reader = self.caller()?.verified_credential.credential.id.to_string();
        parts.extend([self.request.path.as_bytes(), reader.as_bytes()]);
        let applied = *self.app.ports.reads.subscribe().borrow();
        self.pages = self
            .app
            .row_orders
            .open(auth::digest(&parts), as_of, applied)?;
        Ok(())
    }

    /// Removes the parameters that many routes share from the query, and stores them.
    pub(super) fn take_shared_parameters(&mut self, route: &RouteInfo) -> Result<(), ApiError> {
        if route.is_paged {
            self.open_pages()?;
        }
        if route.can_wait
            && let Some(value) = self.take_parameter("wait")
        {
            self.wait = Some((super::waiting::parse(&value)?, self.acquire_stream_slot()?));
        }
        if route.names_harm
            && let Some(value) = self.take_parameter("confirm")
        {
            self.is_confirmed = value
                .parse()
                .map_err(|_| ApiError::invalid_parameter("confirm", "use true or false"))?;
        }
        if route.is_by_customer
            && let Some(value) = self.take_parameter("partition")
        {
            let name = projections::common::short_name(&value);
            let exists = self.app.ports.reads.views().accounts.has_customer(&name);
            let rights = self.rights()?;
            let rights = if exists {
                rights.restricted_to(&name)
            } else {
                None
            };
            let rights = rights.ok_or(projections::common::Refused::NotFound("customer", name))?;
            self.caller = self
                .caller
                .take()
                .map(|caller| Principal { rights, ..caller });
        }
        Ok(())
    }

    /// Removes a parameter from the query, and returns its last value.
    pub(super) fn take_parameter(&mut self, name: &str) -> Option<String> {
        let has_name = |pair: &&str| pair.split('=').next() == Some(name);
        let (matching, rest): (Vec<&str>, Vec<&str>) =
            self.request.query.split('&').partition(has_name);
        let values: Vec<(String, String)> = serde_urlencoded::from_str(matching.last()?).ok()?;
        self.request.query = rest.join("&");
        values.into_iter().next().map(|(_, value)| value)
    }

    /// How long the response may wait for the requested work.
    pub(super) fn wait(&self) -> Duration {
        self.wait
            .as_ref()
            .map_or(Duration::ZERO, |(within, _)| *within)
    }

    /// The value of `{name}` in the route's path.
    pub(super) fn path_value(&self, name: &str) -> &str {
        self.path_values
            .iter()
            .find(|(key, _)| *key == name)
            .map_or("", |(_, value)| value)
    }

    /// Reads the query string; unknown and repeated parameters are errors.
    pub(super) fn query<T: DeserializeOwned>(&self, _: UrlQuery<T>) -> Result<T, ApiError> {
        self.request.query()
    }

    /// Reads the body as JSON.
    pub(super) async fn json<T: DeserializeOwned>(
        &mut self,
        _: JsonBody<T>,
    ) -> Result<T, ApiError> {
        let (bytes, value) = self.request.json().await?;
        self.body = bytes;
        Ok(value)
    }

    /// Reads the members of a merge patch, which are checked only after they were merged.
    pub(super) async fn json_members<T>(
        &mut self,
        _: JsonBody<T>,
    ) -> Result<Map<String, Value>, ApiError> {
        self.json(JsonBody::default()).await
    }

    /// Reads the body as JSON, or returns the default if there is no body.
    pub(super) async fn optional_json<T: DeserializeOwned + Default>(
        &mut self,
        body: JsonBody<T>,
    ) -> Result<T, ApiError> {
        if self.request.has_body() {
            self.json(body).await
        } else {
            Ok(T::default())
        }
    }

    /// Reads a body that holds a password. The body is kept out of the command's id, since the log
    /// shows that id and guesses could be tested against it. So each such request is a command of
    /// its own.
    pub(super) async fn secret_json<T: DeserializeOwned>(
        &mut self,
        _: JsonBody<T>,
    ) -> Result<T, ApiError> {
        self.mark_body_secret()?;
        Ok(self.request.json().await?.1)
    }

    /// Keeps a body that has turned out to hold a password out of the command's id.
    pub(super) fn mark_body_secret(&mut self) -> Result<(), ApiError> {
        self.set_body_hash(auth::generate(&self.app.ports.random)?);
        self.is_body_secret = true;
        Ok(())
    }

    /// Notes the hash of a file that the handler has read from the body.
    pub(super) fn set_body_hash(&mut self, hash: [u8; 32]) {
        self.body = Bytes::copy_from_slice(&hash);
        self.is_body_secret = false;
    }

    /// The identity of this request as a write. Call it after the body was read.
    pub(super) fn idempotent_write(&self) -> Result<IdempotentWrite, ApiError> {
        let Request {
            method,
            path,
            query,
            headers,
            ..
        } = &self.request;
        let caller = &self.caller()?.name;
        let method = method.as_str();
        let request = [
            caller.as_bytes(),
            method.as_bytes(),
            path.as_bytes(),
            query.as_bytes(),
            &self.body,
        ];
        let write = IdempotentWrite::new(headers, &self.app.keys, self.audit_caller()?, request)?;
        if self.is_body_secret {
            Ok(write.without_key_check())
        } else {
            write.ensure_key_not_reused()
        }
    }

    /// Submits the one command that this request asks for; returns the entry with its events.
    pub(super) fn submit(
        &self,
        command: CommandBody,
    ) -> impl Future<Output = Result<LogIndex, ApiError>> + Send + use<> {
        // The future must not hold the request, whose body cannot be shared between threads.
        let app = Arc::clone(&self.app);
        let write = self.idempotent_write();
        async move { write?.submit(&app.ports, command).await }
    }
}
