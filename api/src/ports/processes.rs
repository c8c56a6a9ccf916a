//! The processes of a host, and what confines them.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessView {
    /// The process's role, such as `sensor eth0`.
    pub name: String,
    pub id: u32,
    /// The Linux capabilities that the process has kept.
    pub capabilities: Vec<String>,
    pub seccomp: SandboxState,
    pub landlock: SandboxState,
}

/// Whether one of the kernel's sandboxes confines a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SandboxState {
    InForce,
    /// The kernel lacks this sandbox.
    Unavailable,
    /// The process could not do its work in this sandbox.
    Unused,
}
