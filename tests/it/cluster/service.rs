//! What a service manager and an administrator expect: reloads, log files, readiness, checks.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};

use super::Cluster;
use crate::support::{DEADLINE, may_make_namespaces, output_of, wait_until};
use crate::wire_cluster::binary;

impl Cluster {
    fn pid(&self, host: usize) -> String {
        self.hosts[host].process.as_ref().unwrap().id().to_string()
    }

    pub(super) fn send_sighup(&self, host: usize) {
        output_of(Command::new("/usr/bin/kill").args(["-HUP", &self.pid(host)]));
    }

    /// Sends SIGHUP and waits until the log has `outcome` once more.
    pub(super) fn reload(&self, host: usize, outcome: &str) {
        let before = self.log(host).matches(outcome).count();
        self.send_sighup(host);
        wait_until(outcome, || before < self.log(host).matches(outcome).count());
    }

    /// The status line of the answer to a request for this name.
    fn status_line_for_host_name(&self, name: &str) -> String {
        let mut stream = TcpStream::connect(self.hosts[0].config.console.listen).unwrap();
        write!(
            stream,
            "GET / HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n\r\n"
        )
        .unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).unwrap();
        String::from_utf8_lossy(&answer)
            .lines()
            .next()
            .unwrap()
            .to_owned()
    }
}

#[test]
fn a_reload_applies_names_and_exemptions_and_names_the_keys_that_need_a_restart() {
    let mut cluster = Cluster::start(1);
    assert!(
        !cluster
            .status_line_for_host_name("console.example.net")
            .contains("200")
    );
    cluster.configure(0, |text| {
        text.replace("[console]", "[console]\nnames = ['console.example.net']")
            .replace(
                "[firewall]",
                "[firewall]\nnever_block = ['198.51.100.0/24']\non_stop = 'open'",
            )
    });
    cluster.reload(0, "reloaded");
    assert_eq!(
        cluster.status_line_for_host_name("console.example.net"),
        "HTTP/1.1 200 OK"
    );
    let is_exempt = || {
        cluster
            .output_text(0, &["explain", "198.51.100.7", "--format", "json"])
            .contains("198.51.100.0/24")
    };
    wait_until("the network is exempt", is_exempt);
    let log = cluster.log(0);
    let restart_lines: Vec<_> = log
        .lines()
        .filter(|line| line.contains("needs a restart"))
        .collect();
    assert!(
        matches!(restart_lines[..], [line] if line.contains("firewall.on_stop")),
        "{restart_lines:?}"
    );

    fs::write(&cluster.hosts[0].configuration, "[console\n").unwrap();
    cluster.reload(0, "the host keeps its configuration");
    assert_eq!(
        cluster.status_line_for_host_name("console.example.net"),
        "HTTP/1.1 200 OK"
    );
    assert!(cluster.sigterm(0).success());
}

#[test]
fn a_reload_shows_a_new_certificate_and_keeps_the_old_one_if_the_key_does_not_fit() {
    let mut cluster = Cluster::make(1);
    let [certificate, key] =
        ["console.pem", "console.key"].map(|name| cluster.folder(0).join(name));
    let renew = || {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        fs::write(&certificate, made.cert.pem()).unwrap();
        fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    };
    renew();
    cluster.configure(0, |text| {
        text.replace(
            "plain = true",
            "certificate = 'console.pem'\nkey = 'console.key'",
        )
    });
    cluster.restart(0);
    // The command line accepts only the certificate that is in the file.
    let is_shown = || cluster.palisade(0, &["cluster", "status"]).status.success();
    wait_until("the host leads", is_shown);
    renew();
    cluster.reload(0, "reloaded");
    assert!(is_shown());

    fs::copy(cluster.folder(0).join("host.key"), &key).unwrap();
    cluster.reload(0, "the console keeps its certificate");
    assert!(is_shown());
    assert!(
        cluster
            .output_text(0, &["check"])
            .contains("the key does not fit the certificate")
    );
}

#[test]
fn a_host_starts_although_it_has_renewed_the_key_of_the_consoles_certificate() {
    let mut cluster = Cluster::make(1);
    let [original, copy] = ["host.pem", "console.pem"].map(|name| cluster.folder(0).join(name));
    fs::copy(&original, &copy).unwrap();
    cluster.configure(0, |text| {
        text.replace(
            "plain = true",
            "certificate = 'console.pem'\nkey = 'host.key'",
        )
    });
    cluster.restart(0);
    wait_until("the key is renewed", || {
        cluster.log(0).contains("certificate renewed")
    });
    assert!(cluster.palisade(0, &["cluster", "status"]).status.success());
    assert!(cluster.sigterm(0).success());
    cluster.restart(0);
    wait_until("the host leads", || {
        cluster.palisade(0, &["cluster", "status"]).status.success()
    });
    assert!(cluster.log(0).contains("give console.key a key of its own"));
    assert!(
        cluster
            .output_text(0, &["check"])
            .contains("the key does not fit the certificate")
    );
}

#[test]
fn a_rotated_log_file_is_continued_under_its_name() {
    let mut cluster = Cluster::make(1);
    let [file, rotated] = ["host.log", "host.log.1"].map(|name| cluster.folder(0).join(name));
    let mut serve = cluster.serve(0);
    serve.arg("--log-file").arg(&file);
    cluster.restart_as(0, serve);
    let log_contains = |text| fs::read_to_string(&file).is_ok_and(|log| log.contains(text));
    wait_until("the host serves", || log_contains("serves"));
    fs::rename(&file, &rotated).unwrap();
    cluster.send_sighup(0);
    wait_until("the new file has the reload", || log_contains("reloaded"));
    assert!(cluster.sigterm(0).success());
    assert!(log_contains("stops") && !log_contains("serves"));
    assert_eq!(cluster.log(0), "", "standard error stays empty");
}

#[test]
fn a_host_stops_in_order_when_its_terminal_closes() {
    let mut cluster = Cluster::make(1);
    let file = cluster.folder(0).join("host.log");
    let serve = "exec env --default-signal=HUP \"$PROGRAM\" serve --config palisade.toml --log-file host.log";
    let mut terminal = Command::new("script");
    terminal
        .args(["--quiet", "--command", serve, "/dev/null"])
        .current_dir(cluster.folder(0));
    terminal
        .env("SHELL", "/bin/sh")
        .env("PROGRAM", binary())
        .stdin(Stdio::piped());
    cluster.restart_as(0, terminal);
    let log_contains = |text| fs::read_to_string(&file).is_ok_and(|log| log.contains(text));
    wait_until("the host serves", || log_contains("serves"));
    let lock = File::open(cluster.data(0).join("LOCK")).unwrap();
    cluster.kill9(0);
    wait_until("the host has ended", || lock.try_lock().is_ok());
    assert!(log_contains("stops") && !log_contains("reloaded"));
}

#[test]
fn only_the_journal_gets_priorities() {
    let cluster = Cluster::make(1);
    let log = cluster.folder(0).join("journal");
    let first_line = |is_journal: bool| {
        let stream = File::create(&log).unwrap();
        let metadata = stream.metadata().unwrap();
        let stream_id = format!(
            "{}:{}",
            metadata.dev(),
            if is_journal { metadata.ino() } else { 0 }
        );
        let mut serve = cluster.serve(0);
        assert!(
            !serve
                .args(["--log", "=="])
                .env("JOURNAL_STREAM", stream_id)
                .stderr(stream)
                .status()
                .unwrap()
                .success()
        );
        fs::read_to_string(&log).unwrap()
    };
    assert!(first_line(true).starts_with("<3>palisade: --log"));
    assert!(first_line(false).starts_with("palisade: --log"));
}

#[test]
fn a_late_address_is_awaited_and_a_missing_optional_one_is_named() {
    if !may_make_namespaces(
        "cluster::service::a_late_address_is_awaited_and_a_missing_optional_one_is_named",
    ) {
        return;
    }
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| {
        text.replace("[cluster]", "[cluster]\nlisten = '192.0.2.1:7100'")
            .replace(
                "[sensor]",
                "[sensor]\nhep = '192.0.2.2:9060'\nhep_key = 'twelve-letters'",
            )
    });
    let socket = cluster.folder(0).join("notify");
    let supervisor = UnixDatagram::bind(&socket).unwrap();
    supervisor.set_read_timeout(Some(DEADLINE)).unwrap();
    let next = || notification(&supervisor);
    let mut serve = Command::new("unshare");
    serve
        .args([
            "--net",
            "sh",
            "-c",
            "ip link set lo up && exec \"$0\" \"$@\"",
        ])
        .arg(binary());
    serve
        .args(cluster.serve(0).get_args())
        .env("NOTIFY_SOCKET", &socket);
    cluster.restart_as(0, serve);
    assert_eq!(
        [next(), next()],
        [
            "STATUS=reading the log",
            "STATUS=waiting for the address 192.0.2.1 (cluster.listen)"
        ]
    );
    // SIGHUP must not end a host that is still starting.
    cluster.send_sighup(0);
    let add = ["ip", "address", "add", "192.0.2.1/32", "dev", "lo"];
    output_of(
        Command::new("nsenter")
            .args(["--net", "--target", &cluster.pid(0)])
            .args(add),
    );
    assert!(next().starts_with("READY=1\n"));
    let reason = "HEP mirroring is off until this host has the address 192.0.2.2";
    wait_until("the host names what is off", || {
        cluster.log(0).contains(reason)
    });
    assert!(cluster.sigterm(0).success());
    assert!(next().starts_with("STOPPING=1\n"));
}

#[test]
fn a_start_that_folds_the_log_asks_systemd_for_more_time() {
    const ALIVE: &str = "WATCHDOG=1";
    let mut cluster = Cluster::make(1);
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert!(cluster.palisade(0, &["deny", "192.0.2.7"]).status.success());
    assert!(cluster.sigterm(0).success());
    std::fs::remove_dir_all(cluster.data(0).join("projections.sled")).unwrap();
    let socket = cluster.folder(0).join("notify");
    let supervisor = UnixDatagram::bind(&socket).unwrap();
    supervisor.set_read_timeout(Some(DEADLINE)).unwrap();
    let mut serve = cluster.serve(0);
    serve
        .env("NOTIFY_SOCKET", &socket)
        .env("WATCHDOG_USEC", "400000");
    cluster.restart_as(0, serve);
    let next_news = || {
        std::iter::repeat_with(|| notification(&supervisor))
            .find(|message| message != ALIVE)
            .unwrap()
    };
    let [_, second] = [(); 2].map(|()| next_news());
    assert!(
        second.starts_with("EXTEND_TIMEOUT_USEC=1800000000\nSTATUS=reading the log: entry "),
        "{second}"
    );
    while !next_news().starts_with("READY=1") {}
    // Only the first notifications can be those of the start; the others need iterations of the
    // node.
    assert_eq!([(); 4].map(|()| notification(&supervisor)), [ALIVE; 4]);
}

fn notification(supervisor: &UnixDatagram) -> String {
    let mut message = [0; 256];
    let length = supervisor.recv(&mut message).unwrap();
    String::from_utf8_lossy(&message[..length]).into_owned()
}

#[test]
fn a_check_names_each_wrong_key_and_starts_nothing() {
    let mut cluster = Cluster::make(1);
    let checked = cluster.palisade(0, &["check"]);
    assert!(checked.status.success(), "{checked:?}");
    assert!(
        cluster
            .output_text(0, &["check"])
            .contains("off      syslog     the audit log is not sent")
    );
    let doctor = cluster.output_text(0, &["doctor"]);
    assert!(
        doctor.contains("made at the first start") && !doctor.contains("bad      disk"),
        "{doctor}"
    );

    cluster.configure(0, |text| {
        let text = text
            .replace("[cluster]", "[cluster]\nlisten = '192.0.2.1:7100'")
            .replace("devices = []", "devices = ['eth99']");
        text.replace("\"host.key\"", "'ca.key'")
            + "[geo]\ndatabase = 'ca.pem'\n[syslog]\nserver = 'localhost'\nca = 'none.pem'\n"
    });
    let printed = cluster.output_text(0, &["check"]);
    for expected in [
        "cluster.certificate and cluster.key: the key does not fit",
        "cluster.listen: 192.0.2.1 is not an address of this machine",
        "sensor.devices: 'eth99' is not a device of this machine",
        "bad      countries  geo.database",
        "bad      syslog     syslog.ca",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert_eq!(cluster.palisade(0, &["check"]).status.code(), Some(1));
    assert!(!cluster.data(0).exists());
}

#[test]
fn a_feature_without_its_address_is_off_and_says_why() {
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| text + "[geo]\nurl = ''\n");
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert!(
        cluster
            .output_text(0, &["geo", "update"])
            .contains("are off: geo.url is empty")
    );
    let doctor = cluster.output_text(0, &["doctor"]);
    for feature in ["geo-update", "webhook", "mail", "licence"] {
        assert!(doctor.contains(&format!("off      {feature}")), "{doctor}");
    }
}
