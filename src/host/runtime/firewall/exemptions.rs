//! The networks that this host never drops, whatever the log says: those of its configuration, its
//! gateways and resolvers, the addresses of configured hostnames, and those of signed-in users.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::ports::ExemptReason;
use config::{Config, FirewallConfig};
use futures_util::future::join_all;
use ipnet::IpNet;

use crate::exemptions::hostnames::DnsAnswerCache;
use crate::exemptions::{self, ExemptNetworks};
use crate::runtime::clocks::Clocks;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::storage::data_dir::DataDirectory;

/// How often each name is resolved. Providers change addresses within minutes, and the system's
/// resolver does not report TTLs.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(60);
/// How long an answer may take. The system's resolver gives up earlier (resolv.conf(5): two tries
/// of 5 s).
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(30);
/// File with the last good answers, in the data directory.
const FILE: &str = "names";

/// The current exemptions; clones share them.
#[derive(Clone)]
pub(crate) struct Exemptions {
    shared: Arc<Mutex<Shared>>,
    clocks: Clocks,
}

struct Shared {
    permanent: ExemptNetworks,
    /// The hostnames in `firewall.never_block`.
    names: BTreeSet<String>,
    /// The last good DNS answer for each hostname.
    last_answers: DnsAnswerCache,
    /// When to resolve the hostnames again, by the monotonic clock; `None` until the background
    /// task exists.
    due: Option<Duration>,
}

impl Exemptions {
    /// Reads gateways and resolvers of this machine, and the last answers for names.
    pub(crate) fn new(config: &Config, clocks: Clocks) -> Self {
        let permanent = exemptions::exempt_networks(&config.firewall.never_block);
        let names = config.firewall.never_block_names.clone();
        let data = DataDirectory::open(&config.data);
        let saved_text = data.read_text(FILE).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the last addresses of names in firewall.never_block; resolving them again");
            String::new()
        });
        let shared = Shared {
            permanent,
            last_answers: DnsAnswerCache::read(&saved_text, &names),
            names,
            due: None,
        };
        Self {
            shared: Arc::new(Mutex::new(shared)),
            clocks,
        }
    }

    /// Schedules the hostnames for immediate resolution. Returns the background task that resolves
    /// them, if there are hostnames and the task does not exist yet.
    pub(crate) fn resolve(&self, data: &Path) -> Option<ResolveNames> {
        let mut shared = self.lock();
        let is_new = shared.due.is_none() && !shared.names.is_empty();
        shared.due = (is_new || shared.due.is_some()).then_some(Duration::ZERO);
        let exemptions = self.clone();
        let data = DataDirectory::open(data);
        is_new.then(|| ResolveNames {
            exemptions,
            data,
            failing: BTreeSet::new(),
            problem: None,
        })
    }

    /// Applies a new configuration, reads gateways and resolvers again, and then calls
    /// [`Self::resolve`].
    pub(crate) fn reload(&self, config: &FirewallConfig, data: &Path) -> Option<ResolveNames> {
        let permanent = exemptions::exempt_networks(&config.never_block);
        {
            let mut shared = self.lock();
            shared.last_answers =
                DnsAnswerCache::read(&shared.last_answers.write(), &config.never_block_names);
            shared.names = config.never_block_names.clone();
            shared.permanent = permanent;
        }
        self.resolve(data)
    }

    /// Returns all exemptions, each with its reason. Signed-in users are exempt, since a block of
    /// their address would lock out the users who could lift it.
    pub(crate) fn current(&self, signed_in: impl IntoIterator<Item = IpAddr>) -> ExemptNetworks {
        let signed_in = signed_in
            .into_iter()
            .map(|address| (IpNet::from(address), ExemptReason::SignIn));
        let shared = self.lock();
        let hostname_addresses = shared.last_answers.addresses(self.clocks.now().wall);
        let hostname_addresses = hostname_addresses
            .map(|(address, name)| (IpNet::from(address), ExemptReason::Name(name.to_owned())));
        // If several reasons apply, the permanent one wins.
        signed_in
            .chain(hostname_addresses)
            .chain(shared.permanent.clone())
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Background task that resolves the names in `firewall.never_block`.
pub(crate) struct ResolveNames {
    exemptions: Exemptions,
    data: DataDirectory,
    /// The hostnames that currently do not resolve.
    failing: BTreeSet<String>,
    /// What went wrong in the last round.
    problem: Option<String>,
}

impl BackgroundTask for ResolveNames {
    const NAME: &'static str = "hostnames";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.exemptions.clocks.now().monotonic;
        let (names, due) = {
            let mut shared = self.exemptions.lock();
            let future_due = shared.due.filter(|due| now < *due);
            let due = *shared
                .due
                .insert(future_due.unwrap_or(now + RESOLVE_INTERVAL));
            (future_due.is_none().then(|| shared.names.clone()), due)
        };
        if let Some(names) = names {
            self.problem = self.resolve_all(&names).await;
        }
        // A reload wakes the background tasks, just as a new log entry does.
        let next = Next::OnLogOrAfter(due - now);
        self.problem
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |problem| {
                BackgroundTaskOutcome::failed(next, problem)
            })
    }
}

impl ResolveNames {
    /// Resolves all names once, and returns what went wrong.
    async fn resolve_all(&mut self, names: &BTreeSet<String>) -> Option<String> {
        let answers = join_all(names.iter().map(|name| resolve(name))).await;
        let now = self.exemptions.clocks.now().wall;
        let text = {
            let Shared {
                names: configured,
                last_answers: known,
                ..
            } = &mut *self.exemptions.lock();
            // A reload may have removed a name meanwhile.
            for (name, answer) in names
                .iter()
                .zip(answers)
                .filter(|(name, _)| configured.contains(*name))
            {
                let has_resolved = known.record_answer(name, answer.into_iter(), now);
                log_changes(&mut self.failing, name, has_resolved);
            }
            self.failing.retain(|name| configured.contains(name));
            known.write()
        };
        if let Err(error) = self.data.replace(FILE, &text) {
            tracing::warn!(%error, "cannot save the addresses of names in firewall.never_block");
            return Some(format!("{:#}", anyhow::Error::from(error)));
        }
        let failing: Vec<&str> = self.failing.iter().map(String::as_str).collect();
        (!failing.is_empty()).then(|| format!("no answer for {}", failing.join(", ")))
    }
}

/// Resolves a hostname. Returns no addresses if the lookup fails.
async fn resolve(name: &str) -> Vec<IpAddr> {
    let answer = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((name, 0))).await;
    answer
        .ok()
        .and_then(Result::ok)
        .into_iter()
        .flatten()
        .map(|address| address.ip())
        .collect()
}

/// Logs when a name stops and when it starts to resolve.
fn log_changes(failing: &mut BTreeSet<String>, name: &str, has_resolved: bool) {
    if has_resolved && failing.remove(name) {
        tracing::info!(name, "a name in firewall.never_block resolves again");
    } else if !has_resolved && failing.insert(name.to_owned()) {
        tracing::warn!(
            name,
            "cannot resolve a name in firewall.never_block; its last addresses stay exempt for a day. \
             Correct the name or the resolver"
        );
    }
}
