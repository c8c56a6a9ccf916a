//! State derived from the log: decision models ([`decide`]), read models ([`read`]) and plans
//! ([`plan`]).
//!
//! It is pure: it deliberately knows no clock, randomness, file, network or thread, and nothing of
//! consensus, sensors or HTTP. Time is an argument, and identities come with the command.
//!
//! Entry types: [`decide::Model`] with [`decide::decide`], which only the leader calls;
//! [`read::ReadModels`], from which every host answers queries; [`plan::firewall::FirewallPlan`],
//! the wanted state of the kernel; [`feeds`], blocklists of other publishers;
//! [`lists`], the reader of their files and of imports;
//! [`backtest::Backtest`], the effect of other settings; [`saved`] states and
//! [`projection::Checkpoint`]s, so that a start folds only the latest entries.
//!
//! Invariants, each with a test in `tests/`:
//! - `evolve` is total, infallible and sees no clock; the same log gives the same
//!   [`read::state_hash`] on every host;
//! - `decide` changes nothing, and emits only events that `evolve` and the log's codec accept;
//! - an address that is never blocked is in no plan's blocked sets, whatever the order of commands;
//! - unproven evidence never leads to a permanent denial;
//! - a log without its erased attack data folds to the same state as the whole log;
//! - a restored checkpoint equals the saved state, and damaged bytes are refused;
//! - a command takes effect once, however often it is submitted.

pub(crate) mod limits;
pub(crate) mod wording;
mod action;
mod address;
mod alert_kinds;
pub mod alerts;
pub mod audit;
pub mod backtest;
mod block_table;
pub mod cluster_view;
pub mod copies;
mod countries;
pub mod customers;
pub mod decide;
mod digest;
mod erasure;
pub mod failover;
pub mod feeds;
pub mod host_status;
pub mod incidents;
pub mod inventory;
pub mod license;
pub mod lists;
pub mod mail_secret;
pub mod mail_text;
mod moment;
mod network_list;
pub mod networks;
pub mod plan;
pub mod projection;
mod ranked;
pub mod read;
pub mod readiness;
mod samples;
pub mod saved;
pub mod servers;
pub mod sites;
pub mod spans;
pub mod subjects;
pub mod tasks;
pub mod times;
pub mod url;

pub use address::{NeverBlocked, canonical, canonical_network};
pub use countries::{invalid_country_message, parse_country};
pub use read::state_hash;
