//! The leader downloads the feeds that are due, as their providers ask.
//!
//! ```text
//!  due ──fetch, page by page──> read, leave out ──> shared file ──> FeedRefreshed or FeedFailed
//! ```
//!
//! When a feed is due follows from the log, so a restart or a new leader does not ask earlier.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actuators::fetch::{FetchRequest, Fetched, Fetcher, Outside, Reason, Version};
use api::ports::RunsOn;
use config::{Config, SharedKey};
use hyper::StatusCode;
use ipnet::IpNet;
use log_format::event::{FeedEvent, FeedFailed, FeedRefreshed, Text};
use log_format::ids::{CommandId, Term};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::cluster::HostState;
use projections::common::url::redact_url_keys;
use projections::lists::Feed;
use projections::lists::feeds::{Pages, provider};
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::secrets::vault::Vault;
use crate::shared_files::{MAX_FILE_BYTES, SharedFiles};

/// How often to check for feeds that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long one feed may download without a pause. Other feeds wait meanwhile.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// How many pages are requested in a row before a pause. APIBan limits the requests within a few
/// minutes.
const PAGES_IN_A_ROW: usize = 10;
/// The pause after `PAGES_IN_A_ROW` pages.
const PAUSE_BETWEEN_BATCHES: Duration = Duration::from_secs(150);
/// Maximum pages of a feed: 100,000 addresses of APIBan, which has some thousands.
const MAX_PAGES: usize = 400;

/// What the leader remembers of a feed between two downloads.
#[derive(Default)]
struct DownloadState {
    /// When a user last added, changed or refreshed the feed. A newer time restarts the download.
    asked_at: Timestamp,
    url: Text,
    last_attempt_at: Option<Timestamp>,
    /// The end of a provider's `Retry-After`. It also applies after a user has asked for a refresh.
    retry_not_before: Option<Timestamp>,
    /// The version of the last downloaded file and its result. A failure does not clear it.
    last_download: Option<(Version, FeedRefreshed)>,
    /// A paused download.
    paused_download: Option<Download>,
}

/// The pages of one download so far.
struct Download {
    /// The URL of the next page, without the API key.
    url: String,
    pages: Pages,
    page_count: usize,
    /// When to resume; `None`: when the feed is due again.
    resume_at: Option<Timestamp>,
}

/// Background task that downloads feeds that are due.
pub(crate) struct FeedDownloadTask {
    host: Arc<HostHandle>,
    files: Arc<SharedFiles>,
    vault: Vault,
    outside: Outside,
    keys: BTreeMap<String, SharedKey>,
    download_states: BTreeMap<Text, DownloadState>,
    /// The Raft term in which this host leads, and when its leadership began.
    leader_since: Option<(Option<Term>, Timestamp)>,
}

impl BackgroundTask for FeedDownloadTask {
    const NAME: &'static str = "feed_downloads";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let term = self.host.overview().as_ref().map(|overview| overview.term);
        let leader_since = self
            .leader_since
            .filter(|(known_term, _)| *known_term == term)
            .unwrap_or((term, self.now()));
        self.leader_since = Some(leader_since);
        let feeds: BTreeMap<Text, Feed> = self
            .host
            .views()
            .feeds
            .iter()
            .map(|(name, feed)| (name.clone(), feed.clone()))
            .collect();
        self.download_states
            .retain(|name, state| feeds.get(name).is_some_and(|feed| feed.url == state.url));
        for (name, feed) in &feeds {
            let mut state = self.download_states.remove(name).unwrap_or_default();
            if state.asked_at != feed.asked_at {
                state = DownloadState {
                    asked_at: feed.asked_at,
                    url: feed.url.clone(),
                    retry_not_before: state.retry_not_before,
                    ..DownloadState::default()
                };
            }
            state.retry_not_before = state.retry_not_before.max(feed.waits_until());
            let resume_at = state
                .paused_download
                .as_ref()
                .and_then(|paused| paused.resume_at);
            if resume_at
                .or(feed.next_fetch_at(state.last_attempt_at, leader_since.1))
                .is_some_and(|due| due <= self.now())
            {
                let result = self.decrypt_url_and_download(name, feed, &mut state).await;
                state.last_attempt_at = Some(self.now());
                if let Some(result) = result.transpose() {
                    self.submit_result(name, feed, result).await;
                }
            }
            self.download_states.insert(name.clone(), state);
        }
        BackgroundTaskOutcome::ok(if feeds.is_empty() {
            Next::OnLog
        } else {
            Next::OnLogOrAfter(POLL_INTERVAL)
        })
    }
}

impl FeedDownloadTask {
    pub(crate) fn new(
        host: Arc<HostHandle>,
        files: Arc<SharedFiles>,
        vault: Vault,
        config: &Config,
    ) -> Self {
        let outside = config.outside.clone();
        let keys = config.feed_keys.clone();
        Self {
            host,
            files,
            vault,
            outside,
            keys,
            download_states: BTreeMap::new(),
            leader_since: None,
        }
    }

    fn now(&self) -> Timestamp {
        self.host.views().log_time(self.host.clocks.now().wall)
    }

    /// Decrypts a feed's URL and downloads from it. The reason of a failure goes into the log, so
    /// the URL's keys are removed from it.
    async fn decrypt_url_and_download(
        &self,
        name: &Text,
        feed: &Feed,
        state: &mut DownloadState,
    ) -> Result<Option<FeedRefreshed>, String> {
        let url = self
            .vault
            .decrypt_url(Some(name), &feed.url, feed.sealed_url.clone())
            .await?;
        self.download(name, &url, state)
            .await
            .map_err(|reason| redact_url_keys(&url, &reason))
    }

    /// Fetches a feed's pages; `None` if more of them come after a pause.
    async fn download(
        &self,
        name: &Text,
        url: &str,
        state: &mut DownloadState,
    ) -> Result<Option<FeedRefreshed>, String> {
        if let Some(until) = state.retry_not_before.filter(|until| self.now() < *until) {
            return Err(provider::with_wait("the server was not asked", until));
        }
        let new_download = || Download {
            url: url.to_owned(),
            pages: Pages::default(),
            page_count: 0,
            resume_at: None,
        };
        let mut download = state.paused_download.take().unwrap_or_else(new_download);
        let began = self.now();
        let pause =
            provider::min_pause(&download.url).map_or(Duration::ZERO, |_| PAUSE_BETWEEN_BATCHES);
        for _ in 0..PAGES_IN_A_ROW {
            let cached = state
                .last_download
                .as_ref()
                .filter(|(_, cached)| download.page_count == 0 && self.files.has(&cached.file));
            let known_version = cached
                .map(|(version, _)| version.clone())
                .unwrap_or_default();
            let (bytes, version) = match self.fetch_page(&download.url, &known_version).await? {
                Ok(Fetched::File { bytes, version }) => (bytes, version),
                Ok(Fetched::Unchanged) => return Ok(cached.map(|(_, refreshed)| refreshed.clone())),
                // APIBan answers "no new bans" with this status. The parser distinguishes that from
                // an error.
                Err(Reason::Declined {
                    status: StatusCode::BAD_REQUEST,
                    body,
                    ..
                }) if download.page_count > 0 => (body, Version::default()),
                Err(Reason::Declined {
                    status,
                    retry_after,
                    ..
                }) => {
                    state.retry_not_before =
                        retry_after.and_then(|header| provider::retry_after(&header, self.now()));
                    state.paused_download = Some(Download {
                        resume_at: None,
                        ..download
                    });
                    let reason = format!("the server says {status}");
                    return Err(state.retry_not_before.map_or_else(
                        || reason.clone(),
                        |until| provider::with_wait(&reason, until),
                    ));
                }
                Err(reason) => return Err(self.describe_failure(&download.url, &reason)),
            };
            let next;
            (download, next) = self.add_page(name, download, bytes).await?;
            let Some(next) = next else {
                // An unchanged first page says nothing about the others.
                let version = if download.page_count == 1 {
                    Some(version)
                } else {
                    None
                };
                let refreshed = self.store(name.clone(), download.pages).await?;
                state.last_download = version.map(|version| (version, refreshed.clone()));
                return Ok(Some(refreshed));
            };
            if download.page_count >= MAX_PAGES {
                return Err(format!("it has more than {MAX_PAGES} pages"));
            }
            download.url = next;
            if self.now().since(began) > DOWNLOAD_TIMEOUT {
                break;
            }
        }
        state.paused_download = Some(Download {
            resume_at: Some(self.now().after(pause)),
            ..download
        });
        Ok(None)
    }

    /// Fetches one page. A key goes only to the server for which the configuration has it, so a
    /// changed URL cannot send it elsewhere.
    async fn fetch_page(
        &self,
        url: &str,
        known: &Version,
    ) -> Result<Result<Fetched, Reason>, String> {
        let url = match self.api_key_for(url) {
            Some(key) => url.replace(provider::KEY, &key),
            None if url.contains(provider::KEY) => {
                let server = provider::server_name(url).unwrap_or_default();
                let host = self.host.identity.host;
                return Err(format!(
                    "host {host} has no key for {server}; add it to outside.feed_keys on every host, restart \
                     them, and refresh the feed"
                ));
            }
            None => url.to_owned(),
        };
        let fetcher = Fetcher::new(
            self.outside.clone(),
            self.exempt_networks().iter().map(IpNet::addr),
        );
        let wanted = FetchRequest {
            url: &url,
            max_bytes: MAX_FILE_BYTES,
            within: DOWNLOAD_TIMEOUT,
            known_version: Some(known),
        };
        Ok(fetcher.fetch(wanted).await.map_err(|error| error.reason))
    }

    fn api_key_for(&self, url: &str) -> Option<String> {
        if !url.contains(provider::KEY) {
            return None;
        }
        let key = self.keys.get(&provider::server_name(url)?)?;
        Some(String::from_utf8_lossy(key.as_bytes()).into_owned())
    }

    /// Formats the reason of a failure for the log, without the API key.
    fn describe_failure(&self, url: &str, reason: &Reason) -> String {
        match (self.api_key_for(url), reason) {
            (Some(_), Reason::Redirect(_)) => {
                "the server leads to another host; give the URL where the file is".into()
            }
            (
                Some(_),
                Reason::Status(status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)),
            ) => {
                format!("the server says {status}; check its key in outside.feed_keys")
            }
            _ => reason.to_string(),
        }
    }

    /// Adds a page to a download, and returns the URL of the next one.
    async fn add_page(
        &self,
        name: &Text,
        mut download: Download,
        bytes: Vec<u8>,
    ) -> Result<(Download, Option<String>), String> {
        let exempt = self.exempt_networks();
        let now = self.now();
        let key = self.api_key_for(&download.url);
        let reading = tokio::task::spawn_blocking(move || {
            (download.pages.add(&bytes, &exempt, now), download)
        });
        let (summary, mut download) = reading.await.map_err(|_| "it cannot be read".to_owned())?;
        let hide_if_keyed = |text: String| {
            if key.is_some() {
                "its answer is not a list; check the URL and the key".into()
            } else {
                text
            }
        };
        let summary = summary.map_err(|error| hide_if_keyed(error.to_string()))?;
        download.page_count += 1;
        let next = summary
            .next_page
            .and_then(|id| provider::next_page(&download.url, &id));
        if next.is_none() {
            let pages = download.page_count;
            let left_out = download.pages.first_left_out();
            tracing::info!(
                feed = name.visible(),
                form = summary.form,
                pages,
                left_out,
                "blocklist feed read"
            );
        }
        Ok((download, next))
    }

    /// Stores a feed's addresses for all hosts.
    async fn store(&self, feed: Text, pages: Pages) -> Result<FeedRefreshed, String> {
        let files = Arc::clone(&self.files);
        let storing = tokio::task::spawn_blocking(move || {
            let read = pages.finish().map_err(|error| error.to_string())?;
            let file = files
                .put(read.named.to_text().as_bytes())
                .map_err(|error| error.to_string())?;
            let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
            Ok(FeedRefreshed {
                feed,
                file,
                entries: count(read.named.len()),
                left_out: count(read.left_out),
            })
        });
        storing
            .await
            .unwrap_or_else(|_| Err("it cannot be read".to_owned()))
    }

    /// Writes the result of a download to the log.
    async fn submit_result(&self, name: &Text, feed: &Feed, result: Result<FeedRefreshed, String>) {
        let event = result.map(FeedEvent::Refreshed).unwrap_or_else(|reason| {
            tracing::warn!(
                feed = name.visible(),
                reason,
                "cannot refresh a blocklist feed"
            );
            FeedEvent::Failed(FeedFailed {
                feed: name.clone(),
                reason: Text::new(reason.as_bytes()),
            })
        });
        // The URL may have changed during the download.
        let is_still_wanted = self
            .host
            .views()
            .feeds
            .get(name)
            .is_some_and(|current| current.asked_at == feed.asked_at);
        let mut id = [0; 16];
        // If the command is refused, the feed is downloaded again after its pause.
        if is_still_wanted && getrandom::fill(&mut id).is_ok() {
            let _ = self
                .host
                .submit(CommandId::new(id), Caller::SYSTEM, CommandBody::Feed(event))
                .await;
        }
    }

    /// The cluster's hosts and this host's exemptions.
    fn exempt_networks(&self) -> Vec<IpNet> {
        let views = self.host.views();
        let members = views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed);
        let mut exempt: Vec<IpNet> = members
            .flat_map(|row| row.addresses.iter().copied().map(IpNet::from))
            .collect();
        let exempt_networks = self
            .host
            .state
            .exempt_networks
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        exempt.extend(exempt_networks.keys().copied());
        exempt
    }
}
