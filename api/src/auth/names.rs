//! The names under which this HTTP server answers. Without this check attackers could point a name
//! of theirs at this address, and their page would have the same origin (DNS rebinding).

use http::HeaderMap;
use http::header::HOST;
use http::uri::Authority;
use log_format::event::Text;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;

use super::cross_site::single_header_text;
use crate::error::{ApiError, Code};
use crate::tls::{CertificatesByName, Transport};

/// The names accepted in the `Host` header: configured names, those in the certificate,
/// `localhost`, and every IP address, since an address cannot be rebound.
pub(crate) struct AllowedHosts {
    names: Vec<String>,
    certificate: Option<CertificateDer<'static>>,
}

impl AllowedHosts {
    pub(crate) fn new(mut names: Vec<String>, transport: &Transport) -> Self {
        names.push("localhost".to_owned());
        let certificate = match transport {
            Transport::Tls {
                certificates_pem, ..
            } => CertificateDer::from_pem_slice(certificates_pem).ok(),
            Transport::PlainOnLoopback => None,
        };
        Self { names, certificate }
    }

    /// Refuses a request unless it has one `Host` header with a name of this server, on any port.
    pub(crate) fn check(
        &self,
        headers: &HeaderMap,
        certificates: &CertificatesByName,
    ) -> Result<(), ApiError> {
        let authority =
            single_header_text(headers, &HOST).and_then(|host| host.parse::<Authority>().ok());
        let authority = authority.ok_or_else(|| {
            ApiError::new(
                Code::UnknownHost,
                "send one Host header, such as Host: 192.0.2.1:8443",
            )
        })?;
        let name = authority
            .host()
            .trim_matches(['[', ']'])
            .trim_end_matches('.');
        if self.allows(name)
            || certificates
                .read()
                .is_ok_and(|by_name| by_name.contains_key(&name.to_ascii_lowercase()))
        {
            return Ok(());
        }
        let name = Text::new(name.as_bytes()).visible();
        let advice = "use its IP address, or add the name to console.names in its configuration";
        Err(ApiError::new(
            Code::UnknownHost,
            format!("'{name}' is not a name of this host; {advice}"),
        ))
    }

    fn allows(&self, name: &str) -> bool {
        let Ok(parsed) = ServerName::try_from(name) else {
            return false;
        };
        let is_certified = |certificate| {
            ParsedCertificate::try_from(certificate)
                .is_ok_and(|certificate| verify_server_name(&certificate, &parsed).is_ok())
        };
        matches!(parsed, ServerName::IpAddress(_))
            || self
                .names
                .iter()
                .any(|known| known.eq_ignore_ascii_case(name))
            || self.certificate.as_ref().is_some_and(is_certified)
    }
}
