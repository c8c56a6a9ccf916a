use std::path::Path;

use super::*;

const GOOD: &str = r#"[host]
id = 2
data = "data"

[cluster]
id = "000102030405060708090a0b0c0d0e0f"
ca = "ca.pem"
certificate = "host.pem"
key = "host.key"
hosts = [
  { id = 1, name = "proc1", address = "10.0.0.1:7100" },
  { id = 2, name = "proc2", address = "10.0.0.2:7100", own_addresses = ["192.0.2.2"] },
]

[console]
listen = "127.0.0.1:8443"
plain = true

[sensor]
devices = ["eth0"]
[firewall]
never_block = ["192.0.2.77/24", "Trunk.example.net"]
"#;

fn refusal(text: &str) -> String {
    parse(Path::new("/etc/palisade/palisade.toml"), text)
        .unwrap_err()
        .to_string()
}

#[test]
fn a_good_file_is_understood() {
    let config = parse(Path::new("/etc/palisade/palisade.toml"), GOOD).unwrap();
    assert_eq!(config.name, "proc2");
    assert_eq!(config.data, Path::new("/etc/palisade/data"));
    assert_eq!(config.cluster.listen, "10.0.0.2:7100".parse().unwrap());
    assert_eq!(
        config.sensor,
        SensorConfig::Devices(vec!["eth0".to_owned()])
    );
    assert_eq!(config.console.security, ConsoleSecurity::PlainOnLoopback);
    assert_eq!(config.firewall.table, "palisade");
    assert_eq!(config.firewall.fast_path, UseFastPath::Auto);
    assert_eq!(
        config.firewall.never_block,
        BTreeSet::from(["192.0.2.0/24".parse().unwrap()])
    );
    assert_eq!(
        config.firewall.never_block_names,
        BTreeSet::from(["trunk.example.net".to_owned()])
    );
    let addresses: Vec<IpAddr> = config.cluster.hosts[&HostId::new(2)].addresses().collect();
    assert_eq!(
        addresses,
        [IpAddr::from([192, 0, 2, 2]), IpAddr::from([10, 0, 0, 2])]
    );
}

#[test]
fn what_a_host_protects_is_systems_and_networks() {
    let parsed = |protects: &str| {
        let text = GOOD.replace("[sensor]\n", &format!("[sensor]\n{protects}\n"));
        parse(Path::new("palisade.toml"), &text).map(|config| config.selftest)
    };
    let named = r#"protects = ["203.0.113.10", "[2001:db8::1]:5062", "203.0.113.0/24"]"#;
    let config = parsed(named).unwrap();
    let systems = [("203.0.113.10", None), ("2001:db8::1", Some(5062))];
    assert_eq!(
        config.systems,
        systems
            .map(|(address, port)| (address.parse().unwrap(), port))
            .into()
    );
    assert_eq!(config.networks, ["203.0.113.0/24".parse().unwrap()].into());
    assert!(config.is_daily && !parsed("selftest = false").unwrap().is_daily);
    let refused = parsed(r#"protects = ["pbx"]"#).unwrap_err().to_string();
    assert!(
        refused.contains("sensor.protects: \"pbx\" is not an address or network; write"),
        "{refused}"
    );
}

#[test]
fn a_syslog_server_is_a_name_or_an_address_with_a_usual_port() {
    let file = |server: &str, extra_lines: &str| {
        format!("{GOOD}[syslog]\nserver = {server:?}\nca = \"ca.pem\"\n{extra_lines}")
    };
    for (text, server, port) in [
        ("logs.example.net", "logs.example.net", 6514),
        ("192.0.2.1:10514", "192.0.2.1", 10514),
        ("2001:db8::1", "2001:db8::1", 6514),
        ("[2001:db8::1]:7", "2001:db8::1", 7),
    ] {
        let syslog = parse(Path::new("palisade.toml"), &file(text, ""))
            .unwrap()
            .syslog
            .unwrap();
        assert_eq!((&*syslog.server.to_str(), syslog.port), (server, port));
    }
    for (server, extra_lines, expected) in [
        (
            "tls://logs:6514",
            "",
            "syslog.server: \"tls://logs:6514\" is not a server; write",
        ),
        ("logs:0", "", "is not a server"),
        (
            "logs",
            "format = \"xml\"",
            "syslog.format: \"xml\" is not a format; use",
        ),
        ("logs", "key = \"a.key\"", "both certificate and key"),
    ] {
        assert!(
            refusal(&file(server, extra_lines)).contains(expected),
            "{expected}"
        );
    }
}

#[test]
fn errors_name_the_key_the_line_and_what_to_do() {
    let cases = [
        (
            ("id = 2\n", "id = 3\n"),
            "line 2: host.id: 3 is not among cluster.hosts; add it there or correct it",
        ),
        (
            ("0f\"", "0\""),
            "line 6: cluster.id: is not 32 hexadecimal digits",
        ),
        (
            ("127.0.0.1:8443", "0.0.0.0:8443"),
            "line 16: console.listen: only a loopback address may go without TLS",
        ),
        (
            ("eth0", "eth 0"),
            "line 20: sensor.devices: \"eth 0\" is no device name",
        ),
        (("id = 1,", "id = 0,"), "line 11: cluster.hosts.id: is 0"),
        (
            ("proc1", "Proc 1"),
            "line 11: cluster.hosts.name: \"Proc 1\" is taken or is not",
        ),
        (
            ("plain = true", "plane = true"),
            "line 17: console.plane: unknown field `plane`",
        ),
        (
            ("10.0.0.2:7100", "10.0.0.2"),
            "line 12: cluster.hosts.address: invalid socket address syntax",
        ),
        (
            ("127.0.0.1:8443", "localhost"),
            "line 16: console.listen: invalid socket address syntax",
        ),
        (("id = 2\n", ""), "host: missing field `id`"),
        (
            ("name = \"proc1\", ", ""),
            "line 11: cluster.hosts: missing field `name`",
        ),
        (
            ("[firewall]", "[firewall]\nfast_path = \"on\""),
            "line 22: firewall.fast_path: \"on\" is neither \"auto\" nor \"off\"",
        ),
        (
            (
                "[firewall]",
                "[outside]\nwebhook_key = \"short\"\n[firewall]",
            ),
            "line 22: outside.webhook_key: is not 12 to 64 letters, digits and signs",
        ),
        (
            (
                "[firewall]",
                "[outside]\nfeed_keys = { apiban = \"0a1b2c3d\" }\n[firewall]",
            ),
            "line 22: outside.feed_keys: needs a server's name in quotes and a key of letters, digits and -._~, such as { \"apiban.org\" = \"0a1b2c3d\" }",
        ),
        (
            ("id = 1, name", "id = 2, name"),
            "line 12: cluster.hosts.id: 2 is given twice",
        ),
    ];
    for ((good, bad), expected) in cases {
        let text = refusal(&GOOD.replacen(good, bad, 1));
        assert!(text.contains(expected), "{bad}: {text}");
    }
}

#[test]
fn reports_are_taken_where_not_anybody_can_send_them() {
    let config_with =
        |lines: &str| GOOD.replacen("[\"eth0\"]\n", &format!("[\"eth0\"]\n{lines}\n"), 1);
    let hep = |lines: &str| {
        parse(Path::new("palisade.toml"), &config_with(lines))
            .unwrap()
            .hep
    };
    assert_eq!(hep(""), None);
    let local = hep("hep = \"127.0.0.1:9060\"").unwrap();
    assert_eq!(
        (local.listen, local.key),
        ("127.0.0.1:9060".parse().unwrap(), None)
    );
    let keyed = hep("hep = \"10.0.0.2:9060\"\nhep_key = \"a-long-secret\"").unwrap();
    assert_eq!(keyed.key.as_ref().unwrap().as_bytes(), b"a-long-secret");
    assert!(!format!("{keyed:?}").contains("secret"), "{keyed:?}");
    for (lines, expected) in [
        (
            "hep = \"10.0.0.2:9060\"",
            "line 21: sensor.hep: is no loopback address",
        ),
        (
            "hep = \"[::]:9060\"",
            "line 21: sensor.hep: is no loopback address",
        ),
        ("hep = \"127.0.0.1:0\"", "line 21: sensor.hep: has port 0"),
        ("hep = \"localhost:9060\"", "line 21: "),
        (
            "hep_key = \"a-long-secret\"",
            "line 21: sensor.hep_key: does nothing without sensor.hep",
        ),
        (
            "hep = \"[::1]:9\"\nhep_key = \"short\"",
            "line 22: sensor.hep_key: is not 12 to 64 letters",
        ),
        (
            "hep = \"[::1]:9\"\nhep_key = \"with a blank in it\"",
            "line 22: sensor.hep_key: is not 12",
        ),
    ] {
        let text = refusal(&config_with(lines));
        assert!(
            text.contains(expected) && !text.contains("blank"),
            "{lines}: {text}"
        );
    }
}

#[test]
fn leases_have_defaults_and_bounds() {
    let config_with = |lines: &str| format!("{GOOD}[vps]\n{lines}\n");
    let leases = |lines: &str| {
        let config = parse(Path::new("palisade.toml"), &config_with(lines)).unwrap();
        (config.lease_seconds, config.long_lease_seconds)
    };
    assert_eq!(leases(""), (15, 3_600));
    assert_eq!(leases("lease_seconds = 0\nlong_lease_seconds = 0"), (0, 0));
    assert_eq!(
        leases("lease_seconds = 10\nlong_lease_seconds = 86400"),
        (10, 86_400)
    );
    assert!(refusal(&config_with("lease_seconds = 9")).contains("vps.lease_seconds: 9"));
    let refused = refusal(&config_with("long_lease_seconds = 86401"));
    assert!(
        refused.contains("vps.long_lease_seconds: 86401 is more than a day"),
        "{refused}"
    );
}

#[test]
fn text_that_is_not_toml_is_refused_with_its_line() {
    assert!(refusal("[host\n").contains("line 1"));
}

#[test]
fn the_surroundings_are_understood_and_what_cannot_be_meant_is_refused() {
    let config_with =
        |lines: &str| GOOD.replacen("[\"eth0\"]\n", &format!("[\"eth0\"]\n{lines}\n"), 1);
    let hints = |lines: &str| {
        parse(Path::new("palisade.toml"), &config_with(lines))
            .unwrap()
            .network_hints
    };
    assert_eq!(hints(""), NetworkHints::default());
    let full = hints(
        "decoys = [\"198.51.100.128/25\"]\ncanary_users = [\"9999\"]\ntls_ports = [5061, \"5071-5079\"]",
    );
    assert_eq!(
        full.decoys,
        BTreeSet::from(["198.51.100.128/25".parse().unwrap()])
    );
    assert_eq!(full.canary_users, ["9999"]);
    let range = |first, last| PortRange { first, last };
    assert_eq!(
        full.tls_ports,
        Some(vec![range(5061, 5061), range(5071, 5079)])
    );
    for (lines, expected) in [
        (
            "decoys = [\"0.0.0.0/0\"]",
            "line 21: sensor.decoys: 0.0.0.0/0 is wider than a /8",
        ),
        (
            "canary_users = [\"\"]",
            "line 21: sensor.canary_users: is not 1 to 256 bytes long",
        ),
        (
            "tcp_ports = [\"5089-5060\"]",
            "line 21: sensor.tcp_ports: is no port; write 5060",
        ),
        ("tcp_ports = [0]", "line 21: sensor.tcp_ports: is no port"),
    ] {
        let text = refusal(&config_with(lines));
        assert!(text.contains(expected), "{lines}: {text}");
    }
}
