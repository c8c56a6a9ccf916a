//! The dataset of a pool: its properties, and what a host lacks to use it.

use std::fs;
use std::path::Path;

use engine_protocol::{PoolFault, PrerequisiteSentence};
use log_format::event::{MissingPrerequisite, Problem, ProblemCode};

use super::call::{call, call_on, is_suspended, zfs, zpool_of};
use super::{BUSY_RETRY_DELAY, MAX_TRIES, exists, none_if_missing};
use crate::context::CallContext;
use crate::program::is_installed;

/// With these properties snapshot tools skip the pool, and `setfacl` works in a guest as on btrfs.
const DATASET_PROPERTIES: [(&str, &str); 2] =
    [("com.sun:auto-snapshot", "false"), ("acltype", "posixacl")];
/// The properties of a zpool in a loop file: freed space is also freed in the file, and writes fail
/// instead of hanging if the underlying disk is full.
const ZPOOL_PROPERTIES: [(&str, &str); 2] = [("autotrim", "on"), ("failmode", "continue")];
/// Where Debian's installer and Debian's images list the sources of apt.
const APT_SOURCE_FILES: [&str; 2] = [
    "/etc/apt/sources.list.d/debian.sources",
    "/etc/apt/sources.list",
];

/// Makes the dataset of a pool, unless it exists.
pub(in crate::stores) fn make(root: &str, records: &Path) -> Result<(), Problem> {
    if exists(root)? {
        return Ok(());
    }
    if let Some(remedy) = root
        .rsplit_once('/')
        .and_then(|(parent, _)| load_key_command(parent))
    {
        let what = format!("{root} would be encrypted with a key that is not loaded");
        return Err(Problem::new(
            ProblemCode::Missing,
            MissingPrerequisite { what, remedy },
        ));
    }
    let mountpoint = format!("mountpoint={}", records.join("mount").display());
    zfs(&["create", "-o", "canmount=noauto", "-o", &mountpoint, root]).map(drop)
}

pub(super) fn tune_dataset(root: &str) {
    set_default_properties("zfs", root, &DATASET_PROPERTIES);
}

/// Sets the properties of a zpool. Call it only for one that the service has made.
pub(in crate::stores) fn tune_zpool(zpool: &str) {
    set_default_properties("zpool", zpool, &ZPOOL_PROPERTIES);
}

/// Adds a file to a zpool that the service has made.
pub(in crate::stores) fn add_file(zpool: &str, file: &Path) -> Result<(), Problem> {
    call_on(zpool, "zpool", &["add", zpool, &file.display().to_string()]).map(drop)
}

/// Destroys a zpool or a dataset with the program `zpool` or `zfs`. zfs-fuse keeps a dataset busy
/// for a moment after it was unmounted.
pub(in crate::stores) fn destroy(program: &str, name: &str) -> Result<(), Problem> {
    let attempt = || call(program, &["destroy", name], &CallContext::default()).map(drop);
    for _ in 1..MAX_TRIES {
        match attempt() {
            Err(problem) if problem.detail.contains("is busy") => {
                std::thread::sleep(BUSY_RETRY_DELAY)
            }
            result => return result,
        }
    }
    attempt()
}

/// Sets those properties that have no local value, so that an administrator's choice stays. The
/// pool works without them: zfs-fuse lacks two, and a full pool accepts no change.
fn set_default_properties(program: &str, name: &str, properties: &[(&str, &str)]) {
    let context = CallContext::default();
    for (property, value) in properties {
        let Ok(table) = call(program, &["get", property, name], &context) else {
            continue;
        };
        if table.split_whitespace().next_back() != Some("local")
            && let Err(problem) = call(
                program,
                &["set", &format!("{property}={value}"), name],
                &context,
            )
        {
            tracing::warn!(%problem, %name, %property, "cannot set a property of ZFS");
        }
    }
}

/// What is wrong with the pool in this dataset. The call fails if ZFS runs but gives no answer.
pub(in crate::stores) fn fault(root: &str) -> Result<Option<PoolFault>, Problem> {
    match none_if_missing(zfs(&["get", "-H", "-o", "value", "readonly", root])) {
        Ok(Some(value)) => Ok((value.trim() == "on").then_some(PoolFault::ReadOnly)),
        Ok(None) => Ok(Some(PoolFault::Gone)),
        Err(_) if is_suspended(zpool_of(root)) => Ok(Some(PoolFault::ReadOnly)),
        Err(problem) => missing_prerequisite()
            .map(|_| Some(PoolFault::Gone))
            .ok_or(problem),
    }
}

/// The command that an administrator should run when a pool below this dataset does not open.
pub(in crate::stores) fn remedy(dataset: &str) -> String {
    let zpool = zpool_of(dataset);
    if is_suspended(zpool) {
        return format!("zpool clear {zpool}");
    }
    if exists(zpool) == Ok(false) {
        return format!("zpool import {zpool}");
    }
    load_key_command(dataset).unwrap_or_else(|| format!("zpool status {zpool}"))
}

/// The command that loads a dataset's key, if that is missing.
fn load_key_command(dataset: &str) -> Option<String> {
    let values = zfs(&[
        "get",
        "-H",
        "-o",
        "value",
        "keystatus,encryptionroot",
        dataset,
    ])
    .ok()?;
    values
        .trim_end()
        .strip_prefix("unavailable\n")
        .map(|root| format!("zfs load-key {root}"))
}

/// What this host is missing to use ZFS, with the command that fixes it.
pub(in crate::stores) fn missing_prerequisite() -> Option<MissingPrerequisite> {
    let succeeds = |program, argument| call_on("", program, &[argument]).is_ok();
    let (what, remedy) = if !is_installed("zfs") {
        (
            PrerequisiteSentence::NotInstalled.with(&[&"ZFS"]),
            install_command(),
        )
    } else if succeeds("zpool", "list") {
        return None;
    } else if is_installed("zfs-fuse") {
        (
            PrerequisiteSentence::ZfsOff.with(&[]),
            "systemctl start zfs-fuse".to_owned(),
        )
    } else if succeeds("modinfo", "zfs") {
        (
            PrerequisiteSentence::ZfsOff.with(&[]),
            "modprobe zfs".to_owned(),
        )
    } else {
        (
            PrerequisiteSentence::NoZfsModule.with(&[]),
            install_command(),
        )
    };
    Some(MissingPrerequisite { what, remedy })
}

fn install_command() -> String {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let sources = APT_SOURCE_FILES
        .into_iter()
        .find(|path| Path::new(path).exists());
    install_command_for(
        &read("/etc/os-release"),
        read("/proc/sys/kernel/osrelease").trim(),
        sources,
    )
}

/// The command that installs ZFS. Ubuntu's kernels include it. Debian has it in `contrib` as DKMS
/// source, which needs the headers of the running kernel and of future ones.
fn install_command_for(os_release: &str, kernel: &str, sources: Option<&str>) -> String {
    if !os_release.lines().any(|line| line == "ID=debian") {
        return "apt-get install zfsutils-linux".to_owned();
    }
    let is_version = |part: &&str| part.starts_with(|first: char| first.is_ascii_digit());
    let flavour = kernel
        .split('-')
        .skip_while(is_version)
        .collect::<Vec<_>>()
        .join("-");
    let contrib = sources.map_or_else(String::new, |file| {
        format!("sed -i '/contrib/!s/ main/ main contrib/' {file} && apt-get update && ")
    });
    format!(
        "{contrib}apt-get install linux-headers-{kernel} linux-headers-{flavour} zfs-dkms zfsutils-linux"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debian_is_advised_to_add_contrib_and_the_headers_of_its_kernel() {
        for (kernel, flavour) in [
            ("6.1.0-18-amd64", "amd64"),
            ("6.12.48+deb13-cloud-amd64", "cloud-amd64"),
        ] {
            let advice = install_command_for(
                "NAME=Debian\nID=debian\n",
                kernel,
                Some(APT_SOURCE_FILES[0]),
            );
            let packages =
                format!("linux-headers-{kernel} linux-headers-{flavour} zfs-dkms zfsutils-linux");
            assert!(
                advice.contains("main contrib/' /etc/apt/") && advice.ends_with(&packages),
                "{advice}"
            );
        }
        let ubuntu = install_command_for(
            "ID=ubuntu\nID_LIKE=debian\n",
            "6.8.0-31-generic",
            Some(APT_SOURCE_FILES[1]),
        );
        assert_eq!(ubuntu, "apt-get install zfsutils-linux");
    }
}
