//! The document keeps what the released one promised.
//!
//! `golden/released.txt` has a line for each operation and each schema of the released document,
//! and a word for each promise. `RELEASED_OPENAPI=/path/of/openapi.json make openapi` writes it
//! again, from the document of a newer release.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::Value;

use super::{ROOT, document};

/// The promises of each operation and each schema.
type Inventory = BTreeMap<String, BTreeSet<String>>;

#[test]
fn no_path_member_or_code_of_the_released_document_is_lost() {
    if let Some(path) = std::env::var_os("RELEASED_OPENAPI") {
        let released = inventory(&serde_json::from_slice(&fs::read(path).unwrap()).unwrap());
        let line = |(name, words)| format!("{name}\t{}\n", Vec::from_iter(words).join(" "));
        let before = fs::read_to_string(fixture_path()).unwrap();
        let commands = before
            .lines()
            .filter(|line| is_command(line))
            .map(|line| format!("{line}\n"));
        fs::write(
            fixture_path(),
            released
                .into_iter()
                .map(line)
                .chain(commands)
                .collect::<String>(),
        )
        .unwrap();
    }
    assert_eq!(
        lost_promises(&fs::read_to_string(fixture_path()).unwrap(), &document()),
        [""; 0]
    );
}

#[test]
fn each_kind_of_loss_is_found() {
    let released =
        "GET /vps\t200>VpsList 404 query.page\nProblem\tcode=not_found\nVps\tepoch:integer\n";
    for (parent, part, expected) in [
        ("/paths", "/vps", "GET /vps"),
        ("/paths/~1vps/get/responses", "404", "GET /vps: 404"),
        (
            "/paths/~1vps/get/responses/200",
            "content",
            "GET /vps: 200>VpsList",
        ),
        ("/paths/~1vps/get", "parameters", "GET /vps: query.page"),
        (
            "/components/schemas/Vps/properties",
            "epoch",
            "Vps: epoch:integer",
        ),
        (
            "/components/schemas/Problem/properties/code",
            "enum",
            "Problem: code=not_found",
        ),
    ] {
        let mut document = document();
        document
            .pointer_mut(parent)
            .unwrap()
            .as_object_mut()
            .unwrap()
            .remove(part);
        assert_eq!(lost_promises(released, &document), [expected]);
    }
}

fn fixture_path() -> String {
    format!("{ROOT}/golden/released.txt")
}

/// Whether a line is about the command line. Such lines are tested in `src/commands/released.rs`.
fn is_command(line: &str) -> bool {
    line.starts_with("palisade")
}

fn lost_promises(released: &str, document: &Value) -> Vec<String> {
    let current = inventory(document);
    let mut lost = Vec::new();
    for (name, promises) in released
        .lines()
        .filter(|line| !is_command(line))
        .map(|line| line.split_once('\t').unwrap())
    {
        match current.get(name) {
            None => lost.push(name.to_owned()),
            Some(items) => {
                let missing = promises
                    .split_whitespace()
                    .filter(|word| !is_kept(word, items, &current));
                lost.extend(missing.map(|word| format!("{name}: {word}")));
            }
        }
    }
    lost
}

/// Whether a promise is kept. A response or body may switch to another schema, if that schema keeps
/// all promises of the former one.
fn is_kept(promise: &str, promises: &BTreeSet<String>, inventory: &Inventory) -> bool {
    let names_body_schema = promise.starts_with('2') || promise.starts_with("body>");
    if !names_body_schema {
        return promises.contains(promise);
    }
    let Some((status, former)) = promise.split_once('>') else {
        return promises.contains(promise);
    };
    let mut present = promises
        .iter()
        .filter_map(|promise| inventory.get(promise.strip_prefix(status)?.strip_prefix('>')?));
    present.any(|present| {
        inventory
            .get(former)
            .is_some_and(|former| present.is_superset(former))
    })
}

fn inventory(document: &Value) -> Inventory {
    let mut all = Inventory::new();
    for (path, methods) in members(&document["paths"]) {
        for (method, operation) in members(methods) {
            all.insert(
                format!("{} {path}", method.to_uppercase()),
                operation_promises(document, operation),
            );
        }
    }
    for (name, schema) in members(&document["components"]["schemas"]) {
        add_schema(all.entry(name.clone()).or_default(), "", schema);
    }
    all
}

/// An operation's promises: its parameters, body, statuses and the schemas of successful responses.
fn operation_promises(document: &Value, operation: &Value) -> BTreeSet<String> {
    let mut promises = BTreeSet::new();
    for parameter in items(&operation["parameters"]) {
        let shared = parameter["$ref"]
            .as_str()
            .and_then(|target| document.pointer(&target[1..]));
        let parameter = shared.unwrap_or(parameter);
        promises.insert(format!(
            "{}.{}",
            as_word(&parameter["in"]),
            as_word(&parameter["name"])
        ));
    }
    for (_, media) in members(&operation["requestBody"]["content"]) {
        add_schema(&mut promises, "body", &media["schema"]);
    }
    for (status, response) in members(&operation["responses"]) {
        promises.insert(status.clone());
        if !status.starts_with('2') {
            continue;
        }
        for (_, media) in members(&response["content"]) {
            add_schema(&mut promises, status, &media["schema"]);
        }
    }
    promises
}

/// Adds `member:type`, `member>Schema` and `member=value` for a schema and all that it holds.
fn add_schema(promises: &mut BTreeSet<String>, path: &str, schema: &Value) {
    let types =
        items(&schema["type"]).chain(Some(&schema["type"]).filter(|value| value.is_string()));
    promises.extend(types.map(|name| format!("{path}:{}", as_word(name))));
    promises.extend(items(&schema["enum"]).map(|value| format!("{path}={}", as_word(value))));
    if let Some((_, name)) = schema["$ref"]
        .as_str()
        .and_then(|target| target.rsplit_once('/'))
    {
        promises.insert(format!("{path}>{name}"));
    }
    for (name, member) in members(&schema["properties"]) {
        add_schema(
            promises,
            format!("{path}.{name}").trim_start_matches('.'),
            member,
        );
    }
    for inner in [&schema["items"], &schema["additionalProperties"]]
        .into_iter()
        .filter(|value| value.is_object())
    {
        add_schema(promises, &format!("{path}[]"), inner);
    }
    for choice in ["oneOf", "anyOf", "allOf"]
        .into_iter()
        .flat_map(|key| items(&schema[key]))
    {
        add_schema(promises, path, choice);
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// A value as one word.
fn as_word(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), |text| text.replace(' ', "%20"))
}
