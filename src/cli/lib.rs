//! The commands that call a host's API or set a host up, and the output helpers of all commands.
//!
//! Each subcommand has one file. A command reaches its host through `host::Host`, and ends with a
//! `failure::Failure`, which decides the exit code. This package knows the API only by `api-types`,
//! and nothing of a running host's code.

#![expect(
    clippy::print_stderr,
    reason = "printing is what a command line is for"
)]

#[macro_use]
pub mod print;
#[macro_use]
pub mod client;

pub mod access;
pub mod address;
pub mod alerts;
pub mod attacks;
pub mod check;

pub mod cluster;
pub mod compute;
pub mod customer;
mod endpoints;
mod failure;
pub mod feeds;
pub mod finding;
pub mod geo;
pub mod history;
pub mod host;
pub mod license;
pub mod lists;
pub mod mail;
pub mod notifications;
pub mod output;
pub mod partners;
pub mod progress;
pub mod projections;
pub mod requests;
pub mod role;
pub mod secret;
pub mod selftest;
pub mod settings;
pub mod setup;
pub mod status;
pub mod table;
pub mod token;
pub mod top;
pub mod user;
pub mod when;

pub use self::client::{Answer, Client, ClientError};
pub use self::failure::Failure;
pub use self::host::Host;
pub use self::output::Format;
pub use self::requests::{Received, block_on, body_or_failure};
