//! Measures a sender's rate and waiting times. Both directions of its connection share the meter.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use log_format::event::Rate;

use super::rate::Reading;
use super::tcp::Probe;

/// The rate of a running transfer is averaged over this time.
const WINDOW_MILLIS: u64 = 15_000;
/// The maximum number of readings that are kept for averaging the rate.
const MAX_READINGS: usize = 64;

/// Why a sender does not write: it waits for its store (starved), or for the rate limit (paced).
#[derive(Debug, Clone, Copy)]
pub(super) enum Wait {
    Starved,
    Paced,
}

pub(super) struct Meter {
    probe: Probe,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The time, the offset and the kernel's busy time at the first acknowledgement.
    start: Option<(Instant, u64, Option<u64>)>,
    offset: u64,
    starved: Duration,
    paced: Duration,
    waiting: Option<(Wait, Instant)>,
    at_last_ack: Reading,
    window: VecDeque<Reading>,
}

fn millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

impl Meter {
    pub(super) fn new(probe: Probe) -> Self {
        Self {
            probe,
            state: Mutex::default(),
        }
    }

    /// Records an acknowledgement from the target. The rate is measured from the first one on.
    pub(super) fn record_ack(&self, offset: u64) {
        let mut state = self.lock();
        if state.start.is_none() {
            *state = State {
                start: Some((Instant::now(), offset, self.probe.busy_millis())),
                ..State::default()
            };
        }
        state.offset = offset;
        state.at_last_ack = self.take_reading(&state);
    }

    /// Awaits a future, and counts its time as this kind of wait.
    pub(super) async fn measure_wait<T>(&self, wait: Wait, future: impl Future<Output = T>) -> T {
        self.lock().waiting = Some((wait, Instant::now()));
        let output = future.await;
        let mut state = self.lock();
        (state.starved, state.paced) = state.waits();
        state.waiting = None;
        output
    }

    /// The bytes that the target had at the start, and that it has now.
    pub(super) fn offsets(&self) -> (u64, u64) {
        let state = self.lock();
        (state.start.map_or(0, |(_, offset, _)| offset), state.offset)
    }

    /// The rate over the last 15 seconds; `None` before the first acknowledgement.
    pub(super) fn recent_rate(&self) -> Option<Rate> {
        let mut state = self.lock();
        state.start?;
        let now = self.take_reading(&state);
        state
            .window
            .retain(|reading| now.millis - reading.millis <= WINDOW_MILLIS);
        let earlier = if now.millis > WINDOW_MILLIS {
            state.window.front().copied()
        } else {
            None
        };
        if state.window.len() < MAX_READINGS {
            state.window.push_back(now);
        }
        Some(now.rate_since(earlier.unwrap_or_default()))
    }

    /// The average rate from the first acknowledgement to the latest one.
    pub(super) fn overall_rate(&self) -> Rate {
        self.lock().at_last_ack.rate_since(Reading::default())
    }

    fn take_reading(&self, state: &State) -> Reading {
        let Some((started, offset, busy)) = state.start else {
            return Reading::default();
        };
        let (starved, paced) = state.waits();
        Reading {
            bytes: state.offset.saturating_sub(offset),
            millis: millis(started.elapsed()),
            busy_millis: self
                .probe
                .busy_millis()
                .zip(busy)
                .map(|(now, before)| now.saturating_sub(before)),
            starved_millis: millis(starved),
            paced_millis: millis(paced),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// The total times spent waiting for the store and for the rate limit, including a current
    /// wait.
    fn waits(&self) -> (Duration, Duration) {
        match self.waiting {
            Some((Wait::Starved, since)) => (self.starved + since.elapsed(), self.paced),
            Some((Wait::Paced, since)) => (self.starved, self.paced + since.elapsed()),
            None => (self.starved, self.paced),
        }
    }
}
