//! All subjects together: the commands, the decision on them, and the fold of the log.
//!
//! ```text
//! Command ──decide──> events ──> the log ──fold──┬─> Model       for the next decision
//!                                                └─> ReadModels  for queries
//! ```
//!
//! [`Model`] and [`ReadModels`] each hold a [`Compute`], the state of the subjects from `inventory`
//! to `tasks`. Rules that span subjects are here too: a host's membership, the leader's check of
//! rights, and the messages that a decision causes.
//!
//! [`saved`] states and [`projection::Checkpoint`]s let a start fold only the latest entries.
//! [`backup`] selects the events from which a lost cluster is recovered, and [`backtest`] shows the
//! effect of other settings.

pub mod backtest;
pub mod backup;
mod command;
mod compute;
mod decide;
mod dedupe;
mod edits;
mod fold;
pub mod fuzzing;
mod host_addresses;
mod membership;
mod messages;
pub mod projection;
mod protection_queries;
mod rights;
pub mod saved;
mod state;
mod together;
mod views;

pub use command::{Command, CommandBody, CommandPriority, Part};
pub use compute::command::probed::{AddressClaim, Probed};
pub use compute::command::remote::{RemoteCommand, RemoteReport, Trusted};
pub use compute::command::{ComputeCommand, Retired};
pub use compute::state::Compute;
pub use decide::{Decision, decide, decide_at};
pub use dedupe::{MAX_ORIGINS, MAX_REMEMBERED, REMEMBERED_FOR};
pub use fold::{ModelFold, ViewFold};
pub use state::{Model, Overflows};
pub use views::{ReadModels, state_hash};
