//! The firewall of this host. The thread in `worker` brings blocks to the kernel, through the
//! privileged process in `process`. Other threads reach it with a `FirewallHandle`.
//!
//! The *plan* is what the kernel should hold according to the log. A *convergence* compares the
//! kernel with the whole plan and corrects it. A *provisional* block comes from a sensor and lasts
//! until the log has decided; it never shortens a block of the log. A block *at a system* applies
//! to one telephone system only, and *spares* the working phones behind the blocked address.
//! *Exempt* networks are never dropped, whatever the log says.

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
