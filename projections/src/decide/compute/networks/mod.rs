//! The networks of servers: addresses, bridges, tunnels, routes, forwards and filters.
//!
//! A network is the cluster's *own* if the hosts create its bridge and act as its gateway. It
//! *spans* the hosts if servers on different hosts reach each other in it. A *hook* is the
//! provider's program that moves an address to another host. A *forward* leads ports of an outside
//! address to a server. No IP or MAC address is given to two servers, unless the provider shares
//! it.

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
