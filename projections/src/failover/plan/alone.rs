//! Which servers a host's engine service may start while the cluster has no quorum, and how such
//! starts are reported to the cluster afterwards.

use std::collections::BTreeSet;

use engine_protocol::{EpochToken, Exclusivity, RunConfig, Startable};
use log_format::event::{BackupExclusion, OwnRules, ServerSpec, Step, TaskKind};
use log_format::ids::HostId;

use crate::access::SYSTEM;
use crate::failover::Failover;
use crate::inventory::{DEFAULT_GRACE, FencingReport, Report, Server, Task};
use crate::servers::plan::run_config::run_config;

/// The servers that should run and whose data is on a host. A server that is being created, moved,
/// rolled back or deleted is left out, since only the log knows which of its volumes is valid.
pub fn startable_servers(failover: Failover<'_>, host: HostId) -> Vec<Startable> {
    // A failover may wait for ever, as when the majority is lost in the meantime.
    let is_waiting = |task: &Task| task.is_failover() && task.result_of(Step::Stop).is_none();
    let is_in_doubt = |task: &&Task| {
        task.controls_start_and_stop() && task.work != TaskKind::Restart && !is_waiting(task)
    };
    let in_doubt = BTreeSet::from_iter(
        failover
            .inventory()
            .open_tasks()
            .filter(is_in_doubt)
            .filter_map(Task::server),
    );
    let at_sites = BTreeSet::from_iter(
        failover
            .sites()
            .all()
            .flat_map(|site| failover.sites().servers_sent_to(&site.site.name)),
    );
    let entry = |server: &Server| {
        let (pool, exclusivity) = if server.place.host == host {
            let is_copied = failover.is_leased(server) || at_sites.contains(&server.id);
            #[cfg(bug = "nothing_boots_alone")]
            let is_copied = is_copied || log_format::planted::is_on("nothing_boots_alone");
            (
                &server.place.pool,
                if is_copied {
                    Exclusivity::Replicated
                } else {
                    Exclusivity::Sole
                },
            )
        } else {
            let point = failover
                .inventory()
                .replicas(server)
                .rfind(|point| point.place.host == host)?;
            (!failover.inventory().is_shared(&server.place)
                && !failover.copies().is_outdated(point))
            .then_some(())?;
            (
                &point.place.pool,
                Exclusivity::Standby(server.place.host, point.id),
            )
        };
        let epoch_token = EpochToken {
            server: server.id,
            epoch: server.epoch,
        };
        let is_wanted = server.is_on
            && failover.sites().taken_over_by(server.id).is_none()
            && !in_doubt.contains(&server.id);
        is_wanted.then(|| Startable {
            epoch_token,
            definition: run_config(failover.servers(), &server.profile, pool),
            exclusivity,
        })
    };
    failover.inventory().servers().filter_map(entry).collect()
}

/// The report about a server that an administrator has started on a host from a recovery point;
/// `None` if the log already has that volume.
pub fn ran_alone_report(
    failover: Failover<'_>,
    host: HostId,
    started: &Startable,
) -> Option<Report> {
    let (Exclusivity::Standby(holder, _), server) =
        (started.exclusivity, started.epoch_token.server)
    else {
        return None;
    };
    let pool = started.definition.pool.clone();
    let fencing_report = match failover.inventory().server(server) {
        Some(_) => FencingReport::RanAlone {
            server,
            pool,
            holder,
        },
        None => FencingReport::RanDeleted {
            server,
            pool,
            spec: Box::new(settings_of(&started.definition)),
        },
    };
    (!failover.knows_volume_at(server, host)).then_some(Report::Fencing(fencing_report))
}

/// Minimal settings: enough to inspect a server's data, without its network.
fn settings_of(definition: &RunConfig) -> ServerSpec {
    ServerSpec {
        name: definition.name.clone(),
        customer: SYSTEM.to_owned(),
        engine: definition.engine,
        origin: "run-alone".to_owned(),
        memory_bytes: definition.memory_bytes,
        may_emulate: definition.may_emulate,
        grace_seconds: DEFAULT_GRACE,
        nics: Vec::new(),
        exclusion: BackupExclusion::Never,
        rules: OwnRules::default(),
        options: definition.options.clone(),
    }
}
