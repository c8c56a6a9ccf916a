//! Every route with every role, inside and outside the customer, by session and by token.

use api_types::routes::PREFIX;
use http::Method;
use serde_json::json;

use super::host::{Client, Host};
use crate::routes::{Binding, routes};

const ROLES: [(char, &str); 7] = [
    ('A', "administrator"),
    ('O', "operator"),
    ('P', "partition-admin"),
    ('p', "partition-operator"),
    ('U', "auditor"),
    ('V', "viewer"),
    ('n', "nothing"),
];
const ALL_ROLES: &str = "AOPpUVn";
const VIEWING_ROLES: &str = "AOPpUV";
const OPERATING_ROLES: &str = "AOPp";

/// The roles that may call a route, and whether its object is in the customer `system`. This is
/// written apart from the route table on purpose: a new resource must be named in both.
fn allowed_roles_and_scope(route: &Binding) -> (&'static str, bool) {
    let is_read = route.method == Method::GET;
    let by_method = |read, write| if is_read { read } else { write };
    let has_object = route.path.contains('{');
    match route.path.split('/').nth(1).unwrap() {
        "session" | "sessions" | "password" | "me" | "openapi.json" | "access" => {
            (ALL_ROLES, false)
        }
        "one-time-passwords" => ("", false),
        "alerts" => (by_method(ALL_ROLES, OPERATING_ROLES), !is_read),
        "phones" | "vps-names" | "outages" | "log" | "events" => (VIEWING_ROLES, false),
        // The action in the body says which further privilege a batch needs: see `batches.rs`.
        "vps-batches" => (
            if enters_a_server(route) {
                "AP"
            } else {
                VIEWING_ROLES
            },
            false,
        ),
        "calls" if route.path.ends_with("/settings") || route.path.ends_with("/home") => {
            (by_method(VIEWING_ROLES, "A"), true)
        }
        "acme" => (by_method(VIEWING_ROLES, "A"), true),
        "certificates" => (by_method(VIEWING_ROLES, "AP"), false),
        "calls" => (OPERATING_ROLES, false),
        "partitions" if route.path.ends_with("/calls") => (by_method(VIEWING_ROLES, "AP"), false),
        _ if route.path.contains("/tokens") => ("AP", has_object),
        "users" => (by_method("APU", "AP"), has_object),
        "roles" => (by_method(ALL_ROLES, "AP"), false),
        "partitions" if is_customer_protection_route(route) => {
            (by_method(VIEWING_ROLES, OPERATING_ROLES), false)
        }
        "attacks" | "stats" | "usage" => (by_method(VIEWING_ROLES, "A"), !is_read),
        "partitions" if is_read && has_object => (VIEWING_ROLES, false),
        "partitions" => (by_method(ALL_ROLES, "A"), !is_read),
        "audit" => (by_method("APU", "A"), !is_read),
        "vps" | "points" if enters_a_server(route) => ("AP", false),
        "vps-imports" => ("AP", false),
        "deleted-vps" => (by_method(VIEWING_ROLES, "AP"), false),
        "removed-partitions" => ("A", true),
        "vps" if route.path.contains("forwards") => ("A", true),
        "storage" if route.path.contains("/holdings") => ("A", true),
        "sites" if route.path.ends_with("/drill") => ("AP", false),
        "sites" | "site-invitations" => (by_method(VIEWING_ROLES, "A"), true),
        "vps" | "vps-tasks" | "templates" | "backups" | "points" | "networks" | "images"
            if is_read =>
        {
            (VIEWING_ROLES, false)
        }
        "vps" | "vps-tasks" | "points" => match route.path.rsplit('/').next().unwrap() {
            "start" | "stop" | "restart" | "cancel" => (OPERATING_ROLES, false),
            "move" | "failback" | "takeover" | "drill" | "replicate" | "backup" | "{point}" => {
                ("A", true)
            }
            _ => ("AP", false),
        },
        "networks" | "storage" | "capacity" | "schedules" | "links" | "datasets" | "images" => {
            (by_method(VIEWING_ROLES, "A"), true)
        }
        "license" | "readiness" | "balance" | "overview" | "host-usage" => {
            (by_method(VIEWING_ROLES, "A"), true)
        }
        "tunnels" => (by_method(VIEWING_ROLES, "A"), true),
        "setup" | "join-tokens" | "authorities" => ("A", true),
        "blocks" | "lists" | "partners" | "cluster" | "projections" | "selftest" => {
            (by_method(VIEWING_ROLES, OPERATING_ROLES), true)
        }
        "summary" | "endpoints" | "ip" | "feeds" | "feed.txt" | "hosts" | "tasks" | "processes"
        | "settings" | "geo" | "mail" | "notifications" | "outbox" | "webhook" => {
            (by_method(VIEWING_ROLES, "A"), true)
        }
        other => panic!("say who may call /{other}"),
    }
}

fn is_customer_protection_route(route: &Binding) -> bool {
    let part = route
        .path
        .strip_prefix("/partitions/{partition}/")
        .and_then(|rest| rest.split('/').next());
    part.is_some_and(|part| {
        ["blocks", "forgotten-lines", "ip", "lists", "countries"].contains(&part)
    })
}

fn enters_a_server(route: &Binding) -> bool {
    [
        "/vps/{vps}/exec",
        "/vps/{vps}/screen",
        "/vps/{vps}/root-password",
        "/vps/{vps}/logs",
        "/vps/{vps}/files",
        "/vps/{vps}/import",
    ]
    .contains(&route.path)
        || route.path.contains("/outputs/")
        || route.path.ends_with("/export")
}

/// The route's path with objects that exist in `system`, as far as rights depend on them.
async fn path_of(host: &Host, route: &Binding) -> String {
    let mut path = [PREFIX, route.path]
        .concat()
        .replace("{role}", "viewer")
        .replace("{partition}", "system");
    if path.contains("{user}") || path.contains("/tokens/{token}") {
        let email = format!("{}@a.net", host.world.applied());
        let form = json!({ "email": email, "role": "viewer", "partitions": ["system"] });
        host.local_client().post("/api/v1/users", &form).await.ok();
        let token = host
            .local_client()
            .post(
                &format!("/api/v1/users/{email}/tokens"),
                &json!({ "name": "a" }),
            )
            .await
            .ok();
        path = path
            .replace("{user}", &email)
            .replace("{token}", token["id"].as_str().unwrap());
    }
    path.replace("{address}", "192.0.2.1")
        .replace("{list}", "deny")
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Via {
    Session,
    Token,
    ReadOnlyToken,
}

/// The expected status: 403, 404, or `None` if the caller is admitted.
fn expected_refusal(route: &Binding, role: char, customer: &str, via: Via) -> Option<u16> {
    let (roles, is_in_system) = allowed_roles_and_scope(route);
    let path = route.path;
    let is_public = route.method == Method::POST && ["/session", "/password"].contains(&path);
    let makes_credentials = path.contains("totp")
        || (path.contains("password") && !enters_a_server(route))
        || (route.method == Method::POST && path.ends_with("/tokens"));
    // A read-only token keeps what an auditor reads, and calls.
    let needs_writing =
        route.method != Method::GET || !(roles.contains('U') || path.starts_with("/calls"));
    let is_barred =
        (via != Via::Session && makes_credentials) || (via == Via::ReadOnlyToken && needs_writing);
    // An administrator is in every customer; only a token can be narrowed to one.
    let is_outside = customer != "system" && (role != 'A' || via != Via::Session);
    let revokes_wider_tokens = role == 'A'
        && via != Via::Session
        && route.method == Method::DELETE
        && path == "/me/tokens";
    // These reach the servers of all customers, and each token here has only one.
    let is_about_all = path.contains("/holdings")
        || path.starts_with("/removed-partitions/")
        || (route.method == Method::PUT
            && ["/acme", "/partitions/{partition}/tolls"].contains(&path))
        || path == "/usage/time-zone"
        || (route.method == Method::PUT && path == "/readiness/defaults")
        || (route.method == Method::PATCH && path == "/datasets/{dataset}")
        || (route.method == Method::PATCH && path == "/calls/settings")
        || path == "/datasets/{dataset}/check"
        || ([Method::PATCH, Method::DELETE].contains(&route.method) && path.starts_with("/sites/"));
    let is_too_narrow = via != Via::Session && is_about_all;
    let is_foreign_token = path == "/me/tokens/{token}";
    if is_outside && (is_in_system || is_foreign_token) {
        Some(404)
    } else if !is_public
        && (is_barred || is_too_narrow || revokes_wider_tokens || !roles.contains(role))
    {
        Some(403)
    } else {
        // These paths name nothing of the caller.
        let server_path_parts = [
            "{vps}",
            "{task}",
            "/vps-batches/",
            "{point}",
            "{schedule}",
            "{dataset}",
            "/holdings",
        ];
        let host_subpaths = [
            "load", "history", "servers", "drain", "undrain", "takeover", "failback",
        ];
        let deletable_paths = [
            "/networks/{name}",
            "/images/{image}",
            "/alerts/{alert}/silence",
        ];
        (is_foreign_token
            || (is_outside
                && [
                    "/partitions/{partition}",
                    "/partitions/{partition}/calls",
                    "/partitions/{partition}/tolls",
                    "/partitions/{partition}/home",
                    "/partitions/{partition}/certificate-names",
                ]
                .contains(&path))
            || path.starts_with("/certificates/")
            || path.starts_with("/removed-partitions/")
            || is_customer_protection_route(route)
            || server_path_parts.iter().any(|name| path.contains(name))
            || (path.contains("{site}") && route.method != Method::PUT)
            || (route.method == Method::DELETE && deletable_paths.contains(&path))
            || (route.method == Method::PATCH && path == "/networks/{name}")
            || path
                .strip_prefix("/hosts/{host}/")
                .is_some_and(|part| host_subpaths.contains(&part))
            || [
                "/sessions/{session}",
                "/feeds/{feed}/refresh",
                "/outbox/{message}",
            ]
            .contains(&path)
            || path == "/alerts/{alert}/dismissal")
            .then_some(404)
    }
}

async fn check_every_route(host: &Host, client: Client, role: char, customer: &str, via: Via) {
    let client = client.with_header("content-type", "application/json");
    // Last comes the request that ends the caller's own credential.
    let own_credential = if via == Via::Session {
        "/session"
    } else {
        "/me/tokens"
    };
    let mut routes: Vec<&Binding> = routes().collect();
    routes.sort_by_key(|route| route.method == Method::DELETE && route.path == own_credential);
    for route in routes {
        let path = path_of(host, route).await;
        let before = host.world.applied();
        let status = client
            .open(route.method.clone(), &path, "{}")
            .await
            .status()
            .as_u16();
        let refused = Some(status).filter(|status| matches!(status, 401 | 403 | 404 | 500..));
        assert_eq!(
            refused,
            expected_refusal(route, role, customer, via),
            "{role} in {customer}, {via:?}: {} {path}",
            route.method
        );
        assert!(
            refused.is_none() || host.world.applied() == before,
            "{path} wrote"
        );
    }
}

#[tokio::test]
async fn every_route_admits_exactly_its_roles_within_their_customers() {
    for (role, name) in ROLES {
        for customer in ["system", "bank"] {
            let host = Host::with_customers().await;
            host.local_client()
                .post(
                    "/api/v1/roles",
                    &json!({ "name": "nothing", "privileges": [] }),
                )
                .await
                .ok();
            for via in [Via::Session, Via::Token, Via::ReadOnlyToken] {
                let mut client = host
                    .user(&format!("{via:?}@a.net"), name, &[customer])
                    .await;
                if via != Via::Session {
                    let restrictions =
                        json!({ "partitions": [customer], "read_only": via == Via::ReadOnlyToken });
                    client = host.token(&client, restrictions).await;
                }
                check_every_route(&host, client, role, customer, via).await;
            }
        }
    }
}

#[tokio::test]
async fn the_explanation_agrees_with_the_rights() {
    let host = Host::with_customers().await;
    for (_, role) in &ROLES[..6] {
        for customer in ["system", "bank"] {
            let email = format!("{role}@{customer}");
            let client = host.user(&email, role, &[customer]).await;
            let me = client.get("/api/v1/me").await.ok();
            for action in log_format::event::Privilege::ALL.map(|privilege| privilege.name()) {
                let mut is_allowed = false;
                for target in ["system", customer] {
                    let path = format!(
                        "/api/v1/access/explain?user={email}&action={action}&target={target}"
                    );
                    is_allowed |= client.get(&path).await.ok()["allowed"] == true;
                }
                let has = |list: &str| me[list].as_array().unwrap().contains(&json!(action));
                assert_eq!(
                    is_allowed,
                    has("privileges") || has("partition_privileges"),
                    "{email} {action}"
                );
            }
        }
    }
}
