//! Decides how a capture waits. A wake-up costs several times more than reading a frame, so under
//! load the capture does not wake for each frame, but reads many after a pause.

use std::time::Duration;

use log_format::time::Timestamp;

/// Frames are counted for this long.
const WINDOW: Duration = Duration::from_millis(1);
/// Frames in one window from which on there is load: more than one registration with its challenge.
const BUSY: u32 = 6;
/// The pause at the start of a load.
const SHORT_PAUSE: Duration = Duration::from_micros(500);
/// The pause in a lasting one: it delays a block by half a millisecond on average.
const LONG_PAUSE: Duration = Duration::from_millis(1);
/// Pauses in a row after which a load is lasting.
const LASTING: u32 = 100;

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// When the current window began.
    since: Timestamp,
    frames: u32,
    /// Frames of the window before, if that has just ended.
    before: u32,
    /// Whether a frame came since the last wait.
    has_news: bool,
    pauses: u32,
}

impl Pace {
    /// Counts a frame.
    #[inline]
    pub(super) fn note(&mut self, at: Timestamp) {
        // The clock of the frames may be set back.
        let passed = at.since(self.since).max(self.since.since(at));
        if WINDOW <= passed {
            self.before = if passed < 2 * WINDOW { self.frames } else { 0 };
            (self.since, self.frames) = (at, 0);
        }
        self.frames = self.frames.saturating_add(1);
        self.has_news = true;
    }

    /// How long to pause now that all frames are read; `None`: wake for the next frame.
    pub(super) fn pause(&mut self) -> Option<Duration> {
        let is_busy = std::mem::take(&mut self.has_news) && BUSY <= self.frames.max(self.before);
        self.pauses = if is_busy { self.pauses.saturating_add(1) } else { 0 };
        is_busy.then_some(if self.pauses <= LASTING { SHORT_PAUSE } else { LONG_PAUSE })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Wake-ups in a second with a frame each so many microseconds, and the longest pause.
    fn wake_ups(every: u64) -> (u32, Duration) {
        let (mut pace, mut wake_ups, mut longest) = (Pace::default(), 0, Duration::ZERO);
        let (mut now, mut next) = (Duration::ZERO, Duration::ZERO);
        while now < Duration::from_secs(1) {
            while next <= now {
                pace.note(Timestamp::from_seconds(9).after(next));
                next += Duration::from_micros(every);
            }
            let pause = pace.pause();
            longest = longest.max(pause.unwrap_or_default());
            now = pause.map_or(next, |pause| now + pause);
            wake_ups += 1;
        }
        (wake_ups, longest)
    }

    #[test]
    fn few_frames_never_wait_and_many_share_their_wake_ups() {
        assert_eq!(wake_ups(250), (4_000, Duration::ZERO));
        for every in [2, 50, 125] {
            let (wake_ups, longest) = wake_ups(every);
            assert!(wake_ups < 1_100 && longest == LONG_PAUSE, "{every}: {wake_ups}, {longest:?}");
        }
    }

    #[test]
    fn a_pause_without_a_frame_ends_the_load() {
        let mut pace = Pace::default();
        (0..BUSY).for_each(|_| pace.note(Timestamp::from_seconds(9)));
        assert_eq!([pace.pause(), pace.pause()], [Some(SHORT_PAUSE), None]);
    }
}
