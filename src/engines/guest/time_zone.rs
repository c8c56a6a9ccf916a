//! Sets a container's time zone.

use std::fs;
use std::path::Path;

use log_format::event::{Problem, ServerOption};

use super::config_files::Entry;
use super::managed::ManagedFiles;
use crate::problem::{missing, quoted};

/// The file with the zone's rules, or a link to that file.
pub(super) const RULES_FILE: &str = "etc/localtime";
/// The file with the zone's name.
pub(super) const NAME_FILE: &str = "etc/timezone";
/// The folder with the rules of all zones, on the host and in a container.
const ZONES: &str = "/usr/share/zoneinfo";
/// The first bytes of a file with a zone's rules.
const MAGIC: &[u8] = b"TZif";
const MAX_NAME_BYTES: usize = 64;

pub(crate) fn from_options(options: &[ServerOption]) -> Option<&str> {
    options.iter().find_map(|option| {
        if let ServerOption::TimeZone(zone) = option {
            Some(&**zone)
        } else {
            None
        }
    })
}

/// Whether a text has the form of a zone's name, so that it is safe as a path below [`ZONES`].
pub(crate) fn is_valid_name(zone: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_+-".contains(&byte);
    zone.len() <= MAX_NAME_BYTES
        && zone
            .split('/')
            .all(|part| !part.is_empty() && part.bytes().all(is_allowed))
}

/// The name of the host's own zone.
pub fn of_host() -> Option<String> {
    let from_link = fs::read_link(Path::new("/").join(RULES_FILE)).ok();
    let from_link =
        from_link.and_then(|target| Some(target.to_str()?.split_once("zoneinfo/")?.1.to_owned()));
    let from_name_file = || {
        Some(
            fs::read_to_string(Path::new("/").join(NAME_FILE))
                .ok()?
                .trim()
                .to_owned(),
        )
    };
    from_link
        .or_else(from_name_file)
        .filter(|zone| is_valid_name(zone))
}

pub(super) fn update(managed: &mut ManagedFiles, zone: &str) -> Result<(), Problem> {
    let path = format!("{ZONES}/{zone}");
    let link = Entry::Link(path.clone().into());
    let has_magic = |rules: &Vec<u8>| rules.starts_with(MAGIC);
    // A link is better than a copy: it follows the guest's updates, and systemd reads the zone's
    // name from it.
    let wanted = match managed.files.read(&path).filter(has_magic) {
        Some(_) => link.clone(),
        None => Entry::File(
            fs::read(&path)
                .ok()
                .filter(has_magic)
                .ok_or_else(|| unknown_zone(zone))?,
        ),
    };
    if managed.write_unless_edited(RULES_FILE, &wanted)? {
        // Installing tzdata in the guest replaces the copy with the link. That is no manual edit.
        managed.set_replaceable(RULES_FILE, &[&wanted, &link]);
        managed.write_unless_edited(NAME_FILE, &Entry::text(format!("{zone}\n")))?;
    }
    Ok(())
}

fn unknown_zone(zone: &str) -> Problem {
    missing(format!(
        "neither the server nor its host has the time zone {}; run `apt-get install tzdata`",
        quoted(zone)
    ))
}
