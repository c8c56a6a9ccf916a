//! The record that a pass of a migration leaves in its server for later passes. It is untrusted,
//! like all data of a guest.

use std::collections::BTreeSet;
use std::io::{self, Write};

use serde::{Deserialize, Serialize};

/// The files that a pass adds to those of the old machine.
pub(super) const RECORD_FILE: &str = "/etc/palisade/moved-in.json";
/// The file from which the engine service reads the names of the server's interfaces.
pub(super) const INTERFACES_FILE: &str = "/etc/palisade/interfaces";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// The paths of `--exclude`.
    pub(super) excluded: BTreeSet<String>,
    /// The folders on which a disk was mounted.
    pub(super) mounts: BTreeSet<String>,
}

impl Record {
    pub(super) fn parse(json: &[u8]) -> Result<Self, String> {
        let record: Self = serde_json::from_slice(json).map_err(|error| error.to_string())?;
        let checked = |paths: &BTreeSet<String>| {
            paths
                .iter()
                .map(|path| parse_path(path))
                .collect::<Result<_, _>>()
        };
        Ok(Self {
            excluded: checked(&record.excluded)?,
            mounts: checked(&record.mounts)?,
        })
    }

    /// Writes the record's files as the first entries of a tar archive, without the end marker.
    pub(super) fn write(&self, interfaces: &str, out: &mut dyn Write) -> io::Result<()> {
        let json = serde_json::to_string_pretty(self)? + "\n";
        let mut archive = tar::Builder::new(Vec::new());
        for (path, text) in [(RECORD_FILE, json.as_str()), (INTERFACES_FILE, interfaces)] {
            let mut header = tar::Header::new_ustar();
            header.set_mode(0o644);
            header.set_uid(0);
            header.set_gid(0);
            header.set_size(text.len() as u64);
            archive.append_data(&mut header, path.trim_start_matches('/'), text.as_bytes())?;
        }
        out.write_all(archive.get_ref())
    }
}

/// Normalises a path on the old machine. It is also a value parser for clap.
pub(super) fn parse_path(text: &str) -> Result<String, String> {
    let parts = Vec::from_iter(text.split('/').filter(|part| !["", "."].contains(part)));
    if !text.starts_with('/') || parts.is_empty() || parts.contains(&"..") || text.contains('\0') {
        return Err("give the full path of a file or a folder, such as /var/backups".to_owned());
    }
    Ok(format!("/{}", parts.join("/")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_full_and_lies_below_the_root() {
        assert_eq!(
            parse_path("//var/./old calls/").as_deref(),
            Ok("/var/old calls")
        );
        for wrong in ["", "/", "/.", "var/log", "/var/../etc"] {
            assert!(parse_path(wrong).is_err(), "{wrong}");
        }
        assert!(Record::parse(br#"{"excluded": ["/"]}"#).is_err());
    }
}
