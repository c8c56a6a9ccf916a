//! Serves the console's files, which the binary supplies.
//!
//! Every path outside `/api` and `/assets` belongs to the console and gets its page, even one that
//! looks like a file, such as `/ip/45.143.9.131`.

use std::borrow::Cow;
use std::io::Read;

use flate2::read::GzDecoder;
use http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderName, HeaderValue,
    VARY,
};
use http::{HeaderMap, StatusCode};
use sha2::{Digest, Sha256};
use warp::reply::Response;

use crate::entity_tag;
use crate::error::{ApiError, Code};

/// The page may load from and connect to this server only, and no other page may embed it.
const CONTENT_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; \
    connect-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types svelte-trusted-html";
/// The headers that are sent with every file.
const HEADERS: [(HeaderName, &str); 5] = [
    (http::header::CONTENT_SECURITY_POLICY, CONTENT_POLICY),
    (http::header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (http::header::REFERRER_POLICY, "no-referrer"),
    (
        HeaderName::from_static("cross-origin-opener-policy"),
        "same-origin",
    ),
    (
        HeaderName::from_static("permissions-policy"),
        "camera=(), microphone=(), geolocation=()",
    ),
];
/// The `Cache-Control` of files under `/assets/`, whose names contain a hash of their content.
const CACHE_FOREVER: &str = "public, max-age=31536000, immutable";
/// Browsers revalidate all other files, and mostly get a 304.
const CACHE_REVALIDATE: &str = "no-cache";
/// Shown when the binary was built without the console.
const PLACEHOLDER: &str = include_str!("console/placeholder.html");

pub struct ConsoleFile {
    pub bytes: Cow<'static, [u8]>,
    pub sha256: [u8; 32],
}

/// Finds a file of the console by its path, such as `index.html`.
pub type ConsoleFiles = fn(&str) -> Option<ConsoleFile>;

/// How an embedded file is compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Brotli,
    Gzip,
    Identity,
}

impl Encoding {
    const ALL: [Self; 3] = [Self::Brotli, Self::Gzip, Self::Identity];

    const fn name(self) -> &'static str {
        match self {
            Self::Brotli => "br",
            Self::Gzip => "gzip",
            Self::Identity => "identity",
        }
    }

    const fn suffix(self) -> &'static str {
        match self {
            Self::Brotli => ".br",
            Self::Gzip => ".gz",
            Self::Identity => "",
        }
    }
}

/// Answers a GET or HEAD of anything outside `/api`.
pub(crate) fn answer(
    files: ConsoleFiles,
    path: &str,
    headers: &HeaderMap,
) -> Result<Response, ApiError> {
    let name = path.trim_start_matches('/');
    let is_asset = path.starts_with("/assets/");
    if let Some((file, encoding)) = find_in_best_encoding(files, name, headers) {
        return Ok(respond(
            file,
            encoding,
            name,
            if is_asset {
                CACHE_FOREVER
            } else {
                CACHE_REVALIDATE
            },
            headers,
        ));
    }
    if is_asset {
        return Err(ApiError::new(
            Code::NotFound,
            "there is no such file; a newer version may be installed: reload the page",
        ));
    }
    match find_in_best_encoding(files, "index.html", headers) {
        Some((page, encoding)) => Ok(respond(
            page,
            encoding,
            "index.html",
            CACHE_REVALIDATE,
            headers,
        )),
        None => Ok(placeholder()),
    }
}

fn find_in_best_encoding(
    files: ConsoleFiles,
    name: &str,
    headers: &HeaderMap,
) -> Option<(ConsoleFile, Encoding)> {
    // A compressed file is an encoding of its original, and has no path of its own.
    let is_compressed_name = [Encoding::Brotli, Encoding::Gzip]
        .iter()
        .any(|encoding| name.ends_with(encoding.suffix()));
    if name.is_empty() || is_compressed_name {
        return None;
    }
    let accepted = headers
        .get(ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let acceptable = Encoding::ALL
        .into_iter()
        .filter(|encoding| accepts(accepted, *encoding));
    let mut variants = acceptable
        .filter_map(|encoding| Some((files(&[name, encoding.suffix()].concat())?, encoding)));
    variants
        .next()
        .or_else(|| Some((decompress(files, name)?, Encoding::Identity)))
}

/// Decompresses a file. The binary embeds most files only in compressed form.
fn decompress(files: ConsoleFiles, name: &str) -> Option<ConsoleFile> {
    let packed = files(&[name, Encoding::Gzip.suffix()].concat())?;
    let mut bytes = Vec::new();
    GzDecoder::new(&*packed.bytes)
        .read_to_end(&mut bytes)
        .ok()?;
    Some(ConsoleFile {
        sha256: Sha256::digest(&bytes).into(),
        bytes: bytes.into(),
    })
}

/// Whether `Accept-Encoding` allows this encoding; `q=0` means no. Identity always works: there is
/// no 406 here.
fn accepts(header: &str, encoding: Encoding) -> bool {
    let is_named = header.split(',').any(|item| {
        let mut parts = item.split(';').map(str::trim);
        let is_this_encoding = parts
            .next()
            .is_some_and(|name| name.eq_ignore_ascii_case(encoding.name()));
        let weight = parts
            .find_map(|part| part.strip_prefix("q="))
            .map_or(Ok(1.0), str::parse::<f32>);
        is_this_encoding && weight.is_ok_and(|weight| weight > 0.0)
    });
    is_named || encoding == Encoding::Identity
}

fn respond(
    file: ConsoleFile,
    encoding: Encoding,
    name: &str,
    cache: &'static str,
    request_headers: &HeaderMap,
) -> Response {
    // Every encoding of a file has its own bytes, hence its own tag.
    let tag = entity_tag::from_hash(&file.sha256);
    let mut response = Response::new(match file.bytes {
        Cow::Borrowed(bytes) => bytes.into(),
        Cow::Owned(bytes) => bytes.into(),
    });
    if entity_tag::matches_if_none_match(request_headers, &tag) {
        response = Response::new(Vec::new().into());
        *response.status_mut() = StatusCode::NOT_MODIFIED;
    }
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type(name)));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(cache));
    headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
    if encoding != Encoding::Identity {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static(encoding.name()));
    }
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        headers.insert(ETAG, tag);
    }
    add_security_headers(headers);
    response
}

fn placeholder() -> Response {
    let mut response = Response::new(PLACEHOLDER.into());
    let headers = response.headers_mut();
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static(media_type("index.html")),
    );
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(CACHE_REVALIDATE));
    add_security_headers(headers);
    response
}

fn add_security_headers(headers: &mut HeaderMap) {
    for (name, value) in HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// The media type for a file's extension. Browsers are told not to sniff it.
fn media_type(name: &str) -> &'static str {
    match name.rsplit_once('.').map(|(_, extension)| extension) {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("json" | "map") => "application/json",
        Some("webmanifest") => "application/manifest+json",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("ico") => "image/x-icon",
        Some("woff2") => "font/woff2",
        Some("txt") => "text/plain; charset=utf-8",
        Some(_) | None => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use http::header::IF_NONE_MATCH;

    use super::*;

    #[expect(
        clippy::disallowed_methods,
        reason = "tests are shells: this one reads its files"
    )]
    fn fixture(name: &str) -> Option<ConsoleFile> {
        let bytes = std::fs::read(format!(
            "{}/src/tests/dist/{name}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .ok()?;
        Some(ConsoleFile {
            sha256: Sha256::digest(&bytes).into(),
            bytes: bytes.into(),
        })
    }

    fn get(path: &str, headers: &[(HeaderName, &'static str)]) -> Response {
        let headers = headers
            .iter()
            .map(|(name, value)| (name.clone(), HeaderValue::from_static(value)));
        answer(fixture, path, &headers.collect()).unwrap()
    }

    #[test]
    fn the_best_accepted_coding_is_sent() {
        let path = "/assets/app-1a2b3c.js";
        let mut tags = std::collections::BTreeSet::new();
        for (accepted, coding) in [
            ("gzip, deflate, br", Some("br")),
            ("gzip;q=1.0, br;q=0", Some("gzip")),
            ("GZIP", Some("gzip")),
            ("br;q=0.000, zstd", None),
            ("", None),
        ] {
            let response = get(path, &[(ACCEPT_ENCODING, accepted)]);
            assert_eq!(
                response
                    .headers()
                    .get(CONTENT_ENCODING)
                    .map(|value| value.to_str().unwrap()),
                coding,
                "{accepted}"
            );
            assert_eq!(response.headers()[CACHE_CONTROL], CACHE_FOREVER);
            assert_eq!(response.headers()[VARY], "accept-encoding");
            assert_eq!(
                response.headers()[CONTENT_TYPE],
                "text/javascript; charset=utf-8"
            );
            tags.insert(
                response.headers()[ETAG]
                    .clone()
                    .to_str()
                    .unwrap()
                    .to_owned(),
            );
        }
        assert_eq!(tags.len(), 3, "each coding has its own tag");
    }

    #[test]
    fn a_file_that_is_held_compressed_is_unpacked_for_a_client_that_takes_no_coding() {
        let name = "assets/app-1a2b3c.js";
        let only_packed = |name: &str| {
            if name.ends_with(Encoding::Gzip.suffix()) {
                fixture(name)
            } else {
                None
            }
        };
        let (found, encoding) =
            find_in_best_encoding(only_packed, name, &HeaderMap::new()).unwrap();
        assert_eq!(
            (found.bytes, encoding),
            (fixture(name).unwrap().bytes, Encoding::Identity)
        );
    }

    #[test]
    fn a_known_file_is_not_sent_again() {
        let first = get("/theme.js", &[]);
        assert_eq!(
            (first.status(), &first.headers()[CACHE_CONTROL]),
            (StatusCode::OK, &HeaderValue::from_static(CACHE_REVALIDATE))
        );
        let tag: &'static str = first.headers()[ETAG].to_str().unwrap().to_owned().leak();
        let weak: &'static str = format!("\"x\", W/{tag}").leak();
        for known in [tag, weak] {
            let again = get("/theme.js", &[(IF_NONE_MATCH, known)]);
            assert_eq!(
                (again.status(), &again.headers()[ETAG]),
                (StatusCode::NOT_MODIFIED, &first.headers()[ETAG])
            );
        }
        assert_eq!(
            get("/theme.js", &[(IF_NONE_MATCH, "\"other\"")]).status(),
            StatusCode::OK
        );
    }

    #[test]
    fn only_assets_can_be_missing() {
        for path in [
            "/",
            "/ip/45.143.9.131",
            "/no/such.js",
            "/assets",
            "/theme.js.br",
        ] {
            assert_eq!(
                get(path, &[]).headers()[CONTENT_TYPE],
                "text/html; charset=utf-8",
                "{path}"
            );
        }
        for path in ["/assets/", "/assets/gone.js", "/assets/app-1a2b3c.js.br"] {
            let error = answer(fixture, path, &HeaderMap::new()).unwrap_err();
            assert_eq!(error.code(), "not_found", "{path}");
        }
    }

    #[test]
    fn a_binary_without_console_says_how_to_build_it() {
        let response = answer(|_| None, "/blocks", &HeaderMap::new()).unwrap();
        assert_eq!(response.headers()[CONTENT_TYPE], "text/html; charset=utf-8");
        assert!(PLACEHOLDER.contains("npm ci"));
    }
}
