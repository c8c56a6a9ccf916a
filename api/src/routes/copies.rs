//! Routes for snapshots, backups, their repositories, and the schedules that make them.

pub(super) mod backups;
pub(super) mod repositories;
pub(super) mod schedules;
pub(super) mod snapshots;
