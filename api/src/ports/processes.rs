//! The processes of a host, and what confines them.

use serde::{Deserialize, Serialize};

/// A process of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessView {
    /// Its job, such as `sensor eth0`.
    pub name: String,
    /// Its process id.
    pub id: u32,
    /// The capabilities that it has kept.
    pub capabilities: Vec<String>,
    /// The filter of its system calls.
    pub seccomp: SandboxState,
    /// The rules for its files.
    pub landlock: SandboxState,
}

/// Whether one of the kernel's guards confines a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SandboxState {
    /// It does.
    InForce,
    /// The kernel lacks it.
    Unavailable,
    /// The process cannot do its job under it.
    Unused,
}
