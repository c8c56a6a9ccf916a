//! Reads doc comments from the source, so that the program need not carry them.

use super::read;

/// A field of a struct, a variant of an enum, or a row of a macro's table.
pub(super) struct Member {
    pub(super) name: String,
    /// What follows the name on its line, such as the type.
    pub(super) declaration: String,
    /// The doc comment, on one line.
    pub(super) comment: String,
}

/// The members of the item whose first line ends with `item` and a brace, such as `enum Rule`. Each
/// member has to fit on one line, and is named as serde names it.
pub(super) fn members(path: &str, item: &str) -> Vec<Member> {
    let source = read(path);
    let (_, body) = source
        .split_once(&format!("{item} {{\n"))
        .unwrap_or_else(|| panic!("{path} lacks {item}"));
    let mut members = Vec::new();
    let mut comment_lines = Vec::new();
    let mut stored_name = None;
    let mut is_in_attribute = false;
    for line in body.lines().map(str::trim).take_while(|line| *line != "}") {
        if is_in_attribute || line.starts_with("#[") {
            is_in_attribute = !line.ends_with(']');
            if let Some((_, rest)) = line.split_once("rename = \"") {
                stored_name = rest.split('"').next();
            }
        } else if let Some(text) = line.strip_prefix("/// ") {
            comment_lines.push(text);
        } else if line.starts_with(char::is_alphabetic) {
            assert!(
                !comment_lines.is_empty(),
                "{path}: the reference needs a doc comment above `{line}`"
            );
            let line = line
                .trim_start_matches("pub(super) ")
                .trim_start_matches("pub ");
            let (name, declaration) = line.split_once([':', ' ', ',']).unwrap();
            members.push(Member {
                name: stored_name.take().unwrap_or(name).to_owned(),
                declaration: declaration.to_owned(),
                comment: comment_lines.join(" "),
            });
            comment_lines.clear();
        }
    }
    members
}

/// The doc comment of the member with this name.
pub(super) fn comment_of<'a>(members: &'a [Member], name: &str) -> &'a str {
    let member = members.iter().find(|member| member.name == name);
    &member
        .unwrap_or_else(|| panic!("no member is named {name}"))
        .comment
}
