//! Snapshots, recovery points and backups, and the schedules that make them.

mod restore_tests;
pub(super) mod defaults;
mod following;
mod left_behind;
mod older_disks;
mod on_request;
mod outdated;
mod points;
mod backup_tests;
pub(super) mod protection;
pub(super) mod rate;
mod recovery;
pub(super) mod repositories;
mod repository_checks;
pub(super) mod retention;
pub(super) mod routine;
mod runs;
pub(super) mod schedules;
pub(super) mod slots;
pub(super) mod snapshots;
mod targets;
mod concurrency;
mod upgrades;
