//! Finds what would make cloud-init drop a machine's user data. No error quotes the text, which may
//! hold passwords.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;

/// The prefixes of the forms of user data that cloud-init knows.
const KNOWN_PREFIXES: [&str; 7] = [
    "#cloud-",
    "#!",
    "#include",
    "#part-handler",
    "## template:",
    "content-type:",
    "mime-version:",
];
/// The limit on brackets, since the parser's time grows with the square of the open ones.
const MAX_BRACKETS: usize = 4_096;

/// Why cloud-init could not use this text, and what to do.
pub(super) fn validation_error(text: &str) -> Option<String> {
    let start = text.trim_start().to_ascii_lowercase();
    if !KNOWN_PREFIXES.iter().any(|known| start.starts_with(known)) {
        return Some(
            "cloud-init would ignore it; begin it with a line such as #cloud-config or #!/bin/sh"
                .to_owned(),
        );
    }
    let is_list = start.strip_prefix("#cloud-config")?.starts_with('-');
    if text.matches(['[', '{']).count() > MAX_BRACKETS {
        return Some(format!(
            "it has more than {MAX_BRACKETS} brackets; fetch a part with #include"
        ));
    }
    let (line, what) = unusual_whitespace(text).or_else(|| syntax_error(text, is_list))?;
    Some(format!(
        "line {line} is no YAML that cloud-init reads: {what}"
    ))
}

fn syntax_error(text: &str, is_list: bool) -> Option<(usize, String)> {
    let line_of = |error: &serde_norway::Error| error.location().map(|location| location.line());
    if let Err(error) = serde_norway::from_str::<IgnoredAny>(text) {
        let last_document = || {
            (1..)
                .zip(text.lines())
                .filter(|(_, line)| line.starts_with("---"))
                .last()
        };
        return Some((
            line_of(&error)
                .or_else(|| Some(last_document()?.0))
                .unwrap_or(1),
            error.to_string(),
        ));
    }
    if is_list {
        return None;
    }
    let error = serde_norway::from_str::<Option<BTreeMap<String, IgnoredAny>>>(text).err()?;
    Some((
        line_of(&error).unwrap_or(1),
        "it needs keys with values, as in `packages: [asterisk]`".to_owned(),
    ))
}

/// The first tab or look-alike of a space before a line's value. The parser takes most of them for
/// part of a key.
fn unusual_whitespace(text: &str) -> Option<(usize, String)> {
    let is_unusual_space = |character: &char| {
        (character.is_whitespace() && *character != ' ')
            || matches!(character, '\u{200b}' | '\u{feff}')
    };
    // The indentation of the line that started a YAML block scalar, which may contain anything.
    let mut block = None;
    (1..).zip(text.lines()).find_map(|(number, line)| {
        let depth = line.len() - line.trim_start_matches(' ').len();
        if line.trim().is_empty() || block.is_some_and(|outer| outer < depth) {
            return None;
        }
        let code = line.split(" #").next().unwrap_or_default().trim_end();
        block = code
            .trim_end_matches(|character: char| {
                character.is_ascii_digit() || "+-".contains(character)
            })
            .ends_with(['|', '>'])
            .then_some(depth);
        let key = line.trim_start_matches([' ', '-']);
        let rest = key.trim_start_matches(|character: char| {
            character.is_ascii_alphanumeric() || "_-".contains(character)
        });
        let after_key = rest
            .strip_prefix(':')
            .or(rest.trim_start().starts_with(':').then_some(rest));
        let found = [Some(key), after_key].into_iter().find_map(|part| {
            part?
                .trim_start_matches(' ')
                .chars()
                .next()
                .filter(is_unusual_space)
        })?;
        let what = if found == '\t' {
            "a tab".to_owned()
        } else {
            format!("an invisible character (U+{:04X})", u32::from(found))
        };
        Some((number, format!("it has {what}; write spaces")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cloud_init_would_drop_is_refused_with_its_line() {
        for (text, line, expected) in [
            ("packages:\n\t- secret", 3, "a tab"),
            ("password:\tsecret", 2, "a tab"),
            ("users:\n  - name:\u{a0}secret", 3, "U+00A0"),
            ("a:\n\u{a0} b: secret", 3, "U+00A0"),
            ("a: 1\n b: secret", 3, "not allowed"),
            ("a: *secret", 2, "unknown anchor"),
            ("a: 1\n---\nb: secret", 3, "more than one document"),
            ("password=secret", 2, "keys with values"),
        ] {
            let error = validation_error(&format!("#cloud-config\n{text}\n")).unwrap();
            assert!(
                error.starts_with(&format!("line {line} ")) && error.contains(expected),
                "{error}"
            );
            assert!(!error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn what_cloud_init_reads_is_taken() {
        for text in [
            "#cloud-config\n",
            "#cloud-config\n---\na: [\n1,\n]\na: &b !!binary |\n  AA==\nc: *b\n",
            "#cloud-config\nwrite_files:\n- content: |- # a Makefile\n    all:\n    \tnote:\u{a0}1\n",
            "#cloud-config-archive\n- type: text/cloud-config\n",
            "#!/bin/sh\n\techo {\n",
            "## template: jinja\n#cloud-config\n{% if a %}\n",
        ] {
            assert_eq!(validation_error(text), None, "{text}");
        }
    }
}
