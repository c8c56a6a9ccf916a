//! The feed in which a site holds the blocks of a source.

use log_format::event::{Event, FeedEvent, FeedUnsubscribed, Text};

use super::Rules;
use crate::common::MAX_FEED_NAME;
use crate::lists::SITE_FEED_SCHEME;

impl Rules<'_> {
    pub(crate) fn unsubscribe_site_feed(self, site: &str) -> Option<Event> {
        let feed = site_feed_name(site);
        self.base
            .feeds
            .get(&feed)
            .filter(|existing_feed| existing_feed.url == feed_url(site))?;
        Some(Event::Feed(FeedEvent::Unsubscribed(FeedUnsubscribed {
            feed,
            by: self.base.actor(),
        })))
    }
}

/// The name of the feed that holds the blocks of a source.
pub fn site_feed_name(site: &str) -> Text {
    Text::new(format!("{:.MAX_FEED_NAME$}", format!("site-{site}")).as_bytes())
}

pub(crate) fn feed_url(site: &str) -> Text {
    Text::new(format!("{SITE_FEED_SCHEME}{site}").as_bytes())
}
