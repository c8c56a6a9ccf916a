//! The capabilities of each host, its storage pools, and the templates of servers.

use serde::{Deserialize, Serialize};

use super::{Cause, EngineKind};
use crate::Time;
use crate::cluster::HostName;

/// A host's support for virtual servers: its engines, kinds of storage and pools.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostStorage {
    pub host: HostName,
    pub active: bool,
    /// The prerequisite that the host lacks to run a container, if any.
    pub missing: Option<Lack>,
    /// `active` if hardware-assisted virtualization works on the host; otherwise the reason why
    /// not.
    pub virtualization: Option<String>,
    /// The same without the name of a module or the number of an error.
    pub virtualization_code: Option<VirtualizationCode>,
    pub virtualization_warning: Option<String>,
    pub engines: Vec<Ability>,
    pub stores: Vec<Ability>,
    pub pools: Vec<Pool>,
    /// The names of the pools that it had before its reinstallation, and has yet to adopt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awaited_pools: Vec<String>,
    pub servers: usize,
}

/// A host's storage pool, which holds the volumes of virtual servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Pool {
    pub name: String,
    pub kind: PoolKind,
    pub location: String,
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// Whether less than 15 % of the pool are free. That ends once 20 % are.
    pub nearly_full: bool,
    pub missing: Option<Lack>,
}

/// An engine (such as lxc) or a kind of pool (such as zfs), and what a host lacks to use it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Ability {
    pub name: String,
    pub missing: Option<Lack>,
}

/// A prerequisite that a host lacks, such as a package, and how to get it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Lack {
    /// A description of the missing prerequisite.
    pub what: String,
    /// The shell command that installs or sets up the prerequisite.
    pub remedy: String,
    /// What `what` says, if that has a code.
    pub cause: Option<Cause<LackCode>>,
}

/// The templates of all hosts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TemplateList {
    pub items: Vec<Template>,
    /// The total number of items on all pages.
    pub total: usize,
    /// The index of the last log entry that this response reflects.
    pub as_of: u64,
    /// The responding host's current time, for countdowns in a client. RFC 3339 in UTC.
    pub now: Time,
    /// The prerequisite that the responding host lacks. Set only if no host can run virtual
    /// servers.
    pub missing: Option<Lack>,
}

/// An operating system template from which virtual servers are created.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Template {
    pub name: String,
    pub engine: EngineKind,
    pub about: String,
    pub missing: Option<Lack>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostPool {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<PoolKind>,
    /// Create the pool in a new loop file of this size, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loop_bytes: Option<u64>,
    /// Create the pool in this empty folder, below this ZFS dataset, or in this pool of Ceph.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// For rbd: the text of ceph.conf. Only mon_host is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ceph_config: Option<String>,
    /// For rbd: the text of a keyring. It is never shown again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ceph_keyring: Option<String>,
    /// For rbd: the user of Ceph. Defaults to the only one in the keyring.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ceph_user: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostPoolScrub {
    /// The pool's host, by name or id. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostPoolReplace {
    /// The pool's host, by name or id. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The disk that goes, such as `/dev/sdb`, or `missing`.
    pub old_disk: String,
    /// An empty disk that is at least as large, such as `/dev/sdc`.
    pub new_disk: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchPool {
    /// The pool's host, by name or id. Defaults to the host that handles the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The new size of the pool's loop file, in bytes.
    pub loop_bytes: u64,
}

words! {
    /// How a pool stores its volumes.
    PoolKind { Btrfs = "btrfs", Zfs = "zfs", Qcow2 = "qcow2", Rbd = "rbd" }
}

words! {
    /// What a host lacks.
    LackCode {
        PoolClosed = "pool_closed",
        NoService = "no_service",
        ServiceSilent = "service_silent",
        NoPool = "no_pool",
        NotInstalled = "not_installed",
        NoBtrfsTools = "no_btrfs_tools",
        ZfsOff = "zfs_off",
        NoZfsModule = "no_zfs_module",
    }
}

words! {
    /// Whether hardware-assisted virtualization works on a host, or why not.
    VirtualizationCode {
        Active = "active",
        CpuFlagMissing = "cpu_flag_missing",
        KvmDeviceMissing = "kvm_device_missing",
        KvmPermissionDenied = "kvm_permission_denied",
        SoftwareKvm = "software_kvm",
        KvmRunFailed = "kvm_run_failed",
    }
}
