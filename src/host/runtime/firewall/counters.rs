//! Reads the kernel's counters of dropped packets, for monitoring.

use std::time::Duration;

use actuators::firewall::{Drift, DropCount, SetFill, TableState};
use actuators::xdp::FastPathState;
use api::ports::{DriftCounters, DropCounters, TableCounters};

use super::process::{Counts, FirewallProcess};
use crate::runtime::handle::HostHandle;

/// How often the kernel's counters are read.
const COUNT_INTERVAL: Duration = Duration::from_secs(1);

/// The firewall's counters as they were read last.
pub(crate) struct Counters {
    fast_path: FastPathState,
    /// The state of the fast path, with the packets that it dropped: nftables does not count these.
    pub(crate) fast_path_text: String,
    /// When to read the counters again, by the monotonic clock.
    pub(crate) next_read_at: Duration,
}

impl Counters {
    pub(crate) fn new() -> Self {
        Self {
            fast_path: FastPathState::Off,
            fast_path_text: String::new(),
            next_read_at: Duration::ZERO,
        }
    }

    pub(crate) fn are_due(&self, host: &HostHandle) -> bool {
        self.next_read_at <= host.clocks.now().monotonic
    }

    /// Reads the kernel's counters, if the next reading is due.
    pub(crate) fn read_if_due(
        &mut self,
        firewall: Option<&mut FirewallProcess>,
        host: &HostHandle,
    ) -> anyhow::Result<()> {
        if !self.are_due(host) {
            return Ok(());
        }
        let now = host.clocks.now();
        self.next_read_at = now.monotonic + COUNT_INTERVAL;
        let Some(firewall) = firewall else {
            return Ok(());
        };
        let Counts {
            fast_path: state,
            fast_path_drops,
            fills,
            drops,
        } = firewall.counts(now.wall)?;
        self.fast_path_text = match &state {
            FastPathState::Off => String::new(),
            FastPathState::Unavailable { .. } => state.to_string(),
            FastPathState::Loaded { .. } => {
                format!("{state}; {fast_path_drops} packets dropped by the fast path")
            }
        };
        let sets = fills
            .into_iter()
            .map(|SetFill { set, held, size }| TableCounters {
                name: set.to_owned(),
                entries: u64::try_from(held).unwrap_or(u64::MAX),
                capacity: u64::from(size),
            });
        let mut monitoring = host.state.monitoring_counters.firewall();
        monitoring.sets = sets.collect();
        match drops {
            Ok(drops) => monitoring.drops = drops.into_iter().map(drop_counters).collect(),
            // The table may be gone for a moment: the next convergence rebuilds it.
            Err(error) => tracing::debug!(error, "count drops"),
        }
        drop(monitoring);
        if state != self.fast_path {
            tracing::info!(%state, "firewall");
            self.fast_path = state;
        }
        Ok(())
    }
}

fn drop_counters(
    DropCount {
        set,
        packets,
        bytes,
    }: DropCount,
) -> DropCounters {
    DropCounters {
        set,
        packets,
        bytes,
    }
}

/// Adds to `sum` the differences between kernel and plan that a convergence had to correct.
pub(crate) fn add_drift(drift: &Drift, sum: &mut DriftCounters) {
    let Drift {
        added,
        renewed,
        removed,
        refused: _,
        table,
    } = drift;
    let add = |sum: &mut u64, count: usize| {
        *sum = sum.saturating_add(u64::try_from(count).unwrap_or(u64::MAX))
    };
    add(&mut sum.missing, *added);
    add(&mut sum.wrong_end, *renewed);
    add(&mut sum.surplus, *removed);
    add(&mut sum.tables, usize::from(*table == TableState::Rebuilt));
}
