//! What the engines and stores of a host can do, and what they report.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Fields;
use super::named::named;

named! {
    /// What runs a virtual server.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum EngineKind {
        /// A container.
        Lxc = "lxc",
        /// A virtual machine.
        Qemu = "qemu",
    }
}

named! {
    /// What keeps the bytes of a virtual server.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum StoreKind {
        /// Subvolumes of btrfs.
        Btrfs = "btrfs",
        /// Datasets of ZFS.
        Zfs = "zfs",
        /// Disk images in a folder.
        Qcow2 = "qcow2",
    }
}

impl StoreKind {
    /// The engine that runs its volumes.
    pub const fn engine(self) -> EngineKind {
        match self {
            Self::Btrfs | Self::Zfs => EngineKind::Lxc,
            Self::Qcow2 => EngineKind::Qemu,
        }
    }
}

/// Something that a host lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingPrerequisite {
    /// What is missing, such as `LXC is not installed`.
    pub what: String,
    /// The command that brings it.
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
    /// This module provides KVM without the processor's help.
    SoftwareKvm(String),
    /// A guest of one instruction failed with this error number.
    KvmRunFailed(i32),
}

impl fmt::Display for Virtualization {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Active => out.write_str("active"),
            Self::CpuFlagMissing => out.write_str("cpu_flag_missing"),
            Self::KvmDeviceMissing => out.write_str("kvm_device_missing"),
            Self::KvmPermissionDenied => out.write_str("kvm_permission_denied"),
            Self::SoftwareKvm(module) => write!(out, "software_kvm({module})"),
            Self::KvmRunFailed(number) => write!(out, "kvm_run_failed({number})"),
        }
    }
}

/// A template of the catalogue, on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template {
    /// Its name.
    pub name: String,
    /// The engine that runs it.
    pub engine: EngineKind,
    /// One sentence.
    pub about: String,
    /// What the host lacks to build it.
    pub lack: Option<MissingPrerequisite>,
}

/// A host's storage for volumes and snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    /// Unique on its host.
    pub name: String,
    /// Its store.
    pub kind: StoreKind,
    /// Its folder, file or dataset.
    pub location: String,
    /// Why it cannot be used now.
    pub lack: Option<MissingPrerequisite>,
}

/// Where a new pool is made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolSite {
    /// In the folder of the engine service, if its file system suits the store.
    Default,
    /// In a new sparse file of so many bytes.
    Loop(u64),
    /// In an empty folder, or below a dataset of ZFS.
    Existing(String),
}

/// What a host's engine service can do. Nothing in it changes by itself, as free space does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostCapabilities {
    /// Every engine, with what the host lacks for it.
    pub engines: Vec<(EngineKind, Option<MissingPrerequisite>)>,
    /// Every store, with what the host lacks for it.
    pub stores: Vec<(StoreKind, Option<MissingPrerequisite>)>,
    /// The result of the virtualization check.
    pub virtualization: Virtualization,
    /// The catalogue.
    pub templates: Vec<Template>,
    /// The pools, in the order of their creation.
    pub pools: Vec<Pool>,
}

/// How a virtual server was stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// Whether it ended by itself within the grace period; otherwise it was killed.
    pub is_graceful: bool,
    /// The grace period.
    pub grace_seconds: u32,
    /// From the signal to the end.
    pub took_millis: u64,
}

impl Stop {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("graceful", self.is_graceful);
        out.word("grace_seconds", self.grace_seconds);
        out.word("took_millis", self.took_millis);
    }
}

named! {
    /// The kind of a failure.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ProblemCode {
        /// The host lacks a program, a pool, a volume or a snapshot.
        Missing = "missing",
        /// An image, a password or another value is not acceptable.
        Invalid = "invalid",
        /// The order is of an earlier epoch.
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

/// A failure, for programs and for people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// Its kind.
    pub code: ProblemCode,
    /// What happened and what helps: one line without control characters.
    pub detail: String,
}

impl Problem {
    /// Maximum characters of the detail.
    pub const MAX_DETAIL: usize = 600;

    /// Makes one bounded line of the detail, which may hold the output of other programs.
    pub fn new(code: ProblemCode, detail: impl fmt::Display) -> Self {
        let detail = detail.to_string();
        let plain =
            detail.trim().chars().map(|character| if character.is_control() { ' ' } else { character });
        Self { code, detail: plain.take(Self::MAX_DETAIL).collect() }
    }

    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("code", self.code.name());
        out.string("problem", &self.detail);
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.detail)
    }
}

impl std::error::Error for Problem {}
