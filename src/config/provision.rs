//! Creates the files of a new cluster: its certificate authority, and one folder per host with the
//! host's configuration, certificate and key. An administrator copies each folder to its host.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use actuators::system;
use consensus::rt::tls::host_uri;
use log_format::ids::{ClusterId, HostId};
use log_format::time::Timestamp;
use log_format::wal::ConfState;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType, SignatureAlgorithm,
};
use sha2::{Digest, Sha256};
use thiserror::Error;

use crate::{ClusterConfig, is_device, is_name};

/// Name of a host's configuration file.
pub const CONFIGURATION: &str = "palisade.toml";
/// Years for which a CA certificate is valid.
const VALID_YEARS: u32 = 10;
/// Days for which the certificates of a cluster's first hosts are valid: the most that all browsers
/// accept.
const FIRST_VALID_DAYS: u32 = 397;
/// How far a cluster's first certificates are backdated. They are then due for renewal, so a host
/// replaces the key that was copied to it at its first start.
const FIRST_AGE: Duration = Duration::from_secs(31 * 24 * 60 * 60);
/// Days for which a certificate from a running cluster is valid.
const VALID_DAYS: u32 = 90;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// A certificate is valid from this long before it was made, for hosts whose clocks are behind.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60 * 60);

#[derive(Debug, Clone)]
pub struct NewCluster {
    /// The cluster's random id, chosen by the caller.
    pub id: ClusterId,
    /// The hosts, which are numbered from 1 in this order.
    pub hosts: Vec<NewHost>,
}

#[derive(Debug, Clone)]
pub struct NewHost {
    pub name: String,
    /// The address at which the other hosts connect to this one.
    pub address: SocketAddr,
    /// The address at which the console listens.
    pub console: SocketAddr,
    /// Whether the console uses plain HTTP; on loopback only.
    pub plain_console: bool,
    /// Devices on which to capture and drop packets.
    pub devices: Vec<String>,
    /// A capture file to play back instead of capturing on `devices`.
    pub playback: Option<PathBuf>,
    pub firewall: FirewallSwitch,
}

/// Whether a host may change the kernel's firewall.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirewallSwitch {
    On,
    /// The host only detects attacks.
    Off,
}

/// Why a cluster could not be created.
#[derive(Debug, Error)]
pub enum ProvisionError {
    /// A host's name cannot be used.
    #[error(
        "host name '{name}' is used twice or is not 1 to 31 lower-case letters, digits and hyphens, such as proc1"
    )]
    Name { name: String },
    /// A host cannot work with these values.
    #[error("host {name}: {reason}")]
    Host {
        name: String,
        /// What is wrong and what to do.
        reason: String,
    },
    /// The folder already has a cluster or a host.
    #[error(
        "{} exists already, from a cluster or host that was set up before; choose an empty folder, because an id and its \
         data are never used again",
        path.display()
    )]
    Used { path: PathBuf },
    /// A certificate could not be made.
    #[error("make the certificate of {subject}")]
    Certificate {
        subject: String,
        #[source]
        source: rcgen::Error,
    },
    /// A file could not be written.
    #[error("write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
}

/// Where a host's folder was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provisioned {
    pub host: HostId,
    /// The host's configuration file.
    pub configuration: PathBuf,
}

/// Writes one folder per host below `out`, and the CA's key beside them. Refuses to overwrite
/// anything.
pub fn provision(cluster: &NewCluster, out: &Path) -> Result<Vec<Provisioned>, ProvisionError> {
    check_hosts(&cluster.hosts)?;
    let key = out.join("ca.key");
    if key.exists() {
        return Err(ProvisionError::Used { path: key });
    }
    make_folder(out)?;
    let authority = Authority::new(cluster)?;
    write_new(&key, &authority.key_pem)?;
    (1..)
        .zip(&cluster.hosts)
        .map(|(number, host)| {
            let id = HostId::new(number);
            let folder = out.join(&host.name);
            make_folder(&folder)?;
            let (certificate, key) = authority.issue_first_certificate(cluster, id, host)?;
            write_new(&folder.join("ca.pem"), &authority.certificate_pem)?;
            write_new(&folder.join("host.pem"), &certificate)?;
            write_new(&folder.join("host.key"), &key)?;
            write_new(&folder.join("ca.key"), &authority.key_pem)?;
            let configuration = folder.join(CONFIGURATION);
            let members: Vec<_> = (1..).map(HostId::new).zip(&cluster.hosts).collect();
            let members = members
                .iter()
                .map(|(id, host)| (*id, host.name.clone(), host.address))
                .collect();
            let joined = Joined {
                cluster: cluster.id,
                host: id,
                members,
                first_members: None,
            };
            write_new(&configuration, &configuration_text(&joined, host))?;
            Ok(Provisioned {
                host: id,
                configuration,
            })
        })
        .collect()
}

/// The cluster as a host's configuration describes it.
#[derive(Debug, Clone)]
pub struct Joined {
    pub cluster: ClusterId,
    pub host: HostId,
    /// The hosts of the cluster, including this one.
    pub members: Vec<(HostId, String, SocketAddr)>,
    /// The members before the first entry of the log; `None` for a host that founds the cluster.
    pub first_members: Option<ConfState>,
}

/// Certificate and key of a host that has joined.
#[derive(Debug, Clone)]
pub struct Credentials {
    pub certificate_pem: Vec<u8>,
    pub key_pem: String,
    /// The CA certificates.
    pub ca_pem: Vec<u8>,
}

/// Creates a CA for a cluster of one host, and the host's certificate. Never overwrites a file.
pub fn provision_alone(
    cluster: &NewCluster,
    id: HostId,
    files: &ClusterConfig,
) -> Result<(), ProvisionError> {
    let authority = Authority::new(cluster)?;
    for host in &cluster.hosts {
        let (certificate, key) = authority.issue_first_certificate(cluster, id, host)?;
        write_new(&files.certificate, &certificate)?;
        write_new(&files.key, &key)?;
    }
    write_new(&files.ca, &authority.certificate_pem)?;
    write_new(&files.ca_key, &authority.key_pem)
}

/// Refuses a folder in which a host is set up already.
pub fn check_unused(folder: &Path) -> Result<(), ProvisionError> {
    for name in [CONFIGURATION, "data", "host.key"] {
        let path = folder.join(name);
        if path.exists() {
            return Err(ProvisionError::Used { path });
        }
    }
    Ok(())
}

/// Writes the folder of a host that has joined a running cluster.
pub fn provision_joined(
    joined: &Joined,
    host: &NewHost,
    credentials: &Credentials,
    folder: &Path,
) -> Result<PathBuf, ProvisionError> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    make_folder(folder)?;
    make_folder(&folder.join("data"))?;
    write_new(&folder.join("ca.pem"), &text(&credentials.ca_pem))?;
    write_new(
        &folder.join("host.pem"),
        &text(&credentials.certificate_pem),
    )?;
    write_new(&folder.join("host.key"), &credentials.key_pem)?;
    let configuration = folder.join(CONFIGURATION);
    write_new(&configuration, &configuration_text(joined, host))?;
    Ok(configuration)
}

/// Refuses hosts with unusable values, or with values that another host has.
pub fn check_hosts(hosts: &[NewHost]) -> Result<(), ProvisionError> {
    let mut used_addresses = BTreeSet::new();
    for (index, host) in hosts.iter().enumerate() {
        let is_taken = hosts
            .iter()
            .take(index)
            .any(|other| other.name == host.name);
        if is_taken || !is_name(&host.name) {
            return Err(ProvisionError::Name {
                name: host.name.clone(),
            });
        }
        let refuse = |reason: String| {
            Err(ProvisionError::Host {
                name: host.name.clone(),
                reason,
            })
        };
        for address in [host.address, host.console] {
            if !is_usable_host_address(address) {
                return refuse(format!(
                    "{address} cannot be reached; use an address of this host and a port, such as 10.0.0.1:7100"
                ));
            }
        }
        let peers = host.address;
        let console = host.console;
        // Hosts on different machines may use the same loopback address.
        let is_console_free = console.ip().is_loopback() || used_addresses.insert(console);
        if peers == console || !used_addresses.insert(peers) || !is_console_free {
            return refuse(format!(
                "{peers} for the other hosts or {console} for the console is used twice; choose another port"
            ));
        }
        if let Some(device) = host.devices.iter().find(|device| !is_device(device)) {
            return refuse(format!(
                "'{device}' is not a network device; `ip link` lists them"
            ));
        }
    }
    Ok(())
}

/// Whether a host can have this address.
pub fn is_usable_host_address(address: SocketAddr) -> bool {
    let ip = address.ip().to_canonical();
    let is_broadcast = ip == IpAddr::V4(Ipv4Addr::BROADCAST);
    address.port() != 0 && !ip.is_unspecified() && !ip.is_multicast() && !is_broadcast
}

/// A cluster's certificate authority.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate_pem: String,
    key_pem: String,
}

/// A new CA that is to replace the current one.
pub struct Successor {
    /// The new CA's certificate (DER). The previous CA signs it, so that hosts that trust only the
    /// previous CA accept it.
    pub certificate: Vec<u8>,
    pub key_pem: String,
}

/// SHA-256 of a CA's public key (its SubjectPublicKeyInfo, DER).
pub fn key_hash(key_pem: &str) -> Result<[u8; 32], ProvisionError> {
    let failed = |source| ProvisionError::Certificate {
        subject: "an authority".to_owned(),
        source,
    };
    let key = KeyPair::from_pem(key_pem).map_err(failed)?;
    Ok(Sha256::digest(key.subject_public_key_info()).into())
}

/// The public key in a certificate request: P-256, uncompressed. The caller has checked that the
/// requester owns it.
struct PublicKey<'a>(&'a [u8]);

impl PublicKeyData for PublicKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

/// The subject of a host's certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub cluster: ClusterId,
    pub host: HostId,
    pub name: String,
    pub addresses: Vec<IpAddr>,
}

/// The name of a cluster's CA.
fn authority_name(cluster: ClusterId) -> String {
    format!("Palisade cluster {cluster}")
}

/// The parameters of a CA certificate, except its validity period.
fn authority_params(cluster: ClusterId) -> CertificateParams {
    let mut params = CertificateParams::default();
    params
        .distinguished_name
        .push(DnType::CommonName, authority_name(cluster));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

impl Authority {
    /// Loads the CA of an existing cluster.
    pub fn load(
        cluster: ClusterId,
        certificate_pem: String,
        key_pem: String,
    ) -> Result<Self, ProvisionError> {
        let failed = |source| ProvisionError::Certificate {
            subject: authority_name(cluster),
            source,
        };
        let key = KeyPair::from_pem(&key_pem).map_err(failed)?;
        Ok(Self {
            issuer: Issuer::new(authority_params(cluster), key),
            certificate_pem,
            key_pem,
        })
    }

    /// Creates the CA that replaces this one, valid for [`VALID_YEARS`] from now.
    pub fn make_successor(
        &self,
        cluster: ClusterId,
        now: Timestamp,
    ) -> Result<Successor, ProvisionError> {
        let failed = |source| ProvisionError::Certificate {
            subject: authority_name(cluster),
            source,
        };
        let key = KeyPair::generate().map_err(failed)?;
        let mut params = authority_params(cluster);
        params.use_authority_key_identifier_extension = true;
        let epoch = rcgen::date_time_ymd(1970, 1, 1);
        let since_1970 = Duration::from_nanos(now.nanos());
        params.not_before = epoch + since_1970.saturating_sub(CLOCK_TOLERANCE);
        params.not_after = epoch + since_1970 + VALID_YEARS * YEAR;
        let certificate = params.signed_by(&key, &self.issuer).map_err(failed)?;
        Ok(Successor {
            certificate: certificate.der().to_vec(),
            key_pem: key.serialize_pem(),
        })
    }

    /// Issues a host certificate that is valid for [`VALID_DAYS`]. `earliest` and `latest` are the
    /// bounds of the current time: the validity begins before the first and counts from the second.
    pub fn sign(
        &self,
        subject: &Subject,
        public_key: &[u8],
        earliest: Timestamp,
        latest: Timestamp,
    ) -> Result<String, ProvisionError> {
        let failed = |source| ProvisionError::Certificate {
            subject: subject.name.clone(),
            source,
        };
        let mut params = host_params(subject).map_err(failed)?;
        let since_1970 = |time: Timestamp| Duration::from_nanos(time.nanos());
        let epoch = rcgen::date_time_ymd(1970, 1, 1);
        params.not_before = epoch + since_1970(earliest).saturating_sub(CLOCK_TOLERANCE);
        params.not_after = epoch + since_1970(latest) + VALID_DAYS * DAY;
        Ok(params
            .signed_by(&PublicKey(public_key), &self.issuer)
            .map_err(failed)?
            .pem())
    }

    /// Creates the certificate and key of a cluster's first CA. The tests of renewals begin with
    /// it.
    pub fn create_first_pem(cluster: ClusterId) -> Result<(String, String), ProvisionError> {
        let authority = Self::new(&NewCluster {
            id: cluster,
            hosts: Vec::new(),
        })?;
        Ok((authority.certificate_pem, authority.key_pem))
    }

    fn new(cluster: &NewCluster) -> Result<Self, ProvisionError> {
        let subject = authority_name(cluster.id);
        let failed = |source| ProvisionError::Certificate {
            subject: subject.clone(),
            source,
        };
        let key = KeyPair::generate().map_err(failed)?;
        let mut params = authority_params(cluster.id);
        backdate(&mut params, FIRST_AGE + VALID_YEARS * YEAR);
        let certificate_pem = params.self_signed(&key).map_err(failed)?.pem();
        let key_pem = key.serialize_pem();
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate_pem,
            key_pem,
        })
    }

    fn issue_first_certificate(
        &self,
        cluster: &NewCluster,
        id: HostId,
        host: &NewHost,
    ) -> Result<(String, String), ProvisionError> {
        let failed = |source| ProvisionError::Certificate {
            subject: host.name.clone(),
            source,
        };
        let key = KeyPair::generate().map_err(failed)?;
        let subject = Subject {
            cluster: cluster.id,
            host: id,
            name: host.name.clone(),
            addresses: vec![host.address.ip(), host.console.ip()],
        };
        let mut params = host_params(&subject).map_err(failed)?;
        backdate(&mut params, FIRST_VALID_DAYS * DAY);
        let certificate = params.signed_by(&key, &self.issuer).map_err(failed)?;
        Ok((certificate.pem(), key.serialize_pem()))
    }
}

/// Sets the validity of a first certificate: it begins [`FIRST_AGE`] ago and has the length
/// `validity`.
fn backdate(params: &mut CertificateParams, validity: Duration) {
    params.not_before =
        rcgen::date_time_ymd(1970, 1, 1) + system::now().before(FIRST_AGE).since(Timestamp::ZERO);
    params.not_after = params.not_before + validity;
}

fn host_params(subject: &Subject) -> Result<CertificateParams, rcgen::Error> {
    let Subject {
        cluster,
        host,
        name,
        addresses,
    } = subject;
    let mut params = CertificateParams::new(vec![name.clone(), "localhost".to_owned()])?;
    let uri = host_uri(*cluster, *host).as_str().try_into()?;
    params.subject_alt_names.push(SanType::URI(uri));
    let mut addresses: Vec<_> = addresses
        .iter()
        .copied()
        .chain([IpAddr::from([127, 0, 0, 1])])
        .collect();
    addresses.sort_unstable();
    addresses.dedup();
    params
        .subject_alt_names
        .extend(addresses.into_iter().map(SanType::IpAddress));
    params
        .distinguished_name
        .push(DnType::CommonName, name.clone());
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    // Strict clients, such as Python 3.13, refuse a certificate without this extension (RFC 5280,
    // 4.2.1.1).
    params.use_authority_key_identifier_extension = true;
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    Ok(params)
}

fn configuration_text(joined: &Joined, host: &NewHost) -> String {
    let Joined {
        cluster,
        host: id,
        members,
        first_members,
    } = joined;
    let hosts: String = members
        .iter()
        .map(|(id, name, address)| {
            format!("  {{ id = {id}, name = \"{name}\", address = \"{address}\" }},\n")
        })
        .collect();
    let ids = |hosts: &[HostId]| {
        hosts
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", ")
    };
    let first_members_text =
        first_members
            .as_ref()
            .map_or_else(String::new, |first_members_text| {
                let voters = ids(&first_members_text.voters);
                let learners = ids(&first_members_text.learners);
                format!("first_voters = [{voters}]\nfirst_learners = [{learners}]\n")
            });
    let plain = if host.plain_console {
        "plain = true\n"
    } else {
        ""
    };
    let devices = format!("devices = {:?}\n", host.devices);
    let firewall = match host.firewall {
        FirewallSwitch::On => devices.clone(),
        FirewallSwitch::Off => "enabled = false\n".to_owned(),
    };
    let sensor = match &host.playback {
        Some(path) => format!("playback = {:?}\n", path.display().to_string()),
        None => devices.clone(),
    };
    format!(
        "# Start-up configuration of host {name}. Paths are relative to this file.\n\n\
         [host]\nid = {id}\ndata = \"data\"\n\n\
         [cluster]\nid = \"{cluster}\"\nca = \"ca.pem\"\ncertificate = \"host.pem\"\nkey = \"host.key\"\n{first_members_text}hosts = [\n{hosts}]\n\n\
         [console]\nlisten = \"{console}\"\n{plain}\n\
         [sensor]\n{sensor}\n\
         [firewall]\n{firewall}",
        name = host.name,
        console = host.console,
    )
}

fn make_folder(path: &Path) -> Result<(), ProvisionError> {
    fs::DirBuilder::new()
        .mode(0o700)
        .recursive(true)
        .create(path)
        .map_err(|source| ProvisionError::Write {
            path: path.to_owned(),
            source,
        })
}

/// Writes a file that only its owner may read; refuses to overwrite one.
pub fn write_new(path: &Path, text: &str) -> Result<(), ProvisionError> {
    let write = || {
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()
    };
    write().map_err(|source| ProvisionError::Write {
        path: path.to_owned(),
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(number: u16) -> NewHost {
        NewHost {
            name: format!("host{number}"),
            address: SocketAddr::from(([127, 0, 0, 1], 7_100 + number)),
            console: SocketAddr::from(([127, 0, 0, 1], 8_440 + number)),
            plain_console: true,
            devices: vec!["eth0".to_owned()],
            playback: None,
            firewall: FirewallSwitch::On,
        }
    }

    #[test]
    fn written_files_can_be_read_and_are_never_overwritten() {
        let out = std::env::temp_dir().join(format!("palisade-provision-{}", std::process::id()));
        let cluster = NewCluster {
            id: ClusterId::new([7; 16]),
            hosts: vec![host(1), host(2)],
        };
        let provisioned = provision(&cluster, &out).unwrap();
        let config = crate::load(&provisioned[1].configuration).unwrap();
        assert_eq!(
            (config.host, config.name.as_str()),
            (HostId::new(2), "host2")
        );
        assert_eq!(config.cluster.hosts.len(), 2);
        let again = provision(&cluster, &out).unwrap_err();
        fs::remove_dir_all(&out).unwrap();
        assert!(matches!(again, ProvisionError::Used { .. }), "{again}");
    }

    #[test]
    fn a_host_uses_its_private_addresses_unless_it_is_told_not_to_or_is_on_loopback() {
        let further = |address: [u8; 4], line: &str| {
            let new = NewHost {
                address: SocketAddr::from((address, 7_100)),
                ..host(1)
            };
            let id = HostId::new(1);
            let members = vec![(id, new.name.clone(), new.address)];
            let joined = Joined {
                cluster: ClusterId::new([7; 16]),
                host: id,
                members,
                first_members: None,
            };
            let text = configuration_text(&joined, &new)
                .replace("[cluster]\n", &format!("[cluster]\n{line}\n"));
            crate::parse(Path::new(CONFIGURATION), &text)
                .unwrap()
                .cluster
                .further_addresses
        };
        assert_eq!(further([10, 0, 0, 1], ""), crate::FurtherAddresses::Private);
        assert_eq!(
            further([10, 0, 0, 1], "further_addresses = 'off'"),
            crate::FurtherAddresses::Off
        );
        assert_eq!(further([127, 0, 0, 1], ""), crate::FurtherAddresses::Off);
    }

    #[test]
    fn a_name_given_twice_is_refused() {
        let cluster = NewCluster {
            id: ClusterId::new([7; 16]),
            hosts: vec![host(1), host(1)],
        };
        let error = provision(&cluster, Path::new("/nonexistent")).unwrap_err();
        assert!(error.to_string().contains("'host1'"), "{error}");
    }

    #[test]
    fn hosts_that_could_not_be_reached_are_refused_before_anything_is_written() {
        let at = |text: &str| text.parse::<SocketAddr>().unwrap();
        let first_host = host(1);
        for (invalid_host, expected) in [
            (
                NewHost {
                    address: at("10.0.0.1:0"),
                    ..host(2)
                },
                "host2: 10.0.0.1:0 cannot be reached",
            ),
            (
                NewHost {
                    address: at("0.0.0.0:7100"),
                    ..host(2)
                },
                "0.0.0.0:7100 cannot be reached",
            ),
            (
                NewHost {
                    console: at("[::]:8443"),
                    ..host(2)
                },
                "[::]:8443 cannot be reached",
            ),
            (
                NewHost {
                    address: first_host.address,
                    ..host(2)
                },
                "127.0.0.1:7101 for the other hosts",
            ),
            (
                NewHost {
                    console: host(2).address,
                    ..host(2)
                },
                "127.0.0.1:7102 for the console is used twice",
            ),
            (
                NewHost {
                    devices: vec![String::new()],
                    ..host(2)
                },
                "'' is not a network device",
            ),
        ] {
            let error = check_hosts(&[first_host.clone(), invalid_host])
                .unwrap_err()
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
        assert!(check_hosts(&[first_host, host(2)]).is_ok());
    }
}
