//! Virtual servers and their networks.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Fields, HostCapabilities, Mac, Problem, Stop, VpsSpec};
use crate::ids::{HostId, VpsId};

/// A pool of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PoolRef {
    /// The host.
    pub host: HostId,
    /// The pool.
    pub pool: String,
}

impl PoolRef {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("host", self.host);
        out.string("pool", &self.pool);
    }
}

/// A host's engine service can do something else than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSurveyed {
    /// The host.
    pub host: HostId,
    /// `None`: the service does not answer.
    pub survey: Option<HostCapabilities>,
    /// How long its replicated servers run on without a majority; 0: without an end.
    pub lease_seconds: u32,
}

impl HostSurveyed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { host, survey, lease_seconds } = self;
        out.word("host", host);
        out.word("answers", survey.is_some());
        if let Some(survey) = survey {
            let engines = survey.engines.iter().filter(|(_, lack)| lack.is_none());
            out.list("engines", engines.map(|(engine, _)| engine.name()));
            out.strings("pools", &survey.pools.iter().map(|pool| pool.name.clone()).collect::<Vec<_>>());
            out.string("virtualization", &survey.virtualization.to_string());
        }
        out.word("lease_seconds", lease_seconds);
    }
}

/// A range of addresses on a bridge that has the same name on every host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsNetwork {
    /// Unique in the cluster; capitals and small letters count as the same.
    pub name: String,
    /// The partition that owns it.
    pub partition: String,
    /// Its addresses.
    pub range: IpNet,
    /// The bridge.
    pub bridge: String,
    /// The default route of its servers.
    pub gateway: IpAddr,
    /// Whether the addresses that no server has are decoys.
    pub has_decoys: bool,
}

impl VpsNetwork {
    /// The bridge of a network for which none is named. The name of a device has 15 bytes.
    pub fn default_bridge(name: &str) -> String {
        format!("pal-{name:.11}").to_ascii_lowercase()
    }
}

/// A network was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkDefined {
    /// The network from now on.
    pub network: VpsNetwork,
}

impl NetworkDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let VpsNetwork { name, partition, range, bridge, gateway, has_decoys } = &self.network;
        out.string("name", name);
        out.string("partition", partition);
        out.word("range", range);
        out.string("bridge", bridge);
        out.word("gateway", gateway);
        out.word("decoys", has_decoys);
    }
}

/// A network without servers was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkRemoved {
    /// Its name.
    pub name: String,
}

impl NetworkRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("name", &self.name);
    }
}

/// A virtual server as an event names it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// Its identity.
    pub id: VpsId,
    /// Its name at that time.
    pub name: String,
    /// Its partition.
    pub partition: String,
}

impl Subject {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("vps", &self.name);
        out.word("id", self.id);
    }
}

/// A virtual server holds its name, addresses and MAC addresses. The job in the same entry
/// makes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsAdded {
    /// Its identity.
    pub vps: VpsId,
    /// Its settings.
    pub profile: VpsSpec,
    /// Where it lives.
    pub place: PoolRef,
    /// Whether it runs once it is made.
    pub is_on: bool,
}

impl VpsAdded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { vps, profile, place, is_on } = self;
        profile.list_fields(out);
        out.word("id", vps);
        place.list_fields(out);
        out.word("on", is_on);
    }
}

/// The settings of a virtual server changed. Memory and MAC address apply at its next start; a
/// container gets addresses and options at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsChanged {
    /// The virtual server.
    pub vps: VpsId,
    /// From now on.
    pub after: VpsSpec,
    /// Until now.
    pub before: VpsSpec,
    /// Whether the MAC address applies at once.
    pub is_live: bool,
}

impl VpsChanged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { vps, after, before, is_live } = self;
        after.list_fields_beside(before, out);
        out.word("state", "before");
        before.list_fields_beside(after, out);
        out.word("id", vps);
        out.word("live", is_live);
    }
}

/// A virtual server is to run, or to stand still.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsPowerSet {
    /// The virtual server.
    pub subject: Subject,
    /// Whether it is to run.
    pub is_on: bool,
    /// The grace period of this stop.
    pub grace_seconds: u32,
}

impl VpsPowerSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { subject, is_on, grace_seconds } = self;
        subject.list_fields(out);
        out.word("on", is_on);
        out.word("grace_seconds", grace_seconds);
    }
}

/// What an engine shows of a virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// It runs, with this MAC address.
    Running(Option<Mac>),
    /// It stands still; `None`: no order stopped it.
    Stopped(Option<Stop>),
    /// The last order failed.
    Failed(Problem),
}

/// A host reports the condition of its virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsObserved {
    /// The virtual server.
    pub subject: Subject,
    /// Its condition.
    pub condition: Condition,
}

impl VpsObserved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        match &self.condition {
            Condition::Running(mac) => {
                out.word("condition", "running");
                out.list("mac", mac.iter());
            }
            Condition::Stopped(stop) => {
                out.word("condition", "stopped");
                stop.iter().for_each(|stop| stop.list_fields(out));
            }
            Condition::Failed(problem) => {
                out.word("condition", "failed");
                problem.list_fields(out);
            }
        }
    }
}

/// A virtual server lives on another host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsMoved {
    /// The virtual server.
    pub subject: Subject,
    /// From now on.
    pub to: PoolRef,
    /// The server that has the MAC address of its recovery point, so that it got another one.
    pub mac_held_by: Option<String>,
}

impl VpsMoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { subject, to, mac_held_by } = self;
        subject.list_fields(out);
        to.list_fields(out);
        mac_held_by.iter().for_each(|holder| out.string("mac_held_by", holder));
    }
}

/// A virtual server is gone; its name, addresses and MAC addresses are free.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsRemoved {
    /// The virtual server.
    pub subject: Subject,
}

impl VpsRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
    }
}
