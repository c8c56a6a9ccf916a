//! The inputs of a node, and the outputs that its shell must carry out.

use consensus::core::{CoreError, Halt, PersistRequest, Ticket};
use consensus::rt::transport::{PeerMessage, TwinSign};
use log_format::envelope::EnvelopeError;
use log_format::event::AttackCount;
use log_format::ids::{ChapterNumber, CommandId, HostId, LogIndex, OriginSequence};
use log_format::merkle::Hash;
use log_format::seal::{Seal, hex};
use log_format::spool::SpoolRecord;
use log_format::state::Header;
use projections::access::Caller;
use projections::cluster::host_status::HostStatus;
use projections::common::Refusal;
use projections::model::projection::Progress;
use projections::model::{CommandBody, ReadModels};
use projections::protection::firewall::FirewallPlan;
use thiserror::Error;

use crate::panic_open::Switch;
use crate::seal::fetch::FetchOrder;
use crate::seal::repair::Mended;
use crate::state::Housekeeping;
use crate::{
    ClusterOverview, CountOrder, EraseOrder, Handover, Members, Observation, SealOrder, Spooled,
    Trust,
};

#[derive(Debug)]
pub enum Input {
    Tick,
    /// A message from a peer.
    Peer {
        /// The host that the peer's certificate names.
        from: HostId,
        message: PeerMessage,
    },
    /// Messages to a peer were lost.
    Unreachable {
        host: HostId,
    },
    /// A peer reports that this host was removed from the cluster.
    Removed {
        by: HostId,
    },
    /// A peer reports that the cluster knows this host with another incarnation (data directory).
    IncarnationMismatch {
        by: HostId,
    },
    /// A peer reports that another machine has this host's identity.
    Twin {
        by: HostId,
        /// The peer's evidence.
        sign: TwinSign,
    },
    /// A user's command. Answered by [`Output::Reply`] with the same ticket.
    Submit {
        ticket: Ticket,
        /// The command's id. A command with the same id never takes effect twice.
        id: CommandId,
        by: Caller,
        body: CommandBody,
    },
    /// An observation by a sensor of this host.
    Observe(Observation),
    /// An answer of the spool, which keeps observations on disk until the log has them.
    Spooled(Spooled),
    /// The writer has made this request and all earlier ones durable.
    Persisted {
        number: u64,
    },
    /// What the host reports about itself.
    Status {
        /// The status that is sent to every host.
        status: Box<HostStatus>,
        /// The host's panic-open switch, which only the host itself knows.
        panic_open: Option<Switch>,
    },
    /// Asks for the whole firewall plan; answered by [`Output::Plan`].
    Plan,
    /// Asks for the state hash; answered by [`Output::StateHash`].
    StateHash {
        ticket: Ticket,
    },
    /// Asks for the progress of each projection; answered by [`Output::Progress`].
    Progress {
        ticket: Ticket,
    },
    /// Projections that were rebuilt beside the served ones; answered by [`Output::Handover`].
    Folded(Box<ReadModels>),
    /// Asks for a linearizable read, which sees everything that was acknowledged before now;
    /// answered by [`Output::ReadReady`] or [`Output::ReadRefused`].
    Read {
        ticket: Ticket,
    },
    /// Answers [`Output::Seal`]: this host has sealed the chapter.
    Sealed {
        /// The chapter's seal, as it is on the disk.
        seal: Box<Seal>,
    },
    /// Answers [`Output::Count`]: the chapter's attacks are counted.
    Counted {
        chapter: ChapterNumber,
        /// How many attacks each host saw on each day; `None` if the chapter cannot be read now.
        counts: Option<Vec<AttackCount>>,
    },
    /// All chapters that [`Output::Fetch`] named are on this host, verified against their seals and
    /// durable.
    Fetched {
        /// The snapshot's index.
        index: LogIndex,
        /// The seals of all chapters that this host now has, from the first on.
        seals: Vec<Seal>,
        /// A saved state at or before the snapshot's index, from which this host can continue.
        state: Option<Box<ReadModels>>,
    },
    /// Answers [`Housekeeping::Save`]: the state is durable. `None` if it cannot be saved now.
    Saved(Option<Header>),
    /// Answers [`Housekeeping::Mend`].
    Mended(Mended),
    /// The chapters of a snapshot could not be fetched now. The leader offers them again.
    FetchFailed {
        /// The snapshot's index.
        index: LogIndex,
    },
    /// Hand leadership to another host, before a planned stop; there is no answer.
    Transfer {
        /// The next leader.
        to: HostId,
    },
}

/// An output of the node. The shell must carry outputs out in their order.
#[derive(Debug)]
pub enum Output {
    /// Send a message to a peer. It may be lost.
    Send { to: HostId, message: PeerMessage },
    /// Pass this request to the log's writer.
    Persist(PersistRequest),
    /// Append this record to the spool; answered by [`Spooled::Durable`].
    Spool(SpoolRecord),
    /// The log has this host's observations up to this number, so the spool may remove them.
    SpoolTaken { upto: OriginSequence },
    /// Read the spool; answered by [`Spooled::Read`].
    ReadSpool {
        /// The number of the first record to read.
        from: OriginSequence,
        /// The maximum number of records.
        most: usize,
    },
    /// Return the outcome of a command to the caller.
    Reply { ticket: Ticket, outcome: Outcome },
    /// Every host has the same log up to here, and it is folded into this host's views.
    Applied {
        /// The last entry folded.
        index: LogIndex,
    },
    /// The desired contents of the kernel's firewall have changed.
    Firewall {
        /// The changes, in log order.
        changes: projections::protection::firewall::FirewallChange,
        /// The last entry that the changes come from.
        upto: LogIndex,
    },
    /// Lift this host's provisional block of a source, because the log did not confirm it.
    LiftProvisional { source: std::net::IpAddr },
    /// The whole desired contents of the kernel's firewall.
    Plan {
        plan: FirewallPlan,
        /// The last entry that the plan includes.
        upto: LogIndex,
    },
    /// The cluster as this host sees it, for display.
    Cluster(ClusterOverview),
    /// The hash of all state that is derived from the log.
    StateHash {
        ticket: Ticket,
        /// The entry up to which everything is folded.
        index: LogIndex,
        hash: [u8; 32],
    },
    /// The progress of each projection.
    Progress {
        ticket: Ticket,
        /// One element for each projection.
        progress: [Progress; 2],
    },
    /// The result of offering rebuilt projections.
    Handover(Handover),
    /// This host's views show everything that was acknowledged when the reader asked.
    ReadReady {
        ticket: Ticket,
        /// The entry up to which everything is folded.
        index: LogIndex,
    },
    /// No quorum confirmed the read in time.
    ReadRefused { ticket: Ticket },
    /// The members of the cluster have changed. Connect only to these hosts.
    Members(Members),
    /// The CAs in the log have changed. Trust these from now on.
    Trust(Trust),
    /// Seal this chapter in the background ([`crate::seal::seal`]), then send [`Input::Sealed`].
    /// The node requests one chapter at a time, and repeats the request after a restart.
    Seal(SealOrder),
    /// Count this chapter's attacks in the background ([`crate::seal::count`]), then send
    /// [`Input::Counted`].
    Count(CountOrder),
    /// Erase the attack data of all chapters up to this one ([`EraseOrder::carry_out`]). There is
    /// no answer. The node repeats the request after a restart.
    Erase(EraseOrder),
    /// Remove the beginning of the log. The writer removes the files whose entries are all below
    /// `below`, and starts a new file if the current one began before `erased`
    /// (`Wal::leave_behind`, then `Wal::retire`).
    Retire {
        /// Entries below this index are stored durably in chapters.
        below: LogIndex,
        /// The last entry whose attack data is erased.
        erased: LogIndex,
    },
    /// Fetch these chapters from another host (`log_format::chapter::install`), then send
    /// [`Input::Fetched`] or [`Input::FetchFailed`].
    Fetch(FetchOrder),
    /// Work on saved states or old chapters in the background.
    Housekeeping(Housekeeping),
    /// This host's saved state of this chapter differs from another host's; `None` once the
    /// difference is resolved.
    Disputed(Option<ChapterNumber>),
    /// Continuing would break a guarantee. Log the reason and end the process.
    Halt(HaltReason),
}

/// The outcome of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The command is committed. If it was submitted here, it is also folded into this host's
    /// views.
    Committed {
        /// The command's entry.
        index: LogIndex,
    },
    /// The rules refuse the command.
    Rejected(Refusal),
    /// No outcome came in time. The command may or may not take effect; repeating it with the same
    /// id is harmless.
    Unknown,
    /// The command had no effect, because too much is in flight or there was no leader. Try again.
    Busy,
}

/// Why a host must stop.
#[derive(Debug, Error)]
pub enum HaltReason {
    /// A committed entry cannot be decoded. Skipping it would make this host's state differ from
    /// the others'.
    #[error(
        "decode committed entry {index}: this palisade is older than what wrote it, or the log is damaged"
    )]
    Undecodable {
        index: LogIndex,
        #[source]
        source: EnvelopeError,
    },
    /// The state depends on an event that has expired.
    #[error("events of entry {index} have expired, so the log cannot be folded past it")]
    Expired { index: LogIndex },
    /// The log cannot be read.
    #[error("read committed entries from {from}")]
    Unreadable {
        from: LogIndex,
        #[source]
        source: CoreError,
    },
    /// This host's log differs from that of the other hosts.
    #[error(
        "chapter {chapter} is sealed here as {} and in the log as {}: this host's past differs from the cluster's. Keep its data directory for analysis, and let the host join again",
        hex(here),
        hex(log)
    )]
    Diverged {
        chapter: ChapterNumber,
        /// The hash of this host's own seal.
        here: Hash,
        /// The hash that the log names.
        log: Hash,
    },
    /// This host has lost entries that it has acknowledged, so its vote would count for entries
    /// that it does not have.
    #[error(
        "host {by} says that the cluster knows this host with another data directory: this one was created again under its old id, and acknowledged entries were lost. Remove the id from the cluster and let the machine join again, into an empty folder"
    )]
    IncarnationMismatch {
        /// The peer that reports the mismatch.
        by: HostId,
    },
    /// Another machine has this host's identity. Two machines with one id could vote twice in a
    /// term.
    #[error("two machines have this host's identity, says host {by}: {sign}")]
    Twin {
        /// The peer that reports the other machine.
        by: HostId,
        /// The peer's evidence.
        sign: TwinSign,
    },
    /// The consensus core has halted.
    #[error("consensus")]
    Consensus(#[source] Halt),
}
