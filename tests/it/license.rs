//! A licence travels from its issuer through a web server into a cluster, which keeps blocking
//! throughout.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::thread;

use crate::cluster::{Cluster, Request, block_body};
use crate::support::{Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

const KEY: &str = "D14D7D0E";
const OTHER: &str = "0000AAAA";
/// While this file is in its folder, the server closes connections without an answer.
const SILENCE_MARKER_FILE: &str = "silent";

#[test]
fn each_outcome_of_an_update_has_its_line_and_exit_code_and_blocking_goes_on() {
    let mut fixture = LicenseFixture::start();
    assert!(
        fixture
            .run(&["license", "show"])
            .1
            .starts_with("no licence")
    );
    fixture.check_update(&[], 3, "the cluster has no licence and needs none");
    fixture.check_update(&[KEY], 1, "the licence server has no licence D14D7D0E");

    let first = fixture.issue("ours", KEY, "3", "2200-01-01");
    let printed = fixture.check_update(
        &["d14d7d0e"],
        0,
        "is in force: host limit 3, expires 2200-01-01 23:59:59 UTC",
    );
    assert!(
        printed.starts_with("* Applying license on host1 ...\n* Reloading license on host"),
        "{printed}"
    );
    let renewed = fixture.issue("ours", KEY, "4", "2201-01-01");
    fixture.check_update(&[], 0, "host limit 4, expires 2201-01-01");
    fixture.check_update(&[], 0, "licence D14D7D0E is up to date");

    fixture.publish(&renewed.replace(":4,", ":40,"));
    fixture.check_update(&[], 3, "the licence's signature is invalid");
    fixture.issue("theirs", KEY, "40", "2201-01-01");
    fixture.check_update(&[], 3, "not by the cluster's authority");
    fixture.issue("ours", KEY, "4", "2020-01-01");
    fixture.check_update(&[], 3, "the licence expired at 2020-01-01 23:59:59 UTC");
    fixture.publish(&first);
    fixture.check_update(&[], 3, "the licence is older than the one in force");
    fs::write(fixture.served_folder().join(SILENCE_MARKER_FILE), "").unwrap();
    fixture.check_update(
        &[],
        1,
        "nothing was changed: the licence server does not answer",
    );
    assert!(
        fixture
            .run(&["license", "show"])
            .1
            .contains("host limit   4 (2 in use)")
    );

    // The licence comes from a file instead of a server, in the form in which Windows saves it.
    let saved = fixture.folder.path().join("saved.txt");
    fs::write(
        &saved,
        format!("\u{feff}{}\r\n\r\n", first.replace('\n', "\r\n")),
    )
    .unwrap();
    fixture.check_update(
        &["--force", "--file", saved.to_str().unwrap()],
        0,
        "host limit 3",
    );

    fs::remove_file(fixture.served_folder().join(SILENCE_MARKER_FILE)).unwrap();
    fixture.issue("ours", OTHER, "1", "2200-01-01");
    fixture.check_update(
        &[OTHER],
        0,
        "warning: the cluster has 2 hosts and the host limit is 1",
    );
    let (code, printed) = fixture.join();
    assert!(
        code == 3 && printed.contains("host limit of 1 is reached"),
        "{code}: {printed}"
    );
    fixture.cluster.wait_for_leader(1);
    assert!(
        fixture
            .cluster
            .output_text(1, &["license", "show"])
            .contains(OTHER)
    );
    fixture.cluster.wait_for_one_state();

    fixture.run(&["license", "remove"]);
    fixture.cluster.wait_for_leader(0);
    assert!(
        fixture
            .run(&["license", "show"])
            .1
            .starts_with("no licence")
    );
    let dump = fixture.cluster.dump(0);
    assert_eq!(
        (
            dump.matches("LicenseApplied").count(),
            dump.matches("LicenseRemoved").count()
        ),
        (4, 1)
    );
}

#[test]
fn a_server_on_this_machine_needs_an_entry_in_outside_allow() {
    let folder = Scratch::new("license");
    let server = serve(folder.path().to_owned());
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| {
        format!("{text}\n[license]\nurl = \"http://{server}\"\n")
    });
    cluster.restart(0);
    cluster.wait_until_all_active();
    let (code, printed) = code_and_output(cluster.palisade(0, &["update-license", KEY]));
    assert!(
        code == 1 && printed.contains("127.0.0.1 is this machine"),
        "{code}: {printed}"
    );
}

/// Two hosts, a licence server, and the folder of its issuer.
struct LicenseFixture {
    cluster: Cluster,
    folder: Scratch,
    blocked: u8,
}

impl LicenseFixture {
    fn start() -> Self {
        let mut cluster = Cluster::make(2);
        let folder = Scratch::new("license");
        let server = serve(folder.path().join("licenses"));
        let section = format!(
            "\n[license]\nurl = \"http://{server}/\"\n[outside]\nallow = [\"127.0.0.1\"]\n"
        );
        cluster.configure(0, |text| text + &section);
        for host in 0..2 {
            cluster.restart(host);
        }
        cluster.wait_until_all_active();
        Self {
            cluster,
            folder,
            blocked: 0,
        }
    }

    fn served_folder(&self) -> PathBuf {
        self.folder.path().join("licenses")
    }

    /// Issues a licence into the server's folder, and returns its text.
    fn issue(&self, authority: &str, key: &str, hosts: &str, expires: &str) -> String {
        let mut issue = Command::new(binary());
        issue.args([
            "license",
            "issue",
            "--customer",
            "Žitná Telecom",
            "--authority",
            authority,
        ]);
        issue.args(["--key", key, "--hosts", hosts, "--expires", expires]);
        output_of(issue.current_dir(self.folder.path()));
        fs::read_to_string(self.served_folder().join(format!("{key}.license"))).unwrap()
    }

    fn publish(&self, text: &str) {
        fs::write(self.served_folder().join(format!("{KEY}.license")), text).unwrap();
    }

    /// Checks an update, and that a new block then reaches the other host.
    #[track_caller]
    fn check_update(&mut self, arguments: &[&str], expected: i32, line: &str) -> String {
        let (code, printed) = self.run(&[&["update-license"], arguments].concat());
        // An attempt whose answer was lost in an election may have applied it.
        let repeated = line.replace("is in force", "is up to date");
        assert!(
            code == expected && (printed.contains(line) || printed.contains(&repeated)),
            "{code}: {printed}"
        );
        self.blocked += 1;
        let body = block_body(self.blocked);
        let key = self.blocked.to_string();
        let request = Request {
            method: "POST",
            path: "/blocks",
            key: &key,
            body: &body,
        };
        wait_until("the block is accepted", || {
            self.cluster.api(0).send(&request).unwrap().status == 201
        });
        wait_until("the other host has all blocks", || {
            self.cluster
                .api(1)
                .call("GET", "/blocks?per=1")
                .unwrap()
                .body["total"]
                == self.blocked
        });
        printed
    }

    fn run(&self, arguments: &[&str]) -> (i32, String) {
        retry_until_settled(|| self.cluster.palisade(0, arguments))
    }

    fn join(&mut self) -> (i32, String) {
        let (code, issued) = self.run(&["cluster", "token", "add"]);
        assert_eq!(code, 0, "{issued}");
        retry_until_settled(|| {
            self.cluster
                .join(issued.lines().next().unwrap(), 0, "host3")
        })
    }
}

/// Repeats a command while the cluster elects a leader or raises its level.
fn retry_until_settled(mut run: impl FnMut() -> Output) -> (i32, String) {
    let mut last = (0, String::new());
    wait_until("the cluster answers", || {
        last = code_and_output(run());
        let transient_errors = [
            "503 ",
            "no confirmation came",
            "has not shown a version",
            "try again",
        ];
        last.0 == 0 || (last.0 != 4 && !transient_errors.iter().any(|text| last.1.contains(text)))
    });
    last
}

fn code_and_output(
    Output {
        status,
        stdout,
        stderr,
    }: Output,
) -> (i32, String) {
    (
        status.code().unwrap(),
        String::from_utf8([stdout, stderr].concat()).unwrap(),
    )
}

/// A web server for the files of a folder.
fn serve(folder: PathBuf) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            if let Some(answer) = answer(&folder, &head) {
                // The client may have hung up.
                let _ = stream.write_all(answer.as_bytes());
            }
        }
    });
    address
}

fn answer(folder: &Path, head: &[String]) -> Option<String> {
    let name = head.first()?.split(' ').nth(1)?.trim_start_matches('/');
    let (status, body) = fs::read_to_string(folder.join(name))
        .map_or(("404 Not Found", String::new()), |body| ("200 OK", body));
    let answer = format!(
        "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    (!folder.join(SILENCE_MARKER_FILE).exists()).then_some(answer)
}
