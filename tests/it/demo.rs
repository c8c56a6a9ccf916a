//! Runs `palisade demo` as a user would, and checks its output and that it cleans up.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and threads and read what is printed"
)]

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;

use crate::cluster::{ApiClient, free_address};
use crate::support::{may_make_namespaces, output_of, wait_for, wait_until};
use crate::wire_cluster::{binary, dropped_by_rules, dropped_early};

#[test]
fn the_kernels_of_three_hosts_drop_only_the_attackers() {
    if !may_make_namespaces("the_kernels_of_three_hosts_drop_only_the_attackers") {
        return;
    }
    let mut demo = Demo::start(&["--no-servers"]);
    for attacker in ["10.77.0.66", "10.77.0.67"] {
        demo.wait_for_blocked(attacker, 3);
    }
    demo.wait_for("every kernel has dropped packets", |demo| {
        (1..=3).all(|host| demo.dropped_packets(host) > 0)
    });
    demo.signal("-INT");
    let status = demo.wait_for_exit();
    assert!(status.success(), "{status}");
    let lines = demo.check_cleaned_up();
    let starts: Vec<usize> = (0..lines.len())
        .filter(|at| lines[*at].ends_with(": nft list ruleset"))
        .collect();
    assert_eq!(
        starts.len(),
        3,
        "the demo prints the kernel rules of each host"
    );
    for (number, start) in starts.iter().enumerate() {
        let end = starts.get(number + 1).copied().unwrap_or(lines.len());
        check_kernel(&lines[*start..end]);
    }
}

/// Checks what the demo prints about one host's kernel.
fn check_kernel(lines: &[String]) {
    let of_set = |name: &str| -> Vec<&str> {
        lines
            .iter()
            .filter_map(|line| line.trim().strip_prefix(name)?.strip_prefix(": "))
            .collect()
    };
    let blocked = of_set("blocked4").join(" ");
    for attacker in ["10.77.0.66", "10.77.0.67"] {
        assert!(
            blocked.split([' ', ',']).any(|word| word == attacker),
            "{attacker}: {lines:#?}"
        );
    }
    let by_nftables = lines
        .iter()
        .filter_map(|line| line.split_once(": dropped packets "));
    let packets: u64 = by_nftables
        .map(|(_, rest)| rest.split(' ').next().unwrap().parse::<u64>().unwrap())
        .sum();
    let early: u64 = lines.iter().map(|line| dropped_early(line)).sum();
    assert!(packets + early > 0, "{lines:#?}");
    assert!(
        !lines.iter().any(|line| line.contains("10.77.0.50")),
        "the office is blocked: {lines:#?}"
    );
}

#[test]
fn without_privileges_the_demo_only_watches() {
    let mut demo = Demo::start(&["--unprivileged"]);
    demo.wait_for_line("drop nothing");
    demo.wait_for_line("Left out: customers");
    demo.wait_for_line("one-time password");
    // The registrars record traffic of 127.77.0.* with these addresses.
    for attacker in ["198.51.100.66", "198.51.100.67"] {
        demo.wait_for("an attacker is blocked", |demo| {
            demo.blocks(1).contains(attacker)
        });
    }
    for host in 1..=3 {
        demo.wait_for("every host lists the attacker", |demo| {
            demo.blocks(host).contains("198.51.100.66")
        });
        assert!(
            !demo.blocks(host).contains("198.51.100.50"),
            "the office is blocked"
        );
    }
    let blocks = demo.blocks(1);
    assert!(
        blocks
            .lines()
            .any(|line| line.starts_with("198.51.100.66") && line.contains(" NL ")),
        "{blocks}"
    );

    // The demo survives the death of a host, and a long denylist does not make its lines long.
    demo.kill_host(1);
    demo.wait_for_line("host1 ended");
    let configuration = demo.folder().join("cluster/host2/palisade.toml");
    let mut deny = Command::new(binary());
    deny.arg("deny")
        .args((1..=64).map(|last| format!("203.0.113.{last}")))
        .arg("--config")
        .arg(configuration);
    demo.wait_for("the others accept a change", |_| {
        deny.output().unwrap().status.success()
    });
    assert!(demo.wait_for_line("203.0.113.").ends_with(", and more"));
    demo.signal("-INT");
    let status = demo.wait_for_exit();
    assert!(status.success(), "{status}");
    demo.check_cleaned_up();
}

#[test]
fn a_demo_with_a_time_limit_exits_by_itself() {
    let mut demo = Demo::start(&["--unprivileged", "--for", "1"]);
    let status = demo.wait_for_exit();
    assert!(status.success(), "{status}");
    demo.check_cleaned_up();
}

#[test]
fn a_demo_cleans_up_whenever_it_receives_a_signal() {
    const ON_A_WIRE: &str = "a_demo_cleans_up_whenever_it_receives_a_signal, on a wire";
    let privileges: &[&[&str]] = if may_make_namespaces(ON_A_WIRE) {
        &[&["--no-servers"], &["--unprivileged"]]
    } else {
        &[&["--unprivileged"]]
    };
    for arguments in privileges {
        for (signal, line) in [
            ("-TERM", "three hosts"),
            ("-INT", "one-time password"),
            ("-TERM", "blocked: "),
        ] {
            let mut demo = Demo::start(arguments);
            demo.wait_for_line(line);
            demo.signal(signal);
            let status = demo.wait_for_exit();
            assert!(status.success(), "{signal} after {line:?}: {status}");
            demo.check_cleaned_up();
        }
    }
}

#[test]
fn after_a_death_in_the_demo_the_phones_ring_again_and_the_attackers_stay_out() {
    if !may_make_namespaces(
        "after_a_death_in_the_demo_the_phones_ring_again_and_the_attackers_stay_out",
    ) {
        return;
    }
    let mut demo = Demo::start(&["--outage-after", "1h"]);
    wait_for(3, "the first copy", || {
        demo.lines()
            .iter()
            .any(|line| line.contains("would fail over"))
    });
    demo.wait_for_line("city-bank-pbx is running on host3, all 20 phones are registered");
    demo.wait_for_blocked("10.77.0.66", 3);
    // The demo does not kill a host while the cluster is not ready for that.
    demo.wait_for("Enter kills a host", |demo| {
        writeln!(demo.process.stdin.as_ref().unwrap()).unwrap();
        demo.lines()
            .iter()
            .any(|line| line.contains("host3 is dead"))
    });
    demo.wait_for_line("at Park Hotel sounds bad");
    wait_for(2, "a ring", || {
        demo.lines()
            .iter()
            .any(|line| line.contains("City Bank ring again"))
    });
    let new_host = |demo: &Demo| {
        let printed = demo.lines().concat();
        (1..=2).find(|host| {
            printed.contains(&format!("city-bank-pbx is running on host{host}, all 20"))
        })
    };
    demo.wait_for("all phones are at another host", |demo| {
        new_host(demo).is_some()
    });
    let host = new_host(&demo).unwrap();
    let before = demo.dropped_packets(host);
    wait_until("the new host drops the attackers", || {
        before < demo.dropped_packets(host)
    });
    demo.signal("-TERM");
    assert!(demo.wait_for_exit().success());
    let is_office = |line: &String| line.contains("blocked: ") && line.contains("10.77.0.5");
    assert_eq!(demo.check_cleaned_up().into_iter().find(is_office), None);
}

/// A running demo; stopped with SIGTERM when dropped, so that it cleans up.
pub(crate) struct Demo {
    process: Child,
    console: SocketAddr,
    printed: Arc<Mutex<Vec<String>>>,
    is_running: bool,
}

impl Demo {
    /// Starts a demo with these arguments and the console on a free port.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        let console = free_address();
        let mut command = Command::new(binary());
        command
            .arg("demo")
            .args(arguments)
            .args(["--console", &console.to_string()]);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let printed = Arc::default();
        collect_lines(process.stdout.take().unwrap(), &printed);
        collect_lines(process.stderr.take().unwrap(), &printed);
        Self {
            process,
            console,
            printed,
            is_running: true,
        }
    }

    /// The URL of the console.
    pub(crate) fn console(&self) -> String {
        format!("http://{}", self.console)
    }

    /// All lines printed so far.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.printed.lock().unwrap().clone()
    }

    /// Waits for a line that contains this text, and returns it.
    pub(crate) fn wait_for_line(&mut self, part: &str) -> String {
        let find = |demo: &Self| demo.lines().into_iter().find(|line| line.contains(part));
        self.wait_for(part, |demo| find(demo).is_some());
        find(self).unwrap()
    }

    /// Waits until an address is blocked and this many hosts drop it.
    pub(crate) fn wait_for_blocked(&mut self, address: &str, dropped_on: usize) {
        let source = format!("{address} (");
        let dropped = format!("dropped on {dropped_on} of 3");
        let is_wanted_block = |block: &str| block.contains(&source) && block.contains(&dropped);
        self.wait_for(&format!("{address} is {dropped}"), |demo| {
            demo.lines()
                .iter()
                .any(|line| line.split("), ").any(is_wanted_block))
        });
    }

    fn wait_for(&mut self, what: &str, mut reached: impl FnMut(&Self) -> bool) {
        wait_until(what, || {
            let is_reached = reached(self);
            let status = self.process.try_wait().unwrap();
            assert!(
                is_reached || status.is_none(),
                "the demo ended before {what}: {status:?}"
            );
            is_reached
        });
    }

    /// The output of `palisade blocks` on a host.
    fn blocks(&self, host: u8) -> String {
        let configuration = self
            .folder()
            .join(format!("cluster/host{host}/palisade.toml"));
        output_of(
            Command::new(binary())
                .args(["blocks", "--config"])
                .arg(configuration),
        )
    }

    /// Packets that the kernel of a host has dropped.
    fn dropped_packets(&self, host: u8) -> u64 {
        let data = self.folder().join(format!("cluster/host{host}/data"));
        let api = ApiClient::new(
            config::load(&data.with_file_name("palisade.toml"))
                .unwrap()
                .console
                .listen,
            &data,
        );
        let network = File::open(format!(
            "/run/netns/palisade-demo-{}-host{host}",
            self.process.id()
        ))
        .unwrap();
        let read_inside = move || {
            rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
            (
                api.get("/cluster").unwrap(),
                output_of(Command::new("/usr/sbin/nft").args(["list", "ruleset"])),
            )
        };
        let (status, rules) = thread::spawn(read_inside).join().unwrap();
        let reason = status["hosts"][usize::from(host - 1)]["firewall"]["reason"]
            .as_str()
            .unwrap();
        dropped_early(reason) + dropped_by_rules(&rules)
    }

    fn kill_host(&self, host: u8) {
        let parent = self.process.id().to_string();
        let children = output_of(
            Command::new("/usr/bin/ps").args(["-ww", "-o", "pid,args", "--ppid", &parent]),
        );
        let is_host_process =
            |line: &&str| line.contains(" serve ") && line.contains(&format!("/host{host}/"));
        let pid = children
            .lines()
            .find(is_host_process)
            .and_then(|line| line.split_whitespace().next())
            .unwrap();
        output_of(Command::new("/usr/bin/kill").args(["-KILL", pid]));
    }

    fn signal(&self, signal: &str) {
        output_of(Command::new("/usr/bin/kill").args([signal, &self.process.id().to_string()]));
    }

    fn wait_for_exit(&mut self) -> ExitStatus {
        let mut status = None;
        wait_until("the demo exits", || {
            status = self.process.try_wait().unwrap();
            status.is_some()
        });
        self.is_running = false;
        status.unwrap()
    }

    /// Checks that no files, namespaces or processes are left, and returns all printed lines.
    fn check_cleaned_up(self) -> Vec<String> {
        assert!(!self.is_running);
        let prefix = format!("palisade-demo-{}", self.process.id());
        // The id of another process may begin with the same digits.
        let mentions_demo = |text: &str| {
            text.split(&prefix)
                .skip(1)
                .any(|rest| !rest.starts_with(char::is_numeric))
        };
        assert!(
            !self.folder().exists(),
            "{} is still there",
            self.folder().display()
        );
        let namespaces = output_of(Command::new("/usr/sbin/ip").args(["netns", "list"]));
        assert!(!mentions_demo(&namespaces), "{namespaces}");
        let processes = output_of(Command::new("/usr/bin/ps").args(["-eo", "args"]));
        assert!(!mentions_demo(&processes), "{processes}");
        wait_until("both outputs are read to their end", || {
            Arc::strong_count(&self.printed) == 1
        });
        self.lines()
    }

    fn folder(&self) -> PathBuf {
        std::env::temp_dir().join(format!("palisade-demo-{}", self.process.id()))
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        if self.is_running {
            self.signal("-TERM");
            let _ = self.process.wait();
        }
        if thread::panicking() {
            println!("--- the demo printed\n{}", self.lines().join("\n"));
        }
    }
}

/// Collects the lines that a program prints.
fn collect_lines(output: impl Read + Send + 'static, printed: &Arc<Mutex<Vec<String>>>) {
    let printed = Arc::clone(printed);
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            printed.lock().unwrap().push(line);
        }
    });
}
