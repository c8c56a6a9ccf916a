//! The networks of virtual servers: addresses, bridges and filters.

pub(super) mod addresses;
mod bridges;
mod claims;
mod definition;
mod isolation;
pub(super) mod nics;
mod offers;
