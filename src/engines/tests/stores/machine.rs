//! Gives each test its own namespaces. Its processes, mounts, loop devices and files disappear with
//! them.

use std::process::Command;

/// Set in the process that runs one test in its namespaces.
const INSIDE: &str = "PALISADE_TEST_INSIDE";
/// A file system in memory that only this test sees.
pub(crate) const SCRATCH: &str = "/mnt";
/// Set in the emulated machine of `tests/labs/systems`. The kernel opens the file of a zpool
/// outside the test's namespaces, so there the runner mounts [`SCRATCH`], once for each test.
const OPENZFS: &str = "PALISADE_OPENZFS";
const PREPARE: &str = r#"{ [ -n "$PALISADE_OPENZFS" ] || mount -t tmpfs -o mode=755 test /mnt; } && mount -t tmpfs -o mode=755 test /run && mkdir /run/lock && ip link set lo up && exec "$@""#;
const WITH_ZFS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/with-zfs.sh");

pub(crate) fn isolated(test: impl Future<Output = ()>) {
    run(&[], test);
}

pub(crate) fn isolated_with_zfs(test: impl Future<Output = ()>) {
    run(&[WITH_ZFS], test);
}

pub(crate) fn isolated_with_openzfs(test: impl Future<Output = ()>) {
    assert!(
        std::env::var_os(OPENZFS).is_some(),
        "this test runs only in the labs of tests/labs/systems"
    );
    isolated_with_zfs(test);
}

fn run(wrapper: &[&str], test: impl Future<Output = ()>) {
    if std::env::var_os(INSIDE).is_some() {
        return tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
            .block_on(test);
    }
    if !rustix::process::geteuid().is_root() {
        return crate::not_run::report("stores", "pools need root");
    }
    let name = std::thread::current().name().unwrap().to_owned();
    let mut unshare = Command::new("setpriv");
    unshare.args([
        "--pdeathsig",
        "KILL",
        "unshare",
        "--net",
        "--pid",
        "--mount-proc",
        "--kill-child",
    ]);
    unshare
        .args(["sh", "-c", PREPARE, "sh"])
        .args(wrapper)
        .arg(std::env::current_exe().unwrap());
    let output = unshare
        .args(["--exact", &name, "--include-ignored", "--nocapture"])
        .env(INSIDE, "1")
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(
        stdout.contains("ok. 1 passed"),
        "{stdout}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    for (_, line) in stdout
        .lines()
        .filter_map(|line| line.split_once("figures: "))
    {
        println!("{name}: {line}");
    }
}

/// Runs a script, and returns its output.
pub(crate) fn sh(script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).output().unwrap();
    assert!(
        output.status.success(),
        "{script}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Bytes that depend on the seed alone.
pub(crate) fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new()
        .update(&seed.to_le_bytes())
        .finalize_xof()
        .fill(&mut bytes);
    bytes
}
