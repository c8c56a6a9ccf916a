//! What `--format json` and `jsonl` print. Standard output then holds only JSON, and the sentences
//! of a command go to standard error.
//!
//! A command prints a list item by item, or one document, or neither. In the last case its result
//! is printed at its end: the host's answers to its changes, with what the command has added.

use std::io::{self, Write};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use clap::builder::{MapValueParser, PossibleValuesParser, TypedValueParser, ValueParserFactory};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::print::{self, Output};

/// The value of `--format`, as far as a command needs to know it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Text,
    /// `json` or `jsonl`, which differ only in their layout.
    Json,
}

impl ValueParserFactory for Format {
    type Parser = MapValueParser<PossibleValuesParser, fn(String) -> Self>;

    fn value_parser() -> Self::Parser {
        let read: fn(String) -> Self = |name| {
            if name == "text" {
                Self::Text
            } else {
                Self::Json
            }
        };
        PossibleValuesParser::new(["text", "json", "jsonl"]).map(read)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// One JSON value. A list is an array.
    Json,
    /// One JSON value on each line.
    Jsonl,
}

/// What has been printed to standard output so far. It decides how [`end`] closes the JSON.
///
/// ```text
/// Nothing ──document──> Document
///    ├──list──> EmptyList ──a line──┐
///    └──a line──────────────────────┴──> Items <──> PartOfItem (until its line ends)
/// ```
#[derive(Clone, Copy, PartialEq, Eq)]
enum Printed {
    Nothing,
    EmptyList,
    PartOfItem,
    Items,
    Document,
}

struct State {
    printed: Printed,
    result: Option<Map<String, Value>>,
}

/// The JSON layout; unset for text and for other formats, such as CSV.
static LAYOUT: OnceLock<Layout> = OnceLock::new();
static STATE: Mutex<State> = Mutex::new(State {
    printed: Printed::Nothing,
    result: None,
});

fn state() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records the value of `--format`. Call it before the command runs.
pub fn begin(format: &str) {
    match format {
        "json" => _ = LAYOUT.set(Layout::Json),
        "jsonl" => _ = LAYOUT.set(Layout::Jsonl),
        _ => {}
    }
}

pub fn is_json() -> bool {
    LAYOUT.get().is_some()
}

/// Whether a list is printed as one array.
pub fn is_array() -> bool {
    LAYOUT.get() == Some(&Layout::Json)
}

/// Closes a list, or prints the result. A failed command also prints its result if it has changed
/// something: a server that fails to start still exists, and its passwords are never shown again.
pub fn end(has_succeeded: bool) {
    let (printed, result) = {
        let mut state = state();
        (state.printed, state.result.take().map(Value::Object))
    };
    // A closed pipe must not hide the exit code.
    match (printed, result) {
        (Printed::Nothing, Some(result)) if is_array() => {
            print::try_line(format_args!("{result:#}"))
        }
        (Printed::Nothing, Some(result)) => print::try_line(format_args!("{result}")),
        _ if !is_array() => {}
        (Printed::Nothing, None) if has_succeeded => print::try_line(format_args!("[]")),
        (Printed::EmptyList, _) => print::try_line(format_args!("[]")),
        (Printed::PartOfItem | Printed::Items, _) => print::try_line(format_args!("\n]")),
        (Printed::Nothing | Printed::Document, _) => {}
    }
}

/// Prints a command's only document, on one line.
pub fn print_document(value: &impl Serialize) {
    let value = json!(value);
    state().printed = Printed::Document;
    print::line(format_args!("{value}"));
}

/// Prints a command's only document, indented unless the format is `jsonl`.
pub fn print_indented(value: &impl Serialize) {
    if !is_array() {
        return print_document(value);
    }
    state().printed = Printed::Document;
    print::line(format_args!("{:#}", json!(value)));
}

/// Prints a whole list, which may be empty.
pub fn print_list(items: &[impl Serialize]) {
    state().printed = Printed::EmptyList;
    for value in items {
        print_item(value);
    }
}

/// Prints the next item of a list.
pub fn print_item(value: &impl Serialize) {
    let value = json!(value);
    print::exit_if_failed(Lines.write_all(format!("{value}\n").as_bytes()));
}

/// Prints the next item and ignores a closed pipe, for commands that have more to do.
pub fn try_print_item(value: &impl Serialize) {
    let value = json!(value);
    let _ = io::stdout().write_all(&apply_layout(format!("{value}\n").as_bytes()));
}

/// A writer to standard output for a list that arrives as lines. With `json`, each line must be a
/// JSON value.
pub struct Lines;

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Output.write_all(&apply_layout(bytes)).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Output.flush()
    }
}

fn apply_layout(lines: &[u8]) -> Vec<u8> {
    let printed = &mut state().printed;
    if is_array() {
        return as_array(lines, printed);
    }
    *printed = Printed::Items;
    lines.to_vec()
}

/// Turns lines into members of an array. A line may come in several parts.
fn as_array(lines: &[u8], printed: &mut Printed) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(lines.len());
    for part in lines.split_inclusive(|byte| *byte == b'\n') {
        bytes.extend_from_slice(match printed {
            Printed::Nothing | Printed::EmptyList | Printed::Document => b"[\n",
            Printed::Items => b",\n",
            Printed::PartOfItem => b"",
        });
        let complete_line = part.strip_suffix(b"\n");
        bytes.extend_from_slice(complete_line.unwrap_or(part));
        *printed = if complete_line.is_some() {
            Printed::Items
        } else {
            Printed::PartOfItem
        };
    }
    bytes
}

/// Changes the command's JSON result. Does nothing if the format is text.
pub fn update_result(change: impl FnOnce(&mut Map<String, Value>)) {
    if is_json() {
        change(state().result.get_or_insert_default());
    }
}

/// Adds the members of an object to the result. They replace earlier ones of the same name.
pub fn merge_into_result(object: &impl Serialize) {
    update_result(|result| {
        if let Value::Object(members) = json!(object) {
            result.extend(members);
        }
    });
}

pub fn set_result_member(name: &str, value: &impl Serialize) {
    update_result(|result| {
        result.insert(name.to_owned(), json!(value));
    });
}

/// Adds an object to an array of the result. It replaces an earlier one with the same `id`.
pub fn push(name: &str, object: &impl Serialize) {
    update_result(|result| {
        let new = json!(object);
        if let Value::Array(items) = result.entry(name).or_insert_with(|| json!([])) {
            match items
                .iter_mut()
                .find(|old| new.get("id").is_some_and(|id| old.get("id") == Some(id)))
            {
                Some(old) => *old = new,
                None => items.push(new),
            }
        }
    });
}

/// Runs requests whose answers are not to be merged into the result.
pub fn without_recording_result<T>(work: impl FnOnce() -> T) -> T {
    let before = state().result.take();
    let outcome = work();
    state().result = before;
    outcome
}

/// Prints the result before the command's end, for a secret that an interruption must not lose.
pub fn print_result_now() {
    let result = state().result.take();
    if let Some(result) = result {
        print_indented(&Value::Object(result));
    }
}

/// Prints the result so far as the next item of a list, and begins another.
pub fn print_result_as_item() {
    let result = state().result.take();
    if let Some(result) = &result {
        try_print_item(result);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_become_an_array_wherever_they_are_cut() {
        let lines = b"{\"a\":1}\n{\"b\":\"x\\ny\"}\n3\n";
        for size in 1..=lines.len() {
            let mut printed = Printed::Nothing;
            let mut all = Vec::from_iter(
                lines
                    .chunks(size)
                    .flat_map(|part| as_array(part, &mut printed)),
            );
            all.extend(b"\n]");
            assert_eq!(
                serde_json::from_slice::<Value>(&all).unwrap(),
                json!([{ "a": 1 }, { "b": "x\ny" }, 3])
            );
        }
    }
}
