//! The length of blocks.
//!
//! Each further block of an address is longer, unless a single time is configured, because
//! attackers return when an hour is over. Every end varies a little, by an amount derived from the
//! block's id, so that all hosts and replays agree.

use std::net::IpAddr;
use std::time::Duration;

use log_format::ids::BlockId;
use log_format::time::Timestamp;

use crate::cluster::Settings;
use crate::common::{Canonical, CanonicalHasher};

/// The length of a soft block before jitter. With jitter it stays below the five minutes allowed
/// for unproven evidence.
pub const SOFT_BLOCK_SECONDS: u64 = 270;
/// Maximum jitter, in thousandths of the block's length.
pub const JITTER_PERMILLE: u64 = 100;

/// Seconds of the first, second and every further block of one port within a day. Blocking a phone
/// with an old password behind a NAT does not affect its neighbours, and the phone is back soon
/// once it is fixed.
pub const PORT_BLOCK_SECONDS: [u64; 3] = [300, 900, 3_600];
/// The maximum extension of a block by an attack during that block. Longer blocks need the next
/// escalation step.
pub const MAX_EXTENSION: Duration = Duration::from_secs(86_400);

/// When a soft block made at `at` ends.
pub(super) fn soft_block_until(block: BlockId, source: IpAddr, at: Timestamp) -> Timestamp {
    at.after(jittered(SOFT_BLOCK_SECONDS, block, source))
}

/// The end of an address's dynamic block number `block_count`, made at `at`.
pub(super) fn firm_block_until(
    settings: &Settings,
    block_count: u32,
    block: BlockId,
    source: IpAddr,
    at: Timestamp,
) -> Timestamp {
    let seconds = settings.seconds_of_block(block_count);
    if settings.has_single_block_time() {
        return at.after(Duration::from_secs(seconds));
    }
    at.after(jittered(seconds, block, source))
}

/// The end of a port's block number `repetition` within a day, counted from 1.
pub(super) fn port_block_until(repetition: u32, at: Timestamp) -> Timestamp {
    let step = usize::try_from(repetition.saturating_sub(1)).unwrap_or(usize::MAX);
    let [.., last] = PORT_BLOCK_SECONDS;
    at.after(Duration::from_secs(
        PORT_BLOCK_SECONDS.get(step).copied().unwrap_or(last),
    ))
}

/// The new end of a block whose source attacks at `at`. `None` while at least half of the block
/// remains, so that a busy attacker causes two log entries per block length, not thousands.
pub(super) fn extended_until(
    length: Duration,
    until: Timestamp,
    at: Timestamp,
) -> Option<Timestamp> {
    let length = length.min(MAX_EXTENSION);
    (until.since(at) < length / 2).then(|| at.after(length))
}

fn jittered(seconds: u64, block: BlockId, source: IpAddr) -> Duration {
    let thousandths =
        1_000 - JITTER_PERMILLE + pseudo_random(block, source) % (2 * JITTER_PERMILLE + 1);
    Duration::from_millis(seconds.saturating_mul(thousandths))
}

/// A pseudo-random number derived from the block's id and the address.
fn pseudo_random(block: BlockId, source: IpAddr) -> u64 {
    let hash = CanonicalHasher::of(|out| {
        block.put(out);
        source.put(out);
    });
    hash.iter()
        .take(8)
        .fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_stays_within_a_tenth_and_uses_all_of_it() {
        let at = Timestamp::from_seconds(1_000_000);
        let source: IpAddr = "192.0.2.1".parse().unwrap();
        let ends: Vec<u64> = (0..=u8::MAX)
            .flat_map(|a| {
                (0..8_u8)
                    .map(move |b| BlockId::new([a, b, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7]))
            })
            .map(|block| {
                jittered(3_600, block, source)
                    .as_millis()
                    .try_into()
                    .unwrap()
            })
            .collect();
        assert_eq!(ends.iter().min(), Some(&3_240_000));
        assert_eq!(ends.iter().max(), Some(&3_960_000));
        let soft = soft_block_until(BlockId::new([9; 16]), source, at);
        assert!(soft <= at.after(Duration::from_secs(297)));
    }

    #[test]
    fn a_block_slides_only_in_its_second_half_and_by_a_day_at_most() {
        let at = |hours: u64| Timestamp::from_seconds(hours * 3_600);
        let hours = |hours: u64| Duration::from_secs(hours * 3_600);
        assert_eq!(
            extended_until(hours(4), at(104), at(102)),
            None,
            "half of it remains"
        );
        assert_eq!(extended_until(hours(4), at(104), at(103)), Some(at(107)));
        assert_eq!(extended_until(hours(96), at(196), at(185)), Some(at(209)));
    }

    #[test]
    fn a_single_block_time_is_flat() {
        let flat = Settings {
            block_seconds: vec![3_600],
            ..Settings::default()
        };
        let block = BlockId::new([9; 16]);
        let source = IpAddr::from([192, 0, 2, 1]);
        let at = Timestamp::from_seconds(1_000);
        assert_eq!(
            firm_block_until(&flat, 3, block, source, at),
            at.after(Duration::from_secs(3_600))
        );
    }

    #[test]
    fn blocks_of_one_command_end_at_different_times() {
        let block = BlockId::new([1; 16]);
        let ends = (1..=50_u8).map(|last| jittered(3_600, block, IpAddr::from([192, 0, 2, last])));
        assert!(ends.collect::<std::collections::BTreeSet<_>>().len() > 40);
    }
}
