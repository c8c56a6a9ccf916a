//! Access control: users, roles, customers, API tokens and sessions, and the rules that change
//! them.
//!
//! [`Accounts`] is the state, folded from the log. [`Rights`] says what one caller may do. Objects
//! of customers to which a caller has no access are reported as not found. Nothing is allowed by
//! default, and the leader repeats the checks of the host that took the request.

mod accounts;
mod api_tokens;
mod caller;
mod customers;
mod event_text;
mod explain;
mod reach;
mod roles;
mod rules;
pub(crate) mod sessions;
mod sign_in;
mod suspension;
mod users;

pub use accounts::{Accounts, ApiToken, Totp, User};
pub use caller::{Caller, HOUSEKEEPING};
pub(crate) use event_text::describe;
pub use explain::{AccessFinding, AccessQuestion};
pub(crate) use reach::forbid_unless;
pub use reach::{Rights, rate_limited_customers};
pub use roles::{ADMINISTRATOR, GLOBAL_ROLES, OWN_SYSTEM_PRIVILEGES, SYSTEM, is_built_in};
pub use sessions::{MAX_SESSIONS, Sessions};
pub use sign_in::totp_step;
pub use suspension::Suspension;
