//! Schemathesis sends valid and invalid requests to a running host: no response may be a server
//! error or differ from the OpenAPI document.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use config::LOCAL_TOKEN;
use serde_json::json;

use crate::cluster::{Cluster, Request};
use crate::support::{Scratch, not_run};

/// Schemathesis, in the virtual environment into which `make setup-test` installs it.
const PROGRAM: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/tools/schemathesis/bin/schemathesis"
);
const DOCUMENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../api/golden/openapi.json");
const CONFIGURATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/schemathesis.toml");
const STRANGER_CONFIGURATION: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tools/schemathesis-stranger.toml"
);
/// Time limit for all routes together.
const SECONDS: u32 = 30;
/// The checks of each response.
const CHECKS: &str = "not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance";

#[test]
fn responses_match_the_openapi_document() {
    run_schemathesis(
        "openapi::responses_match_the_openapi_document",
        CONFIGURATION,
        |cluster, command| {
            let token = fs::read_to_string(cluster.data(0).join(LOCAL_TOKEN)).unwrap();
            command.args([
                "--header",
                &format!("Authorization: Bearer {}", token.trim()),
            ]);
            // The event stream does not end.
            command.args(["--phases", "coverage,fuzzing", "--exclude-path", "/events"]);
            command.args(["--max-time", &SECONDS.to_string()]);
        },
    );
}

#[test]
fn a_stranger_gets_nothing_but_refusals() {
    run_schemathesis(
        "openapi::a_stranger_gets_nothing_but_refusals",
        STRANGER_CONFIGURATION,
        |_, command| {
            command.args(["--phases", "fuzzing", "--max-examples", "2"]);
        },
    );
}

fn run_schemathesis(test: &str, configuration: &str, add_options: impl Fn(&Cluster, &mut Command)) {
    let configured = std::env::var_os("PALISADE_SCHEMATHESIS").map(PathBuf::from);
    let program = configured.unwrap_or_else(|| PathBuf::from(PROGRAM));
    if !program.exists() {
        return not_run(test, format!("Schemathesis is not installed at {PROGRAM}"));
    }
    let cluster = Cluster::start(1);
    fill_lists(&cluster);
    let folder = Scratch::new("schemathesis");
    let client = cluster.api(0);
    let mut command = Command::new(program);
    command.args([
        "--config-file",
        configuration,
        "run",
        DOCUMENT,
        "--url",
        &client.url(),
    ]);
    command.args(["--checks", CHECKS, "--seed", "1"]);
    // A fast machine tries so many random paths that too many are filtered out for containing a
    // slash.
    command.args(["--suppress-health-check", "filter_too_much"]);
    add_options(&cluster, &mut command);
    let output = command.current_dir(folder.path()).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "{printed}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let summary = printed
        .lines()
        .filter(|line| line.contains(" generated") || line.contains("Tested:"));
    println!(
        "Schemathesis: {}",
        summary.map(str::trim).collect::<Vec<_>>().join(", ")
    );
}

/// Adds an entry to each list.
fn fill_lists(cluster: &Cluster) {
    for (path, body) in [
        ("/blocks", json!({ "address": "203.0.113.1" })),
        (
            "/lists/deny",
            json!({ "items": [{ "network": "198.51.100.0/24" }] }),
        ),
        (
            "/lists/allow",
            json!({ "items": [{ "network": "192.0.2.0/24", "seconds": 3600 }] }),
        ),
        (
            "/users",
            json!({ "email": "ben@example.net", "role": "viewer" }),
        ),
        ("/users/ben@example.net/tokens", json!({ "name": "script" })),
    ] {
        let request = Request {
            method: "POST",
            path,
            key: "",
            body: &body,
        };
        assert_eq!(cluster.api(0).send(&request).unwrap().status, 201, "{path}");
    }
}
