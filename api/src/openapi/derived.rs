//! The schemas of the document, which come from the types of `api-types`.

use api_types::access::Problem;
use api_types::routes::{self, AddSchema};
use log_format::event::Kind;
use projections::alerts::EXAMPLES;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Value, json};

use super::{Object, reference};

/// The types that are both a request and an answer, and are described as the answer.
const DESCRIBED_AS_ANSWERS: [&str; 3] = ["AuditRetention", "FirewallSettings", "MailChoice"];

/// All schemas by name. In a response every member is present, even if null; a request may omit
/// members.
pub(super) fn schemas() -> impl Iterator<Item = (String, Value)> {
    let mut answers = Vec::from_iter(routes::all().map(|route| route.answer));
    answers.push(SchemaGenerator::subschema_for::<Problem>);
    let mut answers = definitions(settings().for_serialize(), &answers);
    // The names of the examples belong to the code that writes mails.
    answers.insert("MailExample".to_owned(), one_of(&EXAMPLES));
    // An event's kind stays text elsewhere, so that a generated client reads newer kinds.
    answers.insert("EventKind".to_owned(), one_of(&Kind::ALL.map(Kind::name)));

    let described = DESCRIBED_AS_ANSWERS.map(|name| Some(reference("schemas", name)));
    let mut requests = Vec::from_iter(routes::all().filter_map(|route| route.body));
    requests.retain(|body| !described.contains(&reference_to(*body)));
    let mut requests = definitions(settings().for_deserialize(), &requests);
    // Keep only one schema for a type that is the same in requests and responses.
    requests.retain(|name, schema| answers.get(name) != Some(schema));
    answers.into_iter().chain(requests)
}

/// The reference to a type's schema; `None` for an answer that is not JSON.
pub(super) fn reference_to(add: AddSchema) -> Option<Value> {
    let schema = add(&mut settings().into_generator());
    schema.get("$ref").is_some().then(|| schema.to_value())
}

fn settings() -> SchemaSettings {
    let mut settings = SchemaSettings::draft2020_12().with_transform(RecursiveTransform(restyle));
    settings.definitions_path = "/components/schemas".into();
    settings
}

fn one_of(words: &[&str]) -> Value {
    json!({ "type": "string", "enum": words })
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
