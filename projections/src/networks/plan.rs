//! TODO

pub mod guard;
pub mod routing;
