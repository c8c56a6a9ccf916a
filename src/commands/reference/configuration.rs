//! `configuration.md`, from the doc comments of the file's sections and keys.

use std::path::Path;

use config::Config;
use sensors::Policy;

use super::doc_comments::{Member, members};
use super::{check_page, table_head};

const SOURCE: &str = "src/config/file.rs";
/// Every section, with only the keys that it requires.
const MINIMAL: &str = r#"
[host]
id = 1
data = "data"
[cluster]
id = "000102030405060708090a0b0c0d0e0f"
ca = "ca.pem"
certificate = "host.pem"
key = "host.key"
hosts = [{ id = 1, name = "host1", address = "10.0.0.1:7100" }]
[console]
listen = "10.0.0.1:8443"
[sensor]
[firewall]
[geo]
[license]
[vps]
[alerts]
[outside]
[log]
[syslog]
server = "logs.example.net"
ca = "logs-ca.pem"
"#;

#[test]
fn the_page_has_every_key() {
    let mut generated = String::new();
    for section in members(SOURCE, "struct File") {
        generated.push_str(&format!("\n## {}\n\n{}\n", section.name, section.comment));
        generated.push_str(&table_head(&["key", "default", "meaning"]));
        write_rows(&section, &section.name, &mut generated);
    }
    check_page("configuration.md", &generated);
}

#[test]
fn setting_a_key_to_its_stated_default_changes_nothing() {
    let minimal = effective(MINIMAL);
    for section in members(SOURCE, "struct File") {
        for key in keys_in(&section) {
            let (_, Some(default)) = meaning_and_default(&key) else {
                continue;
            };
            let text = minimal_with(&section.name, &format!("{} = {default}", key.name));
            assert_eq!(
                effective(&text),
                minimal,
                "{SOURCE} has a wrong default for {}",
                key.name
            );
        }
    }
    assert_ne!(
        effective(&minimal_with("vps", "lease_seconds = 777")),
        minimal
    );
}

/// The configuration of a host that sets no optional key.
pub(super) fn minimal() -> Config {
    effective(MINIMAL)
}

fn write_rows(table: &Member, path: &str, text: &mut String) {
    for key in keys_in(table) {
        let path = format!("{path}.{}", key.name);
        let (meaning, default) = meaning_and_default(&key);
        let default = default
            .map(|value| format!("`{value}`"))
            .unwrap_or_default();
        text.push_str(&format!("| `{path}` | {default} | {meaning} |\n"));
        write_rows(&key, &path, text);
    }
}

/// The keys of a field whose type is a section or a list of sections; none for any other field.
fn keys_in(field: &Member) -> Vec<Member> {
    let mut types = field
        .declaration
        .split(|character: char| !character.is_alphanumeric());
    let section = types.find(|name| name.ends_with("Section"));
    section
        .map(|name| members(SOURCE, &format!("struct {name}")))
        .unwrap_or_default()
}

fn meaning_and_default(key: &Member) -> (&str, Option<&str>) {
    match key.comment.split_once(" Default: `") {
        Some((meaning, default)) => (meaning, Some(default.trim_end_matches("`."))),
        None => (key.comment.as_str(), None),
    }
}

fn minimal_with(section: &str, line: &str) -> String {
    let heading = format!("[{section}]\n");
    assert!(MINIMAL.contains(&heading), "MINIMAL lacks {heading}");
    MINIMAL.replace(&heading, &format!("{heading}{line}\n"))
}

/// Parses a configuration, and fills in the ports that it leaves to the sensor.
fn effective(text: &str) -> Config {
    let mut config = config::parse(Path::new("palisade.toml"), text).unwrap();
    let policy = Policy::default();
    config
        .network_hints
        .tcp_ports
        .get_or_insert(policy.sip_tcp_ports);
    config
        .network_hints
        .websocket_ports
        .get_or_insert(policy.websocket_ports);
    config
        .network_hints
        .tls_ports
        .get_or_insert(policy.tls_ports);
    config
}
