//! Leases without a majority. A standby, which is a host that could take a server over, promises
//! not to do so for the length of a lease. The promises of all its standbys renew a server's lease
//! as a majority does.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Output, Step, TaskKind};
use log_format::ids::{HostId, ServerId};

use super::HostContext;
use crate::failover::Failover;
use crate::inventory::{Server, Task};

/// The longest lease that a standby promises, in seconds. It bounds the wait of a takeover.
const MAX_SECONDS: u32 = 600;
/// How long a standby waits beyond its promise, to allow for clock drift and frames in transit.
const MARGIN: Duration = Duration::from_secs(2);

/// The servers for which each standby is asked, or has promised.
pub type Promised = BTreeMap<HostId, Vec<ServerId>>;

/// Whether promises can renew a server's lease. They cannot in a shared pool, where any host could
/// take the server over, and they are not needed if the gateway renews it.
fn takes_promises(failover: Failover<'_>, server: &Server) -> bool {
    !failover.inventory().is_shared(&server.place)
        && failover.networks().gateway_fence(server.id).is_none()
}

/// The hosts to ask for these servers.
pub(super) fn standbys_to_ask(failover: Failover<'_>, renewed: &[(ServerId, u32)]) -> Promised {
    let mut asked = Promised::new();
    let servers = renewed
        .iter()
        .filter_map(|(id, _)| failover.inventory().server(*id));
    for server in servers
        .filter(|server| takes_promises(failover, server) && failover.takeover_of(server).is_none())
    {
        for host in failover.standbys(server) {
            asked.entry(host).or_default().push(server.id);
        }
    }
    asked.values_mut().for_each(Vec::dedup);
    asked
}

/// Whether every standby of a server of this host has promised.
pub(super) fn is_promised(
    failover: Failover<'_>,
    host: HostId,
    id: ServerId,
    promised: &Promised,
) -> bool {
    let has_promised = |standby| {
        promised
            .get(&standby)
            .is_some_and(|servers| servers.contains(&id))
    };
    failover.inventory().server(id).is_some_and(|server| {
        server.place.host == host
            && takes_promises(failover, server)
            && failover.standbys(server).map(has_promised).min() == Some(true)
    })
}

/// What one process of a standby has promised.
#[derive(Debug, Clone)]
pub(crate) struct Promises {
    /// When this process started. The previous one may have made promises until then.
    started: Duration,
    /// The end of each promise, with at most one entry for each server of the cluster.
    until: BTreeMap<ServerId, Duration>,
}

impl Promises {
    pub(crate) const fn new(now: Duration) -> Self {
        Self {
            started: now,
            until: BTreeMap::new(),
        }
    }

    /// Makes a promise for each of these servers that belongs to `holder` and is not being taken
    /// over.
    pub(crate) fn make_promises(
        &mut self,
        context: HostContext<'_>,
        holder: HostId,
        seconds: u32,
        mut servers: Vec<ServerId>,
    ) -> Vec<ServerId> {
        // The next process knows only the lease policy in the log, so no promise may be longer than
        // that.
        let length = Duration::from_secs(seconds.into());
        let is_length_allowed =
            seconds <= MAX_SECONDS && length <= context.failover.lease_length(holder);
        let belongs_to_holder = |server: &Server| {
            server.place.host == holder && context.failover.takeover_of(server).is_none()
        };
        servers.retain(|id| {
            is_length_allowed
                && context
                    .failover
                    .inventory()
                    .server(*id)
                    .is_some_and(belongs_to_holder)
        });
        self.until.retain(|_, until| context.now < *until);
        for id in &servers {
            let until = self.until.entry(*id).or_default();
            *until = (context.now + length + MARGIN).max(*until);
        }
        servers
    }

    /// Until when a promise holds back a takeover whose wait for the source's lease is over.
    pub(crate) fn binding_until(&self, failover: Failover<'_>, task: &Task) -> Option<Duration> {
        #[cfg(bug = "promise_forgotten")]
        if log_format::planted::is_on("promise_forgotten") {
            return None;
        }
        let has_outwaited = matches!(
            task.work,
            TaskKind::Takeover {
                is_forced: false,
                ..
            }
        ) && task.output_of(Step::Stop) == Some(&Output::Lapsed);
        if !has_outwaited {
            return None;
        }
        let server = failover.inventory().server(task.server()?)?;
        let wait = failover.wait_after_renewal(server);
        let inherited = self.started + wait;
        (!wait.is_zero()).then(|| {
            self.until
                .get(&server.id)
                .map_or(inherited, |duration| inherited.max(*duration))
        })
    }
}
