//! The address of a host's API, and how the client verifies the host's identity.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use config::{Config, console_certificate};
use hyper::Uri;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use super::{ClientError, Stream, trust};
use crate::Failure;

/// How long one address may take to accept a connection and finish the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// How many times a failed handshake with a pinned certificate is retried. While a host renews its
/// certificate, the pinned file and the console's certificate differ for a moment.
const RENEWAL_ATTEMPTS: usize = 20;
const RENEWAL_RETRY_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub struct Endpoint {
    /// The address that is tried first.
    pub(super) address: SocketAddr,
    /// The other addresses to which the host's name resolves.
    fallback_addresses: Vec<SocketAddr>,
    /// The `Host` header.
    pub(super) authority: String,
    /// The console's address for a browser on another machine.
    pub(super) url: String,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    /// The file with the only certificate that is accepted.
    pinned_certificate: Option<PathBuf>,
}

impl Endpoint {
    /// The host on this machine that has this configuration.
    pub fn local(config: &Config) -> Result<Self, ClientError> {
        let certificate =
            console_certificate::certificate_and_key(config).map(|(certificate, _)| certificate);
        let address = reachable_address(config.console.listen);
        let tls = certificate
            .map(trust::config_with_pinned_certificate)
            .transpose()?;
        let url = config.console_url();
        let tls = tls.map(|tls| (Arc::new(tls), address.ip().into()));
        Ok(Self {
            address,
            fallback_addresses: Vec::new(),
            authority: address.to_string(),
            url,
            tls,
            pinned_certificate: certificate.map(Path::to_owned),
        })
    }

    /// The host at a URL. Its certificate must be from a CA in the file `ca`. Without that file,
    /// the system's CAs are used.
    pub fn remote(server: &str, ca: Option<&Path>) -> Result<Self, Failure> {
        let Url {
            is_plain,
            authority,
            name,
            port,
        } = Url::parse(server).map_err(Failure::Usage)?;
        let tls = (!is_plain)
            .then(|| trust::config_with_authorities(ca))
            .transpose()
            .map_err(Failure::Usage)?;
        let resolve_context = || format!("find the address of {}", name.to_str());
        let addresses = (name.to_str().as_ref(), port)
            .to_socket_addrs()
            .with_context(resolve_context)?;
        let mut addresses = addresses.filter(|address| !is_plain || is_loopback(address.ip()));
        Ok(Self {
            address: addresses.next().with_context(resolve_context)?,
            fallback_addresses: addresses.collect(),
            url: format!("{}://{authority}", if is_plain { "http" } else { "https" }),
            authority,
            tls: tls.map(|tls| (Arc::new(tls), name)),
            pinned_certificate: None,
        })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Connects to the first address that answers.
    pub(super) async fn open(
        &self,
        local_address: Option<IpAddr>,
    ) -> Result<Box<dyn Stream>, ClientError> {
        let mut opened = self.open_at(self.address, local_address).await;
        for address in &self.fallback_addresses {
            if matches!(opened, Err(ClientError::Connect { .. })) {
                opened = self.open_at(*address, local_address).await;
            }
        }
        for _ in 0..RENEWAL_ATTEMPTS {
            let (Err(ClientError::Handshake { .. }), Some(file)) =
                (&opened, &self.pinned_certificate)
            else {
                break;
            };
            sleep(RENEWAL_RETRY_INTERVAL).await;
            let tls = Some((
                Arc::new(trust::config_with_pinned_certificate(file)?),
                self.address.ip().into(),
            ));
            opened = Self {
                tls,
                ..self.clone()
            }
            .open_at(self.address, local_address)
            .await;
        }
        opened
    }

    async fn open_at(
        &self,
        address: SocketAddr,
        local_address: Option<IpAddr>,
    ) -> Result<Box<dyn Stream>, ClientError> {
        let opened = timeout(CONNECT_TIMEOUT, self.connect(address, local_address)).await;
        opened
            .unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()))
            .map_err(
                |source| match source.get_ref().and_then(|inner| inner.downcast_ref()) {
                    Some(error) => ClientError::Handshake {
                        address,
                        advice: trust::advice(error),
                        source,
                    },
                    None => ClientError::Connect { address, source },
                },
            )
    }

    async fn connect(
        &self,
        address: SocketAddr,
        local_address: Option<IpAddr>,
    ) -> io::Result<Box<dyn Stream>> {
        let socket = if address.is_ipv4() {
            TcpSocket::new_v4()
        } else {
            TcpSocket::new_v6()
        }?;
        if let Some(local_address) = local_address {
            socket.bind(SocketAddr::new(local_address, 0))?;
        }
        let tcp = socket.connect(address).await?;
        tcp.set_nodelay(true)?;
        Ok(match &self.tls {
            None => Box::new(tcp),
            Some((tls, name)) => Box::new(
                TlsConnector::from(Arc::clone(tls))
                    .connect(name.clone(), tcp)
                    .await?,
            ),
        })
    }
}

/// A console's URL to which a token may be sent.
#[derive(Debug)]
struct Url {
    is_plain: bool,
    authority: String,
    name: ServerName<'static>,
    port: u16,
}

impl Url {
    fn parse(text: &str) -> Result<Self, String> {
        if text.contains('@') {
            return Err(
                "the server's address takes no user and no password; use --token-file".to_owned(),
            );
        }
        let escaped_text = text.escape_debug();
        let url = Self::split(text).ok_or_else(|| {
            format!(
                "'{escaped_text}' is not the address of a console, such as https://10.0.0.1:8443"
            )
        })?;
        let name = url.name.to_str().into_owned();
        if url.is_plain && name != "localhost" && !name.parse().is_ok_and(is_loopback) {
            return Err(format!(
                "'{escaped_text}' would send the token unencrypted; use https://{}",
                url.authority
            ));
        }
        Ok(url)
    }

    fn split(text: &str) -> Option<Self> {
        let uri: Uri = text.trim().parse().ok()?;
        let (is_plain, usual_port) = match uri.scheme_str()? {
            "https" => (false, 443),
            "http" => (true, 80),
            _ => return None,
        };
        let authority = uri.authority()?.to_string();
        let host = uri.host()?;
        let port = if authority == host {
            usual_port
        } else {
            uri.port_u16()?
        };
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()?;
        let is_root =
            matches!(uri.path().trim_end_matches('/'), "" | "/api/v1") && uri.query().is_none();
        is_root.then_some(Self {
            is_plain,
            authority,
            name,
            port,
        })
    }
}

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

/// The address on which this machine reaches a listener on `listen`.
fn reachable_address(listen: SocketAddr) -> SocketAddr {
    match listen.ip() {
        IpAddr::V4(address) if address.is_unspecified() => {
            (Ipv4Addr::LOCALHOST, listen.port()).into()
        }
        IpAddr::V6(address) if address.is_unspecified() => {
            (Ipv6Addr::LOCALHOST, listen.port()).into()
        }
        IpAddr::V4(_) | IpAddr::V6(_) => listen,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_host_and_port() {
        for (text, name, port) in [
            ("https://192.0.2.1:8443", "192.0.2.1", 8443),
            ("https://[2001:db8::1]:8443/", "2001:db8::1", 8443),
            ("https://a.example/api/v1", "a.example", 443),
            ("http://localhost:81", "localhost", 81),
            ("http://[::1]", "::1", 80),
        ] {
            let url = Url::parse(text).unwrap();
            assert_eq!((url.name.to_str().as_ref(), url.port), (name, port));
        }
        for text in [
            "",
            "192.0.2.1:8443",
            "ftp://a",
            "https://",
            "https://a:99999",
            "https://a/b",
            "https://a?b",
        ] {
            assert!(
                Url::parse(text).unwrap_err().contains("such as https://"),
                "{text}"
            );
        }
        assert!(
            !Url::parse("https://ada:hunter2@a.example")
                .unwrap_err()
                .contains("hunter2")
        );
    }

    #[test]
    fn plain_http_is_for_loopback_only() {
        for text in [
            "http://192.0.2.1:8443",
            "HTTP://a.example",
            "http://localhost.example",
            "http://[::]",
        ] {
            assert!(
                Url::parse(text).unwrap_err().contains("unencrypted"),
                "{text}"
            );
        }
    }
}
