//! The servers on this host: the background tasks that keep its engine service in step with the
//! log, and the transfers to and from other hosts.
//!
//! The *engine service* is the root process that runs containers and VMs. The main type is
//! `EngineHost`, this host's client for that service. The decisions are pure functions in the
//! `plan` modules of `projections`. The files here are their *shell*: they carry the decisions out,
//! and report the results to the log.

mod actions;
pub(crate) mod alone;
pub(crate) mod background_tasks;
pub(crate) mod bridges;
pub(crate) mod certificates;
mod customer_sessions;
mod foreign_machines;
pub(crate) mod host;
mod images;
mod inbound;
pub(crate) mod isolation;
mod leaving;
pub(crate) mod manifests;
mod migration;
pub(crate) mod points;
mod reach;
pub(crate) mod reconciler;
mod remotes;
mod repositories;
pub(crate) mod routing;
mod sessions;
pub(crate) mod sip_reports;
pub(crate) mod sites;
mod standbys;
pub(crate) mod state_backup;
pub(crate) mod test_calls;
mod updates;
pub(crate) mod watch;
