//! Rules and state of the cluster itself: its hosts, how they join, its authorities, and the log's
//! chapters.

pub(super) mod addresses;
pub(super) mod authorities;
pub mod chapters;
pub(super) mod hosts;
pub(super) mod join_tokens;
pub(super) mod license;
pub(super) mod log_time;
mod states;
