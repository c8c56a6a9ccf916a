//! The background tasks `mail` and `webhook`. Each sends the messages in its queue. `mail` also
//! queues those that no log event triggers, such as daily summaries.

use std::sync::Arc;
use std::time::Duration;

use projections::mail::Channel;

use super::notifier::Notifier;
use super::outbox_worker::OutboxWorker;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome};

/// How often to check for due summaries and expiring tokens. Each check reads all tokens.
const DUE_MAIL_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The most summaries and token warnings that one check queues.
const MAX_MAILS_QUEUED_PER_CHECK: usize = 100;

pub(crate) struct MailTask {
    worker: OutboxWorker,
    /// When summaries and tokens are next checked, by the monotonic clock.
    next_poll: Duration,
}

impl MailTask {
    pub(crate) const fn new(notifier: Arc<Notifier>) -> Self {
        Self {
            worker: OutboxWorker::new(notifier, Channel::Mail),
            next_poll: Duration::ZERO,
        }
    }
}

impl BackgroundTask for MailTask {
    const NAME: &'static str = "mail";
    const PAUSE: Duration = Duration::from_millis(250);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let host = &self.worker.notifier.host;
        let now = host.clocks.now().monotonic;
        if host.is_leader() && self.next_poll <= now && host.views().mail.server.is_some() {
            self.next_poll = now + DUE_MAIL_CHECK_INTERVAL;
            let due = {
                let views = host.views();
                let now = host.clocks.system();
                [
                    views.mail.due_topics(&views.accounts, now),
                    views.mail.customer_summaries_due(&views.accounts, now),
                    views.stale_devices_due(now),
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
}

impl BackgroundTask for WebhookTask {
    const NAME: &'static str = "webhook";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        self.worker.run().await
    }
}

impl WebhookTask {
    pub(crate) const fn new(notifier: Arc<Notifier>) -> Self {
        Self {
            worker: OutboxWorker::new(notifier, Channel::Webhook),
        }
    }
}
