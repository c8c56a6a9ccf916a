//! Lists the files that were changed or skipped during unpacking, because a container cannot have
//! them in their original form.

use std::collections::BTreeSet;
use std::path::Path;

use log_format::event::Problem;

use super::{Adaptation, ConfigFiles, Entry, MAX_CHANGE_CHARACTERS};
use crate::engine::IDS;
use crate::problem::IoContext;

const FILE: &str = "var/lib/palisade/set-aside/files.txt";
/// The maximum number of lines in the list, to which all passes of an import add.
const MAX_LINES: usize = 2_000;
/// How many of these lines are repeated in the list of all changes.
const SUMMARY_LINES: usize = 20;
/// The marker in the line of a file that was left out.
const LEFT_OUT: &str = "LEFT OUT";

/// The lines that [`write_adapted_file_list`] has written into this volume.
pub(crate) fn adapted_files(volume: &Path) -> Result<Vec<String>, Problem> {
    Ok(read_list(&ConfigFiles::open(volume)?))
}

/// Writes the list into the guest, with the missing files first.
pub(crate) fn write_adapted_file_list(volume: &Path, lines: Vec<String>) -> Result<(), Problem> {
    if lines.is_empty() {
        return Ok(());
    }
    let sorted = BTreeSet::from_iter(
        lines
            .into_iter()
            .map(|line| (!line.ends_with(LEFT_OUT), line)),
    );
    let text = sorted
        .into_iter()
        .take(MAX_LINES)
        .map(|(_, line)| line + "\n")
        .collect();
    ConfigFiles::open(volume)?
        .write(FILE, &Entry::text(text), 0o600)
        .failed_to("list the files that were changed")
}

pub(super) fn summary(files: &ConfigFiles) -> Vec<String> {
    let mut lines = read_list(files);
    let unlisted = lines.len().saturating_sub(SUMMARY_LINES);
    lines.truncate(SUMMARY_LINES);
    if unlisted != 0 {
        lines.push(format!("and {unlisted} more in /{FILE}"));
    }
    lines
}

/// Adds to the list of changes the users and groups whose ids are outside a container's range.
pub(super) fn record_unmappable_accounts(adaptation: &mut Adaptation<'_>) {
    for table in ["etc/passwd", "etc/group"] {
        let text = adaptation.files.read_text(table);
        let name_if_foreign = |line| {
            let mut fields = str::split(line, ':');
            let name = fields.next()?;
            (fields.nth(1)?.parse::<u32>().ok()? >= IDS).then_some(name)
        };
        let names = Vec::from_iter(text.lines().filter_map(name_if_foreign));
        if !names.is_empty() {
            adaptation.record_change(
                table,
                &format!(
                    "NO PROGRAM CAN RUN as {}; choose ids below {IDS}",
                    names.join(", ")
                ),
            );
        }
    }
}

/// Reads the list. It is untrusted, since the guest may have written the file.
fn read_list(files: &ConfigFiles) -> Vec<String> {
    let shortened = |line: &str| line.chars().take(MAX_CHANGE_CHARACTERS).collect();
    files
        .read_text(FILE)
        .lines()
        .take(MAX_LINES)
        .map(shortened)
        .collect()
}
