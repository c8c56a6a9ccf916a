//! Certificates for joining hosts, and renewals for members.
//!
//! ```text
//!  joiner                                                 member
//!  knows J1.<hash of the authority's key>.<id>.<secret>
//!    ── TLS, no client certificate, ALPN palisade-join ──>
//!    <── chain with the authority: its key's hash is checked before anything is sent
//!    ── Join{token id, public key, details, signatures} ─> JoinHandler: finds token, checks, signs
//!    <── Certified{certificate, authorities, details}
//! ```
//!
//! There are two signatures, both over the TLS exporter, so they are worthless on another
//! connection. One is made with the key to be certified and proves that the joiner owns it. The
//! other one is made with a key that is derived from the token's secret. The log holds only its
//! public half, with which no host can join. The secret itself is never sent.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use log_format::ids::{ClusterId, HostId};
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_ASN1, ECDSA_P256_SHA256_ASN1_SIGNING, ED25519, EcdsaKeyPair, Ed25519KeyPair,
    KeyPair as _, UnparsedPublicKey,
};
use rustls::AlertDescription;
use rustls_pki_types::ServerName;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::frame::{self, Extra, Frame};
use super::proto::peer;
use super::tls::{self, PeerTls, TlsSetup, TlsSetupError};

/// The maximum size of a request. It is small, since the client is not authenticated yet.
pub(super) const MAX_REQUEST: usize = 8 << 10;
/// The maximum size of a response, which has a certificate, two CA certificates and the members.
const MAX_ANSWER: usize = 256 << 10;
/// The timeout for connecting.
const CONNECT_TIME: Duration = Duration::from_secs(5);
/// Maximum time for the response. A leader must be found and an entry committed.
pub(super) const ANSWER_TIME: Duration = Duration::from_secs(30);
/// Reason for refusing a certificate to a removed host.
const REMOVED_REASON: &str = "the host does not belong to the cluster any more";
const EXPORTER_LABEL: &[u8] = b"EXPORTER-palisade-join-1";
const VERSION: &str = "J1";

/// A token that lets one host join once.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken {
    authority: [u8; 32],
    id: [u8; 16],
    secret: [u8; 32],
}

/// Why a text is not a valid join token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The text does not consist of the version and three other parts, separated by dots.
    #[error("a join token looks like J1.<authority>.<id>.<secret>; copy it whole")]
    Shape,
    /// A part is damaged.
    #[error("the {part} of the join token is damaged; copy it whole")]
    Part { part: &'static str },
}

impl JoinToken {
    /// Creates a token for the cluster whose CA key has the hash `authority`. `id` and `secret` are
    /// random.
    pub const fn new(authority: [u8; 32], id: [u8; 16], secret: [u8; 32]) -> Self {
        Self {
            authority,
            id,
            secret,
        }
    }

    /// Parses the output of [`fmt::Display`].
    pub fn parse(text: &str) -> Result<Self, TokenError> {
        let parts: Vec<&str> = text.trim().split('.').collect();
        let [VERSION, authority, id, secret] = parts.as_slice() else {
            return Err(TokenError::Shape);
        };
        Ok(Self {
            authority: decode(authority, "authority")?,
            id: decode(id, "id")?,
            secret: decode(secret, "secret")?,
        })
    }

    /// The public id of the token.
    pub const fn id(&self) -> [u8; 16] {
        self.id
    }

    /// The public key that the log stores for the token. It verifies a signature made with the
    /// secret, but cannot make one.
    pub fn verifier(&self) -> Option<[u8; 32]> {
        self.key()
            .and_then(|key| key.public_key().as_ref().try_into().ok())
    }

    fn key(&self) -> Option<Ed25519KeyPair> {
        Ed25519KeyPair::from_seed_unchecked(&self.secret).ok()
    }
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            authority,
            id,
            secret,
        } = self;
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        write!(
            f,
            "{VERSION}.{}.{}.{}",
            encode(authority),
            encode(id),
            encode(secret)
        )
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JoinToken({})", URL_SAFE_NO_PAD.encode(self.id))
    }
}

fn decode<const N: usize>(text: &str, part: &'static str) -> Result<[u8; N], TokenError> {
    let bytes = URL_SAFE_NO_PAD
        .decode(text)
        .map_err(|_| TokenError::Part { part })?;
    bytes.try_into().map_err(|_| TokenError::Part { part })
}

/// The private key of this host. It never leaves the host.
pub struct HostKey {
    pair: EcdsaKeyPair,
    pkcs8: Vec<u8>,
}

impl HostKey {
    pub fn generate() -> Result<Self, JoinError> {
        let random = SystemRandom::new();
        let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
        let document =
            EcdsaKeyPair::generate_pkcs8(algorithm, &random).map_err(|_| JoinError::Key)?;
        let pkcs8 = document.as_ref().to_vec();
        let pair =
            EcdsaKeyPair::from_pkcs8(algorithm, &pkcs8, &random).map_err(|_| JoinError::Key)?;
        Ok(Self { pair, pkcs8 })
    }

    /// The private key in PEM. Only this host may read it.
    pub fn pem(&self) -> String {
        tls::pem("PRIVATE KEY", &self.pkcs8)
    }

    /// The public key: P-256, uncompressed.
    pub fn public_key(&self) -> Bytes {
        Bytes::copy_from_slice(self.pair.public_key().as_ref())
    }

    fn sign(&self, text: &[u8]) -> Result<Bytes, JoinError> {
        let signature = self
            .pair
            .sign(&SystemRandom::new(), text)
            .map_err(|_| JoinError::Key)?;
        Ok(Bytes::copy_from_slice(signature.as_ref()))
    }
}

/// The request of a joining host, which has proved that it owns the public key.
#[derive(Debug, Clone)]
pub struct JoinRequest {
    /// The public id of the token.
    pub token: [u8; 16],
    /// The public key to be certified: P-256, uncompressed.
    pub public_key: Bytes,
    /// Opaque details about the joining host.
    pub details: Bytes,
    /// The address that the connection came from.
    pub source: IpAddr,
    text: Vec<u8>,
    signature: Bytes,
}

impl JoinRequest {
    /// Whether the request is signed with the token secret whose public key is `verifier`.
    pub fn is_proven_by(&self, verifier: &[u8; 32]) -> bool {
        UnparsedPublicKey::new(&ED25519, verifier)
            .verify(&self.text, &self.signature)
            .is_ok()
    }
}

/// Result of a request for a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Certified {
    Issued {
        certificate_pem: Vec<u8>,
        /// The CA certificates to trust.
        ca_pem: Vec<u8>,
        /// Opaque information for a new host.
        details: Bytes,
    },
    /// Another host signs certificates, and the client should ask that host.
    Elsewhere { address: SocketAddr },
    Refused {
        /// The reason, as text for the administrator.
        reason: String,
    },
}

pub type Answer<'a> = Pin<Box<dyn Future<Output = Certified> + Send + 'a>>;

/// Issues certificates, or knows the host that does. Unauthenticated clients can call it, so a
/// refusal must be cheap.
pub trait JoinHandler: Send + Sync + 'static {
    /// Handles a joining host with a token.
    fn join(&self, request: JoinRequest) -> Answer<'_>;

    /// Renews a member's certificate for this public key, which the member has proved to own.
    fn renew(&self, host: HostId, public_key: Bytes) -> Answer<'_>;

    /// Renews the certificate of a member after it has expired. The member cannot vote until it has
    /// a new one, so there may be no leader to wait for.
    fn renew_expired(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        self.renew(host, public_key)
    }

    /// Whether this host was removed from the cluster. False for a host that is not known yet.
    fn was_removed(&self, host: HostId) -> bool;

    /// Whether a host with a certificate of the cluster may have joined after this host's last
    /// membership update.
    fn may_be_new(&self, host: HostId) -> bool {
        let _ = host;
        false
    }
}

/// Why a join or a renewal yielded no certificate.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// A key cannot be generated or used.
    #[error("make a key")]
    Key,
    #[error("set up TLS")]
    Tls(#[from] TlsSetupError),
    /// The host cannot be reached, or its certificate does not match the token or the CA.
    #[error("connect to {address}")]
    Connect {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    /// Another service, such as the console, listens on that port.
    #[error(
        "{address} is not a peer port; use the port for the cluster's other hosts, such as 7100"
    )]
    OtherPort { address: SocketAddr },
    /// The host does not match the token.
    #[error(
        "{address} belongs to another cluster than the token, or has a newer authority; create a new token there"
    )]
    OtherAuthority { address: SocketAddr },
    /// The response took too long.
    #[error("no answer from {address} in time")]
    Silent { address: SocketAddr },
    /// The connection was lost, or the host does not support joining.
    #[error("lost the connection to {address}")]
    Broken { address: SocketAddr },
}

impl JoinError {
    /// Turns a failed handshake into an error that helps the administrator who gave the token and
    /// the address.
    fn explained_to_joiner(self) -> Self {
        let Self::Connect { address, source } = self else {
            return self;
        };
        match source.get_ref().and_then(|source| source.downcast_ref()) {
            Some(
                rustls::Error::AlertReceived(AlertDescription::NoApplicationProtocol)
                | rustls::Error::InvalidMessage(_),
            ) => Self::OtherPort { address },
            Some(rustls::Error::InvalidCertificate(_)) => Self::OtherAuthority { address },
            Some(_) | None => Self::Connect { address, source },
        }
    }
}

/// Asks the host at `address` for permission to join. That host is verified against the token
/// before anything is sent.
pub async fn join(
    token: &JoinToken,
    address: SocketAddr,
    key: &HostKey,
    details: Bytes,
) -> Result<Certified, JoinError> {
    join_from(None, token, address, key, details).await
}

/// Does the same as [`join`], but connects from a given local address. This proves to the other
/// host that this machine has that address.
pub async fn join_from(
    source: Option<IpAddr>,
    token: &JoinToken,
    address: SocketAddr,
    key: &HostKey,
    details: Bytes,
) -> Result<Certified, JoinError> {
    let connected = connect(tls::pinned_client(token.authority)?, source, address).await;
    let mut stream = connected.map_err(JoinError::explained_to_joiner)?;
    let signed_bytes = bytes_to_sign(
        &require_tls_secret(stream.get_ref().1, address)?,
        &[&token.id, &key.public_key(), &details],
    );
    let mut request = peer::Join::new();
    request.token_id = Bytes::copy_from_slice(&token.id);
    request.public_key = key.public_key();
    request.details = details;
    request.key_signature = key.sign(&signed_bytes)?;
    let proof = token.key().ok_or(JoinError::Key)?.sign(&signed_bytes);
    request.token_signature = Bytes::copy_from_slice(proof.as_ref());
    send_request(&mut stream, &Extra::Join(request), address).await
}

/// Asks the host at `address` to renew this member's certificate.
pub async fn renew(
    tls: &PeerTls,
    cluster: ClusterId,
    host: HostId,
    address: SocketAddr,
    key: &HostKey,
) -> Result<Certified, JoinError> {
    let setup = TlsSetup::new(tls, cluster, host)?;
    let mut stream = connect((*setup.renew_client).clone(), None, address).await?;
    let signed_bytes = bytes_to_sign(
        &require_tls_secret(stream.get_ref().1, address)?,
        &[&key.public_key()],
    );
    let mut request = peer::Renew::new();
    request.public_key = key.public_key();
    request.key_signature = key.sign(&signed_bytes)?;
    send_request(&mut stream, &Extra::Renew(request), address).await
}

async fn connect(
    config: rustls::ClientConfig,
    source: Option<IpAddr>,
    address: SocketAddr,
) -> Result<TlsStream<TcpStream>, JoinError> {
    let connecting = async {
        let socket = if address.is_ipv4() {
            TcpSocket::new_v4()
        } else {
            TcpSocket::new_v6()
        }?;
        if let Some(source) = source {
            socket.bind(SocketAddr::new(source, 0))?;
        }
        let stream = socket.connect(address).await?;
        let name = ServerName::IpAddress(address.ip().into());
        TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await
    };
    let connected = timeout(CONNECT_TIME, connecting)
        .await
        .map_err(|_| JoinError::Silent { address })?;
    connected.map_err(|source| JoinError::Connect { address, source })
}

async fn send_request(
    stream: &mut TlsStream<TcpStream>,
    request: &Extra,
    address: SocketAddr,
) -> Result<Certified, JoinError> {
    let broken = || JoinError::Broken { address };
    let request = frame::encode_extra(request).ok_or_else(broken)?;
    let asking = async {
        stream.write_all(&request).await.map_err(|_| broken())?;
        stream.flush().await.map_err(|_| broken())?;
        frame::read(stream, MAX_ANSWER).await.map_err(|_| broken())
    };
    match timeout(ANSWER_TIME, asking)
        .await
        .map_err(|_| JoinError::Silent { address })??
    {
        Frame::Extra(Extra::Certified(answer)) => from_wire(answer).ok_or_else(broken),
        Frame::Removed => Ok(Certified::Refused {
            reason: REMOVED_REASON.to_owned(),
        }),
        Frame::Extra(_)
        | Frame::Hello(_)
        | Frame::Message(_)
        | Frame::Idle(_)
        | Frame::IncarnationMismatch
        | Frame::Twin(_) => Err(broken()),
    }
}

fn require_tls_secret<D>(
    connection: &rustls::ConnectionCommon<D>,
    address: SocketAddr,
) -> Result<[u8; 32], JoinError> {
    export_tls_secret(connection).ok_or(JoinError::Broken { address })
}

/// Exports a secret from the TLS session, which only the two ends of this connection know.
pub(super) fn export_tls_secret<D>(connection: &rustls::ConnectionCommon<D>) -> Option<[u8; 32]> {
    connection
        .export_keying_material([0; 32], EXPORTER_LABEL, None)
        .ok()
}

/// Builds the bytes to sign: a label, the exported TLS secret, and each part with its length.
fn bytes_to_sign(exporter: &[u8; 32], parts: &[&[u8]]) -> Vec<u8> {
    let mut text = b"palisade join 1\0".to_vec();
    text.extend_from_slice(exporter);
    for part in parts {
        text.extend_from_slice(&(part.len() as u64).to_le_bytes());
        text.extend_from_slice(part);
    }
    text
}

/// Checks a request as far as possible without knowing the token.
pub(super) fn check_join(
    request: peer::Join,
    exporter: &[u8; 32],
    source: IpAddr,
) -> Option<JoinRequest> {
    let token = request.token_id.as_ref().try_into().ok()?;
    let text = bytes_to_sign(
        exporter,
        &[&request.token_id, &request.public_key, &request.details],
    );
    proves_key_ownership(&request.public_key, &text, &request.key_signature).then(|| JoinRequest {
        token,
        public_key: request.public_key,
        details: request.details,
        source: source.to_canonical(),
        text,
        signature: request.token_signature,
    })
}

/// Returns the public key of a renewal request, if the sender has proved that it owns the key.
pub(super) fn check_renewal(request: peer::Renew, exporter: &[u8; 32]) -> Option<Bytes> {
    let text = bytes_to_sign(exporter, &[&request.public_key]);
    proves_key_ownership(&request.public_key, &text, &request.key_signature)
        .then_some(request.public_key)
}

fn proves_key_ownership(public_key: &[u8], text: &[u8], signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public_key)
        .verify(text, signature)
        .is_ok()
}

pub(super) fn to_wire(answer: Certified) -> Extra {
    let mut wire = peer::Certified::new();
    match answer {
        Certified::Issued {
            certificate_pem,
            ca_pem,
            details,
        } => {
            wire.kind = peer::Certified_Kind::ISSUED;
            wire.certificate_pem = certificate_pem.into();
            wire.ca_pem = ca_pem.into();
            wire.details = details;
        }
        Certified::Elsewhere { address } => {
            wire.kind = peer::Certified_Kind::ELSEWHERE;
            wire.detail = address.to_string();
        }
        Certified::Refused { reason } => {
            wire.kind = peer::Certified_Kind::REFUSED;
            wire.detail = reason;
        }
    }
    Extra::Certified(wire)
}

fn from_wire(wire: peer::Certified) -> Option<Certified> {
    Some(match wire.kind {
        peer::Certified_Kind::ISSUED => Certified::Issued {
            certificate_pem: wire.certificate_pem.to_vec(),
            ca_pem: wire.ca_pem.to_vec(),
            details: wire.details,
        },
        peer::Certified_Kind::ELSEWHERE => Certified::Elsewhere {
            address: wire.detail.parse().ok()?,
        },
        peer::Certified_Kind::REFUSED => Certified::Refused {
            reason: wire.detail,
        },
    })
}
