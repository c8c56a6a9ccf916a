//! Entity tags, so that a client whose cached response is current gets `304 Not Modified`.

use http::HeaderMap;
use http::header::IF_NONE_MATCH;

/// The tag of content with this SHA-256.
pub(crate) fn from_hash(hash: &[u8; 32]) -> String {
    let digits = data_encoding::HEXLOWER.encode(hash.get(..16).unwrap_or_default());
    format!("\"{digits}\"")
}

/// Whether `If-None-Match` names the tag.
pub(crate) fn matches_if_none_match(request: &HeaderMap, tag: &str) -> bool {
    let headers = request
        .get_all(IF_NONE_MATCH)
        .iter()
        .filter_map(|value| value.to_str().ok());
    let mut known = headers.flat_map(|value| value.split(',')).map(str::trim);
    known.any(|known| known == "*" || known.trim_start_matches("W/") == tag)
}
