//! A virtual server.

use engine_protocol::Usage;
use log_format::event::{Condition, Stop};
use projections::decide::{Vps, VpsState};
use serde_json::{Map, Value, json};

use super::{ComputeView, problem, time, visible};

impl ComputeView<'_> {
    pub(crate) fn vps(self, vps: &Vps) -> Value {
        let (profile, nic, state) = (&vps.profile, vps.profile.nic.as_ref(), self.compute.state_of(vps));
        let answers = self.is_active(vps.place.host) && self.compute.survey_of(vps.place.host).is_ok();
        // What is not heard is unknown. A job's own state is in the log.
        let is_known = answers || matches!(state, VpsState::Creating | VpsState::Moving | VpsState::Deleting);
        let (running_mac, failure) = match &vps.condition.0 {
            Condition::Running(mac) => (*mac, None),
            Condition::Stopped(_) => (None, None),
            Condition::Failed(problem) => (None, Some(problem)),
        };
        let modes =
            profile.rules.modes.iter().map(|(rule, mode)| (rule.name().to_owned(), mode.name().into()));
        let jobs = |is_replication: bool| -> Vec<&str> {
            let own = self
                .compute
                .plans()
                .filter(|plan| plan.is_replication() == is_replication && plan.selects(vps));
            own.map(|plan| plan.schedule.name.as_str()).collect()
        };
        json!({
            "id": vps.id.to_string(),
            "name": profile.name,
            "partition": profile.partition,
            "state": if is_known { state.name() } else { "unknown" },
            "since": vps.condition.1.to_string(),
            "wanted": if vps.is_on { "running" } else { "stopped" },
            "settled": vps.is_reconciled,
            "problem": problem(failure),
            "host": self.host(vps.place.host),
            "former_host": vps.former_place.as_ref().map(|place| self.host(place.host)),
            "epoch": vps.epoch.get(),
            "pool": vps.place.pool,
            "engine": profile.engine.name(),
            "template": visible(&profile.origin),
            "memory_bytes": profile.memory_bytes,
            "allow_emulation": profile.may_emulate,
            "grace_seconds": profile.grace_seconds,
            "network": nic.map(|nic| &nic.network),
            "address": nic.map(|nic| nic.address.to_string()),
            "mac": nic.map(|nic| nic.mac.to_string()),
            "running_mac": running_mac.map(|mac| mac.to_string()),
            "last_stop": vps.last_stop.map(stop),
            "rules": Map::from_iter(modes),
            "bad_registrations_per_minute": profile.rules.bad_registrations_per_minute,
            "exclude_from_backup": profile.exclusion.name(),
            "replication_jobs": jobs(true),
            "backup_jobs": jobs(false),
            "recovery": self.recovery(vps),
            "exposure": self.exposure(vps),
            "drilled_at": time(vps.drilled_at),
            "task": self.compute.open_jobs().rfind(|job| job.vps() == Some(vps.id)).map(|job| job.id.to_string()),
            "created_at": vps.created_at.to_string(),
        })
    }

    /// The age of the newest recovery point beside its goal; null for a server without either.
    fn recovery(self, vps: &Vps) -> Value {
        let plans = self.compute.plans().filter(|plan| plan.is_replication() && plan.copies(vps));
        let (goal, newest) =
            (plans.map(|plan| plan.goal(self.now)).min(), self.compute.replicas(vps).next_back());
        let age = newest.map(|point| self.now.since(point.taken_at));
        if goal.is_none() && newest.is_none() {
            return Value::Null;
        }
        json!({
            "taken_at": time(newest.map(|point| point.taken_at)),
            "host": newest.map(|point| self.host(point.place.host)),
            "age_seconds": age.map(|age| age.as_secs()),
            "goal_seconds": goal.map(|goal| goal.as_secs()),
            "late": age.zip(goal).is_some_and(|(age, goal)| goal < age || newest.is_some_and(|point| self.is_in_the_future(point))),
        })
    }

    /// The same with what its host says now.
    pub(crate) fn vps_with_usage(self, vps: &Vps, usage: Option<&Usage>) -> Value {
        let storage = json!({
            "pool": vps.place.pool,
            "kind": self.compute.pool(&vps.place).map(|pool| pool.kind.name()),
            "provisioned_bytes": usage.map(|usage| usage.provisioned_bytes),
            "referenced_bytes": usage.and_then(|usage| usage.referenced_bytes),
            "exclusive_bytes": usage.and_then(|usage| usage.exclusive_bytes),
        });
        let load = usage.map(|usage| {
            let processes = usage.processes.iter().map(|process| {
                let (name, cpu) = (visible(&process.name), f64::from(process.cpu_permille) / 10.0);
                json!({ "id": process.id, "name": name, "cpu_percent": cpu, "memory_bytes": process.memory_bytes })
            });
            let stale = usage.stale_millis.map(|millis| self.now.before(std::time::Duration::from_millis(millis)));
            json!({ "memory_bytes": usage.memory_bytes, "processes": Vec::from_iter(processes), "stale_since": time(stale) })
        });
        let mut shown = self.vps(vps);
        if let Some(members) = shown.as_object_mut() {
            members.extend([("storage".to_owned(), storage), ("load".to_owned(), load.into())]);
        }
        shown
    }
}

pub(super) fn stop(stop: Stop) -> Value {
    json!({ "graceful": stop.is_graceful, "grace_seconds": stop.grace_seconds, "took_ms": stop.took_millis })
}
