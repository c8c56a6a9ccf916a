//! The iterations of a host's event loop, and the work of its writer.

use consensus::core::Promise;
use consensus::rt::writer::WriterError;
use log_format::ids::HostId;
use log_format::wal::{AppendError, SpareProgress};
use node::spool_worker::SpoolOrder;
use node::{Outcome, Output, PeerMessage};

use super::{Event, IDLE_STEP, WRITER_IDLE, WRITER_WITHIN, World, damage};
use crate::chapter_worker::ChapterOrder;
use crate::check::{Checker, Violation, ensure, status_line};
use crate::disk::{End, Released, WriteFault};
use crate::host::Host;
use crate::network::SendOutcome;

impl World {
    pub(super) fn iteration(&mut self, id: HostId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        let (mut outputs, ending) = if host.is_spoiled {
            match damage::iterate_on_damaged_disk(host, self.now) {
                Ok(iteration) => iteration,
                Err(panic_text) => return self.handle_abort(id, &panic_text),
            }
        } else {
            host.iteration(self.now)
        };
        self.check_after_iteration(id)?;
        let Some((output_count, downtime)) = ending else {
            return self.carry_out_all(id, outputs);
        };
        outputs.truncate(output_count);
        self.carry_out_all(id, outputs)?;
        self.crash(id, End::Killed, downtime);
        Ok(())
    }

    pub(super) fn carry_out_all(
        &mut self,
        id: HostId,
        outputs: Vec<Output>,
    ) -> Result<(), Violation> {
        let Some(process_id) = self.hosts.get(&id).map(Host::process_id) else {
            return Ok(());
        };
        for output in outputs {
            // An output may have ended the process.
            if self
                .hosts
                .get(&id)
                .is_some_and(|host| host.has_process_id(process_id))
            {
                self.carry_out(id, output)?;
            }
        }
        self.wake_writer(id);
        Ok(())
    }

    /// Checks a host after an iteration, before its messages are sent.
    fn check_after_iteration(&mut self, id: HostId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get(&id) else {
            return Ok(());
        };
        let entries_before = self.checks.entry_count();
        self.checks.check_after_iteration(id, host)?;
        if entries_before < self.checks.entry_count()
            && let Some(node) = host.node()
        {
            let status_line = status_line(&node.consensus(), node.applied());
            self.trace
                .line(self.now, format_args!("host {id}: {status_line}"));
            self.update_members();
        }
        self.check_votes()
    }

    fn carry_out(&mut self, id: HostId, output: Output) -> Result<(), Violation> {
        match output {
            Output::Send { to, message } => self.send(id, to, message)?,
            Output::Spool(record) => self.order_spool(id, SpoolOrder::Append(record)),
            Output::SpoolTaken { upto } => self.order_spool(id, SpoolOrder::Taken(upto)),
            Output::ReadSpool { from, most } => {
                self.order_spool(id, SpoolOrder::Read { from, most })
            }
            Output::Seal(order) => self.order_chapters(id, ChapterOrder::Seal(Box::new(order))),
            Output::Count(order) => self.order_chapters(id, ChapterOrder::Count(order)),
            Output::Fetch(order) => self.order_chapters(id, ChapterOrder::Fetch(order)),
            Output::Housekeeping(housekeeping) => {
                self.order_chapters(id, ChapterOrder::Chore(housekeeping))
            }
            Output::Erase(order) => self.order_erasure(id, order),
            Output::Plan { plan, upto: _ } => {
                if let Some(host) = self.hosts.get_mut(&id) {
                    host.converge(&plan);
                }
            }
            Output::Retire { below, erased } => self.order_retirement(id, below, erased),
            Output::Persist(request) => {
                if let Some(host) = self.hosts.get_mut(&id) {
                    host.drive.submit(request);
                }
            }
            Output::Reply { ticket, outcome } => {
                if let Some(submission) = self.workload.take_request(ticket) {
                    self.trace.line(
                        self.now,
                        format_args!("host {id}: {:?} is {outcome:?}", submission.number),
                    );
                    self.checks.answered(&submission, &outcome, self.now);
                    self.continue_administering(id, &submission, &outcome)?;
                    match outcome {
                        Outcome::Committed { .. } => self.counters.committed += 1,
                        Outcome::Rejected(_) => self.counters.rejected += 1,
                        Outcome::Unknown | Outcome::Busy => self.schedule_retry(submission),
                    }
                }
            }
            Output::Halt(reason) => self.handle_halt(id, &reason)?,
            Output::Firewall { changes, upto: _ } => {
                if let Some(host) = self.hosts.get_mut(&id) {
                    host.apply_firewall_change(&changes);
                    let addresses = &changes.addresses;
                    self.trace
                        .line(self.now, format_args!("host {id}: enforces {addresses:?}"));
                }
            }
            Output::LiftProvisional { source } => {
                if let Some(host) = self.hosts.get_mut(&id) {
                    host.lift_provisional_block(source);
                    self.trace
                        .line(self.now, format_args!("host {id}: lifts {source}"));
                }
            }
            Output::ReadReady { ticket, index } => {
                self.confirm_state_after_read(ticket);
                let node = self.hosts.get(&id).and_then(Host::node);
                if let (Some(node), Some((_, called_at))) = (node, self.reads.remove(&ticket)) {
                    let version = node.model().settings().version;
                    let applied = node.applied();
                    ensure(index <= applied, Checker::Linear, || {
                        format!(
                            "host {id} answers a read before it has applied it: {index} of {applied}"
                        )
                    })?;
                    self.counters.reads += 1;
                    self.checks
                        .record_settings_read(called_at, self.now, version);
                }
            }
            Output::ReadRefused { ticket } => drop(self.reads.remove(&ticket)),
            Output::Members(members) => self.set_transport_members(id, &members),
            Output::Applied { .. }
            | Output::Disputed(_)
            | Output::Cluster(_)
            | Output::Trust(_)
            | Output::StateHash { .. }
            | Output::Progress { .. }
            | Output::Handover(_) => {}
        }
        Ok(())
    }

    fn send(&mut self, from: HostId, to: HostId, message: PeerMessage) -> Result<(), Violation> {
        if let (PeerMessage::Raft(raft), Some(host)) = (&message, self.hosts.get(&from)) {
            self.checks
                .check_message(from, Promise::of(raft), host.drive.held())?;
            let indexes: Vec<u64> = raft.entries.iter().map(|entry| entry.index).collect();
            let is_consecutive = (raft.index + 1..)
                .zip(&indexes)
                .all(|(expected, index)| expected == *index);
            // New proposals have no index yet.
            let is_proposed = indexes.iter().all(|index| *index == 0);
            ensure(is_proposed || is_consecutive, Checker::Log, || {
                format!(
                    "host {from} sends the entries {indexes:?} behind {}",
                    raft.index
                )
            })?;
        }
        let is_peer = self
            .hosts
            .get(&from)
            .is_some_and(|host| host.accepts_peer(to));
        let delivery = if is_peer {
            self.network.send(self.now, from, to)
        } else {
            SendOutcome::Refused
        };
        self.trace.line(
            self.now,
            format_args!("{from} -> {to}: {} {delivery:?}", Shown(&message)),
        );
        match delivery {
            SendOutcome::Refused => {
                if let (PeerMessage::Raft(_), Some(host)) = (&message, self.hosts.get_mut(&from)) {
                    host.note_unreachable(to);
                }
            }
            SendOutcome::Arrives(after) => {
                for after in after {
                    self.schedule(
                        after,
                        Event::Arrives {
                            from,
                            to,
                            message: message.clone(),
                        },
                    );
                }
            }
        }
        Ok(())
    }

    fn wake_writer(&mut self, id: HostId) {
        let Some(host) = self
            .hosts
            .get_mut(&id)
            .filter(|host| host.drive.wants_to_write())
        else {
            return;
        };
        let process_id = host.process_id();
        let after = self.prng.log_uniform_up_to(WRITER_WITHIN);
        self.schedule(after, Event::WriterTakes(id, process_id));
    }

    pub(super) fn writer_takes(&mut self, id: HostId) -> Result<(), Violation> {
        let Some(host) = self
            .hosts
            .get_mut(&id)
            .filter(|host| host.drive.wants_to_write())
        else {
            return Ok(());
        };
        let released = host.drive.start_write();
        let process_id = host.process_id();
        let stalled = host.stalls_until.saturating_sub(self.now);
        let after = self.faults.draw_sync_time().max(stalled);
        self.schedule(after, Event::WriterFinishes(id, process_id));
        self.send_released_messages(id, released)
    }

    pub(super) fn writer_finishes(&mut self, id: HostId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        let process_id = host.process_id();
        let downtime = host.down_after_write;
        let planned_fault = host.drive.active_write_fault();
        let released = match (host.drive.finish_write(), planned_fault) {
            // The product ends the process after any write error, and an interrupted write got no
            // further.
            (
                Err(
                    WriterError::Append {
                        source: AppendError::Disk { .. },
                        ..
                    }
                    | WriterError::Reset {
                        source: AppendError::Disk { .. },
                        ..
                    }
                    | WriterError::Retire {
                        source: AppendError::Disk { .. },
                        ..
                    },
                ),
                Some(write_fault),
            )
            | (Ok(_), Some(write_fault @ WriteFault::Cut { .. })) => {
                self.crash(id, write_fault.end(), downtime);
                return Ok(());
            }
            (Err(error), _) => return Err(write_violation(id, &error)),
            (Ok(released), _) => released,
        };
        self.trace.line(self.now, format_args!("host {id}: wrote"));
        self.send_released_messages(id, released)?;
        self.wake_writer(id);
        self.schedule(WRITER_IDLE, Event::WriterIdles(id, process_id));
        Ok(())
    }

    pub(super) fn writer_idles(&mut self, id: HostId) -> Result<(), Violation> {
        match self.hosts.get_mut(&id).filter(|host| host.drive.is_idle()) {
            Some(host) => {
                let planned_fault = host.drive.active_write_fault();
                let downtime = host.down_after_write;
                // Without a spare file, the log continues until it needs one.
                let has_more_work =
                    matches!(host.drive.prepare_spares(), Ok(SpareProgress::Working));
                host.spool.prepare_spare();
                let process_id = host.process_id();
                if has_more_work {
                    self.schedule(IDLE_STEP, Event::WriterIdles(id, process_id));
                }
                let Some(host) = self.hosts.get_mut(&id) else {
                    return Ok(());
                };
                match (host.drive.do_idle_housekeeping(), planned_fault) {
                    (Err(_), Some(write_fault)) => {
                        self.crash(id, write_fault.end(), downtime);
                        Ok(())
                    }
                    (result, _) => result.map_err(|error| write_violation(id, &error)),
                }
            }
            None => Ok(()),
        }
    }

    /// Sends the messages of durable requests and wakes the driver.
    fn send_released_messages(&mut self, id: HostId, released: Released) -> Result<(), Violation> {
        for (to, message) in released.messages {
            self.send(id, to, message)?;
        }
        if self.hosts.get(&id).is_some_and(Host::is_up) {
            self.plan_iteration(id);
        }
        Ok(())
    }
}

fn write_violation(id: HostId, error: &WriterError) -> Violation {
    Violation::new(
        Checker::Running,
        format!("host {id} cannot write: {error:?}"),
    )
}

/// Formats a message in one line.
struct Shown<'a>(&'a PeerMessage);

impl std::fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            PeerMessage::Raft(raft) => {
                let entries = raft.entries.len();
                let kind = raft.msg_type;
                let term = raft.term;
                let index = raft.index;
                write!(
                    f,
                    "{kind:?} term {term} index {index} commit {} +{entries}",
                    raft.commit
                )
            }
            PeerMessage::Ping { .. } => f.write_str("ping"),
            PeerMessage::Pong { .. } => f.write_str("pong"),
            PeerMessage::Forward { ticket, payload: _ } => write!(f, "forward {ticket}"),
            PeerMessage::Forwarded { ticket, outcome: _ } => write!(f, "forwarded {ticket}"),
        }
    }
}
