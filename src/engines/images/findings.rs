//! Collects the changes that an archive's entries needed to fit a container, and the causes for
//! refusing the archive.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use log_format::event::Problem;

use crate::problem::{invalid, quoted};

/// The maximum number of listed changes, and the maximum length of each one's path in characters.
const MAX_CHANGES: usize = 1_000;
const MAX_PATH_CHARACTERS: usize = 140;
/// The maximum number of causes of a refusal, and of entries that are named for each.
const MAX_CAUSES: usize = 8;
const MAX_NAMED_ENTRIES: usize = 3;

#[derive(Default)]
pub(super) struct Findings {
    /// The changes, keyed by path and description. The value is true if entries below the path were
    /// changed in the same way.
    changes: BTreeMap<(PathBuf, String), bool>,
    unlisted_changes: u64,
    causes: BTreeMap<String, Entries>,
}

#[derive(Default)]
struct Entries {
    first: Vec<PathBuf>,
    count: usize,
}

impl Findings {
    /// Records a change. A folder stands for all entries in it that were changed in the same way.
    pub(super) fn record_change(&mut self, path: &Path, change: String) {
        let path: PathBuf = Path::new("/").join(path).components().collect();
        let mut key = (PathBuf::new(), change);
        for folder in path.ancestors().skip(1) {
            folder.clone_into(&mut key.0);
            if let Some(includes_contents) = self.changes.get_mut(&key) {
                *includes_contents = true;
                return;
            }
        }
        if self.changes.len() < MAX_CHANGES {
            self.changes.entry((path, key.1)).or_default();
        } else {
            self.unlisted_changes += 1;
        }
    }

    pub(super) fn record_refusal(&mut self, path: &Path, cause: String) {
        if self.causes.len() == MAX_CAUSES && !self.causes.contains_key(&cause) {
            return;
        }
        let entries = self.causes.entry(cause).or_default();
        entries.count += 1;
        if entries.first.len() < MAX_NAMED_ENTRIES {
            entries.first.push(path.to_owned());
        }
    }

    /// Passes `outcome` through, unless it is an error or an entry was refused. The error then
    /// names all causes.
    pub(super) fn combine_with_refusals<T>(
        &self,
        outcome: Result<T, Problem>,
    ) -> Result<T, Problem> {
        if self.causes.is_empty() {
            return outcome;
        }
        let outcome = outcome.err();
        let sentence = |max_paths| {
            let refusals = self
                .causes
                .iter()
                .map(|(cause, entries)| entries.refusal(cause, max_paths));
            Vec::from_iter(
                outcome
                    .iter()
                    .map(|problem| problem.detail.clone())
                    .chain(refusals),
            )
            .join("; ")
        };
        let full_sentence = sentence(MAX_NAMED_ENTRIES);
        let detail = if full_sentence.chars().count() <= Problem::MAX_DETAIL {
            full_sentence
        } else {
            sentence(1)
        };
        Err(outcome.as_ref().map_or_else(
            || invalid(&detail),
            |problem| Problem::new(problem.code, &detail),
        ))
    }

    /// One line for each change.
    pub(super) fn change_lines(&self) -> Vec<String> {
        let line = |((path, change), includes_contents): (&(PathBuf, String), &bool)| {
            let path: String = path
                .to_string_lossy()
                .chars()
                .take(MAX_PATH_CHARACTERS)
                .collect();
            let suffix = if *includes_contents {
                " and files in it"
            } else {
                ""
            };
            format!("{path}{suffix}: {change}").replace(char::is_control, " ")
        };
        let unlisted = self.unlisted_changes;
        let rest =
            (unlisted != 0).then(|| format!("{unlisted} further files were changed in such ways"));
        self.changes.iter().map(line).chain(rest).collect()
    }
}

impl Entries {
    fn refusal(&self, cause: &str, max_paths: usize) -> String {
        let paths = Vec::from_iter(
            self.first
                .iter()
                .take(max_paths)
                .map(|path| quoted(path.display())),
        );
        let more = match self.count - paths.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        format!(
            "cannot unpack {}{more} of the image: {cause}",
            paths.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_stands_for_the_entries_with_its_change_and_the_list_has_a_bound() {
        let mut findings = Findings::default();
        for (path, change) in [
            ("./home/a", "one"),
            ("home/a/x/y", "one"),
            ("home/a/z", "two"),
            ("home/ab", "one"),
        ] {
            findings.record_change(Path::new(path), change.to_owned());
        }
        assert_eq!(
            findings.change_lines(),
            [
                "/home/a and files in it: one",
                "/home/a/z: two",
                "/home/ab: one"
            ]
        );
        for number in 0..MAX_CHANGES {
            findings.record_change(Path::new("x"), number.to_string());
        }
        assert_eq!(
            findings.change_lines().last().unwrap(),
            "3 further files were changed in such ways"
        );
    }

    #[test]
    fn a_refusal_names_every_cause() {
        let mut findings = Findings::default();
        assert_eq!(findings.combine_with_refusals(Ok(7)), Ok(7));
        for path in ["a", "b", "c", "d"].iter() {
            findings.record_refusal(Path::new(path), "one".to_owned());
        }
        findings.record_refusal(Path::new("e"), "two".to_owned());
        assert_eq!(
            findings
                .combine_with_refusals::<()>(Err(invalid("no init")))
                .unwrap_err()
                .detail,
            "no init; cannot unpack 'a', 'b', 'c' and 1 more of the image: one; cannot unpack 'e' of the image: two"
        );
    }
}
