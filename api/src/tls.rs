//! TLS 1.3 with certificates from PEM files, or plain HTTP on loopback.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, RwLock};

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use thiserror::Error;
use tokio_rustls::TlsAcceptor;

/// The certificates from a CA, by the name (SNI) for which a client must ask to get one.
pub(crate) type CertificatesByName = Arc<RwLock<BTreeMap<String, Arc<ServerConfig>>>>;

/// How the server is reached.
#[derive(Clone, PartialEq, Eq)]
pub enum Transport {
    Tls {
        /// The certificate and its chain.
        certificates_pem: Vec<u8>,
        key_pem: Vec<u8>,
    },
    /// Plain HTTP; refused unless the server listens on loopback.
    PlainOnLoopback,
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Tls { .. } => "Tls",
            Self::PlainOnLoopback => "PlainOnLoopback",
        })
    }
}

/// A transport that cannot be served.
#[derive(Debug, Error)]
pub enum TransportError {
    /// Plain HTTP on this address would send passwords unencrypted over the network.
    #[error("plain http is for loopback addresses only, not for {0}")]
    PlainBeyondLoopback(SocketAddr),
    #[error("read certificates")]
    Certificates(#[source] rustls::pki_types::pem::Error),
    #[error("read private key")]
    Key(#[source] rustls::pki_types::pem::Error),
    /// Certificate and key do not belong together.
    #[error("use certificate and private key")]
    Pair(#[source] rustls::Error),
}

/// Builds the TLS acceptor; `None` for plain HTTP.
pub(crate) fn acceptor(
    transport: &Transport,
    listen_address: SocketAddr,
) -> Result<Option<TlsAcceptor>, TransportError> {
    match transport {
        Transport::PlainOnLoopback if listen_address.ip().to_canonical().is_loopback() => Ok(None),
        Transport::PlainOnLoopback => Err(TransportError::PlainBeyondLoopback(listen_address)),
        Transport::Tls {
            certificates_pem,
            key_pem,
        } => acceptor_of(certificates_pem, key_pem).map(Some),
    }
}

/// Prepares TLS with this certificate.
pub(crate) fn acceptor_of(
    certificates_pem: &[u8],
    key_pem: &[u8],
) -> Result<TlsAcceptor, TransportError> {
    Ok(TlsAcceptor::from(Arc::new(server_config(
        certificates_pem,
        key_pem,
    )?)))
}

pub(crate) fn server_config(
    certificates_pem: &[u8],
    key_pem: &[u8],
) -> Result<ServerConfig, TransportError> {
    let certificates = CertificateDer::pem_slice_iter(certificates_pem)
        .collect::<Result<Vec<_>, _>>()
        .map_err(TransportError::Certificates)?;
    let key = PrivateKeyDer::from_pem_slice(key_pem).map_err(TransportError::Key)?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(TransportError::Pair)?
        .with_no_client_auth()
        .with_single_cert(certificates, key)
        .map_err(TransportError::Pair)?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}
