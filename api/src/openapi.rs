//! Writes `golden/openapi.json` from the route table, the derived schemas, and the files in
//! `openapi/`, which are kept by hand. Only tests compile this; a host serves the golden file.
//!
//! `make openapi` writes the file again. `docs/internals/console.md` explains the parts.

#![expect(
    clippy::disallowed_methods,
    reason = "reads the files kept by hand, and writes the golden one"
)]

mod derived;
mod layout;
mod operation;
mod released;

use std::fs;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use self::operation::{OperationDocs, problem_response};
use crate::routes::{PREFIX, routes};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The areas of the API. Each has a file in `openapi/operations/`.
const AREAS: [&str; 4] = ["access", "cluster", "compute", "protection"];

type Object = Map<String, Value>;

/// The OpenAPI document of the code as it is now.
pub(crate) fn document() -> Value {
    let mut shared: Value = read_json_file("shared.json");
    let mut components = shared["components"].take();
    for error in components["responses"]
        .as_object_mut()
        .unwrap()
        .values_mut()
    {
        *error = problem_response(error);
    }
    components["schemas"] = schemas().into();
    json!({
        "openapi": shared["openapi"],
        "info": shared["info"],
        "servers": [{ "url": PREFIX }],
        "paths": paths(&components),
        "components": components,
    })
}

fn paths(components: &Value) -> Value {
    let mut described: Object = AREAS
        .iter()
        .flat_map(|area| read_json_file::<Object>(&format!("operations/{area}.json")))
        .collect();
    let mut paths = json!({});
    for route in routes() {
        let name = format!("{} {}", route.method, route.path);
        let entry = described
            .remove(&name)
            .unwrap_or_else(|| panic!("openapi/operations/ lacks {name}"));
        let entry: OperationDocs = serde_json::from_value(entry)
            .unwrap_or_else(|error| panic!("openapi/operations/, {name}: {error}"));
        paths[route.path][route.method.as_str().to_lowercase()] =
            entry.operation(route, components);
    }
    let unrouted = Vec::from_iter(described.keys());
    assert!(
        unrouted.is_empty(),
        "openapi/operations/ has entries without a route: {unrouted:?}"
    );
    paths
}

fn schemas() -> Object {
    let mut schemas = Object::new();
    for (name, schema) in derived::schemas() {
        assert!(
            schemas.insert(name.clone(), schema).is_none(),
            "{name} is a request and an answer"
        );
    }
    schemas.sort_keys();
    schemas
}

fn read_json_file<T: DeserializeOwned>(name: &str) -> T {
    let text = fs::read_to_string(format!("{ROOT}/openapi/{name}")).unwrap();
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("openapi/{name}: {error}"))
}

#[test]
fn the_golden_document_is_that_of_the_code() {
    let path = format!("{ROOT}/golden/openapi.json");
    let document = document();
    let text = layout::text(&document);
    assert!(
        serde_json::from_str::<Value>(&text).unwrap() == document,
        "the layout changes the document"
    );
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &text).unwrap();
    }
    assert!(
        fs::read_to_string(&path).unwrap() == text,
        "api/golden/openapi.json is old: make openapi"
    );
}
