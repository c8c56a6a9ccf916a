//! What this host measures of its machine and its servers, and the history that it keeps of each
//! server. Only the usage of each day goes into the log.
//!
//! ```text
//! engine service ─> sampler ─> rates ─> ring ─> store ─┐
//! /proc ─> machine ─> load ────────────────────────────┴─> reports ─> API, other hosts
//! ```

mod load;
mod machine;
mod rates;
pub(crate) mod reports;
pub(crate) mod ring;
pub(crate) mod sampler;
pub(crate) mod store;
pub(crate) mod usage;
