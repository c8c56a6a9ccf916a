//! What a host checks before it first starts a server after its own start. Its state may be weeks
//! old: the server may be deleted, stopped or taken over by now.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::ServerId;

use crate::failover::Failover;
use crate::failover::plan::effects::Effect;
use crate::failover::plan::leases::HostContext;
use crate::inventory::Task;
use crate::servers::plan::actions::{Action, ActionKey, PlannedAction};

/// How long after its start a host waits for a majority. Then it starts the servers that need no
/// lease from the state that it has.
const MAJORITY_WAIT: Duration = Duration::from_secs(30);
/// The pause before a site is asked again about a server that runs there, while the log does not
/// record that yet.
const SITE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
enum SiteQuery {
    Open,
    /// Since this time the site is known to run these servers. A site that does not answer is
    /// assumed to run none.
    Answered(Duration, Vec<ServerId>),
}

/// What a host's process has learnt since it started, from the cluster and from sites.
#[derive(Debug, Clone)]
pub(super) struct Boot {
    started: Duration,
    /// The query to each site that keeps replicas; `None` if the process has not asked yet.
    sites: Option<BTreeMap<String, SiteQuery>>,
    /// Whether another host has reported that this one was removed from the cluster.
    pub(crate) is_removed: bool,
}

impl Boot {
    pub(crate) const fn new(now: Duration) -> Self {
        Self {
            started: now,
            sites: None,
            is_removed: false,
        }
    }

    /// Whether the host has waited long enough for a majority.
    pub(super) fn has_waited_for_majority(&self, now: Duration) -> bool {
        self.started + MAJORITY_WAIT <= now
    }

    pub(super) fn ask_sites(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        self.sites.get_or_insert_with(|| {
            let names = context.failover.sites().all().map(|state| &state.site.name);
            let names = Vec::from_iter(
                names
                    .filter(|name| !context.failover.sites().servers_sent_to(name).is_empty())
                    .cloned(),
            );
            effects.extend(names.iter().cloned().map(Effect::AskSite));
            names
                .into_iter()
                .map(|name| (name, SiteQuery::Open))
                .collect()
        });
    }

    pub(super) fn record_site_answer(
        &mut self,
        site: &str,
        taken_over: Vec<ServerId>,
        now: Duration,
    ) {
        if let Some(query) = self.sites.as_mut().and_then(|sites| sites.get_mut(site)) {
            *query = SiteQuery::Answered(now, taken_over);
        }
    }

    /// Whether an action has to wait. `is_confirmed` says whether a majority has confirmed the
    /// host's state.
    pub(super) fn must_wait(
        &mut self,
        planned: &PlannedAction,
        context: HostContext<'_>,
        is_confirmed: bool,
        effects: &mut Vec<Effect>,
    ) -> bool {
        #[cfg(bug = "boot_starts_at_once")]
        if log_format::planted::is_on("boot_starts_at_once") {
            return false;
        }
        match (&planned.name, &planned.action) {
            (ActionKey::Power(server), _) if planned.is_start => {
                self.is_removed
                    || !(is_confirmed || self.has_waited_for_majority(context.now))
                    || self.awaits_site(*server, context, effects)
            }
            (ActionKey::Step(task, ..), Action::StartLeased(_)) => context
                .failover
                .inventory()
                .task(*task)
                .and_then(Task::server)
                .is_some_and(|server| self.awaits_site(server, context, effects)),
            // A snapshot for a copy would label outdated data with the current time. A host with an
            // old disk would also repeat the copies that it finds in the log while it catches up.
            (_, Action::Probed(server, ..))
            | (ActionKey::DetectChanges(server, _) | ActionKey::Routine(server, _), _) => {
                self.awaits_site(*server, context, effects)
                    || !is_confirmed
                    || is_over(&planned.name, context.failover)
            }
            _ => false,
        }
    }

    fn awaits_site(
        &mut self,
        server: ServerId,
        context: HostContext<'_>,
        effects: &mut Vec<Effect>,
    ) -> bool {
        self.sites
            .iter_mut()
            .flatten()
            .any(|(site, query)| match query {
                SiteQuery::Open => context
                    .failover
                    .sites()
                    .servers_sent_to(site)
                    .contains(&server),
                SiteQuery::Answered(_, taken_over) if !taken_over.contains(&server) => false,
                // The site lists a server until it has been notified of the failback.
                SiteQuery::Answered(..)
                    if context
                        .failover
                        .sites()
                        .returned_from(site)
                        .iter()
                        .any(|(id, _)| *id == server) =>
                {
                    false
                }
                SiteQuery::Answered(since, _) => {
                    if *since + SITE_INTERVAL <= context.now {
                        *query = SiteQuery::Open;
                        effects.push(Effect::AskSite(site.clone()));
                    }
                    true
                }
            })
    }
}

/// Whether the log shows that a step of a copy, planned from an older state, is already over.
fn is_over(name: &ActionKey, failover: Failover<'_>) -> bool {
    match name {
        ActionKey::Step(task, step, _) => {
            failover.inventory().task(*task).and_then(Task::step) != Some(*step)
        }
        ActionKey::DetectChanges(server, run) | ActionKey::Routine(server, run) => failover
            .copies()
            .routine_of(*server)
            .is_none_or(|routine| routine.run != *run),
        ActionKey::Power(_) | ActionKey::Clear(_) | ActionKey::Spent(_) => false,
    }
}
