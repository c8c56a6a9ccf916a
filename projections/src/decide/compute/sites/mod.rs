//! Other clusters: paired sites, and servers that come from outside. See
//! docs/internals/transfers.md.

mod failback;
pub(super) mod guards;
mod incoming;
pub(super) mod pairing;
pub(super) mod points;
mod states;
pub(super) mod takeover;
