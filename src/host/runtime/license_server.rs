//! Fetches licence files. A licence server is a folder with a file `KEY.license` for each licence,
//! behind any web server.

use std::time::Duration;

use actuators::fetch::{FetchError, FetchRequest, Fetched, Fetcher, Reason};
use api::ports::LicenseFetchError;
use hyper::StatusCode;
use projections::cluster::license_file::MAX_FILE_BYTES;

use super::handle::HostHandle;

/// The timeout for a download. The file is small, and an administrator waits for it.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The placeholder for the licence's key in a URL.
const KEY_PLACEHOLDER: &str = "{key}";

/// The licence server of this host's configuration.
pub(crate) struct LicenseServer {
    pub(crate) fetcher: Fetcher,
    pub(crate) url: Option<String>,
}

impl LicenseServer {
    /// Downloads the file for a key that the caller has validated. The file's contents are not
    /// checked here.
    pub(crate) async fn fetch(
        &self,
        host: &HostHandle,
        key: String,
    ) -> Result<Vec<u8>, LicenseFetchError> {
        let url = file_url(
            self.url.as_deref().ok_or(LicenseFetchError::NoServer)?,
            &key,
        );
        let request = FetchRequest {
            url: &url,
            max_bytes: MAX_FILE_BYTES,
            within: DOWNLOAD_TIMEOUT,
            known_version: None,
        };
        match self
            .fetcher
            .with_hosts(host.hosts_addresses())
            .fetch(request)
            .await
        {
            Ok(Fetched::File { bytes, version: _ }) => Ok(bytes),
            Ok(Fetched::Unchanged) => Ok(Vec::new()), // Only a request with an ETag gets this answer.
            Err(error) => Err(LicenseFetchError::Failed(explain_error(&error, &key))),
        }
    }
}

fn explain_error(error: &FetchError, key: &str) -> String {
    if matches!(error.reason, Reason::Status(StatusCode::NOT_FOUND)) {
        return format!(
            "the licence server has no licence {key} at {}; check the key",
            error.url
        );
    }
    let is_unreachable = matches!(
        error.reason,
        Reason::Name(_) | Reason::Connect { .. } | Reason::Http(_) | Reason::Late(_)
    );
    let verdict = if is_unreachable {
        "does not answer"
    } else {
        "cannot be used"
    };
    format!("the licence server {verdict}: {error}")
}

fn file_url(url: &str, key: &str) -> String {
    if url.contains(KEY_PLACEHOLDER) {
        return url.replace(KEY_PLACEHOLDER, key);
    }
    let (folder, query) = url.split_at(url.find(['?', '#']).unwrap_or(url.len()));
    format!("{}/{key}.license{query}", folder.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_a_folder_or_the_place_of_the_key() {
        for (url, file) in [
            (
                "https://example.net",
                "https://example.net/D14D7D0E.license",
            ),
            (
                "https://example.net/a/",
                "https://example.net/a/D14D7D0E.license",
            ),
            (
                "https://example.net/a?token=b/",
                "https://example.net/a/D14D7D0E.license?token=b/",
            ),
            (
                "https://example.net/get?id={key}",
                "https://example.net/get?id=D14D7D0E",
            ),
        ] {
            assert_eq!(file_url(url, "D14D7D0E"), file);
        }
    }
}
