//! TODO

mod batches;
mod boot;
pub mod reconciler;
pub mod servers;
mod shared;
pub mod steps;
pub mod transfers;
