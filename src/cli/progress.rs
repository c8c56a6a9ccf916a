//! The progress of long work, on standard error: a bar with rate and time left on a terminal, and
//! a plain line now and then elsewhere.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell, and measures by its own clock")]

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use api_types::compute::seconds_in_words;
use engine_protocol::bytes_in_words;

/// The time between two drawings of the bar, and before the first.
const BAR_EVERY: Duration = Duration::from_millis(200);
/// The time between two plain lines, and before the first. Shorter work prints none.
const LINE_EVERY: Duration = Duration::from_secs(10);
const BAR_COLUMNS: u64 = 16;
/// The width of a terminal that does not know its own.
const USUAL_COLUMNS: usize = 110;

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

/// Shows one piece of work after the other. Its line on a terminal goes when it is dropped.
pub struct Progress {
    unit: Unit,
    is_terminal: bool,
    /// When the current piece was first seen, and how much was done then.
    first: Option<(Instant, u64)>,
    last_done: u64,
    shown_at: Instant,
    is_drawn: bool,
}

impl Progress {
    pub fn new(unit: Unit) -> Self {
        let is_terminal = io::stderr().is_terminal();
        Self { unit, is_terminal, first: None, last_done: 0, shown_at: Instant::now(), is_drawn: false }
    }

    /// Shows the progress, unless it was shown a moment ago. `what` must be safe to print.
    pub fn show(&mut self, what: &str, extent: Extent) {
        let now = Instant::now();
        if extent.done < std::mem::replace(&mut self.last_done, extent.done) {
            self.restart();
        }
        let (since, before) = *self.first.get_or_insert((now, extent.done));
        if now - self.shown_at < if self.is_terminal { BAR_EVERY } else { LINE_EVERY } {
            return;
        }
        self.shown_at = now;
        let figures = extent.in_words(self.unit, extent.done.saturating_sub(before), now - since);
        if self.is_terminal {
            self.is_drawn = true;
            show_status_line(&fitted(what, &extent.bar(), &figures, columns()));
        } else {
            let _ = writeln!(io::stderr(), "{what}: {figures}");
        }
    }

    /// Measures the rate from the next call of [`Self::show`] on.
    pub fn restart(&mut self) {
        self.first = None;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_drawn {
            clear_status_line();
        }
    }
}

impl Extent {
    /// A total may be an estimate, and counts only until it is passed.
    fn total(self) -> Option<u64> {
        self.total.filter(|total| self.done <= *total && 0 < *total)
    }

    fn bar(self) -> String {
        let Some(total) = self.total() else { return String::new() };
        let full = u128::from(self.done) * u128::from(BAR_COLUMNS) / u128::from(total);
        let cells = (0..BAR_COLUMNS).map(|column| if u128::from(column) < full { '#' } else { '-' });
        format!("[{}] ", String::from_iter(cells))
    }

    /// The amount, the rate and the time left, if `gained` was done within `elapsed`.
    fn in_words(self, unit: Unit, gained: u64, elapsed: Duration) -> String {
        let (amount, noun): (fn(u64) -> String, _) = match unit {
            Unit::Bytes => (bytes_in_words, ""),
            Unit::Entries => (|count| count.to_string(), " entries"),
        };
        let of = self.total().map(|total| format!(" of {}", amount(total))).unwrap_or_default();
        let mut words = format!("{}{of}{noun}", amount(self.done));
        if 0 < gained && !elapsed.is_zero() {
            let rate = gained as f64 / elapsed.as_secs_f64();
            words.push_str(&format!(", {}/s", amount(rate as u64)));
            let left = self.total().map(|total| ((total - self.done) as f64 / rate).ceil() as u64);
            words.extend(left.map(|seconds| format!(", {} left", seconds_in_words(seconds))));
        }
        words
    }
}

/// The line of a terminal. Where it is narrow, the figures stay and the name of the work is cut.
fn fitted(what: &str, bar: &str, figures: &str, columns: usize) -> String {
    let room = columns.saturating_sub(bar.len() + figures.len() + 1);
    format!("{what:.room$} {bar}{figures}")
}

/// The columns that a line may fill without wrapping.
fn columns() -> usize {
    let size = rustix::termios::tcgetwinsize(io::stderr()).ok();
    size.and_then(|size| usize::from(size.ws_col).checked_sub(1)).unwrap_or(USUAL_COLUMNS)
}

/// Replaces the last line of a terminal.
pub fn show_status_line(line: &str) {
    if io::stderr().is_terminal() {
        let _ = io::stderr().write_all(format!("\r\x1b[K{line:.*}", columns()).as_bytes());
    }
}

pub fn clear_status_line() {
    show_status_line("");
}

/// A writer that shows how much has passed through it.
pub struct Counted<W> {
    inner: W,
    what: &'static str,
    extent: Extent,
    progress: Progress,
}

impl<W> Counted<W> {
    pub fn new(inner: W, what: &'static str, total: Option<u64>) -> Self {
        Self { inner, what, extent: Extent { done: 0, total }, progress: Progress::new(Unit::Bytes) }
    }

    pub fn bytes(&self) -> u64 {
        self.extent.done
    }
}

impl<W: Write> Write for Counted<W> {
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
        let quarter = Extent { done: 1 << 30, total: Some(4 << 30) };
        let figures = quarter.in_words(Unit::Bytes, 512 << 20, Duration::from_secs(16));
        assert_eq!(figures, "1 GiB of 4 GiB, 32 MiB/s, 1 min 36 s left");
        assert_eq!(
            fitted("copy", &quarter.bar(), &figures, 80),
            format!("copy [####------------] {figures}")
        );
        let narrow = fitted("a long name of the work", &quarter.bar(), &figures, 67);
        assert_eq!(narrow, format!("a long [####------------] {figures}"));
    }

    #[test]
    fn what_is_unknown_is_left_out() {
        let second = Duration::from_secs(1);
        for total in [None, Some(0), Some(9)] {
            let extent = Extent { done: 10, total };
            assert_eq!(extent.bar() + &extent.in_words(Unit::Entries, 5, second), "10 entries, 5/s");
        }
        let stalled = Extent { done: 10, total: Some(20) };
        assert_eq!(stalled.in_words(Unit::Entries, 0, second), "10 of 20 entries");
    }
}
