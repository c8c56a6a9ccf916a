//! The blocklist feeds to which the cluster subscribes: their state, and the rules for them.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{
    Actor, Event, FeedEvent, FeedFailed, FeedRefreshed, FeedSubscribed, FeedUnsubscribed, RuleMode,
    Sealed, SettingsEvent, SharedFile, Text, UrlSealed,
};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::feeds::provider;
use crate::cluster::check_range;
use crate::common::url::{UrlError, WebUrl};
use crate::common::{MAX_FEED_NAME, MAX_FEEDS, Rejection};

/// Minimum time for which a file is valid; a shorter one would end before the next fetch.
pub const MIN_FEED_SECONDS: u64 = 60;
/// The maximum validity of a file: a month. Addresses have other owners by then.
pub const MAX_FEED_SECONDS: u64 = 30 * 86_400;
/// The default validity of a file. A list that is unavailable for a day is not maintained.
pub const USUAL_FEED_SECONDS: u64 = 86_400;

/// The number of fetches during the validity of one file, so that a few failures do no harm.
const FETCHES_PER_FILE: u32 = 24;
/// Minimum time between fetches from the operator's own server; shorter only for files that are
/// valid for less than twice this time.
const MIN_FETCH_INTERVAL: Duration = Duration::from_secs(300);
/// The pause after a first failure, for feeds that are fetched more rarely than this.
const FIRST_RETRY: Duration = Duration::from_secs(3_600);
/// The longest pause after failures. Pauses double up to this value.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(86_400);
/// Maximum factor by which a feed may grow or shrink between two files. A larger change is probably
/// a mistake or a takeover.
const MAX_CHANGE_FACTOR: u32 = 5;
/// A feed with fewer entries may change by any factor.
const SMALL_FEED_ENTRIES: u32 = 100;

/// A feed to which the cluster subscribes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// The feed's URL. Only a shortened form is kept here once the URL is sealed (encrypted).
    pub url: Text,
    /// The whole URL, encrypted; `None` if `url` is complete.
    #[serde(default)]
    pub sealed_url: Option<Sealed>,
    /// How long each fetched file is valid.
    pub lasts: Duration,
    /// What happens to the addresses that the feed lists.
    pub mode: RuleMode,
    /// The author of the subscription.
    pub by: Actor,
    /// When the subscription or a refresh was last requested.
    pub asked_at: Timestamp,
    /// The last accepted file.
    pub file: Option<FeedFile>,
    /// Since when fetching fails, and why.
    pub failure: Option<(Timestamp, Text)>,
}

/// A feed's entries, in a file that all hosts share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedFile {
    pub file: SharedFile,
    /// The number of addresses and networks in the file.
    pub entries: u32,
    /// The number of the feed's lines that were left out of the file.
    pub left_out: u32,
    pub at: Timestamp,
}

impl Feed {
    /// The valid file, if there is one.
    pub fn valid_file(&self, now: Timestamp) -> Option<&FeedFile> {
        if self.mode == RuleMode::Off {
            return None;
        }
        self.file.as_ref().filter(|file| now < self.expiry_of(file))
    }

    /// When a file expires. It stays valid for twice the shortest pause between fetches, even if
    /// the subscription says less.
    pub fn expiry_of(&self, file: &FeedFile) -> Timestamp {
        file.at.after(self.lasts.max(self.min_fetch_interval() * 2))
    }

    /// When to fetch the feed next; `None` means never. `tried` is the leader's last attempt since
    /// the feed was requested. `leads_since` is when the leader took over from one that may have
    /// tried as well.
    pub fn next_fetch_at(
        &self,
        tried: Option<Timestamp>,
        leads_since: Timestamp,
    ) -> Option<Timestamp> {
        let interval = (self.lasts / FETCHES_PER_FILE).max(self.min_fetch_interval());
        let retry = interval.min(FIRST_RETRY).max(self.min_fetch_interval());
        let regular_time = self
            .file
            .filter(|file| self.asked_at <= file.at)
            .map(|file| {
                // Up to a tenth later, so that clusters do not all ask a server at the same moment.
                let tenth = u64::try_from(interval.as_nanos() / 10)
                    .unwrap_or(u64::MAX)
                    .max(1);
                file.at
                    .after(interval + Duration::from_nanos(file.at.nanos() % tenth))
            });
        let after_failure = self.failure.as_ref().map(|(since, _)| {
            next_retry(
                *since,
                retry,
                tried.map_or(leads_since, |tried| tried.max(leads_since)),
            )
        });
        let earliest_times = [
            regular_time,
            after_failure,
            self.waits_until(),
            tried.map(|tried| tried.after(retry)),
        ];
        let is_sent_by_site = self.url.as_bytes().starts_with(SITE_FEED_SCHEME.as_bytes());
        (self.mode != RuleMode::Off && !is_sent_by_site).then(|| {
            earliest_times
                .into_iter()
                .flatten()
                .fold(self.asked_at, Ord::max)
        })
    }

    /// The end of the pause that the feed's provider has requested with `Retry-After`.
    pub fn waits_until(&self) -> Option<Timestamp> {
        provider::requested_wait_in(&self.failure.as_ref()?.1.visible())
    }

    fn min_fetch_interval(&self) -> Duration {
        provider::min_pause(&self.url.visible()).unwrap_or(MIN_FETCH_INTERVAL.min(self.lasts / 2))
    }

    /// Why a file with this many entries is suspicious, if it is. After an explicit request any
    /// size is accepted.
    fn why_suspicious(&self, entries: u32) -> Option<String> {
        let before = self.file.filter(|file| self.asked_at <= file.at)?.entries;
        let smaller = before.min(entries);
        let larger = before.max(entries);
        let is_suspicious =
            larger > SMALL_FEED_ENTRIES && smaller.saturating_mul(MAX_CHANGE_FACTOR) < larger;
        is_suspicious.then(|| {
            format!("it had {before} entries and now has {entries}; check the list, and refresh the feed if that is right")
        })
    }
}

/// The first retry after `last`. Retries are 1, 3, 7, 15 pauses after the first failure, and then
/// daily. The log has that failure, so every leader finds the same times.
fn next_retry(failed_at: Timestamp, mut pause: Duration, last: Timestamp) -> Timestamp {
    let mut next = failed_at.after(pause);
    while next <= last && !pause.is_zero() && pause < MAX_RETRY_DELAY {
        pause = (pause * 2).min(MAX_RETRY_DELAY);
        next = next.after(pause);
    }
    let missed = if next <= last {
        last.since(next).as_secs() / MAX_RETRY_DELAY.as_secs() + 1
    } else {
        0
    };
    next.after(Duration::from_secs(missed * MAX_RETRY_DELAY.as_secs()))
}

/// The feeds to which the cluster subscribes, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feeds(BTreeMap<Text, Feed>);

impl Feeds {
    /// Every feed, in order of its name.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, &Feed)> {
        self.0.iter()
    }

    pub fn get(&self, name: &Text) -> Option<&Feed> {
        self.0.get(name)
    }

    /// The files of all feeds, including expired ones, with which new files are compared.
    pub fn files(&self) -> impl Iterator<Item = &SharedFile> {
        self.0
            .values()
            .filter_map(|feed| feed.file.as_ref())
            .map(|feed_file| &feed_file.file)
    }

    /// Applies the encryption of a feed's URL. The feed itself is unchanged, so its file is kept.
    pub(crate) fn apply_sealed_url(&mut self, event: &SettingsEvent) {
        if let SettingsEvent::UrlSealed(UrlSealed {
            feed: Some(feed),
            shortened,
            url,
            by: _,
        }) = event
            && let Some(existing) = self.0.get_mut(feed)
        {
            existing.url.clone_from(shortened);
            existing.sealed_url = Some(url.clone());
        }
    }

    pub(crate) fn evolve(&mut self, event: &FeedEvent, at: Timestamp) {
        match event {
            FeedEvent::Subscribed(FeedSubscribed {
                feed,
                url,
                lasts_seconds,
                mode,
                by,
            }) => {
                // Another URL is another list, so the old file does not count.
                let existing = self.0.remove(feed).filter(|existing| existing.url == *url);
                let subscribed = Feed {
                    url: url.clone(),
                    lasts: Duration::from_secs(*lasts_seconds),
                    mode: *mode,
                    by: by.clone(),
                    asked_at: at,
                    file: existing.as_ref().and_then(|existing| existing.file),
                    sealed_url: existing.and_then(|existing| existing.sealed_url),
                    failure: None,
                };
                self.0.insert(feed.clone(), subscribed);
            }
            FeedEvent::Unsubscribed(FeedUnsubscribed { feed, by: _ }) => drop(self.0.remove(feed)),
            FeedEvent::Refreshed(FeedRefreshed {
                feed,
                file,
                entries,
                left_out,
            }) => {
                if let Some(existing) = self.0.get_mut(feed) {
                    let file = *file;
                    let entries = *entries;
                    let left_out = *left_out;
                    existing.file = Some(FeedFile {
                        file,
                        entries,
                        left_out,
                        at,
                    });
                    existing.failure = None;
                }
            }
            FeedEvent::Failed(FeedFailed { feed, reason }) => {
                if let Some(existing) = self.0.get_mut(feed) {
                    existing.failure = Some((at, reason.clone()));
                }
            }
        }
    }
}

/// Decides on subscriptions, and on the leader's results of fetching.
pub(crate) fn decide_feed_event(
    feeds: &Feeds,
    requested: FeedEvent,
) -> Result<Vec<Event>, Rejection> {
    let existing = feeds.get(requested.feed());
    let event = match (requested, existing) {
        // A feed that a source cluster sends has no URL to check, and can still be switched on and
        // off.
        (FeedEvent::Subscribed(subscribed), Some(existing))
            if existing.url == subscribed.url
                && existing
                    .url
                    .as_bytes()
                    .starts_with(SITE_FEED_SCHEME.as_bytes()) =>
        {
            Some(FeedEvent::Subscribed(FeedSubscribed {
                lasts_seconds: existing.lasts.as_secs(),
                ..subscribed
            }))
        }
        (FeedEvent::Subscribed(subscribed), existing) => {
            check_subscription(&subscribed)?;
            if existing.is_none() && feeds.0.len() >= MAX_FEEDS {
                return Err(Rejection::ListFull {
                    list: "feeds",
                    limit: MAX_FEEDS,
                });
            }
            Some(FeedEvent::Subscribed(subscribed))
        }
        (FeedEvent::Unsubscribed(FeedUnsubscribed { feed, .. }), None) => {
            return Err(Rejection::UnknownFeed {
                feed: feed.visible(),
            });
        }
        (FeedEvent::Unsubscribed(unsubscribed), Some(_)) => {
            Some(FeedEvent::Unsubscribed(unsubscribed))
        }
        // The feed was removed meanwhile.
        (FeedEvent::Refreshed(_) | FeedEvent::Failed(_), None) => None,
        (FeedEvent::Refreshed(refreshed), Some(existing)) => {
            match existing.why_suspicious(refreshed.entries) {
                None => Some(FeedEvent::Refreshed(refreshed)),
                Some(reason) => failure_event(
                    existing,
                    FeedFailed {
                        feed: refreshed.feed,
                        reason: Text::new(reason.as_bytes()),
                    },
                ),
            }
        }
        (FeedEvent::Failed(failed), Some(existing)) => failure_event(existing, failed),
    };
    Ok(event.map(Event::Feed).into_iter().collect())
}

/// The event for a failed fetch. A repeated failure is recorded only once.
fn failure_event(feed: &Feed, failed: FeedFailed) -> Option<FeedEvent> {
    let is_known = feed
        .failure
        .as_ref()
        .is_some_and(|(_, reason)| *reason == failed.reason);
    (!is_known).then_some(FeedEvent::Failed(failed))
}

fn check_subscription(
    FeedSubscribed {
        feed,
        url,
        lasts_seconds,
        mode: _,
        by: _,
    }: &FeedSubscribed,
) -> Result<(), Rejection> {
    let is_plain = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || *byte == b'-';
    if feed.is_empty()
        || feed.as_bytes().len() > MAX_FEED_NAME
        || !feed.as_bytes().iter().all(is_plain)
    {
        return Err(Rejection::FeedName);
    }
    // A URL of the maximum length may have been truncated.
    let is_whole =
        url.as_bytes().len() < Text::MAX_LENGTH && url.as_bytes().iter().all(u8::is_ascii_graphic);
    if !is_whole {
        return Err(Rejection::FeedUrl(UrlError::Malformed));
    }
    WebUrl::parse(url.as_bytes()).map_err(Rejection::FeedUrl)?;
    check_range(
        "lasts_seconds",
        *lasts_seconds,
        MIN_FEED_SECONDS,
        MAX_FEED_SECONDS,
    )
}

/// The prefix of a feed's URL if a source sends its entries.
pub const SITE_FEED_SCHEME: &str = "site:";

#[cfg(test)]
mod tests {
    use log_format::event::FileDigest;

    use super::*;

    const NAME: &[u8] = b"neighbours";

    fn subscribed(url: &str, seconds: u64) -> FeedEvent {
        FeedEvent::Subscribed(FeedSubscribed {
            feed: Text::new(NAME),
            url: Text::new(url.as_bytes()),
            lasts_seconds: seconds,
            mode: RuleMode::Enforce,
            by: Actor::System,
        })
    }

    fn refreshed(entries: u32) -> FeedEvent {
        let feed = Text::new(NAME);
        let file = SharedFile {
            digest: FileDigest::new([1; 32]),
            size: u64::from(entries),
        };
        FeedEvent::Refreshed(FeedRefreshed {
            feed,
            file,
            entries,
            left_out: 0,
        })
    }

    /// Decides and folds at a second, as the leader does.
    fn submit(feeds: &mut Feeds, requested: FeedEvent, second: u64) -> Vec<Event> {
        let events = decide_feed_event(feeds, requested).unwrap();
        for event in &events {
            if let Event::Feed(event) = event {
                feeds.evolve(event, Timestamp::from_seconds(second));
            }
        }
        events
    }

    fn entries(feeds: &Feeds, second: u64) -> Option<u32> {
        feeds
            .get(&Text::new(NAME))?
            .valid_file(Timestamp::from_seconds(second))
            .map(|file| file.entries)
    }

    #[test]
    fn a_feed_file_stays_valid_while_fetches_fail() {
        let mut feeds = Feeds::default();
        submit(&mut feeds, subscribed("http://10.0.5.1/list", 3_600), 10);
        assert_eq!(entries(&feeds, 10), None);
        submit(&mut feeds, refreshed(7), 20);
        let failed = || {
            FeedEvent::Failed(FeedFailed {
                feed: Text::new(NAME),
                reason: Text::new(b"no answer"),
            })
        };
        assert_eq!(submit(&mut feeds, failed(), 400).len(), 1);
        assert_eq!(
            submit(&mut feeds, failed(), 800).len(),
            0,
            "it is recorded once"
        );
        assert_eq!(
            (entries(&feeds, 3_619), entries(&feeds, 3_620)),
            (Some(7), None)
        );
        submit(&mut feeds, refreshed(8), 3_700);
        assert_eq!(entries(&feeds, 3_700), Some(8));
        assert_eq!(feeds.get(&Text::new(NAME)).unwrap().failure, None);
    }

    #[test]
    fn a_feed_file_of_suspicious_size_waits_for_an_explicit_refresh() {
        let mut feeds = Feeds::default();
        submit(&mut feeds, subscribed("https://a.example/list", 3_600), 10);
        submit(&mut feeds, refreshed(1_000), 20);
        for odd in [199, 5_001] {
            submit(&mut feeds, refreshed(odd), 30);
            assert_eq!(entries(&feeds, 30), Some(1_000), "{odd}");
            assert!(feeds.get(&Text::new(NAME)).unwrap().failure.is_some());
        }
        submit(&mut feeds, refreshed(200), 40);
        assert_eq!(entries(&feeds, 40), Some(200));
        submit(&mut feeds, subscribed("https://a.example/list", 3_600), 50);
        assert_eq!(
            entries(&feeds, 50),
            Some(200),
            "the old file goes on meanwhile"
        );
        submit(&mut feeds, refreshed(9_999), 60);
        assert_eq!(entries(&feeds, 60), Some(9_999));
        submit(&mut feeds, subscribed("https://b.example/list", 3_600), 70);
        assert_eq!(entries(&feeds, 70), None, "another list");
    }

    #[test]
    fn a_feed_is_due_at_once_and_then_from_time_to_time() {
        let due = |feeds: &Feeds| {
            feeds
                .get(&Text::new(NAME))
                .unwrap()
                .next_fetch_at(None, Timestamp::ZERO)
        };
        let public = "https://a.example/list";
        let private = "http://10.0.5.1/list";
        for (url, lasts, between) in [
            (public, 604_800, 25_200),
            (public, 86_400, 3_600),
            (public, 60, 3_600),
            (
                "https://api.abuseipdb.com/api/v2/blacklist?key={key}",
                86_400,
                21_600,
            ),
            (private, 3_600, 300),
            (private, 60, 30),
        ] {
            let mut feeds = Feeds::default();
            submit(&mut feeds, subscribed(url, lasts), 10);
            assert_eq!(due(&feeds), Some(Timestamp::from_seconds(10)));
            submit(&mut feeds, refreshed(1), 20);
            let wait = due(&feeds)
                .unwrap()
                .since(Timestamp::from_seconds(20))
                .as_secs_f64();
            assert!((1.0..1.1).contains(&(wait / f64::from(between))), "{wait}");
            assert_eq!(
                entries(&feeds, 20 + wait as u64),
                Some(1),
                "the file outlasts the pause"
            );
            submit(&mut feeds, subscribed(url, lasts), 30);
            assert_eq!(due(&feeds), Some(Timestamp::from_seconds(30)));
        }
    }

    #[test]
    fn the_pause_doubles_with_each_failure_and_a_new_leader_keeps_it() {
        let hour = |hours: u64| Timestamp::from_seconds(hours * 3_600);
        let failed = |reason: &str| {
            FeedEvent::Failed(FeedFailed {
                feed: Text::new(NAME),
                reason: Text::new(reason.as_bytes()),
            })
        };
        let mut feeds = Feeds::default();
        submit(&mut feeds, subscribed("https://a.example/list", 86_400), 0);
        submit(&mut feeds, failed("the server says 500"), 0);
        let feed = feeds.get(&Text::new(NAME)).unwrap().clone();
        let tries = std::iter::successors(Some(hour(0)), |tried| {
            feed.next_fetch_at(Some(*tried), hour(0))
        });
        assert_eq!(
            tries.take(9).collect::<Vec<_>>(),
            [0, 1, 3, 7, 15, 31, 55, 79, 103].map(hour)
        );
        assert_eq!(feed.next_fetch_at(None, hour(8)), Some(hour(15)));
        submit(
            &mut feeds,
            failed(&provider::with_wait("the server says 429", hour(20))),
            3_600,
        );
        assert_eq!(
            feeds
                .get(&Text::new(NAME))
                .unwrap()
                .next_fetch_at(None, hour(2)),
            Some(hour(20))
        );
    }

    #[test]
    fn invalid_subscriptions_are_refused() {
        let refused = |wished| decide_feed_event(&Feeds::default(), wished).unwrap_err();
        for url in [
            "",
            "a.example",
            "file:///etc/shadow",
            "https://a example/",
            &format!("https://{}", "a".repeat(300)),
        ] {
            assert_eq!(
                refused(subscribed(url, 60)),
                Rejection::FeedUrl(UrlError::Malformed),
                "{url}"
            );
        }
        assert!(matches!(
            refused(subscribed("https://a.example/", 59)),
            Rejection::OutOfRange { .. }
        ));
        let unknown = FeedEvent::Unsubscribed(FeedUnsubscribed {
            feed: Text::new(NAME),
            by: Actor::System,
        });
        assert!(matches!(refused(unknown), Rejection::UnknownFeed { .. }));
        assert_eq!(
            decide_feed_event(&Feeds::default(), refreshed(1)),
            Ok(Vec::new()),
            "it came too late"
        );
    }
}
