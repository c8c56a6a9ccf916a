//! Makes a new server run its image's first-boot script at each start, until it has succeeded once.

use std::io;

use super::config_files::{ConfigFiles, Entry};
use crate::volume::launch::Launch;

const SCRIPT: &str = "/etc/palisade/first-boot";
/// The marker file that exists until the script has succeeded.
const DUE_MARKER: &str = "/etc/palisade/first-boot.due";
const UNIT: &str = "palisade-first-boot.service";
const UNIT_FOLDER: &str = "/etc/systemd/system";

/// Arranges for the script to run. Without systemd it runs before the first process, so `launch` is
/// modified.
pub(super) fn prepare(files: &ConfigFiles, launch: &mut Launch) -> io::Result<()> {
    if files.read(SCRIPT).is_none() {
        return Ok(());
    }
    files.write(DUE_MARKER, &Entry::text(String::new()), 0o644)?;
    let run = format!("chmod u+x {SCRIPT}; {SCRIPT} && rm {DUE_MARKER}");
    let starts_systemd = launch
        .command
        .first()
        .is_some_and(|first| files.is_same_file(first, "/lib/systemd/systemd"));
    if !starts_systemd {
        let line = format!("if [ -e {DUE_MARKER} ]; then {run}; fi; exec \"$@\"");
        if launch.command.get(2) != Some(&line) {
            launch
                .command
                .splice(..0, ["/bin/sh", "-c", &line, "sh"].map(str::to_owned));
        }
        return Ok(());
    }
    let is_plain = |name: &&str| {
        name.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let names = launch
        .environment
        .iter()
        .filter_map(|variable| variable.split('=').next())
        .filter(is_plain);
    let unit = format!(
        "[Unit]\nDescription=The first-boot script of the image\nConditionPathExists={DUE_MARKER}\n\
         After=mariadb.service mysql.service postgresql.service\n\
         Before=asterisk.service freepbx.service freeswitch.service kamailio.service opensips.service\n\n\
         [Service]\nType=oneshot\nExecStart=/bin/sh -c '{run}'\nPassEnvironment={}\n\
         StandardOutput=journal+console\n",
        Vec::from_iter(names).join(" ")
    );
    let path = format!("{UNIT_FOLDER}/{UNIT}");
    files.write(&path, &Entry::text(unit), 0o644)?;
    files.write(
        &format!("{UNIT_FOLDER}/multi-user.target.wants/{UNIT}"),
        &Entry::Link(path.into()),
        0o777,
    )
}
