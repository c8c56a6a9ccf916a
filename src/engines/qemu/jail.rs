//! Confines each QEMU separately, so that a guest that compromises it reaches no other server.
//!
//! QEMU opens its files as root. Before the guest runs, it chroots into an empty folder and
//! switches to a user that no other machine has. Files that it needs later are passed as
//! descriptors.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Mutex;

use log_format::event::Problem;

use crate::cgroups::Cgroup;
use crate::engine::{FIRST_ID, IDS, ServerDir};
use crate::problem::{IoContext, failed, invalid};
use crate::records::{self, held};

/// The user that all machines shared until version 0.2.0. Machines from then keep it until their
/// next start.
pub(super) const SHARED_USER: u32 = FIRST_ID + IDS;
/// The first id and the size of the range of per-machine users. Each group id equals its user id.
const FIRST_USER: u32 = FIRST_ID + 2 * IDS;
const USERS: u32 = 1 << 20;
/// The file in a machine's folder that records its user, which is reserved while the folder exists.
const USER_FILE: &str = "user.json";
const ROOT_FOLDER: &str = "root";
/// The maximum number of threads and processes in a machine's cgroup. A QEMU with 255 processors
/// has about 350.
const MAX_PIDS: &str = "2048";

/// Whether one of Palisade's QEMUs may run as this user. That includes root, during the start.
pub(super) fn is_qemu_user(user: u32) -> bool {
    [0, SHARED_USER].contains(&user) || (FIRST_USER..FIRST_USER + USERS).contains(&user)
}

/// QEMU's arguments for a machine's root folder and user. `help` is the output of `-help`:
/// `-run-with` has replaced `-chroot` in version 9.0, and `-runas` in 10.0.
pub(super) fn arguments(server_dir: &ServerDir, help: &str) -> Result<Vec<String>, Problem> {
    let root = server_dir.folder.join(ROOT_FOLDER);
    let user = assign_user(&server_dir.folder, &server_dir.name)?;
    // Let QEMU search its empty root: a library copes with a missing file, but not always with a
    // denied lookup.
    let result = fs::create_dir_all(&root)
        .and_then(|()| fs::set_permissions(&root, fs::Permissions::from_mode(0o555)));
    result.failed_to("make the root folder of QEMU")?;
    let root = root
        .to_str()
        .ok_or_else(|| invalid("the path of the service's folder is not UTF-8"))?;
    let mut arguments = Vec::new();
    let mut run_with = Vec::new();
    for (flag, key, value) in [
        ("-chroot", "chroot", root),
        ("-runas", "user", &format!("{user}:{user}")),
    ] {
        if help.contains(&format!("\n{flag} ")) && !help.contains(&format!("[,{key}=")) {
            arguments.extend([flag, value].map(str::to_owned));
        } else {
            run_with.push(format!("{key}={}", value.replace(',', ",,")));
        }
    }
    if !run_with.is_empty() {
        arguments.extend(["-run-with".to_owned(), run_with.join(",")]);
    }
    Ok(arguments)
}

/// The user of the machine with this folder. The search for a free one begins at a hash of the
/// name, so that several services on one computer are unlikely to collide.
fn assign_user(folder: &Path, name: &str) -> Result<u32, Problem> {
    static CHOOSING: Mutex<()> = Mutex::new(());
    let read = |folder: &Path| {
        let user = records::read::<u32>(&folder.join(USER_FILE)).ok()??;
        (FIRST_USER..FIRST_USER + USERS)
            .contains(&user)
            .then_some(user)
    };
    if let Some(user) = read(folder) {
        return Ok(user);
    }
    let _guard = held(&CHOOSING);
    let server_folders =
        fs::read_dir(folder.parent().unwrap_or(folder)).failed_to("look for a free user")?;
    let taken_users = BTreeSet::from_iter(
        server_folders
            .flatten()
            .filter_map(|entry| read(&entry.path())),
    );
    let first = crc32c::crc32c(name.as_bytes()) % USERS;
    let mut users = (first..first + USERS).map(|number| FIRST_USER + number % USERS);
    let user = users
        .find(|user| !taken_users.contains(user))
        .ok_or_else(|| failed("no user is free for QEMU"))?;
    records::replace_without_sync(&folder.join(USER_FILE), &user).map(|()| user)
}

/// A machine's cgroup. It does not exist for a machine that version 0.2.0 has started.
pub(super) fn cgroup(server_dir: &ServerDir) -> Cgroup {
    Cgroup::named(&cgroup_name(server_dir))
}

/// Creates the machine's cgroup for a start. It sets no memory limit: the guest's RAM size is the
/// limit already, and underestimating QEMU's own overhead would get the machine killed.
pub(super) fn create_cgroup(server_dir: &ServerDir) -> Cgroup {
    let cgroup = Cgroup::create_if_missing(&cgroup_name(server_dir));
    cgroup.set("pids.max", MAX_PIDS);
    cgroup
}

fn cgroup_name(server_dir: &ServerDir) -> String {
    format!("qemu.{}", server_dir.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machines_whose_names_have_one_hash_get_different_users_and_keep_them() {
        let servers = std::env::temp_dir().join(format!("jail-users-{}", std::process::id()));
        let folders = ["a", "b"].map(|name| servers.join(name));
        for folder in folders.iter() {
            fs::create_dir_all(folder).unwrap();
        }
        let users = |name| {
            folders
                .each_ref()
                .map(|folder| assign_user(folder, name).unwrap())
        };
        let first = users("same");
        let again = users("renamed");
        fs::remove_dir_all(servers).unwrap();
        assert!(
            first[0] != first[1] && first == again && first.into_iter().all(is_qemu_user),
            "{first:?}"
        );
    }
}
