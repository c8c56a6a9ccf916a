//! Who may ask for what, and who is signed in.

pub(super) mod accounts;
pub(super) mod api_tokens;
pub(super) mod explain;
mod customers;
pub(super) mod reach;
pub(super) mod refused;
pub(super) mod rights;
pub(super) mod roles;
mod rules;
pub(super) mod sessions;
pub(super) mod sign_in;
pub(super) mod suspension;
mod users;
pub(super) mod values;
