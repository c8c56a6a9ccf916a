//! The options and the output of commands that wait for a moment without a call.

use api_types::Time;
use api_types::compute::{PostWhenIdle, Task, TaskStep};
use clap::Args;
use projections::inventory::MAX_DEADLINE_SECONDS;

use super as tasks;
use crate::compute::format_time;
use crate::print::counted;
use crate::protection::address::seconds;

/// The note for a server whose wait for a gap between calls has reached its deadline.
pub(crate) const OVERDUE_NOTE: &str = "the deadline came first, so calls in progress were cut";

/// Whether a server stops only between calls.
#[derive(Args, Clone, Copy)]
pub struct WhenIdle {
    /// Stop the server only between calls, or at the deadline. `palisade tasks cancel` ends the
    /// wait
    #[arg(long)]
    pub(crate) when_idle: bool,
    /// With --when-idle: stop the server after this time even if it has calls, up to 24h [default:
    /// 30m]
    #[arg(long, value_name = "TIME", requires = "when_idle", value_parser = parse_deadline, allow_hyphen_values = true)]
    pub(crate) deadline: Option<u32>,
}

/// Whether a restart or a move waits for a gap between calls, as it does by default.
#[derive(Args, Clone, Copy)]
pub struct IdleArguments {
    /// Stop the server at once, and cut its calls
    #[arg(long, conflicts_with_all = ["when_idle", "deadline"])]
    now: bool,
    /// Stop the server only between calls, or at the deadline, which is the default.
    /// `palisade tasks cancel` ends the wait
    #[arg(long)]
    when_idle: bool,
    /// Stop the server after this time even if it has calls, up to 24h [default: 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_deadline, allow_hyphen_values = true)]
    deadline: Option<u32>,
}

impl IdleArguments {
    /// Builds the request, which always states the choice, since a host of version 0.3.0 has
    /// another default.
    pub(crate) const fn to_request(self) -> PostWhenIdle {
        PostWhenIdle {
            when_idle: Some(!self.now),
            deadline_seconds: self.deadline,
        }
    }
}

pub(crate) fn parse_deadline(text: &str) -> Result<u32, String> {
    let seconds = if matches!(text.trim(), "0" | "0s" | "0m") {
        0
    } else {
        seconds(text)?
    };
    let allowed = u32::try_from(seconds)
        .ok()
        .filter(|seconds| *seconds <= MAX_DEADLINE_SECONDS);
    allowed.ok_or_else(|| "it is more than a day; use a time up to 24h, such as 30m".to_owned())
}

/// Formats a server's number of calls, such as `2 calls of pbx1`.
pub(crate) fn format_calls(name: &str, calls: Option<u32>) -> String {
    match calls {
        Some(0) => format!("a quiet moment of {name}"),
        Some(calls) => format!("{} of {name}", counted(calls.into(), "call", "calls")),
        None => format!("an unknown number of calls of {name}"),
    }
}

/// Formats a wait with its deadline. The date is left out, since a deadline is less than a day
/// away.
pub(crate) fn format_wait(calls: &str, deadline: &Time) -> String {
    let time = format_time(deadline);
    format!(
        "waits for {calls}, until {} at the latest",
        time.split_once(' ').map_or("", |(_, time)| time)
    )
}

/// What a task waits for; `None` unless it waits for calls.
pub(super) fn format_task_wait(task: &Task) -> Option<String> {
    let wait = task.idle.as_ref()?;
    Some(format_wait(
        &format_calls(&tasks::server_name(task), wait.calls),
        &wait.deadline,
    ))
}

/// Says how a completed task's wait for calls has ended, if it had one.
pub(crate) fn print_outcome(task: &Task) {
    if task.overdue {
        println!("{OVERDUE_NOTE}");
    } else if task.steps.contains(&TaskStep::AwaitIdle) {
        println!("it stopped at a moment without a call");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_has_a_unit_and_is_a_day_at_most() {
        assert_eq!(
            ["0", "90s", "30m", "24h"].map(parse_deadline),
            [0, 90, 1_800, 86_400].map(Ok)
        );
        for (input, suggestion) in [
            ("30", "30m"),
            ("25h", "30m"),
            ("-1m", "15m"),
            ("soon", "15m"),
        ] {
            assert!(
                parse_deadline(input).unwrap_err().contains(suggestion),
                "{input}"
            );
        }
    }

    #[test]
    fn a_wait_names_its_calls_and_its_deadline() {
        let deadline = Time("2026-01-02T14:30:05.000000Z".to_owned());
        let text = format_wait(&format_calls("pbx1", Some(2)), &deadline);
        assert_eq!(
            text,
            "waits for 2 calls of pbx1, until 14:30:05 UTC at the latest"
        );
        assert_eq!(
            format_calls("pbx1", None),
            "an unknown number of calls of pbx1"
        );
    }
}
