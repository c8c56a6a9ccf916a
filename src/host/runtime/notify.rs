//! Sends what the outbox holds: mails and the webhook's messages. See docs/internals/log.md.

pub(crate) mod direct;
pub(crate) mod notifier;
mod outbox_worker;
pub(crate) mod background_tasks;
pub mod webhook;
