//! Processes one queue of the outbox: claims a message in the log, sends it, records the result.

use std::sync::Arc;
use std::time::Duration;

use actuators::fetch::Undelivered;
use api::ports::SubmitError;
use log_format::event::{
    Addressees, Attempt, FailureScope, MailEvent, MessageClaimed, MessageDeferred, MessageFailed,
    MessageSent, MessagesQueued, Text, Topic,
};
use log_format::ids::HostId;
use projections::access::{Caller, HOUSEKEEPING};
use projections::cluster::HostState;
use projections::mail::{Channel, Message};
use projections::model::CommandBody;

use super::notifier::Notifier;
use crate::runtime::runner::{BackgroundTaskOutcome, Next};

/// How often the queue is polled, since retry delays and claims expire without a log entry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The most messages in one run, so that the task's other work is not starved.
const MAX_MESSAGES_PER_RUN: usize = 200;
const INTERRUPTED_ATTEMPT_REASON: &[u8] =
    b"the host stopped during an attempt, so the message may arrive twice";

pub(super) struct OutboxWorker {
    pub(super) notifier: Arc<Notifier>,
    channel: Channel,
    /// The result of a delivery that is not in the log yet. Keeping it prevents a second delivery.
    unrecorded_result: Option<MailEvent>,
}

impl OutboxWorker {
    pub(super) const fn new(notifier: Arc<Notifier>, channel: Channel) -> Self {
        Self {
            notifier,
            channel,
            unrecorded_result: None,
        }
    }

    /// Sends the due messages if this host is the leader. Every host records the results of its own
    /// attempts.
    pub(super) async fn run(&mut self) -> BackgroundTaskOutcome {
        let next = Next::OnLogOrAfter(POLL_INTERVAL);
        if let Err(error) = self.send_all().await {
            return BackgroundTaskOutcome::failed(
                next,
                format!("the log does not take the outbox's records: {error}"),
            );
        }
        let error = self
            .notifier
            .host
            .views()
            .mail
            .outbox
            .queue(self.channel)
            .error()
            .map(Text::visible);
        error.map_or(BackgroundTaskOutcome::ok(next), |error| {
            BackgroundTaskOutcome::failed(next, error)
        })
    }

    /// Queues a message that no log event triggers, such as a daily summary. The leader validates
    /// the message and fills in its recipients.
    pub(super) async fn queue(&self, topic: Topic) {
        let queued = MessagesQueued {
            topics: vec![topic],
            to: Addressees::Mail(Vec::new()),
        };
        // If this fails, the topic stays due, and the next run tries again.
        drop(self.submit(queued.into()).await);
    }

    async fn send_all(&mut self) -> Result<(), SubmitError> {
        self.unrecorded_result = self
            .unrecorded_result
            .take()
            .or_else(|| self.interrupted_attempt_event());
        self.record_pending_result().await?;
        for _ in 0..MAX_MESSAGES_PER_RUN {
            let Some(message) = self.claim_next().await? else {
                break;
            };
            let Some(attempt) = message.attempt() else {
                break;
            };
            self.unrecorded_result = Some(match self.notifier.deliver(&message).await {
                Ok(()) => MessageSent { attempt }.into(),
                Err(undelivered) => self.failure_event(attempt, undelivered),
            });
            self.record_pending_result().await?;
        }
        Ok(())
    }

    fn failure_event(
        &self,
        attempt: Attempt,
        Undelivered {
            failure_scope: setback,
            reason,
            retry_after,
        }: Undelivered,
    ) -> MailEvent {
        let channel = self.channel.name();
        let number = attempt.message;
        tracing::warn!(channel, %number, attempt = attempt.number, reason, "a message was not delivered");
        let reason = Text::new(reason.as_bytes());
        match retry_after {
            Some(pause) => MessageDeferred {
                attempt,
                seconds: u32::try_from(pause.as_secs()).unwrap_or(u32::MAX),
                reason,
            }
            .into(),
            None => MessageFailed {
                attempt,
                scope: setback,
                reason,
            }
            .into(),
        }
    }

    /// Returns a failure event for a message that this host has claimed but is not sending, as
    /// happens after a crash.
    fn interrupted_attempt_event(&self) -> Option<MailEvent> {
        let views = self.notifier.host.views();
        let local_host = self.notifier.host.identity.host;
        let mut attempts = views
            .mail
            .outbox
            .queue(self.channel)
            .waiting()
            .filter_map(Message::attempt);
        let attempt = attempts.find(|attempt| attempt.host == local_host)?;
        Some(
            MessageFailed {
                attempt,
                scope: FailureScope::Message,
                reason: Text::new(INTERRUPTED_ATTEMPT_REASON),
            }
            .into(),
        )
    }

    async fn record_pending_result(&mut self) -> Result<(), SubmitError> {
        if let Some(result) = self.unrecorded_result.clone() {
            self.submit(result).await?;
        }
        self.unrecorded_result = None;
        Ok(())
    }

    /// Claims the next message. Returns it once the log confirms that this host sends it.
    async fn claim_next(&self) -> Result<Option<Message>, SubmitError> {
        let Some(attempt) = self.next_attempt() else {
            return Ok(None);
        };
        self.submit(MessageClaimed { attempt }.into()).await?;
        let views = self.notifier.host.views();
        Ok(views
            .mail
            .outbox
            .waiting(attempt.message)
            .filter(|message| message.attempt() == Some(attempt))
            .cloned())
    }

    fn next_attempt(&self) -> Option<Attempt> {
        let host = Some(&self.notifier.host).filter(|host| host.is_leader())?;
        let views = Some(host.views())
            .filter(|views| self.channel == Channel::Webhook || views.mail.server.is_some())?;
        let is_active = |host: HostId| {
            views
                .hosts
                .get(host)
                .is_some_and(|row| row.state == HostState::Active)
        };
        let now = views
            .log_time(host.clocks.now().wall)
            .max(views.last_accepted_at());
        let message = views
            .mail
            .outbox
            .next_to_send(self.channel, is_active, now)?;
        Some(Attempt {
            message: message.number,
            number: message.attempts.saturating_add(1),
            host: host.identity.host,
        })
    }

    async fn submit(&self, event: MailEvent) -> Result<(), SubmitError> {
        self.notifier
            .host
            .submit(HOUSEKEEPING, Caller::SYSTEM, CommandBody::mail(event))
            .await
            .map(drop)
    }
}
