//! A sequence as a text file, which is replayed without the generator.
//!
//! ```text
//! # A comment says what has failed.
//! power_off 7191089600892374487 rest
//!     h2 loses its power
//! ```
//!
//! A step is its kind, the seed of its own choices, and the half seconds until the next step. The
//! indented lines are its commands and faults. A replay compares them, so that a sequence cannot
//! become another one unnoticed.

use std::fmt;
use std::str::FromStr;

use super::{Step, Verdict};

const INDENT: &str = "    ";

/// Steps, and what each of them did when they were stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stored {
    /// Why the sequence is kept.
    pub comment: String,
    pub steps: Vec<Step>,
    /// Has the same form as [`Verdict::actions`].
    pub actions: Vec<Vec<String>>,
}

impl Stored {
    /// Describes the first step that behaved differently in a replay.
    pub fn deviation(&self, replay: &Verdict) -> Option<String> {
        let mut all = self
            .steps
            .iter()
            .zip(self.actions.iter().zip(&replay.actions));
        let (step, (stored, played)) = all.find(|(_, (stored, played))| stored != played)?;
        Some(format!(
            "the step '{step}' does {played:?}, and was stored with {stored:?}"
        ))
    }
}

impl fmt::Display for Stored {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.comment
            .lines()
            .try_for_each(|line| writeln!(out, "# {line}"))?;
        for (step, actions) in self.steps.iter().zip(&self.actions) {
            writeln!(out, "{step}")?;
            actions
                .iter()
                .try_for_each(|action| writeln!(out, "{INDENT}{action}"))?;
        }
        Ok(())
    }
}

impl FromStr for Stored {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut comments = Vec::new();
        let mut steps = Vec::new();
        let mut actions = Vec::<Vec<String>>::new();
        for (number, line) in (1..)
            .zip(text.lines())
            .filter(|(_, line)| !line.trim().is_empty())
        {
            if let Some(comment) = line.strip_prefix('#') {
                comments.push(comment.trim());
            } else if let (Some(action), Some(items)) =
                (line.strip_prefix(INDENT), actions.last_mut())
            {
                items.push(action.to_owned());
            } else {
                steps.push(
                    line.parse()
                        .map_err(|error| format!("line {number}: {error}"))?,
                );
                actions.push(Vec::new());
            }
        }
        if steps.is_empty() {
            return Err("the file has no step".to_owned());
        }
        Ok(Self {
            comment: comments.join("\n"),
            steps,
            actions,
        })
    }
}
