//! The bridge for systemd-networkd. The first file that matches an interface counts, so three new
//! files are enough, and the administrator's file stays as it is.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::links::Link;
use super::{BRIDGE, Change, check_not_generated};
use crate::setup::machine;

const FOLDER: &str = "/etc/systemd/network";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    network_file: PathBuf,
}

/// Plans the change; `None` if systemd-networkd does not configure the port.
pub(super) fn change(port: &Link) -> anyhow::Result<Option<Change>> {
    let name = &port.ifname;
    if !machine::succeeds("systemctl", &["is-active", "systemd-networkd.service"]) {
        return Ok(None);
    }
    let status = machine::run("networkctl", &["status", "--json=short", name])?;
    let Ok(Status { network_file: file }) = serde_json::from_str(&status) else {
        return Ok(None);
    };
    let mut text = machine::read(&file)?;
    check_not_generated(&file, &text)?;
    let drop_in_folder = Path::new(FOLDER)
        .join(file.file_name().unwrap_or_default())
        .with_extension("network.d");
    for drop_in in machine::entries(&drop_in_folder)
        .iter()
        .filter(|path| path.extension() == Some("conf".as_ref()))
    {
        text = format!("{text}\n{}", machine::read(drop_in)?);
    }
    let reload = format!("networkctl reload\nnetworkctl reconfigure {name}");
    let online = format!(
        "/lib/systemd/systemd-networkd-wait-online --interface={name}:routable --timeout=30"
    );
    Ok(Some(Change {
        tool: "systemd-networkd",
        files: bridge_files(port, &file, &text),
        apply: [String::new(), reload.clone()],
        undo: [
            String::new(),
            format!("ip link delete {BRIDGE}\n{reload}\n{online}"),
        ],
    }))
}

fn bridge_files(
    Link {
        ifname: name,
        mac,
        mtu,
        ..
    }: &Link,
    old: &Path,
    text: &str,
) -> Vec<(PathBuf, String)> {
    let text = config::text_file::decode(text.as_bytes()).text;
    let mut section = "";
    let mut settings = String::new();
    for line in text.lines() {
        section = Some(line.trim())
            .filter(|line| line.starts_with('['))
            .unwrap_or(section);
        if section != "[Match]" {
            settings.extend([line, "\n"]);
        }
    }
    let files = [
        (
            format!("{BRIDGE}.netdev"),
            format!("[NetDev]\nName={BRIDGE}\nKind=bridge\nMACAddress={mac}\n"),
        ),
        (
            format!("{BRIDGE}.network"),
            format!("[Match]\nName={BRIDGE}\n\n{settings}"),
        ),
        (
            format!("{name}.network"),
            format!(
                "[Match]\nName={name}\n\n[Link]\nMTUBytes={mtu}\n\n[Network]\nBridge={BRIDGE}\n"
            ),
        ),
    ];
    let header = format!(
        "# Written by `palisade setup`, in place of {}.\n",
        old.display()
    );
    files
        .map(|(file, text)| {
            (
                format!("{FOLDER}/00-0-palisade-{file}").into(),
                format!("{header}{text}"),
            )
        })
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bridge_gets_all_but_the_match() {
        let port =
            serde_json::from_str(r#"{"ifname":"eno1","address":"02:00:00:00:00:01","mtu":9000}"#)
                .unwrap();
        let old = "\u{feff}[Match]\r\nName=en*\r\n[Network]\r\nDHCP=yes\n [Match] \nType=ether\n[Route]\nGateway=192.0.2.1";
        let files = bridge_files(&port, Path::new("old.network"), old);
        assert!(files[0].1.ends_with("MACAddress=02:00:00:00:00:01\n"));
        assert!(files[1].1.ends_with(
            ".\n[Match]\nName=br0\n\n[Network]\nDHCP=yes\n[Route]\nGateway=192.0.2.1\n"
        ));
        assert!(
            files[2]
                .1
                .ends_with("Name=eno1\n\n[Link]\nMTUBytes=9000\n\n[Network]\nBridge=br0\n")
        );
    }
}
