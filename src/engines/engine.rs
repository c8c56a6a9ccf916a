//! Engines run virtual servers. They know nothing of epochs, leases or the order of requests.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use engine_protocol::{Contents, NicConfig, Password, RunConfig};
use log_format::event::{Mac, MissingPrerequisite, Problem, Stop};
use log_format::ids::{PointId, VpsId};

use crate::network::netlink::Link;
use crate::network::sip::SipProbe;
use crate::process::millis;
use crate::stores::{CallContext, VolumeStore};
use crate::user::User;

/// Root of every container is this user of the host. The range is the same on all hosts, so that a
/// snapshot runs anywhere. It lies above the ranges that `useradd` and systemd hand out.
pub(crate) const FIRST_ID: u32 = 0x7000_0000;
/// The users and groups of a container.
pub(crate) const IDS: u32 = 65_536;
/// How long a killed server may take to end: its last writes may wait for a busy disk.
pub(crate) const KILL_LIMIT: Duration = Duration::from_secs(120);

/// Where a virtual server is defined on this host.
#[derive(Debug, Clone)]
pub(crate) struct InstanceDir {
    pub(crate) vps: VpsId,
    /// Holds what the engine writes: configuration, PID file, sockets, logs.
    pub(crate) folder: PathBuf,
    /// Unique on the machine, even if several services have the same server.
    pub(crate) name: String,
}

/// What a draft is filled with.
pub(crate) struct VolumeSource<'a> {
    /// For a snapshot, the store has filled the draft already.
    pub(crate) contents: &'a Contents,
    pub(crate) password: Option<&'a Password>,
    /// An image is read with the rights of this user.
    pub(crate) reader: User,
    /// Keeps templates that take long to build.
    pub(crate) cache: &'a Path,
}

/// What a running server uses.
#[derive(Debug, Clone, Default)]
pub(crate) struct Load {
    pub(crate) memory_bytes: Option<u64>,
    pub(crate) processes: Vec<engine_protocol::Process>,
}

/// What the engine shows of a running server.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct State {
    /// The address that its primary card really has.
    pub(crate) mac: Option<Mac>,
    pub(crate) pause: Option<Pause>,
    /// Whether a reboot has undone [`Guest::reconfigure`].
    pub(crate) is_outdated: bool,
}

/// Why a machine stands still.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pause {
    /// A write to its disk found no room.
    Write,
    Other,
}

/// One kind of virtual server.
pub(crate) trait VpsEngine: Send + Sync {
    /// What the host lacks for it.
    fn lack(&self) -> Option<MissingPrerequisite>;

    /// Refuses a server that this host's processor cannot run.
    fn admit(&self, definition: &RunConfig) -> Result<(), Problem>;

    /// Puts all that a server needs to run into a draft.
    fn fill(&self, draft: &Path, source: &VolumeSource<'_>, context: &CallContext) -> Result<(), Problem>;

    /// Starts a server that does not run. Its bridges exist. Its volume is not trusted.
    fn start(
        &self,
        place: &InstanceDir,
        definition: &RunConfig,
        volume: &Path,
    ) -> Result<Box<dyn Guest>, Problem>;

    /// The server, if it runs.
    fn find(&self, place: &InstanceDir) -> Option<Box<dyn Guest>>;

    /// Takes a snapshot that shows one instant, even if the server starts or stops meanwhile.
    fn snapshot(
        &self,
        place: &InstanceDir,
        store: &dyn VolumeStore,
        point: PointId,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Removes what a server that has ended left outside its folder.
    fn clean_up(&self, place: &InstanceDir);

    /// How long a server may take from its start to its first answer.
    fn boot_limit(&self) -> Duration;
}

/// One run of a virtual server. It never means a later one.
pub(crate) trait Guest: Send + Sync {
    /// A machine that does not answer within a few seconds shows nothing.
    fn state(&self) -> State;

    /// The host's ends of its cards, in the order of the cards.
    fn ports<'a>(&self, links: &'a [Link]) -> Result<Vec<&'a Link>, Problem>;

    /// Whether these addresses or options are new to it, and it can get them while it runs.
    fn takes(&self, definition: &RunConfig) -> bool;

    /// Gives it the addresses and options that it [takes](Self::takes). Its bridges exist.
    fn reconfigure(&self, definition: &RunConfig) -> Result<(), Problem>;

    /// Continues it, if it is paused.
    fn resume(&self) -> Result<(), Problem>;

    /// Tells the neighbours where its addresses are.
    fn announce(&self) -> Result<(), Problem>;

    /// Changes the address of its primary card, and announces it.
    fn set_mac(&self, mac: Mac) -> Result<(), Problem>;

    /// Asks it to end, and waits; returns whether it has ended in time.
    fn shut_down(&self, grace: Duration) -> bool;

    /// Ends it at once, and waits until it has ended.
    fn kill(&self) -> Result<(), Problem>;

    fn has_ended(&self) -> bool;

    /// A probe for a server whose card leads nowhere; `None`: nothing can reach it.
    fn sip_probe(&self, card: Option<&NicConfig>) -> Result<Option<SipProbe>, Problem>;

    /// A probe for a server on its bridge, if something can reach it.
    fn live_probe(&self, card: Option<&NicConfig>) -> Option<SipProbe>;

    /// The processor time that it has used since its start.
    fn processor_time(&self) -> Option<Duration>;

    /// Measures for a moment. On a busy host that can take long.
    fn load(&self) -> Load;

    /// Undoes what an earlier service left of a snapshot: a freeze, or files that it holds open.
    fn recover(&self);

    /// Asks it to end, and kills it after the grace period.
    fn stop(&self, grace: Duration) -> Result<Stop, Problem> {
        let start = Instant::now();
        let is_graceful = !grace.is_zero() && self.shut_down(grace);
        self.kill()?;
        let grace_seconds = grace.as_secs().try_into().unwrap_or(u32::MAX);
        Ok(Stop { is_graceful, grace_seconds, took_millis: millis(start.elapsed()) })
    }
}
