//! API responses that describe a virtual server, its network cards and its resource usage.

use std::collections::BTreeSet;
use std::time::Duration;

use engine_protocol::Usage;
use log_format::event::{self, Condition, VpsOption};
use projections::decide::{self, VpsState};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{
    ComputeView, FilteredPackets, HostName, Service, Time, VpsBackup, VpsEndings, VpsExposure, VpsFailover,
    VpsProblem, escape_for_display, site_of,
};

/// A virtual server (a container or a virtual machine), with its settings and its state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Vps {
    /// The server's id, which does not change when the server is renamed or moved.
    pub id: String,
    pub name: String,
    pub partition: String,
    /// The server's state. `unknown` means that its host or the host's engine service does not
    /// answer. A server whose service is checked is `starting` until its first answer.
    #[cfg_attr(test, schemars(extend("enum" = [
        "creating", "starting", "running", "not_answering", "paused", "keeps_ending", "stopping", "stopped",
        "failed", "moving", "deleting", "unknown"
    ])))]
    pub state: String,
    pub since: Time,
    #[cfg_attr(test, schemars(extend("enum" = ["running", "stopped"])))]
    pub wanted: String,
    /// Whether the server's host has reported the result of the last start, stop or change.
    pub settled: bool,
    pub problem: Option<VpsProblem>,
    /// Whether the server's engine has started it, whatever its service does.
    pub booted: bool,
    pub service: Service,
    /// How its host checks the service: auto, off, sip:PORT or command:LINE.
    pub check: String,
    pub restart_when_silent: bool,
    /// The server's place in a failover, a drain and a boot of its host: a higher one comes first.
    pub priority: u32,
    /// How a virtual machine boots: bios or uefi. Null for a container.
    pub firmware: Option<String>,
    /// The name or the path of the ISO in a virtual machine's drive.
    pub iso: Option<String>,
    /// Set while the server's host is down, its failover is automatic, and no takeover is at work.
    pub failover: Option<VpsFailover>,
    /// The site that has taken the server over. It cannot start here until its failback.
    pub taken_over_by: Option<String>,
    /// The source from which this cluster has taken the server over.
    pub from_site: Option<String>,
    pub endings: Option<VpsEndings>,
    pub host: HostName,
    pub former_host: Option<HostName>,
    pub epoch: u64,
    pub pool: String,
    #[cfg_attr(test, schemars(extend("enum" = event::EngineKind::ALL.map(event::EngineKind::name))))]
    pub engine: String,
    /// The template's name, or the image's name or path, from which the server was created.
    pub template: String,
    pub memory_bytes: u64,
    /// The server's CPU limit, as a number of processors. Null means no limit.
    pub cpus: Option<f64>,
    /// The most that a container's files may take. Null: as much as its pool can spare.
    pub disk_bytes: Option<u64>,
    /// The most processes and threads of a container. Null for a virtual machine.
    pub processes: Option<u32>,
    /// The swap that a container may use. Null for a virtual machine.
    pub swap_bytes: Option<u64>,
    /// The most megabytes a second that the server reads, and that it writes. Null: no limit.
    pub io_mbps: Option<u32>,
    /// The most megabits a second that each card sends, and that it receives. Null: no limit.
    pub bandwidth_mbps: Option<u32>,
    /// What happens to packets that the server sends with an address that is not its own.
    #[cfg_attr(test, schemars(extend("enum" = event::AddressFilter::ALL.map(event::AddressFilter::name))))]
    pub address_filter: String,
    /// The further IP addresses, ranges and MAC addresses with which the server may send.
    pub allowed_addresses: Vec<String>,
    pub filtered: Vec<FilteredPackets>,
    /// The time zone that a container gets at each start. Null: the guest has its own.
    pub time_zone: Option<String>,
    pub allow_emulation: bool,
    pub grace_seconds: u32,
    /// The name of the network that contains the server's primary address.
    pub network: Option<String>,
    /// The primary IP address: the first address of the first network card.
    pub address: Option<String>,
    /// The configured MAC address of the first network card.
    pub mac: Option<String>,
    pub nics: Vec<VpsNic>,
    /// The MAC address that the running server uses. If `mac` differs, it applies at the next
    /// start.
    pub running_mac: Option<String>,
    pub last_stop: Option<VpsStop>,
    /// The protection rules whose mode for this server overrides the cluster's, by rule name.
    #[cfg_attr(test, schemars(extend(
        "additionalProperties" = { "type": "string", "enum": event::RuleMode::ALL.map(event::RuleMode::name) }
    )))]
    pub rules: Map<String, Value>,
    pub bad_registrations_per_minute: Option<u32>,
    #[cfg_attr(test, schemars(extend(
        "enum" = event::BackupExclusion::ALL.map(event::BackupExclusion::name)
    )))]
    pub exclude_from_backup: String,
    pub replication_jobs: Vec<String>,
    pub backup_jobs: Vec<String>,
    pub recovery: Option<VpsRecovery>,
    pub backup: Option<VpsBackup>,
    /// Set if the server is not fully covered by replication or backups.
    pub exposure: Option<VpsExposure>,
    pub drilled_at: Option<Time>,
    /// The id of the newest running task on this server.
    pub task: Option<String>,
    pub created_at: Time,
}

/// A network card of a virtual server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsNic {
    /// The interface name inside a container, such as eth0.
    pub name: String,
    pub mac: String,
    pub bridge: Option<String>,
    pub addresses: Vec<VpsAddress>,
}

/// An address of a virtual server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsAddress {
    pub network: String,
    pub address: String,
}

/// How a virtual server has stopped.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsStop {
    /// Whether the server shut down within its grace period, without being killed.
    pub graceful: bool,
    pub grace_seconds: u32,
    pub took_ms: u64,
}

/// The age of a server's newest recovery point, and the highest acceptable age.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsRecovery {
    /// When the newest recovery point on another host was taken.
    pub taken_at: Option<Time>,
    /// The host that stores the server's newest recovery point.
    pub host: Option<HostName>,
    /// The site that stores it, if the server is replicated to no host of this cluster.
    pub site: Option<String>,
    /// The sites that get the server's next copies.
    pub copied_to_sites: Vec<String>,
    /// The hosts that get the server's next copies. After a move they may differ from the targets
    /// of its jobs.
    pub copied_to: Vec<HostName>,
    /// The age of the newest recovery point on another host.
    pub age_seconds: Option<u64>,
    /// The age above which the recovery point is late: two replication intervals plus a margin of
    /// up to an hour.
    pub goal_seconds: Option<u64>,
    pub late: bool,
}

/// A virtual server with its current storage, memory and CPU usage, as its host reports them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsWithUsage {
    #[serde(flatten)]
    pub vps: Vps,
    pub storage: VpsStorage,
    pub load: Option<VpsLoad>,
}

/// The pool and the disk usage of a server's volume.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsStorage {
    pub pool: String,
    #[cfg_attr(test, schemars(extend("enum" = event::StoreKind::ALL.map(event::StoreKind::name))))]
    pub kind: Option<String>,
    /// The size to which the volume can grow.
    pub provisioned_bytes: Option<u64>,
    /// The size of all data in the volume, including data shared with snapshots or clones.
    pub referenced_bytes: Option<u64>,
    /// The size of the data that the volume shares with no snapshot or clone.
    pub exclusive_bytes: Option<u64>,
}

/// The memory usage and the busiest processes of a running server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsLoad {
    pub memory_bytes: Option<u64>,
    pub processes: Vec<VpsProcess>,
    /// When these figures were sampled. Set only if the host was too busy to take a new sample.
    pub stale_since: Option<Time>,
}

/// One of the busiest processes of a server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsProcess {
    pub id: u32,
    pub name: String,
    pub cpu_percent: f64,
    pub memory_bytes: u64,
}

impl ComputeView<'_> {
    pub(crate) fn vps(self, vps: &decide::Vps) -> Vps {
        let (profile, primary, state) = (&vps.profile, vps.profile.addresses().next(), self.true_state(vps));
        let seen = self.health_of(vps).filter(|_| vps.is_on);
        let endings = seen.and_then(|seen| seen.endings.clone());
        let (running_mac, failure) = match &vps.condition.0 {
            Condition::Running(mac) => (*mac, None),
            Condition::Stopped(_) => (None, None),
            Condition::Failed(problem) => (None, Some(problem)),
        };
        let (options, is_container) = (&profile.options, profile.engine == event::EngineKind::Lxc);
        let modes = profile.rules.modes.iter();
        let task = self.compute.open_jobs().rfind(|job| job.vps() == Some(vps.id));
        Vps {
            id: vps.id.to_string(),
            name: profile.name.clone(),
            partition: profile.partition.clone(),
            state: state.to_owned(),
            since: vps.condition.1.into(),
            wanted: if vps.is_on { "running" } else { "stopped" }.to_owned(),
            settled: vps.is_reconciled,
            problem: failure.map(VpsProblem::from),
            booted: state != "unknown" && self.compute.state_of(vps) == VpsState::Running,
            service: seen.map(|seen| seen.service.clone()).unwrap_or_default(),
            check: VpsOption::check(options).cloned().unwrap_or_default().to_string(),
            restart_when_silent: VpsOption::restart_when_silent(options) == Some(&true),
            priority: profile.priority(),
            iso: VpsOption::iso(options).map(|name| escape_for_display(name)),
            firmware: (!is_container).then(|| VpsOption::uefi(options).map_or("bios", |_| "uefi").to_owned()),
            failover: self.failover(vps),
            taken_over_by: self.compute.taken_over_by(vps.id).map(|away| away.site.clone()),
            from_site: self.compute.source_server(vps.id).map(|own| own.site.clone()),
            endings: endings.map(|endings| VpsEndings { last_output: Vec::new(), ..endings }),
            host: self.host(vps.place.host),
            former_host: vps.former_place.as_ref().map(|place| self.host(place.host)),
            epoch: vps.epoch.get(),
            pool: vps.place.pool.clone(),
            engine: profile.engine.name().to_owned(),
            template: escape_for_display(&profile.origin),
            memory_bytes: profile.memory_bytes,
            cpus: VpsOption::cpus(options).map(|cpus| cpus.number()),
            disk_bytes: VpsOption::disk_bytes(options).copied(),
            processes: is_container.then(|| VpsOption::process_limit(options)),
            swap_bytes: is_container.then(|| VpsOption::swap_limit(options, profile.memory_bytes)),
            io_mbps: VpsOption::io_mbps(options).copied(),
            bandwidth_mbps: VpsOption::bandwidth_mbps(options).copied(),
            address_filter: profile.address_filter().name().to_owned(),
            allowed_addresses: profile.allowed_addresses().iter().map(ToString::to_string).collect(),
            filtered: self.filtered_packets(vps),
            time_zone: VpsOption::time_zone(options).cloned(),
            allow_emulation: profile.may_emulate,
            grace_seconds: profile.grace_seconds,
            network: primary.map(|own| own.network.clone()),
            address: primary.map(|own| own.address.to_string()),
            mac: profile.nics.first().map(|card| card.mac.to_string()),
            nics: profile.nics.iter().map(|card| self.nic(card)).collect(),
            running_mac: running_mac.map(|mac| mac.to_string()),
            last_stop: vps.last_stop.map(VpsStop::from),
            rules: modes.map(|(rule, mode)| (rule.name().to_owned(), mode.name().into())).collect(),
            bad_registrations_per_minute: profile.rules.bad_registrations_per_minute,
            exclude_from_backup: profile.exclusion.name().to_owned(),
            replication_jobs: self.job_names(vps, decide::ScheduleState::is_replication),
            backup_jobs: self.job_names(vps, |plan| !plan.is_replication()),
            recovery: self.recovery_status(vps),
            backup: self.newest_backup(vps),
            exposure: self.exposure(vps),
            drilled_at: vps.drilled_at.map(Time::from),
            task: task.map(|job| job.id.to_string()),
            created_at: vps.created_at.into(),
        }
    }

    fn nic(self, card: &event::Nic) -> VpsNic {
        let network = card.addresses.first().and_then(|own| self.compute.network(&own.network));
        let shown = |own: &event::NicAddress| VpsAddress {
            network: own.network.clone(),
            address: own.address.to_string(),
        };
        VpsNic {
            name: card.name(),
            mac: card.mac.to_string(),
            bridge: network.map(|network| network.bridge.clone()),
            addresses: card.addresses.iter().map(shown).collect(),
        }
    }

    /// The names of the scheduled jobs of one kind (replication or backup) that include a server.
    fn job_names(self, vps: &decide::Vps, is_of_kind: fn(&decide::ScheduleState) -> bool) -> Vec<String> {
        let own = self.compute.plans().filter(|plan| is_of_kind(plan) && plan.selects(vps));
        own.map(|plan| plan.schedule.name.clone()).collect()
    }

    /// The age of a server's newest recovery point; `None` if it has none and no job replicates it.
    /// A point at a site counts only without one in the cluster, since no failover can use it.
    pub(crate) fn recovery_status(self, vps: &decide::Vps) -> Option<VpsRecovery> {
        let plans = |is_to_site: bool| {
            let own =
                self.compute.plans().filter(|plan| plan.is_replication() && self.compute.copies(plan, vps));
            own.filter(move |plan| site_of(plan).is_some() == is_to_site)
        };
        let targets = BTreeSet::from_iter(plans(false).filter_map(|plan| self.compute.copy_host(plan, vps)));
        let sites = BTreeSet::from_iter(plans(true).filter_map(site_of));
        let replica = self.compute.replicas(vps).next_back();
        let is_only_at_sites = replica.is_none() && plans(false).next().is_none();
        let sent = sites.iter().filter_map(|site| Some((*site, self.compute.last_sent_to(site, vps.id)?)));
        let sent = sent.filter(|_| is_only_at_sites).max_by_key(|(_, point)| point.taken_at);
        let goal = plans(is_only_at_sites).map(|plan| plan.goal(self.now)).min();
        let newest = replica.or(sent.map(|(_, point)| point));
        (goal.is_some() || newest.is_some()).then(|| VpsRecovery {
            taken_at: newest.map(|point| point.taken_at.into()),
            host: replica.map(|point| self.host(point.place.host)),
            site: sent.map(|(site, _)| site.clone()),
            copied_to_sites: sites.iter().copied().cloned().collect(),
            copied_to: targets.into_iter().map(|host| self.host(host)).collect(),
            age_seconds: newest.map(|point| self.now.since(point.taken_at).as_secs()),
            goal_seconds: goal.map(|goal| goal.as_secs()),
            late: newest.zip(goal).is_some_and(|(point, goal)| self.is_late(point, goal)),
        })
    }

    pub(crate) fn is_late(self, point: &event::Point, goal: Duration) -> bool {
        goal < self.now.since(point.taken_at) || self.is_in_the_future(point)
    }

    pub(crate) fn vps_with_usage(self, vps: &decide::Vps, usage: Option<&Usage>) -> VpsWithUsage {
        let storage = VpsStorage {
            pool: vps.place.pool.clone(),
            kind: self.compute.pool(&vps.place).map(|pool| pool.kind.name().to_owned()),
            provisioned_bytes: usage.map(|usage| usage.provisioned_bytes),
            referenced_bytes: usage.and_then(|usage| usage.referenced_bytes),
            exclusive_bytes: usage.and_then(|usage| usage.exclusive_bytes),
        };
        VpsWithUsage { vps: self.vps(vps), storage, load: usage.map(|usage| self.resource_usage(usage)) }
    }

    fn resource_usage(self, usage: &Usage) -> VpsLoad {
        let processes = usage.processes.iter().map(|process| VpsProcess {
            id: process.id,
            name: escape_for_display(&process.name),
            cpu_percent: f64::from(process.cpu_permille) / 10.0,
            memory_bytes: process.memory_bytes,
        });
        let stale = usage.stale_millis.map(|millis| self.now.before(Duration::from_millis(millis)));
        VpsLoad {
            memory_bytes: usage.memory_bytes,
            processes: processes.collect(),
            stale_since: stale.map(Time::from),
        }
    }
}

impl From<event::Stop> for VpsStop {
    fn from(stop: event::Stop) -> Self {
        Self { graceful: stop.is_graceful, grace_seconds: stop.grace_seconds, took_ms: stop.took_millis }
    }
}
