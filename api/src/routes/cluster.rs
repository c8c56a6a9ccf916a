//! Routes for the cluster and its hosts: membership, the licence, setup and each host's condition.

pub(super) mod background_tasks;
pub(super) mod hosts;
pub(super) mod license;
pub(super) mod membership;
pub(super) mod openapi;
pub(super) mod processes;
pub(super) mod projections;
pub(super) mod setup;
pub(super) mod summary;
