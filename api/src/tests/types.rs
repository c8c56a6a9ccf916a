//! The package `api-types`, where it does more than derive.

use api_types::cluster::FirewallMode;
use api_types::csv::push_text;
use api_types::protection::Listed;
use serde::Deserialize;

#[test]
fn a_word_of_a_newer_version_is_kept() {
    let read: Vec<FirewallMode> = serde_json::from_str(r#"["failing","standby"]"#).unwrap();
    assert_eq!(
        read,
        [
            FirewallMode::Failing,
            FirewallMode::Other("standby".to_owned())
        ]
    );
    assert_eq!(
        serde_json::to_string(&read).unwrap(),
        r#"["failing","standby"]"#
    );
    assert_eq!(format!("{:9}|", FirewallMode::Failing), "failing  |");
    assert_eq!(
        FirewallMode::WORDS,
        ["enforcing", "watch-only", "failing", "unknown"]
    );
}

#[test]
fn no_text_is_a_formula_or_ends_its_cell() {
    for (text, cell) in [
        ("sipsak 0.9", "\"sipsak 0.9\""),
        ("=cmd|'/c calc'!A1", "\"'=cmd|'/c calc'!A1\""),
        (" +48123", "\"' +48123\""),
        ("a\",\"=1", "\"a\"\",\"\"=1\""),
        ("", "\"\""),
    ] {
        let mut written = String::new();
        push_text(text, &mut written);
        assert_eq!(written, cell);
    }
}

#[test]
fn the_size_of_any_network_is_read_back() {
    for exponent in 0..128 {
        let listed = Listed {
            addresses: 1 << exponent,
            ..Listed::default()
        };
        let sent: serde_json::Value = serde_json::to_string(&listed).unwrap().parse().unwrap();
        assert_eq!(Listed::deserialize(&sent).unwrap(), listed);
    }
}
