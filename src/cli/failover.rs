//! The commands that move servers, take them over, and report on failures.

pub mod balance;
pub mod drain;
pub(crate) mod leases;
pub(crate) mod move_warnings;
pub mod outages;
pub mod readiness;
pub(crate) mod switch;
mod whole_host;
