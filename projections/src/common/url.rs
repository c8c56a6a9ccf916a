//! The single validation of URLs for feeds, the webhook and downloads, so that a URL which the log
//! accepts can be fetched. This module also strips the secret parts of URLs.

use http::Uri;
use log_format::event::Text;
use log_format::readers::{self, LEFT_OUT};
use thiserror::Error;

/// The minimum length of a word in a URL that is treated as a secret key.
const MIN_KEY_LENGTH: usize = 8;

/// An `https` or `http` URL with a host and without a password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebUrl {
    pub uri: Uri,
    /// The URL's host in lower case, without the brackets of IPv6.
    pub host: String,
}

/// Why a text is not a valid URL. The text is not quoted, since it may hold a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum UrlError {
    #[error("not a URL of fewer than 256 bytes, such as https://example.net/path")]
    Malformed,
    /// The URL has a user or a password.
    #[error("a URL must not hold a user or password; leave out the part up to the @")]
    HasPassword,
}

impl WebUrl {
    /// Parses and validates a URL.
    pub fn parse(url: &[u8]) -> Result<Self, UrlError> {
        let uri = Uri::try_from(url).map_err(|_| UrlError::Malformed)?;
        let authority = uri.authority().map_or("", |authority| authority.as_str());
        let host = uri.host().unwrap_or_default();
        // A slash in a password ends the authority early, and leaves a port that is no number.
        let has_wrong_port = authority.trim_end_matches(':') != host && uri.port().is_none();
        if authority.contains('@') || (has_wrong_port && url.contains(&b'@')) {
            return Err(UrlError::HasPassword);
        }
        let host = host.trim_matches(['[', ']']).to_ascii_lowercase();
        let is_web = matches!(uri.scheme_str(), Some("https" | "http"))
            && !host.is_empty()
            && !has_wrong_port;
        if is_web {
            Ok(Self { uri, host })
        } else {
            Err(UrlError::Malformed)
        }
    }
}

/// What readers see of a web URL, as [`readers::shortened`] makes it.
pub fn shortened(url: &Text) -> Text {
    let whole = url.visible();
    let short = readers::shortened(&whole);
    if short == whole {
        url.clone()
    } else {
        Text::new(short.as_bytes())
    }
}

/// Whether a URL is only what [`shortened`] has left of another.
pub fn is_shortened(url: &Text) -> bool {
    url.as_bytes().ends_with(LEFT_OUT.as_bytes()) && *url == shortened(url)
}

/// Removes the words of a URL's path and query from a text, since a server may quote them in its
/// response.
pub fn redact_url_keys(url: &str, text: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let path = rest
        .find(['/', '?', '#'])
        .and_then(|start| rest.get(start..))
        .unwrap_or_default();
    let words = path.split(['/', '?', '#', '&', '=']);
    let keys = [path]
        .into_iter()
        .chain(words)
        .filter(|word| word.len() >= MIN_KEY_LENGTH);
    keys.fold(text.to_owned(), |text, key| text.replace(key, "***"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_host_with_the_mark_is_a_shortened_url() {
        assert!(is_shortened(&Text::new(b"https://example.net/***")));
        assert!(!is_shortened(&Text::new(b"https://example.net/a/***")));
        assert!(!is_shortened(&Text::new(b"https://example.net/")));
    }

    #[test]
    fn an_answer_that_quotes_a_key_loses_it() {
        let url = "https://lists.example.net/api/0123-4567-89ab/banned?key=T0KENT0KEN";
        let response = "lists.example.net: 0123-4567-89ab and T0KENT0KEN are banned";
        assert_eq!(
            redact_url_keys(url, response),
            "lists.example.net: *** and *** are banned"
        );
    }

    #[test]
    fn only_web_urls_without_a_password_pass() {
        for (url, expected) in [
            ("https://Example.net/a@b?c=d@e", Ok("example.net")),
            ("http://[2001:db8::1]:8080/", Ok("2001:db8::1")),
            ("https://user:pw@example.net/", Err(UrlError::HasPassword)),
            ("https://key@example.net/", Err(UrlError::HasPassword)),
            ("https://user:p/w@example.net/", Err(UrlError::HasPassword)),
            ("https://example.net:port/", Err(UrlError::Malformed)),
            ("ftp://example.net/", Err(UrlError::Malformed)),
            ("https://", Err(UrlError::Malformed)),
            ("example.net", Err(UrlError::Malformed)),
        ] {
            assert_eq!(
                WebUrl::parse(url.as_bytes()).map(|url| url.host),
                expected.map(str::to_owned),
                "{url}"
            );
        }
    }
}
