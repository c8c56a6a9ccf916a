//! Plans: the wanted state of systems outside, for actuators to converge with.

pub mod alone;
mod batches;
mod boot;
pub mod checks;
pub mod firewall;
pub mod fuzzing;
pub mod guard;
pub mod inbound;
pub mod isolation;
pub mod lapses;
pub mod leases;
pub mod manifests;
pub mod meter;
pub mod customers;
pub mod reconciler;
pub mod remote;
pub mod resets;
pub mod routing;
pub mod servers;
mod shared;
pub mod site_request;
pub mod stalls;
pub mod state;
pub mod watch;
