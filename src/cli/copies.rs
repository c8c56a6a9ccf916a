//! The commands for snapshots, replication, backups and their datasets.

pub mod backup;
pub(crate) mod datasets;
pub mod replication;
pub(crate) mod safety;
mod schedule;
pub(crate) mod snapshots;
