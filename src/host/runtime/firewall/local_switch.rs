//! Follows `palisade panic-open`, with which an administrator at this host's console stops all
//! drops.

use std::path::Path;
use std::time::Duration;

use log_format::event::EnforcementMode;
use log_format::time::Timestamp;
use node::panic_open::{FILE, POLL_INTERVAL, Switch};

use super::status::in_brackets;
use crate::runtime::storage::data_dir::DataDirectory;

/// How long to wait after a failed read.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// The state of `palisade panic-open`, as last read from its file.
pub(crate) struct LocalSwitch {
    data: DataDirectory,
    switch: Option<Switch>,
    /// When the file is read again, by the monotonic clock.
    pub(crate) next_poll: Duration,
}

impl LocalSwitch {
    pub(crate) fn new(data: &Path) -> Self {
        Self {
            data: DataDirectory::open(data),
            switch: None,
            next_poll: Duration::ZERO,
        }
    }

    /// Reads the file, if that is due.
    pub(crate) fn poll(&mut self, now: Duration) {
        if now < self.next_poll {
            return;
        }
        match self.data.read_text(FILE) {
            Ok(text) => {
                self.next_poll = now + POLL_INTERVAL;
                self.switch = (!text.is_empty()).then(|| Switch::parse(&text));
            }
            Err(error) => {
                let error = format!("{:#}", anyhow::Error::from(error));
                tracing::error!(
                    error,
                    "cannot read whether panic-open is on; this host goes on as before"
                );
                self.next_poll = now + RETRY_AFTER;
            }
        }
    }

    /// Whether this host may drop packets.
    pub(crate) fn may_drop(&self) -> bool {
        self.switch
            .as_ref()
            .is_none_or(|switch| switch.mode == EnforcementMode::Block)
    }

    /// When the switch was last set.
    pub(crate) fn ordered_at(&self) -> Option<Timestamp> {
        self.switch.as_ref()?.at
    }

    /// The switch's current setting and its history.
    pub(crate) fn switch(&self) -> Option<&Switch> {
        self.switch.as_ref()
    }

    /// Describes who stopped the drops, why, and how to resume them.
    pub(crate) fn description(&self) -> String {
        let Some(Switch { by, note, .. }) = &self.switch else {
            return String::new();
        };
        let by = by.visible();
        let why = in_brackets(note);
        format!(
            "{by} made this host drop nothing{why}; `palisade panic-open --end` there ends that"
        )
    }
}
