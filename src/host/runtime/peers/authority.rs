//! Replaces the cluster's certificate authority without downtime. The leader makes a new authority,
//! signed by the old one; every host trusts both and renews its certificate; then the old one is
//! retired.
//!
//! ```text
//!  rotate:  next key written ──> AuthorityAdded in the log ──> key renamed ──> voters fetch the key
//!           every host: trusts both ──> renews: the leader first, then the others
//!  retire:  AuthorityRetired in the log ──> every host trusts the new one alone, and reconnects
//! ```
//!
//! The new authority's certificate, signed by the old one, is sent with every certificate that the
//! new one signs. So a host that was offline and trusts only the old authority still accepts the
//! others, and learns of the new one.

use std::path::{Path, PathBuf};

use anyhow::Context;
use config::provision;
use consensus::rt::tls::{authority_hashes, certificate_pem, key_hash};
use node::Trust;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use crate::runtime::identity::{remove_if_exists, rename_durably};

/// How many bytes of a prepared key's hash go into its file name.
const HASH_PREFIX_BYTES: usize = 8;

/// Lists the trusted CAs: first those in the host's own file that are not retired, then those that
/// the log has added.
pub(crate) fn trusted_cas_pem(file: &[u8], trust: &Trust) -> anyhow::Result<Vec<u8>> {
    let from_file: Result<Vec<CertificateDer<'static>>, _> =
        CertificateDer::pem_slice_iter(file).collect();
    let from_file = from_file.context("read the authorities from PEM")?;
    let added = trust
        .added
        .iter()
        .map(|der| CertificateDer::from(der.clone()));
    let mut pem = String::new();
    let mut seen = Vec::new();
    for certificate in from_file.into_iter().chain(added) {
        let hash = key_hash(&certificate).context("read an authority's key")?;
        if !trust.retired.contains(&hash) && !seen.contains(&hash) {
            seen.push(hash);
            pem.push_str(&certificate_pem(&certificate));
        }
    }
    Ok(pem.into_bytes())
}

/// The key hash of the newest CA in the log, which is the one that signs certificates.
pub(crate) fn newest_ca_hash(trust: &Trust) -> Option<[u8; 32]> {
    trust
        .added
        .last()
        .and_then(|der| key_hash(&CertificateDer::from(der.clone())).ok())
}

/// The cross-signed certificate that links this CA to its predecessor; `None` for the first CA.
pub(crate) fn cross_signed_certificate(trust: &Trust, signer: [u8; 32]) -> Option<String> {
    let certificate = trust.added.iter().find(|der| {
        key_hash(&CertificateDer::from((*der).clone())).is_ok_and(|hash| hash == signer)
    });
    certificate.map(|der| certificate_pem(der))
}

/// The key hashes of all authorities in PEM, the oldest first.
pub(crate) fn ca_key_hashes(ca_pem: &[u8]) -> anyhow::Result<Vec<[u8; 32]>> {
    Ok(authority_hashes(ca_pem)?)
}

/// The file with the key of the cluster's CA on this host.
#[derive(Debug, Clone)]
pub(crate) struct KeyFile(pub(crate) PathBuf);

impl KeyFile {
    /// The key's hash; `None` if there is no readable key.
    pub(crate) fn hash(&self) -> Option<[u8; 32]> {
        hash_at(&self.0)
    }

    /// Writes a new key that does not sign yet. Other prepared keys are kept, since the log decides
    /// which one becomes the CA's key.
    pub(crate) fn prepare(&self, key_pem: &str) -> anyhow::Result<()> {
        let path = self.prepared_path(&provision::key_hash(key_pem)?);
        remove_if_exists(&path)?;
        Ok(provision::write_new(&path, key_pem)?)
    }

    /// Makes this key the signing key. After a crash the file has either the old key or the new
    /// one.
    pub(crate) fn install(&self, key_pem: &str) -> anyhow::Result<()> {
        self.prepare(key_pem)?;
        rename_durably(&self.prepared_path(&provision::key_hash(key_pem)?), &self.0)
    }

    /// Makes a prepared key the signing key, if it belongs to the newest CA. Safe to repeat after a
    /// crash, and to call from two tasks at once.
    pub(crate) fn activate_prepared_key(&self, trust: &Trust) -> anyhow::Result<()> {
        let Some(newest) = newest_ca_hash(trust) else {
            return Ok(());
        };
        let prepared = self.prepared_path(&newest);
        if hash_at(&prepared) != Some(newest) {
            return Ok(());
        }
        match rename_durably(&prepared, &self.0) {
            Err(_) if self.hash() == Some(newest) => Ok(()),
            result => result,
        }
    }

    /// The path at which a prepared key is stored until the log has its CA.
    fn prepared_path(&self, hash: &[u8; 32]) -> PathBuf {
        let hash_prefix = data_encoding::HEXLOWER.encode(hash.split_at(HASH_PREFIX_BYTES).0);
        let mut name = self.0.as_os_str().to_owned();
        name.push(format!(".{hash_prefix}.new"));
        PathBuf::from(name)
    }

    /// Whether the file has the key of the CA that currently signs.
    pub(crate) fn is_current(&self, trust: &Trust) -> bool {
        match newest_ca_hash(trust) {
            Some(newest) => self.hash() == Some(newest),
            None => self.hash().is_some(),
        }
    }
}

fn hash_at(path: &Path) -> Option<[u8; 32]> {
    provision::key_hash(&config::text_file::read_pem(path).ok()?).ok()
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the tests write keys to files")]
mod tests {
    use std::collections::BTreeSet;

    use config::provision::Authority;
    use log_format::ids::ClusterId;
    use log_format::time::Timestamp;

    use super::*;

    const CLUSTER: ClusterId = ClusterId::new([7; 16]);
    const NOW: Timestamp = Timestamp::from_seconds(1_800_000_000);

    fn pem_and_hash(key_pem: &str, certificate: &[u8]) -> (String, [u8; 32]) {
        let hash = key_hash(&CertificateDer::from(certificate.to_vec())).unwrap();
        assert_eq!(
            provision::key_hash(key_pem).unwrap(),
            hash,
            "key and certificate belong together"
        );
        (certificate_pem(certificate), hash)
    }

    #[test]
    fn authorities_follow_each_other_and_what_is_retired_goes() {
        let (first, first_key) = Authority::create_first_pem(CLUSTER).unwrap();
        let one = Authority::load(CLUSTER, first.clone(), first_key).unwrap();
        let two = one.make_successor(CLUSTER, NOW).unwrap();
        let (second, hash) = pem_and_hash(&two.key_pem, &two.certificate);
        let mut trust = Trust::default();
        assert_eq!(
            trusted_cas_pem(first.as_bytes(), &trust).unwrap(),
            first.as_bytes()
        );
        trust.added.push(two.certificate);
        let merged_pem = trusted_cas_pem(first.as_bytes(), &trust).unwrap();
        assert_eq!(
            String::from_utf8(merged_pem.clone()).unwrap(),
            format!("{first}{second}")
        );
        assert_eq!(
            trusted_cas_pem(&merged_pem, &trust).unwrap(),
            merged_pem,
            "once each"
        );
        assert_eq!(
            (
                newest_ca_hash(&trust),
                cross_signed_certificate(&trust, hash)
            ),
            (Some(hash), Some(second.clone()))
        );
        let old = ca_key_hashes(&merged_pem).unwrap()[0];
        assert_eq!(cross_signed_certificate(&trust, old), None);
        trust.retired = BTreeSet::from([old]);
        assert_eq!(
            trusted_cas_pem(&merged_pem, &trust).unwrap(),
            second.as_bytes()
        );
    }

    #[test]
    fn two_that_adopt_a_key_at_once_both_succeed() {
        const ROUNDS: usize = 50;
        let folder = std::env::temp_dir().join(format!("palisade-adopt-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let file = KeyFile(folder.join("ca.key"));
        let (first, first_key) = Authority::create_first_pem(CLUSTER).unwrap();
        let two = Authority::load(CLUSTER, first, first_key.clone())
            .unwrap()
            .make_successor(CLUSTER, NOW)
            .unwrap();
        let trust = Trust {
            added: vec![two.certificate],
            retired: BTreeSet::new(),
        };
        for _ in 0..ROUNDS {
            std::fs::write(&file.0, &first_key).unwrap();
            file.prepare(&two.key_pem).unwrap();
            let ready = std::sync::Barrier::new(2);
            let adopt = || {
                ready.wait();
                file.activate_prepared_key(&trust)
            };
            let adopted = std::thread::scope(|scope| {
                [scope.spawn(adopt), scope.spawn(adopt)].map(|thread| thread.join().unwrap())
            });
            for done in adopted {
                done.unwrap();
            }
            assert!(file.is_current(&trust));
        }
        std::fs::remove_dir_all(&folder).unwrap();
    }

    #[test]
    fn a_prepared_key_signs_once_the_log_names_its_authority() {
        let folder =
            std::env::temp_dir().join(format!("palisade-authority-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let file = KeyFile(folder.join("ca.key"));
        let (first, first_key) = Authority::create_first_pem(CLUSTER).unwrap();
        let one = Authority::load(CLUSTER, first, first_key.clone()).unwrap();
        let two = one.make_successor(CLUSTER, NOW).unwrap();
        let unused_authority = one.make_successor(CLUSTER, NOW).unwrap();
        std::fs::write(&file.0, "half of a key").unwrap();
        assert!(!file.is_current(&Trust::default()), "it is fetched again");
        file.install(&first_key).unwrap();
        assert!(file.is_current(&Trust::default()));
        let before = file.hash();
        file.prepare(&two.key_pem).unwrap();
        file.prepare(&unused_authority.key_pem).unwrap();
        file.activate_prepared_key(&Trust::default()).unwrap();
        assert_eq!(file.hash(), before);
        let trust = Trust {
            added: vec![two.certificate],
            retired: BTreeSet::new(),
        };
        assert!(!file.is_current(&trust));
        file.activate_prepared_key(&trust).unwrap();
        assert!(file.is_current(&trust));
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
