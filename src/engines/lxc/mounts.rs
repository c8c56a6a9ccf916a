//! Generates the mounts of the namespace from which a container starts, as a table for `mount
//! --all`. One `mount` process per line would take longer than LXC's own work.
//!
//! `mount --all` skips a line whose source is on its target already, so new file systems get a
//! source that no machine uses.

use std::fs::{self, DirEntry};
use std::path::PathBuf;

use crate::{cgroups, program};

/// The name of the mount table's file in a server's folder.
pub(super) const FILE: &str = "mounts";
/// The folder in which the new /sys is assembled before it is mounted over the old one.
const SYS: &str = "/run/sys";

/// The properties of the host that the mount table depends on.
#[derive(Default)]
pub(super) struct Machine {
    /// Whether cgroups are mounted below /sys. Under `ip netns exec` they are not.
    shows_cgroups: bool,
    /// The contents of `/proc/1/mounts`.
    init_mounts: String,
    /// The contents of `/proc/self/cgroup`.
    membership: String,
    /// Whether AppArmor is enabled. Loading its profiles needs securityfs to be mounted.
    has_apparmor: bool,
    /// The paths of `newuidmap` and `newgidmap`, which get hidden. If LXC finds them, it demands an
    /// id range in /etc/subuid, although root needs none.
    id_helpers: Vec<PathBuf>,
}

impl Machine {
    pub(super) fn probe() -> Self {
        let read = |path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
        let is_cgroup = |entry: DirEntry| {
            entry.file_name() == "cgroup.procs" || entry.path().join("cgroup.procs").exists()
        };
        let helpers = ["newuidmap", "newgidmap"]
            .into_iter()
            .filter_map(program::find);
        Self {
            shows_cgroups: fs::read_dir(cgroups::MOUNT)
                .into_iter()
                .flatten()
                .flatten()
                .any(is_cgroup),
            init_mounts: read("/proc/1/mounts"),
            membership: read("/proc/self/cgroup"),
            has_apparmor: read("/sys/module/apparmor/parameters/enabled").starts_with('Y'),
            id_helpers: helpers
                .filter_map(|path| path.canonicalize().ok())
                .collect(),
        }
    }
}

/// The text of the mount table. `start.sh` holds the server's folder open as descriptor 3, and its
/// root file system as descriptor 4.
pub(super) fn render(name: &str, machine: &Machine) -> String {
    let mut lines = vec![
        // The server's folder is mounted again below /run, since the container's root is an
        // ordinary user on the host and may not enter the service's folder.
        "palisade /run tmpfs mode=755".to_owned(),
        format!("/proc/self/fd/3 /run/vps/{name} none bind,X-mount.mkdir"),
        "/proc/self/fd/4 /run/rootfs none bind,nodev,X-mount.mkdir".to_owned(),
        // LXC looks for the bridge in /sys, which after `unshare --net` shows another network.
        format!("palisade {SYS} sysfs X-mount.mkdir"),
    ];
    lines.extend(cgroup_mount_lines(machine));
    if machine.has_apparmor {
        lines.push(format!(
            "palisade {SYS}/kernel/security securityfs defaults"
        ));
    }
    lines.push(format!("{SYS} /sys none rbind"));
    for helper in &machine.id_helpers {
        let escaped = helper
            .as_os_str()
            .as_encoded_bytes()
            .iter()
            .map(|byte| format!("\\{byte:03o}"));
        lines.push(format!(
            "/dev/null {} none bind",
            escaped.collect::<String>()
        ));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn cgroup_mount_lines(machine: &Machine) -> Vec<String> {
    let top = format!("{SYS}/fs/cgroup");
    if machine.shows_cgroups {
        return vec![format!("{} {top} none rbind", cgroups::MOUNT)];
    }
    // Mounting cgroup2 sets its options for the whole machine, so reuse the options of PID 1.
    let init_options = machine.init_mounts.lines().find_map(|line| {
        let mut words = line.split(' ').skip(2);
        words
            .next()
            .filter(|kind| *kind == "cgroup2")
            .and(words.next())
    });
    let options = init_options.unwrap_or("defaults");
    let hierarchies: Vec<_> = machine
        .membership
        .lines()
        .filter_map(|line| line.split(':').nth(1))
        .collect();
    if hierarchies.iter().all(|controllers| controllers.is_empty()) {
        return vec![format!("palisade {top} cgroup2 {options},rw")];
    }
    let hierarchy = |controllers: &str| match (controllers, controllers.strip_prefix("name=")) {
        ("", _) => format!("palisade {top}/unified cgroup2 {options},rw,X-mount.mkdir"),
        (_, Some(name)) => format!("palisade {top}/{name} cgroup none,{controllers},X-mount.mkdir"),
        (_, None) => format!("palisade {top}/{controllers} cgroup {controllers},X-mount.mkdir"),
    };
    [format!("palisade {top} tmpfs mode=755")]
        .into_iter()
        .chain(hierarchies.into_iter().map(hierarchy))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNIFIED: &str = "cgroup2 /sys/fs/cgroup cgroup2 ro,nsdelegate 0 0\n";

    #[test]
    fn hidden_cgroups_are_mounted_as_the_machine_has_them() {
        let hidden = |membership: &str| {
            cgroup_mount_lines(&Machine {
                init_mounts: UNIFIED.into(),
                membership: membership.into(),
                ..Machine::default()
            })
        };
        assert_eq!(
            hidden("0::/a\n"),
            ["palisade /run/sys/fs/cgroup cgroup2 ro,nsdelegate,rw"]
        );
        assert_eq!(
            hidden("2:name=systemd:/\n1:cpu,cpuacct:/a\n0::/\n"),
            [
                "palisade /run/sys/fs/cgroup tmpfs mode=755",
                "palisade /run/sys/fs/cgroup/systemd cgroup none,name=systemd,X-mount.mkdir",
                "palisade /run/sys/fs/cgroup/cpu,cpuacct cgroup cpu,cpuacct,X-mount.mkdir",
                "palisade /run/sys/fs/cgroup/unified cgroup2 ro,nsdelegate,rw,X-mount.mkdir",
            ]
        );
    }

    #[test]
    fn a_path_stays_one_field() {
        let table = render(
            "x",
            &Machine {
                id_helpers: vec!["/a b".into()],
                ..Machine::default()
            },
        );
        assert!(
            table.ends_with("/dev/null \\057\\141\\040\\142 none bind\n"),
            "{table}"
        );
    }
}
