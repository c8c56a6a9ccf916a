//! Background task of the source cluster's leader. It polls the sites, and sends them the
//! blocklist, the allowlist and the states of servers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::ports::RunsOn;
use futures_util::future::join_all;
use log_format::event::{Problem, SiteAllowlistSet};
use log_format::ids::PairingId;
use projections::sites::ReportedServer;
use sha2::{Digest, Sha256};

use super::wire::SiteRequest;
use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often a site is asked which servers it runs. A server may run on both sides for this long
/// after they can reach each other again.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval for sending the lists, since each time adds an entry to the site's log.
pub(super) const LISTS_INTERVAL: Duration = Duration::from_secs(30);
/// The time after which unchanged lists are sent again.
const LISTS_REPEAT_INTERVAL: Duration = Duration::from_secs(6 * 3_600);
/// The time after which unchanged states of servers are sent again.
const STATES_REPEAT_INTERVAL: Duration = Duration::from_secs(30);
/// The most blocked networks that a site gets.
const MAX_BLOCKS: usize = 300_000;

/// The last attempt to send the lists to a site.
#[derive(Clone, Copy)]
struct ListsAttempt {
    /// The monotonic time of the attempt.
    at: Duration,
    /// The hash of the lists, and when the site accepted them.
    accepted: Option<([u8; 32], Duration)>,
}

pub(crate) struct SiteTask {
    engines: Arc<EngineHost>,
    lists_attempts: BTreeMap<PairingId, ListsAttempt>,
    /// What each site has last accepted about the servers, and when.
    accepted_states: Mutex<BTreeMap<String, (Duration, Vec<ReportedServer>)>>,
}

impl SiteTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            lists_attempts: BTreeMap::new(),
            accepted_states: Mutex::new(BTreeMap::new()),
        }
    }

    /// Builds the request with the allowlist and the blocks of whole addresses and networks.
    fn lists_request(&self) -> SiteRequest {
        let host = &self.engines.host;
        let views = host.views();
        let now = views.log_time(host.clocks.now().wall);
        let rows = views
            .denylist
            .rows(now)
            .filter(|row| row.scope.is_whole())
            .take(MAX_BLOCKS);
        let blocked = rows.map(|row| format!("{}\n", row.network())).collect();
        let allowed = views
            .denylist
            .allowed(now)
            .map(|(network, _)| network)
            .take(SiteAllowlistSet::MAX);
        SiteRequest::Lists {
            blocked,
            allowed: allowed.collect(),
        }
    }

    /// Sends a site the states of its servers if one has changed, and otherwise periodically, since
    /// another leader may have sent other states meanwhile.
    async fn send_states(&self, name: &str, now: Duration) {
        let servers = {
            let views = self.engines.host.views();
            Vec::from_iter(
                views
                    .compute
                    .sites()
                    .servers_sent_to(name)
                    .iter()
                    .map(|id| views.compute.sites().report_for_sites(&views.accounts, *id)),
            )
        };
        let reported = || {
            self.accepted_states
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let is_up_to_date = reported().get(name).is_some_and(|(at, last_states)| {
            *last_states == servers && now < *at + STATES_REPEAT_INTERVAL
        });
        if !is_up_to_date
            && !servers.is_empty()
            && self
                .engines
                .exchange_server_states(name, servers.clone())
                .await
                .is_ok()
        {
            reported().insert(name.to_owned(), (now, servers));
        }
    }

    /// Polls a site, and sends it the lists if they are due. A site that does not answer has an
    /// alert of its own, so only refused lists are a problem here.
    async fn sync_site(
        &self,
        name: &str,
        last_attempt: Option<ListsAttempt>,
    ) -> (Option<ListsAttempt>, Option<Problem>) {
        let now = self.engines.host.clocks.now().monotonic;
        // Send the states first, or the site would restart a deleted server whose failback is no
        // longer open.
        self.send_states(name, now).await;
        let is_reachable = self.engines.poll_site(name).await.is_ok();
        if !is_reachable || last_attempt.is_some_and(|sent| now < sent.at + LISTS_INTERVAL) {
            return (last_attempt, None);
        }
        let lists = self.lists_request();
        let hash = Sha256::digest(serde_json::to_vec(&lists).unwrap_or_default()).into();
        let is_up_to_date = |(accepted_hash, at): &([u8; 32], Duration)| {
            *accepted_hash == hash && now < *at + LISTS_REPEAT_INTERVAL
        };
        if let Some(accepted) = last_attempt
            .and_then(|sent| sent.accepted)
            .filter(is_up_to_date)
        {
            return (
                Some(ListsAttempt {
                    at: now,
                    accepted: Some(accepted),
                }),
                None,
            );
        }
        let sent = async {
            self.engines
                .site_target(name)
                .await?
                .request::<bool>(&lists)
                .await
        }
        .await;
        (
            Some(ListsAttempt {
                at: now,
                accepted: (sent == Ok(true)).then_some((hash, now)),
            }),
            sent.err(),
        )
    }
}

impl BackgroundTask for SiteTask {
    const NAME: &'static str = "sites";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let targets: Vec<(PairingId, String)> = {
            let compute = &self.engines.host.views().compute;
            let sites = compute
                .sites()
                .all()
                .map(|state| &state.site)
                .filter(|site| site.policy().is_none());
            sites.map(|site| (site.id, site.name.clone())).collect()
        };
        let syncs = targets
            .iter()
            .map(|(id, name)| self.sync_site(name, self.lists_attempts.get(id).copied()));
        let (sent, problems): (Vec<_>, Vec<_>) = join_all(syncs).await.into_iter().unzip();
        self.lists_attempts = targets
            .iter()
            .zip(sent)
            .filter_map(|((id, _), sent)| Some((*id, sent?)))
            .collect();
        let reported = self
            .accepted_states
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        reported.retain(|site, _| targets.iter().any(|(_, name)| name == site));
        let next = if targets.is_empty() {
            Next::OnLog
        } else {
            Next::After(STATUS_INTERVAL)
        };
        let problem = problems.into_iter().flatten().next();
        problem.map_or_else(
            || BackgroundTaskOutcome::ok(next),
            |problem| BackgroundTaskOutcome::failed(next, problem.detail),
        )
    }
}
