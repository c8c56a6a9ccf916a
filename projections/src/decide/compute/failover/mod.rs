//! Leaving a host: moves, takeovers, drains, and the leases that make a takeover safe.

pub(super) mod automatic;
pub(super) mod drain;
pub(super) mod faults;
pub(super) mod forecast;
mod leases;
pub(super) mod removal;
mod switch;
