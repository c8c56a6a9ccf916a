//! Leaving a host: moves, takeovers, drains, and the leases that make a takeover safe.

mod alone;
pub(super) mod automatic;
pub(super) mod drain;
pub(super) mod faults;
pub(super) mod forecast;
pub(super) mod gateway;
pub(super) mod last_changes;
mod leases;
mod purpose;
mod reinstalled;
pub(super) mod removal;
mod switch;
mod waiting;
