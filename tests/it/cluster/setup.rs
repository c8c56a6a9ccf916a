//! `palisade setup`: questions, joining, and moving an existing host into place.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::membership::issue_token;
use super::people::ADA;
use super::{Cluster, Host, free_address};
use crate::support::Scratch;
use crate::wire_cluster::binary;

/// The folders of a service, below a temporary one.
struct Machine(Scratch);

impl Machine {
    fn new() -> Self {
        Self(Scratch::new("setup"))
    }

    fn path(&self, below: &str) -> PathBuf {
        self.0.path().join(below)
    }

    fn run_with_answers(&self, answers: &str) -> (Option<i32>, String) {
        let port = free_address().port().to_string();
        self.run_setup(
            &self.path("etc/palisade.toml"),
            &["--console-port", &port],
            answers,
        )
    }

    fn run_with_options(&self, options: &[&str]) -> (Option<i32>, String) {
        self.run_setup(
            &self.path("etc/palisade.toml"),
            &[options, &["--format", "json"]].concat(),
            "",
        )
    }

    fn run_setup(&self, config: &Path, arguments: &[&str], answers: &str) -> (Option<i32>, String) {
        let mut setup = Command::new(binary());
        setup
            .arg("setup")
            .arg("--config")
            .arg(config)
            .arg("--state")
            .arg(self.path("var"))
            .args(arguments);
        let mut setup = setup
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // A refusal comes before the first question.
        let _ = setup.stdin.take().unwrap().write_all(answers.as_bytes());
        let output = setup.wait_with_output().unwrap();
        (
            output.status.code(),
            String::from_utf8([output.stderr, output.stdout].concat()).unwrap(),
        )
    }

    /// Starts the host that was set up as another host of `cluster`, without TLS and firewall.
    fn start_in(&self, cluster: &mut Cluster) {
        let configuration = self.path("etc/palisade.toml");
        let config = config::load(&configuration).unwrap();
        cluster.hosts.push(Host {
            configuration,
            config,
            log: self.path("log"),
            process: None,
        });
        let host = cluster.len() - 1;
        cluster.configure(host, |text| {
            text.replace("[console]", "[console]\nplain = true")
                .replace("[firewall]", "[firewall]\nenabled = false")
        });
        cluster.restart(host);
        cluster.wait_until_all_active();
    }
}

fn names_in(folder: &Path) -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn wrong_answers_are_asked_again_and_the_new_cluster_runs() {
    let machine = Machine::new();
    let address = free_address();
    let (code, printed) = machine.run_with_answers("new\nproc1\n");
    assert!(
        code == Some(2) && printed.contains("the input ended"),
        "{printed}"
    );
    let (code, printed) = machine.run_with_answers(&"maybe\n".repeat(20));
    assert!(
        code == Some(2) && printed.contains("10 wrong answers"),
        "{printed}"
    );

    let (code, printed) = machine.run_with_answers(&format!(
        "maybe\n\nProc 1\nproc1\nhere\n{address}\neth99\n\noffice\n192.0.2.0/24\n"
    ));
    assert_eq!(code, Some(0), "{printed}");
    for wrong in [
        "'maybe' is not",
        "'Proc 1' is not",
        "'here' is not",
        "'eth99' is not",
        "'office' is not",
    ] {
        assert!(printed.contains(wrong), "{wrong}: {printed}");
    }
    assert_eq!(names_in(&machine.path("etc")), ["palisade.toml"]);
    let (code, printed) = machine.run_with_answers("");
    assert!(
        code == Some(3) && printed.contains("palisade.toml exists already"),
        "{printed}"
    );

    let mut cluster = Cluster::make(0);
    machine.start_in(&mut cluster);
    assert_eq!(
        format!("{:?}", cluster.hosts[0].config.firewall.never_block),
        "{192.0.2.0/24}"
    );
    cluster.add_user(0, ADA);
    assert_eq!(
        names_in(&machine.path("var/keys")),
        ["ca.key", "ca.pem", "host.key", "host.pem", "secrets.key"]
    );
    assert_eq!(
        names_in(&machine.path("etc")),
        ["palisade.toml"],
        "the host writes nothing there"
    );
}

#[test]
fn a_host_joins_after_a_wrong_address_and_a_wrong_token() {
    let machine = Machine::new();
    let mut cluster = Cluster::start(1);
    let token = issue_token(&cluster, 0);
    let via = cluster.hosts[0].config.cluster.listen;
    let address = free_address();
    let dead_address = free_address();
    let (code, printed) = machine.run_with_answers(&format!(
        "join\nhost2\n{address}\n\n\n{dead_address}\n{token}\n\n{via}\nJ1.x\n{token}\n"
    ));
    assert!(code == Some(0) && printed.contains("host 2: "), "{printed}");
    assert!(
        printed.contains(&format!("[{dead_address}]")) && !printed.contains(&token),
        "{printed}"
    );
    machine.start_in(&mut cluster);
}

#[test]
fn one_line_admits_two_hosts_and_a_second_run_changes_nothing() {
    let mut cluster = Cluster::start(1);
    let printed = cluster.output_text(0, &["cluster", "token", "add", "--hosts", "2"]);
    let line = printed.split('\'').nth(1).unwrap();
    let join = |machine: &Machine, name: &str| {
        let address = free_address().to_string();
        let port = free_address().port().to_string();
        machine.run_with_options(&[
            "--join",
            line,
            "--name",
            name,
            "--address",
            &address,
            "--console-port",
            &port,
        ])
    };
    let machines = [Machine::new(), Machine::new()];
    for (machine, name) in machines.iter().zip(["host2", "host3"]) {
        let (code, printed) = join(machine, name);
        assert!(
            code == Some(0) && printed.contains(r#""changed": true"#),
            "{printed}"
        );
        machine.start_in(&mut cluster);
        let (code, printed) = machine.run_with_options(&["--join", line, "--name", name]);
        assert!(
            code == Some(0) && printed.contains(r#""changed": false"#),
            "{printed}"
        );
        assert_eq!(machine.run_with_options(&["--name", "another"]).0, Some(3));
    }
    let late = Machine::new();
    let (code, printed) = join(&late, "host4");
    assert!(
        code == Some(3) && printed.contains("prints a new line"),
        "{printed}"
    );
    assert_eq!(
        late.run_with_options(&["--new", "--name", "host4", "--address", "127.0.0.1"])
            .0,
        Some(0)
    );
    let (code, printed) = late.run_with_options(&["--join", line]);
    assert!(
        code == Some(3) && printed.contains("not from its cluster"),
        "{printed}"
    );
}

#[test]
fn a_move_that_was_interrupted_is_finished_and_foreign_keys_stay() {
    let machine = Machine::new();
    let cluster = Cluster::make(1);
    for folder in ["etc", "var/keys", "var/data"] {
        fs::create_dir_all(machine.path(folder)).unwrap();
    }
    fs::rename(cluster.folder(0), machine.path("etc/new-host")).unwrap();
    let key = machine.path("var/keys/host.key");
    fs::write(&key, "of another host").unwrap();
    assert_eq!(machine.run_with_options(&["--new"]).0, Some(3));
    assert_eq!(fs::read_to_string(&key).unwrap(), "of another host");
    fs::copy(machine.path("etc/new-host/host.key"), key).unwrap();
    let (code, printed) = machine.run_with_options(&["--new"]);
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(names_in(&machine.path("etc")), ["palisade.toml"]);
}

#[test]
fn a_host_that_has_run_moves_with_its_blocks_and_passwords() {
    let machine = Machine::new();
    let mut cluster = Cluster::start(1);
    cluster.add_user(0, ADA);
    assert_eq!(cluster.block(0, 7), 201);
    let folder = cluster.folder(0);
    let config = cluster.hosts[0].configuration.clone();
    let adopt = || machine.run_setup(&config, &["--from", folder.to_str().unwrap()], "");
    let (code, printed) = adopt();
    assert!(
        code == Some(3) && printed.contains("stop the host first"),
        "{printed}"
    );

    assert!(cluster.sigterm(0).success());
    let (code, printed) = adopt();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(names_in(&folder), ["palisade.toml"]);
    assert_eq!(adopt().0, Some(3), "a second move changes nothing");
    cluster.configure(0, |text| text);
    assert_eq!(cluster.data(0), machine.path("var/data"));
    cluster.restart(0);
    cluster.wait_for_leader(0);
    assert!(cluster.output_text(0, &["blocks"]).contains("203.0.113.7"));
    cluster.sign_in(0, ADA, None).unwrap();
}

#[test]
fn a_copied_folder_brings_the_files_that_it_names_and_leaves_others() {
    let machine = Machine::new();
    let mut cluster = Cluster::make(1);
    let folder = cluster.folder(0);
    cluster.configure(0, |text| text + "[outside]\nca = 'company.pem' # ours\n");
    for name in ["company.pem", "notes.txt"] {
        fs::copy(folder.join("ca.pem"), folder.join(name)).unwrap();
    }
    let (code, printed) = machine.run_setup(
        &machine.path("etc/palisade.toml"),
        &["--from", folder.to_str().unwrap()],
        "",
    );
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(
        names_in(&machine.path("etc")),
        ["company.pem", "palisade.toml"]
    );
    assert_eq!(names_in(&folder), ["notes.txt"]);
    assert!(
        fs::read_to_string(machine.path("etc/palisade.toml"))
            .unwrap()
            .contains("'company.pem' # ours")
    );
}
