//! The templates from Debian's packages, tried with phones and ssh. Their archives are downloaded
//! once, and kept in `target/tools/templates` or in the folder that `PALISADE_TEMPLATES` names.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use engine_protocol::session::SessionRequest;
use engine_protocol::{Contents, EngineRequest, GuestSetup, Password, RunConfig, SipAccount};
use engines::Client;
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{
    Host, POOL, PROGRAM, Scratch, WORKSPACE, block_on, epoch_token, output_of, point, require_root,
    server, wait_until,
};
use crate::sip_reports::next_report;

/// The address of server 2.
const SERVER: &str = "10.9.0.2";

fn accounts_of(template: &str) -> Vec<SipAccount> {
    let account = |number: &str| SipAccount {
        number: number.to_owned(),
        password: Password(format!("secret-{number}")),
    };
    if template == "debian" {
        Vec::new()
    } else {
        SipAccount::NUMBERS.map(account).into()
    }
}

fn make_volume(number: u8, contents: Contents, setup: GuestSetup) -> EngineRequest {
    EngineRequest::MakeVolume {
        epoch_token: epoch_token(number),
        pool: POOL.to_owned(),
        contents,
        password: None,
        setup,
    }
}

fn make_server(number: u8, template: &str, ssh_keys: Vec<String>) -> EngineRequest {
    let setup = GuestSetup {
        accounts: accounts_of(template),
        ssh_keys,
        ..GuestSetup::default()
    };
    make_volume(number, Contents::Template(template.to_owned()), setup)
}

/// Copies the template's archives from one folder to another, and returns whether there was one.
fn copy_archives(template: &str, from: &Path, to: &Path) -> bool {
    let names = fs::read_dir(from)
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().file_name());
    let names: Vec<_> = names
        .filter(|name| name.to_string_lossy().starts_with(template))
        .collect();
    fs::create_dir_all(to).unwrap();
    for name in &names {
        if fs::hard_link(from.join(name), to.join(name)).is_err() {
            fs::copy(from.join(name), to.join(name)).unwrap();
        }
    }
    !names.is_empty()
}

/// Has a service build the archive. Unlike a [`Host`], that service reaches Debian's mirror.
fn download(template: &str, archives: &Path) {
    let scratch = Scratch::new();
    let client = Client::for_data_folder(&scratch.0.join("data"));
    let mut command = Command::new("unshare");
    command.args([
        "--mount",
        "setpriv",
        "--pdeathsig",
        "KILL",
        PROGRAM,
        "engines",
        "--user",
        "0",
    ]);
    let mut service = command
        .arg("--directory")
        .arg(client.directory())
        .spawn()
        .unwrap();
    wait_until("the service answers", || {
        block_on(client.execute(EngineRequest::Observe)).is_ok()
    });
    let name = POOL.to_owned();
    let site = PoolSite::Loop(1 << 30);
    let made = block_on(client.execute(EngineRequest::MakePool {
        name,
        kind: StoreKind::Btrfs,
        site,
    }))
    .and_then(|_| block_on(client.execute(make_server(2, template, Vec::new()))));
    service.kill().unwrap();
    service.wait().unwrap();
    made.unwrap();
    assert!(copy_archives(
        template,
        &client.directory().join("cache"),
        archives
    ));
}

/// A host with server 2 from the template, which is not started yet. Root has the key `key`.
fn host_with(template: &str) -> Host {
    let default_folder = format!("{WORKSPACE}/target/tools/templates");
    let archives = PathBuf::from(std::env::var("PALISADE_TEMPLATES").unwrap_or(default_folder));
    let host = Host::new(StoreKind::Btrfs);
    let cache = host.client.directory().join("cache");
    if !copy_archives(template, &archives, &cache) {
        download(template, &archives);
        copy_archives(template, &archives, &cache);
    }
    let key = host.scratch.0.join("key");
    output_of(
        Command::new("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(&key),
    );
    let public = fs::read_to_string(key.with_extension("pub")).unwrap();
    host.ok(make_server(2, template, vec![public.trim().to_owned()]));
    host
}

fn definition(host: &Host, number: u8) -> RunConfig {
    RunConfig {
        memory_bytes: 256 << 20,
        ..host.definition(number)
    }
}

/// Starts a server, and waits until systemd has started all its services without a failure.
#[track_caller]
fn boot(host: &Host, number: u8) {
    host.ok(EngineRequest::Start(
        epoch_token(number),
        definition(host, number),
    ));
    let state = || host.shell(number, "systemctl is-system-running 2>/dev/null; true");
    wait_until("the server has booted", || {
        matches!(state().trim(), "running" | "degraded")
    });
    assert_eq!(
        state(),
        "running\n",
        "{}",
        host.shell(number, "systemctl --failed; journalctl -p warning")
    );
}

/// The sorted TCP ports on which a server listens on its network.
fn open_ports(host: &Host, number: u8) -> String {
    let script =
        r"ss -Hltn | awk '$4 !~ /^127/ { sub(/.*:/, X, $4); print $4 }' | sort -nu | xargs";
    host.shell(number, script).trim().to_owned()
}

/// Runs `phone.py` with the words of this line.
#[track_caller]
fn run_phone(host: &Host, server: &str, line: &str) -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/conformance/phone.py");
    output_of(
        host.command("python3")
            .env("PYTHONPATH", Path::new(WORKSPACE).join("tests"))
            .args(["-B", script, server])
            .args(line.split(' ')),
    )
    .trim()
    .to_owned()
}

#[track_caller]
fn assert_root_signs_in_with_a_key_only(host: &Host) {
    let mut ssh = host.command("ssh");
    ssh.args([
        "-F",
        "none",
        "-o",
        "BatchMode=yes",
        "-o",
        "StrictHostKeyChecking=no",
    ]);
    ssh.args(["-o", "UserKnownHostsFile=/dev/null", "-i"])
        .arg(host.scratch.0.join("key"));
    let settings =
        output_of(ssh.args(["-l", "root", SERVER, "sshd -T | grep -i ^permitrootlogin"]));
    assert!(settings.ends_with("-password\n"), "{settings}");
}

/// Tries what both telephone systems offer, and returns the host with its running server 2.
fn try_telephone_system(template: &str) -> Host {
    let host = host_with(template);
    let reports = host.open_session(SessionRequest::SipReports).unwrap();
    boot(&host, 2);
    assert_eq!(open_ports(&host, 2), "22 5060 5061");
    assert_eq!(
        host.shell(2, "ps -eLo cls= | grep -c 'FF\\|RR'; true"),
        "0\n",
        "real-time scheduling"
    );
    let later_unit = "printf '%s\\n' [Service] Type=oneshot ExecStart=nice CPUSchedulingPolicy=rr CPUSchedulingPriority=89 \
                      IOSchedulingClass=realtime LimitRTPRIO=infinity Nice=-5 >/etc/systemd/system/media.service";
    host.shell(2, &format!("{later_unit} && systemctl start media"));
    for transport in ["udp", "tcp", "tls"] {
        let dial = |line: &str| run_phone(&host, SERVER, &format!("{transport} {line}"));
        assert_eq!(dial("register 100 secret-100"), "200", "{transport}");
        assert_eq!(dial("register 100 secret-101"), "401", "{transport}");
        assert_eq!(
            dial("call 100 secret-100 600"),
            "200 voice 200",
            "{transport}"
        );
    }
    let is_over_tls = |start: &str| {
        let (server_id, datagram) = next_report(&reports);
        let text = String::from_utf8_lossy(&datagram);
        assert!(
            server_id == server(2) && !text.contains("Via: SIP/2.0/UDP 10.9.0.254"),
            "{text}"
        );
        text.starts_with("HEP3") && text.contains(start) && text.contains("SIP/2.0/TLS")
    };
    for start in ["REGISTER sip:", "SIP/2.0 401", "SIP/2.0 200"] {
        while !is_over_tls(start) {}
    }
    drop(reports);

    assert_eq!(
        run_phone(&host, SERVER, "tls pair 100 secret-100 101 secret-101"),
        "200 voice 200, voice"
    );
    assert!(
        ["401", "407"].contains(&run_phone(&host, SERVER, "udp call 555 no-account 600").as_str())
    );
    assert_eq!(
        run_phone(&host, SERVER, "udp call 100 secret-100 555@10.9.0.254"),
        "404",
        "no relay"
    );

    let add =
        |line| format!("echo '{line}' >> /etc/{template}/accounts; systemctl reload {template}");
    host.shell(2, &add("102 third.secret"));
    wait_until("the new account works", || {
        run_phone(&host, SERVER, "udp register 102 third.secret") == "200"
    });
    let refusal = host.shell(
        2,
        &format!("{} 2>&1 || echo refused", add("103 semi;colon")),
    );
    assert!(refusal.ends_with("refused\n"), "{refusal}");
    host
}

/// Gives the running server 2 new addresses, and then starts a clone beside it.
fn assert_new_addresses_and_clones_work(host: &Host, template: &str) {
    let mut moved = definition(host, 2);
    let nic = moved.nic.as_mut().unwrap();
    nic.address = "10.9.0.22/24".parse().unwrap();
    let address = "fd09::22/64".parse().unwrap();
    let gateway = "fd09::1".parse().unwrap();
    moved.more_addresses.push(engine_protocol::NicConfig {
        address,
        gateway,
        ..nic.clone()
    });
    host.ok(EngineRequest::Reconfigure(epoch_token(2), moved));
    let is_ready =
        "ss -Hltn | grep -q '\\(fd09::22\\|::\\)]:5061' && systemctl list-jobs | grep -q '^No'";
    wait_until("it listens again", || {
        host.shell(2, &format!("{is_ready} && echo yes; true")) == "yes\n"
    });
    for (server, transport) in [
        ("10.9.0.22", "udp"),
        ("10.9.0.22", "tls"),
        ("fd09::22", "tls"),
    ] {
        let call = format!("{transport} call 100 secret-100 600");
        assert_eq!(
            run_phone(host, server, &call),
            "200 voice 200",
            "{server} {transport}"
        );
    }

    let key = |number| host.shell(number, &format!("cat /etc/{template}/tls/key.pem"));
    let first_key = key(2);
    host.shell(2, &format!("systemctl restart {template}"));
    assert_eq!(key(2), first_key, "a restart keeps the key");
    host.ok(EngineRequest::Snapshot(epoch_token(2), point(1)));
    let original = Contents::Point {
        of: server(2),
        point: point(1),
    };
    host.ok(make_volume(
        3,
        original,
        GuestSetup {
            is_clone: true,
            ..GuestSetup::default()
        },
    ));
    boot(host, 3);
    assert_eq!(
        run_phone(host, "10.9.0.3", "tls call 102 third.secret 600"),
        "200 voice 200"
    );
    assert_ne!(key(3), first_key, "a clone has its own key");
}

#[test]
#[ignore = "downloads and boots Debian"]
fn asterisk_is_a_telephone_system_with_voicemail() {
    require_root!();
    let host = try_telephone_system("asterisk");
    // No name server answers here, and Asterisk's start must not wait for one.
    host.shell(
        2,
        "getent ahostsv6 pbx2 && grep '^hosts:.*myhostname.*dns' /etc/nsswitch.conf",
    );
    let inbox = "/var/spool/asterisk/voicemail/default/102/INBOX";
    let has_message = || {
        host.shell(2, &format!("find {inbox} -size +8k; true"))
            .contains("msg0000.wav")
    };
    assert_eq!(
        run_phone(&host, SERVER, "udp record 100 secret-100 *102"),
        "200 other audio 200"
    );
    wait_until("the message is stored", has_message);
    assert_eq!(
        run_phone(&host, SERVER, "udp record 102 third.secret *97"),
        "200 other audio 200"
    );
    host.shell(
        2,
        "sed -i /^103/d /etc/asterisk/accounts; echo '104 no-phone' >> /etc/asterisk/accounts",
    );
    host.shell(2, "systemctl restart asterisk");
    assert_eq!(
        run_phone(&host, SERVER, "udp record 100 secret-100 104"),
        "200 other audio 200",
        "unanswered"
    );
    assert_root_signs_in_with_a_key_only(&host);
    assert_new_addresses_and_clones_work(&host, "asterisk");
}

#[test]
#[ignore = "downloads and boots Debian"]
fn kamailio_is_a_telephone_system() {
    require_root!();
    let host = try_telephone_system("kamailio");
    assert_root_signs_in_with_a_key_only(&host);
    assert_new_addresses_and_clones_work(&host, "kamailio");
}

#[test]
#[ignore = "downloads and boots Debian"]
fn debian_has_the_basics_and_runs_sshd_only_with_a_key() {
    require_root!();
    let host = host_with("debian");
    boot(&host, 2);
    assert_root_signs_in_with_a_key_only(&host);
    host.ok(make_server(3, "debian", Vec::new()));
    boot(&host, 3);
    assert_eq!([open_ports(&host, 2), open_ports(&host, 3)], ["22", ""]);
    let basics = "getent services sip >/dev/null && test -x /usr/bin/editor && systemctl is-active cron \
                  && TZ=Asia/Tokyo date +%Z";
    assert_eq!(host.shell(3, basics), "active\nJST\n");
    let cache = host.client.directory().join("cache");
    let names = output_of(
        Command::new("sh")
            .args(["-c", "tar -tf debian-*.tar"])
            .current_dir(cache),
    );
    for private in ["./etc/resolv.conf", "./etc/hostname", "./etc/ssh/ssh_host_"] {
        assert!(!names.contains(private), "{private}");
    }
}

#[test]
fn a_setup_that_does_not_suit_its_template_is_refused_before_any_download() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    for (template, accounts, expected) in [
        (
            "asterisk",
            Vec::new(),
            "'asterisk' needs 1 to 1000 accounts",
        ),
        (
            "debian",
            accounts_of("asterisk"),
            "'debian' is no telephone system",
        ),
    ] {
        let setup = GuestSetup {
            accounts,
            ..GuestSetup::default()
        };
        host.refuses(
            make_volume(2, Contents::Template(template.to_owned()), setup),
            ProblemCode::Invalid,
            expected,
        );
    }
}
