//! Mail and webhook messages: their settings, their recipients, the recorded alerts, and the outbox
//! in which messages wait. See docs/internals/log.md.
//!
//! [`Mail`] is the state, folded from the log. A message is queued in the same entry as its cause,
//! so a crash cannot keep one and lose the other. A host *claims* a message in the log before
//! sending it, so that no other host sends it at the same time.
//!
//! `model::messages` chooses the events that cause a message, and `alerts::mail_text` words it.

mod addressees;
mod alerts;
mod customers;
mod event_text;
pub mod google_secret;
mod outbox;
mod rate_limits;
mod rules;
mod settings;
mod stale_devices;
mod state;

pub use addressees::{Recipients, may_get_alerts};
pub use alerts::{ALERT_MAILS_PER_CUSTOMER, Alerts, MAX_SILENCE_SECONDS, OpenAlert};
pub(crate) use customers::{RATE_LIMITS, REPEAT_AFTER};
pub(crate) use event_text::describe;
pub use outbox::{
    ATTEMPTS_IN_ORDER, Channel, Claim, MAX_DEFERRAL, MAX_WAITING, Message, Outbox, Queue,
};
pub use rate_limits::is_account_mail;
pub(crate) use rate_limits::rate_limit_account_mail;
pub(crate) use rules::{Rules, decide};
pub use settings::check_address;
pub use state::Mail;
