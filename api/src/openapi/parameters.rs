//! The parameters of an operation: those in its path, the fields of its query's struct, those that
//! its declaration lists, and those that its flags imply.
//!
//! A field's doc comment is its description. `schemars(extend(…))` may add these:
//!
//! | key | value |
//! |---|---|
//! | `shared` | the name of the parameter in `shared.json`; `page` and `per` need none |
//! | `enum`, `pattern` | as in JSON Schema |
//! | `limits` | an object with further members of the schema, such as `maximum` |
//! | `is_required` | whether the handler insists on it, if the type does not say so |

use api_types::routes::{Audit, Declaration, Parameter, Reads};
use schemars::SchemaGenerator;
use serde_json::{Value, json};

use super::operation::accepts_session;
use super::reference;

pub(super) fn parameters(route: &Declaration, components: &Value) -> Vec<Value> {
    let shared = &components["parameters"];
    let listed = Vec::from_iter(route.docs.parameters.iter().map(listed_parameter));
    let is_listed = |place: &str, name: &str| {
        listed
            .iter()
            .any(|parameter| parameter["in"] == place && parameter["name"] == name)
    };
    let is_ignored = |name: &str| route.docs.without_parameters.contains(&name);

    let mut parameters = Vec::new();
    for name in names_in_path(route.info.path) {
        if !is_listed("path", name) {
            parameters.push(shared_path_parameter(shared, name));
        }
    }
    let (headers, others): (Vec<&Value>, Vec<&Value>) = listed
        .iter()
        .partition(|parameter| parameter["in"] == "header");
    parameters.extend(others.into_iter().cloned());
    if let Some(query) = route.query {
        let query = query(&mut SchemaGenerator::default()).to_value();
        for name in query["properties"]
            .as_object()
            .into_iter()
            .flat_map(|all| all.keys())
        {
            if !is_listed("query", name) && !is_ignored(name) {
                parameters.push(field_parameter(&query, name));
            }
        }
    }
    parameters.extend(headers.into_iter().cloned());
    for name in implied_parameters(route) {
        if !is_ignored(name) {
            parameters.push(reference("parameters", name));
        }
    }
    parameters
}

fn names_in_path(path: &str) -> impl Iterator<Item = &str> {
    path.split('/')
        .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
}

fn shared_path_parameter(shared: &Value, name: &str) -> Value {
    let mut shared = shared.as_object().unwrap().iter();
    let found = shared.find(|(_, shared)| shared["in"] == "path" && shared["name"] == name);
    let (key, _) = found.unwrap_or_else(|| panic!("no parameter describes {{{name}}} in a path"));
    reference("parameters", key)
}

fn listed_parameter(parameter: &Parameter) -> Value {
    let described = |place: &str, name: &str, description: &str, schema: &str| {
        let schema: Value = serde_json::from_str(schema).unwrap();
        json!({
            "name": name,
            "in": place,
            "required": place == "path",
            "schema": schema,
            "description": description,
        })
    };
    match *parameter {
        Parameter::Shared(name) => reference("parameters", name),
        Parameter::Path(name, text) => described("path", name, text, r#"{"type": "string"}"#),
        Parameter::PathWithSchema(name, text, schema) => described("path", name, text, schema),
        Parameter::Query(name, text, schema) => described("query", name, text, schema),
        Parameter::Header(name, text, schema) => described("header", name, text, schema),
    }
}

fn field_parameter(query: &Value, name: &str) -> Value {
    let field = &query["properties"][name];
    if let Some(shared) = field["shared"].as_str() {
        return reference("parameters", shared);
    }
    let description = match (field["description"].as_str(), name) {
        (Some(description), _) => description.replace('\n', " "),
        (None, "page") => return reference("parameters", "Page"),
        (None, "per") => return reference("parameters", "Per"),
        (None, _) => panic!("the field {name} of a query has no doc comment"),
    };
    // An `Option` has two types, of which the second is null.
    let mut schema = json!({ "type": field["type"].get(0).unwrap_or(&field["type"]) });
    for key in ["enum", "pattern"] {
        if let Some(value) = field.get(key) {
            schema[key] = value.clone();
        }
    }
    for (key, value) in field["limits"].as_object().into_iter().flatten() {
        schema[key] = value.clone();
    }
    let mut required = query["required"].as_array().into_iter().flatten();
    let is_required = json!(required.any(|required| required == name));
    let is_required = field.get("is_required").unwrap_or(&is_required);

    let mut parameter = json!({ "name": name, "in": "query" });
    if !is_required.is_null() {
        parameter["required"] = is_required.clone();
    }
    parameter["schema"] = schema;
    parameter["description"] = description.into();
    parameter
}

/// The names of the shared parameters that follow from a route's method and flags.
fn implied_parameters(declaration: &Declaration) -> Vec<&'static str> {
    let route = &declaration.info;
    let mut implied = match declaration.docs.reads {
        None => vec![],
        Some(Reads::Present) => vec!["MinIndex", "Consistency"],
        Some(Reads::Past) => vec!["MinIndex", "Consistency", "At"],
    };
    let optional = [
        (
            "CsrfToken",
            !route.method.is_safe() && accepts_session(route),
        ),
        ("IdempotencyKey", route.audit == Audit::Event),
        ("OnlyPartition", route.is_by_customer),
        ("Wait", route.can_wait),
        ("AsOf", route.is_paged),
        ("ConfirmHarm", route.names_harm),
        ("IfUnchanged", route.takes_if_match()),
    ];
    for (name, applies) in optional {
        if applies {
            implied.push(name);
        }
    }
    implied
}
