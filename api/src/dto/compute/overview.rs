//! API responses for the overview: the cluster's condition and each host's load.

use std::collections::BTreeSet;

use api_types::compute::{
    BackupCounts, GapCount, HostLoad, HostOutlook, HostReadiness, HostUsage, Overview, Readiness,
    ServerTrouble,
};
use engine_protocol::Space;
use log_format::ids::HostId;
use projections::access::{Rights, SYSTEM};
use projections::alerts::readiness_report as readiness;
use projections::alerts::readiness_report::{GapKind, MemoryInUse, forecast};

use super::{ComputeView, health_of_rows, may_see_server};
use crate::ports::ClusterView;

fn outlook(host: HostReadiness) -> HostOutlook {
    HostOutlook {
        id: host.id,
        name: host.name,
        keeps_majority: host.keeps_majority,
        fail_over: host.fail_over.len(),
        require_person: host.require_person.len(),
        no_copy: host.no_copy.len(),
        switched_off: host.switched_off.len(),
        loss_seconds: host.loss_seconds,
    }
}

impl ComputeView<'_> {
    pub(crate) fn overview(
        self,
        cluster: &ClusterView,
        memory: &MemoryInUse,
        rights: &Rights,
    ) -> Overview {
        let measured =
            readiness::Readiness::with_memory_in_use(self.hosting, cluster, memory, |server| {
                may_see_server(rights, server)
            });
        let failing_over = self.surviving_servers(
            measured
                .hosts
                .iter()
                .flat_map(|host| &host.outcomes)
                .copied(),
            cluster,
        );
        // `GapKind` is ordered so that the gaps that matter when a host fails come first.
        let survives = measured
            .gaps
            .iter()
            .all(|gap| GapKind::Misplaced <= gap.kind);
        let Readiness {
            hosts,
            backups,
            alerts,
            gaps,
            defaults,
            ..
        } = self.readiness_response(measured, cluster, rights);
        let rows = self.server_rows(
            self.compute
                .inventory()
                .servers()
                .filter(|server| may_see_server(rights, server)),
        );
        let down = rows
            .iter()
            .filter(|row| row.has_trouble(&ServerTrouble::Down))
            .map(|row| &row.server.profile.customer);
        let overview = Overview {
            answers: Default::default(),
            health: health_of_rows(&rows, &failing_over),
            customers: self
                .views
                .accounts
                .customers()
                .filter(|name| *name != SYSTEM && rights.has_access_to(name))
                .count(),
            customers_down: BTreeSet::from_iter(down.filter(|name| *name != SYSTEM)).len(),
            hosts: hosts.into_iter().map(outlook).collect(),
            survives,
            backups: BackupCounts {
                ok: backups.ok,
                fresh: backups.fresh.len(),
                late: backups.late.len(),
                no_backup: backups.no_backup.len(),
                outside: backups.outside.len(),
                proven: backups
                    .proofs
                    .iter()
                    .filter(|proof| proof.proven_at.is_some())
                    .count(),
            },
            alerts,
            gaps: gaps
                .into_iter()
                .map(|gap| GapCount {
                    kind: gap.kind,
                    servers: gap.servers.len(),
                })
                .collect(),
            defaults,
        };
        Overview {
            answers: self.answers(&overview, rights),
            ..overview
        }
    }

    pub(crate) fn host_usage(
        self,
        host: HostId,
        load: HostLoad,
        spaces: Vec<Space>,
        cluster: &ClusterView,
        rights: &Rights,
    ) -> HostUsage {
        let mut failure_forecast = forecast(self.hosting, cluster, host);
        let capacity = self.compute.inventory().capacity_of(host);
        failure_forecast
            .outcomes
            .retain(|(server, _)| may_see_server(rights, server));
        let rows = self.server_rows(
            self.compute
                .inventory()
                .servers_at(host)
                .filter(|server| may_see_server(rights, server)),
        );
        HostUsage {
            host: self.host(host),
            active: self.is_active(host),
            draining: self.compute.inventory().is_draining(host),
            health: health_of_rows(
                &rows,
                &self.surviving_servers(failure_forecast.outcomes.iter().copied(), cluster),
            ),
            processors: load
                .processors
                .or(capacity.map(|capacity| capacity.processors)),
            cpu_percent: load.cpu_percent,
            memory_bytes: load
                .memory_bytes
                .or(capacity.map(|capacity| capacity.memory_bytes)),
            memory_used_bytes: load.memory_used_bytes,
            booked_memory_bytes: self.compute.inventory().booked_memory(host),
            bookable_memory_bytes: self.compute.inventory().bookable_memory(host),
            pools: self.storage(host, &spaces).pools,
            if_it_dies: outlook(self.host_readiness(&failure_forecast, cluster)),
        }
    }
}
