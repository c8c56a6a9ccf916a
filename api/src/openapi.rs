//! Writes `golden/openapi.json` from the declarations in `api_types::routes`, the schemas of their
//! types, and `openapi/shared.json`. Only tests compile this; a host serves the golden file.
//!
//! `make openapi` writes the file again. `docs/internals/console.md` explains the parts.

#![expect(
    clippy::disallowed_methods,
    reason = "reads the file kept by hand, and writes the golden one"
)]

mod derived;
mod layout;
mod operation;
mod parameters;
mod released;

use std::fs;

use api_types::routes::{self, PREFIX};
use serde_json::{Map, Value, json};

use self::operation::{operation, problem_response};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

type Object = Map<String, Value>;

/// The OpenAPI document of the code as it is now.
pub(crate) fn document() -> Value {
    let shared = fs::read_to_string(format!("{ROOT}/openapi/shared.json")).unwrap();
    let mut shared: Value = serde_json::from_str(&shared).unwrap();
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
    let mut paths = json!({});
    for route in routes::all() {
        let method = route.info.method.as_str().to_lowercase();
        paths[route.info.path][method] = operation(route, components);
    }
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

fn reference(kind: &str, name: &str) -> Value {
    json!({ "$ref": format!("#/components/{kind}/{name}") })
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
