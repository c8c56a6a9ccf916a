//! Applies committed entries: decodes them, folds them into the models, and turns them into changes
//! of the firewall plan.
//!
//! Only this module changes the committed state. The code for each kind of event is in the package
//! `projections`.

use log_format::envelope::Envelope;
use log_format::event::{AttackEvent, Event};
use log_format::ids::{LogIndex, Term};
use log_format::wal::LogEntry;
use projections::protection::firewall;
use projections::protection::firewall::FirewallChange;

use super::state::foldable;
use super::submit::Speculation;
use super::{HaltReason, Node, Outcome, Output};

/// The bytes of entries that are read and folded at once. This bounds the memory while a long log
/// is folded at the start, and the length of an iteration while a host folds a snapshot.
pub(super) const READ_BYTES: usize = 4 << 20;

impl Node {
    /// Folds all committed entries up to `upto`.
    pub(super) fn apply_upto(&mut self, upto: LogIndex, outputs: &mut Vec<Output>) {
        self.apply(upto, usize::MAX, outputs);
    }

    /// Handles a new commit index. The entries are folded at once, unless a snapshot is still being
    /// folded; then they follow it.
    pub(super) fn handle_commit(&mut self, upto: LogIndex, outputs: &mut Vec<Output>) {
        match self.behind {
            Some(behind) => self.behind = Some(behind.max(upto)),
            None => self.apply_upto(upto, outputs),
        }
    }

    /// Folds the commit that this iteration has deferred.
    pub(super) fn fold_deferred_commit(&mut self, outputs: &mut Vec<Output>) {
        if let Some(upto) = self.unfolded.take() {
            self.handle_commit(upto, outputs);
        }
    }

    /// Folds one chunk of a snapshot at the end of an iteration, so that other inputs are handled
    /// in between.
    pub(super) fn fold_snapshot_chunk(&mut self, outputs: &mut Vec<Output>) {
        if let Some(upto) = self.behind {
            self.apply(upto, 1, outputs);
        }
    }

    /// Whether more of a snapshot is to be folded. Then the next iteration need not wait for an
    /// input.
    pub fn is_folding(&self) -> bool {
        self.behind.is_some() && !self.is_halted
    }

    /// Folds the rest of a snapshot at once, for a step that needs all of it.
    pub(super) fn fold_rest_of_snapshot(&mut self, outputs: &mut Vec<Output>) {
        if let Some(upto) = self.behind {
            self.apply_upto(upto, outputs);
        }
    }

    fn apply(&mut self, upto: LogIndex, max_chunks: usize, outputs: &mut Vec<Output>) {
        let from = self.applied;
        let mut changes = FirewallChange::default();
        for _ in 0..max_chunks {
            if upto <= self.applied || self.is_halted {
                break;
            }
            if let Err(reason) = self.apply_chunk(upto, &mut changes, outputs) {
                return self.halt(reason, outputs);
            }
        }
        // A fetched state may leave nothing to fold. Its members are reported only from here on.
        let is_snapshot_done = self
            .behind
            .take_if(|behind| *behind <= self.applied)
            .is_some();
        #[cfg(bug = "stale_members_after_fetch")]
        let is_snapshot_done =
            is_snapshot_done && !log_format::planted::is_on("stale_members_after_fetch");
        if !changes.is_empty() {
            // One output for all entries: the firewall's thread is woken once.
            outputs.push(Output::Firewall {
                changes,
                upto: self.applied,
            });
        }
        if from < self.applied || is_snapshot_done {
            self.after_applying(outputs);
        }
    }

    /// Runs the steps that wait for folded entries: reports the applied index and the members, and
    /// answers commands and reads.
    pub(super) fn after_applying(&mut self, outputs: &mut Vec<Output>) {
        outputs.push(Output::Applied {
            index: self.applied,
        });
        self.report_members(outputs);
        self.answer_folded_commands(outputs);
        self.finish_reads(outputs);
    }

    fn apply_chunk(
        &mut self,
        upto: LogIndex,
        changes: &mut FirewallChange,
        outputs: &mut Vec<Output>,
    ) -> Result<(), HaltReason> {
        let from = self.applied.next();
        let entries = self
            .core
            .entries(from, upto.next(), READ_BYTES)
            .map_err(|source| HaltReason::Unreadable { from, source })?;
        for entry in entries {
            // Entries that consensus writes itself (a new leader's first entry, membership changes)
            // carry no events.
            if let Some(envelope) = self.envelope_of(&entry)? {
                changes.merge(self.apply_envelope(entry.index, &envelope));
            }
            self.tracker.add_entry_bytes(entry.data.len());
            self.applied = entry.index;
            self.answer_waiting(entry.index, entry.term, outputs);
        }
        Ok(())
    }

    /// Decodes an entry. A leader still has the envelopes of the entries that it wrote itself.
    fn envelope_of(&mut self, entry: &LogEntry) -> Result<Option<Envelope>, HaltReason> {
        let leader_term = self.speculation.as_ref().map(Speculation::term);
        match self.in_flight.remove(&entry.index) {
            Some(written) if leader_term == Some(entry.term) => {
                debug_assert_eq!(Some(&written), foldable(entry).ok().flatten().as_ref());
                Ok(Some(written))
            }
            Some(_) | None => foldable(entry),
        }
    }

    fn apply_envelope(&mut self, index: LogIndex, envelope: &Envelope) -> FirewallChange {
        let span = tracing::debug_span!("apply", host = %self.identity.host, %index, command_id = %envelope.command);
        let _entered = span.enter();
        self.state.write().evolve(index, envelope);
        for recorded in &envelope.events {
            self.tracker
                .track_event(&recorded.event, index, self.identity.host);
            log_event(&recorded.event);
        }
        firewall::changes_of(
            envelope,
            &self.state.read().protection(),
            self.identity.host,
        )
    }

    /// Answers the commands that wait for the entry at `index`, which is now committed. A command
    /// that was proposed there in another term has been overwritten.
    fn answer_waiting(&mut self, index: LogIndex, term: Term, outputs: &mut Vec<Output>) {
        for (expected, requester) in self.waiting.remove(&index).unwrap_or_default() {
            let outcome = if expected == term {
                Outcome::Committed { index }
            } else {
                Outcome::Unknown
            };
            self.answer(requester, outcome, outputs);
        }
    }

    /// Answers the commands that are now folded here, once for the whole iteration. Also lifts
    /// provisional blocks that the log did not confirm.
    pub(super) fn answer_folded_commands(&mut self, outputs: &mut Vec<Output>) {
        self.is_settling_due = false;
        for source in self.outbox.answer_folded(self.applied, outputs) {
            #[cfg(bug = "provisional_not_lifted")]
            if log_format::planted::is_on("provisional_not_lifted") {
                continue;
            }
            if !self.state.read().drops(source) {
                outputs.push(Output::LiftProvisional { source });
            }
        }
    }
}

/// Writes a line about an event to the host's text log. Attackers' addresses are included, since
/// they are the attack record itself.
fn log_event(event: &Event) {
    if let Event::Attack(AttackEvent::Observed(attack)) = event {
        tracing::info!(
            source = %attack.source,
            victim = %attack.victim,
            attack = attack.attack.name(),
            rule = attack.rule.name(),
            evidence = attack.evidence.name(),
            user_agent = attack.user_agent.visible(),
            count = attack.count,
            "attack observed"
        );
    }
    if let Event::Denylist(change) = event {
        // This is logged only at the debug level: the addresses may be customers', and the text log
        // is less protected than the cluster's log.
        tracing::debug!(change = ?change, "address list changed");
    }
}
