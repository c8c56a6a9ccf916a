//! Asks a CA when to renew a certificate (ARI, RFC 9773). The request needs no account, but the
//! library would sign in for each one, so it is sent directly.

use anyhow::{Context, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use instant_acme::CertificateIdentifier;
use log_format::time::Timestamp;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use serde_json::Value;
use x509_parser::extensions::ParsedExtension;

use super::AcmeClient;

/// The period in which the CA wants a certificate renewed.
pub type RenewalWindow = std::ops::Range<Timestamp>;

/// The identifier by which the CA knows the first certificate of a PEM text.
pub(super) fn identifier(pem: &[u8]) -> Option<CertificateIdentifier<'static>> {
    let first = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, parsed) = x509_parser::parse_x509_certificate(&first).ok()?;
    let issuer = parsed.extensions().iter().find_map(|extension| {
        let ParsedExtension::AuthorityKeyIdentifier(found) = extension.parsed_extension() else {
            return None;
        };
        found.key_identifier.as_ref()
    })?;
    let [authority_key_identifier, serial] =
        [issuer.0, parsed.raw_serial()].map(|bytes| URL_SAFE_NO_PAD.encode(bytes).into());
    Some(CertificateIdentifier {
        authority_key_identifier,
        serial,
    })
}

impl AcmeClient {
    /// The window for the first certificate of a PEM text; `None` if the CA offers none.
    pub async fn renewal_window(&self, pem: &[u8]) -> anyhow::Result<Option<RenewalWindow>> {
        let directory = self.link.get_json(&self.directory).await?;
        let Some((url, certificate)) = directory
            .get("renewalInfo")
            .and_then(Value::as_str)
            .zip(identifier(pem))
        else {
            return Ok(None);
        };
        let answer = self
            .link
            .get_json(&format!("{}/{certificate}", url.trim_end_matches('/')))
            .await?;
        let time = |path| {
            answer
                .pointer(path)
                .and_then(Value::as_str)
                .and_then(Timestamp::parse)
        };
        let (start, end) = time("/suggestedWindow/start")
            .zip(time("/suggestedWindow/end"))
            .context("the authority names no window")?;
        ensure!(start < end, "the authority's window ends before it begins");
        Ok(Some(start..end))
    }
}
