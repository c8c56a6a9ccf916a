//! The commands for networks, addresses, forwards, ports and certificates.

pub(crate) mod addresses;
pub mod certificate;
pub(crate) mod forwards;
pub mod network;
pub(crate) mod ports;
