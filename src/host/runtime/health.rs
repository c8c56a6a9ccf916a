//! Whether the telephone systems work: this host's look at its servers and at the named systems
//! that it sees, its answers to other hosts, and the tasks that record alerts.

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
