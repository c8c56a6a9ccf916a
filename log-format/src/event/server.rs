//! Servers and their networks.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fields, HostCapabilities, ListFields, Mac, Problem, ServerSpec, Stop};
use crate::ids::{HostId, ServerId};

/// A pool of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ListFields)]
pub struct PoolRef {
    pub host: HostId,
    /// The pool's name on that host.
    pub pool: String,
}

/// The capabilities of a host's engine service have changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HostCapabilitiesReported {
    pub host: HostId,
    /// The service's capabilities; `None`: the service does not answer.
    #[serde(rename = "survey")]
    #[field(with = list_capabilities)]
    pub capabilities: Option<HostCapabilities>,
    /// The seconds for which the host keeps replicated servers running after it loses contact with
    /// the cluster's majority; 0: no limit.
    pub lease_seconds: u32,
}

fn list_capabilities(capabilities: &Option<HostCapabilities>, out: &mut Fields) {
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
}

/// A range of addresses on a bridge that has the same name on every host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
#[serde(rename = "VpsNetwork")]
pub struct ServerNetwork {
    /// The network's name, unique in the cluster and case-insensitive.
    pub name: String,
    /// The customer that owns the network.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The network's address range.
    pub range: IpNet,
    /// The name of the Linux bridge to which the servers are attached.
    pub bridge: String,
    /// The default gateway of the network's servers.
    pub gateway: IpAddr,
    /// Whether unused addresses of the range serve as decoys that expose scanners.
    #[field(name = "decoys")]
    pub has_decoys: bool,
}

impl ServerNetwork {
    /// The default bridge name for a network, cut to the 15 bytes that Linux allows.
    pub fn default_bridge(name: &str) -> String {
        format!("pal-{name:.11}").to_ascii_lowercase()
    }
}

/// A network was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkDefined {
    pub network: ServerNetwork,
}

/// A network without servers was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkRemoved {
    pub name: String,
}

/// The id, name and customer by which an event refers to a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Subject {
    #[field(last)]
    pub id: ServerId,
    /// The server's name at the time of the event.
    #[field(name = "vps")]
    pub name: String,
    /// The customer that owns the server.
    #[serde(rename = "partition")]
    #[field(skip)]
    pub customer: String,
}

/// A server was added, which reserves its name, addresses and MAC addresses. A task started in the
/// same log entry creates it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerAdded {
    #[serde(rename = "vps")]
    #[field(name = "id", last)]
    pub server: ServerId,
    pub profile: ServerSpec,
    /// The host and pool that hold the server.
    #[field(last)]
    pub place: PoolRef,
    /// Whether the server is started once it has been created.
    #[field(name = "on", last)]
    pub is_on: bool,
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

impl ListFields for ServerChanged {
    fn list_fields(&self, out: &mut Fields) {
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerPowerSet {
    pub subject: Subject,
    /// Whether the server should run.
    #[field(name = "on")]
    pub is_on: bool,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: u32,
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerObserved {
    pub subject: Subject,
    /// The state that the engine reported.
    #[field(with = list_condition)]
    pub condition: Condition,
}

fn list_condition(condition: &Condition, out: &mut Fields) {
    match condition {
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

/// A server now belongs to another host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerMoved {
    pub subject: Subject,
    /// The server's new host and pool.
    pub to: PoolRef,
    /// If the moved server got a new MAC address: the name of the server that now uses the MAC
    /// address stored in the recovery point.
    pub mac_held_by: Option<String>,
}

/// A server is gone; its name, addresses and MAC addresses are free.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerRemoved {
    pub subject: Subject,
}
