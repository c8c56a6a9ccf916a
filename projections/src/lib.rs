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

pub mod access;
pub mod alerts;
pub mod audit;
pub mod cluster;
pub mod common;
pub mod copies;
pub mod customers;
pub mod failover;
pub mod inventory;
pub mod lists;
pub mod mail;
pub mod model;
pub mod networks;
pub mod protection;
pub mod servers;
pub mod sites;
pub mod tasks;
