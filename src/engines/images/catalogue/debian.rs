//! What all templates from Debian's packages have in common.

use std::fs;
use std::path::Path;

use engine_protocol::GuestSetup;
use log_format::event::Problem;

use super::mask_units;
use super::units::UNIT_FOLDER;
use crate::problem::IoContext;
use crate::volume::launch::{Launch, SYSTEMD_HALT};
use crate::volume::root::{Access, Root};

/// The packages of every system, beside those that apt itself needs.
const BASE_PACKAGES: &str = "systemd-sysv,dbus,iproute2,procps,ca-certificates,netbase,tzdata,nano,less,cron,logrotate,openssh-server";
/// The link that makes systemd start sshd, relative to [`UNIT_FOLDER`].
const SSHD_LINK: &str = "multi-user.target.wants/ssh.service";

/// A configuration file: its path in the guest, its mode and its text.
pub(super) type ConfigFile = (&'static str, u32, &'static str);

/// The files that every system gets.
pub(super) const BASE_FILES: [ConfigFile; 2] = [
    (
        "etc/ssh/sshd_config.d/palisade.conf",
        0o644,
        "# Root signs in with a key, never with a password.\nPermitRootLogin prohibit-password\n",
    ),
    (
        "etc/systemd/system/ssh.service.d/palisade.conf",
        0o644,
        "[Service]\n# The template has no host keys, so missing ones are made before sshd's own check.\n\
         ExecStartPre=\nExecStartPre=/usr/bin/ssh-keygen -A\nExecStartPre=/usr/sbin/sshd -t\n",
    ),
];

/// A Debian system: its packages and its configuration.
#[derive(Hash)]
pub(super) struct System {
    /// The first part of the archive's file name.
    pub(super) name: &'static str,
    /// The code name of the Debian release; `None` means the host's release.
    pub(super) release: Option<&'static str>,
    /// The packages in addition to [`BASE_PACKAGES`].
    pub(super) packages: &'static [&'static str],
    /// The files in addition to [`BASE_FILES`].
    pub(super) files: &'static [ConfigFile],
    /// Whether the system has accounts for phones, and reports its SIP messages to the host.
    pub(super) is_telephone_system: bool,
}

/// The template `debian`, which has no further packages.
pub(super) static PLAIN: System = System {
    name: "debian",
    release: None,
    packages: &[],
    files: &[],
    is_telephone_system: false,
};

impl System {
    pub(super) fn release(&self) -> String {
        self.release.map_or_else(host_release, str::to_owned)
    }

    /// All packages, separated by commas.
    pub(super) fn package_list(&self) -> String {
        [&[BASE_PACKAGES], self.packages].concat().join(",")
    }

    /// Turns the freshly unpacked packages into the template.
    pub(super) fn configure(&self, root: &Root) -> Result<Launch, Problem> {
        mask_units(root)?;
        root.resolve_and_remove(&Path::new(UNIT_FOLDER).join(SSHD_LINK))
            .failed_to("disable sshd")?;
        for (path, mode, text) in BASE_FILES.iter().chain(self.files) {
            // A file that replaces a packaged file keeps that file's owner and mode.
            let access = root
                .read_text(path)?
                .map_or(Access::root(*mode), |(_, packaged)| packaged);
            root.write_text(path, access, text)?;
        }
        Ok(Launch {
            reports_sip: self.is_telephone_system,
            ..Launch::of_init(SYSTEMD_HALT)
        })
    }
}

/// Enables sshd if root has a key to sign in with.
pub(super) fn personalise(root: &Root, setup: &GuestSetup) -> Result<(), Problem> {
    if setup.ssh_keys.is_empty() {
        return Ok(());
    }
    let unit = Path::new("/lib/systemd/system/ssh.service");
    root.create_symlink(
        &Path::new(UNIT_FOLDER).join(SSHD_LINK),
        Access::root(0o777),
        unit,
    )
    .failed_to("enable sshd")
}

/// The default Debian release. On Debian it is the host's own, whose signing keys the host has.
fn host_release() -> String {
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let name = release
        .lines()
        .find_map(|line| line.strip_prefix("VERSION_CODENAME="));
    let is_debian = release.lines().any(|line| line == "ID=debian");
    match name {
        Some(name) if is_debian => name.to_owned(),
        _ => "stable".to_owned(),
    }
}
