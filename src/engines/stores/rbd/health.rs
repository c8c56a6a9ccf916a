//! Whether Ceph accepts this host's writes, how much free space it has, and which settings should
//! be changed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use engine_protocol::PoolFault;
use log_format::event::{MissingPrerequisite, Problem, ProblemCode};
use serde_json::Value;

use super::{SharedPool, claims, device};
use crate::records::held;
use crate::stores::Capacity;

/// A write that waits for this long counts as a stall.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// If a write takes longer than this, the host checks whether Ceph is full.
const QUICK_PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const CAPACITY_INTERVAL: Duration = Duration::from_secs(60);
/// The probe rotates through this many objects, which lie on different disks.
const PROBE_OBJECTS: u8 = 16;
/// The settings with which a dead disk holds writes for about 9 s, instead of 24 s.
const HEARTBEAT_SETTINGS: [(&str, &str); 4] = [
    ("osd_heartbeat_grace", "5"),
    ("osd_heartbeat_interval", "1"),
    ("osd_mon_report_interval", "1"),
    ("mon_osd_adjust_heartbeat_grace", "false"),
];
/// A client address that no real client has.
const NO_CLIENT: &str = "127.0.0.1:1/1";

#[derive(Default)]
pub(super) struct Health {
    /// Why Ceph has not accepted this host's last probe.
    pub(super) refusal: Option<ProblemCode>,
    capacity: Option<(Instant, Option<Capacity>)>,
    probe: u8,
    /// The busy devices, each with its count of completed requests, and the time since which that
    /// count is unchanged.
    busy_devices: BTreeMap<String, (u64, Instant)>,
}

impl SharedPool {
    /// The capacity at the last check. Ceph reports none without a manager.
    pub(crate) fn capacity(&self) -> Option<Capacity> {
        held(&self.health).capacity?.1
    }

    /// Fails unless Ceph accepts a write.
    pub(crate) fn probe(&self) -> Result<(), Problem> {
        self.probe_within(STALL_TIMEOUT)
    }

    /// Checks now whether Ceph is full, ahead of the next periodic check, since a sync on a full
    /// Ceph would block for ever.
    pub(crate) fn record_if_full(&self) {
        let is_known = held(&self.health).refusal == Some(ProblemCode::NoSpace);
        if !is_known && self.probe_within(QUICK_PROBE_TIMEOUT).is_err() && self.is_full() {
            held(&self.health).refusal = Some(ProblemCode::NoSpace);
        }
    }

    fn probe_within(&self, limit: Duration) -> Result<(), Problem> {
        let object = format!("palisade-probe-{}", held(&self.health).probe);
        self.ceph
            .call_within(limit, "rados", &["setomapval", &object, "written", "1"])
            .map(drop)
    }

    /// Checks for a fault, without touching a file system in an image. A single device that seems
    /// stuck raises the alert, but blocks no request.
    pub(crate) fn check(&self) -> Option<PoolFault> {
        let is_refusing = self.probe().is_err();
        let fault = (self.has_stuck_device() || is_refusing).then(|| {
            if self.is_full() {
                PoolFault::CephFull
            } else {
                PoolFault::CephStalled
            }
        });
        let is_capacity_due = {
            let mut health = held(&self.health);
            health.refusal = is_refusing.then_some(match fault {
                Some(PoolFault::CephFull) => ProblemCode::NoSpace,
                _ => ProblemCode::TargetUnreachable,
            });
            health.probe = (health.probe + u8::from(!is_refusing)) % PROBE_OBJECTS;
            health
                .capacity
                .is_none_or(|(at, _)| at.elapsed() > CAPACITY_INTERVAL)
        };
        if is_capacity_due && fault != Some(PoolFault::CephStalled) {
            let capacity = self.measure_capacity();
            held(&self.health).capacity = Some((Instant::now(), capacity));
            claims::lift_one_expired_fence(&self.ceph);
        }
        fault
    }

    fn has_stuck_device(&self) -> bool {
        let before = std::mem::take(&mut held(&self.health).busy_devices);
        let waiting = BTreeMap::from_iter(self.open_servers().into_iter().filter_map(|server| {
            let name = self
                .device(server)
                .mounted()?
                .device
                .strip_prefix("/dev/")?
                .to_owned();
            let counts = std::fs::read_to_string(format!("/sys/block/{name}/stat")).ok()?;
            let (completed, is_busy) = requests_in(&counts)?;
            let since = before
                .get(&name)
                .filter(|entry| entry.0 == completed)
                .map_or_else(Instant::now, |entry| entry.1);
            is_busy.then_some((name, (completed, since)))
        }));
        let is_stuck = waiting
            .values()
            .any(|(_, since)| since.elapsed() > STALL_TIMEOUT);
        held(&self.health).busy_devices = waiting;
        is_stuck
    }

    /// This pool's row in a table that a Ceph command prints. `column` is the column with the
    /// pool's name.
    fn pool_row(&self, arguments: &[&str], table: &str, column: &str) -> Option<Value> {
        let output = self
            .ceph
            .call_within(
                STALL_TIMEOUT / 2,
                "ceph",
                &[arguments, &["--format=json"]].concat(),
            )
            .ok()?;
        let response: Value = serde_json::from_str(&output).ok()?;
        response
            .pointer(table)?
            .as_array()?
            .iter()
            .find(|row| {
                row.get(column)
                    .is_some_and(|name| *name == self.ceph.access.pool)
            })
            .cloned()
    }

    fn settings(&self) -> Option<Value> {
        self.pool_row(&["osd", "pool", "ls", "detail"], "", "pool_name")
    }

    pub(super) fn is_full(&self) -> bool {
        let has_flag = |row: Value| {
            Some(
                row.get("flags_names")?
                    .as_str()?
                    .split(',')
                    .any(|flag| flag == "full"),
            )
        };
        self.settings().and_then(has_flag) == Some(true)
    }

    fn measure_capacity(&self) -> Option<Capacity> {
        let row = self.pool_row(&["df", "detail"], "/pools", "name")?;
        let [used, free, quota] = ["stored", "max_avail", "quota_bytes"]
            .map(|name| row.get("stats")?.get(name)?.as_u64());
        let total_bytes = used?
            .saturating_add(free?)
            .min(quota.filter(|bytes| *bytes > 0).unwrap_or(u64::MAX));
        if total_bytes == 0 {
            return None;
        }
        Some(Capacity {
            total_bytes,
            free_bytes: total_bytes.saturating_sub(used?),
        })
    }

    /// What should be changed about the key and in Ceph.
    pub(crate) fn configuration_advice(&self) -> Result<Vec<MissingPrerequisite>, Problem> {
        self.probe()?;
        let user = &self.ceph.access.user;
        let pool = &self.ceph.access.pool;
        let mut advice = Vec::new();
        let mut add = |what: &str, remedy: &str| {
            advice.push(MissingPrerequisite {
                what: what.to_owned(),
                remedy: remedy.to_owned(),
            })
        };
        let ask = |arguments: &[&str]| match self.ceph.call("ceph", arguments) {
            Err(problem) if problem.code == ProblemCode::TargetUnreachable => Err(problem),
            answer => Ok(answer.ok()),
        };
        let caps = format!(
            r#"mon 'profile rbd, allow command "osd blocklist", allow command "config get"' osd 'profile rbd pool={pool}'"#
        );
        let set_caps = format!("ceph auth caps client.{user} {caps}");
        if let Err(problem) = device::test_image_access(&self.ceph) {
            add(
                &format!("this host cannot use an image, so no server would start: {problem}"),
                "journalctl --dmesg",
            );
        }
        if ask(&["osd", "blocklist", "add", NO_CLIENT, "1"])?.is_none() {
            add(
                "the key cannot fence, so no server would fail over",
                &set_caps,
            );
        } else if ask(&["osd", "blocklist", "rm", NO_CLIENT])?.is_none() {
            add(
                "the key cannot lift a fence, so Ceph's blocklist grows with each failover",
                &set_caps,
            );
        }
        if ask(&["config-key", "ls"])?.is_some() {
            add(
                "the key can administer Ceph; give the pool another",
                &format!("ceph auth get-or-create client.palisade {caps}"),
            );
        }
        for (name, wanted) in HEARTBEAT_SETTINGS {
            let Some(value) = ask(&[
                "config",
                "get",
                if name.starts_with("mon") {
                    "mon"
                } else {
                    "osd"
                },
                name,
            ])?
            else {
                add(
                    "the key cannot read how long a dead disk stalls calls",
                    &set_caps,
                );
                break;
            };
            let value = value.trim();
            if value
                .parse::<u32>()
                .map_or(value != wanted, |number| wanted.parse().ok() < Some(number))
            {
                let what = format!(
                    "{name} is {value}, so a dead disk stalls calls for longer than needed"
                );
                add(&what, &format!("ceph config set global {name} {wanted}"));
            }
        }
        if self
            .settings()
            .and_then(|row| row.get("min_size")?.as_u64())
            == Some(1)
        {
            let remedy =
                format!("ceph osd pool set {pool} size 3 && ceph osd pool set {pool} min_size 2");
            add(
                "Ceph acknowledges a write that is on one disk only",
                &remedy,
            );
        }
        Ok(advice)
    }
}

/// Reads the file `stat` of a block device: its completed reads, writes, discards and flushes, and
/// whether any request is in flight.
fn requests_in(stat: &str) -> Option<(u64, bool)> {
    let number_of = |index| stat.split_whitespace().nth(index)?.parse::<u64>().ok();
    Some((
        [0, 4, 11, 15].into_iter().filter_map(number_of).sum(),
        number_of(8)? > 0,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_that_only_reads_makes_progress() {
        let after = |reads| requests_in(&format!("{reads} 0 800 9 5 0 40 2 1 11 11 0 0 0 0 3 1"));
        assert_eq!(
            [after(100), after(101)],
            [Some((108, true)), Some((109, true))]
        );
    }
}
