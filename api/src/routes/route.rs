//! Binds a route that `api_types::routes` declares to its handler.
//!
//! A handler takes the [`Call`], then the route's [`UrlQuery`] and [`JsonBody`] if it has them, and
//! returns a [`Reply`] of the route's answer. The query and the body are not read yet, since each
//! handler has its own order of checks.

use std::ops::Deref;

use api_types::routes::{
    self, JsonBody, NoBody, NoContent, NoQuery, Raw, Route, RouteInfo, Upload, UrlQuery, WebSocket,
};
use futures_util::future::BoxFuture;
use http::Method;
use warp::reply::Response;

use super::call::Call;
use super::respond::Reply;
use crate::error::ApiError;

/// Makes the [`Binding`] of a route and a handler. It compiles only if their types agree.
macro_rules! bind {
    ($route:expr, $handler:expr) => {
        $crate::routes::route::Binding::new($route.info, |call| {
            $crate::routes::route::start($route, $handler, call)
        })
    };
}
pub(super) use bind;

type PendingResponse = BoxFuture<'static, Result<Response, ApiError>>;

/// Marks an answer that reports a failure although its status is 200, with the code that the audit
/// log gives that failure.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unsuccessful(pub(crate) &'static str);

/// One row of the route table. It dereferences to what the route's declaration says.
#[derive(Debug)]
pub(crate) struct Binding {
    /// The declared method, in the form that requests have.
    pub(crate) method: Method,
    info: RouteInfo,
    pub(super) handler: fn(Call) -> PendingResponse,
}

impl Binding {
    pub(super) const fn new(info: RouteInfo, handler: fn(Call) -> PendingResponse) -> Self {
        let method = match info.method {
            routes::Method::Get => Method::GET,
            routes::Method::Post => Method::POST,
            routes::Method::Put => Method::PUT,
            routes::Method::Patch => Method::PATCH,
            routes::Method::Delete => Method::DELETE,
        };
        Self {
            method,
            info,
            handler,
        }
    }
}

impl Deref for Binding {
    type Target = RouteInfo;

    fn deref(&self) -> &RouteInfo {
        &self.info
    }
}

/// Starts a handler. The route only names the types, and inlining keeps its texts out of the
/// program.
#[inline(always)]
pub(super) fn start<Q, B, A, H, R>(_: Route<Q, B, A>, handler: H, call: Call) -> PendingResponse
where
    H: Handler<Q, B>,
    H::Future: Future<Output = Result<R, ApiError>> + Send + 'static,
    R: Answers<A>,
    A: 'static,
{
    let reply = handler.handle(call);
    Box::pin(futures_util::TryFutureExt::map_ok(reply, R::into_response))
}

/// A function that takes a route's query `Q` and body `B`.
pub(super) trait Handler<Q, B> {
    type Future;

    fn handle(self, call: Call) -> Self::Future;
}

/// A body for which a handler has no parameter.
pub(super) trait NotJson {}

impl NotJson for NoBody {}

impl NotJson for Upload {}

impl<B: NotJson, F, H: FnOnce(Call) -> F> Handler<NoQuery, B> for H {
    type Future = F;

    fn handle(self, call: Call) -> F {
        self(call)
    }
}

impl<Q, B: NotJson, F, H: FnOnce(Call, UrlQuery<Q>) -> F> Handler<UrlQuery<Q>, B> for H {
    type Future = F;

    fn handle(self, call: Call) -> F {
        self(call, UrlQuery::default())
    }
}

impl<B, F, H: FnOnce(Call, JsonBody<B>) -> F> Handler<NoQuery, JsonBody<B>> for H {
    type Future = F;

    fn handle(self, call: Call) -> F {
        self(call, JsonBody::default())
    }
}

impl<Q, B, F, H: FnOnce(Call, UrlQuery<Q>, JsonBody<B>) -> F> Handler<UrlQuery<Q>, JsonBody<B>>
    for H
{
    type Future = F;

    fn handle(self, call: Call) -> F {
        self(call, UrlQuery::default(), JsonBody::default())
    }
}

/// What a handler returns for a route whose answer is `A`.
pub(super) trait Answers<A>: 'static {
    fn into_response(self) -> Response;
}

impl<A: 'static> Answers<A> for Reply<A> {
    fn into_response(self) -> Response {
        self.into_raw()
    }
}

impl Answers<NoContent> for Response {
    fn into_response(self) -> Response {
        self
    }
}

impl Answers<Raw> for Response {
    fn into_response(self) -> Response {
        self
    }
}

impl Answers<WebSocket> for Response {
    fn into_response(self) -> Response {
        self
    }
}
