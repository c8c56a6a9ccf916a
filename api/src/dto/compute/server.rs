//! API responses that describe a server, its NICs and its resource usage.

use std::collections::BTreeSet;
use std::time::Duration;

use api_types::Time;
use api_types::cluster::HostName;
use api_types::compute::{
    Fence, Firmware, RuleMode, Server, ServerAddress, ServerEndings, ServerLoad, ServerNic,
    ServerProcess, ServerRecovery, ServerState, ServerStop, ServerStorage, ServerWithUsage,
    Service, ServiceState, WantedState,
};
use engine_protocol::Usage;
use log_format::event::{self, Condition, ServerOption};
use projections::inventory::ServerPhase;

use super::{ComputeView, escape_for_display, server_problem, site_of};

const fn failure(server: &projections::inventory::Server) -> Option<&event::Problem> {
    if let Condition::Failed(problem) = &server.condition.0 {
        Some(problem)
    } else {
        None
    }
}

const fn running_mac(server: &projections::inventory::Server) -> Option<event::Mac> {
    if let Condition::Running(mac) = &server.condition.0 {
        *mac
    } else {
        None
    }
}

fn firmware(options: &[ServerOption]) -> Firmware {
    ServerOption::uefi(options).map_or(Firmware::Bios, |_| Firmware::Uefi)
}

impl ComputeView<'_> {
    pub(crate) fn server(self, server: &projections::inventory::Server) -> Server {
        let reason = self.why_fenced_by_majority(server);
        let fence = self
            .compute
            .failover()
            .is_gateway_fence_armed(server.id)
            .then_some(Fence::Gateway);
        Server {
            fence: fence.or(reason.as_ref().map(|_| Fence::Majority)),
            fence_reason: reason.as_ref().map(|reason| reason.name.into()),
            fence_detail: reason.map(|reason| reason.detail),
            answers_standbys: self.answers_standbys(server),
            customer_display_name: self.display_name(&server.profile.customer),
            troubles: self
                .server_rows(std::iter::once(server))
                .into_iter()
                .flat_map(|row| row.troubles)
                .collect(),
            safety: self.safety(server, false),
            trunks: match server.profile.trunks() {
                event::Trunks::On if server.profile.is_home_only() => "home".into(),
                trunks @ (event::Trunks::On | event::Trunks::Off) => trunks.name().into(),
            },
            home_country: self
                .compute
                .servers()
                .home_country(server)
                .map(|country| country.to_string()),
            always_call: server
                .profile
                .always_call()
                .iter()
                .map(ToString::to_string)
                .collect(),
            toll_fraud: self.toll_fraud(server),
            unreachable: self.unreachable(server),
            forwards: self.forwards(server),
            ports: super::ports::port_rules(server.profile.ports()),
            certificate_names: server.profile.reachability().names.clone(),
            lost: super::lost_reachability(server),
            ..self.settings_and_state(server)
        }
    }

    fn settings_and_state(self, server: &projections::inventory::Server) -> Server {
        let profile = &server.profile;
        let primary = server.profile.addresses().next();
        let state = self.displayed_state(server);
        let off_network = if state == ServerState::OffNetwork {
            self.off_network(server)
        } else {
            None
        };
        let options = &profile.options;
        let is_container = profile.engine == event::EngineKind::Lxc;
        Server {
            id: server.id.to_string(),
            name: profile.name.clone(),
            customer: profile.customer.clone(),
            booted: state != ServerState::Unknown
                && self.compute.inventory().state_of(server) == ServerPhase::Running,
            service: self.service(server, &state),
            off_network: off_network.map(|cause| cause.name().into()),
            move_warnings: self.move_warnings(server),
            state,
            since: server.condition.1.into(),
            wanted: if server.is_on {
                WantedState::Running
            } else {
                WantedState::Stopped
            },
            settled: server.is_reconciled,
            problem: failure(server).map(server_problem),
            check: ServerOption::check(options)
                .cloned()
                .unwrap_or_default()
                .to_string(),
            restart_when_silent: ServerOption::restart_when_silent(options) == Some(&true),
            priority: profile.priority(),
            iso: ServerOption::iso(options).map(|name| escape_for_display(name)),
            cpu_model: ServerOption::cpu_model(options).map(ToString::to_string),
            firmware: (!is_container).then(|| firmware(options)),
            failover: self.failover(server),
            taken_over_by: self
                .compute
                .sites()
                .taken_over_by(server.id)
                .map(|away| away.site.clone()),
            from_site: self
                .compute
                .sites()
                .source_server(server.id)
                .map(|source_server| source_server.site.clone()),
            endings: self.endings_without_output(server),
            host: self.host(server.place.host),
            former_host: server
                .former_place
                .as_ref()
                .map(|place| self.host(place.host)),
            epoch: server.epoch.get(),
            pool: server.place.pool.clone(),
            shared_with: self.shared_with(server),
            engine: profile.engine.name().into(),
            template: escape_for_display(&profile.origin),
            memory_bytes: profile.memory_bytes,
            cpus: ServerOption::cpus(options).map(|cpus| cpus.to_decimal()),
            disk_bytes: ServerOption::disk_bytes(options).copied(),
            processes: is_container.then(|| ServerOption::process_limit(options)),
            swap_bytes: is_container
                .then(|| ServerOption::swap_limit(options, profile.memory_bytes)),
            io_mbps: ServerOption::io_mbps(options).copied(),
            bandwidth_mbps: ServerOption::bandwidth_mbps(options).copied(),
            address_filter: profile.address_filter().name().into(),
            allowed_addresses: profile
                .allowed_addresses()
                .iter()
                .map(ToString::to_string)
                .collect(),
            filtered: self.filtered_packets(server),
            time_zone: ServerOption::time_zone(options).cloned(),
            allow_emulation: profile.may_emulate,
            grace_seconds: profile.grace_seconds,
            network: primary.map(|address| address.network.clone()),
            address: primary.map(|address| address.address.to_string()),
            mac: profile.nics.first().map(|nic| nic.mac.to_string()),
            nics: profile.nics.iter().map(|nic| self.nic(nic)).collect(),
            running_mac: running_mac(server).map(|mac| mac.to_string()),
            last_stop: server.last_stop.map(server_stop),
            rules: rule_overrides(profile),
            bad_registrations_per_minute: profile.rules.bad_registrations_per_minute,
            exclude_from_backup: profile.exclusion.name().into(),
            replication_jobs: self
                .job_names(server, projections::copies::ScheduleState::is_replication),
            backup_jobs: self.job_names(server, |plan| !plan.is_replication()),
            recovery: self.recovery_status(server),
            backup: self.newest_backup(server),
            exposure: self.exposure(server),
            drilled_at: server.replica_tested_at.map(Time::from),
            task: self.newest_open_task_id(server),
            created_at: server.created_at.into(),
            ..Server::default()
        }
    }

    fn newest_open_task_id(self, server: &projections::inventory::Server) -> Option<String> {
        self.compute
            .inventory()
            .open_tasks()
            .rfind(|task| task.server() == Some(server.id))
            .map(|task| task.id.to_string())
    }

    fn endings_without_output(
        self,
        server: &projections::inventory::Server,
    ) -> Option<ServerEndings> {
        let endings = self.health_if_on(server)?.endings.clone()?;
        Some(ServerEndings {
            last_output: Vec::new(),
            ..endings
        })
    }

    /// The state of a server's telephone service. Off the network, it answers only its own host.
    fn service(self, server: &projections::inventory::Server, state: &ServerState) -> Service {
        let mut service = self
            .health_if_on(server)
            .map(|health| health.service.clone())
            .unwrap_or_default();
        if *state == ServerState::OffNetwork && service.state != ServiceState::Unknown {
            service.state = ServiceState::Silent;
            service.failing = Vec::new();
        }
        service
    }

    fn nic(self, nic: &event::Nic) -> ServerNic {
        let network = nic
            .addresses
            .first()
            .and_then(|address| self.compute.networks().network(&address.network));
        let to_response = |address: &event::NicAddress| ServerAddress {
            network: address.network.clone(),
            address: address.address.to_string(),
        };
        ServerNic {
            name: nic.name(),
            mac: nic.mac.to_string(),
            bridge: network.map(|network| network.bridge.clone()),
            addresses: nic.addresses.iter().map(to_response).collect(),
        }
    }

    /// The names of the scheduled jobs of one kind (replication or backup) that include a server.
    fn job_names(
        self,
        server: &projections::inventory::Server,
        is_of_kind: fn(&projections::copies::ScheduleState) -> bool,
    ) -> Vec<String> {
        let plans = self
            .compute
            .copies()
            .plans_of(server)
            .filter(|plan| is_of_kind(plan));
        plans.map(|plan| plan.schedule.name.clone()).collect()
    }

    /// The age of a server's newest recovery point; `None` if it has none and no job replicates it.
    /// A point at a site counts only without one in the cluster, since no failover can use it.
    pub(crate) fn recovery_status(
        self,
        server: &projections::inventory::Server,
    ) -> Option<ServerRecovery> {
        let replication_plans = |is_to_site: bool| {
            let replicating = self.compute.copies().plans_of(server).filter(|plan| {
                plan.is_replication() && self.compute.copies().schedule_copies(plan, server)
            });
            replicating.filter(move |plan| site_of(plan).is_some() == is_to_site)
        };
        let targets = BTreeSet::from_iter(
            replication_plans(false)
                .filter_map(|plan| self.compute.copies().copy_host(plan, server)),
        );
        let sites = BTreeSet::from_iter(replication_plans(true).filter_map(site_of));
        let replica = self.compute.inventory().replicas(server).next_back();
        let is_only_at_sites = replica.is_none() && replication_plans(false).next().is_none();
        let sent = sites
            .iter()
            .filter_map(|site| Some((*site, self.compute.sites().last_sent_to(site, server.id)?)));
        let sent = if is_only_at_sites {
            sent.max_by_key(|(_, point)| point.taken_at)
        } else {
            None
        };
        let goal = replication_plans(is_only_at_sites)
            .map(|plan| plan.max_fresh_age(server, self.now))
            .min();
        let newest = replica.or(sent.map(|(_, point)| point));
        (goal.is_some() || newest.is_some()).then(|| ServerRecovery {
            taken_at: newest.map(|point| point.taken_at.into()),
            host: replica.map(|point| self.host(point.place.host)),
            site: sent.map(|(site, _)| site.clone()),
            copied_to_sites: sites.iter().copied().cloned().collect(),
            copied_to: targets.into_iter().map(|host| self.host(host)).collect(),
            age_seconds: newest.map(|point| self.now.since(point.taken_at).as_secs()),
            goal_seconds: goal.map(|goal| goal.as_secs()),
            late: self.has_late_recovery_point(server),
        })
    }

    fn shared_with(self, server: &projections::inventory::Server) -> Option<Vec<HostName>> {
        let hosts = self
            .compute
            .inventory()
            .sharing_hosts(server)
            .map(|at| self.host(at.host));
        self.compute
            .inventory()
            .is_shared(&server.place)
            .then(|| hosts.collect())
    }

    pub(crate) fn server_with_usage(
        self,
        server: &projections::inventory::Server,
        usage: Option<&Usage>,
    ) -> ServerWithUsage {
        let storage = ServerStorage {
            pool: server.place.pool.clone(),
            kind: self
                .compute
                .inventory()
                .pool(&server.place)
                .map(|pool| pool.kind.name().into()),
            provisioned_bytes: usage.map(|usage| usage.provisioned_bytes),
            referenced_bytes: usage.and_then(|usage| usage.referenced_bytes),
            exclusive_bytes: usage.and_then(|usage| usage.exclusive_bytes),
        };
        ServerWithUsage {
            server: self.server(server),
            storage,
            survival: None,
            load: usage.map(|usage| self.resource_usage(usage)),
        }
    }

    fn resource_usage(self, usage: &Usage) -> ServerLoad {
        let processes = usage.processes.iter().map(|process| ServerProcess {
            id: process.id,
            name: escape_for_display(&process.name),
            cpu_percent: f64::from(process.cpu_permille) / 10.0,
            memory_bytes: process.memory_bytes,
        });
        let stale = usage
            .stale_millis
            .map(|millis| self.now.before(Duration::from_millis(millis)));
        ServerLoad {
            memory_bytes: usage.memory_bytes,
            processes: processes.collect(),
            stale_since: stale.map(Time::from),
        }
    }
}

fn rule_overrides(profile: &event::ServerSpec) -> Vec<(String, RuleMode)> {
    profile
        .rules
        .modes
        .iter()
        .map(|(rule, mode)| (rule.name().to_owned(), mode.name().into()))
        .collect()
}

pub(super) fn server_stop(stop: event::Stop) -> ServerStop {
    ServerStop {
        graceful: stop.is_graceful,
        grace_seconds: stop.grace_seconds,
        took_ms: stop.took_millis,
    }
}
