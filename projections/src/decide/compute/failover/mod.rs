//! Leaving a host: moves, takeovers, drains, and the leases that make a takeover safe.
//!
//! A server must never be on the network twice. So a takeover waits until the old host has stopped
//! the server or its lease has ended, unless an administrator forces it. A *standby* is a host that
//! could take a server over. A lease is *waived* where it would enable no failover. A server is
//! *armed* if its gateway can renew its lease without the majority; a standby then has to *claim*
//! it on the guest network.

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
