//! Lists that are imported and exported as files.

use http::{Method, StatusCode};
use projections::protection::{MAX_ALLOWED, MAX_LISTED};
use serde_json::{Value, json};

use super::host::{Answer, Client, Host};

async fn import(client: &Client, path: &str, kind: &str, file: &str) -> Answer {
    let client = client.clone().with_header("content-type", kind);
    client
        .send(Method::POST, &format!("/api/v1/lists/{path}"), file)
        .await
}

async fn export(client: &Client, path: &str) -> String {
    let answer = client.get(&format!("/api/v1/lists/{path}")).await;
    assert_eq!(answer.status, StatusCode::OK);
    answer.body
}

/// The counts that are not zero.
fn counts(answer: &Answer) -> Value {
    assert_eq!(answer.status, StatusCode::OK, "{}", answer.body);
    let mut counts = answer.json();
    counts
        .as_object_mut()
        .unwrap()
        .retain(|_, value| value.as_u64().is_some_and(|count| count > 0));
    counts
}

#[tokio::test]
async fn a_dry_run_compares_a_file_with_the_list() {
    let host = Host::start();
    let client = host.signed_in().await;
    let listed = |note| json!({ "items": [{ "network": "192.0.2.0/24", "note": note }] });
    client.post("/api/v1/lists/deny", &listed("old")).await;
    client
        .post(
            "/api/v1/lists/allow",
            &json!({ "items": [{ "network": "203.0.113.7" }] }),
        )
        .await;
    let file = "# from a friend\n192.0.2.0/24 # new\n198.51.100.7\n198.51.100.7/32\nnonsense\n0.0.0.0/0\n127.0.0.1\n203.0.113.7\n";
    let before = host.world.applied();
    let dry = import(&client, "deny/import?dry_run=true", "text/plain", file).await;
    assert_eq!(
        counts(&dry),
        json!({
            "lines": 8, "new": 1, "changed": 1, "invalid": 1, "repeated": 1, "too_wide": 1, "never_block": 1, "allowlisted": 1,
        })
    );
    assert_eq!(host.world.applied(), before, "a dry run writes nothing");
    let left_out_lines: Vec<Value> = dry.json()["left_out"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["line"].clone())
        .collect();
    assert_eq!(json!(left_out_lines), json!([4, 5, 6, 7, 8]));

    let done = import(&client, "deny/import?dry_run=false", "text/plain", file).await;
    assert_eq!(
        (&done.json()["new"], &done.json()["log_index"]),
        (&json!(1), &json!(host.world.applied().get()))
    );
    assert_eq!(
        export(&client, "deny/export").await,
        "192.0.2.0/24 # new\n198.51.100.7\n"
    );
    let again = import(&client, "deny/import?dry_run=false", "text/plain", file).await;
    assert_eq!(
        (&again.json()["unchanged"], &again.json()["log_index"]),
        (&json!(2), &json!(null))
    );
}

#[tokio::test]
async fn of_several_bans_of_one_address_the_longest_counts() {
    let host = Host::start();
    let client = host.signed_in().await;
    let ban =
        |last: u8, end: &str| format!("198.51.100.{last} \t2020-01-01 10:00:00 + 600 = {end}\n");
    let early = "2026-02-01 10:00:00 +00:00";
    let late = "2026-03-01 10:00:00 +00:00";
    let never = "9999-12-31 23:59:59";
    let file = [
        (7, early),
        (7, never),
        (7, late),
        (8, early),
        (8, late),
        (8, early),
    ];
    let file = String::from_iter(file.map(|(last, end)| ban(last, end)));
    let done = import(&client, "deny/import?dry_run=false", "text/plain", &file).await;
    assert_eq!(
        (&done.json()["new"], &done.json()["repeated"]),
        (&json!(2), &json!(4)),
        "{}",
        done.body
    );
    let listed = client.get("/api/v1/lists/deny").await.json();
    let end = |network: &str| {
        let mut items = listed["items"].as_array().unwrap().iter();
        items
            .find(|item| item["network"].as_str().unwrap().starts_with(network))
            .unwrap()["expires"]
            .clone()
    };
    assert_eq!(end("198.51.100.7"), Value::Null);
    assert!(
        end("198.51.100.8")
            .as_str()
            .unwrap()
            .starts_with("2026-03-01T10:00:00"),
        "{listed}"
    );
}

#[tokio::test]
async fn an_export_can_be_imported_by_another_cluster() {
    let one = Host::start();
    let other = Host::start();
    let items = json!({ "items": [
        { "network": "192.0.2.0/24", "note": "=HYPERLINK(\"x\")", "seconds": 600 },
        { "network": "2001:db8::/32", "note": "a, \"b\" # c" },
        { "network": "198.51.100.7" },
    ] });
    one.local_client().post("/api/v1/lists/deny", &items).await;
    let file = export(&one.local_client(), "deny/export?format=csv").await;
    assert!(
        file.starts_with("network,expires,note\n192.0.2.0/24,") && file.contains(",\"'=HYPERLINK"),
        "{file}"
    );
    let taken = import(
        &other.local_client(),
        "deny/import?dry_run=false",
        "text/csv; charset=utf-8",
        &file,
    )
    .await;
    assert_eq!(counts(&taken)["new"], 3);
    assert_eq!(
        export(&other.local_client(), "deny/export?format=csv").await,
        file
    );
    let again = import(
        &one.local_client(),
        "deny/import?dry_run=true",
        "text/csv",
        &file,
    )
    .await;
    assert_eq!(counts(&again), json!({ "lines": 4, "unchanged": 3 }));
}

#[tokio::test]
async fn private_networks_and_hosts_with_a_prefix_require_a_confirmation() {
    let host = Host::start();
    let client = host.local_client();
    let file = "10.0.0.0/8\n203.0.113.7/24\n192.0.2.4 - 192.0.2.9\n";
    let unconfirmed = import(&client, "deny/import?dry_run=false", "text/plain", file).await;
    assert_eq!(
        (&unconfirmed.json()["doubtful"], &unconfirmed.json()["form"]),
        (&json!(2), &json!("plain text"))
    );
    assert_eq!(
        export(&client, "deny/export").await,
        "192.0.2.4/30\n192.0.2.8/31\n"
    );
    for (query, new) in [
        ("confirm=true", 2),
        ("confirm=true&doubtful=false", 0),
        ("doubtful=true", 2),
    ] {
        let answer = import(
            &client,
            &format!("deny/import?dry_run=true&{query}"),
            "text/plain",
            file,
        )
        .await;
        assert_eq!(answer.json()["new"], new, "{query}");
    }
    let plain_import = import(
        &client,
        "allow/import?dry_run=true&plain=true",
        "text/plain",
        file,
    )
    .await;
    assert_eq!(
        counts(&plain_import),
        json!({ "lines": 3, "new": 1, "doubtful": 1, "invalid": 1 })
    );
}

#[tokio::test]
async fn no_note_keeps_an_address_from_the_list() {
    let host = Host::start();
    let client = host.local_client();
    let long = "ж".repeat(256);
    let file =
        format!("note;ip\n{long};192.0.2.1\n{long}ж;192.0.2.2\n\"👩\u{200d}🔧\ta\nb\";192.0.2.3\n");
    let done = import(&client, "deny/import?dry_run=false", "text/csv", &file).await;
    assert_eq!(
        done.json()["remarks"],
        json!(["notes are cut to 256 characters; 1 had more"])
    );
    let exported = export(&client, "deny/export").await;
    let cut = "ж".repeat(255);
    assert_eq!(
        exported,
        format!("192.0.2.1 # {long}\n192.0.2.2 # {cut}…\n192.0.2.3 # 👩\u{200d}🔧 a b\n")
    );
    let again = import(&client, "deny/import?dry_run=true", "text/plain", &exported).await;
    assert_eq!(counts(&again), json!({ "lines": 3, "unchanged": 3 }));
}

#[tokio::test]
async fn a_repeated_import_takes_effect_once() {
    let host = Host::start();
    let client = host.local_client().with_header("idempotency-key", "key-1");
    let entry_count = 2 * MAX_LISTED + 10;
    let file: String = (0..entry_count)
        .map(|number| format!("10.{}.{}.0/24\n", number / 256, number % 256))
        .collect();
    let before = host.world.applied().get();
    let done = import(&client, "allow/import?dry_run=false", "text/plain", &file).await;
    assert_eq!(counts(&done)["new"], entry_count);
    assert_eq!(
        host.world.applied().get() - before,
        3,
        "the import takes three entries"
    );
    // A removed entry stays removed when the same request is repeated; a new request adds it again.
    client.delete("/api/v1/lists/allow/10.0.7.0%2F24").await;
    let rows = export(&client, "allow/export").await.lines().count();
    assert_eq!(rows, entry_count - 1);
    import(&client, "allow/import?dry_run=false", "text/plain", &file).await;
    assert_eq!(
        export(&client, "allow/export").await.lines().count(),
        entry_count - 1
    );
    import(
        &host.local_client(),
        "allow/import?dry_run=false",
        "text/plain",
        &file,
    )
    .await;
    assert_eq!(
        export(&client, "allow/export").await.lines().count(),
        entry_count
    );
}

#[tokio::test]
async fn oversized_files_are_refused_with_a_reason() {
    let host = Host::start();
    let client = host.local_client();
    let path = "allow/import?dry_run=false";
    let number = |number: usize| {
        format!(
            "10.{}.{}.{}\n",
            number >> 16,
            (number >> 8) & 255,
            number & 255
        )
    };
    let long: String = (0..=MAX_ALLOWED).map(number).collect();
    let many = "#\n".repeat(1_000_001);
    for (file, expected) in [
        (&long, "more than 65536 networks"),
        (&many, "more than 1000000 lines"),
    ] {
        let refused = import(&client, path, "text/plain", file).await;
        assert_eq!(
            (refused.status, refused.code().as_str()),
            (StatusCode::PAYLOAD_TOO_LARGE, "body_too_large")
        );
        assert!(
            refused.json()["detail"]
                .as_str()
                .unwrap()
                .contains(expected),
            "{}",
            refused.body
        );
    }
    let largest_file = long.rsplit_once("\n10.").unwrap().0;
    assert_eq!(
        counts(&import(&client, path, "text/plain", largest_file).await)["new"],
        MAX_ALLOWED
    );
    let full = import(&client, path, "text/plain", "192.0.2.1\n").await;
    assert_eq!(
        (full.status, full.code().as_str()),
        (StatusCode::CONFLICT, "list_full")
    );
    let huge = import(&client, path, "text/plain", &"1".repeat(1_000_000)).await;
    assert_eq!(counts(&huge), json!({ "lines": 1, "invalid": 1 }));
    let packed = client.clone().with_header("content-encoding", "gzip");
    let packed = import(&packed, path, "text/plain", "192.0.2.1\n").await;
    assert_eq!(packed.status, StatusCode::UNSUPPORTED_MEDIA_TYPE);
}

#[tokio::test]
async fn the_default_export_and_its_import_keep_ends_and_notes() {
    let notes = [
        "",
        "trunk",
        "a, \"b\" # c",
        "[until 2031-01-01T00:00:00Z] soon",
        "a;b;c",
        "see 203.0.113.9",
    ];
    for note in notes {
        for seconds in [[None, None], [Some(600), None], [Some(600), Some(900)]] {
            let one = Host::start();
            let other = Host::start();
            let items = json!({ "items": [
                { "network": "192.0.2.0/24", "note": note, "seconds": seconds[0] },
                { "network": "198.51.100.7", "note": note, "seconds": seconds[1] },
            ] });
            one.local_client()
                .post("/api/v1/lists/deny", &items)
                .await
                .ok();
            let file = export(&one.local_client(), "deny/export").await;
            import(
                &other.local_client(),
                "deny/import?dry_run=false",
                "text/plain",
                &file,
            )
            .await;
            let whole = export(&one.local_client(), "deny/export?format=csv").await;
            assert_eq!(
                export(&other.local_client(), "deny/export?format=csv").await,
                whole,
                "{file}"
            );
        }
    }
}

#[tokio::test]
async fn adding_an_entry_or_a_feed_again_erases_nothing() {
    let host = Host::start();
    let client = host.local_client();
    for note in ["the old trunk", ""] {
        let items = json!({ "items": [{ "network": "192.0.2.0/24", "note": note }] });
        client.post("/api/v1/lists/allow", &items).await.ok();
    }
    assert_eq!(
        export(&client, "allow/export").await,
        "192.0.2.0/24 # the old trunk\n"
    );

    let url = "https://example.net/a.txt";
    let first = json!({ "name": "drop", "url": url, "mode": "observe", "lasts_seconds": 7_200 });
    client.post("/api/v1/feeds", &first).await.ok();
    client
        .post("/api/v1/feeds", &json!({ "name": "drop", "url": url }))
        .await
        .ok();
    let other = json!({ "name": "drop", "url": "https://example.net/b.txt" });
    let refused = client.post("/api/v1/feeds", &other).await;
    assert_eq!(refused.code(), "invalid_field");
    assert_eq!(refused.json()["field"], "name");
    let feed = &client.get("/api/v1/feeds").await.ok()["items"][0];
    assert_eq!(feed["url"], "https://example.net/***");
    for member in ["mode", "lasts_seconds"] {
        assert_eq!(feed[member], first[member]);
    }
}
