//! State that the threads and tasks of a host share.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use api::ports::{BackgroundTaskView, FeedListing};
use consensus::core::Ticket;
use log_format::event::{Country, FileDigest, RuleMode, Text};
use log_format::ids::{HostId, LogIndex};
use node::{ClusterOverview, Members, Node, Outcome, Trust};
use projections::cluster::host_status::Danger;
use projections::lists::feeds::FeedEntries;
use projections::model::projection::Progress;
use tokio::sync::{oneshot, watch};

use super::metrics::MonitoringCounters;
use super::recent_registrations::RecentRegistrations;
use crate::exemptions::ExemptNetworks;

pub(crate) struct SharedState {
    /// The last entry in the read models.
    pub(crate) applied: watch::Sender<LogIndex>,
    /// Whether the node's loop has run an iteration since the main thread last checked.
    pub(crate) has_iterated: AtomicBool,
    /// An entry at or after the last erasure of data. States that were folded before this entry
    /// must be removed from the disk.
    pub(crate) erased: watch::Sender<LogIndex>,
    pub(crate) members: watch::Sender<Members>,
    /// The CAs that the log has recorded.
    pub(crate) trust: watch::Sender<Trust>,
    /// The CA that signed this host's certificate, and the trusted CAs.
    pub(crate) certificates: watch::Sender<Certificates>,
    /// The cluster as last seen; `None` before the first tick.
    pub(crate) cluster: RwLock<Option<ClusterOverview>>,
    /// Networks that this host never drops, whatever the log says.
    pub(crate) exempt_networks: RwLock<ExemptNetworks>,
    /// The valid feeds whose files this host has.
    pub(crate) feeds: RwLock<Vec<LoadedFeed>>,
    pub(crate) monitoring_counters: MonitoringCounters,
    /// Recent registrations at this host's telephone systems.
    pub(crate) registered: RecentRegistrations,
    /// The number of addresses that have registered recently, by country.
    pub(crate) registered_from: watch::Sender<BTreeMap<Country, u32>>,
    pub(crate) checkpoint_status: Mutex<CheckpointStatus>,
    /// The failures of maintenance on saved states and old chapters, by the kind of work.
    pub(crate) log_troubles: Mutex<BTreeMap<&'static str, String>>,
    /// The status of each background task, by name.
    pub(crate) background_tasks: Mutex<BTreeMap<&'static str, BackgroundTaskView>>,
    /// The number of old chapters of which this host has only the seals.
    pub(crate) awaited_chapters: AtomicUsize,
    /// The alerts that this host has raised, which only an administrator can fix.
    pub(crate) dangers: watch::Sender<Vec<Danger>>,
    /// When this host begins to miss the renewals of its leases, by the boot clock.
    pub(crate) misses_renewals_from: Mutex<Option<Duration>>,
    /// For each member, the address and time at which a clone of it was last refused.
    pub(crate) refused_clones: Mutex<BTreeMap<HostId, (IpAddr, Duration)>>,
    pub(crate) replies: PendingAnswers<Outcome>,
    pub(crate) hashes: PendingAnswers<(LogIndex, [u8; 32])>,
    pub(crate) progress: PendingAnswers<[Progress; 2]>,
    pub(crate) reads: PendingAnswers<LogIndex>,
    next_ticket: Mutex<u64>,
}

impl SharedState {
    /// The state before the driver's thread runs.
    pub(crate) fn of(node: &Node) -> Self {
        Self {
            applied: watch::Sender::new(node.applied()),
            has_iterated: AtomicBool::new(false),
            erased: watch::Sender::new(LogIndex::new(0)),
            members: watch::Sender::new(node.members()),
            trust: watch::Sender::new(node.trust()),
            certificates: watch::Sender::default(),
            cluster: RwLock::new(None),
            exempt_networks: RwLock::default(),
            feeds: RwLock::default(),
            monitoring_counters: MonitoringCounters::default(),
            registered: RecentRegistrations::default(),
            registered_from: watch::Sender::default(),
            checkpoint_status: Mutex::default(),
            log_troubles: Mutex::default(),
            awaited_chapters: AtomicUsize::default(),
            background_tasks: Mutex::default(),
            dangers: watch::Sender::default(),
            misses_renewals_from: Mutex::default(),
            refused_clones: Mutex::default(),
            replies: Mutex::default(),
            hashes: Mutex::default(),
            progress: Mutex::default(),
            reads: Mutex::default(),
            next_ticket: Mutex::default(),
        }
    }

    /// Creates a ticket for a command, with the receiver of the command's outcome.
    pub(crate) fn expect_reply(&self) -> (Ticket, oneshot::Receiver<Outcome>) {
        self.issue_ticket(&self.replies)
    }

    /// Creates a ticket for a request to the driver, with the receiver of the state's hash.
    pub(crate) fn expect_hash(&self) -> (Ticket, oneshot::Receiver<(LogIndex, [u8; 32])>) {
        self.issue_ticket(&self.hashes)
    }

    /// Creates a ticket for a request to the driver, with the receiver of the projections'
    /// positions.
    pub(crate) fn expect_progress(&self) -> (Ticket, oneshot::Receiver<[Progress; 2]>) {
        self.issue_ticket(&self.progress)
    }

    /// Creates a ticket for a read, with a receiver that signals when the read may continue. If the
    /// read is refused, the sender is dropped.
    pub(crate) fn expect_read(&self) -> (Ticket, oneshot::Receiver<LogIndex>) {
        self.issue_ticket(&self.reads)
    }

    /// Drops the sender of a ticket that gets no answer.
    pub(crate) fn cancel_ticket(&self, ticket: Ticket) {
        self.replies
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&ticket);
        self.hashes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&ticket);
        self.progress
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&ticket);
        self.reads
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&ticket);
    }

    fn issue_ticket<T>(&self, table: &PendingAnswers<T>) -> (Ticket, oneshot::Receiver<T>) {
        let (sender, receiver) = oneshot::channel();
        let mut next = self
            .next_ticket
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *next += 1;
        let ticket = Ticket::new(*next);
        table
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(ticket, sender);
        (ticket, receiver)
    }

    /// Hands a ticket's answer to its receiver.
    pub(crate) fn deliver<T>(table: &PendingAnswers<T>, ticket: Ticket, value: T) {
        let sender = table
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&ticket);
        if let Some(sender) = sender {
            let _ = sender.send(value); // The receiver may have timed out.
        }
    }
}

/// The channels on which answers are awaited, by ticket.
pub(crate) type PendingAnswers<T> = Mutex<BTreeMap<Ticket, oneshot::Sender<T>>>;

/// The CAs of this host, each named by the hash of its key.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Certificates {
    /// The CA that signed this host's certificate.
    pub(crate) signer: Option<[u8; 32]>,
    /// The trusted CAs, the oldest first.
    pub(crate) trusted: Vec<[u8; 32]>,
    /// When the last trusted CA expires.
    pub(crate) ends: Option<log_format::time::Timestamp>,
}

/// A feed whose file this host has read.
#[derive(Debug, Clone)]
pub(crate) struct LoadedFeed {
    pub(crate) name: Text,
    pub(crate) mode: RuleMode,
    pub(crate) digest: FileDigest,
    pub(crate) named: Arc<FeedEntries>,
}

/// The feeds that list an address.
pub(crate) fn naming(feeds: &[LoadedFeed], address: IpAddr) -> Vec<FeedListing> {
    let matches = feeds
        .iter()
        .filter_map(|feed| Some((feed, feed.named.entry_for(address)?)));
    matches
        .map(|(feed, network)| FeedListing {
            feed: feed.name.clone(),
            network,
            mode: feed.mode,
        })
        .collect()
}

#[derive(Debug, Default)]
pub(crate) struct CheckpointStatus {
    /// The last entry in the checkpoint.
    pub(crate) saved: LogIndex,
    /// The number of rebuilds since the host's start.
    pub(crate) rebuilds: u64,
    /// The last folded entry of the current rebuild.
    pub(crate) rebuild: Option<LogIndex>,
    /// How the last rebuild ended.
    pub(crate) last: Option<EndedRebuild>,
    /// Projections that differed from the log since the start, each with the entry of the last
    /// difference.
    pub(crate) diverged: BTreeMap<String, LogIndex>,
}

/// How a rebuild ended.
#[derive(Debug, Clone)]
pub(crate) struct EndedRebuild {
    /// The rebuild's number since the start.
    pub(crate) number: u64,
    /// The entry at which the rebuilt projections took over; zero if they did not.
    pub(crate) index: LogIndex,
    /// The projections whose old state differed from the rebuilt one.
    pub(crate) differed: Vec<String>,
    /// Why the rebuilt projections did not take over; empty if they did.
    pub(crate) failure: String,
}
