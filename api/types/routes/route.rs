//! What a declaration is made of.

use std::marker::PhantomData;

use log_format::event::Privilege;

use super::Docs;

/// A route with the types of its query, its body and its answer.
///
/// | | is one of |
/// |---|---|
/// | `Q` | [`NoQuery`], [`UrlQuery`] |
/// | `B` | [`NoBody`], [`JsonBody`], [`Upload`] |
/// | `A` | the type of a JSON answer, [`NoContent`], [`Raw`], [`WebSocket`] |
#[derive(Debug)]
pub struct Route<Q, B, A> {
    pub info: RouteInfo,
    pub(super) docs: Docs,
    types: PhantomData<fn(Q, B) -> A>,
}

/// The route has no parameters of its own in the query.
#[derive(Debug)]
pub struct NoQuery;

/// The query has the fields of `T`. A handler needs this value to read them.
#[derive(Debug)]
pub struct UrlQuery<T>(PhantomData<fn() -> T>);

impl<T> Default for UrlQuery<T> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T> Clone for UrlQuery<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for UrlQuery<T> {}

/// The request has no body.
#[derive(Debug)]
pub struct NoBody;

/// The body is a `T` as JSON. A handler needs this value to read it.
#[derive(Debug)]
pub struct JsonBody<T>(PhantomData<fn() -> T>);

impl<T> Default for JsonBody<T> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T> Clone for JsonBody<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for JsonBody<T> {}

/// The body is a file, which the handler reads as it arrives.
#[derive(Debug)]
pub struct Upload;

/// The answer has no body.
#[derive(Debug)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
pub struct NoContent;

/// The answer is a file or a stream.
#[derive(Debug)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
pub struct Raw;

/// The connection becomes a WebSocket.
#[derive(Debug)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
pub struct WebSocket;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

impl Method {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
        }
    }

    /// Whether the method only reads.
    pub const fn is_safe(self) -> bool {
        matches!(self, Self::Get)
    }
}

/// What a caller needs for a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    /// No credentials are needed, for example to sign in.
    Public,
    /// Any credential: the route shows and changes only the caller's own data.
    SignedIn,
    Has(Privilege),
    /// A privilege of protection, which a customer's user has for that customer's systems only.
    HasInOwn(Privilege),
    /// Issue one-time passwords, as the user of this host's command line.
    UseHostShell,
    /// Read the published blocklist. Configured subscriber networks need no credentials for it.
    ReadPublishedFeed,
    /// Read `/metrics`, for which monitoring has a token of its own.
    ReadMetrics,
}

/// What is recorded of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audit {
    /// Nothing is recorded, since the route only reads.
    Nothing,
    /// A line in this host's log and a note in the cluster's, for a route without an event that
    /// names the caller.
    HostLog,
    /// An event in the cluster's log, which names the caller.
    Event,
}

/// What the server needs to find a route and to check a request for it.
#[derive(Debug, Clone, Copy)]
pub struct RouteInfo {
    pub method: Method,
    /// The path below `/api/v1`. A segment such as `{address}` matches any value.
    pub path: &'static str,
    pub permission: Permission,
    pub audit: Audit,
    /// Whether `?partition=` narrows the answer to what that customer sees.
    pub is_by_customer: bool,
    /// Whether `?wait=` delays the response until the work is done.
    pub can_wait: bool,
    /// Whether `?as_of=` keeps the order of an earlier page.
    pub is_paged: bool,
    /// Whether the request is a partial update of the current state.
    pub merges: bool,
    /// Whether a change with harmful side effects needs `?confirm=true`.
    pub names_harm: bool,
}

impl RouteInfo {
    /// How many segments of the path are parameters, such as `{address}`.
    pub const fn parameter_count(&self) -> usize {
        let mut count = 0;
        let mut unread = self.path.as_bytes();
        while let [byte, rest @ ..] = unread {
            if *byte == b'{' {
                count += 1;
            }
            unread = rest;
        }
        count
    }

    /// The path with these values, which are already encoded, in place of its parameters.
    pub fn path_with(&self, values: &[String]) -> String {
        let mut values = values.iter();
        let mut segments = Vec::new();
        for segment in self.path.split('/') {
            if segment.starts_with('{') {
                segments.push(values.next().map_or(segment, String::as_str));
            } else {
                segments.push(segment);
            }
        }
        segments.join("/")
    }

    /// Whether `If-Match` names the entry at which the caller has read. The firewall's settings
    /// have versions of their own.
    pub fn takes_if_match(&self) -> bool {
        self.audit == Audit::Event && !self.path.starts_with("/settings/firewall")
    }
}

/// A new route admits only the host's command line, until `may` or `needs` sets its permission.
impl<Q, B, A> Route<Q, B, A> {
    pub(super) const fn get(path: &'static str) -> Self {
        Self::new(Method::Get, path, Audit::Nothing)
    }

    /// A `POST` route. As with `PUT`, `PATCH` and `DELETE`, it is audited by its event.
    pub(super) const fn post(path: &'static str) -> Self {
        Self::new(Method::Post, path, Audit::Event)
    }

    pub(super) const fn put(path: &'static str) -> Self {
        Self::new(Method::Put, path, Audit::Event)
    }

    pub(super) const fn patch(path: &'static str) -> Self {
        Self::new(Method::Patch, path, Audit::Event)
    }

    pub(super) const fn delete(path: &'static str) -> Self {
        Self::new(Method::Delete, path, Audit::Event)
    }

    const fn new(method: Method, path: &'static str, audit: Audit) -> Self {
        let info = RouteInfo {
            method,
            path,
            permission: Permission::UseHostShell,
            audit,
            is_by_customer: false,
            merges: false,
            names_harm: false,
            can_wait: false,
            is_paged: false,
        };
        Self {
            info,
            docs: Docs::USUAL,
            types: PhantomData,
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
        self.info.is_by_customer = true;
        self
    }

    pub(super) const fn paged(mut self) -> Self {
        self.info.is_paged = true;
        self
    }

    /// Marks a partial update, which is run again after a concurrent change.
    pub(super) const fn merges(mut self) -> Self {
        self.info.merges = true;
        self
    }

    /// Accepts `?confirm=true`, without which a change with harmful side effects is refused.
    pub(super) const fn names_harm(mut self) -> Self {
        self.info.names_harm = true;
        self
    }

    /// Accepts `?wait=`, which delays the response until the work is done.
    pub(super) const fn waits(mut self) -> Self {
        self.info.can_wait = true;
        self
    }

    pub(super) const fn needs(mut self, permission: Permission) -> Self {
        self.info.permission = permission;
        self
    }

    pub(super) const fn audited(mut self, audit: Audit) -> Self {
        self.info.audit = audit;
        self
    }
}
