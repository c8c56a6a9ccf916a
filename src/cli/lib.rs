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
pub mod alerts;
pub mod cluster;
pub mod compute;
pub mod copies;
pub mod customers;
pub mod failover;
mod failure;
pub mod finding;
pub mod host;
pub mod mail;
pub mod networks;
pub mod output;
pub mod progress;
pub mod protection;
pub mod requests;
pub mod secret;
pub mod servers;
pub mod setup;
pub mod sites;
pub mod table;
pub mod tasks;
pub mod when;

pub use self::client::{Answer, Client, ClientError};
pub use self::failure::Failure;
pub use self::host::Host;
pub use self::output::Format;
pub use self::requests::{Received, block_on, body_or_failure};
