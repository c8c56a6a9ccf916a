//! Distinguishes monitoring from scanning. Monitoring probes the same few systems again, slowly,
//! and most of them answer. A scan probes ever new addresses, or several times a second.

/// Seconds within which monitoring probes the same system again.
pub(crate) const MONITORING_RETURN_SECONDS: u32 = 600;
/// Requests that monitoring may send at once, beyond one a second.
const BURST_REQUESTS: u32 = 16;
/// A source that has not come back is scanning once this many of the 64 bits in `Probes::addresses`
/// are set, which takes about 40 different addresses.
const SCAN_ADDRESS_BITS: u32 = 30;
/// The number of silent addresses that make a scan if they are the majority: when probed at once,
/// and when probed slowly.
const SILENT_ADDRESS_LIMITS: (usize, usize) = (3, 6);
/// The maximum number of seconds between the checks of a trunk.
const STEADY_GAP: u32 = 300;

/// The requests of a source that may be monitoring: OPTIONS, and REGISTER without credentials.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Probes {
    /// A bit for each probed address, selected by its hash.
    addresses: [u32; 2],
    /// The time of the first request, in seconds.
    first: u32,
    last: u32,
    count: u16,
}

/// Whether a source is monitoring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Monitoring {
    No,
    /// The source is monitoring if it comes back to the same addresses.
    Perhaps,
    Yes,
}

impl Probes {
    /// Notes a request to the address with this hash.
    pub(super) fn record(&mut self, address: u32, now: u32) {
        if self.count == 0 {
            self.first = now;
        }
        if let Some(word) = self.addresses.get_mut(address as usize / 32 % 2) {
            *word |= 1 << (address % 32);
        }
        self.last = now;
        self.count = self.count.saturating_add(1);
    }

    /// Judges the requests. Of the last `probed_count` addresses, `silent_count` have never
    /// responded.
    pub(super) fn classify(
        &self,
        probed_count: usize,
        silent_count: usize,
        are_options: bool,
    ) -> Monitoring {
        let count = u32::from(self.count);
        let span_seconds = self.last.saturating_sub(self.first);
        let address_bits: u32 = self.addresses.iter().map(|word| word.count_ones()).sum();
        let is_slow = self.are_slow();
        let is_unsuccessful = probed_count < 2 * silent_count
            && if is_slow {
                SILENT_ADDRESS_LIMITS.1
            } else {
                SILENT_ADDRESS_LIMITS.0
            } <= silent_count;
        if count == 0 || span_seconds + BURST_REQUESTS < count || is_unsuccessful {
            Monitoring::No
        } else if 2 * address_bits <= count {
            Monitoring::Yes
        } else if address_bits >= SCAN_ADDRESS_BITS || span_seconds >= MONITORING_RETURN_SECONDS {
            Monitoring::No
        } else if is_slow && are_options {
            Monitoring::Yes
        } else {
            Monitoring::Perhaps
        }
    }

    /// Whether there was at most one request a second.
    pub(super) fn are_slow(&self) -> bool {
        u32::from(self.count) <= self.last.saturating_sub(self.first) + 1
    }

    /// Whether the requests have come regularly for ten minutes, as the checks of a trunk do.
    pub(super) fn are_steady(&self) -> bool {
        let count = u32::from(self.count);
        let span_seconds = self.last.saturating_sub(self.first);
        span_seconds >= MONITORING_RETURN_SECONDS
            && (span_seconds / STEADY_GAP..=span_seconds).contains(&count)
    }
}
