//! Applies the blocklist feeds: every host blocks the addresses that enough feeds list.
//!
//! ```text
//!  FeedRefreshed ──> shared file ──> union ──> firewall
//! ```

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use log_format::event::{FileDigest, RuleMode, SharedFile, Text};
use projections::lists::feeds::{read, union};

use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::state::LoadedFeed;
use crate::shared_files::SharedFiles;

/// How often to check for files that arrived or expired.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Feeds with their modes and files, and how many of them must list an address.
type Applied = (Vec<(Text, RuleMode, FileDigest)>, usize);

/// Background task that makes the firewall block the addresses in feeds.
pub(crate) struct FeedTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) files: Arc<SharedFiles>,
    pub(crate) firewall: FirewallHandle,
    /// The feeds in the firewall; `None` before the first run.
    pub(crate) applied: Option<Applied>,
}

impl BackgroundTask for FeedTask {
    const NAME: &'static str = "feeds";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let (wanted, quorum) = self.valid_files_and_quorum();
        // Files arrive and expire without an entry in the log.
        let next = if self.host.views().feeds.iter().next().is_none() {
            Next::OnLog
        } else {
            Next::OnLogOrAfter(POLL_INTERVAL)
        };
        let current = self
            .host
            .state
            .feeds
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let files = Arc::clone(&self.files);
        let loaded =
            tokio::task::spawn_blocking(move || Self::load(&files, wanted, &current)).await;
        let Ok(loaded) = loaded else {
            return BackgroundTaskOutcome::failed(
                Next::After(POLL_INTERVAL),
                "cannot read the feeds".to_owned(),
            );
        };
        let feeds: Vec<_> = loaded
            .iter()
            .map(|feed| (feed.name.clone(), feed.mode, feed.digest))
            .collect();
        let applied = Some((feeds, quorum));
        if self.applied == applied {
            return BackgroundTaskOutcome::ok(next);
        }
        *self
            .host
            .state
            .feeds
            .write()
            .unwrap_or_else(PoisonError::into_inner) = loaded.clone();
        let firewall = self.firewall.clone();
        let feeds = loaded.len();
        let blocked = tokio::task::spawn_blocking(move || apply(&loaded, quorum, &firewall)).await;
        let Ok(Blocked { v4, v6 }) = blocked else {
            return BackgroundTaskOutcome::failed(
                Next::After(POLL_INTERVAL),
                "cannot combine the feeds".to_owned(),
            );
        };
        if self.applied.is_some() || feeds > 0 {
            tracing::info!(feeds, v4, v6, "blocklist feeds applied");
        }
        self.applied = applied;
        BackgroundTaskOutcome::ok(next)
    }
}

impl FeedTask {
    /// The valid files, and how many feeds must list an address.
    fn valid_files_and_quorum(&self) -> (Vec<(Text, RuleMode, SharedFile)>, usize) {
        let views = self.host.views();
        let now = views.log_time(self.host.clocks.now().wall);
        let live = views
            .feeds
            .iter()
            .filter_map(|(name, feed)| Some((name.clone(), feed.mode, feed.valid_file(now)?.file)));
        (
            live.collect(),
            usize::try_from(views.settings.current().feed_quorum).unwrap_or(usize::MAX),
        )
    }

    /// Loads the feeds' new files. A feed's old file stays in use until the new one has arrived.
    fn load(
        files: &SharedFiles,
        wanted: Vec<(Text, RuleMode, SharedFile)>,
        current: &[LoadedFeed],
    ) -> Vec<LoadedFeed> {
        let load = |(name, mode, file): (Text, RuleMode, SharedFile)| {
            let previous = current.iter().find(|current| current.name == name);
            let unchanged = previous.filter(|current| current.digest == file.digest);
            let read_new = || {
                let text = files.get(file.digest).ok()?; // `FileSyncTask` fetches it.
                let named = read(&text, &[]).ok()?.named;
                Some(LoadedFeed {
                    name: name.clone(),
                    mode,
                    digest: file.digest,
                    named: Arc::new(named),
                })
            };
            let loaded = unchanged
                .cloned()
                .or_else(read_new)
                .or_else(|| previous.cloned());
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
    if dropped.left_out > 0 {
        let advice = "feeds list more addresses than the kernel's sets hold; use fewer feeds";
        tracing::warn!(left_out = dropped.left_out, advice);
    }
    let blocked = Blocked {
        v4: dropped.v4.len(),
        v6: dropped.v6.len(),
    };
    firewall.set_feeds(Arc::new(dropped));
    blocked
}
