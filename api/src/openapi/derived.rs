//! The schemas of the document, which come from the types of `api-types`.

mod access;
mod cluster;
mod compute;
mod protection;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Value, json};

use super::Object;

/// Adds the schema of one type, and those of its members.
type AddSchema = fn(&mut SchemaGenerator) -> Schema;

/// All schemas by name. In a response every member is present, even if null; a request may omit
/// members.
pub(super) fn schemas() -> impl Iterator<Item = (String, Value)> {
    let mut settings = SchemaSettings::draft2020_12().with_transform(RecursiveTransform(restyle));
    settings.definitions_path = "/components/schemas".into();
    let answers = [
        access::ANSWERS,
        cluster::ANSWERS,
        compute::ANSWERS,
        protection::ANSWERS,
    ]
    .concat();
    let answers = definitions(settings.clone().for_serialize(), &answers);
    let requests = [
        access::REQUESTS,
        cluster::REQUESTS,
        compute::REQUESTS,
        protection::REQUESTS,
    ]
    .concat();
    let mut requests = definitions(settings.for_deserialize(), &requests);
    // Keep only one schema for a type that is the same in requests and responses.
    requests.retain(|name, schema| answers.get(name) != Some(schema));
    answers.into_iter().chain(requests)
}

fn definitions(settings: SchemaSettings, types: &[AddSchema]) -> Object {
    let mut generator = settings.into_generator();
    for add in types {
        add(&mut generator);
    }
    generator.take_definitions(true)
}

/// Rewrites a derived schema in the style of the published document.
fn restyle(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };
    let types = schema.get("type").cloned().unwrap_or_default();
    let has_type = |name: &str| {
        types == name
            || types
                .as_array()
                .is_some_and(|all| all.contains(&json!(name)))
    };
    // Defaults only help a client to read an older host's answer, and openapi-typescript would make
    // each member with a default required in a request.
    schema.shift_remove("default");
    // The width of a Rust integer is not part of the API's contract.
    if has_type("integer") {
        let format = schema
            .insert("format".to_owned(), json!("int64"))
            .unwrap_or_default();
        let widest = [("uint8", 255), ("uint16", 65_535)]
            .into_iter()
            .find(|(name, _)| format == *name);
        if widest.is_some_and(|(_, maximum)| schema.get("maximum") == Some(&json!(maximum))) {
            schema.shift_remove("maximum");
        }
    } else if has_type("number") {
        schema.shift_remove("format");
    }
    if has_type("null")
        && let Some(Value::Array(values)) = schema.get_mut("enum")
        && !values.contains(&Value::Null)
    {
        values.push(Value::Null);
    }
    if let Some(choices) = schema.shift_remove("anyOf") {
        schema.insert("oneOf".to_owned(), choices);
    }
    if schema.contains_key("properties") {
        schema.insert("additionalProperties".to_owned(), json!(false));
    }
    if let Some(Value::String(text)) = schema.shift_remove("description") {
        schema.insert("description".to_owned(), text.replace('\n', " ").into());
    }
}
