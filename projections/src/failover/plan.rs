//! TODO

pub mod alone;
pub mod effects;
pub mod lapses;
pub mod leases;
pub mod stalls;
pub mod watch;
