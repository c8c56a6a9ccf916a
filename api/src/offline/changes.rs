//! What changed between two times.

use std::collections::BTreeMap;

use log_format::time::Timestamp;
use projections::model::ReadModels;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use super::view;

/// The read models and the time at which they are read.
type ModelsAt<'a> = (&'a ReadModels, Timestamp);

/// The lists that are compared, each with the members that identify an item.
const LISTS: [(&str, &[&str]); 11] = [
    ("blocks", &["address", "scope", "port"]),
    ("allowed", &["address"]),
    ("hosts", &["id"]),
    ("endpoints", &["network"]),
    ("join-tokens", &["id"]),
    ("servers", &["id"]),
    ("jobs", &["name"]),
    ("runs", &["job", "id"]),
    ("alerts", &["id"]),
    ("users", &["id"]),
    ("tokens", &["id"]),
];
/// Members that tell a reader which item has changed, if its id does not.
const NAMES: [&str; 3] = ["name", "email", "kind"];
/// Members that change by themselves as time passes, or that repeat another list.
const VOLATILE_MEMBERS: [&str; 6] = [
    "age_seconds",
    "duration_ms",
    "usual_duration_ms",
    "next_run_at",
    "next_24_hours",
    "last_run",
];

/// The differences between two times. Items have the same JSON members as in their view.
#[derive(Debug, Serialize)]
pub struct Changes {
    /// The lists, by the names of their views.
    #[serde(flatten, serialize_with = "as_object")]
    pub lists: Vec<(&'static str, ListChanges)>,
    /// The settings that differ, by name.
    #[serde(serialize_with = "as_object")]
    pub settings: Vec<(String, Change)>,
}

/// What differs in one list.
#[derive(Debug, Serialize)]
pub struct ListChanges {
    /// Items that exist only at the second time.
    pub added: Vec<Value>,
    /// Items that exist only at the first time.
    pub removed: Vec<Value>,
    /// Items that exist at both times, but differ.
    pub changed: Vec<ChangedItem>,
}

#[derive(Debug, Serialize)]
pub struct ChangedItem {
    /// A JSON object with the members that identify the item.
    #[serde(flatten)]
    pub names: Value,
    /// The members that differ, by name.
    #[serde(serialize_with = "as_object")]
    pub changes: Vec<(String, Change)>,
}

#[derive(Debug, Serialize)]
pub struct Change {
    pub before: Value,
    pub after: Value,
}

fn as_object<S: Serializer>(
    pairs: &[(impl Serialize, impl Serialize)],
    out: S,
) -> Result<S::Ok, S::Error> {
    out.collect_map(pairs.iter().map(|(name, value)| (name, value)))
}

/// Compares the read models of two points in time.
pub fn changes(before: ModelsAt<'_>, after: ModelsAt<'_>) -> serde_json::Result<Changes> {
    let view_at = |name, (views, now)| view(name, views, now).unwrap_or(Ok(Value::Null));
    let mut lists = Vec::new();
    for (name, key) in LISTS {
        lists.push((
            name,
            compare(view_at(name, before)?, view_at(name, after)?, key),
        ));
    }
    Ok(Changes {
        lists,
        settings: changed_members(&view_at("settings", before)?, &view_at("settings", after)?),
    })
}

fn compare(before: Value, after: Value, key: &[&str]) -> ListChanges {
    let mut before = items_by_key(before, key);
    let mut added = Vec::new();
    let mut changed = Vec::new();
    for (name, item) in items_by_key(after, key) {
        match before.remove(&name) {
            None => added.push(item),
            Some(old_item) => {
                let changes = changed_members(
                    &without_volatile_members(old_item),
                    &without_volatile_members(item.clone()),
                );
                let names = NAMES.iter().filter(|name| item.get(name).is_some());
                let identifying_members = key
                    .iter()
                    .chain(names)
                    .map(|member| ((*member).to_owned(), member_of(&item, member)));
                if !changes.is_empty() {
                    changed.push(ChangedItem {
                        names: Map::from_iter(identifying_members).into(),
                        changes,
                    });
                }
            }
        }
    }
    ListChanges {
        added,
        removed: before.into_values().collect(),
        changed,
    }
}

/// An item without its [`VOLATILE_MEMBERS`], at any depth.
fn without_volatile_members(mut item: Value) -> Value {
    if let Some(members) = item.as_object_mut() {
        members.retain(|name, _| !VOLATILE_MEMBERS.contains(&name.as_str()));
        for member in members.values_mut() {
            *member = without_volatile_members(member.take());
        }
    }
    for member in item.as_array_mut().into_iter().flatten() {
        *member = without_volatile_members(member.take());
    }
    item
}

fn items_by_key(mut list: Value, key: &[&str]) -> BTreeMap<String, Value> {
    let items = list.get_mut("items").map(Value::take);
    let items = if let Some(Value::Array(items)) = items {
        items
    } else {
        Vec::new()
    };
    let name = |item: &Value| {
        key.iter()
            .map(|member| member_of(item, member).to_string())
            .collect::<String>()
    };
    items.into_iter().map(|item| (name(&item), item)).collect()
}

fn member_of(item: &Value, name: &str) -> Value {
    item.get(name).cloned().unwrap_or_default()
}

/// The members that differ, each with its old and new value.
fn changed_members(before: &Value, after: &Value) -> Vec<(String, Change)> {
    let after = after.as_object().into_iter().flatten();
    let pairs = after.map(|(name, new)| (name, member_of(before, name), new));
    let differing = pairs.filter(|(_, old, new)| old != *new);
    differing
        .map(|(name, old, new)| {
            (
                name.clone(),
                Change {
                    before: old,
                    after: new.clone(),
                },
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_passing_of_time_is_no_change() {
        let list =
            |age: u64| json!({ "items": [{ "id": "1", "copies": [{ "age_seconds": age }] }] });
        assert!(compare(list(1), list(2), &["id"]).changed.is_empty());
    }

    #[test]
    fn items_are_matched_by_their_key() {
        let list = |items: Value| json!({ "items": items });
        let before =
            list(json!([{ "id": "1", "name": "a" }, { "id": "2", "name": "b" }, { "id": "3" }]));
        let after = list(json!([{ "id": "2", "name": "c" }, { "id": "3" }, { "id": "4" }]));
        assert_eq!(
            json!(compare(before, after, &["id"])),
            json!({
                "added": [{ "id": "4" }],
                "removed": [{ "id": "1", "name": "a" }],
                "changed": [{ "id": "2", "name": "c", "changes": { "name": { "before": "b", "after": "c" } } }],
            })
        );
    }
}
