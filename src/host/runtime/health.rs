//! Monitors whether the telephone systems work. Each host polls its own servers and the named
//! systems that its sensors see, answers other hosts' requests about them, and records alerts.
//!
//! `monitor` runs the polls, and `watch` judges one server from them without any I/O. `reports`
//! serves the results. A *run* is the time from a server's start to its end. A *named system* is a
//! telephone system that is no server of the cluster. A health check reaches a server from
//! *outside*, on the route that phones take, or only from *nearby*, its own network.

pub(crate) mod alerts;
mod call_answers;
mod call_facts;
pub(crate) mod call_task;
pub(crate) mod conflicts;
pub(crate) mod handover;
pub(crate) mod monitor;
mod mounts;
mod phones;
pub(crate) mod reports;
mod toll_fraud;
mod uptime;
mod wake;
mod watch;
