//! Checks that each term has one leader, that each host votes once in a term, that no commit index
//! decreases, and that a host guarantees only what is durable.

use std::collections::{BTreeMap, BTreeSet};

use consensus::core::{Promise, Role, Status};
use log_format::ids::{HostId, LogIndex, Term};
use log_format::wal::LogPosition;

use super::{Checker, Violation, ensure};
use crate::disk::Held;
use crate::host::{Host, ProcessId};

#[derive(Default)]
pub(super) struct Leadership {
    leaders: BTreeMap<Term, HostId>,
    commits: BTreeMap<(HostId, ProcessId), LogIndex>,
    votes: BTreeMap<(HostId, Term), HostId>,
    /// Terms whose leader's log was checked.
    checked_terms: BTreeSet<Term>,
}

impl Leadership {
    pub(super) fn check(
        &mut self,
        host: HostId,
        process_id: ProcessId,
        status: &Status,
    ) -> Result<(), Violation> {
        if status.role == Role::Leader {
            let is_new = !self.leaders.contains_key(&status.term);
            let leader = *self.leaders.entry(status.term).or_insert(host);
            ensure(
                !is_new || self.is_elected(host, status),
                Checker::Members,
                || {
                    format!(
                        "host {host} leads term {} without a majority of {:?}",
                        status.term, status.voters
                    )
                },
            )?;
            ensure(leader == host, Checker::Leadership, || {
                format!("hosts {leader} and {host} lead term {}", status.term)
            })?;
        }
        let commit = self.commits.entry((host, process_id)).or_default();
        ensure(*commit <= status.commit, Checker::Leadership, || {
            format!("host {host} had committed {commit}, now {}", status.commit)
        })?;
        *commit = status.commit;
        Ok(())
    }

    /// Whether a majority of the voters has voted for a host.
    fn is_elected(&self, host: HostId, status: &Status) -> bool {
        let has_voted = |voter: &&HostId| {
            **voter == host || self.votes.get(&(**voter, status.term)) == Some(&host)
        };
        status.voters.len() < 2 * status.voters.iter().filter(has_voted).count()
    }

    /// The leader of a term must have everything that was committed in earlier terms.
    pub(super) fn check_log(
        &mut self,
        id: HostId,
        host: &Host,
        status: &Status,
        committed: LogPosition,
    ) -> Result<(), Violation> {
        if status.role != Role::Leader
            || status.term <= committed.term
            || !self.checked_terms.insert(status.term)
        {
            return Ok(());
        }
        // Entries that are not on the leader's disk yet are from its own term.
        let term = host
            .drive
            .reader()
            .and_then(|reader| reader.term(committed.index));
        ensure(committed.index <= status.last, Checker::Leadership, || {
            format!(
                "host {id} leads term {} without entry {committed}",
                status.term
            )
        })?;
        ensure(
            term.is_none_or(|term| term == committed.term),
            Checker::Leadership,
            || {
                format!(
                    "host {id} leads term {} with another entry than {committed}",
                    status.term
                )
            },
        )
    }

    /// Checks a guarantee of a host against its disk.
    pub(super) fn check_promise(
        &mut self,
        host: HostId,
        promise: Promise,
        durable: Held,
    ) -> Result<(), Violation> {
        let on_disk = durable.hard_state;
        match promise {
            Promise::Vote { term, candidate } => {
                let voted_for = *self.votes.entry((host, term)).or_insert(candidate);
                ensure(voted_for == candidate, Checker::Durability, || {
                    format!("host {host} votes for {voted_for} and for {candidate} in term {term}")
                })?;
                let holds =
                    term < on_disk.term || (term, Some(candidate)) == (on_disk.term, on_disk.vote);
                ensure(holds, Checker::Durability, || {
                    format!(
                        "host {host} votes for {candidate} in term {term}; its disk says {on_disk:?}"
                    )
                })
            }
            // In a later term, another leader may have replaced the entries.
            Promise::Entries { term, upto } => ensure(
                upto <= durable.last.index || term < on_disk.term,
                Checker::Durability,
                || {
                    format!(
                        "host {host} has entries up to {upto} in term {term}; its disk says {durable:?}"
                    )
                },
            ),
        }
    }
}
