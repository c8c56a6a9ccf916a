//! Sends mails and the webhook's messages. The *outbox* is their queue in the log. The leader
//! claims a message in the log before it sends it, and records the result there. Only the alert
//! that no host leads (`direct`) and delivery tests bypass the log. See docs/internals/log.md.

pub(crate) mod background_tasks;
pub(crate) mod direct;
pub(crate) mod notifier;
mod outbox_worker;
pub mod webhook;
