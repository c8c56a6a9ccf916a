//! Who may read which text of an event. A text is hidden unless `marks.rs` marks it for the reader.
//!
//! [`Audience::hide`] removes the texts from the events themselves, before they are turned into
//! fields, sentences, records or files. So the rule also applies to stored events, and to every
//! form in which they leave the cluster.

mod marks;
pub(crate) mod texts;

use std::cell::Cell;

use crate::codec::CodecError;
use crate::envelope::Envelope;
use crate::event::{ComputeEvent, Event, Kind, RecordCarried};

pub use self::texts::{Rewrite, TextLocation};

/// Replaces a text that the reader may not see.
pub const HIDDEN: &str = "***";
/// Replaces the path and the query of a shortened URL.
pub const LEFT_OUT: &str = "/***";

/// A kind of reader. Each variant sees everything that the earlier ones see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Audience {
    /// A user who belongs to customers only.
    Customer,
    /// The provider's staff, and the channels that send to them: syslog, mail and webhook.
    #[default]
    Viewer,
    /// A user with every right, and root on a host.
    Administrator,
}

/// Who may read a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// This audience and those above it.
    For(Audience),
    /// A URL that may hold a key. Viewers see its scheme and host, and no reader sees more.
    SecretUrl,
    /// A text for this audience that may quote such a URL.
    QuotesUrls(Audience),
}

impl Audience {
    /// Removes from an entry the texts that this audience may not read.
    pub fn hide(self, entry: &mut Envelope) {
        self.hide_in(entry.events.iter_mut().map(|recorded| &mut recorded.event));
    }

    /// A copy of an entry without the texts that this audience may not read.
    pub fn redacted_copy(self, entry: &Envelope) -> Envelope {
        let mut copy = entry.clone();
        self.hide(&mut copy);
        copy
    }

    /// Removes the texts that this audience may not read from the events of one entry.
    pub fn hide_in<'a>(self, events: impl Iterator<Item = &'a mut Event>) {
        rewrite_entry(events, &|location, text| {
            self.replacement_for(location, text)
        });
    }

    /// What this audience gets in place of a text; `None`: the text itself.
    fn replacement_for(self, location: TextLocation, text: &[u8]) -> Option<String> {
        match location.mark() {
            _ if text.is_empty() => None,
            Some(Mark::For(min_audience)) if min_audience <= self => None,
            Some(Mark::SecretUrl) if Self::Viewer <= self => {
                Some(shortened(&String::from_utf8_lossy(text)))
            }
            Some(Mark::QuotesUrls(min_audience)) if min_audience <= self => {
                let original = String::from_utf8_lossy(text);
                Some(without_secrets(&original)).filter(|redacted| *redacted != original)
            }
            Some(Mark::For(_) | Mark::SecretUrl | Mark::QuotesUrls(_)) | None => {
                Some(HIDDEN.to_owned())
            }
        }
    }
}

/// Whether an event has a text that some of the provider's staff may not read.
pub fn may_have_secret(event: &Event) -> bool {
    let has_secret = Cell::new(event.kind() == Kind::RecordCarried);
    let encoded = event.encode_rewritten(&|location, _| {
        if !matches!(
            location.mark(),
            Some(Mark::For(Audience::Customer | Audience::Viewer))
        ) {
            has_secret.set(true);
        }
        None
    });
    encoded.is_ok() && has_secret.get()
}

/// Rewrites the texts of one entry's events. An event that cannot be rewritten is erased.
pub fn rewrite_entry<'a>(events: impl Iterator<Item = &'a mut Event>, rewrite: Rewrite<'_>) {
    let mut parts = Vec::new();
    for event in events {
        match rewritten(event, rewrite) {
            Ok(Some(new_event)) => *event = new_event,
            Ok(None) => {}
            Err(_) => *event = Event::Erased(event.kind()),
        }
        if let Event::Compute(event) = event
            && let ComputeEvent::RecordCarried(part) = &mut **event
        {
            parts.push(part);
        }
    }
    if !parts.is_empty() {
        rewrite_carried_entry(parts, rewrite);
    }
}

/// Rewrites the texts in an entry of a lost cluster, which these parts hold as bytes.
fn rewrite_carried_entry(parts: Vec<&mut RecordCarried>, rewrite: Rewrite<'_>) {
    let stored = Vec::from_iter(parts.iter().flat_map(|part| part.bytes.iter().copied()));
    let bytes = match Envelope::decode(&stored) {
        Ok(original) => {
            let mut changed = original.clone();
            rewrite_entry(
                changed
                    .events
                    .iter_mut()
                    .map(|recorded| &mut recorded.event),
                rewrite,
            );
            if changed == original {
                return;
            }
            changed.encode().unwrap_or_default()
        }
        Err(_) => Vec::new(),
    };
    let mut pieces = bytes.chunks(bytes.len().div_ceil(parts.len()).max(1));
    for part in parts {
        part.bytes = pieces.next().unwrap_or_default().to_vec();
    }
}

/// The event with other texts; `None` if all stay as they are.
fn rewritten(event: &Event, rewrite: Rewrite<'_>) -> Result<Option<Event>, CodecError> {
    let is_changed = Cell::new(false);
    let payload = event.encode_rewritten(&|location, text| {
        let replacement =
            rewrite(location, text).filter(|replacement| replacement.as_bytes() != text)?;
        is_changed.set(true);
        Some(replacement)
    })?;
    is_changed
        .get()
        .then(|| event.kind().decode(&payload))
        .transpose()
}

/// The reason of a failed request without the path of the URL that it quotes.
pub fn without_secrets(reason: &str) -> String {
    let mut words = Vec::new();
    let mut previous_word = "";
    for word in reason.split(' ') {
        // As in "fetch URL: ..." and "the server leads to URL, ...".
        let is_quoted = matches!(previous_word, "fetch" | "to");
        let url = word.trim_end_matches([',', ':']);
        let punctuation = word.strip_prefix(url).unwrap_or_default();
        words.push(match url {
            _ if is_quoted && url.contains("://") => format!("{}{punctuation}", shortened(url)),
            _ if is_quoted && url.starts_with('/') && reason.contains("the server leads to /") => {
                format!("{LEFT_OUT}{punctuation}")
            }
            _ => word.to_owned(),
        });
        previous_word = word;
    }
    words.join(" ")
}

/// What readers see of a web URL: its scheme and host, since services put keys into all other
/// parts. A URL without other parts stays as it is, and so does a text that is no web URL.
pub fn shortened(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };
    let authority = |rest: &str| {
        rest.split(['/', '?', '#'])
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    // Old logs may hold a password, and that may have any character.
    let first_authority = authority(rest);
    let port = first_authority
        .rsplit(']')
        .next()
        .and_then(|host| host.split_once(':'))
        .map_or("", |(_, port)| port);
    let has_password =
        first_authority.contains('@') || !port.bytes().all(|byte| byte.is_ascii_digit());
    let host = match rest.rsplit_once('@') {
        Some(_) if first_authority.contains('@') => first_authority
            .rsplit('@')
            .next()
            .unwrap_or_default()
            .to_owned(),
        Some((_, after_password)) if has_password => authority(after_password),
        Some(_) | None => first_authority,
    };
    let has_only_host = matches!(rest.strip_prefix(&host), Some("" | "/"));
    if has_only_host {
        url.to_owned()
    } else {
        format!("{scheme}://{host}{LEFT_OUT}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_scheme_and_host_are_left_of_a_url() {
        for (url, expected) in [
            (
                "https://chat.example.net/hooks/key",
                "https://chat.example.net/***",
            ),
            (
                "https://me:key@example.net:8443/a@key",
                "https://example.net:8443/***",
            ),
            ("https://me:k/ey@example.net", "https://example.net/***"),
            ("https://example.net?key=a@key", "https://example.net/***"),
            (
                "http://[2001:db8::1]:8080/#a@key",
                "http://[2001:db8::1]:8080/***",
            ),
            ("https://example.net/", "https://example.net/"),
            ("site:zagreb", "site:zagreb"),
        ] {
            assert_eq!(shortened(url), expected);
            assert_eq!(shortened(expected), expected);
        }
    }

    #[test]
    fn a_reason_loses_the_path_of_its_url() {
        for (reason, expected) in [
            (
                "fetch https://a.net/key: no answer",
                "fetch https://a.net/***: no answer",
            ),
            (
                "the server leads to https://b.net/key, which",
                "the server leads to https://b.net/***, which",
            ),
            (
                "the server leads to /key, which",
                "the server leads to /***, which",
            ),
            ("cannot write to /srv/pool", "cannot write to /srv/pool"),
        ] {
            assert_eq!(without_secrets(reason), expected);
            assert_eq!(without_secrets(expected), expected);
        }
    }

    #[test]
    fn a_text_without_a_mark_is_hidden_from_every_reader() {
        let new = TextLocation {
            owner: "CustomerSuspended",
            variant: "",
            field: "new",
        };
        assert_eq!(
            Audience::Administrator
                .replacement_for(new, b"text")
                .as_deref(),
            Some(HIDDEN)
        );
        let marked = TextLocation {
            field: "reason",
            ..new
        };
        assert_eq!(Audience::Viewer.replacement_for(marked, b"text"), None);
        assert_eq!(
            Audience::Customer
                .replacement_for(marked, b"text")
                .as_deref(),
            Some(HIDDEN)
        );
    }
}
