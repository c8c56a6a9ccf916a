//! Plans: the wanted state of systems outside, for actuators to converge with.

pub mod duties;
pub mod firewall;
pub mod orders;
