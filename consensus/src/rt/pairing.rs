//! Connections between two paired clusters, on the cluster port of one of them.
//!
//! Each side has a key for this pairing alone, and knows the hash of the other side's key. No CA is
//! involved, so neither key gives access to anything else in either cluster.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use log_format::ids::PairingId;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, ring, verify_tls13_signature};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error as TlsError,
    ServerConfig, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio_rustls::{StartHandshake, TlsConnector};

use super::bulk::{RawStream, Serving};
use super::tls::{key_hash, no_tls12, signature_checks, without_resumption};

/// The ALPN protocol of paired clusters. Such a connection reaches only the [`PairingHandler`].
pub(super) const PAIRING_ALPN: &[u8] = b"palisade-site";
/// The suffix after the pairing's id in the TLS server name.
const NAME_SUFFIX: &str = ".invalid";

/// One side's key for a pairing, with a self-signed certificate.
#[derive(Clone)]
pub struct PairingKey {
    /// The certificate in DER.
    pub certificate: Vec<u8>,
    /// The key in PKCS #8.
    pub key: Vec<u8>,
}

impl PairingKey {
    /// The hash by which the other side knows this key.
    pub fn pin(&self) -> Option<[u8; 32]> {
        key_hash(&CertificateDer::from(self.certificate.as_slice())).ok()
    }

    fn chain_and_key(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        (
            vec![self.certificate.clone().into()],
            PrivateKeyDer::Pkcs8(self.key.clone().into()),
        )
    }
}

/// A client that has proved that it owns its key. The key is not yet compared with the pairing's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PairingClient {
    /// The pairing that the client has named.
    pub pairing: PairingId,
    /// The hash of the client's key.
    pub pin: [u8; 32],
}

/// Serves connections from paired clusters.
pub trait PairingHandler: Send + Sync + 'static {
    /// This cluster's key for a pairing; `None`: there is no such pairing.
    fn key(
        &self,
        pairing: PairingId,
    ) -> Pin<Box<dyn Future<Output = Option<PairingKey>> + Send + '_>>;

    /// Whether a client is the paired cluster. Any other client counts as unauthenticated.
    fn is_paired(&self, client: PairingClient) -> bool;

    /// Serves a connection until it ends.
    fn serve(self: Arc<Self>, client: PairingClient, stream: RawStream) -> Serving;
}

/// Connects to the cluster whose key has the hash `pin`. There is no timeout.
pub async fn connect(
    address: SocketAddr,
    pairing: PairingId,
    key: &PairingKey,
    pin: [u8; 32],
) -> io::Result<RawStream> {
    let (chain, key) = key.chain_and_key();
    let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(KeyVerifier::of(Some(pin)))
        .with_client_auth_cert(chain, key)
        .map_err(io::Error::other)?;
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![PAIRING_ALPN.to_vec()];
    let name = ServerName::try_from(format!("{pairing}{NAME_SUFFIX}")).map_err(io::Error::other)?;
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(RawStream::new(
        TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await?
            .into(),
    ))
}

/// Finishes the handshake of a client that has asked for [`PAIRING_ALPN`].
pub(super) async fn accept(
    handler: &dyn PairingHandler,
    start: StartHandshake<TcpStream>,
) -> io::Result<(PairingClient, RawStream)> {
    let unknown = || io::Error::other("the client names no pairing of this cluster");
    let pairing = start
        .client_hello()
        .server_name()
        .and_then(|name| PairingId::parse(name.strip_suffix(NAME_SUFFIX)?));
    let pairing = pairing.ok_or_else(unknown)?;
    let (chain, key) = handler
        .key(pairing)
        .await
        .ok_or_else(unknown)?
        .chain_and_key();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(io::Error::other)?
        .with_client_cert_verifier(KeyVerifier::of(None))
        .with_single_cert(chain, key)
        .map_err(io::Error::other)?;
    let stream = start
        .into_stream(Arc::new(without_resumption(config, PAIRING_ALPN)))
        .await?;
    let certificate = stream
        .get_ref()
        .1
        .peer_certificates()
        .and_then(<[_]>::first)
        .ok_or_else(unknown)?;
    let pin = key_hash(certificate).map_err(io::Error::other)?;
    Ok((
        PairingClient { pairing, pin },
        RawStream::new(stream.into()),
    ))
}

/// Verifies that the other side owns the key in its certificate, and ignores the rest of the
/// certificate.
#[derive(Debug)]
struct KeyVerifier {
    /// The hash that the key must have; `None`: the caller compares it after the handshake.
    pin: Option<[u8; 32]>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl KeyVerifier {
    fn of(pin: Option<[u8; 32]>) -> Arc<Self> {
        Arc::new(Self {
            pin,
            algorithms: ring::default_provider().signature_verification_algorithms,
        })
    }

    fn check(&self, certificate: &CertificateDer<'_>) -> Result<(), TlsError> {
        let is_right =
            key_hash(certificate).is_ok_and(|hash| self.pin.is_none_or(|pin| pin == hash));
        is_right.then_some(()).ok_or(TlsError::InvalidCertificate(
            CertificateError::UnknownIssuer,
        ))
    }
}

impl ServerCertVerifier for KeyVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        self.check(end_entity)
            .map(|()| ServerCertVerified::assertion())
    }

    signature_checks!();
}

impl ClientCertVerifier for KeyVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, TlsError> {
        self.check(end_entity)
            .map(|()| ClientCertVerified::assertion())
    }

    signature_checks!();
}
