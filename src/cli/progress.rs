//! The progress of long work, on standard error: a bar with rate and time left on a terminal, and
//! a plain line now and then elsewhere.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell, and measures by its own clock"
)]

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use api_types::compute::format_seconds;
use engine_protocol::format_bytes;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};

/// The time between two drawings of the bar, and before the first.
const BAR_INTERVAL: Duration = Duration::from_millis(200);
/// The time between two plain lines, and before the first. Shorter work prints none.
const LINE_INTERVAL: Duration = Duration::from_secs(10);
/// The bar's template. On a narrow terminal the numbers stay, and the name of the work is cut.
const WITH_TOTAL: &str = "{wide_msg} [{bar:16}] {prefix}";
const WITHOUT_TOTAL: &str = "{wide_msg} {prefix}";
/// The width of a terminal that does not know its own.
const DEFAULT_COLUMNS: usize = 110;

#[derive(Clone, Copy)]
pub enum Unit {
    Bytes,
    Entries,
}

/// How much of a piece of work is done.
#[derive(Clone, Copy)]
pub struct Extent {
    pub done: u64,
    pub total: Option<u64>,
}

/// Shows the progress of one step after another. Dropping it clears its line on the terminal.
pub struct Progress {
    unit: Unit,
    has_terminal: bool,
    /// The bar of the current piece of work. Without a terminal it only measures.
    bar: Option<ProgressBar>,
    shown_at: Instant,
}

impl Progress {
    pub fn new(unit: Unit) -> Self {
        let has_terminal = !ProgressDrawTarget::stderr().is_hidden();
        Self {
            unit,
            has_terminal,
            bar: None,
            shown_at: Instant::now(),
        }
    }

    /// Shows the progress, unless it was shown a moment ago. `what` must be safe to print.
    pub fn show(&mut self, what: &str, extent: Extent) {
        self.bar.take_if(|bar| extent.done < bar.position());
        let bar = self.bar.get_or_insert_with(|| hidden_bar(extent.done));
        if self.shown_at.elapsed()
            < if self.has_terminal {
                BAR_INTERVAL
            } else {
                LINE_INTERVAL
            }
        {
            return;
        }
        self.shown_at = Instant::now();
        bar.update(|state| {
            state.set_pos(extent.done);
            state.set_len(extent.total().unwrap_or_default());
        });
        let numbers = extent.describe(self.unit, bar.per_sec() as u64, bar.eta());
        if !self.has_terminal {
            let _ = writeln!(io::stderr(), "{what}: {numbers}");
            return;
        }
        if let Ok(style) =
            ProgressStyle::with_template(extent.total().map_or(WITHOUT_TOTAL, |_| WITH_TOTAL))
        {
            bar.set_style(style.progress_chars("#-"));
        }
        bar.set_message(what.to_owned());
        bar.set_prefix(numbers);
        if bar.is_hidden() {
            bar.set_draw_target(ProgressDrawTarget::stderr());
            bar.tick();
        }
    }

    /// Measures the rate from the next call of [`Self::show`] on.
    pub fn restart(&mut self) {
        self.bar = None;
    }
}

/// Creates a hidden bar that starts at `done`, so that its rate leaves out earlier work.
fn hidden_bar(done: u64) -> ProgressBar {
    let bar = ProgressBar::hidden().with_finish(ProgressFinish::AndClear);
    bar.update(|state| state.set_pos(done));
    bar.reset_eta();
    bar
}

impl Extent {
    /// The total, unless it is already exceeded, which can happen since it may be an estimate.
    fn total(self) -> Option<u64> {
        self.total.filter(|total| self.done <= *total && *total > 0)
    }

    /// Describes the amount done and, if the work is advancing, the rate and the time left.
    fn describe(self, unit: Unit, per_second: u64, time_left: Duration) -> String {
        let (amount, noun): (fn(u64) -> String, _) = match unit {
            Unit::Bytes => (format_bytes, ""),
            Unit::Entries => (|count| count.to_string(), " entries"),
        };
        let total_suffix = self
            .total()
            .map(|total| format!(" of {}", amount(total)))
            .unwrap_or_default();
        let mut text = format!("{}{total_suffix}{noun}", amount(self.done));
        if per_second > 0 {
            text.push_str(&format!(", {}/s", amount(per_second)));
            text.extend(
                self.total()
                    .map(|_| format!(", {} left", format_seconds(time_left.as_secs()))),
            );
        }
        text
    }
}

/// The columns that a line may fill without wrapping.
fn terminal_width() -> usize {
    let size = rustix::termios::tcgetwinsize(io::stderr()).ok();
    size.and_then(|size| usize::from(size.ws_col).checked_sub(1))
        .unwrap_or(DEFAULT_COLUMNS)
}

/// Replaces the last line of a terminal.
pub fn show_status_line(line: &str) {
    if io::stderr().is_terminal() {
        let _ = io::stderr().write_all(format!("\r\x1b[K{line:.*}", terminal_width()).as_bytes());
    }
}

pub fn clear_status_line() {
    show_status_line("");
}

/// A writer that shows how much has passed through it.
pub struct ProgressWriter<W> {
    inner: W,
    what: &'static str,
    extent: Extent,
    progress: Progress,
}

impl<W> ProgressWriter<W> {
    pub fn new(inner: W, what: &'static str, total: Option<u64>) -> Self {
        Self {
            inner,
            what,
            extent: Extent { done: 0, total },
            progress: Progress::new(Unit::Bytes),
        }
    }

    pub fn bytes_written(&self) -> u64 {
        self.extent.done
    }
}

impl<W: Write> Write for ProgressWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.extent.done += written as u64;
        self.progress.show(self.what, self.extent);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_has_the_rate_and_the_time_left() {
        let quarter = Extent {
            done: 1 << 30,
            total: Some(4 << 30),
        };
        let numbers = quarter.describe(Unit::Bytes, 32 << 20, Duration::from_secs(96));
        assert_eq!(numbers, "1 GiB of 4 GiB, 32 MiB/s, 1 min 36 s left");
        assert!(
            [WITH_TOTAL, WITHOUT_TOTAL]
                .into_iter()
                .all(|line| ProgressStyle::with_template(line).is_ok())
        );
    }

    #[test]
    fn what_is_unknown_is_left_out() {
        for total in [None, Some(0), Some(9)] {
            assert_eq!(
                Extent { done: 10, total }.describe(Unit::Entries, 5, Duration::ZERO),
                "10 entries, 5/s"
            );
        }
        let stalled = Extent {
            done: 10,
            total: Some(20),
        };
        assert_eq!(
            stalled.describe(Unit::Entries, 0, Duration::ZERO),
            "10 of 20 entries"
        );
    }
}
