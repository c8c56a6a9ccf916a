//! The networks of virtual servers: addresses, bridges and filters.

pub(super) mod addresses;
mod bridges;
mod claims;
mod definition;
pub(super) mod encryption;
pub(super) mod following;
pub(super) mod forwards;
mod holders;
mod isolation;
pub(super) mod nics;
mod offers;
pub(super) mod paths;
pub(super) mod probes;
mod reach;
pub(super) mod routing;
