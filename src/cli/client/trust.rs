//! Which certificates the client accepts from a console.

use std::path::Path;
use std::sync::Arc;

use actuators::fetch::system_authorities;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::ClientError;

const CA_ADVICE: &str = "give --ca or PALISADE_CA a current copy of ca.pem from a host's folder";

/// Accepts certificates from the CAs in a file; without one, from those of the system.
pub(super) fn config_with_authorities(file: Option<&Path>) -> Result<ClientConfig, String> {
    let path = file.unwrap_or_else(|| system_authorities());
    let pem = config::text_file::read_pem(path)
        .map_err(|error| format!("read {}: {error}; {CA_ADVICE}", path.display()))?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(
        CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok),
    );
    if roots.is_empty() {
        return Err(format!(
            "{} holds no certificate; {CA_ADVICE}",
            path.display()
        ));
    }
    let builder =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}

/// What to do about a failed handshake.
pub(super) fn advice(error: &rustls::Error) -> &'static str {
    use CertificateError::{BadSignature, UnknownIssuer};
    if matches!(
        error,
        rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)
    ) {
        CA_ADVICE
    } else if matches!(error, rustls::Error::InvalidCertificate(_)) {
        "use a name or an address that its certificate has, and check the clock"
    } else {
        "is this the console's port?"
    }
}

/// Accepts only the certificate in this file.
pub(super) fn config_with_pinned_certificate(path: &Path) -> Result<ClientConfig, ClientError> {
    let certificate = config::text_file::read_pem(path)
        .map_err(rustls_pki_types::pem::Error::Io)
        .and_then(|pem| CertificateDer::from_pem_slice(pem.as_bytes()))
        .map_err(|source| ClientError::Certificate {
            path: path.to_owned(),
            source,
        })?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = PinnedVerifier {
        certificate,
        provider: Arc::clone(&provider),
    };
    Ok(ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth())
}

/// Accepts only the certificate in the host's configuration, whatever its names and dates.
#[derive(Debug)]
struct PinnedVerifier {
    certificate: CertificateDer<'static>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for PinnedVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if *end_entity == self.certificate {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(rustls::Error::General(
                "the console's certificate is not the one in the configuration".to_owned(),
            ))
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General(
            "TLS 1.2 is not supported".to_owned(),
        ))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
