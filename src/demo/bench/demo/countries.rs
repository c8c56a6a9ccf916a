//! Countries for the demo's traffic. Its addresses are private or for documentation, so no real
//! database knows them.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;

use actuators::system::now;
use anyhow::Context;
use config::provision::Provisioned;
use ipnet::IpNet;

/// The first three bytes of senders' addresses: on the wire, and in recordings.
const SENDERS: [&str; 2] = ["10.77.0", "198.51.100"];
/// Made-up countries of the offices and the attackers, by the last byte.
const MADE_UP: [(u8, &str); 7] = [
    (50, "DE"),
    (51, "DE"),
    (52, "DE"),
    (66, "NL"),
    (67, "US"),
    (68, "FR"),
    (69, "CA"),
];
/// Well-known addresses. A host accepts only a database that knows some of them.
const WELL_KNOWN: [(&str, &str); 5] = [
    ("8.8.8.0/24", "US"),
    ("17.0.0.0/8", "US"),
    ("53.0.0.0/8", "DE"),
    ("133.0.0.0/8", "JP"),
    ("193.0.0.0/21", "NL"),
];

/// Writes the database, and names it in the hosts' configurations.
pub(super) fn install_database(hosts: &[Provisioned], folder: &Path) -> anyhow::Result<()> {
    let made_up = SENDERS
        .iter()
        .flat_map(|prefix| MADE_UP.map(|(last, code)| (format!("{prefix}.{last}/32"), code)));
    let entries = made_up.chain(WELL_KNOWN.map(|(network, code)| (network.to_owned(), code)));
    let networks = entries
        .map(|(network, code)| Ok((network.parse::<IpNet>()?, code)))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let path = folder.join("countries.mmdb");
    fs::write(&path, sensors::sample_countries(&networks, now()))
        .context("write the demo's countries")?;
    let database = toml::Value::from(path.display().to_string());
    for host in hosts {
        let file = OpenOptions::new().append(true).open(&host.configuration);
        file.and_then(|mut file| writeln!(file, "\n[geo]\ndatabase = {database}"))
            .context("name the demo's countries")?;
    }
    Ok(())
}
