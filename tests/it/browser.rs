//! The console in a real browser: Playwright drives Chromium with the tests in `tests/console`,
//! against a real demo, a cluster that loses a host, and hosts that run containers.
//! Only a share of the browser's tests runs, unless `PALISADE_ALL_BROWSER_TESTS=1` is set.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and write their logs"
)]

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use traffic::namespaces::DemoNamespace::{self, Host1, Host3, Office};
use traffic::phones::office::{self, OfficeOptions};
use traffic::stop::Stop;

use crate::cluster::Cluster;
use crate::demo::Demo;
use crate::servers::{ELSEWHERE, Lab};
use crate::support::{
    KilledOnDrop, may_make_namespaces, not_run, output_of, print_last_lines, thread_in,
};
use crate::wire_cluster::binary;

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/console");
const CHROMIUM: &str = "/usr/bin/chromium";
const HEADLESS_SHELL: &str = "/usr/bin/chromium-headless-shell";
const TEST: &str = "the_console_shows_an_attacker_blocked_on_three_hosts";
const NAMESPACE_TEST_NAME: &str = "the_console_shows_an_attacker_blocked_on_three_hosts, on a wire";
const SERVERS_TEST_NAME: &str = "the_console_clones_replicates_and_restores_a_server";
const SITES_TEST_NAME: &str = "the_consoles_of_two_clusters_pair_take_over_and_fail_back";
const CLUSTER_TEST_NAME: &str = "the_consoles_of_a_cluster_agree_and_outlive_the_leader";

#[test]
fn the_console_shows_an_attacker_blocked_on_three_hosts() {
    if !has_browser(TEST) {
        return;
    }
    // With network namespaces, the kernels drop the attacker; on loopback, the hosts only watch.
    let (arguments, attacker, enforcing): (&[&str], _, _) =
        if may_make_namespaces(NAMESPACE_TEST_NAME) {
            (&["--no-servers"], "10.77.0.66", 3)
        } else {
            (&["--unprivileged"], "198.51.100.66", 0)
        };
    let mut demo = Demo::start(arguments);
    let command = password_command(&demo.wait_for_line("prints another"));
    demo.wait_for_blocked(attacker, enforcing);
    if enforcing > 0 {
        // The dashboard then has the table of tested telephone systems.
        let selftest = command.replace("user one-time-password", "selftest");
        output_of(Command::new("/bin/sh").args(["-c", &selftest]));
    }
    run_browser_tests(
        Command::new("npx")
            .args(["playwright", "test"])
            .env("PALISADE_CONSOLE", demo.console())
            .env("PALISADE_ONE_TIME_PASSWORDS", command)
            .env("PALISADE_ATTACKER", attacker)
            .env("PALISADE_ENFORCING", enforcing.to_string()),
    );
}

#[test]
fn the_consoles_of_a_cluster_agree_and_outlive_the_leader() {
    if !has_browser(CLUSTER_TEST_NAME) {
        return;
    }
    let cluster = Cluster::make(3);
    let hosts: Vec<Host> = (0..cluster.len())
        .map(|host| Host::start(cluster.serve(host)))
        .collect();
    cluster.wait_until_all_active();
    let described: Vec<Value> = hosts.iter().map(Host::describe).collect();
    run_browser_tests(
        Command::new("npx")
            .args([
                "playwright",
                "test",
                "--config",
                "playwright.cluster.config.ts",
            ])
            .env(
                "PALISADE_CONSOLE",
                described[0]["console"].as_str().unwrap(),
            )
            .env("PALISADE_CLUSTER", Value::from(described).to_string()),
    );
}

#[test]
fn the_console_clones_replicates_and_restores_a_server() {
    if !has_browser(SERVERS_TEST_NAME) {
        return;
    }
    let Some(lab) = Lab::start(SERVERS_TEST_NAME) else {
        return;
    };
    lab.without_default_copies(
        "The story adds jobs of its own, and ends by switching the defaults on.",
    );
    // A container's port would get a link-local address, at which Chromium aborts its requests.
    let no_ipv6 = "echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6";
    output_of(
        lab.cluster
            .network
            .command_in(Host1, "/bin/sh")
            .args(["-c", no_ipv6]),
    );
    lab.run("server add pbx1");
    // A customer's browser comes from this address, which is none of the host's own.
    output_of(
        lab.cluster
            .network
            .command_in(Host1, "/usr/sbin/ip")
            .args("route add local 203.0.113.7 dev lo".split(' ')),
    );
    let stop = Stop::new();
    let options = office_of_three();
    let office_stop = stop.clone();
    let phones = thread_in(&lab.cluster.network, Office, move || {
        office::run(&options, &office_stop, drop)
    });
    let configuration = lab.cluster.data(Host1).with_file_name("palisade.toml");
    let command = format!(
        "{} user one-time-password --config {}",
        binary().display(),
        configuration.display()
    );
    run_browser_tests(
        lab.cluster
            .network
            .command_in(Host1, "npx")
            .args([
                "playwright",
                "test",
                "--config",
                "playwright.servers.config.ts",
            ])
            .env("PALISADE_TEMPLATE", lab.template())
            .env("PALISADE_CONSOLE", "http://127.0.0.1:8443")
            .env("PALISADE_ONE_TIME_PASSWORDS", command),
    );
    stop.end();
    phones.join().unwrap().unwrap();
}

#[test]
#[ignore = "walks through two consoles"]
fn the_consoles_of_two_clusters_pair_take_over_and_fail_back() {
    if !has_browser(SITES_TEST_NAME) {
        return;
    }
    let Some(mut lab) = Lab::start(SITES_TEST_NAME) else {
        return;
    };
    // The browser runs at a host without containers, whose ports would disturb it.
    lab.run("server add pbx1 --host host1 --template registrar --grace 1");
    lab.add_other_cluster(false);
    lab.run_at(ELSEWHERE, "storage init --loop 1G");
    let password = |place| {
        let configuration = lab.cluster.data(place).with_file_name("palisade.toml");
        format!(
            "{} user one-time-password --config {}",
            binary().display(),
            configuration.display()
        )
    };
    forward_console(&lab, ELSEWHERE, Host3, 8_444);
    run_browser_tests(
        lab.cluster
            .network
            .command_in(Host3, "npx")
            .args([
                "playwright",
                "test",
                "--config",
                "playwright.sites.config.ts",
            ])
            .env("PALISADE_CONSOLE", "http://127.0.0.1:8443")
            .env("PALISADE_ONE_TIME_PASSWORDS", password(Host3))
            .env("PALISADE_SITE", "http://127.0.0.1:8444")
            .env(
                "PALISADE_SITE_PASSWORD",
                format!(
                    "ip netns exec {} {}",
                    lab.cluster.network.name(ELSEWHERE),
                    password(ELSEWHERE)
                ),
            )
            .env(
                "PALISADE_REPOSITORY",
                lab.cluster.data(Host1).with_file_name("repository"),
            ),
    );
}

/// Offers the console of one host on a port of another one's loopback, as `ssh -L` would.
fn forward_console(lab: &Lab, console_host: DemoNamespace, client_host: DemoNamespace, port: u16) {
    let network = &lab.cluster.network;
    let listener = thread_in(network, client_host, move || {
        TcpListener::bind(("127.0.0.1", port))
    })
    .join()
    .unwrap()
    .unwrap();
    thread_in(network, console_host, move || {
        for client in listener.incoming().flatten() {
            let Ok(console) = TcpStream::connect("127.0.0.1:8443") else {
                return;
            };
            for (mut from, mut to) in [
                (client.try_clone().unwrap(), console.try_clone().unwrap()),
                (console, client),
            ] {
                std::thread::spawn(move || {
                    io::copy(&mut from, &mut to)
                        .map(drop)
                        .and(to.shutdown(Shutdown::Write))
                });
            }
        }
    });
}

/// Phones that try to register at the server that `with-phones.spec.ts` creates.
fn office_of_three() -> OfficeOptions {
    OfficeOptions {
        address: Office.ipv4().unwrap().into(),
        first_port: 0,
        phones: 3,
        first_account: 100,
        domain: "pbx.example.net".to_owned(),
        registrar: ([10, 77, 0, 90], 5060).into(),
        interval: Duration::from_secs(3),
        keep_alive: None,
        spread: Duration::ZERO,
    }
}

/// Runs Playwright. If it fails, the panic names the failed tests and their errors.
fn run_browser_tests(playwright: &mut Command) {
    playwright
        .current_dir(TESTS)
        .stdin(Stdio::null())
        .stdout(Stdio::piped());
    let mut tests = playwright.spawn().unwrap();
    let mut failures = Vec::new();
    for line in BufReader::new(tests.stdout.take().unwrap())
        .lines()
        .map_while(Result::ok)
    {
        // `make test` adds the last line to its total.
        writeln!(io::stdout(), "{line}").unwrap();
        failures.extend(line.strip_prefix("failed: ").map(str::to_owned));
    }
    let status = tests.wait().unwrap();
    assert!(
        status.success(),
        "browser tests failed ({status}):\n{}",
        failures.join("\n")
    );
}

/// A host that the browser tests may kill by its process id.
struct Host {
    program: String,
    configuration: PathBuf,
    log: PathBuf,
    process: KilledOnDrop,
}

impl Host {
    /// Starts a host by its command, whose last word is the configuration file.
    fn start(mut serve: Command) -> Self {
        let program = serve.get_program().to_str().unwrap().to_owned();
        let configuration = PathBuf::from(serve.get_args().last().unwrap());
        let log = configuration.with_extension("log");
        serve
            .stdout(Stdio::null())
            .stderr(File::create(&log).unwrap());
        Self {
            program,
            configuration,
            log,
            process: KilledOnDrop(serve.spawn().unwrap()),
        }
    }

    /// The description of the host that `tests/console/cluster/hosts.ts` reads.
    fn describe(&self) -> Value {
        let Self {
            program,
            configuration,
            log: _,
            process,
        } = self;
        let console = config::load(configuration).unwrap().console.listen;
        // The folder is named after the host.
        let name = configuration
            .parent()
            .unwrap()
            .file_name()
            .unwrap()
            .to_str();
        json!({
            "name": name,
            "console": format!("http://{console}"),
            "password": format!("{program} user one-time-password --config {}", configuration.display()),
            "process": process.0.id(),
        })
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_last_lines(&self.log);
        }
    }
}

/// Whether the browser and the tests' modules are installed.
fn has_browser(test: &str) -> bool {
    let modules = Path::new(TESTS).join("node_modules");
    let browser = if Path::new(CHROMIUM).exists() {
        CHROMIUM
    } else {
        HEADLESS_SHELL
    };
    let missing = [modules.as_path(), Path::new(browser)]
        .into_iter()
        .find(|path| !path.exists());
    let Some(missing) = missing else { return true };
    not_run(
        test,
        format!(
            "{} is missing: run scripts/setup.sh test",
            missing.display()
        ),
    );
    false
}

/// The command between backticks in a line of the demo.
fn password_command(line: &str) -> String {
    line.split('`').nth(1).unwrap().to_owned()
}
