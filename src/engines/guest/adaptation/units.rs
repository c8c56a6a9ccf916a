//! Overrides real-time scheduling and raised priorities unit by unit, for an older systemd. It may
//! ignore the override for all services, and fails a service with a negative `Nice`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::{Adaptation, Entry, unit_settings};
use crate::volume::systemd;

/// The name and the value of a unit's setting.
type UnitSetting<'a> = (&'a str, &'a str);

/// Debian 11's version of systemd. From this version on, one override for all services is enough.
const FIRST_NEWER_SYSTEMD: u32 = 247;
const UNIT_FOLDERS: [&str; 4] = [
    "etc/systemd/system",
    "usr/local/lib/systemd/system",
    "usr/lib/systemd/system",
    "lib/systemd/system",
];
/// The override's file name. It sorts last, since systemd reads overrides in the order of names.
const OVERRIDE_NAME: &str = "zz-palisade.conf";
const HEADING: &str =
    "# A container gets no real-time scheduling and no raised priority.\n[Service]\n";
/// The maximum number of units and overrides that are read.
const MAX_FILES: usize = 8_192;

pub(super) fn adapt(adaptation: &mut Adaptation<'_>) -> io::Result<()> {
    let files = adaptation.files;
    let version = files
        .read("sbin/init")
        .and_then(|program| systemd::version_of(&program));
    if version.is_none_or(|version| version >= FIRST_NEWER_SYSTEMD) {
        return Ok(());
    }
    let is_service = |name: &str| name.trim_end_matches(".d").ends_with(".service");
    let units = UNIT_FOLDERS
        .iter()
        .flat_map(|folder| files.list(folder, is_service));
    let sources = units.flat_map(|path| {
        let unit = path
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .trim_end_matches(".d")
            .to_owned();
        let paths = match path.ends_with(".d") {
            true => files.list(&path, |name| {
                name.ends_with(".conf") && name != OVERRIDE_NAME
            }),
            false => vec![path],
        };
        paths.into_iter().map(move |path| (unit.clone(), path))
    });
    let mut overrides = BTreeMap::<String, BTreeSet<&str>>::new();
    for (unit, path) in sources.take(MAX_FILES) {
        let text = files.read_text(&path);
        for line in unit_settings(&text).filter_map(override_of) {
            overrides.entry(unit.clone()).or_default().insert(line);
        }
    }
    for (unit, lines) in overrides {
        let path = format!("etc/systemd/system/{unit}.d/{OVERRIDE_NAME}");
        let lines = Vec::from_iter(lines);
        files.write(
            &path,
            &Entry::text(format!("{HEADING}{}\n", lines.join("\n"))),
            0o644,
        )?;
        adaptation.record_change(
            &path,
            &format!("sets real-time lines aside with {}", lines.join(" ")),
        );
    }
    Ok(())
}

/// The line that overrides a setting which is not permitted in a container.
fn override_of(setting: UnitSetting<'_>) -> Option<&'static str> {
    match setting {
        ("CPUSchedulingPolicy", "fifo" | "rr" | "1" | "2") => Some("CPUSchedulingPolicy=other"),
        ("CPUSchedulingPriority", value) if value != "0" => Some("CPUSchedulingPriority=0"),
        ("IOSchedulingClass", "realtime" | "1") => Some("IOSchedulingClass=best-effort"),
        ("LimitRTPRIO", value) if value != "0" => Some("LimitRTPRIO=0"),
        ("Nice", value) if value.starts_with('-') => Some("Nice=0"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_that_ask_for_more_are_overridden() {
        let unit = "[Service]\r\nCPUSchedulingPolicy = rr\r\n#Nice=-5\nNice=5\nIOSchedulingClass=idle\n LimitRTPRIO=infinity";
        let lines = Vec::from_iter(unit_settings(unit).filter_map(override_of));
        assert_eq!(lines, ["CPUSchedulingPolicy=other", "LimitRTPRIO=0"]);
    }
}
