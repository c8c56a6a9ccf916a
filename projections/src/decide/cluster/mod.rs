//! Rules and state of the cluster itself: its hosts, how they join, its certificate authorities
//! (CAs), its licence, and the log's chapters.
//!
//! A *chapter* is a run of log entries. The leader *cuts* it and then *seals* it with a hash that
//! depends on the previous seal, and each host *witnesses* the seal by signing it. Host ids are
//! never reused.

pub(super) mod addresses;
pub(super) mod authorities;
pub mod chapters;
pub(super) mod hosts;
pub(super) mod join_tokens;
pub(super) mod license;
pub(super) mod log_time;
mod states;
