//! The processes of a host, and what confines them.

use serde::{Deserialize, Serialize};

words! {
    /// Whether one of the kernel's guards confines a process.
    Guard { InForce = "in_force", Unavailable = "unavailable", Unused = "unused" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Process {
    /// Its job, for example sensor eth0.
    pub name: String,
    /// Its process id.
    pub id: u32,
    /// What it has kept, for example CAP_NET_ADMIN.
    pub capabilities: Vec<String>,
    /// The filter of its system calls. unavailable: the kernel lacks it. unused: the job cannot be
    /// done under it.
    pub seccomp: Guard,
    /// The rules for its files. unavailable: the kernel lacks it. unused: the job cannot be done
    /// under it.
    pub landlock: Guard,
}
