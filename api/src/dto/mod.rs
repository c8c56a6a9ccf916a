//! Converts between the domain's types and the API's JSON, with one module for each subject.
//!
//! The conversions are written by hand, since the API's names and shapes are a contract of their
//! own (`golden/openapi.json`). Untrusted text passes through [`shown`] on its way out.

pub(crate) mod access_step;
pub(crate) mod alert;
pub(crate) mod api_token;
pub(crate) mod attack;
pub(crate) mod backtest;
pub(crate) mod block;
pub(crate) mod compute;
pub(crate) mod endpoint;
pub(crate) mod entry;
pub(crate) mod explanation;
pub(crate) mod feeds;
pub(crate) mod geo;
pub(crate) mod host;
pub(crate) mod known_sources;
pub(crate) mod license;
pub(crate) mod list_entry;
pub(crate) mod live;
pub(crate) mod membership;
pub(crate) mod page;
pub(crate) mod selftest;
pub(crate) mod session;
pub(crate) mod settings;
pub(crate) mod summary;
pub(crate) mod user;

use log_format::event::Text;

/// The most characters shown of an untrusted text; an ellipsis stands for the rest.
const MAX_SHOWN_CHARS: usize = 200;

/// Untrusted text as one short, printable line.
pub(crate) fn shown(text: &Text) -> String {
    truncate(&text.visible())
}

fn truncate(text: &str) -> String {
    match text.char_indices().nth(MAX_SHOWN_CHARS) {
        None => text.to_owned(),
        Some((end, _)) => [text.get(..end).unwrap_or_default(), "…"].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_ends_in_an_ellipsis_at_a_character() {
        assert_eq!(
            truncate(&"ž".repeat(MAX_SHOWN_CHARS)).chars().count(),
            MAX_SHOWN_CHARS
        );
        let truncated = truncate(&"ž".repeat(MAX_SHOWN_CHARS + 1));
        assert_eq!(truncated.chars().count(), MAX_SHOWN_CHARS + 1);
        assert!(truncated.ends_with("ž…"));
    }

    #[test]
    fn hostile_text_is_made_visible_before_it_is_cut() {
        let text = Text::new(&[b"\x1b]0;".as_slice(), &[0; 252]].concat());
        assert!(shown(&text).starts_with("\\u001b]0;\\u0000"));
        assert_eq!(shown(&text).chars().count(), MAX_SHOWN_CHARS + 1);
    }
}
