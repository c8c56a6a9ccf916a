//! Partitions as customers: their quotas, usage, own lists, suspension and removal.

mod calls;
mod description;
pub(super) mod first_server;
pub(super) mod lifecycle;
mod limits;
pub(super) mod customer_lists;
pub(super) mod quotas;
pub(super) mod removal;
mod tasks;
mod usage;
mod volumes;
