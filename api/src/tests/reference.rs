//! `docs/reference/api.md` lists the routes of `golden/openapi.json`.
//!
//! `make openapi` writes the list again.

#![expect(clippy::disallowed_methods, reason = "a page is updated on request, from the environment")]

use serde_json::Value;

use super::contract::operations;
use crate::openapi::document;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/api.md");
/// The list begins behind the comment that ends with this.
const MARK: &str = "make openapi -->\n";
/// Most reads take these parameters, so the page explains them once.
const OF_READS: [&str; 3] = ["MinIndex", "Consistency", "At"];

#[test]
fn the_page_lists_every_route() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, listed) = page.split_once(MARK).unwrap();
    let routes = routes(&document());
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        return std::fs::write(PAGE, format!("{introduction}{MARK}{routes}")).unwrap();
    }
    assert!(listed == routes, "docs/reference/api.md is old: make openapi");
}

fn routes(document: &Value) -> String {
    let mut operations = operations(document);
    operations.sort_by(|one, other| one.1.cmp(&other.1));
    let row = |(method, path, operation): &(String, String, &Value)| {
        let parameters = operation["parameters"].as_array().into_iter().flatten();
        let parameters = parameters.filter_map(|parameter| match parameter["$ref"].as_str() {
            Some(target) if OF_READS.contains(&target.rsplit('/').next()?) => None,
            Some(target) => document.pointer(&target[1..]),
            None => Some(parameter),
        });
        let in_query = parameters.filter(|parameter| parameter["in"] == "query");
        let names: Vec<String> =
            in_query.map(|parameter| format!("`{}`", text(&parameter["name"]))).collect();
        format!("| `{method} {path}` | {} | {} |\n", text(&operation["summary"]), names.join(", "))
    };
    let rows: String = operations.iter().map(row).collect();
    format!("\n| route | what it does | parameters |\n|---|---|---|\n{rows}")
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
