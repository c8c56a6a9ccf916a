//! API responses that describe a virtual server, its network cards and its resource usage.

use std::collections::BTreeSet;
use std::time::Duration;

use api_types::Time;
use api_types::cluster::HostName;
use api_types::compute::{
    Fence, Firmware, RuleMode, ServerState, Service, ServiceState, Vps, VpsAddress, VpsEndings, VpsLoad,
    VpsNic, VpsProcess, VpsRecovery, VpsStop, VpsStorage, VpsWithUsage, WantedState,
};
use engine_protocol::Usage;
use log_format::event::{self, Condition, VpsOption};
use projections::decide::{self, VpsState};

use super::{ComputeView, escape_for_display, site_of, vps_problem};

const fn failure(vps: &decide::Vps) -> Option<&event::Problem> {
    if let Condition::Failed(problem) = &vps.condition.0 { Some(problem) } else { None }
}

const fn running_mac(vps: &decide::Vps) -> Option<event::Mac> {
    if let Condition::Running(mac) = &vps.condition.0 { *mac } else { None }
}

fn firmware(options: &[VpsOption]) -> Firmware {
    VpsOption::uefi(options).map_or(Firmware::Bios, |_| Firmware::Uefi)
}

impl ComputeView<'_> {
    pub(crate) fn vps(self, vps: &decide::Vps) -> Vps {
        let reason = self.majority_reason(vps);
        let fence = self.compute.is_armed(vps.id).then_some(Fence::Gateway);
        Vps {
            fence: fence.or(reason.as_ref().map(|_| Fence::Majority)),
            fence_reason: reason.as_ref().map(|reason| reason.name.into()),
            fence_detail: reason.map(|reason| reason.detail),
            answers_standbys: self.answers_standbys(vps),
            partition_display_name: self.display_name(&vps.profile.partition),
            troubles: self.rows(std::iter::once(vps)).into_iter().flat_map(|row| row.troubles).collect(),
            safety: self.safety(vps, false),
            trunks: match vps.profile.trunks() {
                event::Trunks::On if vps.profile.is_home_only() => "home".into(),
                trunks @ (event::Trunks::On | event::Trunks::Off) => trunks.name().into(),
            },
            home_country: self.compute.home_country(vps).map(|country| country.to_string()),
            always_call: vps.profile.always_call().iter().map(ToString::to_string).collect(),
            tolls: self.tolls(vps),
            unreachable: self.unreachable(vps),
            forwards: self.forwards(vps),
            ports: super::ports::port_rules(vps.profile.ports()),
            certificate_names: vps.profile.reachability().names.clone(),
            lost: super::lost_reachability(vps),
            ..self.settings_and_state(vps)
        }
    }

    fn settings_and_state(self, vps: &decide::Vps) -> Vps {
        let (profile, primary, state) = (&vps.profile, vps.profile.addresses().next(), self.true_state(vps));
        let off_network = self.off_network(vps).filter(|_| state == ServerState::OffNetwork);
        let (options, is_container) = (&profile.options, profile.engine == event::EngineKind::Lxc);
        Vps {
            id: vps.id.to_string(),
            name: profile.name.clone(),
            partition: profile.partition.clone(),
            booted: state != ServerState::Unknown && self.compute.state_of(vps) == VpsState::Running,
            service: self.service(vps, &state),
            off_network: off_network.map(|cause| cause.name().into()),
            move_warnings: self.move_warnings(vps),
            state,
            since: vps.condition.1.into(),
            wanted: if vps.is_on { WantedState::Running } else { WantedState::Stopped },
            settled: vps.is_reconciled,
            problem: failure(vps).map(vps_problem),
            check: VpsOption::check(options).cloned().unwrap_or_default().to_string(),
            restart_when_silent: VpsOption::restart_when_silent(options) == Some(&true),
            priority: profile.priority(),
            iso: VpsOption::iso(options).map(|name| escape_for_display(name)),
            cpu_model: VpsOption::cpu_model(options).map(ToString::to_string),
            firmware: (!is_container).then(|| firmware(options)),
            failover: self.failover(vps),
            taken_over_by: self.compute.taken_over_by(vps.id).map(|away| away.site.clone()),
            from_site: self.compute.source_server(vps.id).map(|own| own.site.clone()),
            endings: self.endings_without_output(vps),
            host: self.host(vps.place.host),
            former_host: vps.former_place.as_ref().map(|place| self.host(place.host)),
            epoch: vps.epoch.get(),
            pool: vps.place.pool.clone(),
            shared_with: self.shared_with(vps),
            engine: profile.engine.name().into(),
            template: escape_for_display(&profile.origin),
            memory_bytes: profile.memory_bytes,
            cpus: VpsOption::cpus(options).map(|cpus| cpus.number()),
            disk_bytes: VpsOption::disk_bytes(options).copied(),
            processes: is_container.then(|| VpsOption::process_limit(options)),
            swap_bytes: is_container.then(|| VpsOption::swap_limit(options, profile.memory_bytes)),
            io_mbps: VpsOption::io_mbps(options).copied(),
            bandwidth_mbps: VpsOption::bandwidth_mbps(options).copied(),
            address_filter: profile.address_filter().name().into(),
            allowed_addresses: profile.allowed_addresses().iter().map(ToString::to_string).collect(),
            filtered: self.filtered_packets(vps),
            time_zone: VpsOption::time_zone(options).cloned(),
            allow_emulation: profile.may_emulate,
            grace_seconds: profile.grace_seconds,
            network: primary.map(|own| own.network.clone()),
            address: primary.map(|own| own.address.to_string()),
            mac: profile.nics.first().map(|card| card.mac.to_string()),
            nics: profile.nics.iter().map(|card| self.nic(card)).collect(),
            running_mac: running_mac(vps).map(|mac| mac.to_string()),
            last_stop: vps.last_stop.map(vps_stop),
            rules: own_rules(profile),
            bad_registrations_per_minute: profile.rules.bad_registrations_per_minute,
            exclude_from_backup: profile.exclusion.name().into(),
            replication_jobs: self.job_names(vps, decide::ScheduleState::is_replication),
            backup_jobs: self.job_names(vps, |plan| !plan.is_replication()),
            recovery: self.recovery_status(vps),
            backup: self.newest_backup(vps),
            exposure: self.exposure(vps),
            drilled_at: vps.replica_tested_at.map(Time::from),
            task: self.newest_task(vps),
            created_at: vps.created_at.into(),
            ..Vps::default()
        }
    }

    fn newest_task(self, vps: &decide::Vps) -> Option<String> {
        self.compute.open_jobs().rfind(|job| job.vps() == Some(vps.id)).map(|job| job.id.to_string())
    }

    fn endings_without_output(self, vps: &decide::Vps) -> Option<VpsEndings> {
        let endings = self.health_of(vps).filter(|_| vps.is_on)?.endings.clone()?;
        Some(VpsEndings { last_output: Vec::new(), ..endings })
    }

    /// A server that is off the network answers only its own host.
    fn service(self, vps: &decide::Vps, state: &ServerState) -> Service {
        let mut service =
            self.health_of(vps).filter(|_| vps.is_on).map(|seen| seen.service.clone()).unwrap_or_default();
        if *state == ServerState::OffNetwork && service.state != ServiceState::Unknown {
            (service.state, service.failing) = (ServiceState::Silent, Vec::new());
        }
        service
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
        let own = self.compute.plans_of(vps).filter(|plan| is_of_kind(plan));
        own.map(|plan| plan.schedule.name.clone()).collect()
    }

    /// The age of a server's newest recovery point; `None` if it has none and no job replicates it.
    /// A point at a site counts only without one in the cluster, since no failover can use it.
    pub(crate) fn recovery_status(self, vps: &decide::Vps) -> Option<VpsRecovery> {
        let plans = |is_to_site: bool| {
            let own = self
                .compute
                .plans_of(vps)
                .filter(|plan| plan.is_replication() && self.compute.copies(plan, vps));
            own.filter(move |plan| site_of(plan).is_some() == is_to_site)
        };
        let targets = BTreeSet::from_iter(plans(false).filter_map(|plan| self.compute.copy_host(plan, vps)));
        let sites = BTreeSet::from_iter(plans(true).filter_map(site_of));
        let replica = self.compute.replicas(vps).next_back();
        let is_only_at_sites = replica.is_none() && plans(false).next().is_none();
        let sent = sites.iter().filter_map(|site| Some((*site, self.compute.last_sent_to(site, vps.id)?)));
        let sent = sent.filter(|_| is_only_at_sites).max_by_key(|(_, point)| point.taken_at);
        let goal = plans(is_only_at_sites).map(|plan| plan.goal(vps, self.now)).min();
        let newest = replica.or(sent.map(|(_, point)| point));
        (goal.is_some() || newest.is_some()).then(|| VpsRecovery {
            taken_at: newest.map(|point| point.taken_at.into()),
            host: replica.map(|point| self.host(point.place.host)),
            site: sent.map(|(site, _)| site.clone()),
            copied_to_sites: sites.iter().copied().cloned().collect(),
            copied_to: targets.into_iter().map(|host| self.host(host)).collect(),
            age_seconds: newest.map(|point| self.now.since(point.taken_at).as_secs()),
            goal_seconds: goal.map(|goal| goal.as_secs()),
            late: self.has_late_recovery_point(vps),
        })
    }

    fn shared_with(self, vps: &decide::Vps) -> Option<Vec<HostName>> {
        let hosts = self.compute.sharing_hosts(vps).map(|at| self.host(at.host));
        self.compute.is_shared(&vps.place).then(|| hosts.collect())
    }

    pub(crate) fn vps_with_usage(self, vps: &decide::Vps, usage: Option<&Usage>) -> VpsWithUsage {
        let storage = VpsStorage {
            pool: vps.place.pool.clone(),
            kind: self.compute.pool(&vps.place).map(|pool| pool.kind.name().into()),
            provisioned_bytes: usage.map(|usage| usage.provisioned_bytes),
            referenced_bytes: usage.and_then(|usage| usage.referenced_bytes),
            exclusive_bytes: usage.and_then(|usage| usage.exclusive_bytes),
        };
        VpsWithUsage {
            vps: self.vps(vps),
            storage,
            survival: None,
            load: usage.map(|usage| self.resource_usage(usage)),
        }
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

fn own_rules(profile: &event::VpsSpec) -> Vec<(String, RuleMode)> {
    profile.rules.modes.iter().map(|(rule, mode)| (rule.name().to_owned(), mode.name().into())).collect()
}

pub(super) fn vps_stop(stop: event::Stop) -> VpsStop {
    VpsStop { graceful: stop.is_graceful, grace_seconds: stop.grace_seconds, took_ms: stop.took_millis }
}
