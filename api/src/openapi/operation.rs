//! One operation of the document, from the declaration of its route.

use std::collections::BTreeMap;

use api_types::routes::{Audit, Declaration, ErrorCase, Permission, Reads, RouteInfo};
use serde_json::{Value, json};

use super::derived::reference_to;
use super::parameters::parameters;
use super::reference;

const JSON: &str = "application/json";

/// The headers of an answer from the read models, each with its name in `components/headers`.
const READ_HEADERS: [(&str, &str); 4] = [
    ("X-Log-Index", "LogIndex"),
    ("X-Staleness-Ms", "Staleness"),
    ("X-Leader", "Leader"),
    ("X-Behind", "Behind"),
];

pub(super) fn operation(route: &Declaration, components: &Value) -> Value {
    let mut operation = json!({
        "operationId": operation_id(route),
        "summary": route.summary.trim(),
        "security": security(route.info.permission),
    });
    let parameters = parameters(route, components);
    if !parameters.is_empty() {
        operation["parameters"] = parameters.into();
    }
    if has_body(route) {
        operation["requestBody"] = request_body(route);
    }
    operation["responses"] = json!(responses(route));
    operation
}

/// `addRole` for `ADD_ROLE`, unless the route has an id of its own.
fn operation_id(route: &Declaration) -> String {
    if let Some(id) = route.docs.operation_id {
        return id.to_owned();
    }
    let mut id = String::new();
    for word in route.name.split('_') {
        let (capital, rest) = word.split_at(if id.is_empty() { 0 } else { 1 });
        id.push_str(capital);
        id.push_str(&rest.to_lowercase());
    }
    id
}

fn has_body(route: &Declaration) -> bool {
    route.body.is_some() || !route.docs.body_media.is_empty()
}

fn request_body(route: &Declaration) -> Value {
    let mut body = json!({ "required": !route.docs.is_body_optional });
    if let Some(description) = route.docs.body_description {
        body["description"] = description.into();
    }
    let schema = route.body.and_then(reference_to);
    body["content"] = content(route, route.docs.body_media, schema.as_ref());
    body
}

/// The schema of each media type, or of JSON if none is named. `declared` is that of the route's
/// type.
fn content(route: &Declaration, media: &[&str], declared: Option<&Value>) -> Value {
    let media = if media.is_empty() { &[JSON] } else { media };
    let mut content = json!({});
    for name in media {
        content[*name]["schema"] = match (*name, declared) {
            (JSON | "application/merge-patch+json", Some(schema)) => schema.clone(),
            (JSON, None) => serde_json::from_str(route.docs.raw_json_schema.unwrap()).unwrap(),
            _ if name.starts_with("text/") || name.ends_with("ndjson") => {
                json!({ "type": "string" })
            }
            _ => json!({ "type": "string", "format": "binary" }),
        };
    }
    content
}

fn responses(route: &Declaration) -> BTreeMap<u16, Value> {
    let mut responses = BTreeMap::new();
    for (status, name) in implied_errors(route) {
        responses.insert(status, reference("responses", name));
    }
    for error in route.docs.errors {
        match *error {
            ErrorCase::Never(status) => responses.remove(&status),
            ErrorCase::Shared(status, name) => {
                responses.insert(status, reference("responses", name))
            }
            ErrorCase::Described(status, text) => {
                responses.insert(status, problem_response(&json!({ "description": text })))
            }
        };
    }
    let status = route.docs.answer.map_or(200, |answer| answer.status);
    responses.insert(status, answer(route));
    if let Some(other) = route.docs.other_answer {
        let mut response = json!({ "description": other.description });
        if let Some(name) = other.schema {
            response["content"][JSON]["schema"] = reference("schemas", name);
        }
        responses.insert(other.status, response);
    }
    if route.docs.reads.is_some()
        && let Some(response) = responses.get_mut(&200)
    {
        for (header, name) in READ_HEADERS {
            response["headers"][header] = reference("headers", name);
        }
        if response["headers"]["ETag"].is_null() {
            response["headers"]["ETag"] = reference("headers", "ETag");
        }
    }
    if route.info.can_wait
        && let Some(response) = responses.get_mut(&202)
    {
        response["headers"]["Location"] = reference("headers", "Location");
    }
    responses
}

fn answer(route: &Declaration) -> Value {
    let description = match route.docs.answer {
        Some(answer) => answer.description,
        None if route.info.method.is_safe() => "The answer.",
        None => "Done.",
    };
    let mut response = json!({ "description": description });
    let schema = reference_to(route.answer);
    if schema.is_some() || !route.docs.answer_media.is_empty() {
        response["content"] = content(route, route.docs.answer_media, schema.as_ref());
    }
    if let Some((name, description)) = route.docs.answer_header {
        response["headers"][name] =
            json!({ "schema": { "type": "string" }, "description": description });
    }
    response
}

/// Statuses with their names in `components/responses`.
fn implied_errors(declaration: &Declaration) -> Vec<(u16, &'static str)> {
    let route = &declaration.info;
    let forbidden = match (route.method.is_safe(), accepts_session(route)) {
        (true, _) => "Forbidden",
        (false, true) => "ForbiddenOrCrossSite",
        (false, false) => "CrossSiteOrLocalOnly",
    };
    let unavailable = match declaration.docs.reads {
        None => "Unavailable",
        Some(Reads::Present) => "NotConfirmed",
        Some(Reads::Past) => "StillFolding",
    };
    let mut errors = vec![
        (400, "Unreadable"),
        (401, "Unauthenticated"),
        (403, forbidden),
        (404, "NotFound"),
        (421, "UnknownHost"),
        (500, "Internal"),
        (503, unavailable),
    ];
    if !route.method.is_safe() {
        errors.extend([
            (409, "Refused"),
            (422, "InvalidField"),
            (429, "TooManyAttempts"),
        ]);
    }
    if route.audit == Audit::Event {
        errors.push((507, "DiskLow"));
    }
    if route.takes_if_match() {
        errors.push((412, "ChangedMeanwhile"));
    }
    if route.is_paged {
        errors.push((409, "ListChanged"));
    }
    if has_body(declaration) {
        errors.extend([
            (408, "IncompleteBody"),
            (413, "BodyTooLarge"),
            (415, "UnsupportedMediaType"),
        ]);
    }
    errors
}

/// The response of an error, from an object with its description.
pub(super) fn problem_response(error: &Value) -> Value {
    let mut response = error.clone();
    response["content"] =
        json!({ "application/problem+json": { "schema": reference("schemas", "Problem") } });
    response
}

fn security(permission: Permission) -> Value {
    match permission {
        Permission::Public => json!([]),
        Permission::SignedIn | Permission::Has(_) | Permission::HasInOwn(_) => {
            json!([{ "session": [] }, { "local_token": [] }, { "api_token": [] }])
        }
        Permission::UseHostShell => json!([{ "local_token": [] }]),
        Permission::ReadPublishedFeed => {
            json!([{}, { "session": [] }, { "local_token": [] }, { "api_token": [] }])
        }
        Permission::ReadMetrics => panic!("metrics have no route of the API"),
    }
}

pub(super) fn accepts_session(route: &RouteInfo) -> bool {
    !matches!(
        route.permission,
        Permission::Public | Permission::UseHostShell
    )
}
