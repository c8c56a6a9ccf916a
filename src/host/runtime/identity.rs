//! Addresses of the hosts, and this host's certificate files.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads and replaces the host's certificate"
)]
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context;
use config::{ClusterConfig, Config};
use consensus::rt::tls::PeerTls;
use consensus::rt::transport::{Peer, Peers};
use log_format::ids::HostId;
use node::Members;

/// Names and addresses of the hosts in the start-up configuration.
#[derive(Clone)]
pub(crate) struct Addresses {
    pub(crate) this_host: HostId,
    pub(crate) configured: BTreeMap<HostId, SocketAddr>,
    pub(crate) names: BTreeMap<HostId, String>,
}

impl Addresses {
    pub(crate) fn new(config: &Config) -> Self {
        let hosts = &config.cluster.hosts;
        Self {
            this_host: config.host,
            configured: hosts.iter().map(|(id, host)| (*id, host.address)).collect(),
            names: hosts
                .iter()
                .map(|(id, host)| (*id, host.name.clone()))
                .collect(),
        }
    }

    /// A member's address. The address in the log takes precedence over the start-up configuration.
    pub(crate) fn of(
        &self,
        host: HostId,
        logged_address: Option<SocketAddr>,
    ) -> Option<SocketAddr> {
        logged_address.or_else(|| self.configured.get(&host).copied())
    }

    /// The other members with their addresses.
    pub(crate) fn peer_addresses(&self, members: &Members) -> BTreeMap<HostId, SocketAddr> {
        let others = members.iter().filter(|(host, _)| **host != self.this_host);
        others
            .filter_map(|(host, member)| Some((*host, self.of(*host, member.peer)?)))
            .collect()
    }

    /// The other members with their addresses and incarnations, for the transport.
    pub(crate) fn peers(&self, members: &Members) -> Peers {
        let incarnation = |host| members.get(&host).and_then(|member| member.incarnation);
        let addresses = self.peer_addresses(members).into_iter();
        addresses
            .map(|(host, address)| {
                (
                    host,
                    Peer {
                        address,
                        incarnation: incarnation(host),
                    },
                )
            })
            .collect()
    }

    /// Hosts to ask when the log cannot be read: the last known members, then those of the
    /// configuration.
    pub(crate) fn hosts_to_ask(
        &self,
        remembered: &BTreeMap<HostId, SocketAddr>,
    ) -> Vec<(HostId, SocketAddr)> {
        let configured = self
            .configured
            .iter()
            .filter(|(host, _)| !remembered.contains_key(host));
        let hosts = remembered
            .iter()
            .chain(configured)
            .filter(|(host, _)| **host != self.this_host);
        hosts.map(|(host, address)| (*host, *address)).collect()
    }
}

/// The files of this host's certificate, its key, and the authorities that it trusts.
///
/// ```text
///  key.new written ──> cert.new written ──> key.new renamed ──> cert.new renamed
///  a start finds:   key.new: nothing was renamed, remove both     cert.new alone: rename it
/// ```
#[derive(Debug, Clone)]
pub(crate) struct CertificateFiles {
    ca: PathBuf,
    certificate: PathBuf,
    key: PathBuf,
}

impl CertificateFiles {
    pub(crate) fn new(cluster: &ClusterConfig) -> Self {
        let ClusterConfig {
            ca,
            certificate,
            key,
            ..
        } = cluster;
        Self {
            ca: ca.clone(),
            certificate: certificate.clone(),
            key: key.clone(),
        }
    }

    pub(crate) fn tls(&self) -> anyhow::Result<PeerTls> {
        let read = |path: &Path| {
            config::text_file::read_pem(path)
                .map(String::into_bytes)
                .with_context(|| format!("read {}", path.display()))
        };
        Ok(PeerTls {
            ca_pem: read(&self.ca)?,
            cert_pem: read(&self.certificate)?,
            key_pem: read(&self.key)?,
        })
    }

    /// Replaces only the file of trusted CAs.
    pub(crate) fn replace_authorities(&self, ca_pem: &[u8]) -> anyhow::Result<()> {
        write_staged(&self.ca, ca_pem)?;
        rename_durably(&staging_path(&self.ca), &self.ca)
    }

    /// Completes or undoes a replacement that a crash interrupted.
    pub(crate) fn finish_replacement(&self) -> anyhow::Result<()> {
        let new_key = staging_path(&self.key);
        let new_certificate = staging_path(&self.certificate);
        if new_key.exists() {
            // Remove the new certificate first. Without the new key beside it, it would look like a
            // replacement whose key was already renamed.
            remove_if_exists(&new_certificate)?;
            return remove_if_exists(&new_key);
        }
        if new_certificate.exists() {
            rename_durably(&new_certificate, &self.certificate)
        } else {
            Ok(())
        }
    }

    /// Replaces key and certificate, so that a crash leaves the old pair or the new one.
    pub(crate) fn replace(&self, tls: &PeerTls) -> anyhow::Result<()> {
        let PeerTls {
            ca_pem,
            cert_pem,
            key_pem,
        } = tls;
        remove_if_exists(&staging_path(&self.certificate))?;
        let files = [
            (&self.ca, ca_pem),
            (&self.key, key_pem),
            (&self.certificate, cert_pem),
        ];
        for (path, pem) in files {
            write_staged(path, pem)?;
        }
        for path in [&self.ca, &self.key, &self.certificate] {
            rename_durably(&staging_path(path), path)?;
        }
        Ok(())
    }
}

fn write_staged(path: &Path, pem: &[u8]) -> anyhow::Result<()> {
    remove_if_exists(&staging_path(path))?; // A failed attempt may have left one.
    Ok(config::provision::write_new(
        &staging_path(path),
        std::str::from_utf8(pem)?,
    )?)
}

/// Removes a file, if there is one.
pub(crate) fn remove_if_exists(path: &Path) -> anyhow::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("remove {}", path.display()))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// The path to which the next version of a file is written.
fn staging_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".new");
    PathBuf::from(name)
}

pub(crate) fn rename_durably(from: &Path, to: &Path) -> anyhow::Result<()> {
    std::fs::rename(from, to).with_context(|| format!("replace {}", to.display()))?;
    let folder = to
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    Ok(std::fs::File::open(folder)?.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_a_damaged_log_the_last_members_are_asked_before_the_configured_hosts() {
        let at = |port| SocketAddr::from(([10, 0, 0, 1], port));
        let hosts =
            |hosts: [(u64, u16); 3]| hosts.map(|(host, port)| (HostId::new(host), at(port)));
        let configured = hosts([(1, 1), (2, 2), (3, 3)]).into();
        let addresses = Addresses {
            this_host: HostId::new(1),
            configured,
            names: BTreeMap::new(),
        };
        // Host 2 moved, 3 was replaced by 4 and 5.
        let remembered = hosts([(2, 22), (4, 4), (5, 5)]).into();
        let asked: Vec<_> = addresses
            .hosts_to_ask(&remembered)
            .into_iter()
            .map(|(host, at)| (host.get(), at.port()))
            .collect();
        assert_eq!(asked, [(2, 22), (4, 4), (5, 5), (3, 3)]);
    }

    #[test]
    fn a_crash_leaves_the_old_pair_or_the_new_one() {
        let folder = std::env::temp_dir().join(format!("palisade-renewal-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let path = |name: &str| folder.join(name);
        let files = CertificateFiles {
            ca: path("ca"),
            certificate: path("cert"),
            key: path("key"),
        };
        let write = |name: &str, text: &str| std::fs::write(path(name), text).unwrap();
        let pair =
            || [path("key"), path("cert")].map(|path| std::fs::read_to_string(path).unwrap());
        write("key", "old");
        write("cert", "old");
        write("key.new", "new");
        write("cert.new", "new");
        files.finish_replacement().unwrap();
        assert_eq!(pair(), ["old", "old"]);
        write("key.new", "half of it");
        files.finish_replacement().unwrap();
        assert_eq!(
            pair(),
            ["old", "old"],
            "the certificate was not written yet"
        );
        assert!(!path("key.new").exists() && !path("cert.new").exists());
        write("key", "new");
        write("cert.new", "new");
        files.finish_replacement().unwrap();
        assert_eq!(pair(), ["new", "new"]);
        let pem = |text: &str| text.as_bytes().to_vec();
        let next = PeerTls {
            ca_pem: pem("ca"),
            cert_pem: pem("next"),
            key_pem: pem("next"),
        };
        files.replace(&next).unwrap();
        files.finish_replacement().unwrap();
        assert_eq!(pair(), ["next", "next"]);
        // The new key cannot be written, and an earlier attempt left a certificate for another key.
        write("cert.new", "earlier");
        std::fs::create_dir(path("key.new")).unwrap();
        files.replace(&next).unwrap_err();
        std::fs::remove_dir(path("key.new")).unwrap();
        files.finish_replacement().unwrap();
        assert_eq!(pair(), ["next", "next"]);
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
