//! The background tasks `mail` and `webhook`. Each queues the messages that no log event triggers,
//! such as daily summaries, and sends the messages in its queue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use log_format::event::{Text, Topic};
use log_format::ids::{HostId, LogIndex};
use projections::decide::Channel;
use projections::host_status::FirewallMode;

use super::backlog::Backlog;
use super::notifier::Notifier;
use super::outbox_worker::OutboxWorker;
use crate::runtime::runner::{BackgroundTask, TaskOutcome};

/// How often to check for due summaries and expiring tokens. Each check reads all tokens.
const DUE_MAIL_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The most summaries and token warnings that one check queues.
const MAX_MAILS_QUEUED_PER_CHECK: usize = 100;
/// How long a host's firewall updates must keep failing before the webhook is notified. The updates
/// are retried every 2 s.
const MIN_FIREWALL_FAILURE_DURATION: Duration = Duration::from_secs(10);

pub(crate) struct MailTask {
    worker: OutboxWorker,
    /// When summaries and tokens are next checked, by the monotonic clock.
    next_look: Duration,
}

impl MailTask {
    pub(crate) const fn new(notifier: Arc<Notifier>) -> Self {
        Self { worker: OutboxWorker::new(notifier, Channel::Mail), next_look: Duration::ZERO }
    }
}

impl BackgroundTask for MailTask {
    const NAME: &'static str = "mail";
    const PAUSE: Duration = Duration::from_millis(250);

    async fn run_once(&mut self) -> TaskOutcome {
        let host = &self.worker.notifier.host;
        let now = host.clocks.now().monotonic;
        if host.is_leader() && self.next_look <= now && host.views().mail.server.is_some() {
            self.next_look = now + DUE_MAIL_CHECK_INTERVAL;
            let due = {
                let views = host.views();
                let now = host.clocks.system();
                [
                    views.mail.due(&views.accounts, now),
                    views.mail.partition_summaries_due(&views.accounts, now),
                ]
                .concat()
            };
            for topic in due.into_iter().take(MAX_MAILS_QUEUED_PER_CHECK) {
                self.worker.queue(topic).await;
            }
        }
        self.worker.run().await
    }
}

pub(crate) struct WebhookTask {
    worker: OutboxWorker,
    backlog: Backlog,
    /// When each firewall failure was first seen, by the monotonic clock.
    failing: BTreeMap<(HostId, LogIndex), Duration>,
}

impl BackgroundTask for WebhookTask {
    const NAME: &'static str = "webhook";

    async fn run_once(&mut self) -> TaskOutcome {
        let failures = self.persistent_firewall_failures();
        if let Some(ran) = self.backlog.run(&failures).await {
            return ran;
        }
        for topic in failures {
            self.worker.queue(topic).await;
        }
        self.worker.run().await
    }
}

impl WebhookTask {
    pub(crate) fn new(notifier: Arc<Notifier>) -> Self {
        let backlog = Backlog::new(Arc::clone(&notifier));
        Self { worker: OutboxWorker::new(notifier, Channel::Webhook), backlog, failing: BTreeMap::new() }
    }

    /// The failing firewalls that the leader has to report, while the cluster records no alerts.
    fn persistent_firewall_failures(&mut self) -> Vec<Topic> {
        let host = &self.worker.notifier.host;
        let before = std::mem::take(&mut self.failing);
        let is_alert = host.views().compute.has_level_10();
        if is_alert || !host.is_leader() || host.views().settings.current().webhook.is_empty() {
            return Vec::new();
        }
        let (now, mut lasting) = (host.clocks.now().monotonic, Vec::new());
        for seen in host.cluster().hosts {
            let Some(status) = seen.status.filter(|status| status.firewall.mode == FirewallMode::Failing)
            else {
                continue;
            };
            let key = (seen.id, status.enforced);
            let since = *self.failing.entry(key).or_insert_with(|| before.get(&key).copied().unwrap_or(now));
            if since + MIN_FIREWALL_FAILURE_DURATION <= now
                && host.views().mail.is_new_failure(seen.id, status.enforced)
            {
                let reason = Text::new(status.firewall.reason.as_bytes());
                lasting.push(Topic::FirewallFailing { host: seen.id, enforced: status.enforced, reason });
            }
        }
        lasting
    }
}
