//! Refuses requests that another site makes a browser send (CSRF), by headers that no page can
//! forge.

use http::HeaderMap;
use http::header::{HOST, HeaderName, ORIGIN};
use subtle::ConstantTimeEq;

use super::{Cookie, SessionKey};
use crate::error::{ApiError, Code};

/// The header in which the console repeats the session's token.
pub(crate) const CSRF_HEADER: HeaderName = HeaderName::from_static("x-csrf-token");
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Refuses a write whose `Sec-Fetch-Site` or `Origin` header indicates another site. Clients other
/// than browsers send neither.
pub(crate) fn check_origin(headers: &HeaderMap, cookie: Cookie) -> Result<(), ApiError> {
    if let Some(site) = single_header_text(headers, &SEC_FETCH_SITE)
        && !matches!(site, "same-origin" | "none")
    {
        return Err(cross_site_error(
            "the browser reports that another site sent this request",
        ));
    }
    if headers.contains_key(ORIGIN) && !has_own_origin(headers, cookie) {
        return Err(cross_site_error("the Origin header names another server"));
    }
    Ok(())
}

/// Refuses a write that is authenticated by cookie but lacks the session's CSRF token.
pub(crate) fn check_token(headers: &HeaderMap, session: &SessionKey) -> Result<(), ApiError> {
    let token = single_header_text(headers, &CSRF_HEADER).unwrap_or_default();
    if bool::from(token.as_bytes().ct_eq(session.csrf_token.as_bytes())) {
        return Ok(());
    }
    Err(cross_site_error(
        "send the session's csrf_token in the header x-csrf-token",
    ))
}

fn has_own_origin(headers: &HeaderMap, cookie: Cookie) -> bool {
    let origin = single_header_text(headers, &ORIGIN).unwrap_or_default();
    // A plain HTTP server may run behind a proxy that terminates TLS.
    let plain_http_authority = || {
        if cookie == Cookie::Loopback {
            origin.strip_prefix("http://")
        } else {
            None
        }
    };
    let authority = origin
        .strip_prefix("https://")
        .or_else(plain_http_authority);
    match (authority, single_header_text(headers, &HOST)) {
        (Some(authority), Some(host)) => authority.eq_ignore_ascii_case(host),
        (_, None) | (None, _) => false,
    }
}

/// A header's value; empty if the header is repeated or is not text.
pub(super) fn single_header_text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    let first = values.next()?;
    // With two values a proxy and this server could each use a different one.
    if values.next().is_some() {
        Some("")
    } else {
        Some(first.to_str().unwrap_or_default())
    }
}

fn cross_site_error(why: &str) -> ApiError {
    ApiError::new(Code::CrossSite, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_without_tls_is_another_site_than_a_console_with_tls() {
        let passes = |origin: &str, cookie| {
            let headers = [(ORIGIN, origin), (HOST, "pbx:8443")]
                .map(|(name, value)| (name, value.parse().unwrap()));
            check_origin(&HeaderMap::from_iter(headers), cookie).is_ok()
        };
        assert!(passes("https://pbx:8443", Cookie::Secure));
        assert!(!passes("http://pbx:8443", Cookie::Secure));
        assert!(
            passes("http://pbx:8443", Cookie::Loopback)
                && passes("https://pbx:8443", Cookie::Loopback)
        );
    }
}
