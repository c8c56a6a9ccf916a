//! Snapshots, recovery points and backups, and the schedules that make them.
//!
//! A schedule (a *job* in the manual) starts a *run* at each of its times, called *slots*. The run
//! copies each selected server, in a task or as a *routine copy* without one. Every snapshot is
//! listed as a `RecoveryPoint`, whose purpose says why it is kept. A *base* is the snapshot that
//! the source keeps so that the next copy can be incremental. *Data left behind* is a snapshot of a
//! volume on a server's former host, which stays for a person to examine.

mod backup_tests;
mod concurrency;
pub(super) mod defaults;
mod following;
mod left_behind;
mod older_disks;
mod on_request;
mod outdated;
mod points;
pub(super) mod protection;
pub(super) mod rate;
mod recovery;
pub(super) mod repositories;
mod repository_checks;
mod restore_tests;
pub(super) mod retention;
pub(super) mod routine;
mod runs;
pub(super) mod schedules;
pub(super) mod slots;
pub(super) mod snapshots;
mod targets;
mod upgrades;
