//! Every route of the HTTP API, declared once, with one file for each subject.
//!
//! ```text
//! /// Adds a role.
//! pub const ADD_ROLE: Route<NoQuery, JsonBody<PostRole>, Written> = Route::post("/roles")
//!     .may(Privilege::RoleEdit)
//!     .answers(201, "Done.");
//! ```
//!
//! The server binds a declaration to its handler, and `make openapi` writes the OpenAPI document
//! from [`all`]. There the doc comment is the summary, the constant's name is the operation's id,
//! and the fields of the query's struct are the parameters.

/// Declares routes, and lists them as `ROUTES` with their names and doc comments.
macro_rules! routes {
    ($($(#[doc = $summary:literal])+ pub const $name:ident: $type:ty = $route:expr;)+) => {
        $($(#[doc = $summary])+ pub const $name: $type = $route;)+

        pub(super) const ROUTES: &[super::Declaration] =
            &[$(super::Declaration::new(stringify!($name), concat!($($summary),+), $name)),+];
    };
}

mod declaration;
mod docs;
mod route;

mod access;
mod alerts;
mod audit;
mod cluster;
mod copies;
mod customers;
mod failover;
mod mail;
mod networks;
mod protection;
mod servers;
mod sites;
mod tasks;

use serde::Deserialize;

pub use self::access::*;
pub use self::alerts::*;
pub use self::audit::*;
pub use self::cluster::*;
pub use self::copies::*;
pub use self::customers::*;
pub use self::declaration::*;
pub use self::docs::*;
pub use self::failover::*;
pub use self::mail::*;
pub use self::networks::*;
pub use self::protection::*;
pub use self::route::*;
pub use self::servers::*;
pub use self::sites::*;
pub use self::tasks::*;

/// What every route's path begins with.
pub const PREFIX: &str = "/api/v1";

/// Every route of the API.
pub fn all() -> impl Iterator<Item = &'static Declaration> {
    let subjects = [
        access::ROUTES,
        audit::ROUTES,
        cluster::ROUTES,
        alerts::ROUTES,
        mail::ROUTES,
        protection::ROUTES,
        customers::ROUTES,
        servers::ROUTES,
        tasks::ROUTES,
        networks::ROUTES,
        copies::ROUTES,
        failover::ROUTES,
        sites::ROUTES,
    ];
    subjects.into_iter().flatten()
}

/// The query of a list that has pages and no filter.
#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PageQuery {
    pub page: Option<usize>,
    pub per: Option<usize>,
}
