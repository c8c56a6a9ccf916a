//! Three hosts on a wire, of which the first two have an engine service and a pool.
//!
//! A lab has the default copy and lease settings of a new cluster. A test that needs other settings
//! gives its reason.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2};
use traffic::namespaces::Namespaces;
use traffic::phones::office::{self, OfficeOptions};
use traffic::stop::Stop;

use crate::support::{
    may_make_namespaces, output_of, print_last_lines, thread_in, wait_for, wait_until,
};
use crate::wire_cluster::{WireCluster, binary};

const WITH_ZFS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/with-zfs.sh");
/// Makes a read wait until its host has caught up with the cluster.
const UP_TO_DATE: &str = "consistency=linearizable";
/// The hosts with an engine service.
pub(super) const ENGINE_HOSTS: [DemoNamespace; 2] = [Host1, Host2];
/// The namespace of the host `spare`, which is a cluster of its own.
pub(crate) const ELSEWHERE: DemoNamespace = DemoNamespace::Attacker;
/// The reason for a long lease in the tests that boot Linux under emulation.
pub(super) const EMULATION_STARVES_HOSTS: &str =
    "Emulation can starve the hosts for longer than a lease.";
/// The section of a configuration that lets a host use servers on the wire.
pub(super) const OWN_SERVERS: &str = "[outside]\nallow = [\"10.77.0.0/24\"]\n";

/// The hosts and their services. Dropping it stops all their servers.
pub(crate) struct Lab {
    pub(crate) cluster: WireCluster,
    /// The engine services, each with its host.
    services: Vec<(DemoNamespace, Child)>,
}

impl Lab {
    /// Hosts with bridges and no engine service; `None` without root.
    pub(super) fn bare(test: &str) -> Option<Self> {
        Self::bare_with(test, "")
    }

    /// Like [`Self::bare`], with more sections in each host's configuration.
    pub(super) fn bare_with(test: &str, sections: &str) -> Option<Self> {
        assert!(
            !sections.contains("lease_seconds"),
            "another lease needs a reason: use `bare_with_long_lease`"
        );
        Self::configured(test, sections)
    }

    /// Like [`Self::bare_with`], with a lease of an hour.
    pub(super) fn bare_with_long_lease(test: &str, sections: &str, why: &str) -> Option<Self> {
        explain_deviation("lease", why);
        Self::configured(test, &format!("[vps]\nlease_seconds = 3600\n{sections}"))
    }

    /// Switches the default copies off. A server is then copied, and fails over, only if the test
    /// adds a job for it.
    pub(crate) fn without_default_copies(&self, why: &str) {
        explain_deviation("copies", why);
        self.run("readiness defaults --copy-every off");
    }

    fn configured(test: &str, sections: &str) -> Option<Self> {
        may_make_namespaces(test).then(|| {
            let network = Namespaces::create().unwrap();
            for place in DemoNamespace::HOSTS {
                network.add_bridge(place).unwrap();
            }
            let cluster = WireCluster::start_on(network, |configuration| {
                format!("{configuration}\n{sections}")
            });
            Self {
                cluster,
                services: Vec::new(),
            }
        })
    }

    /// Two hosts with a pool of btrfs, and the wire as the network `LAN`.
    pub(crate) fn start(test: &str) -> Option<Self> {
        let mut lab = Self::bare(test)?;
        lab.add_pools("1G");
        Some(lab)
    }

    /// Gives two hosts an engine service and a pool of this size, and adds the network `LAN`.
    pub(super) fn add_pools(&mut self, size: &str) {
        self.add_pools_at(&ENGINE_HOSTS, &format!("--loop {size}"), false);
    }

    /// Like [`Self::add_pools`], for any hosts, with these options of `storage init`.
    pub(super) fn add_pools_at(
        &mut self,
        places: &[DemoNamespace],
        options: &str,
        needs_zfs_fuse: bool,
    ) {
        for place in places {
            self.start_engine_service(*place, needs_zfs_fuse);
            self.run_at(*place, &format!("storage init {options}"));
        }
        self.run("network add LAN 10.77.0.0/24 --bridge br0");
    }

    /// The template for a new customer: `registrar`, or the one that `PALISADE_TEMPLATE` names.
    /// That one is built here, because the hosts reach no mirror of Debian.
    pub(crate) fn template(&self) -> String {
        let Ok(name) = std::env::var("PALISADE_TEMPLATE") else {
            return "registrar".to_owned();
        };
        self.fetch_template(&name);
        name
    }

    /// Gives both engine services the archive of a template.
    pub(super) fn fetch_template(&self, name: &str) {
        let cache = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/tools/templates").as_ref();
        for place in ENGINE_HOSTS {
            engines::fetch_template(
                name,
                cache,
                &self.engine_directory(place),
                &Default::default(),
            )
            .unwrap();
        }
    }

    /// Starts the cluster [`ELSEWHERE`] with an engine service, and the wire as its network
    /// `SPARE`.
    pub(crate) fn add_other_cluster(&mut self, with_zfs: bool) {
        self.cluster.network.add_bridge(ELSEWHERE).unwrap();
        self.cluster
            .add_other_cluster(ELSEWHERE, "spare", OWN_SERVERS);
        self.start_engine_service(ELSEWHERE, with_zfs);
        self.run_at(ELSEWHERE, "network add SPARE 10.77.0.0/24 --bridge br0");
    }

    /// Plugs a host's cable in with `up`, or pulls it with `down`.
    pub(super) fn set_cable(&self, place: DemoNamespace, state: &str) {
        let mut ip = self
            .cluster
            .network
            .command_in(DemoNamespace::Wire, "/usr/sbin/ip");
        output_of(ip.args(["link", "set", &format!("to-{place}"), state]));
    }

    /// The three hosts lose their cables and their power at once. Only their disks are left.
    pub(super) fn lose_hosts(&mut self) {
        for place in DemoNamespace::HOSTS {
            self.set_cable(place, "down");
        }
        for place in DemoNamespace::HOSTS {
            self.kill(place);
            assert!(!self.engine_directory(place).exists() || self.shut_down(place));
        }
    }

    /// Deletes the log, the keys and the pools of these hosts, which are off.
    pub(super) fn lose_disks(&self, places: &[DemoNamespace]) {
        let folders = places
            .iter()
            .flat_map(|place| [self.cluster.data(*place), self.engine_directory(*place)]);
        for folder in folders.filter(|folder| folder.exists()) {
            fs::remove_dir_all(folder).unwrap();
        }
    }

    /// The folder of a host's engine service.
    pub(super) fn engine_directory(&self, place: DemoNamespace) -> PathBuf {
        self.cluster.data(place).with_file_name("data-engines")
    }

    /// Starts a host's engine service, as its unit would.
    pub(super) fn start_engine_service(&mut self, place: DemoNamespace, with_zfs: bool) {
        let directory = self.engine_directory(place);
        let log = File::options()
            .create(true)
            .append(true)
            .open(directory.with_extension("log"))
            .unwrap();
        let mut command = self
            .cluster
            .network
            .command_in(place, if with_zfs { WITH_ZFS } else { "/usr/bin/env" });
        command
            .arg(binary())
            .args(["engines", "--user", "0", "--directory"])
            .arg(&directory);
        let socket = directory.join("orders.sock");
        let _ = fs::remove_file(&socket);
        self.services.push((
            place,
            command.stdin(Stdio::null()).stderr(log).spawn().unwrap(),
        ));
        wait_until("the engine service listens", || socket.exists());
    }

    /// Kills a host and its engine service; its servers run on.
    pub(super) fn kill(&mut self, place: DemoNamespace) {
        self.cluster.kill(place);
        self.kill_engine_service(place);
    }

    pub(super) fn kill_engine_service(&mut self, place: DemoNamespace) {
        for (_, mut service) in self.services.extract_if(.., |(at, ..)| *at == place) {
            service.kill().unwrap();
            service.wait().unwrap();
        }
    }

    /// Stops a host's servers, as its machine does before it goes down; returns whether that
    /// worked.
    pub(super) fn shut_down(&self, place: DemoNamespace) -> bool {
        let mut stop = self.cluster.network.command_in(place, binary());
        stop.args(["engines", "--stop-servers", "--directory"])
            .arg(self.engine_directory(place));
        stop.output().is_ok_and(|output| output.status.success())
    }

    /// Starts the host and its engine service again.
    pub(super) fn revive(&mut self, place: DemoNamespace) {
        self.start_engine_service(place, false);
        self.cluster.restart(place);
    }

    /// Builds a command from `line`, which is split at spaces.
    pub(super) fn command(&self, place: DemoNamespace, line: &str) -> Command {
        self.cluster
            .palisade(place, &line.split(' ').collect::<Vec<_>>())
    }

    /// The exit code of a command, and all that it prints.
    pub(super) fn attempt(&self, place: DemoNamespace, line: &str) -> (i32, String) {
        let output = self.command(place, line).output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    /// Runs a command that must succeed. A command that found no leader had no effect, and is
    /// repeated.
    pub(crate) fn run_at(&self, place: DemoNamespace, line: &str) -> String {
        let mut result = (0, String::new());
        wait_until("the cluster has a leader", || {
            result = self.attempt(place, line);
            result.0 != 4
        });
        assert_eq!(result.0, 0, "`palisade {line}`: {}", result.1);
        result.1
    }

    pub(crate) fn run(&self, line: &str) -> String {
        self.run_at(Host1, line)
    }

    /// Runs a command that must end with this code and print this message.
    pub(super) fn assert_refused(&self, line: &str, code: i32, message: &str) {
        let result = self.attempt(Host1, line);
        assert!(
            result.0 == code && result.1.contains(message),
            "`palisade {line}`: {result:?}"
        );
    }

    /// The rows that a command prints at a host. For polling, use [`Self::items`] instead.
    pub(super) fn rows_at(&self, place: DemoNamespace, line: &str) -> Vec<Value> {
        let output = output_of(&mut self.command(place, &format!("{line} --format jsonl")));
        output
            .lines()
            .map(|row| serde_json::from_str(row).unwrap())
            .collect()
    }

    pub(super) fn rows(&self, line: &str) -> Vec<Value> {
        self.rows_at(Host1, line)
    }

    /// A list of the first host's API, with every change that any host has acknowledged.
    pub(super) fn items(&self, path: &str) -> Vec<Value> {
        self.cluster.items(Host1, &format!("{path}?{UP_TO_DATE}"))
    }

    /// A server with its metrics.
    pub(super) fn server(&self, name: &str) -> Value {
        self.cluster
            .wait_for_answer(Host1, &format!("/vps/{name}?{UP_TO_DATE}"))
    }

    /// Waits until a server has a copy from which it would fail over.
    pub(super) fn wait_until_it_can_fail_over(&self, name: &str) {
        wait_for(2, &format!("{name} would fail over"), || {
            self.server(name)["survival"]["fate"] == "fails_over"
        });
        // A death before any other host has begun its leases looks like a cold start, which waits.
        wait_until("two hosts have leases", || {
            let cluster = self.cluster.wait_for_answer(Host1, "/cluster");
            cluster["hosts"]
                .as_array()
                .unwrap()
                .iter()
                .filter(|host| host["unplugs"].is_boolean())
                .count()
                >= 2
        });
    }

    /// A host loses its cable and its power.
    pub(super) fn cut_power(&mut self, place: DemoNamespace) {
        self.set_cable(place, "down");
        self.kill(place);
        assert!(self.shut_down(place));
    }

    /// Waits until this address answers pings from the office. The template `registrar` contains
    /// the whole program, so a test that copies a server often and needs no SIP uses `busybox` and
    /// this function.
    pub(super) fn ping(&self, address: &str) {
        let mut ping = self
            .cluster
            .network
            .command_in(DemoNamespace::Office, "busybox");
        ping.args(["ping", "-c", "1", "-W", "1", address]);
        wait_until("the server answers a ping", || {
            ping.output().unwrap().status.success()
        });
    }

    /// Waits until a phone of the office has registered at this address.
    pub(super) fn register_at(&self, address: &str) {
        self.with_phone_at(address, || ());
    }

    /// Like [`Self::register_at`], and the phone keeps registering during the work.
    pub(super) fn with_phone_at(&self, address: &str, work: impl FnOnce()) {
        let options = OfficeOptions {
            address: DemoNamespace::Office.ipv4().unwrap().into(),
            first_port: 0,
            phones: 1,
            first_account: 100,
            domain: "pbx.example.net".to_owned(),
            registrar: SocketAddr::new(address.parse::<IpAddr>().unwrap(), 5060),
            interval: Duration::from_secs(1),
            keep_alive: None,
            spread: Duration::ZERO,
        };
        let stop = Stop::new();
        let (registered, reports) = std::sync::mpsc::channel();
        let thread_stop = stop.clone();
        let phone = thread_in(&self.cluster.network, DemoNamespace::Office, move || {
            office::run(&options, &thread_stop, |stats| {
                registered.send(stats.registered).unwrap_or_default()
            })
            .unwrap()
        });
        wait_until("a phone registers", || {
            stop.ask_for_report();
            reports.try_recv() == Ok(1)
        });
        work();
        stop.end();
        phone.join().unwrap();
    }

    /// The bytes that a running host has got from the wire.
    pub(super) fn received_bytes(&self, place: DemoNamespace) -> u64 {
        let devices =
            fs::read_to_string(format!("/proc/{}/net/dev", self.cluster.process_id(place)))
                .unwrap();
        devices
            .split_once(" eth0:")
            .unwrap()
            .1
            .split_whitespace()
            .next()
            .unwrap()
            .parse()
            .unwrap()
    }

    /// The number of containers that are attached to a host's bridge, beside its uplink and probes.
    pub(super) fn container_count(&self, place: DemoNamespace) -> usize {
        let list = || {
            output_of(Command::new("/usr/sbin/ip").args(["-o", "link", "show", "master", "br0"]))
        };
        thread_in(&self.cluster.network, place, list)
            .join()
            .unwrap()
            .lines()
            .filter(|line| !line.contains(": probe"))
            .count()
            - 1
    }

    /// The process of a host's engine service, and where it has mounted its pool of btrfs.
    pub(super) fn mount(&self, place: DemoNamespace) -> (u32, String) {
        let (_, service) = self.services.iter().find(|(at, ..)| *at == place).unwrap();
        let mounts = fs::read_to_string(format!("/proc/{}/mountinfo", service.id())).unwrap();
        let mount = mounts
            .lines()
            .find(|line| line.contains(" - btrfs ") && line.split(' ').nth(3) == Some("/"));
        (
            service.id(),
            mount.unwrap().split(' ').nth(4).unwrap().to_owned(),
        )
    }

    /// The folder of that pool, as the service sees it.
    pub(super) fn pool(&self, place: DemoNamespace) -> PathBuf {
        let (service, mount) = self.mount(place);
        format!("/proc/{service}/root{mount}").into()
    }

    /// The folder of a pool in a file, as the service sees it.
    pub(super) fn pool_named(&self, place: DemoNamespace, name: &str) -> PathBuf {
        let (_, service) = self.services.iter().find(|(at, ..)| *at == place).unwrap();
        format!(
            "/proc/{}/root{}/pools/{name}/mount",
            service.id(),
            self.engine_directory(place).display()
        )
        .into()
    }

    /// Deletes the subvolume with this id in its name, as an administrator who needs space would.
    pub(super) fn delete_subvolume(&self, place: DemoNamespace, id: &str) {
        let (service, mount) = self.mount(place);
        let path = self
            .subvolumes(place)
            .into_iter()
            .find(|path| path.contains(id))
            .unwrap();
        let line = format!("--target {service} --mount btrfs subvolume delete {mount}/{path}");
        output_of(Command::new("nsenter").args(line.split(' ')));
    }

    /// The paths of all subvolumes in a host's pool.
    pub(super) fn subvolumes(&self, place: DemoNamespace) -> BTreeSet<String> {
        let listed = output_of(
            Command::new("btrfs")
                .args(["subvolume", "list"])
                .arg(self.pool(place)),
        );
        listed
            .lines()
            .map(|line| line.rsplit(' ').next().unwrap().to_owned())
            .collect()
    }

    /// A file in the volume of a server, on its present host.
    pub(super) fn file(&self, name: &str, file: &str) -> PathBuf {
        let server = self.server(name);
        let place = ENGINE_HOSTS
            .into_iter()
            .find(|place| server["host"]["name"] == place.name())
            .unwrap();
        let pool = self.pool(place);
        let id = server["id"].as_str().unwrap();
        let volume = self
            .subvolumes(place)
            .into_iter()
            .find(|path| path.contains(id) && path.contains("/volumes/"));
        pool.join(volume.unwrap()).join("rootfs").join(file)
    }

    /// Waits until both pools hold the volumes and snapshots that the log names, and nothing else.
    pub(super) fn wait_until_nothing_is_left_over(&self) {
        self.wait_until_tasks_end();
        let mut last_description = String::new();
        let mut is_tidy = |place: DemoNamespace| {
            let servers = self.items("/vps");
            let points = |server: &Value| {
                self.items(&format!("/vps/{}/points", server["name"].as_str().unwrap()))
            };
            let points = Vec::from_iter(servers.iter().flat_map(points));
            let local_rows = servers
                .iter()
                .chain(&points)
                .filter(|row| row["host"]["name"] == place.name());
            let in_log = BTreeSet::from_iter(local_rows.map(|row| row["id"].as_str().unwrap()));
            let in_pool = self.subvolumes(place);
            let is_tidy = in_pool.len() == in_log.len()
                && in_log
                    .iter()
                    .all(|id| in_pool.iter().any(|path| path.contains(id)));
            let description = format!("{place} holds {in_pool:?}; the log names {in_log:?}");
            if !is_tidy && description != last_description {
                println!("{description}");
                last_description = description;
            }
            is_tidy
        };
        // Routine copies make and remove snapshots without a task.
        wait_until("the pools hold what the log names", || {
            ENGINE_HOSTS.into_iter().all(&mut is_tidy)
        });
    }

    /// Waits until no task is running, and hosts have removed all leftovers of tasks.
    pub(super) fn wait_until_tasks_end(&self) {
        let is_over = |task: &Value| task["state"] != "running" && task["cleaning_up"] == false;
        // Commands go to either of these hosts, and the other one may not know of them yet.
        for place in [DemoNamespace::Host3, Host1] {
            wait_until("all tasks have ended", || {
                self.cluster
                    .items(place, &format!("/vps-tasks?{UP_TO_DATE}"))
                    .iter()
                    .all(is_over)
            });
        }
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Ok(tasks) = self.command(Host1, "tasks").output()
        {
            // The logs of the hosts do not say which task has failed, or for what it waits.
            println!(
                "--- palisade tasks\n{}",
                String::from_utf8_lossy(&tasks.stdout)
            );
        }
        for place in self.cluster.places() {
            self.cluster.kill(place);
        }
        for place in self
            .cluster
            .places()
            .into_iter()
            .filter(|place| self.engine_directory(*place).exists())
        {
            self.shut_down(place);
            if std::thread::panicking() {
                print_last_lines(&self.engine_directory(place).with_extension("log"));
            }
        }
        for (_, service) in &mut self.services {
            let _ = service.kill();
            let _ = service.wait();
        }
    }
}

/// Prints why the test deviates from the defaults of a user's cluster.
fn explain_deviation(what: &str, why: &str) {
    assert!(
        why.starts_with(char::is_uppercase) && why.ends_with('.'),
        "'{why}' is no sentence"
    );
    println!("Without the default {what}: {why}");
}
