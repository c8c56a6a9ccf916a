//! TODO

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
