//! One row of the route table.

use futures_util::future::BoxFuture;
use http::Method;
use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use crate::authorize::Permission;
use crate::error::ApiError;

/// Answers a call.
pub(crate) type Handler = fn(Call) -> BoxFuture<'static, Result<Response, ApiError>>;

/// What is recorded of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audit {
    /// Nothing is recorded, since the route only reads.
    Nothing,
    /// A line in this host's log and a note in the cluster's, for a route without an event that
    /// names the caller.
    HostLog,
    /// An event in the cluster's log, which names the caller.
    Event,
}

/// Marks an answer that reports a failure although its status is 200, with the code that the audit
/// log gives that failure.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unsuccessful(pub(crate) &'static str);

#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) method: Method,
    /// The path below `/api/v1`. A segment such as `{address}` matches any value.
    pub(crate) path: &'static str,
    pub(crate) permission: Permission,
    pub(crate) audit: Audit,
    pub(crate) handler: Handler,
    /// Whether `?partition=` narrows the answer to what that customer sees.
    pub(crate) is_by_customer: bool,
    /// Whether `?wait=` delays the response until the work is done.
    pub(crate) can_wait: bool,
    /// Whether `?as_of=` keeps the order of an earlier page.
    pub(crate) is_paged: bool,
    /// Whether the request is a partial update of the current state; see [`super::merging`].
    pub(crate) merges: bool,
    /// Whether a change with harmful side effects needs `?confirm=true`; see [`super::harm`].
    pub(crate) names_harm: bool,
}

/// A new route admits only the host's command line, until [`Route::may`] or [`Route::needs`] sets
/// its permission.
impl Route {
    pub(super) const fn get(path: &'static str, handler: Handler) -> Self {
        Self::new(Method::GET, path, Audit::Nothing, handler)
    }

    /// A `POST` route. As with `PUT`, `PATCH` and `DELETE`, it is audited by its event.
    pub(super) const fn post(path: &'static str, handler: Handler) -> Self {
        Self::new(Method::POST, path, Audit::Event, handler)
    }

    pub(super) const fn put(path: &'static str, handler: Handler) -> Self {
        Self::new(Method::PUT, path, Audit::Event, handler)
    }

    pub(super) const fn patch(path: &'static str, handler: Handler) -> Self {
        Self::new(Method::PATCH, path, Audit::Event, handler)
    }

    pub(super) const fn delete(path: &'static str, handler: Handler) -> Self {
        Self::new(Method::DELETE, path, Audit::Event, handler)
    }

    const fn new(method: Method, path: &'static str, audit: Audit, handler: Handler) -> Self {
        Self {
            method,
            path,
            permission: Permission::UseHostShell,
            audit,
            handler,
            is_by_customer: false,
            merges: false,
            names_harm: false,
            can_wait: false,
            is_paged: false,
        }
    }

    /// Admits callers who have this privilege.
    pub(super) const fn may(self, privilege: Privilege) -> Self {
        self.needs(Permission::Has(privilege))
    }

    /// Like [`Self::may`], but also admits a customer, who gets only what concerns its own systems.
    pub(super) const fn may_in_own(self, privilege: Privilege) -> Self {
        self.needs(Permission::HasInOwn(privilege))
    }

    /// Accepts `?partition=`, which narrows the answer to one customer.
    pub(super) const fn by_customer(mut self) -> Self {
        self.is_by_customer = true;
        self
    }

    pub(super) const fn paged(mut self) -> Self {
        self.is_paged = true;
        self
    }

    /// Whether `If-Match` names the entry at which the caller has read. The firewall's settings
    /// have versions of their own.
    pub(crate) fn takes_if_match(&self) -> bool {
        self.audit == Audit::Event && !self.path.starts_with("/settings/firewall")
    }

    /// Marks a partial update, which is run again after a concurrent change.
    pub(super) const fn merges(mut self) -> Self {
        self.merges = true;
        self
    }

    /// Accepts `?confirm=true`, without which a change with harmful side effects is refused.
    pub(super) const fn names_harm(mut self) -> Self {
        self.names_harm = true;
        self
    }

    /// Accepts `?wait=`, which delays the response until the work is done.
    pub(super) const fn waits(mut self) -> Self {
        self.can_wait = true;
        self
    }

    pub(super) const fn needs(mut self, permission: Permission) -> Self {
        self.permission = permission;
        self
    }

    pub(super) const fn audited(mut self, audit: Audit) -> Self {
        self.audit = audit;
        self
    }
}
