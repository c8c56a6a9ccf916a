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
        let before = fs::read_to_string(fixture()).unwrap();
        let commands = before
            .lines()
            .filter(|line| is_command(line))
            .map(|line| format!("{line}\n"));
        fs::write(
            fixture(),
            released
                .into_iter()
                .map(line)
                .chain(commands)
                .collect::<String>(),
        )
        .unwrap();
    }
    assert_eq!(
        lost(&fs::read_to_string(fixture()).unwrap(), &document()),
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
        assert_eq!(lost(released, &document), [expected]);
    }
}

fn fixture() -> String {
    format!("{ROOT}/golden/released.txt")
}

/// Whether a line is about the command line. Such lines are tested in `src/commands/released.rs`.
fn is_command(line: &str) -> bool {
    line.starts_with("palisade")
}

fn lost(released: &str, document: &Value) -> Vec<String> {
    let kept = inventory(document);
    let mut lost = Vec::new();
    for (name, words) in released
        .lines()
        .filter(|line| !is_command(line))
        .map(|line| line.split_once('\t').unwrap())
    {
        match kept.get(name) {
            None => lost.push(name.to_owned()),
            Some(items) => {
                let missing = words
                    .split_whitespace()
                    .filter(|word| !is_kept(word, items, &kept));
                lost.extend(missing.map(|word| format!("{name}: {word}")));
            }
        }
    }
    lost
}

/// Whether a promise is kept. A response or body may switch to another schema, if that schema keeps
/// all promises of the former one.
fn is_kept(word: &str, promises: &BTreeSet<String>, all: &Inventory) -> bool {
    let is_whole = word.starts_with('2') || word.starts_with("body>");
    if !is_whole {
        return promises.contains(word);
    }
    let Some((status, former)) = word.split_once('>') else {
        return promises.contains(word);
    };
    let mut present = promises
        .iter()
        .filter_map(|word| all.get(word.strip_prefix(status)?.strip_prefix('>')?));
    present.any(|present| {
        all.get(former)
            .is_some_and(|former| present.is_superset(former))
    })
}

fn inventory(document: &Value) -> Inventory {
    let mut all = Inventory::new();
    for (path, methods) in members(&document["paths"]) {
        for (method, operation) in members(methods) {
            all.insert(
                format!("{} {path}", method.to_uppercase()),
                of_operation(document, operation),
            );
        }
    }
    for (name, schema) in members(&document["components"]["schemas"]) {
        add_schema(all.entry(name.clone()).or_default(), "", schema);
    }
    all
}

/// An operation's promises: its parameters, body, statuses and the schemas of successful responses.
fn of_operation(document: &Value, operation: &Value) -> BTreeSet<String> {
    let mut words = BTreeSet::new();
    for parameter in items(&operation["parameters"]) {
        let shared = parameter["$ref"]
            .as_str()
            .and_then(|target| document.pointer(&target[1..]));
        let parameter = shared.unwrap_or(parameter);
        words.insert(format!(
            "{}.{}",
            plain(&parameter["in"]),
            plain(&parameter["name"])
        ));
    }
    for (_, media) in members(&operation["requestBody"]["content"]) {
        add_schema(&mut words, "body", &media["schema"]);
    }
    for (status, response) in members(&operation["responses"]) {
        words.insert(status.clone());
        if !status.starts_with('2') {
            continue;
        }
        for (_, media) in members(&response["content"]) {
            add_schema(&mut words, status, &media["schema"]);
        }
    }
    words
}

/// Adds `member:type`, `member>Schema` and `member=value` for a schema and all that it holds.
fn add_schema(words: &mut BTreeSet<String>, at: &str, schema: &Value) {
    let types = items(&schema["type"]).chain(Some(&schema["type"]).filter(|one| one.is_string()));
    words.extend(types.map(|name| format!("{at}:{}", plain(name))));
    words.extend(items(&schema["enum"]).map(|value| format!("{at}={}", plain(value))));
    if let Some((_, name)) = schema["$ref"]
        .as_str()
        .and_then(|target| target.rsplit_once('/'))
    {
        words.insert(format!("{at}>{name}"));
    }
    for (name, member) in members(&schema["properties"]) {
        add_schema(
            words,
            format!("{at}.{name}").trim_start_matches('.'),
            member,
        );
    }
    for inner in [&schema["items"], &schema["additionalProperties"]]
        .into_iter()
        .filter(|one| one.is_object())
    {
        add_schema(words, &format!("{at}[]"), inner);
    }
    for choice in ["oneOf", "anyOf", "allOf"]
        .into_iter()
        .flat_map(|key| items(&schema[key]))
    {
        add_schema(words, at, choice);
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// A value as one word.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), |text| text.replace(' ', "%20"))
}
