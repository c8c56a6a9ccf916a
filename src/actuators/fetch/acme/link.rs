//! The HTTP client of the ACME library. It applies the same checks as for every request to the
//! outside.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, ensure};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::header::RETRY_AFTER;
use hyper::http::response::Parts;
use hyper::{Method, Request, Response};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use log_format::time::Timestamp;
use projections::lists::feeds::provider::retry_after;
use serde_json::Value;
use tokio::time::timeout;

use crate::fetch::{Fetcher, Reason, Target, header_text, read_body, redacted_url};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_ANSWER_BYTES: usize = 256 << 10;

#[derive(Clone)]
pub(super) struct AcmeHttpClient {
    fetcher: Fetcher,
    /// The `Retry-After` of the last response. The library drops it from error responses.
    last_retry_after: Arc<Mutex<Option<String>>>,
}

impl AcmeHttpClient {
    pub(super) fn new(fetcher: Fetcher) -> Self {
        Self {
            fetcher,
            last_retry_after: Arc::default(),
        }
    }

    pub(super) fn not_before(&self, now: Timestamp) -> Option<Timestamp> {
        retry_after(
            self.last_retry_after
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .as_ref()?,
            now,
        )
    }

    /// Gets a JSON document that needs no account.
    pub(super) async fn get_json(&self, url: &str) -> anyhow::Result<Value> {
        let response = timeout(
            RESPONSE_TIMEOUT,
            self.fetch(Request::get(url).body(Full::default())?),
        )
        .await;
        let (parts, body) = response.map_err(|_| Reason::Late(RESPONSE_TIMEOUT))??;
        ensure!(
            parts.status.is_success(),
            "the server says {}",
            parts.status
        );
        Ok(serde_json::from_slice(&body)?)
    }

    async fn fetch(&self, request: Request<Full<Bytes>>) -> anyhow::Result<(Parts, Vec<u8>)> {
        let target = Target::parse(&request.uri().to_string())
            .filter(Target::is_secure)
            .context("it is no URL with https://")?;
        let response = self
            .fetcher
            .send(&target, &self.fetcher.resolve(&target).await?, request)
            .await?;
        let (mut parts, body) = response.into_parts();
        let retry_after_text = header_text(&parts.headers, &RETRY_AFTER);
        // The library panics on a wait that overflows its clock, and on a `newNonce` that is not a
        // URL.
        if retry_after_text
            .as_ref()
            .and_then(|seconds| seconds.trim().parse::<u64>().ok())
            > Some(u32::MAX.into())
        {
            parts.headers.remove(RETRY_AFTER);
        }
        *self
            .last_retry_after
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = retry_after_text;
        Ok((
            parts,
            read_body(Response::new(body), MAX_ANSWER_BYTES).await?,
        ))
    }

    async fn exchange(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> anyhow::Result<BytesResponse> {
        let is_directory = request.method() == Method::GET;
        let (head, body) = request.into_parts();
        let (parts, mut body) = self
            .fetch(Request::from_parts(
                head,
                Full::new(body.collect().await?.to_bytes()),
            ))
            .await?;
        let mut json: Value = serde_json::from_slice(&body).unwrap_or_default();
        ensure!(
            parts.status.is_success() || (json.is_object() && !is_directory),
            "the server says {}",
            parts.status
        );
        let new_nonce_url = json
            .get("newNonce")
            .and_then(Value::as_str)
            .filter(|url| url.parse::<hyper::Uri>().is_ok());
        ensure!(
            !is_directory || new_nonce_url.is_some(),
            "it is no directory of ACME"
        );
        // The library takes a refusal's status from its body, where that member is optional.
        if !parts.status.is_success()
            && let Some(members) = json.as_object_mut()
        {
            members.insert("status".to_owned(), parts.status.as_u16().into());
            // The library also drops the URL at which a person agrees to new terms (RFC 8555,
            // 7.3.3).
            if let (Some(Value::String(page)), Some(Value::String(detail))) =
                (members.get("instance").cloned(), members.get_mut("detail"))
            {
                *detail += &format!("; see {page}");
            }
            body = json.to_string().into_bytes();
        }
        Ok(BytesResponse {
            parts,
            body: Box::new(Bytes::from(body)),
        })
    }
}

impl HttpClient for AcmeHttpClient {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let link = self.clone();
        let url = redacted_url(&request.uri().to_string());
        Box::pin(async move {
            let answer = timeout(RESPONSE_TIMEOUT, link.exchange(request)).await;
            answer
                .unwrap_or_else(|_| Err(Reason::Late(RESPONSE_TIMEOUT).into()))
                .map_err(|error| Error::Other(format!("ask {url}: {error}").into()))
        })
    }
}
