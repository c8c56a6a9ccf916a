//! `palisade check`: compares a configuration with this machine. It starts and changes nothing.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it examines the machine"
)]

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use actuators::firewall;
use actuators::geo::{self, Database};
use actuators::system::has_address;
use anyhow::{Context, ensure};
use clap::Args;
use config::{Config, ConsoleSecurity, SensorConfig, URL_IS_EMPTY};
use consensus::rt::tls::signing_authority_hash;
use rustix::fs::{Access, access};
use rustix::thread::{self, Gid, Uid};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use crate::finding::{Finding, Health, print_findings};
use crate::host::DEFAULT_CONFIG_PATH;
use crate::{Failure, Format};

#[derive(Args)]
pub struct Arguments {
    /// Configuration file to check
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub fn run(arguments: &Arguments) -> Result<(), Failure> {
    print_findings(
        &findings(&config::load(&arguments.config)?),
        arguments.format,
    )
}

/// Runs all checks. Files are opened as the host's user, since root could read what the service
/// cannot.
pub fn findings(config: &Config) -> Vec<Finding> {
    let as_user = || become_owner(config).map(|()| check_files(config));
    let files = std::thread::scope(|threads| threads.spawn(as_user).join());
    let files =
        files.unwrap_or_else(|_| Err(anyhow::anyhow!("the check of the files ended early")));
    let mut findings = files.unwrap_or_else(|error| vec![finding_from("files", Err(error))]);
    findings.extend([
        finding_from("addresses", check_addresses(config)),
        check_devices(config),
        check_hep_listener(config),
    ]);
    if config.geo.url.is_empty() {
        findings.push(off_finding("geo-update", URL_IS_EMPTY));
    }
    if config.license_url.is_none() {
        findings.push(off_finding(
            "licence",
            "a licence is optional, and comes only from a file: license.url is not set",
        ));
    }
    findings
}

/// The data directory, or before the first start the folder in which the host will make it.
pub fn nearest_folder(data: &Path) -> &Path {
    data.ancestors()
        .find(|folder| folder.exists())
        .unwrap_or(Path::new("."))
}

/// Gives this thread the identity of the owner of the host's keys, if root runs the check.
fn become_owner(config: &Config) -> anyhow::Result<()> {
    let owner = config.cluster.key.metadata().map_or(0, |key| key.uid());
    if owner == 0 || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let groups = Command::new("id")
        .args(["-G", &owner.to_string()])
        .output()
        .context("run id")?
        .stdout;
    let groups = String::from_utf8_lossy(&groups);
    let groups: Vec<Gid> = groups
        .split_whitespace()
        .flat_map(str::parse)
        .map(Gid::from_raw)
        .collect();
    // No service runs under a user id without an account, such as the owner of files from an
    // unpacked archive.
    let Some(group) = groups.first() else {
        return Ok(());
    };
    let result = thread::set_thread_groups(&groups)
        .and_then(|()| thread::set_thread_gid(*group))
        .and_then(|()| thread::set_thread_uid(Uid::from_raw(owner)));
    result.with_context(|| format!("act as user {owner}, the owner of cluster.key"))
}

fn check_files(config: &Config) -> Vec<Finding> {
    let mut findings = vec![
        finding_from("identity", check_identity(config)),
        finding_from("data", check_data_directory(config)),
        check_country_database(config),
    ];
    if let ConsoleSecurity::Files { certificate, key } = &config.console.security {
        let checked =
            check_key_pair(certificate, key).context("console.certificate and console.key");
        findings.push(finding_from(
            "https",
            checked.map(|()| "the console's certificate fits its key".to_owned()),
        ));
    }
    if let Some(ca) = &config.outside.ca {
        let checked = read_certificates(ca).context("outside.ca");
        findings.push(finding_from(
            "outside",
            checked.map(|_| format!("trusts {}", ca.display())),
        ));
    }
    findings.push(config.syslog.as_ref().map_or_else(
        || {
            off_finding(
                "syslog",
                "the audit log is not sent: syslog.server is not set",
            )
        },
        |syslog| finding_from("syslog", check_syslog_files(syslog)),
    ));
    findings
}

fn check_identity(config: &Config) -> anyhow::Result<String> {
    let cluster = &config.cluster;
    if config.file.is_file() {
        read(&config.file)?;
    }
    check_key_pair(&cluster.certificate, &cluster.key)
        .context("cluster.certificate and cluster.key")?;
    let signer = signing_authority_hash(
        &read(&cluster.certificate)?,
        &read(&cluster.ca)?,
        UnixTime::now(),
    );
    ensure!(
        signer.context("cluster.ca")?.is_some(),
        "cluster.certificate has expired or is not signed by cluster.ca; compare the clock, and both files with \
         those of the host's folder"
    );
    let folder = nearest_folder(cluster.key.parent().unwrap_or(Path::new(".")));
    check_writable(folder).context("certificates cannot be renewed")?;
    Ok(format!(
        "{} is host {} of cluster {}",
        config.name, config.host, cluster.id
    ))
}

fn check_data_directory(config: &Config) -> anyhow::Result<String> {
    let folder = nearest_folder(&config.data);
    check_writable(folder).context("host.data")?;
    let note = if folder == config.data {
        ""
    } else {
        ", made at the first start"
    };
    Ok(format!("{}{note}", config.data.display()))
}

fn check_country_database(config: &Config) -> Finding {
    let subject = "countries";
    let open =
        |path: &Path| Database::open(path).map(|_| format!("{} is a database", path.display()));
    match (
        &config.geo.database,
        geo::installed_path().filter(|path| path.exists()),
    ) {
        (Some(path), _) => finding_from(subject, open(path).context("geo.database")),
        (None, Some(path)) => finding_from(subject, open(&path.canonicalize().unwrap_or(path))),
        (None, None) => Finding {
            subject,
            health: Health::Limited,
            detail: "no database is installed; `palisade geo update` fetches one for the cluster"
                .to_owned(),
        },
    }
}

fn check_syslog_files(syslog: &config::SyslogConfig) -> anyhow::Result<String> {
    read_certificates(&syslog.ca).context("syslog.ca")?;
    if let Some((certificate, key)) = &syslog.identity {
        check_key_pair(certificate, key).context("syslog.certificate and syslog.key")?;
    }
    Ok(format!(
        "the audit log goes to {} port {}",
        syslog.server.to_str(),
        syslog.port
    ))
}

fn check_addresses(config: &Config) -> anyhow::Result<String> {
    let peers = config.cluster.listen;
    let console = config.console.listen;
    for (key, address) in [("cluster.listen", peers), ("console.listen", console)] {
        ensure!(
            has_address(address),
            "{}",
            missing_address_text(key, address)
        );
    }
    ensure!(
        peers != console,
        "cluster.listen and console.listen are both {peers}; choose another port"
    );
    Ok(format!(
        "other hosts connect to {peers}, browsers to {console}"
    ))
}

fn missing_address_text(key: &str, address: SocketAddr) -> String {
    format!(
        "{key}: {} is not an address of this machine; `ip address` lists them",
        address.ip()
    )
}

fn check_devices(config: &Config) -> Finding {
    let (watched, detail) = match &config.sensor {
        SensorConfig::Devices(devices) => (
            devices.as_slice(),
            Some(format!("watches {}", devices.join(", "))),
        ),
        SensorConfig::Playback(path) if !path.exists() => {
            return finding_from(
                "devices",
                Err(anyhow::anyhow!(
                    "sensor.playback: {} is not there",
                    path.display()
                )),
            );
        }
        SensorConfig::Playback(path) => (&[][..], Some(format!("plays {} back", path.display()))),
        SensorConfig::Off => (&[][..], None),
    };
    let firewall_devices = if config.firewall.enabled {
        &config.firewall.devices[..]
    } else {
        &[]
    };
    let sensor_devices = watched
        .iter()
        .filter(|name| *name != "any")
        .map(|name| ("sensor.devices", name));
    let checked = || -> anyhow::Result<Option<String>> {
        let present = firewall::devices().context("list the network devices")?;
        let names: Vec<&str> = present
            .iter()
            .map(|device| device.name.as_str())
            .chain(["lo"])
            .collect();
        for (key, name) in sensor_devices.chain(
            firewall_devices
                .iter()
                .map(|name| ("firewall.devices", name)),
        ) {
            let device_list = names.join(", ");
            ensure!(
                names.contains(&name.as_str()),
                "{key}: '{name}' is not a device of this machine; it has {device_list}"
            );
        }
        Ok(overlap_warning(watched, &present))
    };
    match (checked(), detail) {
        (Ok(Some(detail)), _) => Finding {
            subject: "devices",
            health: Health::Limited,
            detail,
        },
        (Ok(None), None) => {
            off_finding("devices", "no packets are watched: sensor.devices is empty")
        }
        (checked, detail) => finding_from("devices", checked.map(|_| detail.unwrap_or_default())),
    }
}

/// The warning about watched devices whose packets are also captured on another watched device.
fn overlap_warning(watched: &[String], present: &[firewall::Device]) -> Option<String> {
    let listed = present
        .iter()
        .filter(|device| watched.contains(&device.name));
    let (needless, pairs): (Vec<&str>, Vec<String>) = listed
        .filter_map(|device| {
            let name = device.name.as_str();
            let other = device.covered_by(watched)?;
            Some((name, format!("{other} already shows the packets of {name}")))
        })
        .unzip();
    let pairs = pairs.join(", ");
    let names = needless.join(", ");
    (!needless.is_empty()).then(|| {
        format!("{pairs}; reading them twice wastes processor time, so remove {names} from sensor.devices")
    })
}

fn check_hep_listener(config: &Config) -> Finding {
    let subject = "reports";
    match config.hep.as_ref().map(|hep| hep.listen) {
        None => off_finding(
            subject,
            "telephone systems cannot report: sensor.hep is not set",
        ),
        Some(address) if has_address(address) => {
            finding_from(subject, Ok(format!("received on {address}")))
        }
        Some(address) => off_finding(subject, &missing_address_text("sensor.hep", address)),
    }
}

fn check_key_pair(certificate: &Path, key: &Path) -> anyhow::Result<()> {
    let chain = read_certificates(certificate)?;
    let key = PrivateKeyDer::from_pem_slice(&read(key)?)
        .with_context(|| format!("{} has no private key in PEM", key.display()))?;
    let pair = CertifiedKey::from_der(chain, key, &rustls::crypto::ring::default_provider());
    pair.map(drop)
        .context("the key does not fit the certificate")
}

fn read_certificates(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let found: Vec<_> = CertificateDer::pem_slice_iter(&read(path)?)
        .map_while(Result::ok)
        .collect();
    ensure!(
        !found.is_empty(),
        "{} has no certificate in PEM",
        path.display()
    );
    Ok(found)
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    config::text_file::read_pem(path)
        .map(String::into_bytes)
        .with_context(|| format!("read {} as the host's user", path.display()))
}

fn check_writable(folder: &Path) -> anyhow::Result<()> {
    ensure!(folder.is_dir(), "{} is not a folder", folder.display());
    access(folder, Access::WRITE_OK)
        .with_context(|| format!("write into {} as the host's user", folder.display()))
}

fn finding_from(subject: &'static str, checked: anyhow::Result<String>) -> Finding {
    match checked {
        Ok(detail) => Finding {
            subject,
            health: Health::Good,
            detail,
        },
        Err(error) => Finding {
            subject,
            health: Health::Bad,
            detail: format!("{error:#}"),
        },
    }
}

fn off_finding(subject: &'static str, reason: &str) -> Finding {
    Finding {
        subject,
        health: Health::Off,
        detail: reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_beside_its_bridge_or_any_is_needless() {
        let names = |text: &str| {
            text.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        let present =
            [("br0", ""), ("eth0", "br0"), ("tap0", "br0"), ("eth1", "")].map(|(name, seen_on)| {
                firewall::Device {
                    name: name.to_owned(),
                    addresses: Vec::new(),
                    seen_on: names(seen_on),
                }
            });
        let warning = |watched| overlap_warning(&names(watched), &present);
        for watched in ["", "any", "br0 eth1", "eth0 eth1"] {
            assert_eq!(warning(watched), None, "{watched}");
        }
        let pair = warning("eth0 br0").unwrap();
        assert!(
            pair.starts_with("br0 already shows the packets of eth0;"),
            "{pair}"
        );
        assert!(
            warning("any br0 eth1")
                .unwrap()
                .ends_with("remove br0, eth1 from sensor.devices")
        );
    }
}
