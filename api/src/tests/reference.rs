//! Generates `api.md` and `metrics.md` of `docs/reference`, and fails if one is old.
//!
//! `make reference` writes them.

#![expect(
    clippy::disallowed_methods,
    reason = "a page is updated on request, from the environment"
)]

use log_format::event::Capacity;
use projections::inventory::Report;
use serde_json::Value;

use super::compute::{set_up, submit_report};
use super::contract::operations;
use super::host::Host;
use crate::openapi::document;

const PAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference");
/// The generated part of a page follows the comment that ends with this.
const GENERATED_PART_MARKER: &str = "make reference -->\n";
/// Most reads take these parameters, so the page explains them once.
const COMMON_READ_PARAMETERS: [&str; 3] = ["MinIndex", "Consistency", "At"];

#[test]
fn the_page_lists_every_route() {
    check_page("api.md", &routes_table(&document()));
}

#[tokio::test]
async fn the_page_lists_every_metric() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    // A host has the metrics of pools only after it has reported its capacity.
    submit_report(
        &host,
        Report::Capacity(Capacity {
            memory_bytes: 1 << 34,
            processors: 4,
            ..Capacity::default()
        }),
    );
    let exposition = host.local_client().get("/metrics").await.body;
    assert!(
        exposition.contains("# HELP palisade_pool_size_bytes "),
        "{exposition}"
    );
    check_page("metrics.md", &metrics_table(&exposition));
}

/// Compares the generated part of a page, or writes it if `UPDATE_GOLDEN` is set.
fn check_page(name: &str, generated: &str) {
    let path = format!("{PAGES}/{name}");
    let page = std::fs::read_to_string(&path).unwrap();
    let (introduction, written) = page.split_once(GENERATED_PART_MARKER).unwrap();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        return std::fs::write(
            path,
            format!("{introduction}{GENERATED_PART_MARKER}{generated}"),
        )
        .unwrap();
    }
    assert!(
        written == generated,
        "docs/reference/{name} is old: make reference"
    );
}

/// A table of the `HELP` and `TYPE` lines, which come in pairs.
fn metrics_table(exposition: &str) -> String {
    let helps = exposition
        .lines()
        .filter_map(|line| line.strip_prefix("# HELP ")?.split_once(' '));
    let types = exposition
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let mut rows = Vec::new();
    for ((name, help), (_, kind)) in helps.zip(types) {
        rows.push(format!("| `{name}` | {kind} | {help} |\n"));
    }
    rows.sort();
    format!(
        "\n| metric | type | meaning |\n|---|---|---|\n{}",
        rows.concat()
    )
}

fn routes_table(document: &Value) -> String {
    let mut operations = operations(document);
    operations.sort_by(|left, right| left.1.cmp(&right.1));
    let row = |(method, path, operation): &(String, String, &Value)| {
        let parameters = operation["parameters"].as_array().into_iter().flatten();
        let parameters = parameters.filter_map(|parameter| match parameter["$ref"].as_str() {
            Some(target) if COMMON_READ_PARAMETERS.contains(&target.rsplit('/').next()?) => None,
            Some(target) => document.pointer(&target[1..]),
            None => Some(parameter),
        });
        let in_query = parameters.filter(|parameter| parameter["in"] == "query");
        let names: Vec<String> = in_query
            .map(|parameter| format!("`{}`", text(&parameter["name"])))
            .collect();
        format!(
            "| `{method} {path}` | {} | {} |\n",
            text(&operation["summary"]),
            names.join(", ")
        )
    };
    let rows: String = operations.iter().map(row).collect();
    format!("\n| route | what it does | parameters |\n|---|---|---|\n{rows}")
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
