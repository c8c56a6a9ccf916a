//! Status of the firewall's thread, for other threads.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

use actuators::firewall::Enforcement;
use log_format::event::{Actor, EnforcementMode, Text};
use log_format::ids::{HostId, LogIndex};
use node::panic_open::Switch;
use projections::cluster::Exclusion;
use projections::cluster::host_status::FirewallMode;
use projections::protection::firewall::KernelSettings;

/// What the firewall reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Report {
    pub(crate) state: FirewallMode,
    pub(crate) detail: String,
    pub(crate) provisional: u64,
    pub(crate) switch: Option<Switch>,
}

/// The firewall's last report, and the last log entry that the kernel enforces.
#[derive(Default)]
pub(crate) struct FirewallStatus {
    report: Mutex<Report>,
    /// Signals a new report.
    updated: Condvar,
    enforced: AtomicU64,
}

impl FirewallStatus {
    pub(crate) fn report(&self) -> Report {
        self.report
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(crate) fn publish(&self, report: Report) {
        *self.report.lock().unwrap_or_else(PoisonError::into_inner) = report;
        self.updated.notify_all();
    }

    /// Records that the kernel enforces the plan up to this entry.
    pub(crate) fn record_enforced(&self, upto: LogIndex) {
        self.enforced.fetch_max(upto.get(), Ordering::Release);
    }

    pub(crate) fn enforced(&self) -> LogIndex {
        LogIndex::new(self.enforced.load(Ordering::Acquire))
    }

    /// Waits until the kernel enforces the plan up to an entry. Returns false if the firewall fails
    /// or takes longer than `timeout`. Returns at once if the firewall is switched off.
    pub(crate) fn wait_until_enforced(&self, decided: LogIndex, timeout: Duration) -> bool {
        let report = self.report.lock().unwrap_or_else(PoisonError::into_inner);
        let is_pending = |report: &mut Report| {
            report.state != FirewallMode::Failing && self.enforced() < decided
        };
        let waited = self.updated.wait_timeout_while(report, timeout, is_pending);
        drop(waited.unwrap_or_else(PoisonError::into_inner));
        decided <= self.enforced()
    }
}

/// Why a host only watches, according to the log; `None` if it blocks.
pub(crate) fn why_watching(settings: &KernelSettings, host: HostId) -> Option<String> {
    if let Some(Exclusion { since: _, by, note }) = &settings.exclusion {
        let by = match by {
            Actor::System => "the cluster".to_owned(),
            Actor::Administrator(name) => name.visible(),
        };
        let why = in_brackets(note);
        let how_to_end = format!("`palisade host include {host}` ends that");
        return Some(format!(
            "{by} excluded this host from protection{why}; {how_to_end}"
        ));
    }
    let setting = || "the cluster's setting is to watch and not to block".to_owned();
    (settings.mode == EnforcementMode::Watch).then(setting)
}

/// A user's note in brackets, to be appended to a sentence; empty if there is no note.
pub(crate) fn in_brackets(note: &Text) -> String {
    if note.is_empty() {
        String::new()
    } else {
        format!(" ({})", note.visible())
    }
}

/// Returns the state of an open firewall, with details for display. `watching` is the reason why it
/// drops nothing.
pub(crate) fn state_of(
    mode: &Enforcement,
    watching: Option<&str>,
    fast_path: &str,
) -> (FirewallMode, String) {
    match (mode, watching) {
        (Enforcement::WatchOnly { reason }, _) => (FirewallMode::WatchOnly, reason.to_string()),
        (_, Some(reason)) => (FirewallMode::WatchOnly, reason.to_owned()),
        (Enforcement::Enforcing { devices }, None) => {
            let mode = mode.to_string();
            let device_list = if devices.is_empty() {
                None
            } else {
                mode.strip_prefix("enforcing ")
            };
            let details = device_list
                .into_iter()
                .chain(Some(fast_path).filter(|detail| !detail.is_empty()));
            (
                FirewallMode::Enforcing,
                details.collect::<Vec<_>>().join("; "),
            )
        }
        (Enforcement::Partial { .. }, None) => (FirewallMode::Failing, mode.to_string()),
    }
}
