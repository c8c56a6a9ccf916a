//! A real telephone system is copied, moved and restored while it works: the reference guest of
//! `tests/guest`. It is reached over the network only, so it may be a container or a machine.
//!
//! | variable | |
//! |---|---|
//! | `PALISADE_STORE` | `btrfs` (the default), `zfs`, or `qcow2` for a virtual machine |
//! | `PALISADE_GUEST` | the image, if it is not in `target/tools` |
//! | `PALISADE_PATIENCE` | multiplies the limit of each wait and the pauses of the customer, and makes the lease long, for an emulated host |

mod call;
mod customer;
mod database;
mod live;
mod lost;
mod neighbour;
mod test_calls;
mod updates;

use std::env;
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Instant;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Office};

pub(super) use self::call::Call;
use self::customer::{CustomerWorkload, ExpectedRows};
use super::Lab;
use super::lab::EMULATION_STARVES_HOSTS;
use crate::support::{output_of, wait_for};

const TOOLS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/tools");
const PBX: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 77, 0, 20));

fn timeout_factor() -> u32 {
    env::var("PALISADE_PATIENCE").map_or(1, |text| {
        text.parse().expect("PALISADE_PATIENCE is a number")
    })
}

/// Waits as long as the guest may need to boot on a busy machine.
fn wait(what: &str, reached: impl FnMut() -> bool) {
    wait_for(3 * timeout_factor(), what, reached);
}

/// Hosts with these sections in their configuration. Only emulation gets them a long lease.
fn bare_lab(test: &str, sections: &str) -> Option<Lab> {
    if timeout_factor() > 1 || Store::chosen().is_machine {
        Lab::bare_with_long_lease(test, sections, EMULATION_STARVES_HOSTS)
    } else {
        Lab::bare_with(test, sections)
    }
}

/// What differs between the stores.
struct Store {
    pool: &'static str,
    image: &'static str,
    is_machine: bool,
    needs_zfs_fuse: bool,
}

impl Store {
    fn chosen() -> Self {
        let btrfs = Self {
            pool: "--loop 3G",
            image: "reference-guest",
            is_machine: false,
            needs_zfs_fuse: false,
        };
        match env::var("PALISADE_STORE").as_deref().unwrap_or("btrfs") {
            "btrfs" => btrfs,
            "zfs" => {
                let needs_zfs_fuse = !Path::new("/sys/module/zfs").exists();
                Self {
                    pool: "--loop 3G --kind zfs",
                    needs_zfs_fuse,
                    ..btrfs
                }
            }
            "qcow2" => Self {
                pool: "--kind qcow2",
                image: "reference-machine",
                is_machine: true,
                ..btrfs
            },
            other => panic!("PALISADE_STORE: '{other}' is not btrfs, zfs or qcow2"),
        }
    }

    /// Gives these hosts a pool, and the cluster the wire as its network.
    fn add_pools(&self, lab: &mut Lab, places: &[DemoNamespace]) {
        lab.add_pools_at(places, self.pool, self.needs_zfs_fuse);
    }

    fn image(&self) -> PathBuf {
        let path = env::var_os("PALISADE_GUEST")
            .map_or_else(|| Path::new(TOOLS).join(self.image), Into::into);
        path.canonicalize().unwrap_or_else(|error| {
            let goal = if self.is_machine { "hosting" } else { "test" };
            panic!(
                "{}: {error}; `scripts/setup.sh {goal}` builds it",
                path.display()
            )
        })
    }
}

/// Creates the reference guest as the server `pbx`.
pub(super) fn create_pbx(lab: &Lab) {
    create(lab, &Store::chosen());
}

#[test]
fn a_telephone_system_is_copied_moved_and_restored_and_loses_nothing() {
    let test = "a_telephone_system_is_copied_moved_and_restored_and_loses_nothing";
    let Some(mut lab) = bare_lab(test, "") else {
        return;
    };
    lab.without_default_copies(
        "The test must know which rows the newest copy holds, so no round may make another.",
    );
    let store = Store::chosen();
    store.add_pools(&mut lab, &DemoNamespace::HOSTS);
    create(&lab, &store);
    let office = lab.cluster.network.handle(Office).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| {
            office.enter().unwrap();
            let mut customer = CustomerWorkload::start();
            replicate(&lab, &mut customer);
            let backup = back_up(&lab, &mut customer);
            relocate(
                &lab,
                &mut customer,
                "server move pbx --to host3 --now",
                "full",
            );
            take_over(&lab, &mut customer);
            relocate(
                &lab,
                &mut customer,
                "server failback pbx --now",
                "incremental",
            );
            run_and_check_tasks(&lab, "server remove pbx");
            run_and_check_tasks(&lab, "backup restore pbx");
            customer.continue_from(backup);
        });
    });
}

fn create(lab: &Lab, store: &Store) {
    let options = if store.is_machine {
        "--engine qemu --allow-emulation"
    } else {
        "--root-password-stdin"
    };
    let grace = (120 * timeout_factor()).min(600);
    let mut command = lab.command(
        Host1,
        &format!("server add pbx --address {PBX} --memory 512M --grace {grace} {options}"),
    );
    command.arg("--image").arg(store.image());
    let (password, mut password_writer) = std::io::pipe().unwrap();
    password_writer.write_all(b"Vb7-kq2-Lm9x\n").unwrap();
    drop(password_writer);
    output_of(command.stdin(password));
}

/// Runs a command, and returns the tasks that it has caused. Checks that none needed a second
/// attempt, or a base other than the newest.
fn run_and_check_tasks(lab: &Lab, line: &str) -> Vec<Value> {
    let before: Vec<Value> = lab
        .items("/vps-tasks")
        .iter()
        .map(|task| task["id"].clone())
        .collect();
    let start = Instant::now();
    lab.run(line);
    println!("{:6.1} s  {line}", start.elapsed().as_secs_f32());
    let mut tasks = lab.items("/vps-tasks");
    tasks.retain(|task| !before.contains(&task["id"]));
    for task in &tasks {
        assert!(
            task["attempt"] == 1 && task["fallback_reason"].is_null(),
            "`palisade {line}`: {task}"
        );
    }
    tasks
}

/// Runs a command that copies the server once, and returns that task.
fn run_copy(lab: &Lab, line: &str) -> Value {
    let mut copies = run_and_check_tasks(lab, line);
    copies.retain(|task| task["sync"].is_string());
    assert_eq!(copies.len(), 1, "`palisade {line}`: {copies:?}");
    copies.remove(0)
}

fn replicate(lab: &Lab, customer: &mut CustomerWorkload) {
    // The job is paused, so that no scheduled run falls into the test.
    lab.run("replication add offsite --to host2 --every 24h --servers pbx --no-measure");
    lab.run("replication pause offsite");
    for sync in [
        "full",
        "incremental",
        "incremental",
        "incremental",
        "incremental",
    ] {
        assert_eq!(run_copy(lab, "replication run offsite")["sync"], sync);
        customer.assert_undisturbed();
    }
}

/// Makes a backup. The dataset is on the replicas' host, so that the third host stays without a
/// copy.
fn back_up(lab: &Lab, customer: &mut CustomerWorkload) -> ExpectedRows {
    lab.run("backup dataset add vault --host host2 --keep-last 1");
    lab.run("backup job add nightly --dataset vault --every 24h --servers pbx");
    lab.run("backup job pause nightly");
    run_copy(lab, "backup job run nightly");
    customer.assert_undisturbed();
    let point = customer.rows_around_copy(|| {
        assert_eq!(
            run_copy(lab, "backup job run nightly")["sync"],
            "incremental"
        )
    });
    let backups = lab.rows("backup list --dataset vault");
    let newest = backups
        .iter()
        .max_by_key(|backup| backup["taken_at"].as_str())
        .unwrap();
    let checks = run_and_check_tasks(
        lab,
        &format!("backup check {}", newest["id"].as_str().unwrap()),
    );
    assert!(
        checks.iter().any(|task| task["answers_sip"] == true),
        "{checks:?}"
    );
    customer.assert_undisturbed();
    point
}

/// Brings the server to the third host.
fn relocate(lab: &Lab, customer: &mut CustomerWorkload, line: &str, sync: &str) {
    customer.assert_no_row_lost_in(|| {
        let task = run_copy(lab, line);
        assert!(
            task["sync"] == sync && task["stop"]["graceful"] == true,
            "`palisade {line}`: {task}"
        );
    });
    assert_eq!(lab.server("pbx")["host"]["name"], "host3");
}

fn take_over(lab: &Lab, customer: &mut CustomerWorkload) {
    let point = customer.rows_around_copy(|| drop(run_copy(lab, "replication run offsite")));
    let newest = lab
        .rows("server points pbx")
        .into_iter()
        .find(|point| point["kind"] == "replica")
        .unwrap();
    run_and_check_tasks(
        lab,
        &format!(
            "server takeover pbx --to host2 --point {}",
            newest["id"].as_str().unwrap()
        ),
    );
    customer.continue_from(point);
    assert_eq!(lab.server("pbx")["host"]["name"], "host2");
}
