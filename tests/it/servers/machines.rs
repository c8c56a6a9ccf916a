//! Virtual machines in a cluster: from an ISO, in live moves whose hosts fail, and at a site.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3};

use super::Lab;
use super::kills::wait_for_task_steps;
use super::lab::{ELSEWHERE, ENGINE_HOSTS};
use super::small_machine::{count, has_counted, is_running, make_counter, monitor};
use crate::support::{Scratch, output_of, wait_for, wait_until};

/// Two hosts with a qcow2 pool, and the VM `vm`, which runs a counter.
struct Machines {
    lab: Lab,
    id: String,
    /// The id that a site has given the machine.
    id_at_site: String,
    /// The mark of the machine's only boot.
    boot: u64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Disruption {
    /// Palisade and its engine service are killed, and start again at once.
    Kill,
    /// The cable is pulled until the task has ended.
    Cut,
}

impl Machines {
    /// The machine boots from an ISO that the other host has added.
    fn start(test: &str) -> Option<Self> {
        let mut lab = Lab::bare(test)?;
        let folder = Scratch::new(test);
        lab.without_default_copies(
            "A failover from a host that is cut off would boot the machine a second time.",
        );
        for place in ENGINE_HOSTS {
            lab.start_engine_service(place, false);
            lab.run_at(place, "storage init --kind qcow2");
        }
        lab.run("network add LAN 10.77.0.0/24 --bridge br0");
        let [disk, iso] = make_counter(folder.path());
        let not_an_iso = disk.with_file_name("wrong.ISO");
        std::fs::rename(disk, &not_an_iso).unwrap();
        lab.assert_refused(
            &format!("image add wrong {}", not_an_iso.display()),
            2,
            "is no ISO",
        );
        assert!(
            lab.run(&format!("image add counter {} --host host2", iso.display()))
                .contains("--iso counter")
        );
        let create = "server add vm --engine qemu --allow-emulation --iso counter --memory 64M --grace 0 --host host1";
        lab.assert_refused(create, 2, "--disk 20G");
        lab.run(&format!("{create} --disk 64M"));
        let mut machines = Self {
            id: lab.server("vm")["id"].as_str().unwrap().to_owned(),
            id_at_site: String::new(),
            lab,
            boot: 0,
        };
        machines.boot = machines.wait_until_it_counts(Host1);
        Some(machines)
    }

    fn id(&self, place: DemoNamespace) -> &str {
        if place == ELSEWHERE {
            &self.id_at_site
        } else {
            &self.id
        }
    }

    fn folder(&self, place: DemoNamespace) -> PathBuf {
        self.lab
            .engine_directory(place)
            .join("servers")
            .join(self.id(place))
    }

    fn volume(&self, place: DemoNamespace) -> PathBuf {
        self.lab
            .engine_directory(place)
            .join("pools/qcow2/palisade/volumes")
            .join(self.id(place))
    }

    /// Fills a block of the disk with this byte, as the guest would.
    fn write_disk_block(&self, place: DemoNamespace, byte: u8) {
        let drive = "/machine/peripheral-anon/device[0]/virtio-backend";
        let line = format!("qemu-io -d {drive} \"write -P {byte} 1M 64k\"");
        assert_eq!(monitor(&self.folder(place), &line).unwrap(), "");
    }

    fn assert_runs_with(&self, place: DemoNamespace, byte: u8) {
        self.wait_until_it_counts(place);
        let read = ["-r", "-U", "-c", &format!("read -P {byte} 1M 64k")];
        output_of(
            Command::new("qemu-io")
                .args(read)
                .arg(self.volume(place).join("disk.qcow2")),
        );
    }

    fn wait_until_it_counts(&self, place: DemoNamespace) -> u64 {
        let mut last = None;
        wait_until("the machine counts", || {
            has_counted(&self.folder(place), &mut last)
        });
        last.unwrap().1
    }

    /// The VM's host and the other host, once everything has settled. Checks that the VM has not
    /// rebooted.
    fn settled_hosts(&self) -> [DemoNamespace; 2] {
        self.lab.wait_until_tasks_end();
        wait_until("the machine is shown as running", || {
            self.lab.server("vm")["state"] == "running"
        });
        let hosts = if self.lab.server("vm")["host"]["name"] == "host1" {
            ENGINE_HOSTS
        } else {
            [Host2, Host1]
        };
        assert_eq!(
            (
                self.wait_until_it_counts(hosts[0]),
                count(&self.folder(hosts[1]))
            ),
            (self.boot, None)
        );
        hosts
    }

    /// Disrupts the source or the target once a live move has done this many steps.
    fn disrupt_live_move(&mut self, steps: u64, side: usize, disruption: Disruption) {
        let hosts = self.settled_hosts();
        let earlier_tasks = Vec::from_iter(
            self.lab
                .cluster
                .items(Host3, "/vps-tasks")
                .iter()
                .map(|task| task["id"].clone()),
        );
        let line = format!("server move vm --to {} --live --no-wait", hosts[1]);
        wait_until("the host that was struck last is back", || {
            self.lab.attempt(Host3, &line).0 == 0
        });
        let steps_done = wait_for_task_steps(
            &self.lab,
            |task| !earlier_tasks.contains(&task["id"]),
            steps,
        );
        if steps_done == 2 {
            wait_until("the target has a QEMU", || {
                count(&self.folder(hosts[1])).is_some() || self.newest_task()["state"] != "running"
            });
        }
        match disruption {
            Disruption::Kill => {
                self.lab.kill(hosts[side]);
                self.lab.revive(hosts[side]);
            }
            Disruption::Cut => self.lab.set_cable(hosts[side], "down"),
        }
        wait_for(3, "the task ends", || {
            // A machine that switches leaves its source first, so that host is checked last.
            let runs_twice = [hosts[1], hosts[0]]
                .iter()
                .all(|place| is_running(&self.folder(*place)));
            assert!(
                !runs_twice || (disruption, side) == (Disruption::Cut, 1),
                "the machine runs twice"
            );
            self.newest_task()["state"] != "running"
        });
        self.lab.set_cable(hosts[side], "up");
        let task = self.newest_task();
        println!(
            "{disruption:?} of {} after {steps_done} steps: {} {}",
            ["source", "target"][side],
            task["state"],
            task["problem"]["detail"]
        );
        assert_eq!(
            self.settled_hosts()[0],
            hosts[usize::from(task["state"] == "completed")]
        );
    }

    fn newest_task(&self) -> Value {
        self.lab.cluster.wait_for_answer(Host3, "/vps-tasks?per=1")["items"][0].take()
    }
}

impl Drop for Machines {
    /// The machine has no power button, so a host that goes down would wait for it.
    fn drop(&mut self) {
        for place in self.lab.cluster.places() {
            self.lab.cluster.kill(place);
        }
        for place in self.lab.cluster.places() {
            drop(monitor(&self.folder(place), "quit"));
        }
    }
}

#[test]
fn a_machine_boots_from_an_iso_moves_live_and_is_drained() {
    let Some(mut machines) =
        Machines::start("a_machine_boots_from_an_iso_moves_live_and_is_drained")
    else {
        return;
    };
    let lab = &machines.lab;
    lab.assert_refused("server cp vm:/etc/hosts -", 2, "qemu-guest-agent");
    assert!(
        lab.run("server move vm --to host2 --live")
            .contains("it ran on")
    );
    assert_eq!(machines.settled_hosts()[0], Host2);
    let drive = |place| monitor(&machines.folder(place), "info block").unwrap();
    assert!(drive(Host2).contains("installer.iso") && lab.server("vm")["iso"] == "counter");
    assert_eq!(lab.run("server eject vm"), "ejected counter from vm\n");
    let volume = machines.volume(Host2);
    assert!(!drive(Host2).contains("installer.iso") && !volume.join("installer.iso").exists());
    lab.run("image remove counter");

    lab.run("host drain host2");
    assert_eq!(
        (machines.settled_hosts()[0], &machines.newest_task()["live"]),
        (Host1, &Value::Bool(true))
    );
    lab.run("host undrain host2");
    machines.disrupt_live_move(2, 1, Disruption::Kill);
    machines.lab.run("server stop vm");
    let other = if machines.lab.server("vm")["host"]["name"] == "host1" {
        Host2
    } else {
        Host1
    };
    machines.lab.assert_refused(
        &format!("server move vm --to {other} --live"),
        3,
        "without --live",
    );
}

#[test]
#[ignore = "waits for silent hosts sixteen times"]
fn either_side_of_a_live_move_is_killed_or_cut_off_at_each_step() {
    let Some(mut machines) =
        Machines::start("either_side_of_a_live_move_is_killed_or_cut_off_at_each_step")
    else {
        return;
    };
    for disruption in [Disruption::Kill, Disruption::Cut] {
        for (steps, side) in (0..4).flat_map(|steps| [(steps, 0), (steps, 1)]) {
            machines.disrupt_live_move(steps, side, disruption);
        }
    }
}

#[test]
#[ignore = "waits for a lease to end"]
fn a_machine_is_billed_taken_over_by_a_site_and_fails_over() {
    let Some(mut machines) =
        Machines::start("a_machine_is_billed_taken_over_by_a_site_and_fails_over")
    else {
        return;
    };
    machines.lab.add_other_cluster(false);
    let lab = &machines.lab;
    lab.run_at(ELSEWHERE, "storage init --kind qcow2");
    lab.pair("");
    lab.run("replication add geo --to-site offsite --every 24h --no-measure");
    lab.run("replication pause geo");
    for (byte, sync) in [(1, "FULL"), (2, "INCR")] {
        machines.write_disk_block(Host1, byte);
        assert!(lab.run("replication run geo").contains(sync));
    }
    lab.run_at(ELSEWHERE, "site map main LAN --to SPARE");
    lab.set_cable(ELSEWHERE, "down");
    lab.run_at(
        ELSEWHERE,
        "site takeover main vm --i-know-the-source-is-off",
    );
    machines.id_at_site = lab.rows_at(ELSEWHERE, "server list")[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    machines.assert_runs_with(ELSEWHERE, 2);
    machines.write_disk_block(ELSEWHERE, 3);
    lab.set_cable(ELSEWHERE, "up");
    wait_for(2, "the source stops its own copy", || {
        count(&machines.folder(Host1)).is_none()
    });
    lab.run("site failback offsite --all");
    machines.assert_runs_with(Host1, 3);

    let is_billed = |row: &Value| {
        ["running_hours", "cpu_seconds"]
            .iter()
            .all(|name| row[name].as_f64() > Some(0.0))
    };
    wait_for(3, "the machine has usage", || {
        lab.rows("usage").iter().any(is_billed)
    });
    machines.write_disk_block(Host1, 4);
    lab.run("readiness defaults --copy-every 5m");
    lab.wait_until_it_can_fail_over("vm");
    lab.set_cable(Host1, "down");
    lab.wait_until_it_runs("vm", Host2);
    machines.assert_runs_with(Host2, 4);
}
