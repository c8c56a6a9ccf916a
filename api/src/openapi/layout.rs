//! JSON with each short value on one line, so that a new member is one line of a diff.

use serde_json::Value;

/// An array or object whose text is longer than this is written with one line for each element.
const LONGEST_INLINE: usize = 140;

pub(super) fn text(value: &Value) -> String {
    indented(value, "") + "\n"
}

fn indented(value: &Value, indent: &str) -> String {
    let line = inline(value);
    let is_nested = |part: &Value| part.is_array() || part.is_object();
    let can_break = value.is_array()
        || value
            .as_object()
            .is_some_and(|all| all.values().any(is_nested));
    if line.len() <= LONGEST_INLINE || !can_break {
        return line;
    }
    let inner = format!("{indent}  ");
    let lines = parts(value, |part| indented(part, &inner)).join(&format!(",\n{inner}"));
    let (open, close) = if value.is_array() {
        ('[', ']')
    } else {
        ('{', '}')
    };
    format!("{open}\n{inner}{lines}\n{indent}{close}")
}

fn inline(value: &Value) -> String {
    match parts(value, inline).join(", ") {
        parts if parts.is_empty() => value.to_string(),
        parts if value.is_array() => format!("[{parts}]"),
        parts => format!("{{ {parts} }}"),
    }
}

/// The items of an array, or the members of an object with their names.
fn parts(value: &Value, write: impl Fn(&Value) -> String) -> Vec<String> {
    let members = value.as_object().into_iter().flatten();
    let members =
        members.map(|(name, part)| format!("{}: {}", Value::from(name.as_str()), write(part)));
    value
        .as_array()
        .into_iter()
        .flatten()
        .map(&write)
        .chain(members)
        .collect()
}
