//! Identifies peers by mutual TLS 1.3. Both certificates come from the cluster's own CA and name
//! the host in a URI.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use log_format::ids::{ClusterId, HostId};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls13_signature};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error as TlsError,
    OtherError, PeerIncompatible, ServerConfig, SignatureScheme,
};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

/// Implements the methods that rustls requires of every verifier.
macro_rules! signature_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            _message: &[u8],
            _cert: &CertificateDer<'_>,
            _dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, TlsError> {
            Err(no_tls12())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, TlsError> {
            verify_tls13_signature(message, cert, dss, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}
pub(super) use signature_checks;

/// The ALPN protocol between peers. It keeps a peer port and a web port from being confused.
const ALPN: &[u8] = b"palisade-peer";
/// The ALPN protocol of hosts without a certificate. It reaches only the join service.
pub(super) const JOIN_ALPN: &[u8] = b"palisade-join";
/// The ALPN protocol of members that renew their certificate, even one that expired recently. It
/// reaches only the renewal service.
pub(super) const RENEW_ALPN: &[u8] = b"palisade-renew";
/// How long after its expiry a certificate can be renewed, so that a host can return after a long
/// downtime.
const RENEW_GRACE: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The certificates of a host in PEM.
#[derive(Clone)]
pub struct PeerTls {
    /// The cluster's CA certificates. There are two while one CA replaces the other.
    pub ca_pem: Vec<u8>,
    /// This host's certificate and its chain to a CA.
    pub cert_pem: Vec<u8>,
    /// The certificate's private key.
    pub key_pem: Vec<u8>,
}

/// Why the certificates of a host cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsSetupError {
    /// The data is not PEM, or has other content.
    #[error("read {what} from PEM")]
    Pem {
        what: &'static str,
        source: rustls_pki_types::pem::Error,
    },
    /// The part is missing.
    #[error("no {what} in PEM")]
    Missing { what: &'static str },
    /// A CA certificate is invalid.
    #[error("use certificate of the authority")]
    Authority { source: webpki::Error },
    /// This host's own certificate does not name it.
    #[error("own certificate")]
    OwnCertificate { source: IdentityError },
    /// This host's own certificate names another host.
    #[error("own certificate names host {named}")]
    WrongHost { named: HostId },
    /// The certificate belongs to another key.
    #[error("the private key does not belong to the certificate")]
    OtherKey,
    /// The TLS library rejects the certificates or the key.
    #[error("set up TLS")]
    Library { source: TlsError },
}

/// Why a certificate names no host of this cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("certificate cannot be read")]
    Unreadable,
    /// The certificate does not name exactly one host.
    #[error("certificate names {count} hosts")]
    Names {
        /// The number of named hosts.
        count: usize,
    },
    /// No CA in the certificate's chain has the key that the join token names.
    #[error("no authority in the chain has the key in the join token")]
    OtherAuthority,
    /// The certificate belongs to another cluster.
    #[error("certificate belongs to cluster {cluster}")]
    OtherCluster { cluster: ClusterId },
}

/// The URI by which a certificate names a host.
pub fn host_uri(cluster: ClusterId, host: HostId) -> String {
    format!("cluster:{cluster}/host/{host}")
}

/// The host that a certificate names, if it belongs to `cluster`. Does not check the signature.
pub fn host_of(
    certificate: &CertificateDer<'_>,
    cluster: ClusterId,
) -> Result<HostId, IdentityError> {
    let parsed = EndEntityCert::try_from(certificate).map_err(|_| IdentityError::Unreadable)?;
    let names: Vec<_> = parsed.valid_uri_names().filter_map(parse_uri).collect();
    match names.as_slice() {
        [(named, host)] if *named == cluster => Ok(*host),
        [(named, _)] => Err(IdentityError::OtherCluster { cluster: *named }),
        names => Err(IdentityError::Names { count: names.len() }),
    }
}

fn parse_uri(uri: &str) -> Option<(ClusterId, HostId)> {
    let (cluster, host) = uri.strip_prefix("cluster:")?.split_once("/host/")?;
    let parsed = (ClusterId::parse(cluster)?, HostId::new(host.parse().ok()?));
    // Only one spelling is valid, without leading zeros, signs or capitals.
    (host_uri(parsed.0, parsed.1) == uri && parsed.1.get() != 0).then_some(parsed)
}

/// The client and server configurations of a host.
#[derive(Clone)]
pub(super) struct TlsSetup {
    pub(super) client: Arc<ClientConfig>,
    pub(super) server: Arc<ServerConfig>,
    /// The configuration for joins. It requires no client certificate, and sends the CA
    /// certificates with the host's own, so that the joining host can check them against its token.
    pub(super) join_server: Arc<ServerConfig>,
    /// The configuration for renewals, which accepts a certificate that expired recently.
    pub(super) renew_server: Arc<ServerConfig>,
    pub(super) renew_client: Arc<ClientConfig>,
    /// Rejects expired certificates, without a grace period.
    verifier: Arc<ClusterVerifier>,
}

impl TlsSetup {
    pub(super) fn new(
        tls: &PeerTls,
        cluster: ClusterId,
        host: HostId,
    ) -> Result<Self, TlsSetupError> {
        let provider = Arc::new(ring::default_provider());
        let chain = parse_certificates(&tls.cert_pem, "certificate")?;
        let certified_host = chain.first().ok_or(IdentityError::Unreadable);
        let certified_host = certified_host.and_then(|certificate| host_of(certificate, cluster));
        let certified_host =
            certified_host.map_err(|source| TlsSetupError::OwnCertificate { source })?;
        if certified_host != host {
            return Err(TlsSetupError::WrongHost {
                named: certified_host,
            });
        }
        let key = || {
            PrivateKeyDer::from_pem_slice(&tls.key_pem).map_err(|source| TlsSetupError::Pem {
                what: "key",
                source,
            })
        };
        let verifier = Arc::new(ClusterVerifier::new(&tls.ca_pem, cluster, &provider)?);
        let lenient_verifier = Arc::new(ClusterVerifier {
            grace: RENEW_GRACE,
            ..(*verifier).clone()
        });
        let library_error = |source| match matches!(source, TlsError::InconsistentKeys(_)) {
            true => TlsSetupError::OtherKey,
            false => TlsSetupError::Library { source },
        };
        let mut client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(library_error)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&verifier) as Arc<dyn ServerCertVerifier>)
            .with_client_auth_cert(chain.clone(), key()?)
            .map_err(library_error)?;
        // Every connection checks the certificates again, so that an old session gives no access.
        client.resumption = Resumption::disabled();
        client.alpn_protocols = vec![ALPN.to_vec()];
        let mut renew_client = client.clone();
        renew_client.alpn_protocols = vec![RENEW_ALPN.to_vec()];
        let server = |clients: Arc<dyn ClientCertVerifier>, chain, alpn| {
            let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&[&rustls::version::TLS13])
                .map_err(library_error)?
                .with_client_cert_verifier(clients)
                .with_single_cert(chain, key()?)
                .map_err(library_error)?;
            Ok(Arc::new(without_resumption(config, alpn)))
        };
        let mut long_chain = chain.clone();
        long_chain.extend(parse_certificates(&tls.ca_pem, "authority")?);
        Ok(Self {
            client: Arc::new(client),
            renew_client: Arc::new(renew_client),
            server: server(
                Arc::clone(&verifier) as Arc<dyn ClientCertVerifier>,
                chain.clone(),
                ALPN,
            )?,
            renew_server: server(lenient_verifier, chain, RENEW_ALPN)?,
            join_server: server(
                WebPkiClientVerifier::no_client_auth(),
                long_chain,
                JOIN_ALPN,
            )?,
            verifier,
        })
    }

    /// Whether `renew_server` has accepted this chain only because of the grace period.
    pub(super) fn has_expired(&self, chain: &[CertificateDer<'_>]) -> bool {
        chain.split_first().is_some_and(|(certificate, rest)| {
            self.verifier
                .verify(certificate, rest, UnixTime::now(), KeyUsage::client_auth())
                .is_err()
        })
    }
}

/// Disables resumption, so that an old session gives no access.
pub(super) fn without_resumption(mut config: ServerConfig, alpn: &[u8]) -> ServerConfig {
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.alpn_protocols = vec![alpn.to_vec()];
    config
}

/// Builds the configuration of a client that knows only the hash of a CA's public key.
pub(super) fn pinned_client(pin: [u8; 32]) -> Result<ClientConfig, TlsSetupError> {
    let provider = Arc::new(ring::default_provider());
    let algorithms = provider.signature_verification_algorithms;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|source| TlsSetupError::Library { source })?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(PinnedVerifier { pin, algorithms }))
        .with_no_client_auth();
    client.resumption = Resumption::disabled();
    client.alpn_protocols = vec![JOIN_ALPN.to_vec()];
    Ok(client)
}

/// SHA-256 of a certificate's public key (SubjectPublicKeyInfo, DER), as in a join token.
pub fn key_hash(certificate: &CertificateDer<'_>) -> Result<[u8; 32], IdentityError> {
    let parsed = EndEntityCert::try_from(certificate).map_err(|_| IdentityError::Unreadable)?;
    let info = parsed.subject_public_key_info();
    let digest = ::ring::digest::digest(&::ring::digest::SHA256, info.as_ref());
    digest
        .as_ref()
        .try_into()
        .map_err(|_| IdentityError::Unreadable)
}

/// The key hashes of all CA certificates in `ca_pem`, in order; see [`key_hash`].
pub fn authority_hashes(ca_pem: &[u8]) -> Result<Vec<[u8; 32]>, TlsSetupError> {
    let authorities = parse_certificates(ca_pem, "authority")?;
    let hashes = authorities.iter().map(key_hash).collect::<Result<_, _>>();
    hashes.map_err(|source| TlsSetupError::OwnCertificate { source })
}

/// The [`key_hash`] of the CA in `ca_pem` that directly signed the first certificate in `cert_pem`,
/// if there is one. That certificate must be valid at the time `at`.
pub fn signing_authority_hash(
    cert_pem: &[u8],
    ca_pem: &[u8],
    at: UnixTime,
) -> Result<Option<[u8; 32]>, TlsSetupError> {
    let algorithms = ring::default_provider().signature_verification_algorithms;
    let certificate = parse_certificates(cert_pem, "certificate")?;
    let certificate = certificate.first().ok_or(TlsSetupError::Missing {
        what: "certificate",
    })?;
    let certificate = EndEntityCert::try_from(certificate)
        .map_err(|source| TlsSetupError::Authority { source })?;
    for authority in parse_certificates(ca_pem, "authority")? {
        let anchor = anchor_from_trusted_cert(&authority)
            .map_err(|source| TlsSetupError::Authority { source })?;
        let usage = KeyUsage::server_auth();
        let anchors = [anchor];
        if certificate
            .verify_for_usage(algorithms.all, &anchors, &[], at, usage, None, None)
            .is_ok()
        {
            let hash =
                key_hash(&authority).map_err(|source| TlsSetupError::OwnCertificate { source })?;
            return Ok(Some(hash));
        }
    }
    Ok(None)
}

pub fn certificate_pem(der: &[u8]) -> String {
    pem("CERTIFICATE", der)
}

pub(super) fn pem(label: &str, der: &[u8]) -> String {
    let mut pem = format!("-----BEGIN {label}-----\n");
    for (index, letter) in STANDARD.encode(der).chars().enumerate() {
        if index != 0 && index % 64 == 0 {
            pem.push('\n');
        }
        pem.push(letter);
    }
    pem.push_str(&format!("\n-----END {label}-----\n"));
    pem
}

/// The key hash of the first CA certificate in `ca_pem`; see [`key_hash`].
pub fn authority_hash(ca_pem: &[u8]) -> Result<[u8; 32], TlsSetupError> {
    let authorities = parse_certificates(ca_pem, "authority")?;
    let first = authorities
        .first()
        .ok_or(TlsSetupError::Missing { what: "authority" })?;
    key_hash(first).map_err(|source| TlsSetupError::OwnCertificate { source })
}

/// Accepts a server if its chain ends in the CA with the pinned key and its own certificate names a
/// host.
#[derive(Debug)]
struct PinnedVerifier {
    pin: [u8; 32],
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for PinnedVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        let is_pinned = |certificate: &&CertificateDer<'_>| key_hash(certificate) == Ok(self.pin);
        let authority = intermediates.iter().find(is_pinned);
        let authority =
            authority.ok_or_else(|| certificate_error(IdentityError::OtherAuthority))?;
        let anchor = anchor_from_trusted_cert(authority).map_err(certificate_error)?;
        let parsed = EndEntityCert::try_from(end_entity).map_err(certificate_error)?;
        let usage = KeyUsage::server_auth();
        parsed
            .verify_for_usage(
                self.algorithms.all,
                &[anchor],
                intermediates,
                now,
                usage,
                None,
                None,
            )
            .map_err(certificate_error)?;
        match parsed.valid_uri_names().filter_map(parse_uri).count() {
            1 => Ok(ServerCertVerified::assertion()),
            count => Err(certificate_error(IdentityError::Names { count })),
        }
    }

    signature_checks!();
}

fn parse_certificates(
    pem: &[u8],
    what: &'static str,
) -> Result<Vec<CertificateDer<'static>>, TlsSetupError> {
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let parsed = parsed.map_err(|source| TlsSetupError::Pem { what, source })?;
    if parsed.is_empty() {
        return Err(TlsSetupError::Missing { what });
    }
    Ok(parsed)
}

/// Accepts a certificate if a CA of the cluster signed it and it names a host of the cluster. The
/// connection checks later which host it is and whether that host is a member.
#[derive(Debug, Clone)]
struct ClusterVerifier {
    /// How long an expired client certificate is still accepted.
    grace: Duration,
    authorities: Vec<TrustAnchor<'static>>,
    cluster: ClusterId,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClusterVerifier {
    fn new(
        ca_pem: &[u8],
        cluster: ClusterId,
        provider: &CryptoProvider,
    ) -> Result<Self, TlsSetupError> {
        let authorities = parse_certificates(ca_pem, "authority")?
            .iter()
            .map(|certificate| {
                anchor_from_trusted_cert(certificate).map(|anchor| anchor.to_owned())
            })
            .collect::<Result<_, _>>()
            .map_err(|source| TlsSetupError::Authority { source })?;
        let algorithms = provider.signature_verification_algorithms;
        Ok(Self {
            grace: Duration::ZERO,
            authorities,
            cluster,
            algorithms,
        })
    }

    fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<(), TlsError> {
        let parsed = EndEntityCert::try_from(certificate).map_err(certificate_error)?;
        parsed
            .verify_for_usage(
                self.algorithms.all,
                &self.authorities,
                intermediates,
                now,
                usage,
                None,
                None,
            )
            .map_err(certificate_error)?;
        host_of(certificate, self.cluster)
            .map(|_| ())
            .map_err(certificate_error)
    }
}

fn certificate_error(error: impl std::error::Error + Send + Sync + 'static) -> TlsError {
    TlsError::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(error))))
}

pub(super) fn no_tls12() -> TlsError {
    TlsError::PeerIncompatible(PeerIncompatible::Tls12NotOffered)
}

impl ServerCertVerifier for ClusterVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        self.verify(end_entity, intermediates, now, KeyUsage::server_auth())?;
        Ok(ServerCertVerified::assertion())
    }

    signature_checks!();
}

impl ClientCertVerifier for ClusterVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, TlsError> {
        let verify = |at| self.verify(end_entity, intermediates, at, KeyUsage::client_auth());
        let grace_start = UnixTime::since_unix_epoch(
            Duration::from_secs(now.as_secs()).saturating_sub(self.grace),
        );
        // The certificate must be valid now, or have been valid at the beginning of the grace
        // period.
        verify(now).or_else(|error| {
            if self.grace.is_zero() {
                Err(error)
            } else {
                verify(grace_start)
            }
        })?;
        Ok(ClientCertVerified::assertion())
    }

    signature_checks!();
}
