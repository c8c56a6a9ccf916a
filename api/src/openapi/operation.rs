//! One operation of the document: what its `Route` says, and what `openapi/operations/` adds.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Object;
use crate::authorize::Permission;
use crate::routes::{Audit, Route};

/// The headers of an answer from the read models, each with its name in `components/headers`.
const READ_HEADERS: [(&str, &str); 4] = [
    ("X-Log-Index", "LogIndex"),
    ("X-Staleness-Ms", "Staleness"),
    ("X-Leader", "Leader"),
    ("X-Behind", "Behind"),
];

/// An entry of `openapi/operations/`. A string in place of an object names a component.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct OperationDocs {
    operation_id: String,
    summary: String,
    reads: Option<Reads>,
    /// Parameters beside those that the route implies.
    #[serde(default)]
    parameters: Vec<Value>,
    /// Shared parameters that the route implies and its handler ignores.
    #[serde(default)]
    without_parameters: Vec<String>,
    request_body: Option<Value>,
    /// The successful responses, by status.
    responses: Object,
    /// The errors that differ from those that the route implies, by status. Null removes one.
    #[serde(default)]
    errors: Object,
}

/// Which states of the read models a handler can show.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reads {
    Present,
    Past,
}

impl OperationDocs {
    pub(super) fn operation(&self, route: &Route, components: &Value) -> Value {
        let mut operation = json!({
            "operationId": self.operation_id,
            "summary": self.summary,
            "security": security(route.permission),
        });
        let parameters = self.parameters(route, components);
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        match &self.request_body {
            Some(Value::String(schema)) => {
                operation["requestBody"] =
                    json!({ "required": true, "content": json_content(schema) });
            }
            Some(body) => operation["requestBody"] = body.clone(),
            None => {}
        }
        operation["responses"] = json!(self.responses(route));
        operation
    }

    fn parameters(&self, route: &Route, components: &Value) -> Vec<Value> {
        let is_own = |name: &str| {
            self.parameters
                .iter()
                .any(|parameter| parameter["in"] == "path" && parameter["name"] == name)
        };
        let in_path = route
            .path
            .split('/')
            .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        let in_path = in_path.filter(|name| !is_own(name)).map(|name| {
            let mut shared = components["parameters"].as_object().unwrap().iter();
            let found = shared.find(|(_, shared)| shared["in"] == "path" && shared["name"] == name);
            let (key, _) =
                found.unwrap_or_else(|| panic!("no parameter describes {name} in {}", route.path));
            reference("parameters", key)
        });
        let documented = self
            .parameters
            .iter()
            .map(|parameter| match parameter.as_str() {
                Some(name) => reference("parameters", name),
                None => parameter.clone(),
            });
        let mut implied = match self.reads {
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
        implied.retain(|name| {
            !self
                .without_parameters
                .iter()
                .any(|ignored| ignored == name)
        });
        in_path
            .chain(documented)
            .chain(
                implied
                    .into_iter()
                    .map(|name| reference("parameters", name)),
            )
            .collect()
    }

    fn responses(&self, route: &Route) -> BTreeMap<&str, Value> {
        let implied = self.implied_errors(route).into_iter();
        let mut responses: BTreeMap<_, _> = implied
            .map(|(status, name)| (status, reference("responses", name)))
            .collect();
        for (status, error) in &self.errors {
            match error.as_str() {
                Some(name) => responses.insert(status, reference("responses", name)),
                None if error.is_null() => responses.remove(status.as_str()),
                None => responses.insert(status, problem_response(error)),
            };
        }
        for (status, response) in &self.responses {
            let mut response = response.clone();
            if let Some(schema) = response["content"].as_str() {
                response["content"] = json_content(schema);
            }
            if self.reads.is_some() && status == "200" {
                for (header, name) in READ_HEADERS {
                    response["headers"][header] = reference("headers", name);
                }
                if response["headers"]["ETag"].is_null() {
                    response["headers"]["ETag"] = reference("headers", "ETag");
                }
            }
            if route.can_wait && status == "202" {
                response["headers"]["Location"] = reference("headers", "Location");
            }
            responses.insert(status, response);
        }
        responses
    }

    /// Statuses with their names in `components/responses`.
    fn implied_errors(&self, route: &Route) -> Vec<(&'static str, &'static str)> {
        let forbidden = match (route.method.is_safe(), accepts_session(route)) {
            (true, _) => "Forbidden",
            (false, true) => "ForbiddenOrCrossSite",
            (false, false) => "CrossSiteOrLocalOnly",
        };
        let unavailable = match self.reads {
            None => "Unavailable",
            Some(Reads::Present) => "NotConfirmed",
            Some(Reads::Past) => "StillFolding",
        };
        let mut errors = vec![
            ("400", "Unreadable"),
            ("401", "Unauthenticated"),
            ("403", forbidden),
            ("404", "NotFound"),
            ("421", "UnknownHost"),
            ("500", "Internal"),
            ("503", unavailable),
        ];
        if !route.method.is_safe() {
            errors.extend([
                ("409", "Refused"),
                ("422", "InvalidField"),
                ("429", "TooManyAttempts"),
            ]);
        }
        if route.audit == Audit::Event {
            errors.push(("507", "DiskLow"));
        }
        if route.takes_if_match() {
            errors.push(("412", "ChangedMeanwhile"));
        }
        if route.is_paged {
            errors.push(("409", "ListChanged"));
        }
        if self.request_body.is_some() {
            errors.extend([
                ("408", "IncompleteBody"),
                ("413", "BodyTooLarge"),
                ("415", "UnsupportedMediaType"),
            ]);
        }
        errors
    }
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

fn accepts_session(route: &Route) -> bool {
    !matches!(
        route.permission,
        Permission::Public | Permission::UseHostShell
    )
}

fn json_content(schema: &str) -> Value {
    json!({ "application/json": { "schema": reference("schemas", schema) } })
}

fn reference(kind: &str, name: &str) -> Value {
    json!({ "$ref": format!("#/components/{kind}/{name}") })
}
