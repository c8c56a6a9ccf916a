//! The people and servers of a customer stay hidden from the readers of other customers.

use api_types::routes::PREFIX;
use log_format::event::{Event, Kind, NetworkPolicy, NetworkPolicySet, PacketsFiltered, QuotasSet};
use serde_json::json;

use super::compute::{run_due_steps, set_up};
use super::host::Host;
use crate::ports::Reads;
use crate::routes::routes;
use crate::visibility::Viewer;

/// The protected systems of every customer, a stream without an end, and a text with examples.
const SKIPPED_PATHS: [&str; 3] = ["/endpoints", "/events", "/openapi.json"];

#[tokio::test]
async fn no_route_shows_a_reader_of_system_the_people_or_servers_of_a_customer() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    super::mail::set_up(&host.local_client()).await;
    let viewer = host.user("noc@a.net", "viewer", &["system"]).await;
    let customer = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    host.token(&customer, json!({})).await;
    for (path, form) in [
        ("users/bo@bank.net/login-mail", json!({})),
        ("users/noc@a.net/login-mail", json!({})),
        (
            "networks",
            json!({ "name": "bank-lan", "range": "10.2.0.0/24", "partition": "bank" }),
        ),
        (
            "schedules",
            json!({ "name": "own", "dataset": "vault", "every_minutes": 240, "partition": "bank" }),
        ),
    ] {
        host.local_client()
            .post(&format!("/api/v1/{path}"), &form)
            .await
            .ok();
    }
    let lists = routes().filter(|route| route.method.is_safe() && !route.path.contains('{'));
    let lists = lists
        .map(|route| route.path)
        .filter(|path| !SKIPPED_PATHS.contains(path));
    for path in lists.chain(["/log?per=200", "/schedules/own", "/schedules/nightly"]) {
        let body = viewer.get(&format!("{PREFIX}{path}")).await.body;
        assert!(!body.contains("bank"), "{path}: {body}");
    }
    for (path, visible_text) in [
        ("log?per=200", "pbx1"),
        ("outbox", "noc@a.net"),
        ("schedules", "pbx1"),
    ] {
        let path = format!("/api/v1/{path}");
        assert!(
            viewer.get(&path).await.body.contains(visible_text),
            "{path}"
        );
        assert!(
            host.local_client().get(&path).await.body.contains("bank"),
            "{path}"
        );
    }
    // Both answers have the code `not_found`, so only their texts tell them apart.
    assert!(
        viewer
            .get("/api/v1/outbox/1")
            .await
            .body
            .contains("the outbox has no mail")
    );
    assert!(
        host.local_client()
            .get("/api/v1/outbox/1")
            .await
            .body
            .contains("offline")
    );
}

#[tokio::test]
async fn quotas_filtered_packets_and_neighbours_are_shown_only_within_their_customer() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host.local_client()
        .post(
            "/api/v1/users",
            &json!({ "email": "noc@a.net", "role": "viewer", "partitions": ["system"] }),
        )
        .await
        .ok();
    let mut entry = host.world.last_entry();
    let views = host.world.views();
    let mut recorded = entry.events[0].clone();
    let rights = views
        .accounts
        .rights_of(views.accounts.user_by_email("noc@a.net").unwrap(), None);
    for (customer, expected_events) in [("system", 1), ("bank", 0)] {
        let subject = views
            .compute
            .inventory()
            .servers()
            .find(|server| server.profile.customer == customer)
            .unwrap()
            .subject();
        let policy = NetworkPolicy {
            open_to: vec![customer.to_owned()],
            ..NetworkPolicy::default()
        };
        let events: [Event; 3] = [
            QuotasSet {
                customer: customer.to_owned(),
                quotas: Vec::new(),
            }
            .into(),
            PacketsFiltered {
                subject,
                packets: Vec::new(),
            }
            .into(),
            NetworkPolicySet {
                name: "LAN".to_owned(),
                policy,
            }
            .into(),
        ];
        for event in events {
            recorded.event = event;
            entry.events = vec![recorded.clone()];
            Viewer {
                rights: &rights,
                views: &views,
            }
            .hide_events(&mut entry);
            assert_eq!(entry.events.len(), expected_events, "{:?}", recorded.event);
        }
    }
}

#[tokio::test]
async fn a_new_customer_sees_no_task_of_a_removed_one_of_its_name() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let local = host.local_client();
    let created = local
        .post(
            "/api/v1/vps",
            &json!({ "name": "secret", "partition": "shop" }),
        )
        .await
        .ok();
    run_due_steps(&host);
    local.delete("/api/v1/vps/secret").await.ok();
    run_due_steps(&host);
    local.delete("/api/v1/partitions/shop").await.ok();
    local
        .post("/api/v1/partitions", &json!({ "name": "shop" }))
        .await
        .ok();
    let successor = host.user("new@a.net", "viewer", &["shop", "system"]).await;
    for list in ["vps-tasks", "log?per=200"] {
        let path = format!("/api/v1/{list}");
        assert!(local.get(&path).await.body.contains("secret"), "{list}");
        assert!(
            !successor
                .get(&path)
                .await
                .ok()
                .to_string()
                .contains("secret"),
            "{list}"
        );
    }
    let task = format!("/api/v1/vps-tasks/{}", created["task"].as_str().unwrap());
    assert_eq!(
        [
            successor.get(&task).await.status,
            local.get(&task).await.status
        ],
        [404, 200]
    );
}

/// The golden files have every kind of event, and many of them are about the customer `city-bank`.
#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "reads golden files")]
async fn no_kind_of_event_shows_a_customer_anything_of_another() {
    let host = Host::with_customers().await;
    host.local_client()
        .post("/api/v1/partitions", &json!({ "name": "city-bank" }))
        .await
        .ok();
    for (email, customer) in [("own@a.net", "city-bank"), ("other@a.net", "shop")] {
        host.user(email, "partition-admin", &[customer]).await;
    }
    let views = host.world.views();
    let entry = host.world.last_entry();
    let entry_for = |email: &str, event: &Event| {
        let rights = views
            .accounts
            .rights_of(views.accounts.user_by_email(email).unwrap(), None);
        let mut entry = entry.clone();
        entry.events.truncate(1);
        entry.events[0].event = event.clone();
        Viewer {
            rights: &rights,
            views: &views,
        }
        .visible_entry(views.applied(), entry, &Default::default(), false)
    };
    let mut visible_kinds = 0;
    for kind in Kind::ALL {
        let folder = env!("CARGO_MANIFEST_DIR");
        let schema = kind.schema();
        let bytes = std::fs::read(format!(
            "{folder}/../log-format/golden/{}-{schema}.bin",
            kind.name()
        ));
        let event = log_format::codec::decode(kind, schema, &bytes.unwrap()).unwrap();
        assert_eq!(entry_for("other@a.net", &event), None, "{kind:?}");
        visible_kinds += usize::from(entry_for("own@a.net", &event).is_some());
    }
    assert!(
        visible_kinds >= 15,
        "a customer sees only {visible_kinds} kinds of his own"
    );
}
