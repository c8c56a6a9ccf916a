//! Servers and their networks.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fields, HostCapabilities, Mac, Problem, ServerSpec, Stop};
use crate::ids::{HostId, ServerId};

/// A pool of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PoolRef {
    pub host: HostId,
    /// The pool's name on that host.
    pub pool: String,
}

impl PoolRef {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("host", self.host);
        out.string("pool", &self.pool);
    }
}

/// The capabilities of a host's engine service have changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostCapabilitiesReported {
    pub host: HostId,
    /// The service's capabilities; `None`: the service does not answer.
    #[serde(rename = "survey")]
    pub capabilities: Option<HostCapabilities>,
    /// The seconds for which the host keeps replicated servers running after it loses contact with
    /// the cluster's majority; 0: no limit.
    pub lease_seconds: u32,
}

impl HostCapabilitiesReported {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            host,
            capabilities,
            lease_seconds,
        } = self;
        out.word("host", host);
        out.word("answers", capabilities.is_some());
        if let Some(capabilities) = capabilities {
            let engines = capabilities
                .engines
                .iter()
                .filter(|(_, missing)| missing.is_none());
            out.list("engines", engines.map(|(engine, _)| engine.name()));
            out.strings(
                "pools",
                &capabilities
                    .pools
                    .iter()
                    .map(|pool| pool.name.clone())
                    .collect::<Vec<_>>(),
            );
            out.string("virtualization", &capabilities.virtualization.to_string());
        }
        out.word("lease_seconds", lease_seconds);
    }
}

/// A range of addresses on a bridge that has the same name on every host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "VpsNetwork")]
pub struct ServerNetwork {
    /// The network's name, unique in the cluster and case-insensitive.
    pub name: String,
    /// The customer that owns the network.
    #[serde(rename = "partition")]
    pub customer: String,
    /// The network's address range.
    pub range: IpNet,
    /// The name of the Linux bridge to which the servers are attached.
    pub bridge: String,
    /// The default gateway of the network's servers.
    pub gateway: IpAddr,
    /// Whether unused addresses of the range serve as decoys that expose scanners.
    pub has_decoys: bool,
}

impl ServerNetwork {
    /// The default bridge name for a network, cut to the 15 bytes that Linux allows.
    pub fn default_bridge(name: &str) -> String {
        format!("pal-{name:.11}").to_ascii_lowercase()
    }
}

/// A network was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkDefined {
    pub network: ServerNetwork,
}

impl NetworkDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let ServerNetwork {
            name,
            customer,
            range,
            bridge,
            gateway,
            has_decoys,
        } = &self.network;
        out.string("name", name);
        out.string("partition", customer);
        out.word("range", range);
        out.string("bridge", bridge);
        out.word("gateway", gateway);
        out.word("decoys", has_decoys);
    }
}

/// A network without servers was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkRemoved {
    pub name: String,
}

impl NetworkRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("name", &self.name);
    }
}

/// The id, name and customer by which an event refers to a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    pub id: ServerId,
    /// The server's name at the time of the event.
    pub name: String,
    /// The customer that owns the server.
    #[serde(rename = "partition")]
    pub customer: String,
}

impl Subject {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("vps", &self.name);
        out.word("id", self.id);
    }
}

/// A server was added, which reserves its name, addresses and MAC addresses. A task started in the
/// same log entry creates it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerAdded {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub profile: ServerSpec,
    /// The host and pool that hold the server.
    pub place: PoolRef,
    /// Whether the server is started once it has been created.
    pub is_on: bool,
}

impl ServerAdded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            server,
            profile,
            place,
            is_on,
        } = self;
        profile.list_fields(out);
        out.word("id", server);
        place.list_fields(out);
        out.word("on", is_on);
    }
}

/// The settings of a server changed. Memory and MAC address apply at its next start; a container
/// gets addresses and options at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerChanged {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The new settings.
    pub after: ServerSpec,
    /// The previous settings.
    pub before: ServerSpec,
    /// Whether the MAC address is changed at once, while the server runs.
    pub is_live: bool,
}

impl ServerChanged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            server,
            after,
            before,
            is_live,
        } = self;
        after.list_fields_aligned_with(before, out);
        out.word("state", "before");
        before.list_fields_aligned_with(after, out);
        out.word("id", server);
        out.word("live", is_live);
    }
}

/// A start or a stop of a server was requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerPowerSet {
    pub subject: Subject,
    /// Whether the server should run.
    pub is_on: bool,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: u32,
}

impl ServerPowerSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            subject,
            is_on,
            grace_seconds,
        } = self;
        subject.list_fields(out);
        out.word("on", is_on);
        out.word("grace_seconds", grace_seconds);
    }
}

/// The state of a server, as its engine reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// The server runs, with this MAC address if it has one.
    Running(Option<Mac>),
    /// The server is stopped. The value says how it was stopped; `None` if no request stopped it.
    Stopped(Option<Stop>),
    /// The last request to the engine failed.
    Failed(Problem),
}

/// A host reports the condition of its server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerObserved {
    pub subject: Subject,
    /// The state that the engine reported.
    pub condition: Condition,
}

impl ServerObserved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        match &self.condition {
            Condition::Running(mac) => {
                out.word("condition", "running");
                out.list("mac", mac.iter());
            }
            Condition::Stopped(stop) => {
                out.word("condition", "stopped");
                if let Some(stop) = stop {
                    stop.list_fields(out);
                }
            }
            Condition::Failed(problem) => {
                out.word("condition", "failed");
                problem.list_fields(out);
            }
        }
    }
}

/// A server now belongs to another host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerMoved {
    pub subject: Subject,
    /// The server's new host and pool.
    pub to: PoolRef,
    /// If the moved server got a new MAC address: the name of the server that now uses the MAC
    /// address stored in the recovery point.
    pub mac_held_by: Option<String>,
}

impl ServerMoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            subject,
            to,
            mac_held_by,
        } = self;
        subject.list_fields(out);
        to.list_fields(out);
        if let Some(holder) = mac_held_by {
            out.string("mac_held_by", holder);
        }
    }
}

/// A server is gone; its name, addresses and MAC addresses are free.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRemoved {
    pub subject: Subject,
}

impl ServerRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
    }
}
