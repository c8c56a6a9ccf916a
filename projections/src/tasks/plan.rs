//! What a host does next, so that its servers match the log and its tasks advance.
//!
//! [`servers`] and [`steps`] derive actions from the state, and [`reconciler`] says which of them
//! run. The caller does the IO and supplies the time.

mod batches;
mod boot;
pub mod reconciler;
pub mod servers;
mod shared;
pub mod steps;
pub mod transfers;
