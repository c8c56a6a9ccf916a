//! Routes for the networks of servers: addresses, ports, forwards and certificates.

pub(super) mod addresses;
pub(super) mod certificates;
pub(super) mod definition;
pub(super) mod forwards;
pub(super) mod ports;
pub(super) mod probes;
