//! Secrets of users. The log has each one encrypted under a key of its own, and the hosts that may
//! vote keep those keys beside the log. See docs/internals/secrets.md.

mod cipher;
mod exchange;
mod store;
pub(crate) mod upkeep;
pub(crate) mod vault;
