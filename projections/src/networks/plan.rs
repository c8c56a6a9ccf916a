//! What a host sets up for the networks of its servers: routing, and the guard against guests.

pub mod guard;
pub mod routing;
