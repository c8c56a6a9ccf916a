//! What a host's engine service may start while the cluster cannot decide, and what the cluster
//! is told of that afterwards.

use std::collections::BTreeSet;

use engine_protocol::{Fence, RunConfig, Startable, Exclusivity};
use log_format::event::{BackupExclusion, JobKind, OwnRules, Step, VpsSpec};
use log_format::ids::HostId;

use super::servers::run_config;
use crate::decide::{Compute, DEFAULT_GRACE, FencingReport, Job, Report, SYSTEM, Vps};

/// The servers that should run, and whose data a host has. One that is being made, moved, rolled
/// back or deleted is left out: only the log knows which of its volumes counts.
pub fn startable(compute: &Compute, host: HostId) -> Vec<Startable> {
    // A failover may stay at its wait for good, as when the majority is lost meanwhile.
    let is_waiting = |job: &Job| job.is_failover() && job.result_of(Step::Stop).is_none();
    let is_in_doubt =
        |job: &&Job| job.controls_start_and_stop() && job.work != JobKind::Restart && !is_waiting(job);
    let in_doubt = BTreeSet::from_iter(compute.open_jobs().filter(is_in_doubt).filter_map(Job::vps));
    let at_sites = BTreeSet::from_iter(compute.sites().flat_map(|own| compute.sent_to(&own.site.name)));
    let entry = |vps: &Vps| {
        let (pool, exclusivity) = if vps.place.host == host {
            let is_copied = compute.is_leased(vps) || at_sites.contains(&vps.id);
            #[cfg(bug = "nothing_boots_alone")]
            let is_copied = is_copied || log_format::planted::is_on("nothing_boots_alone");
            (&vps.place.pool, if is_copied { Exclusivity::Replicated } else { Exclusivity::Sole })
        } else {
            let point = compute.replicas(vps).rfind(|point| point.place.host == host)?;
            (!compute.is_shared(&vps.place) && !compute.is_outdated(point)).then_some(())?;
            (&point.place.pool, Exclusivity::Standby(vps.place.host, point.id))
        };
        let fence = Fence { vps: vps.id, epoch: vps.epoch };
        let is_wanted = vps.is_on && compute.taken_over_by(vps.id).is_none() && !in_doubt.contains(&vps.id);
        is_wanted.then(|| Startable { fence, definition: run_config(compute, &vps.profile, pool), exclusivity })
    };
    compute.servers().filter_map(entry).collect()
}

/// The report about a server that a person has started on a host from a recovery point; `None`:
/// the log knows of that volume.
pub fn report(compute: &Compute, host: HostId, started: &Startable) -> Option<Report> {
    let (Exclusivity::Standby(holder, _), vps) = (started.exclusivity, started.fence.vps) else { return None };
    let pool = started.definition.pool.clone();
    let ran = match compute.vps(vps) {
        Some(_) => FencingReport::RanAlone { vps, pool, holder },
        None => FencingReport::RanDeleted(vps, pool, Box::new(settings_of(&started.definition))),
    };
    (!compute.knows_volume_at(vps, host)).then_some(Report::Fencing(ran))
}

/// Enough to look at a server's data, without its network.
fn settings_of(definition: &RunConfig) -> VpsSpec {
    VpsSpec {
        name: definition.name.clone(),
        partition: SYSTEM.to_owned(),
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
