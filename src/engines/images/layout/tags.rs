//! Chooses one of the images of a layout by its tag.

use std::collections::BTreeSet;

use log_format::event::Problem;

use crate::problem::{invalid, quoted};

/// The maximum number of tags that an error lists.
const MAX_LISTED_TAGS: usize = 12;

/// An image's identity, such as its digest, and its names.
pub(super) type Candidate<'a> = (&'a str, Vec<&'a str>);

/// The identity of the image with this tag, or of the only image if there is no tag. The name
/// `docker.io/acme/pbx:latest` is also found as `acme/pbx:latest`, as `latest` and as `pbx`.
pub(super) fn choose<'a>(
    candidates: &[Candidate<'a>],
    tag: Option<&str>,
) -> Result<&'a str, Problem> {
    let identities_matching = |matches: &dyn Fn(&str) -> bool| -> BTreeSet<&'a str> {
        let matching = candidates
            .iter()
            .filter(|(_, names)| names.iter().any(|name| matches(name)));
        matching.map(|(identity, _)| *identity).collect()
    };
    let matching = match tag {
        None => candidates.iter().map(|(identity, _)| *identity).collect(),
        Some(tag) => Some(identities_matching(&|name| name == tag))
            .filter(|exact| !exact.is_empty())
            .unwrap_or_else(|| identities_matching(&|name| is_short_for(tag, name))),
    };
    let problem = match (matching.first(), matching.len(), tag) {
        (Some(only), 1, _) => return Ok(only),
        (_, count, None) => format!("the path holds {count} images"),
        (_, 0, Some(tag)) => format!("no image there has the tag {}", quoted(tag)),
        (_, count, Some(tag)) => format!("{count} images there have the tag {}", quoted(tag)),
    };
    let names: BTreeSet<_> = candidates
        .iter()
        .flat_map(|(_, names)| names)
        .copied()
        .collect();
    let Some(first) = names.first() else {
        return Err(invalid(format!(
            "{problem}, and none has a tag; give the path of one image, without a tag"
        )));
    };
    let listed = names
        .iter()
        .take(MAX_LISTED_TAGS)
        .copied()
        .collect::<Vec<_>>()
        .join(", ");
    let ellipsis = if names.len() > MAX_LISTED_TAGS {
        ", …"
    } else {
        ""
    };
    Err(invalid(format!(
        "{problem}; choose one as in PATH:{first}. The tags are {listed}{ellipsis}"
    )))
}

fn is_short_for(tag: &str, name: &str) -> bool {
    let is_end_of = |name: &str| {
        name.strip_suffix(tag)
            .is_some_and(|start| start.is_empty() || start.ends_with([':', '/']))
    };
    is_end_of(name) || name.strip_suffix(":latest").is_some_and(is_end_of)
}
