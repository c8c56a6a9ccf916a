//! Access control: users, roles, customers, API tokens and sessions, and the rules that change
//! them.
//!
//! [`Accounts`] is the state, folded from the log. [`Rights`] says what one caller may do. Objects
//! of customers to which a caller has no access are reported as not found. Nothing is allowed by
//! default, and the leader repeats the checks of the host that took the request.

pub(super) mod accounts;
pub(super) mod api_tokens;
mod customers;
pub(super) mod explain;
pub(crate) mod reach;
pub(super) mod refused;
pub(super) mod rights;
pub(super) mod roles;
mod rules;
pub(super) mod sessions;
pub(super) mod sign_in;
pub(super) mod suspension;
mod users;
pub(crate) mod values;
