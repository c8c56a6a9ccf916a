//! Decides how a capture waits. A wake-up costs as much as dozens of frames, most of it for cold
//! caches. So under load the capture does not wake for each frame, but reads many after a pause.
//!
//! A pause delays a block. It grows beyond a millisecond only while the load lasts and no source is
//! near a limit.

use std::time::Duration;

use log_format::time::Timestamp;

/// Frames are counted for this long.
const WINDOW: Duration = Duration::from_millis(1);
/// The number of frames in one window that counts as load: more than one registration with its
/// challenge.
const BUSY_FRAMES: u32 = 6;
/// The pause at the start of a load.
const SHORT_PAUSE: Duration = Duration::from_micros(500);
/// The pause under sustained load. It delays a block by half a millisecond on average.
const LONG_PAUSE: Duration = Duration::from_millis(1);
/// The longest pause under calm load, in which no source is near a limit. Any attacker is still
/// dropped within 3 ms.
const CALM_PAUSE: Duration = Duration::from_millis(2);
/// How long load does not count as calm after an alarm. The slowest guesser needs this long to
/// reach the limit per minute.
const ALARM_DURATION: Duration = Duration::from_secs(60);
/// The number of frames that a calm pause aims to collect. It is a small part of the buffer, in
/// case the load jumps.
const BATCH: u32 = 256;
/// The numbers of consecutive pauses after which load counts as sustained, and as calm.
const SUSTAINED_AFTER_PAUSES: u32 = 100;
const CALM_AFTER_PAUSES: u32 = 200;

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// When the current window began.
    window_start: Timestamp,
    frames: u32,
    /// The number of frames in the previous window, if that window has just ended.
    previous_window_frames: u32,
    /// Frames since the last wait.
    frames_since_wait: u32,
    consecutive_pauses: u32,
    last_pause: Duration,
    /// The capture time at which a source last reached a limit or came near one.
    alarmed_at: Option<Timestamp>,
}

impl Pace {
    /// Counts a frame.
    #[inline]
    pub(super) fn count_frame(&mut self, at: Timestamp) {
        // The clock of the frames may be set back.
        let elapsed = at.since(self.window_start).max(self.window_start.since(at));
        if elapsed >= WINDOW {
            self.previous_window_frames = if elapsed < 2 * WINDOW { self.frames } else { 0 };
            self.window_start = at;
            self.frames = 0;
        }
        self.frames = self.frames.saturating_add(1);
        self.frames_since_wait = self.frames_since_wait.saturating_add(1);
    }

    /// Keeps the next pauses short, because a source has reached a limit or is near one.
    pub(super) fn hurry(&mut self) {
        self.alarmed_at = Some(self.window_start);
    }

    /// How long to pause now that all frames are read; `None`: wake for the next frame.
    pub(super) fn next_pause(&mut self) -> Option<Duration> {
        let new_frames = std::mem::take(&mut self.frames_since_wait);
        if new_frames == 0 || self.frames.max(self.previous_window_frames) < BUSY_FRAMES {
            self.consecutive_pauses = 0;
            return None;
        }
        self.consecutive_pauses = self.consecutive_pauses.saturating_add(1);
        self.last_pause = if self.consecutive_pauses <= SUSTAINED_AFTER_PAUSES {
            SHORT_PAUSE
        } else if self.consecutive_pauses <= CALM_AFTER_PAUSES
            || self
                .alarmed_at
                .is_some_and(|at| self.window_start.since(at) < ALARM_DURATION)
        {
            LONG_PAUSE
        } else {
            (self.last_pause * BATCH / new_frames).clamp(LONG_PAUSE, CALM_PAUSE)
        };
        Some(self.last_pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a frame every `every` microseconds. Returns the wake-ups in a second and the
    /// longest pause.
    fn wake_ups(every: u64, has_alarms: bool) -> (u32, Duration) {
        let mut pace = Pace::default();
        let mut wake_ups = 0;
        let mut longest = Duration::ZERO;
        let mut now = Duration::ZERO;
        let mut next = Duration::ZERO;
        while now < Duration::from_secs(1) {
            while next <= now {
                pace.count_frame(Timestamp::from_seconds(9).after(next));
                next += Duration::from_micros(every);
            }
            if has_alarms && wake_ups == 1 {
                pace.hurry();
            }
            let pause = pace.next_pause();
            longest = longest.max(pause.unwrap_or_default());
            now = pause.map_or(next, |pause| now + pause);
            wake_ups += 1;
        }
        (wake_ups, longest)
    }

    #[test]
    fn few_frames_never_wait_and_many_share_their_wake_ups() {
        assert_eq!(wake_ups(250, false), (4_000, Duration::ZERO));
        for every in [2, 50, 125] {
            let (wake_ups, longest) = wake_ups(every, true);
            assert!(
                wake_ups < 1_100 && longest == LONG_PAUSE,
                "{every}: {wake_ups}, {longest:?}"
            );
        }
    }

    #[test]
    fn a_calm_load_is_read_in_batches_that_fit_the_buffer() {
        let longest = [125, 50, 10, 2].map(|every| wake_ups(every, false).1.as_micros());
        assert!(
            matches!(longest, [2_000, 2_000, 2_000, 1_000]),
            "{longest:?}"
        );
        assert!(wake_ups(50, false).0 < 650);
    }

    #[test]
    fn a_pause_without_a_frame_ends_the_load() {
        let mut pace = Pace::default();
        for _ in 0..BUSY_FRAMES {
            pace.count_frame(Timestamp::from_seconds(9));
        }
        assert_eq!(
            [pace.next_pause(), pace.next_pause()],
            [Some(SHORT_PAUSE), None]
        );
    }
}
