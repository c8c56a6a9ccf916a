//! Runs every tool of the catalogue against real servers, with an office beside them, and checks
//! the sensor's verdicts on one recording of all packets.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs::{self, File};
use std::net::{IpAddr, UdpSocket};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Mutex;
use std::thread;

use log_format::event::Sanction;
use traffic::namespaces::{DemoNamespace, Namespaces};
use traffic::registrar::password_of;

use super::catalogue::{ATTACKS, Expected, OFFICE, Row, Tool};
use super::guests::{Guest, add_routes};
use super::recorder::{Recorder, Verdict, analyse, senders};
use super::{Kamailio, Policy, Sipvicious};
use crate::support::{
    KilledOnDrop, Scratch, may_make_namespaces, not_run, output_of, start_dnsmasq, thread_in,
};

const TEST: &str = "every_attack_tool_is_detected_and_the_office_is_not";
/// The number of concurrent runs. A tool spends most of its time waiting.
const CONCURRENT_RUNS: usize = 8;
/// The number in the office's addresses; those of the attackers follow.
const OFFICE_DIGITS: u8 = 100;
/// The folder of the project's SIPp scenarios.
const SCENARIOS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/sipp");
/// The script that changes the User-Agent of SIPVicious.
const RENAME_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/renamed.py");
/// Debian's path of nmap's scripts.
const NMAP_DATA: &str = "/usr/share/nmap";
const LAST_PACKET: &[u8] = b"last packet of the recording";

#[test]
fn every_attack_tool_is_detected_and_the_office_is_not() {
    if !may_make_namespaces(TEST) || !Kamailio::is_installed(TEST) {
        return;
    }
    for (program, package) in [("tcpdump", "tcpdump"), ("dnsmasq", "dnsmasq-base")] {
        if !is_installed(program) {
            return not_run(
                TEST,
                format!("{program} is not installed (apt-get install {package})"),
            );
        }
    }
    let toolbox = Toolbox::open();
    let network = Namespaces::create().unwrap();
    add_routes(&network);
    let office = Guest::connect(&network, OFFICE_DIGITS);
    let attackers = (OFFICE_DIGITS + 1..)
        .zip(ATTACKS)
        .filter(|(_, row)| toolbox.has(row.tool));
    let attackers: Vec<(Guest, &Row)> = attackers
        .map(|(digits, row)| (Guest::connect(&network, digits), row))
        .collect();
    let office_rows: Vec<&Row> = OFFICE.iter().filter(|row| toolbox.has(row.tool)).collect();

    let _challenging = Kamailio::start(&network, DemoNamespace::Host1, Policy::ChallengeAsAsterisk);
    let _telling = Kamailio::start(&network, DemoNamespace::Host2, Policy::NotFound);
    let _names_and_files =
        start_dns_and_tftp(&network, DemoNamespace::Host1, toolbox.folder.path());
    let mut recorder = Recorder::start(&network);
    let runs = office_rows.iter().map(|row| (&office, *row));
    toolbox.run_all(runs.chain(attackers.iter().map(|(guest, row)| (guest, *row))));
    let send_last_packet = || {
        UdpSocket::bind("10.77.0.13:0")
            .unwrap()
            .send_to(LAST_PACKET, "10.77.0.12:9")
            .unwrap()
    };
    assert_eq!(
        thread_in(&network, DemoNamespace::Host3, send_last_packet)
            .join()
            .unwrap(),
        LAST_PACKET.len()
    );
    let recording = recorder.finish(LAST_PACKET);

    let verdicts = Verdicts::of(&recording);
    let mut failures = Vec::new();
    for (guest, row) in &attackers {
        let found = verdicts.on([guest.v4(), guest.v6()]);
        println!("{}", verdicts.line(row, &found));
        failures.extend(disagreement(row, &found));
    }
    let attacker_addresses: BTreeSet<IpAddr> = attackers
        .iter()
        .flat_map(|(guest, _)| [guest.v4(), guest.v6()])
        .collect();
    let blamed = verdicts.found.iter().map(|found| found.source);
    let false_positives = blamed
        .chain(verdicts.noted.iter().copied())
        .filter(|source| !attacker_addresses.contains(source));
    failures.extend(
        false_positives.map(|source| format!("{source} belongs to the office, but is reported")),
    );
    assert_eq!(failures, Vec::<String>::new());
    let sent = verdicts.sent_by([office.v4(), office.v6()], u64::MAX);
    println!(
        "the office: {} runs, {sent} packets, no verdict and no note",
        office_rows.len()
    );
    assert!(
        office_rows.len() < OFFICE.len() || sent > 100,
        "the office sent too few packets: {sent}"
    );
}

/// The installed tools, and a folder with their input files.
struct Toolbox {
    folder: Scratch,
    sipvicious: Option<Sipvicious>,
    found: BTreeSet<Tool>,
}

impl Toolbox {
    /// Finds the tools, and reports for each missing one that its runs are left out.
    fn open() -> Self {
        let folder = Scratch::new("toolbox");
        let sipvicious = Sipvicious::find(TEST);
        let mut found = BTreeSet::new();
        if sipvicious.is_some() {
            found.extend([Tool::Sipvicious, Tool::RenamedSipvicious]);
        }
        let programs = [
            (Tool::Nmap, "nmap", "nmap"),
            (Tool::RenamedNmap, "nmap", "nmap"),
            (Tool::Sipp, "sipp", "sip-tester"),
            (Tool::TftpClient, "tftp", "tftp-hpa"),
            (Tool::Dig, "dig", "bind9-dnsutils"),
            (Tool::Dnsperf, "dnsperf", "dnsperf"),
        ];
        for (tool, program, package) in programs {
            if is_installed(program) {
                found.insert(tool);
            } else {
                let left_out = format!("{program} is not installed (apt-get install {package})");
                not_run(TEST, format!("the runs of {}: {left_out}", tool.name()));
            }
        }
        let toolbox = Self {
            folder,
            sipvicious,
            found,
        };
        toolbox.write_input_files();
        toolbox
    }

    fn has(&self, tool: Tool) -> bool {
        self.found.contains(&tool)
    }

    /// Executes all runs, several at a time.
    fn run_all<'a>(&self, runs: impl Iterator<Item = (&'a Guest, &'a Row)> + Send) {
        let runs = Mutex::new(runs);
        thread::scope(|scope| {
            for _ in 0..CONCURRENT_RUNS {
                scope.spawn(|| {
                    loop {
                        let next = runs.lock().unwrap().next();
                        let Some((guest, row)) = next else { return };
                        self.run(guest, row);
                    }
                });
            }
        });
    }

    fn run(&self, guest: &Guest, row: &Row) {
        let line = row
            .line
            .replace("{v4}", &guest.v4().to_string())
            .replace("{v6}", &guest.v6().to_string());
        let (first, rest) = line.split_once(' ').unwrap();
        let folder = self.folder.path();
        let mut command = match row.tool {
            Tool::Sipvicious | Tool::RenamedSipvicious => self.sipvicious(guest, row.tool, first),
            Tool::Nmap | Tool::RenamedNmap => nmap(guest, row.tool, first, folder),
            Tool::Sipp => {
                let mut sipp = guest.run("sipp", folder);
                // Some machines allow fewer open files than SIPp's default.
                sipp.args(["-nostdin", "-max_socket", "1000", "-sf"])
                    .arg(format!("{SCENARIOS}/{first}.xml"));
                sipp
            }
            Tool::TftpClient => {
                let mut tftp = guest.run("tftp", folder);
                tftp.args(["-m", "binary", first])
                    .stdin(File::open(folder.join(rest)).unwrap());
                tftp
            }
            Tool::Dig | Tool::Dnsperf => {
                let program = if row.tool == Tool::Dig {
                    "dig"
                } else {
                    "dnsperf"
                };
                let mut client = guest.run(program, folder);
                client.arg(first);
                client
            }
        };
        if row.tool == Tool::TftpClient {
            run_to_end(&mut command, row);
        } else {
            run_to_end(command.args(rest.split(' ')).stdin(Stdio::null()), row);
        }
    }

    fn sipvicious(&self, guest: &Guest, tool: Tool, program: &str) -> Command {
        let installed = self.sipvicious.as_ref().unwrap();
        let folder = self.folder.path();
        let mut command = if tool == Tool::Sipvicious {
            guest.run(
                installed.folder.join(format!("sipvicious_{program}")),
                folder,
            )
        } else {
            let mut python = guest.run(installed.folder.join("python"), folder);
            python.args([RENAME_SCRIPT, program]);
            python
        };
        command.env("HOME", folder);
        command
    }

    /// Writes the input files of the tools.
    fn write_input_files(&self) {
        let write = |name: &str, lines: Vec<String>| {
            fs::write(self.folder.path().join(name), lines.join("\n") + "\n").unwrap();
        };
        let numbered =
            |count: u32, line: &dyn Fn(u32) -> String| (0..count).map(line).collect::<Vec<_>>();
        write(
            "words",
            [
                numbered(60, &|number| format!("word{number}")),
                vec![password_of("1004")],
            ]
            .concat(),
        );
        write("users", numbered(2, &|number| format!("{}", 1009 + number)));
        write(
            "passwords",
            numbered(12, &|number| format!("secret{number}")),
        );

        let login = |account: &str, password: &str| {
            format!("{account};[authentication username={account} password={password}]")
        };
        let phone = |number: u32| {
            let account = (1001 + number).to_string();
            format!(
                "{};{}",
                login(&account, &password_of(&account)),
                1001 + (number + 1) % 3
            )
        };
        let sequential = |lines: Vec<String>| [vec!["SEQUENTIAL".to_owned()], lines].concat();
        write("phones", sequential(numbered(3, &phone)));
        write("wrong", sequential(vec![login("1006", "nonsense")]));
        write("wrong6", sequential(vec![login("1007", "nonsense")]));
        write(
            "many",
            sequential(numbered(20, &|number| format!("{}", 2000 + number))),
        );
        write("one", sequential(vec!["1008".to_owned()]));
        let prefixes = ["00", "011", "9011", "900", "+", "000"];
        write(
            "prefixes",
            sequential(
                prefixes
                    .map(|prefix| format!("{prefix}442039967796"))
                    .to_vec(),
            ),
        );

        let get = |name: String| format!("get {name} /dev/null");
        write(
            "missing",
            numbered(40, &|number| {
                get(format!("SEP00112233{number:04x}.cnf.xml"))
            }),
        );
        // An attacker who tries one phone after another finds a third of the files.
        write(
            "some",
            numbered(60, &|number| {
                get(format!("0004f20{}{:04x}.cfg", number % 3, number / 3))
            }),
        );
        write(
            "site",
            numbered(40, &|number| get(format!("0004f200{number:04x}.cfg"))),
        );
        let names = [
            "0004f2000001.cfg",
            "0004f2000001-phone.cfg",
            "0004f2000001-directory.xml",
            "sip.cfg",
        ];
        write("boot", names.map(|name| get(name.to_owned())).to_vec());
        write("any", numbered(60, &|_| "example.net ANY".to_owned()));
        write(
            "random",
            numbered(1_000, &|number| format!("x{number}.example.net A")),
        );
        let queries = [
            "pbx.example.net A",
            "pbx.example.net AAAA",
            "_sip._udp.example.net SRV",
            "example.net ANY",
        ];
        write("names", queries.map(str::to_owned).to_vec());
        let files = self.folder.path().join("files");
        fs::create_dir(&files).unwrap();
        for number in 0..40 {
            fs::write(files.join(format!("0004f200{number:04x}.cfg")), [b'x'; 900]).unwrap();
        }
        if self.has(Tool::RenamedNmap) {
            self.rename_nmap();
        }
    }

    /// Copies nmap's data with another User-Agent in its SIP library.
    fn rename_nmap(&self) {
        let data = self.folder.path().join("nmap");
        output_of(Command::new("cp").args(["-rs", NMAP_DATA]).arg(&data));
        let library = fs::read_to_string(data.join("nselib/sip.lua")).unwrap();
        assert!(library.contains("Nmap NSE"));
        fs::remove_file(data.join("nselib/sip.lua")).unwrap();
        fs::write(
            data.join("nselib/sip.lua"),
            library.replace("Nmap NSE", "Yealink SIP-T46S"),
        )
        .unwrap();
    }
}

fn nmap(guest: &Guest, tool: Tool, script: &str, folder: &Path) -> Command {
    let mut nmap = guest.run("nmap", folder);
    if tool == Tool::RenamedNmap {
        nmap.arg("--datadir").arg(folder.join("nmap"));
    }
    let arguments =
        "userdb=users,passdb=passwords,sip-enum-users.minext=995,sip-enum-users.maxext=1020";
    nmap.args([
        "-n",
        "-Pn",
        "-p",
        "5060",
        "--script",
        script,
        "--script-args",
        arguments,
    ]);
    nmap
}

/// Runs a tool to its end. The exit codes of some tools depend on the findings, those of others
/// show failure.
fn run_to_end(command: &mut Command, row: &Row) {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().unwrap();
    let exit_code_shows_findings = matches!(
        row.tool,
        Tool::Sipvicious | Tool::RenamedSipvicious | Tool::TftpClient
    );
    let is_good = status.success()
        || exit_code_shows_findings && status.code().is_some_and(|code| code < 100);
    let output = [stdout, stderr]
        .map(|output| String::from_utf8_lossy(&output).into_owned())
        .concat();
    assert!(
        is_good && !output.contains("Traceback"),
        "{} {}: {status}: {output}",
        row.tool.name(),
        row.line
    );
}

fn is_installed(program: &str) -> bool {
    ["/usr/sbin", "/usr/bin", "/sbin", "/bin"]
        .iter()
        .any(|folder| Path::new(folder).join(program).exists())
}

/// A DNS server that knows `pbx.example.net`, and a TFTP server with the files in `files`.
fn start_dns_and_tftp(network: &Namespaces, place: DemoNamespace, folder: &Path) -> KilledOnDrop {
    let addresses = [
        IpAddr::from(place.ipv4().unwrap()),
        place.ipv6().unwrap().into(),
    ];
    let mut arguments: Vec<String> = addresses
        .iter()
        .map(|address| format!("--listen-address={address}"))
        .collect();
    arguments.extend(
        [
            "--local=/example.net/",
            "--address=/pbx.example.net/10.77.0.11",
            "--enable-tftp",
        ]
        .map(str::to_owned),
    );
    arguments.push(format!("--tftp-root={}", folder.join("files").display()));
    start_dnsmasq(
        network.command_in(place, "dnsmasq"),
        folder,
        &arguments,
        "TFTP root is",
    )
}

/// The sensor's verdicts on a recording.
struct Verdicts {
    found: Vec<Verdict>,
    /// Sources with notes other than attacks.
    noted: BTreeSet<IpAddr>,
    senders: Vec<Option<IpAddr>>,
}

impl Verdicts {
    fn of(recording: &Path) -> Self {
        let (found, noted) = analyse(recording);
        Self {
            found,
            noted,
            senders: senders(recording),
        }
    }

    /// The verdicts on a source with these addresses, in order.
    fn on(&self, addresses: [IpAddr; 2]) -> Vec<&Verdict> {
        self.found
            .iter()
            .filter(|found| addresses.contains(&found.source))
            .collect()
    }

    /// How many of the recording's first `upto` packets came from these addresses.
    fn sent_by(&self, addresses: [IpAddr; 2], upto: u64) -> usize {
        let upto = usize::try_from(upto).unwrap_or(usize::MAX);
        let senders = self.senders.iter().take(upto).flatten();
        senders.filter(|sender| addresses.contains(sender)).count()
    }

    /// A row of a table: the run, the verdicts, and how many packets the source had sent before
    /// each.
    fn line(&self, row: &Row, found: &[&Verdict]) -> String {
        let sent = found
            .first()
            .map_or(0, |found| self.sent_by([found.source; 2], u64::MAX));
        let mut line = format!(
            "| {} | {} | `{}` | {sent} |",
            row.tool.name(),
            row.transport,
            row.line
        );
        for Verdict {
            source,
            rule,
            evidence,
            sanction,
            packet,
        } in found
        {
            let packets = self.sent_by([*source; 2], *packet);
            write!(line, " {rule}, {evidence}, {sanction} at {packets};").unwrap();
        }
        line
    }
}

fn disagreement(row: &Row, found: &[&Verdict]) -> Option<String> {
    let (rule, evidence, most) = match row.expected {
        Expected::Attack {
            first: (rule, evidence),
            strongest: most,
        } => (rule, Some(evidence), vec![most]),
        Expected::Guess { first } => (first, None, vec![Sanction::SoftBlock, Sanction::Block]),
        Expected::Honest => return None,
    };
    let mildest_first = [
        Sanction::Observe,
        Sanction::Shape,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Permanent,
    ];
    let was_due = |due: &Sanction| found.iter().any(|found| found.sanction == due.name());
    let strongest = mildest_first.into_iter().rev().find(was_due);
    let agrees = found.first().is_some_and(|first| {
        first.rule == rule.name()
            && evidence.is_none_or(|evidence| first.evidence == evidence.name())
    }) && strongest.is_some_and(|strongest| most.contains(&strongest));
    let expected = format!("{} ({:?}), at last {most:?}", rule.name(), evidence);
    (!agrees).then(|| {
        format!(
            "{} {}: expected {expected}: {found:?}",
            row.tool.name(),
            row.line
        )
    })
}
