//! Announces the addresses of servers that have joined the network, within the ARP rate limit. A
//! server's start does not wait for the announcement.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use log_format::ids::ServerId;

use super::{Service, find_guest};
use crate::engine::Guest;
use crate::network::neighbours::await_budget;
use crate::process::since_boot;
use crate::qemu;
use crate::records::held;

/// The seconds between the rounds for a container, as in RFC 5227.
const CONTAINER_PAUSES: &[u64] = &[2];
/// The seconds between the rounds for a virtual machine. Its own driver sends the ARP, so the
/// rounds must continue until it has booted.
const MACHINE_PAUSES: &[u64] = &[1, 2, 3, 4, 5, 5, 10, 10, 10, 15, 15];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Round {
    /// The round's number. The first rounds of all servers have priority over repetitions.
    number: usize,
    due_at: Duration,
}

#[derive(Default)]
pub(super) struct Announcer {
    /// The next round of each server that has one.
    rounds: Mutex<BTreeMap<ServerId, Round>>,
    changed: Condvar,
}

impl Announcer {
    /// Announces a server's MAC addresses to the switches at once, and schedules the announcement
    /// of its IP addresses.
    pub(super) fn begin(&self, server: ServerId, guest: &dyn Guest) {
        self.enqueue(server);
        if let Err(problem) = guest.announce_macs() {
            tracing::warn!("vps" = %server, "cannot announce a server: {problem}");
        }
    }

    pub(super) fn enqueue(&self, server: ServerId) {
        held(&self.rounds).insert(
            server,
            Round {
                number: 0,
                due_at: since_boot(),
            },
        );
        self.changed.notify_one();
    }

    fn await_round(&self) -> (ServerId, Round) {
        let mut rounds = held(&self.rounds);
        loop {
            let now = since_boot();
            let due = rounds
                .iter()
                .filter(|(_, round)| round.due_at <= now)
                .min_by_key(|(_, round)| **round);
            if let Some(next) = due
                .map(|(server, _)| *server)
                .and_then(|server| rounds.remove_entry(&server))
            {
                return next;
            }
            let pause = rounds
                .values()
                .map(|round| round.due_at.saturating_sub(now))
                .min();
            rounds = match pause {
                Some(pause) => {
                    self.changed
                        .wait_timeout(rounds, pause)
                        .unwrap_or_else(PoisonError::into_inner)
                        .0
                }
                None => self
                    .changed
                    .wait(rounds)
                    .unwrap_or_else(PoisonError::into_inner),
            };
        }
    }
}

impl Service {
    pub(super) fn keep_announcing(self: &Arc<Self>) {
        loop {
            let (server, round) = self.announcer.await_round();
            let server_dir = self.server_dirs.of(server);
            let Some(guest) = find_guest(&server_dir) else {
                continue;
            };
            await_budget();
            if let Err(problem) = guest.announce() {
                tracing::debug!("vps" = %server, "cannot announce a server, which may have stopped: {problem}");
            }
            let pauses = if qemu::hardware::is_recorded(&server_dir) {
                MACHINE_PAUSES
            } else {
                CONTAINER_PAUSES
            };
            if let Some(seconds) = pauses.get(round.number) {
                let next = Round {
                    number: round.number + 1,
                    due_at: since_boot() + Duration::from_secs(*seconds),
                };
                held(&self.announcer.rounds).entry(server).or_insert(next);
            }
        }
    }
}
