//! The HTTP API under `/api/v1`, its live stream, and the console's files.
//!
//! It knows nothing of consensus, sensors, stores or the kernel: it reads through [`ports::Reads`]
//! and submits commands through [`ports::Submit`]. Entry type: [`HttpServer`].
//!
//! Invariants:
//! - it stores nothing but login sessions, in memory;
//! - every route stands in one table with the permission that it needs;
//! - the console is a client of the public API and nothing more;
//! - everything that an unauthenticated client can hold open is bounded ([`Limits`]).
//!
//! Tests: beside the code, and in `src/tests/` over real connections.

mod app;
pub mod audit;
mod audit_queue;
mod auth;
mod authorize;
mod connections;
mod console;
mod credentials;
mod dto;
mod entity_tag;
mod error;
mod http_server;
pub mod incidents;
mod limits;
mod list_file;
mod metrics;
pub mod offline;
#[cfg(test)]
mod openapi;
pub mod packages;
mod pages;
pub mod ports;
mod rate_limit;
mod request;
mod routes;
mod searches;
mod sign_in_reporter;
mod sign_ins;
mod spare_slot;
mod stall;
mod streams;
#[cfg(test)]
mod tests;
mod tls;
mod visibility;
mod write;

use api_types::csv;
pub use app::Config;
pub use auth::{LocalToken, NotALocalToken};
pub use connections::{OwnerSlot, OwnerSlots};
pub use console::{ConsoleFile, ConsoleFiles};
pub use dto::compute::escape_for_display;
pub use dto::entry::entry;
pub use http_server::{
    CertificateSetter, HttpServer, SessionSources, StartError, is_serving_a_connection,
};
pub use limits::Limits;
pub use sign_in_reporter::SignInReporter;
pub use tls::{Transport, TransportError};
