//! Background task that posts incidents to the webhook of the cluster's settings. Only the leader
//! posts, one incident at a time, and repeats it until the server accepts it.
//!
//! The log is the queue. Hosts exchange with their pings up to which entry all incidents were
//! delivered, and save it, so that the next leader continues there. An incident may therefore
//! arrive twice, with the same `Idempotency-Key`. It is lost only if the server accepts nothing for
//! a day, or if the log grows by more entries than [`HostHandle::events_after`] reads back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use actuators::fetch::Fetcher;
use api::incidents::{self, Incident};
use api::ports::Tail;
use http_body_util::Full;
use hyper::Request;
use hyper::body::Bytes;
use log_format::ids::LogIndex;
use ring::hmac;
use tokio::time::{Instant, sleep};

use crate::config::SharedKey;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{Next, Ran, Task};
use crate::runtime::storage::data_dir::DataDirectory;

/// How often to check the state of hosts.
const EVERY: Duration = Duration::from_secs(1);
/// How long a server may take.
const WITHIN: Duration = Duration::from_secs(10);
/// Pause after the first failure; it doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// See [`FIRST_PAUSE`].
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// An incident is skipped after this time, so that later ones are delivered.
const GIVE_UP: Duration = Duration::from_secs(24 * 3_600);
/// How long a firewall must fail to be an incident: it retries every 2 s.
const FAILING_FOR: Duration = Duration::from_secs(10);
/// Entries read at once.
const PIECE: usize = 1_000;
/// File with the last entry whose incidents were delivered.
const FILE: &str = "webhook-told";
/// How often to save it while there are no incidents.
const KEEP_EVERY: Duration = Duration::from_secs(60);

pub(crate) struct Webhook {
    host: Arc<HostHandle>,
    fetcher: Fetcher,
    data: DataDirectory,
    /// Signs the bodies.
    key: Option<SharedKey>,
    /// `None` while the settings have no webhook.
    progress: Option<Progress>,
}

/// How much was delivered.
struct Progress {
    told: LogIndex,
    kept: (LogIndex, Instant),
    /// Failing firewalls: since when, and whether that was delivered.
    failing: BTreeMap<String, (Instant, Told)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Told {
    Yes,
    No,
}

impl Task for Webhook {
    const NAME: &'static str = "webhook";

    async fn run_once(&mut self) -> Ran {
        let (url, mut progress) = (self.url(), self.progress.take());
        if url.is_empty() {
            self.forget(&mut progress);
            return Ran::well(Next::OnLog);
        }
        let mut progress = progress.unwrap_or_else(|| self.begin());
        progress.told = progress.told.max(self.heard());
        if self.host.is_leader() {
            self.deliver_hosts(&url, &mut progress).await;
            self.deliver_log(&url, &mut progress).await;
        }
        self.keep(&mut progress, KEEP_EVERY);
        self.progress = Some(progress);
        // Firewalls fail, and other hosts deliver, without an entry in the log.
        Ran::well(Next::OnLogOrAfter(EVERY))
    }
}

impl Webhook {
    pub(crate) fn new(host: Arc<HostHandle>, fetcher: Fetcher, key: Option<SharedKey>) -> Self {
        let data = DataDirectory::open(&host.data);
        Self { host, fetcher, data, key, progress: None }
    }

    fn url(&self) -> String {
        let views = self.host.views();
        String::from_utf8_lossy(views.settings.current().webhook.as_bytes()).into_owned()
    }

    /// The last delivered entry that any host reports.
    fn heard(&self) -> LogIndex {
        let picture = self.host.picture();
        let hosts = picture.iter().flat_map(|picture| &picture.hosts);
        hosts.map(|host| host.status.notified).max().unwrap_or_default()
    }

    /// The saved position, or the entry that set the webhook.
    fn begin(&self) -> Progress {
        let kept = self.data.text(FILE).ok().and_then(|text| text.trim().parse().ok()).map(LogIndex::new);
        let views = self.host.views();
        let named = views.settings.last_change().map(|change| change.log_index);
        let told = kept.or(named).unwrap_or_default();
        Progress { told, kept: (LogIndex::default(), Instant::now()), failing: BTreeMap::new() }
    }

    fn forget(&self, progress: &mut Option<Progress>) {
        if progress.take().is_some() {
            self.data.remove(FILE);
            self.host.state.told.store(0, Ordering::Relaxed);
        }
    }

    /// Publishes the position, and saves it if that is due.
    fn keep(&self, progress: &mut Progress, every: Duration) {
        self.host.state.told.store(progress.told.get(), Ordering::Relaxed);
        let (kept, at) = progress.kept;
        let is_due = kept == LogIndex::default() || every <= at.elapsed();
        if !is_due || kept == progress.told {
            return;
        }
        match self.data.replace(FILE, &format!("{}\n", progress.told)) {
            Ok(()) => progress.kept = (progress.told, Instant::now()),
            Err(error) => {
                tracing::warn!(%error, "cannot save the webhook's position; incidents may be sent again after a restart")
            }
        }
    }

    async fn deliver_hosts(&self, url: &str, progress: &mut Progress) {
        let incidents = incidents::of_hosts(&self.host.cluster(), self.host.clocks.now().wall);
        progress.failing.retain(|id, _| incidents.iter().any(|incident| incident.id == *id));
        for incident in incidents {
            let (since, told) =
                progress.failing.entry(incident.id.clone()).or_insert((Instant::now(), Told::No));
            if *told == Told::No && FAILING_FOR <= since.elapsed() {
                *told = self.deliver(url, &incident).await;
            }
        }
    }

    async fn deliver_log(&self, url: &str, progress: &mut Progress) {
        while self.host.is_leader() {
            let (entries, upto) = match self.host.events_after(progress.told, PIECE) {
                Tail::Entries { entries, upto } => (entries, upto),
                Tail::TooOld => {
                    let applied = self.host.cluster().applied;
                    tracing::error!(from = %progress.told, to = %applied, "webhook backlog too long; skipping these incidents");
                    (Vec::new(), applied)
                }
            };
            for (index, envelope) in entries {
                let incidents = incidents::of_entry(index, &envelope, &self.host.cluster());
                for incident in &incidents {
                    if self.deliver(url, incident).await == Told::No {
                        return;
                    }
                }
                progress.told = index;
                if !incidents.is_empty() {
                    self.keep(progress, Duration::ZERO);
                }
            }
            if upto <= progress.told {
                return;
            }
            progress.told = upto;
        }
    }

    /// Repeats an incident until the server accepts it. Returns `No` if leader or URL change
    /// meanwhile.
    async fn deliver(&self, url: &str, incident: &Incident) -> Told {
        let (began, mut pause) = (Instant::now(), FIRST_PAUSE);
        loop {
            let error = match self.post(url, incident).await {
                Ok(()) => return Told::Yes,
                Err(error) => format!("{error:#}"),
            };
            if GIVE_UP <= began.elapsed() {
                tracing::error!(
                    incident = incident.id,
                    error,
                    "webhook did not accept an incident for a day; skipping it"
                );
                return Told::Yes;
            }
            tracing::warn!(incident = incident.id, error, again_in = ?pause, "webhook did not accept an incident");
            let again = Instant::now() + pause;
            while Instant::now() < again {
                sleep(EVERY).await;
                if self.url() != url || !self.host.is_leader() {
                    return Told::No;
                }
            }
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    async fn post(&self, url: &str, incident: &Incident) -> anyhow::Result<()> {
        let body = serde_json::to_vec(incident)?;
        let mut request = Request::post("/")
            .header("content-type", "application/json")
            .header("idempotency-key", &incident.id);
        if let Some(key) = &self.key {
            request = request.header("x-palisade-signature", signature(key.as_bytes(), &body));
        }
        let request = request.body(Full::new(Bytes::from(body)))?;
        Ok(self.fetcher.with_hosts(self.host.hosts_addresses()).post(url, request, WITHIN).await?)
    }
}

/// Authenticates a body with the shared key: HMAC-SHA256 (RFC 2104).
pub fn signature(key: &[u8], body: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), body);
    let digits: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256={digits}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_standard_hmac_sha256() {
        // RFC 4231, test case 2.
        let expected = "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        assert_eq!(signature(b"Jefe", b"what do ya want for nothing?"), expected);
    }
}
