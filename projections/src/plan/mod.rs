//! Plans: the wanted state of systems outside, for actuators to converge with.

pub mod firewall;
pub mod isolation;
pub mod lapses;
pub mod leases;
pub mod reconciler;
pub mod servers;
