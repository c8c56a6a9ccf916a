//! What the engines and stores of a host can do, and what they report.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{CpuModel, ListFields, Sealed};

named! {
    /// The technology that runs a server.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum EngineKind {
        /// A container.
        Lxc = "lxc",
        /// A virtual machine.
        Qemu = "qemu",
    }
}

named! {
    /// The storage technology that holds the data of a server.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum StoreKind {
        /// Subvolumes of btrfs.
        Btrfs = "btrfs",
        /// Datasets of ZFS.
        Zfs = "zfs",
        /// Disk images in a folder.
        Qcow2 = "qcow2",
        /// Images in a pool of Ceph, which several hosts share.
        Rbd = "rbd",
    }
}

impl StoreKind {
    /// The engine that runs the volumes of this kind of store. For a pool, which may be a shared
    /// one, first find the store that holds the server.
    pub const fn engine(self) -> EngineKind {
        match self {
            Self::Btrfs | Self::Zfs | Self::Rbd => EngineKind::Lxc,
            Self::Qcow2 => EngineKind::Qemu,
        }
    }

    /// The store that keeps a server in a pool of this kind, and so the format of its snapshots.
    pub const fn snapshot_store(self, engine: EngineKind) -> Self {
        match (self, engine) {
            (Self::Rbd, EngineKind::Lxc) => Self::Btrfs,
            (Self::Rbd, EngineKind::Qemu) => Self::Qcow2,
            (Self::Btrfs | Self::Zfs | Self::Qcow2, _) => self,
        }
    }
}

/// Software or setup that a host lacks, and the command that adds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingPrerequisite {
    /// What is missing, such as `LXC is not installed`.
    pub what: String,
    /// The shell command that installs or sets up the missing part.
    pub remedy: String,
}

impl fmt::Display for MissingPrerequisite {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}; run `{}`", self.what, self.remedy)
    }
}

/// The result of the virtualization check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Virtualization {
    /// The processor runs virtual machines.
    Active,
    /// The processor shows neither `vmx` nor `svm`.
    CpuFlagMissing,
    /// There is no `/dev/kvm`.
    KvmDeviceMissing,
    /// `/dev/kvm` does not open.
    KvmPermissionDenied,
    /// The named kernel module provides KVM in software, without hardware support.
    SoftwareKvm(String),
    /// A test guest that runs a single instruction failed with this `errno`.
    KvmRunFailed(i32),
    /// The processor runs virtual machines, but supports named CPU models only up to this one.
    ActiveUpTo(CpuModel),
}

impl Virtualization {
    /// Whether machines run with KVM.
    pub const fn is_active(&self) -> bool {
        matches!(self, Self::Active | Self::ActiveUpTo(_))
    }

    /// The newest named CPU model that the processor supports, if it does not support `model`.
    pub fn newest_model_below(&self, model: CpuModel) -> Option<CpuModel> {
        if let Self::ActiveUpTo(newest) = self {
            (*newest < model).then_some(*newest)
        } else {
            None
        }
    }
}

impl fmt::Display for Virtualization {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Active | Self::ActiveUpTo(_) => out.write_str("active"),
            Self::CpuFlagMissing => out.write_str("cpu_flag_missing"),
            Self::KvmDeviceMissing => out.write_str("kvm_device_missing"),
            Self::KvmPermissionDenied => out.write_str("kvm_permission_denied"),
            Self::SoftwareKvm(module) => write!(out, "software_kvm({module})"),
            Self::KvmRunFailed(number) => write!(out, "kvm_run_failed({number})"),
        }
    }
}

/// A template from which a host can create servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template {
    pub name: String,
    /// The engine that runs servers made from the template.
    pub engine: EngineKind,
    /// A one-sentence description of the template.
    pub about: String,
    /// What the host lacks to build the template; `None`: nothing.
    #[serde(rename = "lack")]
    pub missing_prerequisite: Option<MissingPrerequisite>,
}

/// A host's storage for volumes and snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    /// The pool's name, unique on its host.
    pub name: String,
    pub kind: StoreKind,
    /// The pool's folder, loop file or ZFS dataset. For `rbd` it is `FSID/POOL`, which is the same
    /// on all hosts that share the pool.
    pub location: String,
    /// The missing prerequisite that makes the pool unusable; `None`: the pool works.
    #[serde(rename = "lack")]
    pub missing_prerequisite: Option<MissingPrerequisite>,
}

/// Where a new pool is made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolSite {
    /// In the engine service's own folder, if the file system there suits the kind of store.
    Default,
    /// In a new sparse loop file of this size, in bytes.
    Loop(u64),
    /// In an empty folder, or below a dataset of ZFS.
    Existing(String),
    /// In a pool of Ceph, with its user's key. The key that decrypts it is deleted with the task.
    Ceph(Box<(CephPool, Sealed)>),
}

/// The connection settings of a Ceph pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CephPool {
    /// The addresses of the monitors, as `mon_host` has them.
    pub monitors: String,
    /// The pool's name in Ceph.
    pub pool: String,
    /// The user, without `client.`.
    pub user: String,
}

/// The capabilities of a host's engine service. Values that change all the time, such as free
/// space, are left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostCapabilities {
    /// Every engine, with what the host lacks for it.
    pub engines: Vec<(EngineKind, Option<MissingPrerequisite>)>,
    /// Every store, with what the host lacks for it.
    pub stores: Vec<(StoreKind, Option<MissingPrerequisite>)>,
    pub virtualization: Virtualization,
    /// The templates from which the host can create servers.
    pub templates: Vec<Template>,
    /// The pools, in the order of their creation.
    pub pools: Vec<Pool>,
}

/// How a server was stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Stop {
    /// Whether the server shut down within the grace period; otherwise it was killed.
    #[field(name = "graceful")]
    pub is_graceful: bool,
    /// The seconds that the server was given to shut down before being killed.
    pub grace_seconds: u32,
    /// The milliseconds from the stop signal until the server had stopped.
    pub took_millis: u64,
}

named! {
    /// The kind of a failure.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ProblemCode {
        /// The host lacks a program, a pool, a volume or a snapshot.
        Missing = "missing",
        /// An image, a password or another value is not acceptable.
        Invalid = "invalid",
        /// The request carries an outdated epoch (the counter of a server's changes of host).
        Fenced = "fenced",
        /// A pool is too full.
        NoSpace = "no_space",
        /// An engine or a store reported an error.
        EngineFailed = "engine_failed",
        /// The engine service does not answer.
        EnginesUnreachable = "engines_unreachable",
        /// The target of a transfer does not answer.
        TargetUnreachable = "target_unreachable",
        /// A transfer made no progress for too long.
        CopyTimeout = "copy_timeout",
        /// The bytes that arrived are not those that were sent.
        CorruptStream = "corrupt_stream",
        /// The host that had to do a step is inactive.
        HostInactive = "host_inactive",
    }
}

/// A failure, with a code for programs and a message for people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Problem {
    pub code: ProblemCode,
    /// What happened and how to fix it: one line without control characters.
    #[field(name = "problem")]
    pub detail: String,
}

impl Problem {
    /// Maximum characters of the detail.
    pub const MAX_DETAIL: usize = 600;

    /// Creates a problem. `detail` may hold the output of other programs, so it is reduced to one
    /// line of limited length.
    pub fn new(code: ProblemCode, detail: impl fmt::Display) -> Self {
        let detail = detail.to_string();
        let printable_chars = detail.trim().chars().map(|character| {
            if character.is_control() {
                ' '
            } else {
                character
            }
        });
        Self {
            code,
            detail: printable_chars.take(Self::MAX_DETAIL).collect(),
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.detail)
    }
}

impl std::error::Error for Problem {}
