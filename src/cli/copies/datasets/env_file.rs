//! Reads the variables for restic from a file of `NAME=VALUE` lines, in the format of a shell or of
//! systemd.

use std::collections::BTreeMap;
use std::path::Path;

use crate::print::escape_for_terminal;
use crate::{Failure, secret};

pub(crate) fn read(path: &Path) -> Result<BTreeMap<String, String>, Failure> {
    let read_error = |why: String| {
        Failure::Usage(format!(
            "read '{}': {why}",
            escape_for_terminal(&path.display().to_string())
        ))
    };
    let text = config::text_file::read(path).map_err(|error| read_error(error.to_string()))?;
    secret::warn_if_readable_by_others(path);
    parse(&text).map_err(read_error)
}

/// Removes the password and the repository from `variables`, so that only the access keys remain,
/// and returns the password. A file that was written for restic itself has both.
pub(crate) fn take_password(variables: &mut BTreeMap<String, String>) -> Option<String> {
    variables.remove("RESTIC_REPOSITORY");
    variables.remove("RESTIC_PASSWORD")
}

/// Parses the file. An error gives the line's number but does not quote the line, since it may hold
/// a key.
fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
    let lines = text.lines().map(str::trim).zip(1..);
    let variables = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(|(line, number)| {
        parse_line(line).ok_or_else(|| {
            format!("line {number} is not NAME=VALUE, as in AWS_ACCESS_KEY_ID=abc; quote a value that has a comment behind it, and give a key file as one line, from `base64 -w0 FILE`")
        })
    });
    variables.collect()
}

fn parse_line(line: &str) -> Option<(String, String)> {
    let (name, value) = line
        .strip_prefix("export ")
        .unwrap_or(line)
        .split_once('=')?;
    let name = name.trim();
    let value = value.trim();
    let is_name = name.starts_with(|first: char| first.is_ascii_uppercase())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');
    let value = match ['"', '\'']
        .into_iter()
        .find_map(|quote| Some((quote, value.strip_prefix(quote)?)))
    {
        Some((quote, rest)) => {
            let (inside, after) = rest.split_once(quote)?;
            (after.is_empty() || after.trim_start().starts_with('#')).then_some(inside)?
        }
        // Reject this ambiguous value: a shell would read a comment here, but systemd a part of the
        // key.
        None if value.contains(" #") || value.contains("\t#") => return None,
        None => value,
    };
    is_name.then(|| (name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_read_as_a_shell_or_an_editor_writes_them() {
        let read = parse("# keys\r\nexport A_1='x y'\r\n\r\nB = \"c=#d\" # why\nC=e==\n").unwrap();
        let pairs = Vec::from_iter(read.iter().map(|(name, value)| [name.as_str(), value]));
        assert_eq!(pairs, [["A_1", "x y"], ["B", "c=#d"], ["C", "e=="]]);
    }

    #[test]
    fn an_error_names_the_line_and_quotes_no_secret() {
        for line in [
            "s3cret",
            "s3cret==",
            "KEY=\"s3cret",
            "=s3cret",
            "KEY=s3cret # why",
        ] {
            let error = parse(&format!("A=b\n{line}")).unwrap_err();
            assert!(
                error.starts_with("line 2 ") && !error.contains("s3cret"),
                "{error}"
            );
        }
    }
}
