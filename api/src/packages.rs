//! The command that upgrades a guest's packages, on Debian and its derivatives.

/// The program name that the log records for the upgrade command.
pub const PROGRAM: &str = "apt-get upgrade";
/// The exit code with which the command fails if apt has not called dpkg.
pub const UNCHANGED_EXIT_CODE: u8 = 75;

const SCRIPT: &str = include_str!("packages/upgrade.sh");
/// How long each call of apt waits for another one, such as that of unattended-upgrades.
const LOCK_SECONDS: u32 = 180;

/// The arguments of the command, which is killed after `timeout_seconds`. Waits and downloads get
/// only two thirds of that time, since a killed command cannot report that it changed nothing.
pub fn command(timeout_seconds: u32) -> Vec<String> {
    let download_seconds = (timeout_seconds / 3 * 2).max(1);
    let numbers = [download_seconds, LOCK_SECONDS, UNCHANGED_EXIT_CODE.into()];
    let arguments = ["/bin/sh", "-c", SCRIPT, "upgrade"].map(str::to_owned);
    arguments
        .into_iter()
        .chain(numbers.map(|number| number.to_string()))
        .collect()
}
