//! One direction of a leg over time: what SDP expects, what flows and where, and what RTCP says.
//! Its size is the same for a call of any length.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use api_types::compute::AudioState as State;
use log_format::time::Timestamp;

use crate::rating::{CodecGrade, Degradation, STRETCH, Tally};
use crate::rtcp::Report;
use crate::stream::StreamDelta;

/// A span of time and what was measured in it.
type Spanned<T> = (Span, T);

/// The maximum number of stretches. Beyond that, the shortest harmless ones join their neighbours.
const MAX_STRETCHES: usize = 24;
/// The maximum numbers of readings and of reports that are kept for the last ten seconds.
const MAX_RECENT: usize = 12;
/// The number of readings that are not rated after a hold or a new source, since sequence numbers
/// may jump.
const SETTLING_READINGS: u8 = 2;
/// A reading or a report adds to a bad stretch from this percentage on.
const IMPAIRED_PERCENT: f64 = 1.0;
/// The audio in a usual packet. It is used to estimate when a run of lost packets began.
const PACKET_DURATION: Duration = Duration::from_millis(20);
/// The minimum number of packets for a report, or a MOS, to be meaningful.
pub(crate) const MIN_PACKETS: u64 = 50;
/// A reading of speech has at least this many packets. Opus sends fewer during a silence.
const SPEECH_PACKETS: u64 = 5;
/// Missing audio is a fault after this long if the direction has never worked, and otherwise after
/// a whole stretch.
const MIN_FAULT_IF_NEVER_HEARD: Duration = Duration::from_millis(4_500);

/// The start and the end of a period.
pub(crate) type Span = (Timestamp, Timestamp);

#[derive(Debug, Clone)]
pub(crate) struct Stretch {
    pub(crate) span: Span,
    pub(crate) state: State,
    /// The peer's end, if there were packets.
    pub(crate) peer: Option<SocketAddr>,
}

impl Stretch {
    fn length(&self) -> Duration {
        self.span.1.since(self.span.0)
    }

    /// Whether conversation was possible, even if with poor quality.
    const fn is_usable(&self) -> bool {
        matches!(
            self.state,
            State::Good | State::Bad | State::Quiet | State::Paused
        )
    }
}

/// The worst ten seconds so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Worst {
    pub(crate) degradation: Degradation,
    pub(crate) span: Span,
    /// For outbound audio: the leg whose inbound audio was worst in that time, and its degradation.
    pub(crate) source: Option<(usize, Degradation)>,
}

/// The counts of the current reading.
#[derive(Default)]
struct CurrentReading {
    tally: Tally,
    /// The sum of the marks of its streams.
    streams: u32,
    has_returned: bool,
    report: Option<Report>,
}

/// What else is known about a direction at the end of a reading.
pub(crate) struct ReadingContext {
    pub(crate) span: Span,
    /// The state that missing packets indicate; `None` before the call is answered.
    pub(crate) silence: Option<State>,
    /// Whether packets go to another address than the peer's.
    pub(crate) is_misdirected: bool,
    pub(crate) source: Option<(usize, Degradation)>,
}

#[derive(Default)]
pub(crate) struct Timeline {
    pub(crate) stretches: Vec<Stretch>,
    pub(crate) packets: u64,
    pub(crate) grade: CodecGrade,
    /// The peer's end of the last packets.
    pub(crate) peer: Option<SocketAddr>,
    /// The worst stretch by what was counted, and by what the peer reports.
    pub(crate) worst: Worst,
    pub(crate) worst_reported: Worst,
    /// Whether the last reading has had packets, and whether the last packet was comfort noise.
    pub(crate) has_flowed: bool,
    pub(crate) is_in_silence: bool,
    /// Whether the last reading had speech to pass on.
    pub(crate) has_speech: bool,
    /// Whether the peer's last report has shown that audio reaches it.
    pub(crate) is_heard: bool,
    current: CurrentReading,
    recent: VecDeque<(Span, Tally)>,
    /// The peer's recent reports, each with its loss and jitter.
    reports: VecDeque<(Span, (f64, f64))>,
    /// The time of the last report, and the packets until then.
    reported: Option<(Timestamp, u64)>,
    /// Whether the next report may count a jump of the sequence as loss.
    has_jumped: bool,
    /// The streams of the last reading with packets, and its end.
    last_flow: (u32, Timestamp),
    unrated_readings_left: u8,
}

impl Timeline {
    /// Notes that the audio may change its source.
    pub(crate) const fn pause_rating(&mut self) {
        if self.packets != 0 {
            self.unrated_readings_left = SETTLING_READINGS;
            self.has_jumped = true;
        }
    }

    /// Adds the counts of one stream. Returns them corrected: a stream that returns after a hold,
    /// or after another stream, has lost nothing meanwhile.
    pub(crate) fn count(
        &mut self,
        mark: u32,
        peer: SocketAddr,
        StreamDelta {
            tally,
            has_returned,
        }: StreamDelta,
    ) -> Tally {
        let is_excused =
            has_returned && (self.unrated_readings_left != 0 || self.last_flow.0 != mark);
        if self.current.tally.packets < tally.packets {
            self.peer = Some(peer);
        }
        self.current.tally = self.current.tally.plus(tally);
        self.current.streams = self.current.streams.wrapping_add(mark);
        self.current.has_returned |= has_returned;
        let without_loss = Tally {
            expected: tally.expected - tally.lost(),
            bursts: 0,
            ..tally
        };
        if is_excused { without_loss } else { tally }
    }

    pub(crate) const fn is_flowing(&self) -> bool {
        self.current.tally.packets != 0
    }

    pub(crate) const fn set_report(&mut self, report: Report) {
        self.current.report = Some(report);
    }

    /// Records that the current silence is intentional.
    pub(crate) fn excuse_silence(&mut self) {
        self.change_last_state(&State::Missing, State::Quiet);
    }

    fn change_last_state(&mut self, old_state: &State, state: State) {
        if let Some(last) = self.stretches.pop_if(|last| last.state == *old_state) {
            self.push(Stretch { state, ..last });
        }
    }

    /// Ends a reading. For inbound audio, a peer may stop and go on with its next sequence number,
    /// as in a mute.
    pub(crate) fn end_reading(&mut self, context: ReadingContext, is_inbound: bool) {
        let current = std::mem::take(&mut self.current);
        let span = context.span;
        self.has_flowed = current.tally.packets != 0;
        self.has_speech = current.tally.packets >= SPEECH_PACKETS && !self.is_in_silence;
        if span.1 <= span.0 {
            return;
        }
        if self.has_flowed {
            self.record_flow(&current, &context, is_inbound);
        } else if let Some(state) = context.silence {
            let state = if self.is_in_silence && state == State::Missing {
                State::Quiet
            } else {
                state
            };
            self.push(Stretch {
                span,
                state,
                peer: None,
            });
        }
        if let Some(report) = current.report {
            self.apply_report(report, span.1);
        }
    }

    fn record_flow(
        &mut self,
        current: &CurrentReading,
        context: &ReadingContext,
        is_inbound: bool,
    ) {
        let tally = current.tally;
        let (from, until) = context.span;
        let (streams, last_flow) = std::mem::replace(&mut self.last_flow, (current.streams, until));
        if streams != current.streams {
            self.pause_rating();
        }
        let is_rated = self.unrated_readings_left == 0;
        self.packets += tally.packets;
        self.unrated_readings_left = self.unrated_readings_left.saturating_sub(1);
        // The sequence numbers tell whether the gap was a pause or a loss.
        if current.has_returned && is_inbound && (is_rated || tally.lost() == 0) {
            self.excuse_silence();
        }
        let state = if context.is_misdirected {
            State::Misdirected
        } else {
            State::Good
        };
        self.push(Stretch {
            span: context.span,
            state,
            peer: self.peer,
        });
        if !is_rated {
            return;
        }
        let gap = PACKET_DURATION * u32::try_from(tally.lost()).unwrap_or(u32::MAX);
        let from = if current.has_returned {
            from.before(gap).max(last_flow.min(from))
        } else {
            from
        };
        push_recent(&mut self.recent, ((from, until), tally));
        let degradation = self.degradation();
        let is_impaired =
            |tally: &Tally| tally.degradation().effective_loss_percent() >= IMPAIRED_PERCENT;
        let first = self.recent.iter().find(|(_, tally)| is_impaired(tally));
        let span = (first.map_or(from, |(span, _)| span.0), until);
        if self.grade.impairment(self.worst.degradation) < self.grade.impairment(degradation) {
            self.worst = Worst {
                degradation,
                span,
                source: context.source,
            };
        }
        if is_impaired(&tally) && self.grade.is_bad(degradation, 0.0) {
            self.mark_span(span, State::Bad);
        }
    }

    /// The degradation of the last ten seconds with audio.
    pub(crate) fn degradation(&self) -> Degradation {
        let time = self
            .recent
            .iter()
            .map(|((from, until), _)| until.since(*from))
            .sum();
        self.recent
            .iter()
            .fold(Tally::default(), |sum, (_, tally)| sum.plus(*tally))
            .degradation_in(time)
    }

    fn apply_report(
        &mut self,
        Report {
            receives_audio,
            loss_and_jitter,
            ..
        }: Report,
        now: Timestamp,
    ) {
        let Some(receives_audio) = receives_audio else {
            return;
        };
        let last = self.reported.replace((now, self.packets));
        let has_jumped = std::mem::replace(&mut self.has_jumped, self.unrated_readings_left != 0);
        let (from, packets) =
            last.unwrap_or((self.stretches.first().map_or(now, |first| first.span.0), 0));
        self.is_heard = receives_audio;
        if receives_audio {
            self.change_last_state(&State::Misdirected, State::Good);
        }
        if has_jumped || self.packets < packets + MIN_PACKETS {
            return;
        }
        if !receives_audio && last.is_some() {
            self.mark_span((from, now), State::Unheard);
        }
        let Some(loss_and_jitter) = loss_and_jitter else {
            return;
        };
        push_recent(&mut self.reports, ((from, now), loss_and_jitter));
        let time: Duration = self
            .reports
            .iter()
            .map(|((from, until), _)| until.since(*from))
            .sum();
        let mean = |value: fn(&(f64, f64)) -> f64| {
            self.reports
                .iter()
                .map(|(_, report)| value(report))
                .sum::<f64>()
                / self.reports.len() as f64
        };
        let degradation_of = |(lost_percent, jitter_ms), weight| Degradation {
            lost_percent,
            jitter_ms,
            weight,
            ..Degradation::default()
        };
        let degradation = degradation_of(
            (mean(|entry| entry.0), mean(|entry| entry.1)),
            time.div_duration_f64(STRETCH).min(1.0),
        );
        let is_impaired = |loss_and_jitter| {
            degradation_of(loss_and_jitter, 1.0).effective_loss_percent() >= IMPAIRED_PERCENT
        };
        let first = self
            .reports
            .iter()
            .find(|(_, loss_and_jitter)| is_impaired(*loss_and_jitter));
        let span = (first.map_or(from, |(span, _)| span.0), now);
        if self.worst_reported.degradation.effective_loss_percent()
            < degradation.effective_loss_percent()
        {
            self.worst_reported = Worst {
                degradation,
                span,
                source: None,
            };
        }
        if is_impaired(loss_and_jitter) && self.grade.is_bad(degradation, 0.0) {
            self.mark_span(span, State::Bad);
        }
    }

    /// Gives `state` to the end of the timeline within `marked`. It goes back only over good and
    /// quiet stretches.
    fn mark_span(&mut self, marked: Span, state: State) {
        let (from, until) = marked;
        let mut begins = until;
        let may_overwrite = |stretch: &Stretch| matches!(stretch.state, State::Good | State::Quiet);
        while let Some(last) = self
            .stretches
            .pop_if(|last| from < last.span.1 && may_overwrite(last))
        {
            begins = last.span.0.max(from);
            if last.span.0 < from {
                self.stretches.push(Stretch {
                    span: (last.span.0, from),
                    ..last
                });
            }
        }
        if begins < until {
            self.push(Stretch {
                span: (begins, until),
                state,
                peer: self.peer,
            });
        }
    }

    fn push(&mut self, new: Stretch) {
        match self
            .stretches
            .last_mut()
            .filter(|last| last.state == new.state && last.peer == new.peer)
        {
            Some(last) => last.span.1 = new.span.1,
            None => self.stretches.push(new),
        }
        if self.stretches.len() > MAX_STRETCHES {
            self.drop_least_important();
        }
    }

    /// Removes the least important stretch. Unless it is a fault, a usable stretch before it takes
    /// over its time. The last two are kept, since they may still change.
    fn drop_least_important(&mut self) {
        let is_fault = |stretch: &Stretch| {
            stretch.state == State::Bad
                || (!stretch.is_usable() && stretch.length() >= MIN_FAULT_IF_NEVER_HEARD)
        };
        let settled = self.stretches.iter().take(MAX_STRETCHES - 1).enumerate();
        let Some((index, _)) =
            settled.min_by_key(|(_, stretch)| (is_fault(stretch), stretch.length()))
        else {
            return;
        };
        let removed = self.stretches.remove(index);
        let previous = index
            .checked_sub(1)
            .and_then(|index| self.stretches.get_mut(index));
        if let Some(previous) =
            previous.filter(|previous| previous.is_usable() && !is_fault(&removed))
        {
            previous.span.1 = removed.span.1;
        }
        self.stretches.dedup_by(|next, stretch| {
            let is_same = stretch.is_usable()
                && (&stretch.state, stretch.peer, stretch.span.1)
                    == (&next.state, next.peer, next.span.0);
            stretch.span.1 = if is_same { next.span.1 } else { stretch.span.1 };
            is_same
        });
    }

    /// The longest stretch in this state, if it is long enough to be a fault.
    pub(crate) fn longest_fault(&self, state: &State) -> Option<&Stretch> {
        let longest = self
            .stretches
            .iter()
            .filter(|stretch| stretch.state == *state)
            .max_by_key(|stretch| stretch.length())?;
        let min_length = if *state == State::Missing && self.packets != 0 {
            STRETCH
        } else {
            MIN_FAULT_IF_NEVER_HEARD
        };
        (min_length <= longest.length()).then_some(longest)
    }

    /// The whole bad time around the worst ten seconds.
    pub(crate) fn bad_span_around(&self, span: Span) -> Span {
        let (from, until) = span;
        let is_around = |stretch: &&Stretch| {
            stretch.state == State::Bad && stretch.span.0 < until && from < stretch.span.1
        };
        self.stretches
            .iter()
            .find(is_around)
            .map_or(span, |stretch| stretch.span)
    }

    /// The worse of the measured and the reported degradation.
    pub(crate) fn worst_degradation(&self) -> Degradation {
        let [counted, reported] = [self.worst.degradation, self.worst_reported.degradation];
        if self.grade.impairment(counted) < self.grade.impairment(reported) {
            reported
        } else {
            counted
        }
    }
}

/// Appends an entry, and drops the entries that are older than a stretch.
fn push_recent<T>(recent: &mut VecDeque<(Span, T)>, new: Spanned<T>) {
    let expired_count = recent
        .iter()
        .take_while(|((_, until), _)| new.0.1.since(*until) >= STRETCH)
        .count();
    recent.drain(..expired_count.max((recent.len() >= MAX_RECENT).into()));
    recent.push_back(new);
}
