//! The calls that a system has its carrier make, by a redirect or a transfer. They have no leg.

use std::collections::VecDeque;

use sensors::signalling::{Hop, Signal};

/// The maximum number of diversions that wait to be judged, and that are remembered to recognise a
/// retransmission.
const MAX_DIVERSIONS: usize = 256;

#[derive(Default)]
pub(crate) struct Diversions {
    /// The diversions that wait, each with its target number.
    waiting: Vec<(Hop, String)>,
    /// The Call-ID and CSeq of the latest diversions.
    seen: VecDeque<(String, u32)>,
}

impl Diversions {
    pub(crate) fn record(&mut self, signal: &Signal) {
        let transaction = (signal.call_id.clone(), signal.cseq);
        if self.seen.contains(&transaction) {
            return;
        }
        if self.seen.len() >= MAX_DIVERSIONS {
            self.seen.pop_front();
        }
        self.seen.push_back(transaction);
        self.waiting.extend(
            signal
                .diverted_to
                .iter()
                .map(|number| (signal.hop, number.clone())),
        );
        self.waiting.truncate(MAX_DIVERSIONS);
    }

    pub(super) fn drain(&mut self) -> Vec<(Hop, String)> {
        std::mem::take(&mut self.waiting)
    }
}
