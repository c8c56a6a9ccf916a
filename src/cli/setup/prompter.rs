//! Gets each answer from its option, from the user, or from its default.

use std::io::{self, BufRead, IsTerminal, Read};
use std::time::Duration;

use anyhow::Context;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{QueueSelector, tcflush};

use super::arguments::SetupOptions;
use crate::Failure;
use crate::print::escape_for_terminal;

/// The number of wrong answers to one question after which a script is taken to be broken.
pub(super) const MAX_TRIES: usize = 10;
/// The maximum size of an answer in bytes: enough for the longest list of networks.
const MAX_ANSWER_BYTES: u64 = 16_384;
pub(super) const INPUT_ENDED: &str =
    "the input ended before the last question; setup is not finished";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Prompter {
    /// The user answers the questions for which no option was given.
    Terminal,
    /// A script for release 0.1.0 answers that release's questions, in their order.
    Piped,
    /// Nothing is asked.
    Silent,
}

/// The name of a question's option, and its value.
pub(super) type Flag<'a> = (&'a str, &'a Option<String>);

impl Prompter {
    pub(super) fn for_options(options: &SetupOptions) -> Self {
        if io::stdin().is_terminal() && !options.no_questions {
            Self::Terminal
        } else if *options == SetupOptions::default() {
            Self::Piped
        } else {
            Self::Silent
        }
    }

    /// Whether the question with this option is asked.
    pub(super) fn asks(self, option: &Option<String>) -> bool {
        self != Self::Silent && option.is_none()
    }

    pub(super) fn answer<T>(
        self,
        flag: Flag<'_>,
        question: &str,
        default_answer: &str,
        read: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, Failure> {
        let (name, value) = flag;
        if self.asks(value) {
            return ask(question, default_answer, read);
        }
        read(value.as_deref().unwrap_or(default_answer).trim())
            .map_err(|reason| invalid_option(name, &reason))
    }
}

pub(super) fn invalid_option(option: &str, reason: &str) -> Failure {
    Failure::Usage(format!("{option}: {}", escape_for_terminal(reason)))
}

/// Asks until `read` accepts the answer. An empty answer stands for `default_answer`.
pub(super) fn ask<T>(
    question: &str,
    default_answer: &str,
    read: impl Fn(&str) -> Result<T, String>,
) -> Result<T, Failure> {
    let hint = if default_answer.is_empty() {
        String::new()
    } else {
        format!(" [{default_answer}]")
    };
    for _ in 0..MAX_TRIES {
        eprint!("{question}{hint}: ");
        let line = read_line()?;
        match read(
            Some(line.trim())
                .filter(|answer| !answer.is_empty())
                .unwrap_or(default_answer),
        ) {
            Ok(answer) => return Ok(answer),
            Err(reason) => eprintln!("{}", escape_for_terminal(&reason)),
        }
    }
    Err(too_many_wrong_answers())
}

/// Whether the user confirms in time. Input that was typed ahead is discarded, since it proves
/// nothing.
pub(super) fn is_confirmed(question: &str, timeout: Duration) -> bool {
    let stdin = io::stdin();
    let _ = tcflush(&stdin, QueueSelector::IFlush);
    eprint!("{question} [yes]: ");
    let time = Timespec::try_from(timeout).unwrap_or_default();
    if poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&time)) != Ok(1) {
        eprintln!();
        return false;
    }
    read_line()
        .is_ok_and(|line| ["", "y", "yes"].contains(&line.trim().to_ascii_lowercase().as_str()))
}

fn read_line() -> Result<String, Failure> {
    let mut line = Vec::new();
    let length = io::stdin()
        .lock()
        .take(MAX_ANSWER_BYTES)
        .read_until(b'\n', &mut line)
        .context("read the answer")?;
    if length == 0 || !io::stdin().is_terminal() {
        eprintln!();
    }
    if length == 0 {
        return Err(Failure::Usage(INPUT_ENDED.to_owned()));
    }
    Ok(String::from_utf8_lossy(&line).into_owned())
}

pub(super) fn too_many_wrong_answers() -> Failure {
    Failure::Usage(format!(
        "{MAX_TRIES} wrong answers to one question; setup is not finished"
    ))
}
