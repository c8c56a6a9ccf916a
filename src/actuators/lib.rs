//! The host's effects on its machine and on the outside. An actuator makes reality match what the
//! log says; repeating an effect is harmless.
//!
//! [`firewall`] drops blocked addresses with nftables, and [`xdp`] does so earlier where it can.
//! [`fetch`] downloads files, orders certificates and sends mail.

pub mod fetch;
pub mod firewall;
pub mod geo;
pub mod resolver;
pub mod system;
pub mod text_file;
pub mod xdp;
