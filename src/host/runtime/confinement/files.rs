//! The files that a process may use, as rules for Landlock.

use std::path::PathBuf;

use api::ports::SandboxState;
use landlock::{
    ABI, Access, AccessFs, BitFlags, CompatLevel, Compatible, Ruleset, RulesetAttr,
    RulesetCreatedAttr, RulesetStatus, path_beneath_rules,
};

/// The Landlock ABI version whose access rights are restricted. Later versions add rights for
/// devices and sockets, which the seccomp filter covers.
const VERSION: ABI = ABI::V3;
/// Where programs such as `nft` and their libraries are.
const PROGRAM_PATHS: [&str; 5] = ["/usr", "/bin", "/sbin", "/lib", "/lib64"];
/// The paths that programs such as `nft` and the XDP loader read. Most of `/etc` is left out, since
/// it contains keys.
const SYSTEM_INFO_PATHS: [&str; 9] = [
    "/proc",
    "/sys",
    "/etc/ld.so.cache",
    "/etc/nsswitch.conf",
    "/etc/protocols",
    "/etc/services",
    "/etc/ethertypes",
    "/etc/iproute2",
    "/etc/localtime",
];

/// What a process may do with files, apart from those that it already has open.
pub(crate) enum Files {
    /// Open no file.
    None,
    /// Run the system's programs, and read the kernel's information files.
    Programs,
    /// Read everything that the process's user may, write only at and below these paths, and run
    /// nothing.
    WriteOnlyIn(Vec<PathBuf>),
    /// No restriction, because Landlock would hide the open files of other programs.
    All,
}

/// Restricts the calling thread, and the threads and programs that it starts.
pub(super) fn restrict(files: &Files) -> anyhow::Result<SandboxState> {
    let paths = |paths: &[&str]| paths.iter().map(PathBuf::from).collect::<Vec<_>>();
    let read = AccessFs::ReadFile | AccessFs::ReadDir;
    let write = AccessFs::from_write(VERSION);
    let (handled, rules): (BitFlags<AccessFs>, _) = match files {
        Files::All => return Ok(SandboxState::Unused),
        Files::None => (AccessFs::from_all(VERSION), Vec::new()),
        Files::Programs => (
            AccessFs::from_all(VERSION),
            vec![
                (paths(&PROGRAM_PATHS), read | AccessFs::Execute),
                (paths(&SYSTEM_INFO_PATHS), read),
                (paths(&["/dev/null"]), read | write),
            ],
        ),
        Files::WriteOnlyIn(_) if !can_allow_moves() => return Ok(SandboxState::Unavailable),
        Files::WriteOnlyIn(writable) => {
            (write | AccessFs::Execute, vec![(writable.clone(), write)])
        }
    };
    let mut ruleset = Ruleset::default().handle_access(handled)?.create()?;
    for (paths, access) in rules {
        // Paths that do not exist are left out.
        ruleset = ruleset.add_rules(path_beneath_rules(paths, access))?;
    }
    Ok(match ruleset.restrict_self()?.ruleset {
        RulesetStatus::FullyEnforced | RulesetStatus::PartiallyEnforced => SandboxState::InForce,
        RulesetStatus::NotEnforced => SandboxState::Unavailable,
    })
}

/// Whether Landlock can allow moving a file to another folder. Before Linux 5.19 it forbids that,
/// whatever the rules say.
fn can_allow_moves() -> bool {
    Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessFs::Refer)
        .is_ok()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn each_set_of_rules_allows_its_files_and_no_others() {
        let root = std::env::temp_dir().join(format!("palisade-files-{}", std::process::id()));
        let writable = root.join("own");
        let other = root.join("other");
        fs::create_dir_all(&writable).unwrap();
        fs::write(&other, "a key").unwrap();
        let check = |files: Files, expected: [bool; 4]| {
            let try_operations = || {
                let sandbox = restrict(&files).unwrap();
                let read = fs::read(&other);
                let runs = Command::new("/bin/true").status();
                let [inside, outside] =
                    [writable.join("new"), other.clone()].map(|path| fs::write(path, "a"));
                (
                    sandbox,
                    [read.is_ok(), inside.is_ok(), outside.is_ok(), runs.is_ok()],
                )
            };
            let (sandbox, works) =
                std::thread::scope(|threads| threads.spawn(try_operations).join().unwrap());
            assert_eq!(
                works,
                if sandbox == SandboxState::InForce {
                    expected
                } else {
                    [true; 4]
                }
            );
        };
        check(Files::None, [false; 4]);
        check(Files::Programs, [false, false, false, true]);
        check(
            Files::WriteOnlyIn(vec![writable.clone()]),
            [true, true, false, false],
        );
        fs::remove_dir_all(root).unwrap();
    }
}
