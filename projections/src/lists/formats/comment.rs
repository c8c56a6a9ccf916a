//! The comment after a network in a text file, with the entry's expiry and its note. The expiry is
//! in the comment so that other programs still read the file as a plain list.

use log_format::time::Timestamp;

use super::time::End;

const OPENING: &str = "[until ";
/// The word for "no end". It is written only before a note that could itself be read as an end.
const NEVER: &str = "removed";

/// The comment for an entry; empty if it has neither an end nor a note.
pub fn write(until: Option<Timestamp>, note: &str) -> String {
    let end = match until {
        Some(until) => until.to_string(),
        None if note.starts_with(OPENING) => NEVER.to_owned(),
        None => return note.to_owned(),
    };
    format!("{OPENING}{end}] {note}").trim_end().to_owned()
}

/// The end and the note in a comment.
pub(super) fn read(comment: &str) -> (End, &str) {
    let parts = comment
        .strip_prefix(OPENING)
        .and_then(|rest| rest.split_once(']'));
    match parts {
        Some((NEVER, note)) => (End::Never, note.trim()),
        Some((time, note)) => {
            Timestamp::parse(time).map_or((End::Unsaid, comment), |at| (End::At(at), note.trim()))
        }
        None => (End::Unsaid, comment),
    }
}
