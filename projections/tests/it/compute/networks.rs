//! The networks of servers: addresses, bridges, routes, tunnels, ports and certificates.

mod addresses;
mod bridges;
mod certificates;
pub(super) mod encryption;
mod exposed_keys;
mod following;
mod neighbours;
mod ports;
mod probes;
pub(super) mod routing;
