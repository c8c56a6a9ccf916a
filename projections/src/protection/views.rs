//! Read models of the protection: blocks, lists, settings, and why an address is blocked.
//!
//! `DenylistView` has the same blocks and list entries as the decision model, plus the details that
//! users ask for. A *note* is a sensor's observation that causes no block.

pub(super) mod attack_context;
pub(crate) mod denylist;
pub(super) mod endpoints;
pub(super) mod explain;
pub(super) mod history;
pub(super) mod known_sources;
pub(super) mod lists;
mod newest;
pub(super) mod notes;
pub(super) mod order;
mod published;
pub(super) mod search;
pub(super) mod sentence;
pub(super) mod settings;
pub(super) mod stale_devices;
pub(super) mod state;
pub(super) mod summary;
pub(super) mod user_agent;
