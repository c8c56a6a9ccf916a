//! Snapshots, recovery points and backups, and the schedules that make them.

mod checks;
mod following;
mod left_behind;
mod outdated;
mod points;
pub(super) mod protection;
pub(super) mod rate;
pub(super) mod repositories;
pub(super) mod retention;
mod runs;
pub(super) mod schedules;
pub(super) mod slots;
pub(super) mod snapshots;
