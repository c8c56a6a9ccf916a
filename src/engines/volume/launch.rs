//! How a container's first process is started and stopped. These settings are stored in the volume,
//! so they may come from another host.

use std::path::Path;

use log_format::event::Problem;
use serde::{Deserialize, Serialize};

use crate::engine::IDS;
use crate::problem::{invalid, quoted};
use crate::records;

/// The name of the file in a volume that holds the launch settings.
pub(crate) const FILE: &str = "launch.json";
/// The marker file with which any container can turn on [`Launch::reports_sip`].
pub(crate) const REPORTS_MARKER: &str = "/etc/palisade/sip-reports";
pub(crate) const SIGTERM: i32 = 15;
const SIGPWR: i32 = 30;
/// `SIGRTMIN` as programs see it: the C library reserves the real-time signals 32 and 33.
const SIGRTMIN: i32 = 34;
const SIGRTMAX: i32 = 64;
/// systemd halts on `SIGRTMIN+3`.
pub(crate) const SYSTEMD_HALT: i32 = SIGRTMIN + 3;
/// The signal names in the order of their numbers, starting at 1.
const SIGNALS: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT \
                       STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";
/// The maximum size of command, environment and directory together.
const MAX_BYTES: usize = 64 << 10;
/// The maximum number of supplementary groups of the first process.
pub(crate) const MAX_GROUPS: usize = 256;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) command: Vec<String>,
    /// The environment variables, each as `NAME=value`.
    pub(crate) environment: Vec<String>,
    pub(crate) directory: Option<String>,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    /// The supplementary groups of the first process.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) groups: Vec<u32>,
    /// Whether the container's telephone system reports its SIP messages to the host.
    #[serde(default)]
    pub(crate) reports_sip: bool,
    /// Whether the files have come from an export that was given as an image.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_from_export: bool,
    /// The signal that stops the container; with `None`, [`usual_stop_signal`] chooses it.
    pub(crate) stop_signal: Option<i32>,
}

impl Launch {
    pub(crate) fn of_init(stop_signal: i32) -> Self {
        Self {
            command: vec!["/sbin/init".to_owned()],
            stop_signal: Some(stop_signal),
            ..Self::default()
        }
    }

    pub(crate) fn read(folder: &Path) -> Result<Self, Problem> {
        let launch: Option<Self> = records::read(&folder.join(FILE)).map_err(invalid)?;
        let launch = launch
            .ok_or_else(|| invalid(format!("the volume holds no container: it has no {FILE}")))?;
        launch.check()?;
        Ok(launch)
    }

    /// Refuses values that are out of range or could inject lines into LXC's configuration.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        let texts = self
            .command
            .iter()
            .chain(&self.environment)
            .chain(&self.directory);
        if texts.map(|text| text.len() + 1).sum::<usize>() > MAX_BYTES {
            return Err(invalid(
                "the image's command and environment are longer than 64 KiB",
            ));
        }
        if self.command.first().is_none_or(String::is_empty)
            || self.command.iter().any(|word| word.contains('\0'))
        {
            return Err(invalid(
                "the image has no usable command; give it an Entrypoint or a Cmd",
            ));
        }
        let is_line = |text: &str| !text.contains(['\n', '\r', '\0']);
        // For a name without `=`, LXC would pass the host's own value into the container.
        let is_variable = |text: &str| is_line(text) && text.find('=').is_some_and(|at| at > 0);
        if let Some(variable) = self.environment.iter().find(|text| !is_variable(text)) {
            return Err(invalid(format!(
                "the image's variable {} is not one line of NAME=value",
                quoted(variable)
            )));
        }
        if let Some(path) = self
            .directory
            .as_ref()
            .filter(|path| !is_line(path) || !path.starts_with('/'))
        {
            return Err(invalid(format!(
                "the image's working directory {} is not a path like /srv",
                quoted(path)
            )));
        }
        if self.uid.max(self.gid) >= IDS {
            return Err(invalid(format!(
                "the image's user {}:{} is not below {IDS}",
                self.uid, self.gid
            )));
        }
        if self.groups.len() > MAX_GROUPS {
            return Err(invalid(format!(
                "the image's user is in more than {MAX_GROUPS} groups"
            )));
        }
        if let Some(group) = self.groups.iter().find(|group| **group >= IDS) {
            return Err(invalid(format!(
                "the image's group {group} is not below {IDS}"
            )));
        }
        match self.stop_signal {
            Some(number) if !(1..=SIGRTMAX).contains(&number) => {
                Err(invalid_signal(&number.to_string()))
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// The stop signal for an image that names none. `SIGTERM` would make an init system restart.
pub(crate) fn usual_stop_signal(first_process: &str) -> i32 {
    match first_process {
        "systemd" => SYSTEMD_HALT,
        "init" => SIGPWR,
        _ => SIGTERM,
    }
}

/// Parses a signal such as `SIGPWR`, `PWR`, `30` or `SIGRTMIN+3` into its number.
pub(crate) fn parse_signal(text: &str) -> Result<i32, Problem> {
    let upper = text.to_ascii_uppercase();
    let name = upper.strip_prefix("SIG").unwrap_or(&upper);
    let relative_to = |base: i32, base_name: &str| match name.strip_prefix(base_name)? {
        "" => Some(base),
        offset => base.checked_add(offset.parse().ok()?),
    };
    let named = SIGNALS
        .split(' ')
        .zip(1..)
        .find_map(|(known, number)| (known == name).then_some(number));
    let number = named
        .or_else(|| relative_to(SIGRTMIN, "RTMIN"))
        .or_else(|| relative_to(SIGRTMAX, "RTMAX"));
    number
        .or_else(|| name.parse().ok())
        .ok_or_else(|| invalid_signal(text))
}

fn invalid_signal(text: &str) -> Problem {
    invalid(format!(
        "the image's stop signal {} is not a signal, such as SIGTERM",
        quoted(text)
    ))
}
