//! The firewall of this host: the thread that brings blocks to the kernel, and what others exchange
//! with it.

mod at_systems;
mod block_change;
pub(crate) mod commands;
pub(crate) mod conntrack;
pub(crate) mod counters;
pub(crate) mod enforced;
pub(crate) mod exemptions;
pub(crate) mod kernel_changes;
pub(crate) mod layout;
pub(crate) mod local_switch;
mod pairs;
pub(crate) mod process;
pub(crate) mod provisional;
pub(crate) mod rate_limit;
mod repairs;
pub(crate) mod status;
pub(crate) mod warnings;
pub(crate) mod worker;
