//! Changes the network on trial. A timer of systemd takes the change back unless it is kept: also
//! if setup or its session has died, and also after a power cut.
//!
//! ```text
//!  prepare ──> FOLDER/pending ──keep removes it──> kept
//!                    └──undo.sh renames it──> FOLDER/undoing ──> as before
//! ```
//!
//! Only one of the two can take `pending`, so a bridge that is reported as kept stays.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use anyhow::Context;

use super::Change;
use crate::setup::Outcome;
use crate::setup::machine::{self, UNITS};

/// The folder with the trial's scripts. Root runs them, so it must not be in a folder of the user
/// palisade.
const FOLDER: &str = "/var/lib/palisade-bridge";
const APPLY_UNIT: &str = "palisade-bridge";
const UNDO_UNIT: &str = "palisade-bridge-undo";
/// The length of the trial, which covers the network tool, the checks and the user's answer.
pub(super) const SECONDS: u32 = 120;

/// Removes the unconfirmed bridge that an interrupted run has left.
pub(in crate::setup) fn undo_unconfirmed(outcome: &mut Outcome) -> anyhow::Result<()> {
    if ["pending", "undoing"]
        .iter()
        .any(|mark| Path::new(FOLDER).join(mark).exists())
    {
        undo()?;
        outcome.record_change("took back the bridge of an interrupted setup");
    }
    Ok(())
}

/// Writes both scripts, and starts the timer. `restore` are the last commands of the undo script.
pub(super) fn prepare(change: &Change, restore: &str) -> anyhow::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(FOLDER)
        .with_context(|| format!("make {FOLDER}"))?;
    let write_file = |name: &str, text: &str| machine::write(&Path::new(FOLDER).join(name), text);
    let mut install = String::new();
    let mut put_back = String::new();
    for (number, (path, text)) in change.files.iter().enumerate() {
        let file = format!("'{}'", path.display().to_string().replace('\'', r"'\''"));
        write_file(&format!("{number}.new"), text)?;
        install += &format!("cp {number}.new {file}\nsync {file}\n");
        put_back += &match path.exists() {
            true => write_file(&format!("{number}.old"), &machine::read(path)?)
                .map(|()| format!("cp {number}.old {file} || exit\n"))?,
            false => format!("rm -f {file}\n"),
        };
    }
    let Change {
        apply: [down, up],
        undo: [remove, bring_back],
        ..
    } = change;
    write_file(
        "apply.sh",
        &format!("set -e\ncd {FOLDER}\n{down}\n{install}{up}\n"),
    )?;
    let script = format!(
        "cd {FOLDER} || exit\nif mv pending undoing 2>/dev/null || [ -e undoing ]; then\n\
         systemctl kill --signal=KILL {APPLY_UNIT}.service 2>/dev/null\n\
         {remove}\n{put_back}{bring_back}\n{restore}sync -f /etc\nrm undoing\nfi\n\
         systemctl disable --now {UNDO_UNIT}.timer\nrm -r {UNITS}/{UNDO_UNIT}.timer {UNITS}/{UNDO_UNIT}.service {FOLDER}\n"
    );
    write_file("undo.sh", &script)?;
    let unit_section = "[Unit]\nDescription=Palisade: takes back a bridge that was not confirmed\n";
    // With this KillMode a client of DHCP outlives the script that has started it.
    let service = format!(
        "{unit_section}[Service]\nType=oneshot\nKillMode=process\nExecStart=/bin/sh {FOLDER}/undo.sh\n"
    );
    let timer = format!(
        "{unit_section}[Timer]\nOnActiveSec={SECONDS}\nAccuracySec=1\n[Install]\nWantedBy=timers.target\n"
    );
    for (kind, text) in [("service", service), ("timer", timer)] {
        machine::write(&Path::new(UNITS).join(format!("{UNDO_UNIT}.{kind}")), &text)?;
    }
    for verb in ["enable", "restart"] {
        machine::run("systemctl", &[verb, &format!("{UNDO_UNIT}.timer")])?;
    }
    machine::run("sync", &["-f", UNITS])?;
    write_file("pending", "")
}

/// Applies the change in a systemd unit, so that a lost session does not stop it halfway.
pub(super) fn apply() -> anyhow::Result<()> {
    let script = format!("{FOLDER}/apply.sh");
    let arguments = [
        "--unit",
        APPLY_UNIT,
        "--collect",
        "--service-type=oneshot",
        "--property=KillMode=process",
        "/bin/sh",
        &script,
    ];
    let has_worked = machine::output("systemd-run", &arguments)?.status.success();
    has_worked
        .then_some(())
        .with_context(|| format!("the network tool failed; see `journalctl -u {APPLY_UNIT}`"))
}

pub(super) fn keep() -> anyhow::Result<()> {
    let removal = fs::remove_file(Path::new(FOLDER).join("pending"));
    removal
        .ok()
        .with_context(|| format!("it was not confirmed within {SECONDS} seconds"))?;
    // Without `pending` the script only removes itself. If this fails, the timer runs it.
    drop(machine::run("sync", &["-f", FOLDER]).and_then(|_| undo()));
    Ok(())
}

pub(super) fn undo() -> anyhow::Result<()> {
    let result = machine::run("systemctl", &["start", &format!("{UNDO_UNIT}.service")]);
    // Ignore a failure if the timer has already undone the change.
    if Path::new(FOLDER).exists() {
        result.map(drop)
    } else {
        Ok(())
    }
}
