//! The cgroups (v1 or v2) that the service creates itself. LXC creates those of containers.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) const MOUNT: &str = "/sys/fs/cgroup";
/// A shell script that joins the cgroups listed in `$0`, one folder a line, and runs a program.
pub(crate) const JOIN_SCRIPT: &str = "set -f; IFS='\n'; for own in $0; do echo 0 >\"$own/cgroup.procs\"; done 2>/dev/null; exec \"$@\"";
/// The controllers, by their names in versions 1 and 2.
const CONTROLLERS: [(&str, &str); 4] = [
    ("cpu", "+cpu"),
    ("blkio", "+io"),
    ("memory", "+memory"),
    ("pids", "+pids"),
];
/// The highest CPU weight in cgroup v2, which equals that of a hundred servers.
const HIGHEST_WEIGHT: &str = "10000";

/// A cgroup: one folder in version 2, and one for each controller in version 1.
pub(crate) struct Cgroup(Vec<PathBuf>);

impl Cgroup {
    /// The cgroup with this name, which need not exist.
    pub(crate) fn named(name: &str) -> Self {
        let mount = Path::new(MOUNT);
        // In cgroup v2 a cgroup with processes has no children, so create it beside the containers.
        if is_unified() {
            return Self(vec![mount.join(name)]);
        }
        let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let own_cgroups = CONTROLLERS
            .into_iter()
            .filter_map(|(controller, _)| find_controller(&membership, controller));
        Self(
            own_cgroups
                .map(|(hierarchy, path)| {
                    mount
                        .join(hierarchy)
                        .join(path.trim_start_matches('/'))
                        .join(name)
                })
                .collect(),
        )
    }

    /// Creates the cgroup in the hierarchies that the service can see. Under `ip netns exec` it
    /// sees none.
    pub(crate) fn create_if_missing(name: &str) -> Self {
        if is_unified() {
            for (_, controller) in CONTROLLERS {
                // Fails if this kernel lacks the controller.
                let _ = fs::write(Path::new(MOUNT).join("cgroup.subtree_control"), controller);
            }
        }
        let Self(mut folders) = Self::named(name);
        folders.retain(|folder| fs::create_dir(folder).is_ok() || folder.exists());
        Self(folders)
    }

    /// Writes `value` to the control file `file` in each of the cgroup's folders that has it.
    pub(crate) fn set(&self, file: &str, value: &str) {
        for folder in self.0.iter() {
            set_if_present(&folder.join(file), value);
        }
    }

    /// The path of the control file `name`, if one of the cgroup's folders has it.
    pub(crate) fn file(&self, name: &str) -> Option<PathBuf> {
        self.0
            .iter()
            .map(|folder| folder.join(name))
            .find(|file| file.exists())
    }

    /// The command prefix that runs a program in the cgroup.
    pub(crate) fn prefix(&self) -> [String; 4] {
        let lines = Vec::from_iter(self.0.iter().filter_map(|folder| folder.to_str())).join("\n");
        ["sh", "-c", JOIN_SCRIPT, &lines].map(str::to_owned)
    }

    /// Removes the cgroup, unless it has a process.
    pub(crate) fn remove(&self) {
        for folder in self.0.iter() {
            // Fails if the cgroup still has a process, or is gone already.
            let _ = fs::remove_dir(folder);
        }
    }
}

/// Moves this process into a cgroup that has priority over all servers. A nice value is not enough:
/// in cgroup v2 it counts only among the processes of one unit.
pub(crate) fn prioritize_over_servers(name: &str) {
    if is_unified() {
        let cgroup = Cgroup::create_if_missing(name);
        cgroup.set("cpu.weight", HIGHEST_WEIGHT);
        cgroup.set("cgroup.procs", "0");
    }
}

/// Whether the host uses cgroup v2, the unified hierarchy.
fn is_unified() -> bool {
    Path::new(MOUNT).join("cgroup.procs").exists()
}

/// Finds a cgroup v1 controller's hierarchy and path in the text of `/proc/PID/cgroup`. The
/// controller `""` selects cgroup v2.
pub(crate) fn find_controller<'a>(
    membership: &'a str,
    controller: &str,
) -> Option<(&'a str, &'a str)> {
    let mut lines = membership
        .lines()
        .filter_map(|line| line.split_once(':')?.1.split_once(':'));
    lines.find(|(hierarchy, _)| hierarchy.split(',').any(|name| name == controller))
}

pub(crate) fn set_if_present(file: &Path, value: &str) {
    if file.exists()
        && let Err(error) = fs::write(file, value)
    {
        tracing::debug!(file = %file.display(), "cannot write a file of a cgroup: {error}");
    }
}
