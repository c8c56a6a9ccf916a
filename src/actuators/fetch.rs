//! Talks to servers outside the cluster: downloads databases and feeds, orders certificates and
//! sends mail. The main type is [`Fetcher`].
//!
//! A URL may come from a user, so it must not lead to servers that only this host can reach (SSRF).
//! A name is resolved once, and the connection goes to the address that was checked. Loopback,
//! private and similar networks, and this machine's own addresses, are refused unless the
//! configuration names them. The server must have a certificate that this machine trusts, and may
//! redirect only within the same host name.

pub mod acme;
mod address;
mod oauth;
mod refusal;
mod smtp;
#[cfg(test)]
mod tests;
mod trust;

use std::collections::BTreeSet;
use std::io::Read as _;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use flate2::read::MultiGzDecoder;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::http::uri::Scheme;
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use ipnet::IpNet;
use projections::common::url::WebUrl;
use rustls::client::WebPkiServerVerifier;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

pub use self::address::is_own;
pub use self::oauth::AccessToken;
pub use self::smtp::{OutgoingMail, Undelivered};
use self::trust::PinnedOrSigned;

/// The CA bundles of Debian and Alpine, Red Hat, and SUSE.
const SYSTEM_AUTHORITIES: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
];
const MAX_REDIRECTS: u32 = 3;
/// The time allowed for connecting, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum layers of gzip. Files are compressed once, and some servers compress the response
/// again.
const MAX_GZIP_LAYERS: u32 = 2;
/// The statuses whose `Retry-After` and body are passed on to the caller.
const DECLINED_STATUSES: [StatusCode; 3] = [
    StatusCode::BAD_REQUEST,
    StatusCode::TOO_MANY_REQUESTS,
    StatusCode::SERVICE_UNAVAILABLE,
];
/// The maximum number of bytes that are kept of the body of a [`DECLINED_STATUSES`] response.
const MAX_DECLINED_BYTES: usize = 4_096;
/// This provider of a feed explains its errors only to clients that ask for JSON.
const ABUSEIPDB_HOST: &str = "api.abuseipdb.com";
/// The magic number of gzip.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The settings for outgoing requests, from the start-up configuration.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outside {
    /// Private networks from which files may be fetched nevertheless, even without TLS.
    pub allow: BTreeSet<IpNet>,
    /// A file with CA certificates and server certificates that are trusted instead of the
    /// system's.
    pub ca: Option<PathBuf>,
}

/// Fetches files over HTTPS.
#[derive(Debug, Clone)]
pub struct Fetcher {
    outside: Outside,
    /// The hosts of the cluster.
    hosts: BTreeSet<IpAddr>,
    /// The only CA certificates that are trusted, as PEM.
    authorities: Option<String>,
}

/// A request for a file.
#[derive(Debug, Clone, Copy)]
pub struct FetchRequest<'a> {
    pub url: &'a str,
    /// The maximum size of the file, both compressed and uncompressed.
    pub max_bytes: usize,
    /// The timeout of the whole download.
    pub within: Duration,
    /// The version that the caller already has, for a conditional request.
    pub known_version: Option<&'a Version>,
}

/// The validators of a conditional request.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Version {
    /// The `ETag` header.
    pub etag: Option<String>,
    /// The `Last-Modified` header.
    pub modified: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fetched {
    /// The downloaded file, decompressed.
    File {
        bytes: Vec<u8>,
        /// The version to pass with the next request.
        version: Version,
    },
    /// The caller's version is still current.
    Unchanged,
}

/// A file could not be fetched.
#[derive(Debug, Error)]
#[error("fetch {url}: {reason}")]
pub struct FetchError {
    /// The URL, without the parts that may be secret.
    pub url: String,
    pub reason: Reason,
}

/// Why a file could not be fetched. The messages say what to do.
#[derive(Debug, Error)]
pub enum Reason {
    /// The URL cannot be parsed.
    #[error("it is no URL like https://example.net/list.txt")]
    NoUrl,
    /// The name has no address.
    #[error("the name does not resolve ({0}); look at it and at this host's resolver")]
    Name(std::io::Error),
    /// The URL leads to an address that is not public.
    #[error(
        "{address} is {what}; if that is right, add it to outside.allow in this host's configuration"
    )]
    Inside { address: IpAddr, what: &'static str },
    /// The URL has no TLS, so the file could be modified in transit.
    #[error(
        "it must begin with https://; only from networks in outside.allow files may come in clear"
    )]
    InClear,
    /// The CA certificates cannot be read.
    #[error("read authorities from {}: {problem}; install the package ca-certificates, or name a file in outside.ca", path.display())]
    Authorities { path: PathBuf, problem: String },
    /// Nothing listens there, or the certificate is for another name.
    #[error("connect to {address}: {source}")]
    Connect {
        address: SocketAddr,
        source: std::io::Error,
    },
    #[error("the server broke off: {0}")]
    Http(#[from] hyper::Error),
    /// The server responded with an error status.
    #[error("the server says {0}; open the URL in a browser")]
    Status(StatusCode),
    /// The server declines for now, or refuses the request: 400, 429 or 503.
    #[error("the server says {status}; try again later")]
    Declined {
        status: StatusCode,
        /// The `Retry-After` header.
        retry_after: Option<String>,
        /// The response's body, if it is short.
        body: Vec<u8>,
    },
    /// The server redirects to another host, or too often.
    #[error(
        "the server leads to {0}, which is another host or goes on for ever; give the URL where the file is"
    )]
    Redirect(String),
    /// The file exceeds this many bytes.
    #[error("it has more than {0} bytes")]
    TooLarge(usize),
    /// The file is not valid gzip.
    #[error("it is packed and damaged ({0}); try again")]
    Packed(std::io::Error),
    /// The download timed out.
    #[error("it did not come within {} s; try again", .0.as_secs())]
    Late(Duration),
}

/// A connection with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

impl Fetcher {
    /// A fetcher for a host whose cluster has these addresses.
    pub fn new(outside: Outside, hosts: impl IntoIterator<Item = IpAddr>) -> Self {
        Self {
            outside,
            hosts: hosts.into_iter().collect(),
            authorities: None,
        }
    }

    /// A copy of this fetcher with more hosts, such as those that joined since the start.
    #[must_use]
    pub fn with_hosts(&self, hosts: impl IntoIterator<Item = IpAddr>) -> Self {
        Self::new(
            self.outside.clone(),
            self.hosts.iter().copied().chain(hosts),
        )
    }

    /// A copy of this fetcher for one server. With `may_be_inside`, every address is allowed, which
    /// is for servers that were configured at a host's shell.
    fn for_server(&self, may_be_inside: bool) -> Self {
        let mut fetcher = self.clone();
        if may_be_inside {
            fetcher
                .outside
                .allow
                .extend([IpNet::V4(Default::default()), IpNet::V6(Default::default())]);
        }
        fetcher
    }

    /// Why a URL will be refused, as far as that is known without resolving a name.
    pub fn refusal_reason(&self, url: &str) -> Option<Reason> {
        let Some(Target { host, .. }) = Target::parse(url) else {
            return Some(Reason::NoUrl);
        };
        let address: IpAddr = if host == "localhost" {
            [127, 0, 0, 1].into()
        } else {
            host.parse().ok()?
        };
        self.special_use(address.to_canonical())
            .map(|what| Reason::Inside { address, what })
    }

    /// Checks a server to which another program will connect. That program resolves the name again
    /// and may take any of its addresses, so all must be allowed.
    pub async fn check_server(&self, host: &str, is_encrypted: bool) -> Result<(), Reason> {
        for address in crate::resolver::resolve(host).await.map_err(Reason::Name)? {
            if let Some(what) = self.special_use(address) {
                return Err(Reason::Inside { address, what });
            }
            if !is_encrypted && !self.is_allowed(address) {
                return Err(Reason::InClear);
            }
        }
        Ok(())
    }

    pub async fn fetch(&self, request: FetchRequest<'_>) -> Result<Fetched, FetchError> {
        let result = timeout(request.within, self.fetch_following_redirects(request)).await;
        let reason = match result {
            Ok(Ok(fetched)) => return Ok(fetched),
            Ok(Err(reason)) => reason,
            Err(_) => Reason::Late(request.within),
        };
        Err(FetchError {
            url: redacted_url(request.url),
            reason,
        })
    }

    /// Sends a message and succeeds if the server accepts it. Redirects are refused.
    pub async fn post(
        &self,
        url: &str,
        message: Request<Full<Bytes>>,
        within: Duration,
    ) -> Result<(), FetchError> {
        let posting = async {
            let target = Target::parse(url).ok_or(Reason::NoUrl)?;
            let addresses = self.resolve(&target).await?;
            let response = self.send(&target, &addresses, message).await?;
            match (
                response.status(),
                header_text(response.headers(), &header::RETRY_AFTER),
            ) {
                (status, _) if status.is_success() => Ok(()),
                (status, None) => Err(Reason::Status(status)),
                (status, retry_after) => Err(Reason::Declined {
                    status,
                    retry_after,
                    body: Vec::new(),
                }),
            }
        };
        let posted = timeout(within, posting)
            .await
            .unwrap_or(Err(Reason::Late(within)));
        posted.map_err(|reason| FetchError {
            url: redacted_url(url),
            reason,
        })
    }

    async fn fetch_following_redirects(
        &self,
        request: FetchRequest<'_>,
    ) -> Result<Fetched, Reason> {
        let mut target = Target::parse(request.url).ok_or(Reason::NoUrl)?;
        let addresses = self.resolve(&target).await?;
        for _ in 0..=MAX_REDIRECTS {
            let response = self
                .send_get(&target, &addresses, request.known_version)
                .await?;
            let status = response.status();
            let location = if status.is_redirection() {
                response.headers().get(header::LOCATION)
            } else {
                None
            };
            if status == StatusCode::NOT_MODIFIED
                && request
                    .known_version
                    .is_some_and(|known| *known != Version::default())
            {
                return Ok(Fetched::Unchanged);
            } else if let Some(location) = location {
                let location = String::from_utf8_lossy(location.as_bytes());
                target = target
                    .redirect_target(&location)
                    .ok_or_else(|| Reason::Redirect(redacted_url(&location)))?;
            } else if status == StatusCode::OK {
                let [etag, modified] = [header::ETAG, header::LAST_MODIFIED]
                    .map(|name| header_text(response.headers(), &name));
                let packed = read_body(response, request.max_bytes).await?;
                let bytes = unpack_on_blocking_thread(packed, request.max_bytes).await?;
                return Ok(Fetched::File {
                    bytes,
                    version: Version { etag, modified },
                });
            } else if DECLINED_STATUSES.contains(&status) {
                let retry_after = header_text(response.headers(), &header::RETRY_AFTER);
                let body = read_body(response, MAX_DECLINED_BYTES)
                    .await
                    .and_then(|body| unpack(body, MAX_DECLINED_BYTES));
                return Err(Reason::Declined {
                    status,
                    retry_after,
                    body: body.unwrap_or_default(),
                });
            } else {
                return Err(Reason::Status(status));
            }
        }
        Err(Reason::Redirect(target.uri.path().to_owned()))
    }

    /// Resolves a server's name to the addresses from which files may be fetched.
    async fn resolve(&self, target: &Target) -> Result<Vec<IpAddr>, Reason> {
        let resolved = crate::resolver::resolve(&target.host)
            .await
            .map_err(Reason::Name)?;
        let mut refusal = None;
        let mut usable = Vec::new();
        for address in resolved {
            match self.special_use(address) {
                Some(purpose) => {
                    refusal = Some(Reason::Inside {
                        address,
                        what: purpose,
                    })
                }
                None => usable.push(address),
            }
        }
        match refusal {
            Some(refusal) if usable.is_empty() => Err(refusal),
            _ if usable.is_empty() => Err(Reason::Name(std::io::ErrorKind::NotFound.into())),
            _ => Ok(usable),
        }
    }

    fn is_allowed(&self, address: IpAddr) -> bool {
        self.outside
            .allow
            .iter()
            .any(|network| network.contains(&address))
    }

    /// The purpose of a special-use address; `None` if the address is public.
    fn special_use(&self, address: IpAddr) -> Option<&'static str> {
        if self.is_allowed(address) {
            return None;
        }
        let cluster_host = || {
            self.hosts
                .contains(&address)
                .then_some("a host of this cluster")
        };
        address::special_purpose(address)
            .or_else(cluster_host)
            .or_else(|| address::is_own(address).then_some("this machine"))
    }

    async fn send_get(
        &self,
        target: &Target,
        addresses: &[IpAddr],
        known: Option<&Version>,
    ) -> Result<Response<Incoming>, Reason> {
        let mut request = Request::builder().header(header::ACCEPT_ENCODING, "gzip");
        if target.host == ABUSEIPDB_HOST {
            request = request.header(header::ACCEPT, "application/json");
        }
        if let Some(etag) = known.and_then(|known| known.etag.as_ref()) {
            request = request.header(header::IF_NONE_MATCH, etag);
        }
        if let Some(modified) = known.and_then(|known| known.modified.as_ref()) {
            request = request.header(header::IF_MODIFIED_SINCE, modified);
        }
        let request = request.body(Full::default()).map_err(|_| Reason::NoUrl)?;
        self.send(target, addresses, request).await
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "a shell: the connection needs a task of its own"
    )]
    async fn send(
        &self,
        target: &Target,
        addresses: &[IpAddr],
        mut request: Request<Full<Bytes>>,
    ) -> Result<Response<Incoming>, Reason> {
        let stream = self.connect(target, addresses).await?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection); // It ends with the answer.
        let path = target
            .uri
            .path_and_query()
            .map_or("/", |path| path.as_str());
        *request.uri_mut() = path.parse().map_err(|_| Reason::NoUrl)?;
        let authority = target
            .uri
            .authority()
            .map_or("", |authority| authority.as_str());
        let host = HeaderValue::from_str(authority).map_err(|_| Reason::NoUrl)?;
        let agent = HeaderValue::from_static(concat!("palisade/", env!("CARGO_PKG_VERSION")));
        request
            .headers_mut()
            .extend([(header::HOST, host), (header::USER_AGENT, agent)]);
        Ok(sender.send_request(request).await?)
    }

    async fn connect(
        &self,
        target: &Target,
        addresses: &[IpAddr],
    ) -> Result<Box<dyn Stream>, Reason> {
        let tls = match target.is_secure() {
            true => Some(TlsConnector::from(Arc::new(self.tls_config()?))),
            false if addresses.iter().all(|address| self.is_allowed(*address)) => None,
            false => return Err(Reason::InClear),
        };
        let mut last_error = Reason::NoUrl;
        for address in addresses {
            let address = SocketAddr::new(*address, target.port());
            let connecting = async {
                let tcp = TcpStream::connect(address).await?;
                let Some(tls) = &tls else {
                    return Ok(Box::new(tcp) as Box<dyn Stream>);
                };
                let name =
                    ServerName::try_from(target.host.clone()).map_err(std::io::Error::other)?;
                Ok(Box::new(tls.connect(name, tcp).await?) as Box<dyn Stream>)
            };
            match timeout(CONNECT_TIMEOUT, connecting)
                .await
                .unwrap_or_else(|elapsed| Err(elapsed.into()))
            {
                Ok(stream) => return Ok(stream),
                Err(source) => last_error = Reason::Connect { address, source },
            }
        }
        Err(last_error)
    }

    /// A TLS configuration with the CA certificates that this machine trusts. They are read each
    /// time, since the system updates them.
    fn tls_config(&self) -> Result<ClientConfig, Reason> {
        let path = self
            .outside
            .ca
            .as_deref()
            .unwrap_or_else(|| system_authorities());
        let refuse = |problem: String| Reason::Authorities {
            path: path.to_owned(),
            problem,
        };
        let mut roots = RootCertStore::empty();
        let pem = self
            .authorities
            .clone()
            .map_or_else(|| crate::text_file::read_pem(path), Ok);
        let pem = pem.map_err(|error| refuse(error.to_string()))?;
        let mut pinned =
            Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).filter_map(Result::ok));
        roots.add_parsable_certificates(pinned.iter().cloned());
        // Certificates are pinned only if they were configured, never those of the system's bundle.
        pinned.retain(|_| self.outside.ca.is_some() || self.authorities.is_some());
        if roots.is_empty() {
            return Err(refuse("it holds no certificate".to_owned()));
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let authorities =
            WebPkiServerVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
        let authorities = authorities
            .build()
            .map_err(|error| refuse(error.to_string()))?;
        let verifier = Arc::new(PinnedOrSigned {
            pinned,
            authorities,
        });
        let versions =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let versions = versions.map_err(|error| refuse(error.to_string()))?;
        Ok(versions
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_no_client_auth())
    }
}

/// The path of this system's CA bundle.
pub fn system_authorities() -> &'static Path {
    SYSTEM_AUTHORITIES
        .into_iter()
        .map(Path::new)
        .find(|path| path.exists())
        .unwrap_or(Path::new(SYSTEM_AUTHORITIES[0]))
}

/// A parsed URL.
struct Target {
    uri: Uri,
    /// The host name or address, without the brackets of IPv6.
    host: String,
}

impl Target {
    fn parse(url: &str) -> Option<Self> {
        WebUrl::parse(url.as_bytes())
            .ok()
            .map(|WebUrl { uri, host }| Self { uri, host })
    }

    fn is_secure(&self) -> bool {
        self.uri.scheme() == Some(&Scheme::HTTPS)
    }

    fn port(&self) -> u16 {
        self.uri
            .port_u16()
            .unwrap_or(if self.is_secure() { 443 } else { 80 })
    }

    /// The target of a redirect; `None` unless it stays on the same host and keeps TLS.
    fn redirect_target(&self, location: &str) -> Option<Self> {
        let scheme = self.uri.scheme_str()?;
        let authority = self.uri.authority()?;
        let folder = || {
            self.uri
                .path()
                .rsplit_once('/')
                .map_or("", |(folder, _)| folder)
        };
        let next = match location {
            absolute if absolute.contains("://") => Self::parse(absolute)?,
            without_scheme if without_scheme.starts_with("//") => {
                Self::parse(&format!("{scheme}:{without_scheme}"))?
            }
            path if path.starts_with('/') => Self::parse(&format!("{scheme}://{authority}{path}"))?,
            name => Self::parse(&format!("{scheme}://{authority}{}/{name}", folder()))?,
        };
        (next.host == self.host && (next.is_secure() || !self.is_secure())).then_some(next)
    }
}

/// Whether the text is a URL from which a file can be fetched. It may contain placeholders such as
/// `{month}`.
pub fn is_url(text: &str) -> bool {
    Target::parse(&text.replace(['{', '}'], "")).is_some()
}

/// Removes the secrets from a URL: the query often contains a key, and the part before an `@` a
/// password.
fn redacted_url(url: &str) -> String {
    let url = url.split(['?', '#']).next().unwrap_or_default();
    let secret = url
        .find("://")
        .zip(url.rfind('@'))
        .filter(|(scheme, at)| scheme < at);
    let url = secret
        .and_then(|(scheme, at)| Some(format!("{}://{}", url.get(..scheme)?, url.get(at + 1..)?)))
        .unwrap_or_else(|| url.to_owned());
    log_format::event::Text::new(url.as_bytes()).visible()
}

fn header_text(headers: &HeaderMap, name: &HeaderName) -> Option<String> {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned)
}

async fn read_body(response: Response<Incoming>, max_bytes: usize) -> Result<Vec<u8>, Reason> {
    let mut body = response.into_body();
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let Ok(part) = frame?.into_data() else {
            continue;
        };
        if max_bytes < bytes.len().saturating_add(part.len()) {
            return Err(Reason::TooLarge(max_bytes));
        }
        bytes.extend_from_slice(&part);
    }
    Ok(bytes)
}

/// Runs [`unpack`] on a thread that may block.
async fn unpack_on_blocking_thread(packed: Vec<u8>, max_bytes: usize) -> Result<Vec<u8>, Reason> {
    let unpacked = tokio::task::spawn_blocking(move || unpack(packed, max_bytes)).await;
    unpacked.map_err(|error| Reason::Packed(std::io::Error::other(error)))?
}

/// Decompresses gzip. Other bytes are returned as they are.
pub fn unpack(mut bytes: Vec<u8>, max_bytes: usize) -> Result<Vec<u8>, Reason> {
    let read_limit = u64::try_from(max_bytes)
        .unwrap_or(u64::MAX)
        .saturating_add(1);
    for _ in 0..MAX_GZIP_LAYERS {
        if !bytes.starts_with(&GZIP_MAGIC) {
            break;
        }
        let mut unpacked = Vec::new();
        MultiGzDecoder::new(bytes.as_slice())
            .take(read_limit)
            .read_to_end(&mut unpacked)
            .map_err(Reason::Packed)?;
        if max_bytes < unpacked.len() {
            return Err(Reason::TooLarge(max_bytes));
        }
        bytes = unpacked;
    }
    Ok(bytes)
}
