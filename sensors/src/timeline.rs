//! The engine's clock, which follows the frames' clock and never goes back.

use std::time::Duration;

use log_format::time::Timestamp;

/// Frames from several queues or devices may arrive out of order by this much. A larger step back
/// means that the clock was changed.
const MAX_REORDERING: Duration = Duration::from_secs(1);

/// Converts the frames' times into increasing ones. When the clock is set back, the time stands
/// still for one frame and continues from there. So windows neither freeze for an hour nor lose
/// their counts.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Timeline {
    now: Timestamp,
    /// The latest time of the frames' clock since it was last set back.
    last_frame_time: Option<Timestamp>,
}

impl Timeline {
    /// The engine's time for a frame with this timestamp.
    #[inline]
    pub(crate) fn advance(&mut self, at: Timestamp) -> Timestamp {
        match self.last_frame_time {
            None => {
                self.now = at;
                self.last_frame_time = Some(at);
            }
            Some(last_frame_time) if at >= last_frame_time => {
                // In nanoseconds, since a `Duration` costs a division for each frame.
                self.now = Timestamp::from_nanos(
                    self.now
                        .nanos()
                        .saturating_add(at.nanos() - last_frame_time.nanos()),
                );
                self.last_frame_time = Some(at);
            }
            Some(last_frame_time) if last_frame_time.since(at) > MAX_REORDERING => {
                self.last_frame_time = Some(at)
            }
            Some(_) => {}
        }
        self.now
    }

    /// The engine's time at the last frame.
    pub(crate) const fn now(&self) -> Timestamp {
        self.now
    }

    /// Converts a time of the engine, at or after the last frame, to the frames' clock.
    pub(crate) fn frame_time(&self, now: Timestamp) -> Timestamp {
        self.last_frame_time.map_or(now, |last_frame_time| {
            last_frame_time.after(now.since(self.now))
        })
    }

    /// The engine's time between frames, when the frames' clock shows `at`.
    pub(crate) fn engine_time_at(&self, at: Timestamp) -> Timestamp {
        self.last_frame_time.map_or(at, |last_frame_time| {
            self.now.after(at.since(last_frame_time))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_only_grows_and_goes_on_after_the_clock_is_set_back() {
        let mut timeline = Timeline::default();
        let seconds = |timeline: &mut Timeline, at: u64| {
            timeline.advance(Timestamp::from_seconds(at)).nanos() / 1_000_000_000
        };
        for (shown, expected) in [
            (1000, 1000),
            (1010, 1010),
            (1009, 1010),
            (1011, 1011),
            (500, 1011),
            (505, 1016),
        ] {
            assert_eq!(seconds(&mut timeline, shown), expected, "at {shown}");
        }
    }

    #[test]
    fn reordered_frames_do_not_stretch_time() {
        let mut timeline = Timeline::default();
        for nanos in [10, 9, 11, 10, 12, 11] {
            timeline.advance(Timestamp::from_nanos(nanos));
        }
        assert_eq!(timeline.now, Timestamp::from_nanos(12));
    }
}
