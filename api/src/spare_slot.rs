//! Keeps the host reachable for its command line when a proxy on the same machine holds all
//! connection slots.
//!
//! A connection reveals its client only with its first request. So a further local connection gets
//! a spare slot on trial. It keeps the slot if it presents a token of this host; otherwise the
//! oldest such connection is evicted for the next one.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use tokio::sync::Notify;

/// One spare slot, which is released when its connection drops it.
#[derive(Debug, Default)]
pub(crate) struct SpareSlot {
    is_kept: AtomicBool,
    evicted: Notify,
}

impl SpareSlot {
    /// Protects the slot from eviction, since the connection has presented a token.
    pub(crate) fn keep(&self) {
        self.is_kept.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_kept(&self) -> bool {
        self.is_kept.load(Ordering::Relaxed)
    }

    /// Waits until a newer connection has taken the slot.
    pub(crate) async fn evicted(&self) {
        self.evicted.notified().await;
    }
}

/// The spare slots that are taken, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct SpareSlots(VecDeque<Weak<SpareSlot>>);

impl SpareSlots {
    /// Takes one of `limit` slots; `None` if connections with a token have them all.
    pub(crate) fn acquire_or_evict(&mut self, limit: usize) -> Option<Arc<SpareSlot>> {
        self.0.retain(|spare_slot| spare_slot.strong_count() > 0);
        if limit <= self.0.len() {
            let oldest = self.0.iter().position(|spare_slot| {
                spare_slot
                    .upgrade()
                    .is_none_or(|spare_slot| !spare_slot.is_kept())
            })?;
            if let Some(spare_slot) = self
                .0
                .remove(oldest)
                .and_then(|spare_slot| spare_slot.upgrade())
            {
                spare_slot.evicted.notify_one();
            }
        }
        let spare_slot = Arc::default();
        self.0.push_back(Arc::downgrade(&spare_slot));
        Some(spare_slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_with_a_token_keeps_its_place() {
        let mut spare_slots = SpareSlots::default();
        let kept = spare_slots.acquire_or_evict(1).unwrap();
        kept.keep();
        assert!(spare_slots.acquire_or_evict(1).is_none());
        drop(kept);
        assert!(spare_slots.acquire_or_evict(1).is_some());
    }
}
