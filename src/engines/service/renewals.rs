//! The requests that change leases. A change goes to memory, then to the kernel, then to disk.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use engine_protocol::{EngineResponse, LeaseGrant};
use log_format::event::Problem;
use log_format::ids::ServerId;

use super::leases::{Change, Expiry};
use super::locks::LockKind;
use super::{Service, find_guest, spawn_background};
use crate::network::deadline::Deadline;
use crate::problem::invalid;
use crate::process::{millis, since_boot};
use crate::records::held;

const MAX_AHEAD: Duration = Duration::from_secs(25 * 3_600);
/// How long an extension of leases waits for the disk. A stale expiry time on disk is safe, since
/// it is earlier than the real one.
const SAVE_TIMEOUT: Duration = Duration::from_millis(250);
/// The maximum number of background saves: one that is writing, and one that waits to write the
/// newest expiry times.
const MAX_SAVES: usize = 2;
/// The maximum number of threads that announce the servers of one request.
const MAX_ANNOUNCERS: usize = 16;

#[derive(Default)]
pub(super) struct Renewals {
    /// The lowest revision of the leases that may not yet be on disk and on every port.
    first_unsettled_revision: AtomicU64,
    settling: Mutex<()>,
    saves: AtomicUsize,
}

impl Service {
    pub(super) fn apply_lease_grant(
        self: &Arc<Self>,
        grant: &LeaseGrant,
    ) -> Result<EngineResponse, Problem> {
        let LeaseGrant {
            sequence,
            until_millis,
            renewed,
            released,
            revoked,
            fenced,
        } = grant;
        let requested_at = Duration::from_nanos(*sequence);
        let end = Duration::from_millis(*until_millis);
        let now = since_boot();
        if fenced
            .iter()
            .map(|server| server.confirmed_at)
            .chain([requested_at])
            .any(|time| time > now)
        {
            let now = now.as_nanos();
            return Err(invalid(format!(
                "the sequence {sequence} is in the future; the boot clock shows {now} ns"
            )));
        }
        if end > now + MAX_AHEAD {
            return Err(invalid(format!(
                "a lease until {until_millis} ms ends more than 25 hours ahead; the boot clock shows {} ms",
                millis(now)
            )));
        }
        let expiry = self.deadlines.expiry();
        self.change_leases(&Change {
            sequence: Some(requested_at),
            end,
            expiry,
            released,
            renewed,
            revoked,
            fenced,
        })?;
        Ok(EngineResponse::Leased {
            unplugs: expiry == Expiry::Unplug,
        })
    }

    /// Lets these servers run without a lease, until the next grant.
    pub(super) fn release_leases(self: &Arc<Self>, released: &[ServerId]) -> Result<(), Problem> {
        let now = since_boot();
        let expiry = Expiry::Stop;
        self.change_leases(&Change {
            sequence: None,
            end: now,
            expiry,
            released,
            renewed: &[],
            revoked: &[],
            fenced: &[],
        })
    }

    /// Fails if a running server is off the network because its lease has expired.
    pub(super) fn require_lease(&self, server: ServerId) -> Result<(), Problem> {
        self.leases.check_not_expired(server).or_else(|problem| {
            self.deadlines
                .is_kept_by_gateway(server)
                .then_some(())
                .ok_or(problem)
        })
    }

    fn change_leases(self: &Arc<Self>, change: &Change<'_>) -> Result<(), Problem> {
        let old_deadlines = self.leases.deadlines();
        self.leases.apply(change)?;
        let kernel_result = self.deadlines.sync_kernel();
        let now = since_boot();
        self.forget_leases_of_wiped_servers(change);
        let save_result = self.save_leases();
        let if_reconnected = |(server, old_deadlines): (ServerId, Deadline)| {
            (old_deadlines.end <= now && self.leases.check_not_expired(server).is_ok())
                .then_some(server)
        };
        self.announce_all(&Vec::from_iter(
            old_deadlines.into_iter().filter_map(if_reconnected),
        ));
        kernel_result.and(save_result)
    }

    /// Forgets the expired leases of wiped servers once the host no longer names them.
    fn forget_leases_of_wiped_servers(&self, change: &Change<'_>) {
        let is_named = |server: &ServerId| {
            change.revoked.contains(server)
                || change.renewed.iter().any(|(named, _)| named == server)
        };
        let unnamed = self
            .leases
            .expired()
            .into_iter()
            .filter(|server| !is_named(server));
        for server in unnamed.filter(|server| self.epochs.is_wiped(*server)) {
            self.leases.forget_if_expired(server);
        }
    }

    fn save_leases(self: &Arc<Self>) -> Result<(), Problem> {
        if self
            .renewals
            .first_unsettled_revision
            .load(Ordering::SeqCst)
            <= self.leases.revision()
        {
            return self.settle_leases();
        }
        let saves = &self.renewals.saves;
        let one_more = |count| (count < MAX_SAVES).then_some(count + 1);
        if saves
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, one_more)
            .is_err()
        {
            return Ok(());
        }
        let (sender, receiver) = mpsc::channel();
        let started = spawn_background(self, move |service| {
            let saved = service.leases.save();
            service.renewals.saves.fetch_sub(1, Ordering::SeqCst);
            // Fails if the request has stopped waiting.
            let _ = sender.send(saved);
        });
        if started.is_err() {
            saves.fetch_sub(1, Ordering::SeqCst);
        }
        started?;
        receiver.recv_timeout(SAVE_TIMEOUT).unwrap_or(Ok(()))
    }

    /// Saves the leases and brings every port in line with them, however long the disk takes.
    pub(super) fn settle_leases(&self) -> Result<(), Problem> {
        let _guard = held(&self.renewals.settling);
        let revision = self.leases.revision();
        self.leases
            .save()
            .and(self.deadlines.sync_files_and_ports())?;
        self.renewals
            .first_unsettled_revision
            .store(revision + 1, Ordering::SeqCst);
        Ok(())
    }

    /// Announces the addresses of servers that are plugged in again, in the background.
    fn announce_all(self: &Arc<Self>, servers: &[ServerId]) {
        for batch in servers
            .chunks(servers.len().div_ceil(MAX_ANNOUNCERS).max(1))
            .map(<[_]>::to_vec)
        {
            // If no thread starts, the neighbours find the servers by ARP later.
            let _ = spawn_background(self, move |service| {
                for server in batch {
                    service.announce(server);
                }
            });
        }
    }

    fn announce(&self, server: ServerId) {
        // A request that holds the lock either announces the server itself, or stops it.
        let Some(_lock) = self.locks.try_take(server, LockKind::Power) else {
            return;
        };
        let Some(guest) = find_guest(&self.server_dirs.of(server)) else {
            return;
        };
        tracing::info!("vps" = %server, "plugged in a server whose lease had run out");
        self.announcer.begin(server, guest.as_ref());
    }
}
