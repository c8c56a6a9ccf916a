//! Requests for a live move. docs/internals/engines.md has the order of events.

use log_format::event::CpuModel;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::{EpochToken, RunConfig};

/// A request to the target of a live move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum MigrationRequest {
    /// Fails with the reason if this VM could not continue in the named pool. Changes nothing.
    Check(String, Box<Hardware>),
    /// Waits for the end of a [`MigrationSession::Receive`] of this epoch or the one before, and
    /// removes the VM if it has not run here. Answered by [`crate::EngineResponse::Arrived`].
    Conclude(EpochToken),
}

/// A session of a live move. The host relays the data frames between the two sides without reading
/// them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum MigrationSession {
    /// Sends the [`Hardware`] of a running machine, as JSON in one frame.
    Describe(ServerId),
    /// Sends a running machine. Once the target may resume it, the machine stays paused here until
    /// a start in a later epoch.
    Send(EpochToken),
    /// Receives a machine, and gives it the filter and the limits of these settings.
    Receive(EpochToken, Box<RunConfig>),
}

impl MigrationSession {
    /// The VM that moves.
    pub const fn server(&self) -> ServerId {
        match self {
            Self::Describe(server)
            | Self::Send(EpochToken { server, .. })
            | Self::Receive(EpochToken { server, .. }, _) => *server,
        }
    }
}

/// The virtual hardware of a running machine, which the target must reproduce.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    /// The settings with which the VM was started. Later changes have not reached its devices.
    pub definition: RunConfig,
    /// QEMU's versioned name for the chipset, such as `pc-q35-7.2`.
    pub machine_type: String,
    /// The major and the minor version of QEMU.
    pub version: (u64, u64),
    /// Whether the processor is emulated.
    pub is_emulated: bool,
    /// The maker of the processor, such as `GenuineIntel`.
    pub vendor: String,
    /// The features of the processor that the guest may use.
    pub features: Vec<String>,
    /// The width of the processor's physical addresses. Version 0.1.0 does not report it.
    #[serde(default)]
    pub address_bits: Option<u8>,
    /// The devices that `definition` does not determine.
    #[serde(default)]
    pub devices: Devices,
    /// The size of the disk, as the guest sees it.
    pub disk_bytes: u64,
    /// The space that disk and files take in a pool.
    pub data_bytes: u64,
}

/// The devices that a VM got at its start. The default is the set that version 0.1.0 used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Devices {
    pub cpu_model: CpuModel,
    /// Whether the VM has a pointing device with absolute positions.
    pub has_tablet: bool,
    /// Whether the kernel, rather than QEMU, forwards the VM's packets.
    pub has_vhost: bool,
}
