//! Lists of addresses that come from outside: imports, and the blocklists (*feeds*) of other
//! publishers.
//!
//! [`formats`] reads a list in any of the known formats. [`feeds`] stores downloaded lists in one
//! form and combines them. [`Feeds`] is the state of the cluster's subscriptions, folded from the
//! log.

pub mod feeds;
pub mod formats;
pub(crate) mod subscriptions;

pub use subscriptions::{
    Feed, FeedFile, Feeds, MAX_FEED_SECONDS, MIN_FEED_SECONDS, SITE_FEED_SCHEME, USUAL_FEED_SECONDS,
};
