//! The outbox: the messages that wait, folded from the log.
//!
//! ```text
//!  queued ──> waiting ──claimed──> sending ──accepted──> sent
//!              ^   ^                │   │
//!              │   └─── a failure ──┘   └── refused for good, or too old ──> failed
//!              └───────────────────── retried by an administrator ─────────────┘
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::event::{
    Addressees, Attempt, FailureScope, MessageDeferred, MessageFailed, MessagesQueued, Text, Topic,
};
use log_format::ids::{HostId, LogIndex, MessageNumber, SecretId, UserId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::{User, rate_limited_customers};

/// The maximum number of waiting messages in one queue. Beyond that the oldest counts as failed, a
/// customer's before the provider's.
pub const MAX_WAITING: usize = 10_000;
/// The maximum number of failed messages that are kept for a retry.
const MAX_FAILED: usize = 1_000;
/// How long a failed message is kept: a mistyped address must not need attention for ever.
const FAILED_KEPT_FOR: Duration = Duration::from_secs(7 * 86_400);
/// The maximum number of sent messages that are kept for display.
const MAX_SENT: usize = 100;
/// The retry delay after a first failure. It doubles with each further failure.
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The longest retry delay of a queue, so that a server that is back gets its messages soon.
const MAX_QUEUE_RETRY_DELAY: Duration = Duration::from_secs(300);
/// The longest retry delay of a single message, such as one for a full mailbox.
const MAX_MESSAGE_RETRY_DELAY: Duration = Duration::from_secs(3_600);
/// The longest pause that a mail server or webhook can request. An alert must not wait for a day
/// just because the receiver says so.
pub const MAX_DEFERRAL: Duration = Duration::from_secs(3_600);
/// After this many failed attempts at a webhook message, later messages may overtake it.
pub const ATTEMPTS_IN_ORDER: u32 = 3;
/// How long a host's exclusive right to send a message lasts: longer than any attempt may take.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(300);

/// How a message is delivered. Each channel has its own queue, so that neither delays the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Channel {
    Mail,
    /// Webhook messages are sent in the order of the log.
    Webhook,
}

impl Channel {
    pub const ALL: [Self; 2] = [Self::Mail, Self::Webhook];

    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Mail => "mail",
            Self::Webhook => "webhook",
        }
    }

    /// How long a message is retried. Five days are usual for mail (RFC 5321, 4.5.4.1).
    const fn retry_period(self) -> Duration {
        match self {
            Self::Mail => Duration::from_secs(5 * 86_400),
            Self::Webhook => Duration::from_secs(86_400),
        }
    }
}

/// A mail to one address, or a message to the webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub number: MessageNumber,
    pub topic: Topic,
    /// The e-mail address; `None`: the webhook.
    pub to: Option<String>,
    /// The user whose account the mail is about.
    pub user: Option<UserId>,
    /// Whether `user` belonged to a customer when the mail was queued.
    pub is_for_customer: bool,
    /// The log entry that queued the message. It also holds the event that caused it.
    pub index: LogIndex,
    pub queued_at: Timestamp,
    /// The number of delivery attempts so far.
    pub attempts: u32,
    /// The host that is sending the message now, and since when.
    pub claim: Option<Claim>,
    /// The earliest time of the next attempt. For a sent or failed message, the time at which it
    /// was sent or given up.
    pub due: Timestamp,
    /// Why the last attempt failed.
    pub error: Option<Text>,
    /// When the message was queued or last retried by an administrator. It is given up a fixed time
    /// after that.
    tried_since: Timestamp,
}

/// A host's right to send a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub host: HostId,
    pub at: Timestamp,
}

impl Message {
    /// Whether a host may claim the message: it is unclaimed, the claiming host is inactive, or the
    /// claim has expired.
    pub fn is_claimable(&self, is_active: impl Fn(HostId) -> bool, now: Timestamp) -> bool {
        self.claim
            .is_none_or(|claim| !is_active(claim.host) || now.since(claim.at) >= CLAIM_TIMEOUT)
    }

    /// The attempt that is under way.
    pub fn attempt(&self) -> Option<Attempt> {
        self.claim.map(|claim| Attempt {
            message: self.number,
            number: self.attempts,
            host: claim.host,
        })
    }

    const fn key(&self) -> Option<SecretId> {
        if let Topic::Login { key, .. } = self.topic {
            key
        } else {
            None
        }
    }
}

/// The messages of one channel.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Queue {
    waiting: BTreeMap<MessageNumber, Message>,
    failed: VecDeque<Message>,
    sent: VecDeque<Message>,
    /// The number of consecutive failures of the mail server or webhook.
    #[serde(rename = "setbacks")]
    consecutive_failures: u32,
    paused_until: Timestamp,
    /// The server's last error, until it accepts a message again.
    error: Option<Text>,
}

impl Queue {
    /// The messages that wait or are being sent, oldest first.
    pub fn waiting(&self) -> impl DoubleEndedIterator<Item = &Message> + ExactSizeIterator {
        self.waiting.values()
    }

    /// The messages that were given up, oldest first.
    pub fn failed(&self) -> impl DoubleEndedIterator<Item = &Message> + ExactSizeIterator {
        self.failed.iter()
    }

    /// The last messages that were accepted, oldest first.
    pub fn sent(&self) -> impl DoubleEndedIterator<Item = &Message> + ExactSizeIterator {
        self.sent.iter()
    }

    /// No message is tried before this time.
    pub const fn paused_until(&self) -> Timestamp {
        self.paused_until
    }

    /// Why the mail server or webhook accepts no messages.
    pub const fn error(&self) -> Option<&Text> {
        self.error.as_ref()
    }

    /// The number of messages that wait because the mail server or webhook accepts none.
    pub fn held_up_count(&self) -> usize {
        if self.error.is_some() {
            self.waiting.len()
        } else {
            0
        }
    }

    fn give_up(&mut self, number: MessageNumber, reason: &Text, at: Timestamp) {
        if let Some(message) = self.waiting.remove(&number) {
            let failed = Message {
                claim: None,
                due: at,
                error: Some(reason.clone()),
                ..message
            };
            self.failed.push_back(failed);
            if self.failed.len() > MAX_FAILED {
                let oldest = self
                    .failed
                    .iter()
                    .position(|message| message.is_for_customer);
                self.failed.remove(oldest.unwrap_or(0));
            }
        }
    }

    fn add(&mut self, message: Message, at: Timestamp) {
        self.waiting.insert(message.number, message);
        if self.waiting.len() <= MAX_WAITING {
            return;
        }
        let oldest = self
            .waiting()
            .find(|message| message.is_for_customer)
            .or(self.waiting().next());
        if let Some(oldest) = oldest.map(|message| message.number) {
            self.give_up(oldest, &Text::new(b"the outbox was full"), at);
        }
    }

    fn record_failure(&mut self, failed: &MessageFailed, retry_period: Duration, at: Timestamp) {
        let MessageFailed {
            attempt,
            scope,
            reason,
        } = failed;
        let Some(message) = self.waiting.get_mut(&attempt.message) else {
            return;
        };
        message.claim = None;
        message.error = Some(reason.clone());
        let is_old = |message: &Message| retry_period <= at.since(message.tried_since);
        match scope {
            FailureScope::Server => {
                self.consecutive_failures = self.consecutive_failures.saturating_add(1);
                self.paused_until =
                    at.after(retry_delay(self.consecutive_failures).min(MAX_QUEUE_RETRY_DELAY));
                self.error = Some(reason.clone());
                // Defer this message so that another is tried next, in case this one causes the
                // error.
                message.due = self.paused_until;
                let old: Vec<_> = self
                    .waiting()
                    .filter(|old| is_old(old))
                    .map(|old| old.number)
                    .collect();
                for number in old {
                    self.give_up(number, reason, at);
                }
            }
            FailureScope::Message if !is_old(message) => {
                message.due = at.after(retry_delay(message.attempts).min(MAX_MESSAGE_RETRY_DELAY));
            }
            FailureScope::Message | FailureScope::Final => {
                self.give_up(attempt.message, reason, at)
            }
        }
    }

    /// Ends the retry delays of the queue and of all its messages.
    fn end_retry_delays(&mut self, at: Timestamp) {
        self.consecutive_failures = 0;
        self.paused_until = Timestamp::ZERO;
        self.error = None;
        for message in self.waiting.values_mut() {
            message.due = message.due.min(at);
        }
    }
}

/// The queues of mails and of webhook messages.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Outbox {
    mail: Queue,
    webhook: Queue,
    last: MessageNumber,
}

impl Outbox {
    pub const fn queue(&self, channel: Channel) -> &Queue {
        match channel {
            Channel::Mail => &self.mail,
            Channel::Webhook => &self.webhook,
        }
    }

    /// A message that waits or is being sent.
    pub fn waiting(&self, number: MessageNumber) -> Option<&Message> {
        self.mail
            .waiting
            .get(&number)
            .or_else(|| self.webhook.waiting.get(&number))
    }

    /// The message to try now: the mail that has been due longest, or the webhook's oldest message.
    /// The provider's mails go first, but only if they are new, since one that has failed could
    /// hold up all others.
    pub fn next_to_send(
        &self,
        channel: Channel,
        is_active: impl Fn(HostId) -> bool,
        now: Timestamp,
    ) -> Option<&Message> {
        let queue = Some(self.queue(channel)).filter(|queue| queue.paused_until <= now)?;
        let is_ready =
            |message: &&Message| message.due <= now && message.is_claimable(&is_active, now);
        match channel {
            Channel::Mail => queue.waiting().filter(is_ready).min_by_key(|message| {
                (message.is_for_customer || message.attempts > 0, message.due)
            }),
            Channel::Webhook => {
                let is_overtaken = |message: &&Message| {
                    message.attempts >= ATTEMPTS_IN_ORDER
                        && message.claim.is_none()
                        && now < message.due
                };
                queue
                    .waiting()
                    .find(|message| !is_overtaken(message))
                    .filter(is_ready)
            }
        }
    }

    /// The ids of the keys that decrypt set-password links in mails that may still be sent.
    pub(super) fn secret_keys(&self) -> impl Iterator<Item = SecretId> {
        self.mail
            .waiting()
            .chain(self.mail.failed())
            .filter_map(Message::key)
    }

    /// The ids of the keys for set-password links in recently sent mails. Hosts delete these keys,
    /// even if they never saw the mails in the queue.
    pub fn spent_keys(&self) -> impl Iterator<Item = SecretId> {
        self.mail.sent().filter_map(Message::key)
    }

    pub(super) fn add(
        &mut self,
        MessagesQueued { topics, to }: &MessagesQueued,
        user: Option<&User>,
        index: LogIndex,
        at: Timestamp,
    ) {
        let (queue, addresses) = match to {
            Addressees::Mail(addresses) => (&mut self.mail, addresses.iter().map(Some).collect()),
            Addressees::Webhook => (&mut self.webhook, vec![None]),
        };
        for topic in topics {
            for to in &addresses {
                self.last = MessageNumber::new(self.last.get().saturating_add(1));
                let message = Message {
                    number: self.last,
                    topic: topic.clone(),
                    to: to.cloned(),
                    user: user.map(|user| user.id),
                    is_for_customer: user.is_some_and(|user| {
                        !rate_limited_customers(&user.profile.customers).is_empty()
                    }),
                    index,
                    queued_at: at,
                    attempts: 0,
                    claim: None,
                    due: at,
                    error: None,
                    tried_since: at,
                };
                queue.add(message, at);
            }
        }
    }

    pub(crate) fn claim(
        &mut self,
        Attempt {
            message,
            number,
            host,
        }: Attempt,
        at: Timestamp,
    ) {
        let channel = self.channel_of(message);
        if let Some(message) = self.queue_mut(channel).waiting.get_mut(&message) {
            message.attempts = number;
            message.claim = Some(Claim { host, at });
        }
    }

    pub(super) fn record_sent(&mut self, number: MessageNumber, at: Timestamp) {
        let queue = self.queue_mut(self.channel_of(number));
        if let Some(message) = queue.waiting.remove(&number) {
            push_bounded(
                &mut queue.sent,
                Message {
                    claim: None,
                    due: at,
                    error: None,
                    ..message
                },
                MAX_SENT,
            );
            queue.consecutive_failures = 0;
            queue.paused_until = Timestamp::ZERO;
            queue.error = None;
        }
    }

    pub(super) fn record_failure(&mut self, failed: &MessageFailed, at: Timestamp) {
        let channel = self.channel_of(failed.attempt.message);
        self.queue_mut(channel)
            .record_failure(failed, channel.retry_period(), at);
    }

    pub(super) fn record_deferral(&mut self, deferred: &MessageDeferred, at: Timestamp) {
        let MessageDeferred {
            attempt,
            seconds,
            reason,
        } = deferred.clone();
        let channel = self.channel_of(attempt.message);
        self.record_failure(
            &MessageFailed {
                attempt,
                scope: FailureScope::Server,
                reason,
            },
            at,
        );
        let queue = self.queue_mut(channel);
        let requested_until = at.after(Duration::from_secs(seconds.into()).min(MAX_DEFERRAL));
        queue.paused_until = queue.paused_until.max(requested_until);
    }

    pub(super) fn end_retry_delays(&mut self, channel: Channel, at: Timestamp) {
        self.queue_mut(channel).end_retry_delays(at);
    }

    /// Queues failed messages again, as many as fit, and ends all retry delays.
    pub(super) fn retry(&mut self, at: Timestamp) {
        for queue in [&mut self.mail, &mut self.webhook] {
            let count = queue
                .failed
                .len()
                .min(MAX_WAITING.saturating_sub(queue.waiting.len()));
            let requeued = queue.failed.drain(..count).map(|old| {
                (
                    old.number,
                    Message {
                        tried_since: at,
                        ..old
                    },
                )
            });
            queue.waiting.extend(requeued);
            queue.end_retry_delays(at);
        }
    }

    pub(super) fn forget_old_failures(&mut self, at: Timestamp) {
        for queue in [&mut self.mail, &mut self.webhook] {
            queue
                .failed
                .retain(|failed| at.since(failed.due) < FAILED_KEPT_FOR);
        }
    }

    pub(super) fn drop_webhook(&mut self) {
        self.webhook = Queue::default();
    }

    /// Removes the attackers' addresses from the messages that entries up to `last` have queued.
    pub(super) fn forget_attackers(&mut self, last: LogIndex) {
        for Queue {
            waiting,
            failed,
            sent,
            ..
        } in [&mut self.mail, &mut self.webhook]
        {
            let messages = waiting.values_mut().chain(failed).chain(sent);
            for message in messages.filter(|message| message.index <= last) {
                message.topic.forget_attacker();
            }
        }
    }

    fn channel_of(&self, number: MessageNumber) -> Channel {
        if self.webhook.waiting.contains_key(&number) {
            Channel::Webhook
        } else {
            Channel::Mail
        }
    }

    const fn queue_mut(&mut self, channel: Channel) -> &mut Queue {
        match channel {
            Channel::Mail => &mut self.mail,
            Channel::Webhook => &mut self.webhook,
        }
    }
}

fn push_bounded(latest: &mut VecDeque<Message>, message: Message, capacity: usize) {
    if capacity <= latest.len() {
        latest.pop_front();
    }
    latest.push_back(message);
}

/// The pause after this many failures, before any upper limit is applied.
fn retry_delay(consecutive_failures: u32) -> Duration {
    FIRST_RETRY_DELAY.saturating_mul(2_u32.saturating_pow(consecutive_failures.saturating_sub(1)))
}
