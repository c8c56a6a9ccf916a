//! Chooses the certificate that the console presents. The host and its command line must agree on
//! it.

use std::path::Path;

use consensus::rt::tls::key_hash;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use crate::{Config, ConsoleSecurity, text_file};

/// The files of the console's certificate and key; `None` for plain HTTP.
pub fn certificate_and_key(config: &Config) -> Option<(&Path, &Path)> {
    match &config.console.security {
        ConsoleSecurity::PlainOnLoopback => None,
        ConsoleSecurity::Files { certificate, key } if !is_outdated(config) => {
            Some((certificate, key))
        }
        ConsoleSecurity::Files { .. } | ConsoleSecurity::HostCertificate => {
            Some((&config.cluster.certificate, &config.cluster.key))
        }
    }
}

/// Whether the console uses the host's own key, which each renewal replaces.
pub fn has_host_key(config: &Config) -> bool {
    match &config.console.security {
        ConsoleSecurity::HostCertificate => true,
        ConsoleSecurity::Files { key, .. } => *key == config.cluster.key,
        ConsoleSecurity::PlainOnLoopback => false,
    }
}

/// Whether `console.certificate` belongs to a host key that a renewal has since replaced. The host
/// caused this mismatch itself, so the mismatch must not keep it from starting.
pub fn is_outdated(config: &Config) -> bool {
    let ConsoleSecurity::Files { certificate, .. } = &config.console.security else {
        return false;
    };
    let key_in = |path: &Path| {
        let pem = text_file::read_pem(path).ok()?;
        key_hash(&CertificateDer::from_pem_slice(pem.as_bytes()).ok()?).ok()
    };
    has_host_key(config)
        && key_in(certificate)
            .zip(key_in(&config.cluster.certificate))
            .is_some_and(|(old, new)| old != new)
}
