//! API responses about all servers of one host: their leases, a drain, and the tasks that take them
//! over or bring them back.

use log_format::event::{Absence, JobOutcome, Privilege};
use log_format::ids::HostId;
use projections::decide::{DrainState, Job, Rights, Vps};
use serde::{Deserialize, Serialize};

use super::task::{actor_name, is_overdue};
use super::{ComputeView, Time, VpsTask, escape_for_display};

/// A host with the servers that the caller may see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostServers {
    /// The host's id.
    pub host: String,
    pub name: String,
    pub lease: HostLease,
    /// Whether the host is being emptied, or is empty, and takes no new servers.
    pub draining: bool,
    /// When the servers of the last drain or undrain move even if they have calls.
    pub deadline: Option<Time>,
    /// The servers of the last drain or undrain, the highest priority first.
    pub drain: Vec<DrainedVps>,
    /// The number of servers on the host.
    pub here: usize,
    /// The number of servers whose former host this is.
    pub moved_away: usize,
}

/// The leases under which a host runs its replicated servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostLease {
    /// The length of a lease. With 0 the host has none, and a takeover from it must be forced.
    pub seconds: u32,
    /// Whether its kernel unplugs a server when the lease ends. If not, a takeover also waits for
    /// the server's grace period.
    pub unplugs: bool,
    /// What the host has last announced: `stopped` after Palisade has stopped in order, and
    /// `shut_down` after the machine has. A host that fails stays `running`.
    #[cfg_attr(test, schemars(extend("enum" = ["running", "stopped", "shut_down"])))]
    pub state: String,
    /// The end of the long lease of a stopped host.
    pub long_lease_until: Option<Time>,
}

/// A server that a drain moves away, or an undrain brings back.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DrainedVps {
    /// The server's id.
    pub vps: String,
    pub name: String,
    /// A server with `no_room` moves once a host has room. A failed move is repeated only by
    /// another drain or undrain.
    #[cfg_attr(test, schemars(extend("enum" = [
        "queued", "no_room", "moving", "waiting_for_calls", "failed", "done"
    ])))]
    pub state: String,
    /// The id of the task that moves it.
    pub task: Option<String>,
    /// The name of the host to which it moves, or has moved.
    pub to: Option<String>,
    /// The calls that its move waits for. Null if their number is unknown, or it does not wait.
    pub calls: Option<u32>,
    /// Whether the deadline came before a moment without a call.
    pub overdue: bool,
    pub problem: Option<String>,
}

/// The response to a takeover or a failback of a whole host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostTasksStarted {
    /// A task for each server, the highest priority first. One that was at work already counts.
    pub tasks: Vec<VpsTask>,
    pub skipped: Vec<SkippedVps>,
}

/// A server that stays where it is.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SkippedVps {
    /// The server's id.
    pub vps: String,
    pub name: String,
    /// `switched_off`, or the code of the error that a request for this server alone would get.
    pub code: String,
    pub detail: String,
}

impl SkippedVps {
    /// The code of a server that is not taken over since it should not run.
    pub const SWITCHED_OFF: &str = "switched_off";
}

/// Whether this is a server's former host, to which a failback moves it.
pub(crate) fn has_left(vps: &Vps, host: HostId) -> bool {
    vps.place.host != host && vps.former_place.as_ref().is_some_and(|place| place.host == host)
}

impl<'a> ComputeView<'a> {
    pub(crate) fn host_servers(self, host: HostId, rights: &Rights) -> HostServers {
        let is_seen = |vps: &Vps| rights.has(Privilege::VpsRead) && rights.reaches(&vps.profile.partition);
        let terms = self.compute.leases_of(host).terms;
        let state = match terms.absence {
            None => "running",
            Some(Absence::Stopped(_)) => "stopped",
            Some(Absence::ShutDown) => "shut_down",
        };
        let progress = self.compute.drain_progress(host).into_iter().filter(|(vps, _)| is_seen(vps));
        HostServers {
            host: host.to_string(),
            name: self.host_name(host),
            lease: HostLease {
                seconds: self.compute.host(host).map_or(0, |known| known.lease_seconds),
                unplugs: terms.unplugs,
                state: state.to_owned(),
                long_lease_until: self.long_lease_until(host).map(Time::from),
            },
            draining: self.compute.is_draining(host),
            deadline: self.compute.drain_of(host).map(|drain| drain.deadline.into()),
            drain: progress.map(|(vps, state)| self.drained_vps(host, vps, state)).collect(),
            here: self.compute.servers().filter(|vps| vps.place.host == host && is_seen(vps)).count(),
            moved_away: self.compute.servers().filter(|vps| has_left(vps, host) && is_seen(vps)).count(),
        }
    }

    fn drained_vps(self, host: HostId, vps: &Vps, state: DrainState<'a>) -> DrainedVps {
        let (word, job) = match state {
            DrainState::Queued => ("queued", None),
            DrainState::NoRoom => ("no_room", None),
            DrainState::Moving(job) if job.awaits_idle() => ("waiting_for_calls", Some(job)),
            DrainState::Moving(job) => ("moving", Some(job)),
            DrainState::Failed(job) => ("failed", job),
            DrainState::Done => {
                ("done", self.compute.jobs().find(|job| job.changes_host() && job.vps() == Some(vps.id)))
            }
        };
        let target = job.and_then(|job| job.work.target()).map(|place| place.host);
        let to = if state == DrainState::Done { Some(vps.place.host) } else { target };
        DrainedVps {
            vps: vps.id.to_string(),
            name: vps.profile.name.clone(),
            state: word.to_owned(),
            task: job.map(|job| job.id.to_string()),
            to: to.map(|host| self.host_name(host)),
            calls: job.and_then(|job| self.idle_wait(job)?.calls),
            overdue: job.is_some_and(is_overdue),
            problem: self.drain_problem(host, state).as_deref().map(escape_for_display),
        }
    }

    /// Why a server does not leave a drained host, or does not return to it.
    pub(crate) fn drain_problem(self, host: HostId, state: DrainState<'_>) -> Option<String> {
        let ending = |job: Option<&Job>| match job.and_then(|job| job.end.as_ref()) {
            Some((_, JobOutcome::Failed(problem))) => format!("its move failed: {}", problem.detail),
            Some((_, JobOutcome::Cancelled(by))) => format!("its move was cancelled by {}", actor_name(by)),
            Some((_, JobOutcome::Completed)) => "it was moved again afterwards".to_owned(),
            None => "its move failed".to_owned(),
        };
        let name = self.host_name(host);
        match state {
            DrainState::NoRoom if self.compute.is_away(host) => Some(format!("host {name} does not answer")),
            DrainState::NoRoom if self.compute.is_draining(host) => {
                Some("no other host has the memory, the kind of pool and the networks for it".to_owned())
            }
            DrainState::NoRoom => Some(format!("host {name} has no room for it, or a host does not answer")),
            DrainState::Failed(job) => Some(ending(job)),
            DrainState::Queued | DrainState::Moving(_) | DrainState::Done => None,
        }
    }
}
