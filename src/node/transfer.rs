//! Leadership transfer. Any host may request it, the leader decides, and it is done once another
//! host leads.
//!
//! The request travels like a command and makes no event. A leader that has lost its leadership
//! answers with an unknown outcome, so the requesting host repeats the command. The next leader
//! accepts it if it is the requested one.

use consensus::core::Input as CoreInput;
use consensus::core::membership::CATCH_UP_ENTRIES;
use log_format::ids::HostId;
use projections::common::RefusalText;

use super::submit::{Requester, refuse};
use super::{Node, Now, Outcome, Output};

/// The ticks after which a transfer has failed. Raft gives the other host one election timeout, 1 s
/// to 2 s. The rest of the time is left for commands, since raft accepts none during a transfer.
const TIMEOUT_TICKS: u32 = 25;
/// The maximum number of hosts that wait for one transfer. Each repeats only its own request, and a
/// cluster has no more hosts than this.
const MAX_WAITING: usize = 64;

/// A transfer under way.
#[derive(Debug)]
pub(super) struct Transfer {
    to: HostId,
    ticks: u32,
    waiting: Vec<Requester>,
}

impl Node {
    /// Handles a request that this leader hand over to another member.
    pub(super) fn handle_transfer_request(
        &mut self,
        to: HostId,
        requester: Requester,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        if to == self.identity.host {
            let index = self.applied;
            return self.answer(requester, Outcome::Committed { index }, outputs);
        }
        if self.state.read().is_witness(to) {
            let detail = format!(
                "host {to} is a witness, which would hand the leadership on; choose another"
            );
            return self.answer(requester, refuse("not_a_voter", detail), outputs);
        }
        if let Some(under_way) = &mut self.transfer {
            if under_way.to != to {
                let detail = format!(
                    "leadership goes to host {} just now; try again",
                    under_way.to
                );
                return self.answer(requester, refuse("transfer_under_way", detail), outputs);
            }
            if !under_way.waiting.contains(&requester) && under_way.waiting.len() < MAX_WAITING {
                under_way.waiting.push(requester);
            }
            return;
        }
        if let Err(refused) = self.check_can_take_over(to, now) {
            return self.answer(requester, refused, outputs);
        }
        self.transfer = Some(Transfer {
            to,
            ticks: 0,
            waiting: vec![requester],
        });
        self.drive_consensus(CoreInput::Transfer { to }, now, outputs);
    }

    /// Starts a transfer that no user has requested, because this leader must step down. Returns
    /// false if another transfer is in progress.
    pub(super) fn start_transfer(
        &mut self,
        to: HostId,
        now: Now,
        outputs: &mut Vec<Output>,
    ) -> bool {
        if self.transfer.is_some() {
            return false;
        }
        self.transfer = Some(Transfer {
            to,
            ticks: 0,
            waiting: Vec::new(),
        });
        self.drive_consensus(CoreInput::Transfer { to }, now, outputs);
        true
    }

    /// Checks that a host could lead within moments. The error is the answer for the requester.
    pub(super) fn check_can_take_over(&self, to: HostId, now: Now) -> Result<(), Outcome> {
        let status = self.core.status();
        if !status.voters.contains(&to) {
            let detail = RefusalText::advised(
                format!("host {to} has no vote"),
                "choose a follower, as `palisade cluster status` shows them, or wait until the host has \
                 its vote",
            );
            return Err(refuse("not_a_voter", detail));
        }
        if let Some(silence) = self.peers.silence_of(to, now) {
            let seconds = silence.as_secs();
            let detail =
                format!("host {to} has not answered for {seconds} s; choose a follower that does");
            return Err(refuse("host_silent", detail));
        }
        let progress = status.progress.iter().find(|(host, _)| *host == to);
        let matched = progress.map_or(0, |(_, matched)| matched.get());
        let missing_entries = status.last.get().saturating_sub(matched);
        if missing_entries > CATCH_UP_ENTRIES {
            let detail = format!(
                "host {to} lacks {missing_entries} entries; try again when it has caught up"
            );
            return Err(refuse("host_lags", detail));
        }
        Ok(())
    }

    /// Counts one tick of the transfer.
    pub(super) fn tick_transfer(&mut self, outputs: &mut Vec<Output>) {
        let Some(under_way) = &mut self.transfer else {
            return;
        };
        under_way.ticks += 1;
        if under_way.ticks >= TIMEOUT_TICKS {
            let to = under_way.to;
            let detail = format!(
                "host {to} did not take over in time and this host goes on leading; look at that host's network and \
                 disk, or choose another"
            );
            self.end_transfer(&refuse("not_taken_over", detail), outputs);
        }
    }

    /// Ends the transfer, and answers all requesters that wait for it.
    pub(super) fn end_transfer(&mut self, outcome: &Outcome, outputs: &mut Vec<Output>) {
        for requester in self
            .transfer
            .take()
            .into_iter()
            .flat_map(|transfer| transfer.waiting)
        {
            self.answer(requester, outcome.clone(), outputs);
        }
    }
}
