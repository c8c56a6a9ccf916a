//! Explanations of blocked, allowed and other addresses.

use std::time::Duration;

use http::StatusCode;
use log_format::event::{
    AddressList, AttackEvent, AttackKind, Country, Evidence, GeoPolicy, GeoProtection, NoteKind,
    NoteObserved, SettingChange, Text,
};
use log_format::time::Timestamp;
use projections::model::CommandBody;
use projections::protection::{Expiry, ListItem, PanicOpened};
use serde_json::{Value, json};

use super::host::Host;
use super::world::REGISTERED;

async fn explained(host: &Host, address: &str) -> Value {
    let answer = host
        .local_client()
        .get(&format!("/api/v1/ip/{address}"))
        .await;
    assert_eq!(answer.status, StatusCode::OK);
    answer.json()
}

fn sentence(answer: &Value) -> &str {
    answer["sentence"].as_str().unwrap()
}

#[tokio::test]
async fn a_blocked_address_shows_its_block_and_attack() {
    let host = Host::start();
    host.world
        .attack("203.0.113.7", b"x\x1b[31m\" y", Evidence::Proven);
    let answer = explained(&host, "203.0.113.7").await;
    assert!(
        sentence(&answer).starts_with("203.0.113.7 is blocked until 2026-01-01 0"),
        "{answer}"
    );
    assert!(
        sentence(&answer).contains("(bad-registrations, proven, seen by 1 host)"),
        "{answer}"
    );
    assert_eq!(
        (&answer["decision"], &answer["step"]),
        (&json!("blocked"), &json!("block"))
    );
    assert_eq!(answer["passed"][0]["step"], "never-block");
    assert_eq!(
        (&answer["blocks"][0]["rule"], &answer["until"]),
        (&json!("bad-registrations"), &answer["blocks"][0]["until"])
    );
    assert_eq!(
        answer["attacks"][0]["user_agent"], "x\\u001b[31m\" y",
        "nothing invisible reaches a terminal"
    );
    assert_eq!(
        (&answer["attacks_total"], &answer["hosts"][0]["name"]),
        (&json!(1), &json!("pbx-a"))
    );
    let mapped = explained(&host, "::ffff:203.0.113.7").await;
    assert_eq!(mapped["address"], "203.0.113.7");
}

#[tokio::test]
async fn allowed_protected_and_unknown_addresses_say_why_they_pass() {
    let host = Host::start();
    let network = "198.51.100.0/24".parse().unwrap();
    let item = ListItem {
        network,
        expiry: Expiry::After(60),
        note: Text::new(b"carrier"),
    };
    host.world.submit_command(CommandBody::ListNetworks {
        list: AddressList::Allow,
        items: vec![item],
    });
    let allowed = explained(&host, "198.51.100.9").await;
    assert_eq!(
        (&allowed["decision"], &allowed["allowed"]["note"]),
        (&json!("allowed"), &json!("carrier"))
    );
    assert!(
        sentence(&allowed).contains("administrator \"admin\" allowed 198.51.100.0/24"),
        "{allowed}"
    );
    let protected = explained(&host, "127.0.0.1").await;
    assert_eq!(
        (&protected["decision"], &protected["passed"]),
        (&json!("never-block"), &json!([]))
    );
    let unknown = explained(&host, "2001:db8::9").await;
    assert_eq!(
        (&unknown["decision"], &unknown["step"]),
        (&json!("free"), &json!("accept"))
    );
    assert!(
        sentence(&unknown).contains("no attack is known"),
        "{unknown}"
    );
}

#[tokio::test]
async fn an_exemption_of_this_host_is_shown() {
    let host = Host::start();
    host.world.attack("192.0.2.88", b"x", Evidence::Proven);
    let spared = explained(&host, "192.0.2.88").await;
    assert_eq!(spared["decision"], "blocked");
    let reason = "it is an address of trunk.example.net (firewall.never_block)";
    assert_eq!(
        spared["never_dropped_here"],
        json!({ "network": "192.0.2.88", "reason": reason })
    );
    assert!(
        sentence(&spared).ends_with(&format!(" This host never blocks it because {reason}.")),
        "{spared}"
    );
    let other = explained(&host, "192.0.2.89").await;
    assert_eq!(other["never_dropped_here"], Value::Null);
}

#[tokio::test]
async fn a_spoofing_note_is_shown() {
    let host = Host::start();
    let source = "203.0.113.7".parse().unwrap();
    host.world
        .observe(CommandBody::Observe(AttackEvent::Noted(NoteObserved {
            kind: NoteKind::SpoofSuspected,
            source,
            source_port: 5060,
            victim: source,
            victim_port: 5060,
            attack: AttackKind::Register,
            rule: None,
            account: Text::default(),
            user_agent: Text::new(b"a\r\nb"),
            count: 3,
            line: Text::new(b"REGISTER sip:pbx SIP/2.0"),
        })));
    let answer = explained(&host, "203.0.113.7").await;
    assert!(
        sentence(&answer).contains("Other senders seem to forge packets with this address"),
        "{answer}"
    );
    let note = &answer["notes"][0];
    assert_eq!(
        (&note["kind"], &note["user_agent"]),
        (&json!("spoof-suspected"), &json!("a\\u000d\\u000ab"))
    );
    assert_eq!(note["line"], "REGISTER sip:pbx SIP/2.0");
}

#[tokio::test]
async fn invalid_addresses_and_ports_are_refused() {
    let host = Host::start();
    assert_eq!(
        host.local_client().get("/api/v1/ip/nobody").await.code(),
        "invalid_field"
    );
    assert_eq!(
        host.local_client()
            .get("/api/v1/ip/192.0.2.1?port=70000")
            .await
            .code(),
        "invalid_parameter"
    );
    assert_eq!(
        host.local_client()
            .get("/api/v1/ip/192.0.2.1?when=1")
            .await
            .code(),
        "invalid_parameter"
    );
}

#[tokio::test]
async fn a_restarted_host_catches_up_first_or_says_how_far_it_is_behind() {
    let host = Host::start();
    host.world.fall_behind(12, false);
    for path in [
        "/api/v1/ip/203.0.113.7",
        "/api/v1/blocks",
        "/api/v1/settings/firewall",
    ] {
        let answer = host.local_client().get(path).await;
        assert_eq!(
            (answer.status, answer.header("x-behind")),
            (StatusCode::OK, "12"),
            "{path}"
        );
        let expected = if path.contains("settings") {
            json!(null)
        } else {
            json!(12)
        };
        assert_eq!(answer.json()["behind"]["entries"], expected, "{path}");
    }
    host.world.fall_behind(12, true);
    let answer = explained(&host, "203.0.113.7").await;
    assert_eq!(
        answer["behind"],
        json!(null),
        "the read waited for the rest"
    );
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks")
            .await
            .header("x-behind"),
        ""
    );
}

#[tokio::test]
async fn a_host_that_lost_its_leader_is_behind_until_it_has_caught_up() {
    let host = Host::start();
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks")
            .await
            .header("x-behind"),
        ""
    );
    host.world.set_staleness(Duration::from_secs(9));
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks")
            .await
            .header("x-behind"),
        "unknown"
    );
    host.world.set_staleness(Duration::ZERO);
    host.world.fall_behind(12, false);
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks")
            .await
            .header("x-behind"),
        "12"
    );
    host.world.fall_behind(12, true);
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks")
            .await
            .header("x-behind"),
        ""
    );
}

#[tokio::test]
async fn an_opened_host_says_since_when_and_by_whom() {
    let host = Host::start();
    host.world.attack("203.0.113.7", b"x", Evidence::Proven);
    let since = Timestamp::parse("2026-01-01T00:00:07Z");
    host.world.open(PanicOpened {
        since,
        by: Text::new(b"root"),
        note: Text::new(b"no calls"),
    });
    let answer = explained(&host, "203.0.113.7").await;
    let expected_start =
        "This host drops nothing since 2026-01-01 00:00:07 UTC: \"root\" opened it (\"no calls\")";
    assert!(sentence(&answer).starts_with(expected_start), "{answer}");
    assert!(
        sentence(&answer).contains("203.0.113.7 would be blocked until"),
        "{answer}"
    );
    assert_eq!(
        (&answer["opened"]["by"], &answer["decision"]),
        (&json!("root"), &json!("blocked"))
    );
}

#[tokio::test]
async fn a_blocked_country_is_named_and_known_phones_are_exempt() {
    let host = Host::start();
    let countries = ["CN", "PL"]
        .iter()
        .filter_map(|code| Country::read(code))
        .collect();
    let geo = GeoProtection {
        is_on: true,
        policy: GeoPolicy::Deny,
        countries,
    };
    let changes = vec![SettingChange::Geo(geo)];
    host.world.submit_command(CommandBody::ChangeSettings {
        expected_version: 0,
        changes,
    });
    let foreign = explained(&host, "203.0.113.7").await;
    assert_eq!(
        (&foreign["step"], &foreign["country"]),
        (&json!("countries"), &json!("CN"))
    );
    assert!(
        sentence(&foreign).contains("is blocked because of its country: CN is denied"),
        "{foreign}"
    );
    let known = explained(&host, &REGISTERED.to_string()).await;
    assert_eq!(known["decision"], "free");
    assert!(
        sentence(&known).contains("knows it as a phone or a carrier"),
        "{known}"
    );
    host.world.attack("203.0.113.7", b"x", Evidence::Proven);
    let attacker_of_blocked_country = explained(&host, "203.0.113.7").await;
    assert!(
        sentence(&attacker_of_blocked_country).contains("Its country is blocked as well."),
        "{attacker_of_blocked_country}"
    );
}
