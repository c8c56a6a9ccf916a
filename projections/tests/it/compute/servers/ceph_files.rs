//! What is taken from Ceph's configuration file and keyring.

use engine_protocol::read_ceph_files;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

const CONFIG: &str = "[global]\n\tfsid = 1\n\tmon_host = [v2:192.0.2.1:3300/0] 192.0.2.2\n";

fn key(letter: &str) -> String {
    letter.repeat(38) + "=="
}

fn keyring(user: &str, letter: &str) -> String {
    format!(
        "[{user}]\n\tkey = {}\n\tcaps mon = \"profile rbd\"\n",
        key(letter)
    )
}

#[test]
fn the_files_are_read_as_editors_and_ceph_write_them() {
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for config in [
        "[global]\nmon_host = a b",
        "# mon_host = x\n[ global ] ; all\n  mon host = \"a  b\" # two\nlog_file = /x\n",
        "mon-host=a \\\n b\n",
        "[client.pbx]\nmon_host = a b\n[global]\nmon_host = x\n[client.other]\nmon_host = y\n",
    ] {
        let ring = keyring("mon.", "B") + &keyring("client.pbx", "A");
        for (config, ring) in [(windows(config), windows(&ring)), (config.to_owned(), ring)] {
            let (pool, read_key) = read_ceph_files(&config, &ring, "rbd", None).unwrap();
            assert_eq!(
                (&*pool.monitors, &*pool.user, read_key.0),
                ("a b", "pbx", key("A")),
                "{config}"
            );
        }
    }
}

#[test]
fn one_of_several_users_must_be_named() {
    let ring = keyring("client.admin", "A") + &keyring("client.pbx", "B");
    let read = |user| {
        read_ceph_files(CONFIG, &ring, "rbd", user)
            .map(|(_, key)| key.0)
            .map_err(|flaw| flaw.0)
    };
    assert_eq!(
        [None, Some("other")].map(read),
        [Err("ceph_user"), Err("ceph_keyring")]
    );
    assert_eq!(
        [Some("pbx"), Some("client.admin")].map(read),
        [Ok(key("B")), Ok(key("A"))]
    );
}

#[test]
fn what_would_be_more_than_a_value_is_refused_without_the_key() {
    let ring = keyring("client.pbx", "A");
    for (config, ring, pool, member) in [
        ("", ring.as_str(), "rbd", "ceph_config"),
        (&ring, &ring, "rbd", "ceph_config"),
        ("mon_host = $name", &ring, "rbd", "ceph_config"),
        ("mon_host = --log-file /x", &ring, "rbd", "ceph_config"),
        (&CONFIG.repeat(1_000), &ring, "rbd", "ceph_config"),
        (CONFIG, &ring, "rbd/image", "path"),
        (CONFIG, &ring, "rbd\nlog_file", "path"),
        (CONFIG, &ring, "", "path"),
        (CONFIG, &keyring("client.a:conf=x", "A"), "rbd", "ceph_user"),
        (CONFIG, &ring.replace("==", ",x"), "rbd", "ceph_keyring"),
        (CONFIG, CONFIG, "rbd", "ceph_keyring"),
    ] {
        let (blamed_member, text) = read_ceph_files(config, ring, pool, None).unwrap_err();
        assert!(
            blamed_member == member && !text.contains("AAAA") && !text.contains('\n'),
            "{blamed_member}: {text}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::with_cases(2_000)
    })]

    #[test]
    fn a_damaged_file_gives_plain_values_or_a_refusal(edits in any::<[(Index, char); 3]>()) {
        let mut text = Vec::from_iter((keyring("client.pbx", "A") + CONFIG).chars());
        for (place, new) in edits.iter() {
            text.insert(place.index(text.len()), *new);
        }
        let text = String::from_iter(text);
        if let Ok((pool, key)) = read_ceph_files(&text, &text, "rbd", None) {
            let all = [pool.monitors, pool.user, key.0].concat();
            prop_assert!(all.is_ascii() && !all.contains(['\n', '\r', '\0', '\\', '$', '#', ';', '"']));
        }
    }
}
