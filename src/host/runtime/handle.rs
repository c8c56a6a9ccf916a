//! Access to this host for the API, background tasks and services for other hosts: they submit
//! commands, and read the projections, the cluster's state and the log.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use api::ports::{Accepted, ClusterView, SubmitError, Tail};
use consensus::rt::bulk::BulkClient;
use consensus::rt::transport::Paths;
use log_format::disk::StdDisk;
use log_format::envelope::Envelope;
use log_format::event::{EnforcementMode, LEVEL};
use log_format::history::History;
use log_format::ids::{CommandId, HostId, LogIndex, Term};
use log_format::wal::{EntryKind, WalIdentity, WalReader};
use node::{ClusterOverview, Input, Outcome};
use projections::access::Caller;
use projections::cluster::HostState;
use projections::common::Refusal;
use projections::model::{CommandBody, ReadModels};
use projections::protection::PanicOpened;

use super::clocks::Clocks;
use super::cluster_view::cluster_view;
use super::identity::{Addresses, CertificateFiles};
use super::inbox::Inbox;
use super::state::SharedState;

/// How many entries a reader of recent events may lag behind. A reader that lags further must load
/// its data again.
const MAX_TAIL_ENTRIES: u64 = 10_000;
/// How many bytes of the log are read at once.
const TAIL_BYTES: u64 = 1 << 20;

/// What the services and tasks of a host share.
pub(crate) struct HostHandle {
    pub(crate) identity: WalIdentity,
    pub(crate) data: PathBuf,
    pub(crate) addresses: Addresses,
    pub(crate) paths: Arc<Paths>,
    pub(crate) certificate: CertificateFiles,
    pub(crate) inbox: Inbox,
    pub(crate) state: SharedState,
    pub(crate) views: Arc<RwLock<ReadModels>>,
    pub(crate) log: WalReader<StdDisk>,
    pub(crate) clocks: Clocks,
}

impl HostHandle {
    /// The state of `palisade panic-open`, if it is in force on this host.
    pub(crate) fn active_panic_open(&self) -> Option<PanicOpened> {
        let overview = self.overview();
        let switch = overview
            .as_ref()?
            .panic_open
            .as_ref()
            .filter(|switch| switch.mode == EnforcementMode::Watch)?;
        Some(PanicOpened {
            since: switch.open_since(),
            by: switch.by.clone(),
            note: switch.note.clone(),
        })
    }

    /// The read models, up to the last applied entry. They cannot change while the guard is held.
    pub(crate) fn views(&self) -> RwLockReadGuard<'_, ReadModels> {
        self.views.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cluster as this host saw it last; `None` before the first tick.
    pub(crate) fn overview(&self) -> RwLockReadGuard<'_, Option<ClusterOverview>> {
        self.state
            .cluster
            .read()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// The current leader, as far as this host knows.
    pub(crate) fn leader(&self) -> Option<HostId> {
        self.overview()
            .as_ref()
            .and_then(|overview| overview.leader)
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.leader() == Some(self.identity.host)
    }

    /// The cluster's state, as the API and webhooks show it.
    pub(crate) fn cluster(&self) -> ClusterView {
        // The overview is cloned, so that its lock is free while this waits for the read models.
        // Otherwise the driver would have to wait for both.
        let overview = self.overview().clone();
        match overview {
            Some(overview) => {
                let trusted = self.state.certificates.borrow().trusted.clone();
                cluster_view(&overview, &self.views(), &self.addresses, trusted)
            }
            None => ClusterView {
                is_from_log: false,
                cluster: self.identity.cluster,
                this_host: self.identity.host,
                leader: None,
                term: Term::new(0),
                commit: LogIndex::new(0),
                applied: LogIndex::new(0),
                staleness: Duration::ZERO,
                is_removed: false,
                authorities: Vec::new(),
                voters: Vec::new(),
                provisional_blocks: 0,
                hosts: Vec::new(),
            },
        }
    }

    /// Wakes background tasks although the log has not advanced, for example because a file has
    /// arrived.
    pub(crate) fn wake_background_tasks(&self) {
        self.state.applied.send_modify(|_| {});
    }

    /// Submits a command and waits for the cluster's decision.
    pub(crate) async fn submit(
        &self,
        id: CommandId,
        by: Caller,
        body: CommandBody,
    ) -> Result<Accepted, SubmitError> {
        // Refuse at once: a removed host never gets an outcome, and "outcome unknown" would
        // mislead.
        if self
            .overview()
            .as_ref()
            .is_some_and(|overview| overview.is_removed)
        {
            return Err(SubmitError::NoLeader { hint: None });
        }
        let (ticket, outcome) = self.state.expect_reply();
        if self
            .inbox
            .offer(Input::Submit {
                ticket,
                id,
                by,
                body,
            })
            .is_err()
        {
            self.state.cancel_ticket(ticket);
            return Err(SubmitError::Busy);
        }
        match outcome.await {
            Ok(Outcome::Committed { index }) => Ok(Accepted { index }),
            Ok(Outcome::Rejected(refusal)) => {
                Err(SubmitError::Rejected(self.explain_refusal(refusal)))
            }
            Ok(Outcome::Busy) if self.leader().is_none() => {
                Err(SubmitError::NoLeader { hint: None })
            }
            Ok(Outcome::Busy) => Err(SubmitError::Busy),
            Ok(Outcome::Unknown) | Err(_) => Err(SubmitError::Unknown),
        }
    }

    /// Explains a refusal by an older leader, which calls a command malformed if it does not know
    /// its kind.
    fn explain_refusal(&self, refusal: Refusal) -> Refusal {
        if refusal.code != "malformed" {
            return refusal;
        }
        let older_leader = self.overview().as_ref().and_then(|overview| {
            let leader = overview
                .hosts
                .iter()
                .find(|host| Some(host.host) == overview.leader)?;
            (leader.status.level < LEVEL).then_some(leader.host)
        });
        older_leader.map_or(refusal, |host| Refusal {
            code: "older_host".to_owned(),
            field: None,
            remedy: None,
            unprobed: None,
            detail: format!(
                "the leader, host {host}, runs a version that cannot read this change; upgrade all hosts"
            ),
        })
    }

    /// Waits until the read models contain everything that the cluster had committed at the time of
    /// the call. Returns `None` if no majority confirmed that in time.
    pub(crate) async fn catch_up_with_leader(&self) -> Option<LogIndex> {
        let (ticket, confirmed) = self.state.expect_read();
        if self.inbox.offer(Input::Read { ticket }).is_err() {
            self.state.cancel_ticket(ticket);
            return None;
        }
        confirmed.await.ok()
    }

    /// The applied entries after `after`, at most `max`.
    pub(crate) fn events_after(&self, after: LogIndex, max: usize) -> Tail {
        let applied = *self.state.applied.borrow();
        if after.get() + MAX_TAIL_ENTRIES < applied.get() {
            return Tail::TooOld;
        }
        let Ok(log_entries) = self.log.entries(after.next(), applied.next(), TAIL_BYTES) else {
            return Tail::TooOld;
        };
        let mut upto = after;
        let mut entries = Vec::new();
        for entry in log_entries.into_iter().take(max) {
            upto = entry.index;
            if entry.kind == EntryKind::Normal
                && let Ok(envelope) = Envelope::decode(&entry.data)
            {
                entries.push((entry.index, Arc::new(envelope)));
            }
        }
        Tail::Entries { entries, upto }
    }

    /// The whole log: sealed chapters, then the current files.
    pub(crate) fn history(&self) -> History<StdDisk> {
        History::new(Arc::new(StdDisk), &self.data, self.log.clone())
    }

    /// The other members and their addresses.
    pub(crate) fn peers(&self) -> BTreeMap<HostId, SocketAddr> {
        self.addresses.peer_addresses(&self.state.members.borrow())
    }

    /// The addresses of all hosts in the log, also of those that joined since the start.
    pub(crate) fn hosts_addresses(&self) -> Vec<IpAddr> {
        let views = self.views();
        let members = views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed);
        members.flat_map(|row| row.addresses.clone()).collect()
    }

    /// Where a member is reached.
    pub(crate) fn address_of(&self, host: HostId) -> Option<SocketAddr> {
        let logged_address = self
            .state
            .members
            .borrow()
            .get(&host)
            .and_then(|member| member.peer);
        self.addresses.of(host, logged_address)
    }

    /// Opens a bulk connection to another host. While `address` does not work, it uses one of the
    /// host's other addresses.
    pub(crate) async fn connect(
        &self,
        host: HostId,
        address: SocketAddr,
    ) -> anyhow::Result<BulkClient> {
        let tls = self.certificate.tls()?;
        Ok(BulkClient::connect(
            &tls,
            self.identity,
            host,
            self.paths.address_for(host, address),
        )
        .await?)
    }
}
