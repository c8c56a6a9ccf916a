//! TODO

pub mod feeds;
pub mod formats;
pub(crate) mod subscriptions;

pub use subscriptions::{
    Feed, FeedFile, Feeds, MAX_FEED_SECONDS, MIN_FEED_SECONDS, SITE_FEED_SCHEME, USUAL_FEED_SECONDS,
};
