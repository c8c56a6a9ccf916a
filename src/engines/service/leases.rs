//! Leases: how long a server may be on the network without a renewal from the cluster. They keep a
//! host that is cut off from running a server that another host has taken over.
//!
//! The list of leased servers rarely changes and is synced to disk, so that no crash lets a server
//! run without a lease. The expiry times change every few seconds and are not synced: they are
//! times of the boot clock, and after a reboot every lease counts as expired.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use engine_protocol::fencing::FencedServer;
use log_format::event::{Problem, ProblemCode};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::DEFAULT_GRACE_PERIOD;
use crate::network::deadline::Deadline;
use crate::problem::{IoContext, invalid};
use crate::process::since_boot;
use crate::records::{self, held};

/// The maximum number of leases that the service keeps: many times the servers of a full host.
const MAX_LEASES: usize = 8_192;
const GRACE_PERIODS_FILE: &str = "leased.json";
const EXPIRY_TIMES_FILE: &str = "lease-ends.json";

pub(super) struct Leases {
    directory: PathBuf,
    boot: String,
    /// The leases in force. The lock is never held during a write, since a busy disk would then
    /// keep the watchdog from stopping a server in time.
    current: Mutex<Table>,
    /// The grace periods as they are on disk, so that their file is synced only when they change.
    saved: Mutex<Vec<(ServerId, Duration)>>,
}

/// What happens to a running server when its lease ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    /// The watchdog stops the server.
    Stop,
    /// The kernel unplugs the server's ports.
    Unplug,
}

/// The lease changes of one request. If a server is in several lists, the last list wins.
pub(super) struct Change<'a> {
    /// When the host made the request, by the boot clock; `None` if no host made it.
    pub(super) sequence: Option<Duration>,
    pub(super) end: Duration,
    pub(super) expiry: Expiry,
    pub(super) released: &'a [ServerId],
    pub(super) renewed: &'a [(ServerId, u32)],
    pub(super) revoked: &'a [ServerId],
    /// The renewed servers whose leases are also renewed by answers from their gateways.
    pub(super) fenced: &'a [FencedServer],
}

#[derive(Clone, Default)]
struct Table {
    leases: BTreeMap<ServerId, Lease>,
    /// Only servers whose lease is enforced by the kernel are listed here.
    fenced: BTreeMap<ServerId, FencedServer>,
    /// The highest sequence that was applied in this boot.
    sequence: Duration,
    /// Counts the changes that did more than extend leases.
    revision: u64,
}

#[derive(Clone, Copy)]
struct Lease {
    end: Duration,
    grace: Duration,
    expiry: Expiry,
}

#[derive(Default, Serialize, Deserialize)]
struct ExpiryTimes {
    boot: String,
    ends: Vec<(ServerId, Duration)>,
    #[serde(default)]
    sequence: Duration,
    /// The servers with [`Expiry::Unplug`], sorted.
    #[serde(default)]
    unplugs: Vec<ServerId>,
    #[serde(default)]
    fenced: Vec<FencedServer>,
}

pub(super) fn boot_id() -> Result<String, Problem> {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").failed_to("read the boot's id")
}

/// The deadline of a server's ports as it is on disk; `None` if they have none.
pub(super) fn saved_deadline(
    directory: &Path,
    server: ServerId,
) -> Result<Option<Deadline>, Problem> {
    let times = ExpiryTimes::read(directory, &boot_id()?)?;
    let end = times
        .ends
        .iter()
        .find_map(|(leased, end)| (*leased == server).then_some(*end));
    let fenced_server = times
        .fenced
        .into_iter()
        .find(|fenced| fenced.server == server);
    if !times.unplugs.contains(&server) {
        return Ok(None);
    }
    Ok(end.map(|end| Deadline { end, fenced_server }))
}

impl ExpiryTimes {
    fn read(directory: &Path, boot: &str) -> Result<Self, Problem> {
        let times = records::read::<Self>(&directory.join(EXPIRY_TIMES_FILE))?;
        Ok(times.filter(|times| times.boot == boot).unwrap_or_default())
    }
}

impl Table {
    fn fenced_after(&self, change: &Change<'_>) -> BTreeMap<ServerId, FencedServer> {
        let mut fenced = self.fenced.clone();
        let renewed = BTreeSet::from_iter(change.renewed.iter().map(|entry| entry.0));
        for server in change.released.iter().chain(&renewed) {
            fenced.remove(server);
        }
        let is_kept = |server: &&FencedServer| {
            change.expiry == Expiry::Unplug && renewed.contains(&server.server)
        };
        fenced.extend(
            change
                .fenced
                .iter()
                .filter(is_kept)
                .map(|server| (server.server, server.clone())),
        );
        for server in change.revoked {
            fenced.remove(server);
        }
        fenced
    }

    fn apply(&mut self, change: &Change<'_>, now: Duration) -> Result<(), Problem> {
        if let Some(late_sequence) = change.sequence.filter(|sequence| *sequence < self.sequence) {
            let late_sequence = late_sequence.as_nanos();
            let last_sequence = self.sequence.as_nanos();
            let detail = format!(
                "a later request has changed the leases (sequence {late_sequence} < {last_sequence})"
            );
            return Err(Problem::new(ProblemCode::Fenced, detail));
        }
        let mut leases = self.leases.clone();
        let end = change.end;
        let expiry = change.expiry;
        for server in change.released {
            leases.remove(server);
        }
        for (server, seconds) in change.renewed {
            leases.insert(
                *server,
                Lease {
                    end,
                    grace: Duration::from_secs((*seconds).into()),
                    expiry,
                },
            );
        }
        for server in change.revoked {
            let lease = leases.entry(*server).or_insert(Lease {
                end: now,
                grace: DEFAULT_GRACE_PERIOD,
                expiry,
            });
            // A server that the kernel has unplugged must not return to the network for its stop.
            let expiry = if lease.expiry == Expiry::Unplug {
                Expiry::Unplug
            } else {
                expiry
            };
            *lease = Lease {
                end: lease.end.min(now),
                expiry,
                ..*lease
            };
        }
        if leases.len() > MAX_LEASES {
            return Err(invalid(format!("a host keeps at most {MAX_LEASES} leases")));
        }
        let is_extended = |(server, old): (&ServerId, &Lease)| {
            let new = leases.get(server);
            new.is_some_and(|new| {
                new.end >= old.end && (new.grace, new.expiry) == (old.grace, old.expiry)
            })
        };
        let fenced = self.fenced_after(change);
        let fencing_paths = |servers: &BTreeMap<ServerId, FencedServer>| {
            Vec::from_iter(
                servers
                    .values()
                    .map(|server| (server.server, server.network.clone(), server.address)),
            )
        };
        let is_extension = leases.len() == self.leases.len()
            && self.leases.iter().all(is_extended)
            && fencing_paths(&fenced) == fencing_paths(&self.fenced);
        self.revision += u64::from(!is_extension);
        self.fenced = fenced;
        self.leases = leases;
        self.sequence = change.sequence.unwrap_or(self.sequence);
        Ok(())
    }
}

impl Leases {
    pub(super) fn open(directory: &Path) -> Result<Self, Problem> {
        let boot = boot_id()?;
        let saved: Vec<(ServerId, Duration)> =
            records::read(&directory.join(GRACE_PERIODS_FILE))?.unwrap_or_default();
        let times = ExpiryTimes::read(directory, &boot).unwrap_or_default();
        let ends = BTreeMap::from_iter(times.ends);
        let lease = |&(server, grace)| {
            let expiry = times
                .unplugs
                .binary_search(&server)
                .map_or(Expiry::Stop, |_| Expiry::Unplug);
            (
                server,
                Lease {
                    end: ends.get(&server).copied().unwrap_or_default(),
                    grace,
                    expiry,
                },
            )
        };
        let leases = BTreeMap::from_iter(saved.iter().map(lease));
        let fenced = times
            .fenced
            .into_iter()
            .filter(|server| leases.contains_key(&server.server));
        let fenced = fenced.map(|server| (server.server, server)).collect();
        let table = Table {
            leases,
            fenced,
            sequence: times.sequence,
            revision: 0,
        };
        Ok(Self {
            directory: directory.to_owned(),
            boot,
            current: Mutex::new(table),
            saved: Mutex::new(saved),
        })
    }

    /// Applies a change to the leases in memory, atomically.
    pub(super) fn apply(&self, change: &Change<'_>) -> Result<(), Problem> {
        held(&self.current).apply(change, since_boot())
    }

    /// Expires every lease in memory, and refuses all requests that were made before this call.
    pub(super) fn expire_all(&self) {
        let mut table = held(&self.current);
        let now = since_boot();
        for lease in table.leases.values_mut() {
            lease.end = lease.end.min(now);
        }
        table.fenced.clear();
        table.sequence = now;
        table.revision += 1;
    }

    /// Forgets the lease of a wiped server in memory if it has expired. A valid one is kept: it may
    /// be for the server's next epoch here, which would otherwise run without a lease.
    pub(super) fn forget_if_expired(&self, server: ServerId) {
        let mut table = held(&self.current);
        if table
            .leases
            .get(&server)
            .is_some_and(|lease| lease.end <= since_boot())
        {
            table.leases.remove(&server);
            table.fenced.remove(&server);
            table.revision += 1;
        }
    }

    /// A counter that increases with every change, except for a mere extension of leases.
    pub(super) fn revision(&self) -> u64 {
        held(&self.current).revision
    }

    pub(super) fn save(&self) -> Result<(), Problem> {
        let mut saved = held(&self.saved);
        let Table {
            leases,
            fenced,
            sequence,
            ..
        } = held(&self.current).clone();
        let ends = leases
            .iter()
            .map(|(server, lease)| (*server, lease.end))
            .collect();
        let unplugs = leases
            .iter()
            .filter(|(_, lease)| lease.expiry == Expiry::Unplug);
        let unplugs = unplugs.map(|(server, _)| *server).collect();
        records::replace_without_sync(
            &self.directory.join(EXPIRY_TIMES_FILE),
            &ExpiryTimes {
                boot: self.boot.clone(),
                ends,
                sequence,
                unplugs,
                fenced: fenced.into_values().collect(),
            },
        )?;
        let graces: Vec<_> = leases
            .iter()
            .map(|(server, lease)| (*server, lease.grace))
            .collect();
        if graces != *saved {
            records::write(&self.directory.join(GRACE_PERIODS_FILE), &graces)?;
            *saved = graces;
        }
        Ok(())
    }

    pub(super) fn check_not_expired(&self, server: ServerId) -> Result<(), Problem> {
        if held(&self.current)
            .leases
            .get(&server)
            .is_some_and(|lease| lease.end <= since_boot())
        {
            let detail = format!("the lease of {server} has run out; another host may run it now");
            return Err(Problem::new(ProblemCode::Fenced, detail));
        }
        Ok(())
    }

    pub(super) fn expired(&self) -> Vec<ServerId> {
        let table = held(&self.current);
        let now = since_boot();
        table
            .leases
            .iter()
            .filter(|(_, lease)| lease.end <= now)
            .map(|(server, _)| *server)
            .collect()
    }

    /// The servers that the watchdog must stop, each with what is left of its grace period. That
    /// period counts from the expiry, so that a late stop does not overlap a start elsewhere.
    pub(super) fn servers_to_stop(&self) -> Vec<(ServerId, Duration)> {
        let table = held(&self.current);
        let now = since_boot();
        let due = table
            .leases
            .iter()
            .filter(|(_, lease)| lease.expiry == Expiry::Stop && lease.end <= now);
        due.map(|(server, lease)| (*server, (lease.end + lease.grace).saturating_sub(now)))
            .collect()
    }

    /// The servers that the kernel must unplug when their lease ends, each with its deadline.
    pub(super) fn deadlines(&self) -> BTreeMap<ServerId, Deadline> {
        let table = held(&self.current);
        let unplugs = table
            .leases
            .iter()
            .filter(|(_, lease)| lease.expiry == Expiry::Unplug);
        unplugs
            .map(|(server, lease)| {
                (
                    *server,
                    Deadline {
                        end: lease.end,
                        fenced_server: table.fenced.get(server).cloned(),
                    },
                )
            })
            .collect()
    }

    /// Whether a server's gateway also renews its lease.
    pub(super) fn is_renewed_by_gateway(&self, server: ServerId) -> bool {
        held(&self.current).fenced.contains_key(&server)
    }

    pub(super) fn has_deadline(&self, server: ServerId) -> bool {
        held(&self.current)
            .leases
            .get(&server)
            .is_some_and(|lease| lease.expiry == Expiry::Unplug)
    }

    /// When a server's lease ends, by the boot clock; `None` if it needs none.
    pub(super) fn expires_at(&self, server: ServerId) -> Option<Duration> {
        held(&self.current)
            .leases
            .get(&server)
            .map(|lease| lease.end)
    }

    pub(super) fn grace(&self, server: ServerId) -> Option<Duration> {
        held(&self.current)
            .leases
            .get(&server)
            .map(|lease| lease.grace)
    }

    pub(super) fn leased_servers(&self) -> Vec<ServerId> {
        held(&self.current).leases.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: ServerId = ServerId::new([1; 16]);

    fn renewal(sequence: u64, end: u64) -> Change<'static> {
        let sequence = Some(Duration::from_secs(sequence));
        let end = Duration::from_secs(end);
        Change {
            sequence,
            end,
            expiry: Expiry::Unplug,
            released: &[],
            renewed: &[(ONE, 60)],
            revoked: &[],
            fenced: &[],
        }
    }

    #[test]
    fn only_an_extension_keeps_the_revision() {
        let mut table = Table::default();
        let revoked = |sequence| Change {
            renewed: &[],
            revoked: &[ONE],
            ..renewal(sequence, 0)
        };
        let released = |sequence| Change {
            renewed: &[],
            released: &[ONE],
            ..renewal(sequence, 0)
        };
        let changes = [
            (renewal(1, 20), 1),
            (renewal(2, 3_600), 1),
            (renewal(3, 20), 2),
            (
                Change {
                    expiry: Expiry::Stop,
                    ..renewal(4, 30)
                },
                3,
            ),
            (revoked(5), 4),
            (revoked(6), 4),
            (released(7), 5),
            (released(8), 5),
        ];
        for (change, revision) in changes {
            table.apply(&change, change.sequence.unwrap()).unwrap();
            assert_eq!(table.revision, revision, "{:?}", change.sequence);
        }
    }

    #[test]
    fn a_refused_request_changes_nothing() {
        let mut table = Table::default();
        table.apply(&renewal(5, 20), Duration::ZERO).unwrap();
        let too_many =
            Vec::from_iter((0..=MAX_LEASES as u128).map(|id| ServerId::new(id.to_be_bytes())));
        for change in [
            renewal(4, 99),
            Change {
                revoked: &too_many,
                ..renewal(6, 99)
            },
        ] {
            table.apply(&change, Duration::ZERO).unwrap_err();
            assert_eq!(
                (
                    table.leases.len(),
                    table.leases[&ONE].end.as_secs(),
                    table.sequence.as_secs()
                ),
                (1, 20, 5)
            );
        }
    }
}
