//! One request to an endpoint, as its handler sees it.

use std::sync::Arc;

use bytes::Bytes;
use log_format::event::Actor;
use log_format::ids::LogIndex;
use projections::decide::{Caller, CommandBody};
use serde::de::DeserializeOwned;

use crate::app::App;
use crate::auth::Principal;
use crate::error::{ApiError, Code};
use crate::request::Request;
use crate::write::IdempotentWrite;

/// The values of a path's braces, by the names in the braces.
pub(super) type PathValues = Vec<(&'static str, String)>;

/// A request whose caller has the permission that the route needs.
pub(crate) struct Call {
    pub(super) app: Arc<App>,
    pub(super) request: Request,
    caller: Option<Principal>,
    path_values: PathValues,
    /// The body or its hash, once it was read: it tells a repeated write from another one.
    body: Bytes,
}

impl Call {
    pub(super) fn new(
        app: Arc<App>,
        request: Request,
        caller: Option<Principal>,
        path_values: PathValues,
    ) -> Self {
        Self { app, request, caller, path_values, body: Bytes::new() }
    }

    /// Who is calling; an error on a route that let the caller in without credentials.
    pub(super) fn caller(&self) -> Result<&Principal, ApiError> {
        self.caller.as_ref().ok_or_else(|| ApiError::new(Code::Unauthenticated, "sign in at /api/v1/session"))
    }

    /// The caller as events name him.
    pub(super) fn actor(&self) -> Result<Actor, ApiError> {
        Ok(self.by()?.actor)
    }

    /// The caller with the credential, for the leader's check and the log.
    pub(super) fn by(&self) -> Result<Caller, ApiError> {
        Ok(self.app.auth.caller(self.caller()?, self.request.address()))
    }

    /// The value of `{name}` in the route's path.
    pub(super) fn path_value(&self, name: &str) -> &str {
        self.path_values.iter().find(|(held, _)| *held == name).map_or("", |(_, value)| value)
    }

    /// Reads the query string; unknown and repeated parameters are errors.
    pub(super) fn query<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        self.request.query()
    }

    /// Reads the body as JSON.
    pub(super) async fn json<T: DeserializeOwned>(&mut self) -> Result<T, ApiError> {
        let (bytes, value) = self.request.json().await?;
        self.body = bytes;
        Ok(value)
    }

    /// Notes the hash of a file that the handler has read from the body.
    pub(super) fn set_body_hash(&mut self, hash: [u8; 32]) {
        self.body = Bytes::copy_from_slice(&hash);
    }

    /// The identity of this request as a write. Call it after the body was read.
    pub(super) fn write(&self) -> Result<IdempotentWrite, ApiError> {
        let Request { method, path, query, headers, .. } = &self.request;
        let (caller, method) = (self.caller()?.name(), method.as_str());
        let request = [caller.as_bytes(), method.as_bytes(), path.as_bytes(), query.as_bytes(), &self.body];
        IdempotentWrite::new(headers, &self.app.keys, self.by()?, request)
    }

    /// Submits the one command that this request asks for; returns the entry with its events.
    pub(super) fn submit(
        &self,
        command: CommandBody,
    ) -> impl Future<Output = Result<LogIndex, ApiError>> + Send + use<> {
        // The future must not hold the request, whose body cannot be shared between threads.
        let (app, write) = (Arc::clone(&self.app), self.write());
        async move { write?.submit(&app.ports, command).await }
    }
}
