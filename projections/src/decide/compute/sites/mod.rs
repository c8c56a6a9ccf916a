//! Other clusters: paired sites, and servers that come from outside. See
//! docs/internals/transfers.md.
//!
//! A *source* sends copies of its servers to a *site*, which can take them over. A *failback*
//! returns such a server to its source. A *manifest* holds the settings that come with an archive,
//! a backup or an adopted pool. Nothing from outside is trusted: it is validated like a user's
//! input, and cannot loosen a restriction that the provider has set.

mod failback;
pub(super) mod guards;
mod incoming;
pub(super) mod pairing;
pub(super) mod points;
mod states;
pub(super) mod takeover;
