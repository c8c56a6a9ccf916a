//! Informs the sensors which sources the kernel drops. The sensors skip these packets early, and
//! notice if a telephone system still answers them.
//!
//! A sensor learns of a change at once, so a released attacker counts as a new source from its next
//! attempt. A sensor whose queue is full treats all sources as not blocked until the next
//! convergence sends the complete list.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actuators::firewall::Change;
use log_format::time::Timestamp;
use sensors::{BlockChange, Engine};
use serde::{Deserialize, Serialize};

/// The capacity of one sensor's queue.
const MAX_UPDATES: usize = 1_024;

/// A source and its new state.
pub(crate) type SourceChange = (IpAddr, SourceState);

/// What the kernel does with a source's packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SourceState {
    /// The kernel drops all packets of the source until this time.
    Dropped(Timestamp),
    /// The kernel accepts some or all packets of the source. The sensor keeps its counts.
    Watched,
    /// The kernel accepts the packets again, because the source was released or its block has
    /// ended.
    Released,
}

/// An update for sensors.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum BlockUpdate {
    /// These sources changed.
    Changed(Arc<[SourceChange]>),
    /// The complete list of sources that the kernel drops, each with its expiry.
    All(Arc<BTreeMap<IpAddr, Timestamp>>),
    /// Changes to the blocks, of any kind, whose effect the sensors check.
    Checked(Arc<[BlockChange]>),
    /// The complete list of blocks whose effect the sensors check.
    AllChecked(Arc<[BlockChange]>),
    /// The kernel drops nothing, or its state is unknown.
    Nothing,
}

struct Subscription {
    sender: SyncSender<BlockUpdate>,
    is_behind: Arc<AtomicBool>,
}

/// Sends updates from the firewall's thread to the sensors.
#[derive(Clone, Default)]
pub(crate) struct BlockFeed {
    subscriptions: Arc<Mutex<Vec<Subscription>>>,
}

impl BlockFeed {
    pub(crate) fn subscribe(&self) -> Subscriber {
        let (sender, updates) = sync_channel(MAX_UPDATES);
        let is_behind = Arc::new(AtomicBool::new(false));
        let subscription = Subscription {
            sender,
            is_behind: Arc::clone(&is_behind),
        };
        self.subscriptions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(subscription);
        Subscriber { updates, is_behind }
    }

    /// Sends an update to every sensor.
    pub(crate) fn send(&self, update: &BlockUpdate) {
        for subscription in self
            .subscriptions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
        {
            if subscription.sender.try_send(update.clone()).is_err() {
                subscription.is_behind.store(true, Ordering::Release);
            }
        }
    }

    /// Notifies sensors of newly blocked and unblocked addresses.
    pub(crate) fn send_changes(&self, changes: &[Change], now: Timestamp) {
        let state_of = |change: &Change| -> Option<SourceChange> {
            match change {
                Change::Block { address, lasts } | Change::Provisional { address, lasts } => {
                    Some((*address, SourceState::Dropped(now.after(*lasts))))
                }
                Change::Unblock { address } | Change::SoftBlock { address, .. } => {
                    Some((*address, SourceState::Watched))
                }
                Change::BlockPort { .. }
                | Change::UnblockPorts { .. }
                | Change::ExemptRegistered { .. } => None,
                Change::Probe { .. } | Change::EndProbe { .. } | Change::RateLimit { .. } => None,
                Change::BlockPair { .. } | Change::UnblockPair(_) => None,
                Change::BlockAtSystem { .. }
                | Change::UnblockAtSystem(_)
                | Change::Spare { .. }
                | Change::EndSparing { .. } => None,
                Change::BlockNet(_) | Change::UnblockNet(_) => None,
                Change::Deny(_) | Change::Undeny(_) | Change::Allow(_) | Change::Disallow(_) => {
                    None
                }
            }
        };
        let changed: Arc<[SourceChange]> = changes.iter().filter_map(state_of).collect();
        if !changed.is_empty() {
            self.send(&BlockUpdate::Changed(changed));
        }
    }
}

/// Receives the updates for one sensor.
pub(crate) struct Subscriber {
    updates: Receiver<BlockUpdate>,
    is_behind: Arc<AtomicBool>,
}

impl Subscriber {
    /// Waits for the next update, at most this long.
    pub(crate) fn next(&mut self, timeout: Duration) -> Option<BlockUpdate> {
        if self.is_behind.swap(false, Ordering::Acquire) {
            self.updates.try_iter().for_each(drop);
            return Some(BlockUpdate::Nothing);
        }
        self.updates.recv_timeout(timeout).ok()
    }
}

impl BlockUpdate {
    /// Applies the update to a sensor's engine.
    pub(crate) fn apply(&self, engine: &mut Engine, now: Timestamp) {
        match self {
            Self::Changed(changed) => {
                for (source, state) in changed.iter() {
                    match state {
                        SourceState::Dropped(until) => engine.mark_blocked(*source, now, *until),
                        SourceState::Watched => engine.mark_partly_blocked(*source),
                        SourceState::Released => engine.mark_unblocked(*source),
                    }
                }
            }
            Self::All(blocked) => {
                engine.set_enforcing(true);
                engine.retain_blocked(|source| blocked.contains_key(&source));
                for (source, until) in blocked.iter() {
                    engine.mark_blocked(*source, now, *until);
                }
            }
            Self::Checked(changes) => engine.apply_block_changes(changes, now),
            Self::AllChecked(blocks) => engine.replace_blocks(blocks, now),
            Self::Nothing => {
                engine.replace_blocks(&[], now);
                engine.set_enforcing(false);
                engine.mark_all_unblocked();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use sensors::{Frame, LinkType, Policy};

    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    fn apply(subscriber: &mut Subscriber, engine: &mut Engine, now: Timestamp) {
        while let Some(update) = subscriber.next(Duration::ZERO) {
            update.apply(engine, now);
        }
    }

    /// How many of ten sources the engine skips.
    fn skipped_count(engine: &mut Engine, now: Timestamp) -> u64 {
        let before = engine.statistics().passed_over;
        for last in 0..10 {
            let mut bytes = vec![
                0x45, 0, 0, 30, 0, 1, 0, 0, 64, 17, 0, 0, 192, 0, 2, last, 198, 51, 100, 1,
            ];
            bytes.extend_from_slice(&[0x13, 0xc4, 0x13, 0xc4, 0, 10, 0, 0, b'\r', b'\n']);
            let frame = Frame {
                at: now,
                link: LinkType::RawIp,
                bytes: &bytes,
                original_length: 30,
                number: 1,
            };
            engine.process_frame(&frame, &mut Vec::new());
        }
        engine.statistics().passed_over - before
    }

    #[test]
    fn a_sensor_skips_exactly_the_blocked_sources() {
        let feed = BlockFeed::default();
        let now = Timestamp::from_seconds(1_000);
        let until = now.after(Duration::from_secs(60));
        let mut subscriber = feed.subscribe();
        let mut engine = Engine::new(Policy::default(), [7; 16]);
        let mut skipped = |update: BlockUpdate| {
            feed.send(&update);
            apply(&mut subscriber, &mut engine, now);
            skipped_count(&mut engine, now)
        };
        let changed = |change: SourceChange| BlockUpdate::Changed(Arc::from([change]));
        assert_eq!(
            skipped(changed((address(1), SourceState::Dropped(until)))),
            0,
            "nothing is known to be enforced yet"
        );
        assert_eq!(
            skipped(BlockUpdate::All(Arc::new(BTreeMap::from([
                (address(1), until),
                (address(2), until)
            ])))),
            2
        );
        assert_eq!(
            skipped(changed((address(3), SourceState::Dropped(until)))),
            3
        );
        assert_eq!(skipped(changed((address(1), SourceState::Released))), 2);
        assert_eq!(
            skipped(BlockUpdate::All(Arc::new(BTreeMap::from([(
                address(3),
                until
            )])))),
            1
        );
        assert_eq!(skipped(BlockUpdate::Nothing), 0);
    }

    #[test]
    fn a_sensor_with_a_full_queue_skips_nothing_until_the_next_complete_list() {
        let feed = BlockFeed::default();
        let now = Timestamp::from_seconds(1_000);
        let until = now.after(Duration::from_secs(60));
        let mut subscriber = feed.subscribe();
        let mut engine = Engine::new(Policy::default(), [7; 16]);
        let all = BlockUpdate::All(Arc::new(BTreeMap::from([(address(1), until)])));
        for _ in 0..=MAX_UPDATES {
            feed.send(&all);
        }
        apply(&mut subscriber, &mut engine, now);
        assert_eq!(skipped_count(&mut engine, now), 0);
        feed.send(&all);
        apply(&mut subscriber, &mut engine, now);
        assert_eq!(skipped_count(&mut engine, now), 1);
    }
}
