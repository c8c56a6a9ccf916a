//! The requests that create, change, stop and clone a virtual server.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    AddressFilter, BackupExclusion, EngineKind, Firmware, OwnFailover, RuleMode, Trunks,
    given_or_null, is_false,
};

with_options! {
    /// The options that a server gets when it is created, and that can be changed afterwards.
    #[derive(Debug, Clone, Default, PartialEq, Serialize)]
    pub struct ServerOptions {
        #[serde(skip_serializing_if = "Option::is_none")]
        pub memory_bytes: Option<u64>,
        /// The CPU limit as a number of processors, from 0.01; a whole number for qemu. 0 means no
        /// limit. A change applies to a container at once, and to a virtual machine at its next
        /// start.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub cpus: Option<f64>,
        /// The most that a container's files may take; 0 means as much as its pool can spare. For a
        /// virtual machine, the size to which its disk grows at its next start.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub disk_bytes: Option<u64>,
        /// The most processes and threads of a container. 0 means the default, 4096.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub processes: Option<u32>,
        /// The swap that a container may use. Null means the default, half of its memory.
        #[serde(
            default,
            deserialize_with = "given_or_null",
            skip_serializing_if = "Option::is_none"
        )]
        pub swap_bytes: Option<Option<u64>>,
        /// The most megabytes a second that the server reads, and that it writes. 0 means no limit.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub io_mbps: Option<u32>,
        /// The most megabits a second that each card sends, and that it receives. 0 means no limit.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub bandwidth_mbps: Option<u32>,
        /// What happens to packets that the server sends with an address that is not its own. A new
        /// server has on.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub address_filter: Option<AddressFilter>,
        /// All further IP addresses, ranges and MAC addresses with which the server may send.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub allowed_addresses: Option<Vec<String>>,
        /// How the host checks the service: auto (with OPTIONS, once the server has spoken SIP),
        /// off, sip, sip:PORT, or command:LINE, which needs the privilege vps.enter.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub check: Option<String>,
        /// Whether the server is restarted when it stays silent, three times a day at most.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub restart_when_silent: Option<bool>,
        /// The server's place in a failover, a drain and a boot of its host, 0 to 1000: a higher
        /// one comes first. Only the provider may raise it.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub priority: Option<u32>,
        /// How often the server is copied to another host: a time such as 5m, off, or default. This
        /// member and the next four need the privilege replication.edit.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub copy_every: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub failover: Option<OwnFailover>,
        /// Where the server is backed up every day: the name of a dataset, off, or default.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub backup: Option<String>,
        /// All servers with which it is to share no host, by name or id.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub apart_from: Option<Vec<String>>,
        /// All servers with which it is to share a host, by name or id.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub together_with: Option<Vec<String>>,
        /// How a virtual machine boots from its next start on. A new one has bios.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub firmware: Option<Firmware>,
        /// The processor that a virtual machine sees from its next start on: host, x86-64-v2,
        /// x86-64-v3 or qemu64.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub cpu_model: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub grace_seconds: Option<u32>,
        /// A container's time zone, such as Europe/Berlin. A new one has that of its first host. An
        /// empty text leaves the zone to the guest.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub time_zone: Option<String>,
    }

    #[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    #[serde(rename = "PostVps", deny_unknown_fields)]
    pub struct PostServer {
        /// The server's name: up to 31 characters of a-z, 0-9 and hyphens.
        pub name: String,
        /// The name of the template to create the server from. Defaults to busybox.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub template: Option<String>,
        /// The name of an added image. With storage.edit also a path on the server's host, with
        /// :TAG if it holds several images, or docker://… .
        #[serde(skip_serializing_if = "Option::is_none")]
        pub image: Option<String>,
        /// The name of an added ISO, for a virtual machine with an empty disk of disk_bytes. With
        /// storage.edit also a path on the server's host that ends in .iso.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub iso: Option<String>,
        /// The root password, 8 to 256 bytes. A container from an image needs this or an SSH key.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub root_password: Option<String>,
        /// Public keys with which root may sign in, each one line of authorized_keys.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub ssh_keys: Vec<String>,
        /// Variables of the container's first process, each as NAME=value.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub env: Vec<String>,
        /// What cloud-init gets in a virtual machine, such as a text that begins with
        /// #cloud-config.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        pub user_data: String,
        #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
        pub customer: Option<String>,
        /// The host that runs the server, by name or id, or auto for the one that spreads servers
        /// best. Defaults to the host that handles the request while that has memory and room to
        /// spare, and else to the host with the most.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub host: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub pool: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub engine: Option<EngineKind>,
        #[serde(default, skip_serializing_if = "is_false")]
        pub allow_emulation: bool,
        /// The name of the server's network. May be omitted if there is only one network.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub network: Option<String>,
        /// The server's IP address. Defaults to the network's next free address.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub address: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub mac: Option<String>,
        /// Whether to start the server once it is created. Defaults to true.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub start: Option<bool>,
    }

    #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    #[serde(rename = "PatchVps", deny_unknown_fields)]
    pub struct PatchServer {
        #[serde(skip_serializing_if = "Option::is_none")]
        pub name: Option<String>,
        /// The partition that gets the server, with its snapshots and backups. Only for the
        /// provider.
        #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
        pub customer: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub exclude_from_backup: Option<BackupExclusion>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub protection: Option<ServerProtection>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub trunks: Option<Trunks>,
        /// A country code such as DE. An empty text takes the customer's, a learned one, or the
        /// cluster's.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub home_country: Option<String>,
        /// The countries whose ordinary numbers count as those at home.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub always_call: Option<Vec<String>>,
        /// What the server puts before the numbers that it sends to its carriers, such as 002345.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub trunk_prefixes: Option<Vec<String>>,
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsProtection", deny_unknown_fields)]
pub struct ServerProtection {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<String, RuleMode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bad_registrations_per_minute: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PutVpsMac", deny_unknown_fields)]
pub struct PutServerMac {
    pub mac: String,
    /// Whether to change the MAC address of a running container at once, not at its next start.
    #[serde(default, skip_serializing_if = "is_false")]
    pub live: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsStop", deny_unknown_fields)]
pub struct PostServerStop {
    /// Seconds to wait before the server is killed, 0 to 600. Defaults to the server's own setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u32>,
    /// Whether the server stops only at a moment without a call, or at the deadline.
    #[serde(default, skip_serializing_if = "is_false")]
    pub when_idle: bool,
    /// With when_idle: the longest wait in seconds, up to 86400. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsClone", deny_unknown_fields)]
pub struct PostServerClone {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mac: Option<String>,
    /// The name of a replication job to add the clone to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicate: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclude_from_backup: Option<BackupExclusion>,
    /// Whether the clone starts once it is made. Defaults to true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<bool>,
    /// Whether it may use its trunks although its original exists. If not, it begins no SIP with
    /// others than its own phones until `trunks` is set to `on`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub with_trunks: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsAddress", deny_unknown_fields)]
pub struct PostServerAddress {
    /// The network's name. Defaults to the network of `address`, or else of the primary address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// The IP address to add. Defaults to the network's next free address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The MAC address, if the new IP address needs a new network card.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mac: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PutVpsAddress", deny_unknown_fields)]
pub struct PutServerAddress {
    /// The network's name. Defaults to the network of the new address, or else of the old address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// The new address; by default the next free one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostWhenIdle {
    /// Whether a server stops only at a moment without a call, or at the deadline.
    /// Defaults to true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_idle: Option<bool>,
    /// The longest wait in seconds, up to 86400. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PutVpsRootPassword", deny_unknown_fields)]
pub struct PutServerRootPassword {
    /// One line of 8 to 256 bytes.
    pub root_password: String,
}

/// What an upload has changed in a container.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Uploaded {
    /// The paths of the first 20 files that it has replaced.
    pub replaced: Vec<String>,
    /// The number of all such files.
    pub replaced_count: usize,
}
