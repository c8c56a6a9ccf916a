//! Every route that can make a volume, a process or a task, called by a customer who is at the
//! quota. The command line has no other way to the cluster, so this covers its commands too.

use api_types::routes::PREFIX;
use http::Method;
use log_format::event::{Privilege, Resource};
use serde_json::{Value, json};

use super::compute::run_due_steps;
use super::host::Host;
use super::remotes::{archive, host, manifest_of};
use crate::ports::Reads;
use crate::routes::{Binding, routes};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Outcome {
    /// The request needs more resources, so a quota refuses it.
    Refused,
    /// The request needs no more resources, or frees some.
    Free,
    /// The work runs within the server's own limits, and uses one of the caller's stream slots.
    Stream,
    /// No customer may call the route.
    ProviderOnly,
}

/// The first parts of the paths that have nothing to do with servers.
const OTHER_RESOURCES: [&str; 31] = [
    "acme",
    "certificates",
    "tokens",
    "session",
    "sessions",
    "password",
    "one-time-passwords",
    "me",
    "users",
    "roles",
    "alerts",
    "audit",
    "license",
    "setup",
    "join-tokens",
    "authorities",
    "blocks",
    "lists",
    "partners",
    "cluster",
    "projections",
    "selftest",
    "endpoints",
    "feeds",
    "settings",
    "geo",
    "mail",
    "notifications",
    "outbox",
    "webhook",
    "log",
];

/// The first parts of the paths at which no customer changes anything.
const PROVIDER_RESOURCES: [&str; 15] = [
    "removed-partitions",
    "storage",
    "datasets",
    "schedules",
    "links",
    "images",
    "networks",
    "capacity",
    "tunnels",
    "hosts",
    "sites",
    "site-invitations",
    "readiness",
    "balance",
    "usage",
];

/// The routes that enter a server, or read what came out of one.
const ENTERING_ROUTES: [&str; 11] = [
    "GET /vps/{vps}/exec",
    "GET /vps/{vps}/screen",
    "GET /vps/{vps}/logs",
    "GET /vps-batches/{id}/outputs/{vps}",
    "GET /vps/{vps}/files",
    "PUT /vps/{vps}/files",
    "GET /vps/{vps}/import",
    "PUT /vps/{vps}/import",
    "PUT /vps/{vps}/root-password",
    "GET /vps/{vps}/export",
    "GET /points/{point}/export",
];

/// What a customer at the quota gets for a request with this body; `None`: the route only reads, or
/// is not about servers.
fn expected_outcome(route: &Binding) -> Option<(Outcome, Value)> {
    use Outcome::{Free, ProviderOnly, Refused, Stream};
    let resource = route.path.split('/').nth(1).unwrap();
    let empty_body = json!({});
    let enters =
        format!("{:?}", route.permission).contains(&format!("{:?}", Privilege::ServerEnter));
    if OTHER_RESOURCES.contains(&resource) || (route.method == Method::GET && !enters) {
        return None;
    }
    Some(match format!("{} {}", route.method, route.path).as_str() {
        "POST /vps" | "POST /vps/{vps}/clone" | "POST /points/{point}/restore" => {
            (Refused, json!({ "name": "more" }))
        }
        "POST /vps-imports" | "POST /points/{point}/check" => (Refused, empty_body),
        "PATCH /vps/{vps}" => (Refused, json!({ "memory_bytes": 1_u64 << 34 })),
        "POST /vps/{vps}/addresses" => (Refused, json!({ "network": "LAN" })),
        "POST /vps/{vps}/snapshots" => (Refused, json!({ "label": "more" })),
        "POST /vps/{vps}/rollback" => (Refused, json!({ "to": "one" })),
        // Nothing is deleted yet. `customers.rs` has the refusal.
        "POST /deleted-vps/{vps}/undelete" => (Free, empty_body),
        "POST /vps-batches" => (Free, json!({ "action": "restart", "vps": ["bank1"] })),
        "POST /vps/{vps}/start"
        | "POST /vps/{vps}/stop"
        | "POST /vps/{vps}/restart"
        | "POST /vps/{vps}/eject"
        | "DELETE /vps/{vps}"
        | "DELETE /deleted-vps/{vps}"
        | "DELETE /vps/{vps}/snapshots/{label}"
        | "DELETE /vps/{vps}/addresses/{address}"
        | "PUT /vps/{vps}/addresses/{address}"
        | "PUT /vps/{vps}/mac"
        | "PATCH /vps/{vps}/ports"
        | "POST /vps/{vps}/allow-calls"
        | "POST /vps/{vps}/test-call"
        | "PUT /vps/{vps}/test-call"
        | "POST /vps-tasks/{task}/cancel"
        | "POST /vps-batches/{id}/cancel"
        | "PUT /partitions/{partition}/countries"
        | "PATCH /partitions/{partition}/calls"
        | "POST /partitions/{partition}/blocks/remove"
        | "POST /partitions/{partition}/lists/{list}"
        | "POST /partitions/{partition}/lists/{list}/remove" => (Free, empty_body),
        entering if ENTERING_ROUTES.contains(&entering) => (Stream, empty_body),
        // A customer sees no site here. A site's restore test follows the same rule as a local one.
        "POST /sites/{site}/drill"
        | "POST /vps/{vps}/move"
        | "POST /vps/{vps}/forwards"
        | "POST /vps/{vps}/move-forwards"
        | "DELETE /vps/{vps}/forwards/{name}"
        | "POST /vps/{vps}/failback"
        | "POST /vps/{vps}/takeover"
        | "POST /vps/{vps}/drill"
        | "POST /vps/{vps}/replicate"
        | "POST /vps/{vps}/backup"
        | "DELETE /points/{point}"
        | "PUT /partitions/{partition}/certificate-names"
        | "PATCH /calls/settings"
        | "PUT /partitions/{partition}/tolls"
        | "PUT /partitions/{partition}/home"
        | "PUT /calls/home"
        | "POST /partitions"
        | "PATCH /partitions/{partition}"
        | "DELETE /partitions/{partition}"
        | "POST /partitions/{partition}/suspend"
        | "POST /partitions/{partition}/resume" => (ProviderOnly, empty_body),
        _ if PROVIDER_RESOURCES.contains(&resource) => (ProviderOnly, empty_body),
        other => panic!("say what `{other}` does for a customer at his quota"),
    })
}

/// A customer whose server `bank1` and its snapshot `one` fill all its quotas.
async fn host_at_quota() -> Host {
    let host = host().await;
    let local = host.local_client();
    local
        .patch("/api/v1/networks/LAN", &json!({ "offered_to": ["all"] }))
        .await
        .ok();
    local
        .post("/api/v1/vps/bank1/snapshots", &json!({ "label": "one" }))
        .await
        .ok();
    run_due_steps(&host);
    let mut quota = local.get("/api/v1/partitions/bank").await.ok()["used"].take();
    quota["users"] = json!(9);
    local.patch("/api/v1/partitions/bank", &quota).await.ok();
    host
}

fn resources_used(host: &Host) -> [u64; 5] {
    let views = host.world.views();
    [
        Resource::Servers,
        Resource::Memory,
        Resource::Cpus,
        Resource::Disk,
        Resource::Addresses,
    ]
    .map(|resource| {
        views
            .compute
            .customers()
            .amount_used(&views.accounts, "bank", resource)
    })
}

#[tokio::test]
async fn no_route_gives_a_customer_at_his_quota_more() {
    let mut cases =
        Vec::from_iter(routes().filter_map(|route| Some((route, expected_outcome(route)?))));
    // Requests that free resources come last, and the server's deletion after them.
    cases.sort_by_key(|(route, (outcome, _))| {
        (
            *outcome == Outcome::Free,
            route.method == Method::DELETE,
            route.path == "/vps/{vps}",
        )
    });
    let host = host_at_quota().await;
    let customer = host
        .user("bo@bank.net", "partition-admin", &["bank"])
        .await
        .with_header("content-type", "application/json");
    let point = customer.get("/api/v1/backups").await.ok()["items"][0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let quota = resources_used(&host);
    let export = archive("manifest.json", &manifest_of(&host, "bank1"));
    for (route, (outcome, form)) in cases {
        let values = [
            ("{vps}", "bank1"),
            ("{point}", &point),
            ("{label}", "one"),
            ("{partition}", "bank"),
            ("{list}", "deny"),
        ];
        let path = values
            .iter()
            .fold([PREFIX, route.path].concat(), |path, (name, value)| {
                path.replace(name, value)
            });
        let tasks = host.world.views().compute.inventory().tasks().count();
        let answer = match route.path {
            "/vps-imports" => {
                customer
                    .send(Method::POST, &format!("{path}?name=more"), &export)
                    .await
            }
            _ => {
                customer
                    .send(route.method.clone(), &path, form.to_string())
                    .await
            }
        };
        let description = format!("{} {path}: {} {}", route.method, answer.status, answer.body);
        match outcome {
            Outcome::Refused => assert_eq!(answer.code(), "quota_exceeded", "{description}"),
            Outcome::ProviderOnly => {
                assert!(
                    [403, 404].contains(&answer.status.as_u16()),
                    "{description}"
                )
            }
            Outcome::Free | Outcome::Stream => {
                assert!(!answer.status.is_server_error(), "{description}")
            }
        }
        assert!(
            outcome == Outcome::Free
                || host.world.views().compute.inventory().tasks().count() == tasks,
            "{description}"
        );
        assert!(
            resources_used(&host)
                .iter()
                .zip(quota)
                .all(|(used, limit)| *used <= limit),
            "{description}"
        );
        run_due_steps(&host);
    }
    assert_eq!(
        resources_used(&host),
        [0; 5],
        "the walk has reached the deletion"
    );
}

#[tokio::test]
async fn the_line_of_a_check_needs_the_right_to_enter() {
    let host = host().await;
    host.local_client()
        .patch(
            "/api/v1/vps/bank1",
            &json!({ "check": "command:ping -pWord" }),
        )
        .await
        .ok();
    for (role, expected) in [
        ("partition-admin", "command:ping -pWord"),
        ("viewer", "command:(hidden)"),
    ] {
        let user = host
            .user(&format!("{role}@bank.net"), role, &["bank"])
            .await;
        let server = user.get("/api/v1/vps/bank1").await.ok();
        let list = user.get("/api/v1/vps").await.ok();
        assert_eq!(
            [&server["check"], &list["items"][0]["check"]],
            [expected; 2]
        );
    }
    assert!(
        !host
            .local_client()
            .get("/api/v1/audit")
            .await
            .body
            .contains("pWord")
    );
}

#[tokio::test]
async fn neither_customer_nor_provider_can_shrink_a_disk_below_its_data() {
    let host = host().await;
    let customer = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    let refused = customer
        .patch("/api/v1/vps/bank1", &json!({ "disk_bytes": 1 << 30 }))
        .await;
    assert!(
        refused
            .body
            .contains("less than the server's data, 37.25 GiB"),
        "{}",
        refused.body
    );
    let refused = host
        .local_client()
        .patch("/api/v1/vps/bank1", &json!({ "disk_bytes": 1 << 30 }))
        .await;
    assert!(
        refused.body.contains("less than the server's data"),
        "{}",
        refused.body
    );
    customer
        .patch("/api/v1/vps/bank1", &json!({ "disk_bytes": 1_u64 << 36 }))
        .await
        .ok();
}
