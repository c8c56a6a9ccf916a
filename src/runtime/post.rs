//! Sends what the outbox holds: mails and the webhook's messages. See docs/internals/outbox.md.

mod backlog;
mod courier;
pub(crate) mod office;
pub(crate) mod tasks;
pub mod webhook;
