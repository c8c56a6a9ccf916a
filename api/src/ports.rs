//! The only interface between the API and the rest of the host: [`Submit`] for commands, [`Reads`]
//! for everything shown.
//!
//! The API writes nothing and keeps nothing but login sessions (invariant 1). The host process
//! implements both traits; the tests implement them over the real `decide` and the real read
//! models.

mod audit;
mod background_tasks;
mod cluster;
mod commands;
mod delivery;
mod engines;
mod health;
mod license;
mod machine;
mod metrics;
mod past;
mod processes;
mod remotes;
mod resource_metrics;
mod secrets;

use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, RwLockReadGuard};

use futures_util::future::BoxFuture;
use log_format::event::Country;
use log_format::ids::{CommandId, HostId, LogIndex};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::cluster::host_status::ProtectionTest;
use projections::common::Refusal;
use projections::model::backtest::Backtest;
use projections::model::{CommandBody, ReadModels};
use projections::protection::PanicOpened;
use thiserror::Error;
use tokio::sync::watch;

pub use self::audit::*;
pub use self::background_tasks::{BackgroundTaskActivity, BackgroundTaskView, RunsOn};
pub use self::cluster::{
    ExemptNetwork, ExemptReason, FeedListing, ProjectionView, RebuildEnd, RebuildView, StateHash,
    local_facts,
};
pub use self::commands::{
    Accepted, GeoDatabase, GeoSource, OnSuspiciousDatabase, SubmitError, TestStep,
};
pub use self::delivery::{Delivery, DeliveryTest, MAIL_PASSWORD, MAILED_LINK};
pub use self::engines::{
    CEPH_KEY, Engines, GUEST_SETUP, GuestSession, ROOT_PASSWORD, TEST_ACCOUNT_PASSWORD,
    UPDATE_COMMAND, UPDATE_OUTPUT,
};
pub use self::health::{
    CallAnswer, CallQuery, CallQuestion, Health, HostHealth, PhoneQuery, ServerCondition,
    ServerHealth,
};
pub use self::license::LicenseFetchError;
pub use self::machine::{DeviceView, ListenerProtocol, MachineView, SipListener};
pub use self::metrics::{
    DriftCounters, DropCounters, DropDelays, MonitoringCounters, RuleCounters, TableCounters,
};
pub use self::past::{Backtested, EntriesFound, EntryQuery, IndexOrTime, Past, PastError, Tail};
pub use self::processes::{ProcessView, SandboxState};
pub use self::remotes::{DraftInvitation, PointAtSite, REPOSITORY_SECRETS, Remotes, SiteInventory};
pub use self::resource_metrics::{HistoryStep, LatestMetrics, ResourceMetrics};
pub use self::secrets::{SecretError, Secrets};
pub use projections::cluster::cluster_view::{ClusterView, HostView, Role};

/// Submits commands to the cluster.
pub trait Submit: Send + Sync + 'static {
    /// Has the leader make a new certificate authority, signed by the current one; returns the hash
    /// of its key. The key never leaves the hosts that sign.
    fn rotate_authority(&self, by: Caller) -> BoxFuture<'_, Result<[u8; 32], SubmitError>>;

    /// Submits a command and waits until this host has applied its events. A command id takes
    /// effect once: a repetition returns the index of the first. The implementation limits the
    /// time.
    fn submit(
        &self,
        command: CommandId,
        by: Caller,
        body: CommandBody,
    ) -> BoxFuture<'_, Result<Accepted, SubmitError>>;

    /// Checks a country database against the one in use, and stores it for other hosts to fetch. A
    /// command then selects it.
    fn prepare_geo_database(
        &self,
        source: GeoSource,
        doubts: OnSuspiciousDatabase,
    ) -> BoxFuture<'_, Result<GeoDatabase, Refusal>>;

    /// Downloads the licence file with this key from the host's licence server.
    fn fetch_license(&self, key: String) -> BoxFuture<'_, Result<Vec<u8>, LicenseFetchError>>;

    /// Starts a test of whether a host's firewall protects its telephone systems, or returns the
    /// state of such a test.
    fn test_protection(
        &self,
        host: HostId,
        step: TestStep,
    ) -> BoxFuture<'_, Result<ProtectionTest, Refusal>>;

    /// Rebuilds this host's projections from the log in the background, unless a rebuild is
    /// running. Returns the rebuild's number since the host's start. No event is logged, since
    /// nothing changes if the projections were correct.
    fn rebuild(&self) -> u64;
}

/// Everything that the host shows: its read models, the state that hosts report, and the log.
pub trait Reads: Send + Sync + 'static {
    /// The read models, all at the same index. The guard is a lock: copy what you need, call no
    /// other method of this trait meanwhile, and drop it.
    fn views(&self) -> RwLockReadGuard<'_, ReadModels>;

    /// The read models at an earlier position in the log. The implementation limits the time; the
    /// work then goes on in the background, and a later call returns its result.
    fn past(&self, at: IndexOrTime) -> BoxFuture<'_, Result<Past, PastError>>;

    /// Finds matching log entries; may return fewer than the limit.
    fn entries(&self, query: EntryQuery) -> BoxFuture<'_, Result<EntriesFound, PastError>>;

    /// Runs both back-tests on the log from `since`, or from a later entry if there are too many.
    fn backtest(
        &self,
        tests: [Backtest; 2],
        since: IndexOrTime,
    ) -> BoxFuture<'_, Result<Backtested, PastError>>;

    /// Whether an address recently registered at this host's telephone systems, or exchanged calls
    /// with them.
    fn has_registered(&self, address: IpAddr) -> bool;

    /// Whether an address belongs to this machine.
    fn is_own_address(&self, address: IpAddr) -> bool;

    /// One of these ports on which a program of this machine listens to the network.
    fn listening_port(
        &self,
        protocol: log_format::event::Protocol,
        ports: log_format::event::PortRange,
    ) -> Option<u16>;

    /// The hosts as this one sees them.
    fn cluster(&self) -> ClusterView;

    /// Watches the index of the last applied entry.
    fn subscribe(&self) -> watch::Receiver<LogIndex>;

    /// Applied entries after an index, at most `max`, in order.
    fn events_after(&self, after: LogIndex, max: usize) -> Tail;

    /// The hash of the whole state and its index; `None` if the host is too busy.
    fn state_hash(&self) -> BoxFuture<'_, Option<StateHash>>;

    /// The progress of each projection; `None` if the host is too busy.
    fn projections(&self) -> BoxFuture<'_, Option<Vec<ProjectionView>>>;

    /// Projections that diverged from the log since start-up.
    fn diverged(&self) -> Vec<String>;

    /// Waits until the read models have everything that any host acknowledged before the call;
    /// `None` if no quorum confirmed that in time.
    fn confirm(&self) -> BoxFuture<'_, Option<LogIndex>>;

    /// The smallest network that contains this address and that this host never blocks, whatever
    /// the log says.
    fn exemption_of(&self, address: IpAddr) -> Option<ExemptNetwork>;

    /// Whether blocking was switched off at this host's shell (`palisade panic-open`).
    fn panic_opened(&self) -> Option<PanicOpened> {
        None
    }

    /// The feeds that list an address, even if rules of the cluster override them.
    fn feeds_listing(&self, address: IpAddr) -> Vec<FeedListing>;

    /// The country of an address in this host's database.
    fn country_of(&self, address: IpAddr) -> Option<Country>;

    /// This host's counters since its start, for monitoring.
    fn monitoring_counters(&self) -> MonitoringCounters;

    /// This host's background tasks, by name.
    fn background_tasks(&self) -> Vec<BackgroundTaskView>;

    /// This host's processes.
    fn processes(&self) -> Vec<ProcessView>;

    /// The network devices and SIP ports of this host's machine.
    fn machine(&self) -> BoxFuture<'_, MachineView>;

    /// The wall clock, for display only: rules use the times in the log.
    fn now(&self) -> Timestamp;
}

/// Generates random bytes. It is injected, so that this crate has no randomness of its own.
pub type Random = Arc<dyn Fn(&mut [u8]) -> Result<(), NoRandomness> + Send + Sync>;

/// The operating system gave no random bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("draw random bytes")]
pub struct NoRandomness;

/// Everything that the server needs from the host.
#[derive(Clone)]
pub struct Ports {
    pub submit: Arc<dyn Submit>,
    pub reads: Arc<dyn Reads>,
    pub audit: Arc<dyn AuditLog>,
    /// Hashes of passwords and seeds of second factors.
    pub secrets: Arc<dyn Secrets>,
    /// Previews of mails, and tests of the mail server and the webhook.
    pub delivery: Arc<dyn Delivery>,
    /// The live data about servers that is not in the log.
    pub engines: Arc<dyn Engines>,
    /// Whether servers answer, and their phones.
    pub health: Arc<dyn Health>,
    /// The resource usage of servers and hosts, current and past.
    pub resource_metrics: Arc<dyn ResourceMetrics>,
    /// Random bytes for session ids, passwords and command ids.
    pub random: Random,
}

impl fmt::Debug for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ports").finish_non_exhaustive()
    }
}
