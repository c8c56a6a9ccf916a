//! The URLs of the webhook and of feeds. Services put their keys into them, so they are sealed
//! (encrypted).
//!
//! The event that sets a URL has its shortened form, and `UrlSealed` follows in the same entry. For
//! a URL that an older event holds in clear, the leader writes `UrlSealed` alone.

use std::collections::BTreeSet;

use log_format::event::{Event, Sealed, Text, UrlSealed};
use log_format::ids::SecretId;

use super::state::Protection;
use crate::cluster::Settings;
use crate::common::url::shortened;
use crate::lists::Feeds;

/// A URL as the state stores it.
struct StoredUrl<'a> {
    /// The feed's name; `None` for the webhook.
    feed: Option<&'a Text>,
    url: &'a Text,
    sealed: Option<&'a Sealed>,
}

fn stored_urls<'a>(
    settings: &'a Settings,
    feeds: &'a Feeds,
) -> impl Iterator<Item = StoredUrl<'a>> {
    let webhook = StoredUrl {
        feed: None,
        url: &settings.webhook,
        sealed: settings.sealed_webhook.as_ref(),
    };
    let of_feeds = feeds.iter().map(|(name, feed)| StoredUrl {
        feed: Some(name),
        url: &feed.url,
        sealed: feed.sealed_url.as_ref(),
    });
    [webhook].into_iter().chain(of_feeds)
}

/// The keys of the sealed URLs that are in use.
pub fn keys_of_urls(settings: &Settings, feeds: &Feeds) -> BTreeSet<SecretId> {
    stored_urls(settings, feeds)
        .filter_map(|stored| Some(stored.sealed?.key))
        .collect()
}

/// A URL that is not sealed yet, as a pair of its feed's name (`None` for the webhook) and the URL.
pub fn first_unsealed_url(settings: &Settings, feeds: &Feeds) -> Option<(Option<Text>, Text)> {
    let clear = stored_urls(settings, feeds)
        .find(|stored| stored.sealed.is_none() && *stored.url != shortened(stored.url))?;
    Some((clear.feed.cloned(), clear.url.clone()))
}

/// Seals a URL, unless it was replaced since the command was created.
pub(crate) fn seal(protection: &Protection<'_>, sealed: UrlSealed) -> Vec<Event> {
    let is_awaited = stored_urls(protection.settings, protection.feeds).any(|stored| {
        stored.feed == sealed.feed.as_ref()
            && stored.sealed.is_none()
            && shortened(stored.url) == sealed.shortened
    });
    if is_awaited {
        vec![sealed.into()]
    } else {
        Vec::new()
    }
}
