//! What this host measures of its machine and its servers, and the history that it keeps of each
//! server. None of it is in the log.
//!
//! ```text
//! engine service ─> sampler ─> rates ─> ring ─> store ─┐
//! /proc ─> machine ─> load ────────────────────────────┴─> reports ─> API, other hosts
//! ```

pub(crate) mod handover;
mod load;
mod machine;
mod rates;
pub(crate) mod reports;
mod ring;
pub(crate) mod sampler;
mod store;
