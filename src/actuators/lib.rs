//! What the host does to the world. Actuators converge the world with the log; repeating an effect
//! is harmless.

pub mod fetch;
pub mod firewall;
pub mod geo;
pub mod resolver;
pub mod system;
pub mod text_file;
pub mod xdp;
