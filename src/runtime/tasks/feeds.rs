//! Blocklist feeds: the leader downloads them, and every host blocks the addresses that enough of
//! them list.
//!
//! ```text
//!  leader: due ──fetch──> read, leave out ──> shared file ──> FeedRefreshed ──> every host: file ──> union ──> firewall
//! ```

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actuators::fetch::{Fetched, Fetcher, Outside, Wanted};
use api::ports::RunsOn;
use ipnet::IpNet;
use log_format::event::{FeedEvent, FeedFailed, FeedRefreshed, FileDigest, RuleMode, SharedFile, Text};
use log_format::ids::{CommandId, Term};
use log_format::time::Timestamp;
use projections::decide::{Caller, CommandBody, Feed, HostState};
use projections::feeds::{read, union};

use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{Next, Ran, Task};
use crate::runtime::state::LoadedFeed;
use crate::shared_files::{MAX_FILE_BYTES, SharedFiles};

/// How often to check for feeds that are due or expired.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long a download may take; other feeds wait.
const WITHIN: Duration = Duration::from_secs(60);
/// Pause after a failed or implausible download; shorter for feeds that expire soon.
const AGAIN: Duration = Duration::from_secs(300);

/// The leader's last download of a feed.
pub(crate) struct Tried {
    /// When the feed was added or changed: a new request does not wait.
    asked_at: Timestamp,
    next: Duration,
    /// The last file's ETag and its result.
    came: Option<(String, FeedRefreshed)>,
}

/// Feeds with their modes and files, and how many of them must list an address.
type Applied = (Vec<(Text, RuleMode, FileDigest)>, usize);

/// Background task that has the firewall block what feeds list.
pub(crate) struct FeedTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) files: Arc<SharedFiles>,
    pub(crate) firewall: FirewallHandle,
    /// The feeds in the firewall; `None` before the first run.
    pub(crate) applied: Option<Applied>,
}

impl Task for FeedTask {
    const NAME: &'static str = "feeds";

    async fn run_once(&mut self) -> Ran {
        let (wanted, quorum) = self.live();
        // Files arrive and expire without an entry in the log.
        let next = if self.host.views().feeds.iter().next().is_none() {
            Next::OnLog
        } else {
            Next::OnLogOrAfter(LOOK_EVERY)
        };
        let held = self.host.state.feeds.read().unwrap_or_else(PoisonError::into_inner).clone();
        let files = Arc::clone(&self.files);
        let loaded = tokio::task::spawn_blocking(move || Self::load(&files, wanted, &held)).await;
        let Ok(loaded) = loaded else {
            return Ran::badly(Next::After(LOOK_EVERY), "cannot read the feeds".to_owned());
        };
        let feeds: Vec<_> = loaded.iter().map(|feed| (feed.name.clone(), feed.mode, feed.digest)).collect();
        let applied = Some((feeds, quorum));
        if self.applied == applied {
            return Ran::well(next);
        }
        *self.host.state.feeds.write().unwrap_or_else(PoisonError::into_inner) = loaded.clone();
        let (firewall, feeds) = (self.firewall.clone(), loaded.len());
        let blocked = tokio::task::spawn_blocking(move || apply(&loaded, quorum, &firewall)).await;
        let Ok(Blocked { v4, v6 }) = blocked else {
            return Ran::badly(Next::After(LOOK_EVERY), "cannot combine the feeds".to_owned());
        };
        if self.applied.is_some() || 0 < feeds {
            tracing::info!(feeds, v4, v6, "blocklist feeds applied");
        }
        self.applied = applied;
        Ran::well(next)
    }
}

impl FeedTask {
    /// The valid files, and how many feeds must list an address.
    fn live(&self) -> (Vec<(Text, RuleMode, SharedFile)>, usize) {
        let views = self.host.views();
        let now = views.log_time(self.host.clocks.now().wall);
        let live = views
            .feeds
            .iter()
            .filter_map(|(name, feed)| Some((name.clone(), feed.mode, feed.live(now)?.file)));
        (live.collect(), usize::try_from(views.settings.current().feed_quorum).unwrap_or(usize::MAX))
    }

    /// Reads new files. Until one has arrived, the old one stays in use.
    fn load(
        files: &SharedFiles,
        wanted: Vec<(Text, RuleMode, SharedFile)>,
        held: &[LoadedFeed],
    ) -> Vec<LoadedFeed> {
        let load = |(name, mode, file): (Text, RuleMode, SharedFile)| {
            let before = held.iter().find(|held| held.name == name);
            let same = before.filter(|held| held.digest == file.digest);
            let fresh = || {
                let text = files.get(file.digest).ok()?; // `FileSyncTask` fetches it.
                let named = read(&text, &[]).ok()?.named;
                Some(LoadedFeed { name: name.clone(), mode, digest: file.digest, named: Arc::new(named) })
            };
            let loaded = same.cloned().or_else(fresh).or_else(|| before.cloned());
            loaded.map(|loaded| LoadedFeed { mode, ..loaded })
        };
        wanted.into_iter().filter_map(load).collect()
    }
}

/// How many ranges of addresses feeds block.
struct Blocked {
    v4: usize,
    v6: usize,
}

/// Sends the firewall the addresses that enough feeds list.
fn apply(loaded: &[LoadedFeed], quorum: usize, firewall: &FirewallHandle) -> Blocked {
    let enforced = loaded.iter().filter(|feed| feed.mode == RuleMode::Enforce);
    let dropped = union(enforced.map(|feed| &*feed.named), quorum);
    if 0 < dropped.left_out {
        let advice = "feeds list more addresses than the kernel's sets hold; use fewer feeds";
        tracing::warn!(left_out = dropped.left_out, advice);
    }
    let blocked = Blocked { v4: dropped.v4.len(), v6: dropped.v6.len() };
    firewall.feeds(Arc::new(dropped));
    blocked
}

/// Background task that downloads feeds that are due.
pub(crate) struct FeedDownloadTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) files: Arc<SharedFiles>,
    pub(crate) outside: Outside,
    pub(crate) tried: BTreeMap<Text, Tried>,
    /// The term of these downloads: a new leader starts over.
    pub(crate) term: Option<Term>,
}

impl Task for FeedDownloadTask {
    const NAME: &'static str = "feed_downloads";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> Ran {
        let term = self.host.picture().as_ref().map(|picture| picture.term);
        if self.term != term {
            self.tried.clear();
            self.term = term;
        }
        for (name, feed) in self.due() {
            // The ETag is of no use for another URL or without its file.
            let same = self.tried.remove(&name).filter(|tried| tried.asked_at == feed.asked_at);
            let came = same.and_then(|tried| tried.came);
            let came = came.filter(|(_, refreshed)| self.files.has(&refreshed.file));
            let again = AGAIN.min(feed.lasts / 4);
            let came = self.fetch_one(&name, &feed, came).await;
            let next = self.host.clocks.now().monotonic + again;
            self.tried.insert(name, Tried { asked_at: feed.asked_at, next, came });
        }
        let has_feeds = self.host.views().feeds.iter().next().is_some();
        Ran::well(if has_feeds { Next::OnLogOrAfter(LOOK_EVERY) } else { Next::OnLog })
    }
}

impl FeedDownloadTask {
    fn due(&self) -> Vec<(Text, Feed)> {
        let now = self.host.clocks.now();
        let is_waiting = |name: &Text, feed: &Feed| {
            self.tried
                .get(name)
                .is_some_and(|tried| tried.asked_at == feed.asked_at && now.monotonic < tried.next)
        };
        let views = self.host.views();
        let due = views
            .feeds
            .iter()
            .filter(|(_, feed)| feed.due().is_some_and(|due| due <= views.log_time(now.wall)));
        due.filter(|(name, feed)| !is_waiting(name, feed))
            .map(|(name, feed)| (name.clone(), feed.clone()))
            .collect()
    }

    /// Downloads a feed and records the result in the log.
    async fn fetch_one(
        &self,
        name: &Text,
        feed: &Feed,
        came: Option<(String, FeedRefreshed)>,
    ) -> Option<(String, FeedRefreshed)> {
        let spared = self.spared();
        let fetcher = Fetcher::new(self.outside.clone(), spared.iter().map(IpNet::addr));
        let url = feed.url.visible();
        let etag = came.as_ref().map(|(etag, _)| etag.as_str());
        let fetched =
            fetcher.fetch(Wanted { url: &url, max_bytes: MAX_FILE_BYTES, within: WITHIN, etag }).await;
        let (event, came) = match fetched {
            // A server answers this only to a request with an ETag.
            Ok(Fetched::Unchanged) => {
                let refreshed = came.as_ref().map(|(_, refreshed)| refreshed.clone());
                (refreshed.ok_or_else(|| "the server sends nothing".to_owned()), came)
            }
            Ok(Fetched::File { bytes, etag }) => {
                let (files, feed) = (Arc::clone(&self.files), name.clone());
                let taken = tokio::task::spawn_blocking(move || take(&files, feed, &bytes, &spared)).await;
                let taken = taken.unwrap_or_else(|_| Err("it cannot be read".to_owned()));
                let came = etag.zip(taken.as_ref().ok().cloned());
                (taken, came)
            }
            Err(error) => (Err(error.reason.to_string()), None),
        };
        let event = event.map(FeedEvent::Refreshed).unwrap_or_else(|reason| {
            tracing::warn!(feed = name.visible(), reason, "cannot refresh a blocklist feed");
            FeedEvent::Failed(FeedFailed { feed: name.clone(), reason: Text::new(reason.as_bytes()) })
        });
        // The URL may have changed during the download.
        let is_asked = |held: &Feed| held.asked_at == feed.asked_at;
        let views = || self.host.views();
        if !views().feeds.get(name).is_some_and(is_asked) {
            return None;
        }
        let mut id = [0; 16];
        // If the command is refused, the feed is downloaded again.
        if getrandom::fill(&mut id).is_ok() {
            let _ = self.host.submit(CommandId::new(id), Caller::SYSTEM, CommandBody::Feed(event)).await;
        }
        came
    }

    /// The cluster's hosts and this host's exemptions.
    fn spared(&self) -> Vec<IpNet> {
        let views = self.host.views();
        let members = views.hosts.rows().filter(|row| row.state != HostState::Removed);
        let mut spared: Vec<IpNet> =
            members.flat_map(|row| row.addresses.iter().copied().map(IpNet::from)).collect();
        let own = self.host.state.spared.read().unwrap_or_else(PoisonError::into_inner);
        spared.extend(own.keys().copied());
        spared
    }
}

/// Reads a feed's file and stores its addresses for all hosts.
fn take(files: &SharedFiles, feed: Text, bytes: &[u8], spared: &[IpNet]) -> Result<FeedRefreshed, String> {
    let read = read(bytes, spared).map_err(|error| error.to_string())?;
    let file = files.put(read.named.write().as_bytes()).map_err(|error| error.to_string())?;
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    Ok(FeedRefreshed { feed, file, entries: count(read.named.len()), left_out: count(read.left_out) })
}
