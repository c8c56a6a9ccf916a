//! What a node is told, and what it asks of its shell.

use consensus::core::{CoreError, Halt, PersistRequest, Ticket};
use consensus::rt::transport::{PeerMessage, TwinSign};
use log_format::envelope::EnvelopeError;
use log_format::event::AttackCount;
use log_format::ids::{ChapterNumber, CommandId, HostId, LogIndex, OriginSequence};
use log_format::merkle::Hash;
use log_format::seal::{Seal, hex};
use log_format::spool::SpoolRecord;
use log_format::state::Header;
use projections::decide::{Caller, CommandBody, Refusal};
use projections::host_status::HostStatus;
use projections::plan::firewall::FirewallPlan;
use projections::projection::{Folded, Progress};
use thiserror::Error;

use crate::panic_open::Switch;
use crate::seal::fetch::FetchOrder;
use crate::seal::repair::Mended;
use crate::state::Housekeeping;
use crate::{
    ClusterOverview, CountOrder, EraseOrder, Handover, Members, Observation, SealOrder, Spooled, Trust,
};

/// What happened.
#[derive(Debug)]
pub enum Input {
    /// One tick went by.
    Tick,
    /// A peer said something.
    Peer {
        /// The host that the peer's certificate names.
        from: HostId,
        /// What.
        message: PeerMessage,
    },
    /// Messages to a peer were lost.
    Unreachable {
        /// The peer.
        host: HostId,
    },
    /// A peer reports that this host was removed from the cluster.
    Removed {
        /// The peer.
        by: HostId,
    },
    /// A peer says that the cluster knows this host with another incarnation.
    IncarnationMismatch {
        /// The peer.
        by: HostId,
    },
    /// A peer says that another machine has this host's identity.
    Twin {
        /// The peer.
        by: HostId,
        /// How the peer knows.
        sign: TwinSign,
    },
    /// A person wants something. Answered by [`Output::Reply`] with the same ticket.
    Submit {
        /// The caller's name for it.
        ticket: Ticket,
        /// The command's identity; the same one never takes effect twice.
        id: CommandId,
        /// Who asks for it.
        by: Caller,
        /// What.
        body: CommandBody,
    },
    /// A sensor of this host saw something.
    Observe(Observation),
    /// An answer of the spool.
    Spooled(Spooled),
    /// The writer made this job durable.
    Persisted {
        /// The job's number.
        number: u64,
    },
    /// What the host reports about itself.
    Status {
        /// For every host.
        status: Box<HostStatus>,
        /// The last order at its own console, which only the host itself knows.
        panic_open: Option<Switch>,
    },
    /// Asks for the whole plan; answered by [`Output::Plan`].
    Plan,
    /// Asks for the state hash; answered by [`Output::StateHash`].
    StateHash {
        /// The caller's name for it.
        ticket: Ticket,
    },
    /// Asks where each projection stands; answered by [`Output::KnownSources`].
    KnownSources {
        /// The caller's name for it.
        ticket: Ticket,
    },
    /// Projections that were rebuilt beside the served ones; answered by [`Output::Handover`].
    Folded(Box<Folded>),
    /// Asks to read everything that was acknowledged before now; answered by [`Output::ReadReady`]
    /// or [`Output::ReadRefused`].
    Read {
        /// The caller's name for it.
        ticket: Ticket,
    },
    /// A chapter is sealed here: what [`Output::Seal`] asked for is done.
    Sealed {
        /// Its seal, as it is on the disk.
        seal: Box<Seal>,
    },
    /// A chapter's attacks are counted: what [`Output::Count`] asked for is done.
    Counted {
        chapter: ChapterNumber,
        /// How many attacks each host saw on each day; `None` if the chapter cannot be read now.
        counts: Option<Vec<AttackCount>>,
    },
    /// All chapters that [`Output::Fetch`] named are here, compared with their seals and durable.
    Fetched {
        /// The snapshot's index.
        index: LogIndex,
        /// The seals of all chapters that are here now, from the first on.
        seals: Vec<Seal>,
        /// A saved state at or before the snapshot's index, from which this host can go on.
        state: Option<Box<Folded>>,
    },
    /// What [`Chore::Save`] asked for is durable; `None` if it cannot be saved now.
    Saved(Option<Header>),
    /// [`Chore::Mend`] is done.
    Mended(Mended),
    /// They could not be fetched now; the leader offers them again.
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

/// What is to be done, in order.
#[derive(Debug)]
pub enum Output {
    /// Send; losing it is allowed.
    Send {
        /// The receiver.
        to: HostId,
        /// What.
        message: PeerMessage,
    },
    /// Give to the writer.
    Persist(PersistRequest),
    /// Give to the spool; answered by [`Spooled::Durable`].
    Spool(SpoolRecord),
    /// The log has this host's observations up to there: the spool may forget them.
    SpoolTaken {
        /// The last number.
        upto: OriginSequence,
    },
    /// Read the spool; answered by [`Spooled::Read`].
    ReadSpool {
        /// From this number on.
        from: OriginSequence,
        /// So many records at most.
        most: usize,
    },
    /// Return the outcome of a command to the caller.
    Reply {
        /// The caller's name for it.
        ticket: Ticket,
        /// What became of it.
        outcome: Outcome,
    },
    /// Every host has the same log up to here, and it is folded into this host's views.
    Applied {
        /// The last entry folded.
        index: LogIndex,
    },
    /// The desired kernel contents changed by this.
    Firewall {
        /// The changes, in log order.
        changes: projections::plan::firewall::FirewallChange,
        /// The entry that they come from.
        upto: LogIndex,
    },
    /// The log did not ratify this host's provisional block.
    LiftProvisional {
        source: std::net::IpAddr,
    },
    /// The whole desired kernel contents.
    Plan {
        /// What the kernel should hold.
        plan: FirewallPlan,
        /// The entry up to which that is so.
        upto: LogIndex,
    },
    /// The cluster as this host sees it, for display.
    Cluster(ClusterOverview),
    /// The hash of everything that is a fold of the log.
    StateHash {
        /// The caller's name for it.
        ticket: Ticket,
        /// The entry up to which everything is folded.
        index: LogIndex,
        hash: [u8; 32],
    },
    /// Where each projection stands.
    KnownSources {
        /// The caller's name for it.
        ticket: Ticket,
        /// One for each.
        progress: [Progress; 2],
    },
    /// What became of rebuilt projections.
    Handover(Handover),
    /// This host's views show everything that was acknowledged when the reader asked.
    ReadReady {
        /// The caller's name for it.
        ticket: Ticket,
        /// The entry up to which everything is folded.
        index: LogIndex,
    },
    /// No quorum confirmed the read in time.
    ReadRefused {
        /// The caller's name for it.
        ticket: Ticket,
    },
    /// The members of the cluster changed: speak with these hosts only.
    Members(Members),
    /// The authorities that the log names changed: trust these.
    Trust(Trust),
    /// Seal this chapter in the background ([`crate::seal::seal`]), then send [`Input::Sealed`].
    /// Asked for one at a time, and again after a start.
    Seal(SealOrder),
    /// Count this chapter's attacks in the background ([`crate::seal::count`]), then send
    /// [`Input::Counted`].
    Count(CountOrder),
    /// Erase the attack data of all chapters up to this one ([`EraseOrder::carry_out`]). There
    /// is no answer; after a start it is asked for again.
    Erase(EraseOrder),
    /// The log may begin later: its writer removes files whose entries all lie below, and starts a
    /// new file if the current one was begun before what is erased (`Wal::leave_behind`, then
    /// `Wal::retire`).
    Retire {
        /// Entries below this are in chapters, durably.
        below: LogIndex,
        /// The last entry whose attack data is erased.
        erased: LogIndex,
    },
    /// Fetch these chapters from another host (`log_format::chapter::install`), then send
    /// [`Input::Fetched`] or [`Input::FetchFailed`].
    Fetch(FetchOrder),
    /// Work on saved states or old chapters in the background.
    Housekeeping(Housekeeping),
    /// This host's saved state of this chapter differs from another host's; `None`: no longer.
    Disputed(Option<ChapterNumber>),
    /// Going on would break a promise: log it and end the process.
    Halt(HaltReason),
}

/// What became of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It is committed, and folded into this host's views if it was submitted here.
    Committed {
        /// Where.
        index: LogIndex,
    },
    /// The domain says no.
    Rejected(Refusal),
    /// No outcome came in time. It may or may not take effect; asking again with the same id is
    /// harmless.
    Unknown,
    /// It had no effect: too much is under way, or there was no leader to take it. Ask again.
    Busy,
}

/// Why a host may not go on.
#[derive(Debug, Error)]
pub enum HaltReason {
    /// A committed record is unreadable: skipping it would fork the state.
    #[error(
        "decode committed entry {index}: this palisade is older than what wrote it, or the log is damaged"
    )]
    Undecodable {
        /// Where.
        index: LogIndex,
        /// Why.
        #[source]
        source: EnvelopeError,
    },
    /// The state depends on an event that has expired.
    #[error("events of entry {index} have expired, so the log cannot be folded past it")]
    Expired {
        /// Where.
        index: LogIndex,
    },
    /// The log cannot be read.
    #[error("read committed entries from {from}")]
    Unreadable {
        /// From where.
        from: LogIndex,
        /// Why.
        #[source]
        source: CoreError,
    },
    /// This host's log is not the others': it says something else about the past.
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
    /// What this host once promised and acknowledged is lost: its vote would count for entries that
    /// it does not have.
    #[error(
        "host {by} says that the cluster knows this host with another data directory: this one was created again under its old id, and acknowledged entries were lost. Remove the id from the cluster and let the machine join again, into an empty folder"
    )]
    IncarnationMismatch {
        /// Who says so.
        by: HostId,
    },
    /// Two machines with one id could vote twice in a term.
    #[error("two machines have this host's identity, says host {by}: {sign}")]
    Twin {
        /// Who says so.
        by: HostId,
        /// How that host knows.
        sign: TwinSign,
    },
    /// Consensus says so.
    #[error("consensus")]
    Consensus(#[source] Halt),
}
