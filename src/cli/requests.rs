//! Requests to a host's API, with the types of `api-types`. An error becomes the matching
//! [`Failure`].

use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use api_types::access::{Problem, ProblemCode};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use crate::client::ChangeRequest;
use crate::{Answer, Failure, Host, output, print};

/// Whether the command was given `--confirm`.
static IS_CONFIRMED: AtomicBool = AtomicBool::new(false);

/// An answer, or a part of one, that may also be printed as JSON. It dereferences to a `T`, but
/// serializes as the host sent it, including the members that this version does not know.
#[derive(Debug, Clone, PartialEq)]
pub struct Received<T> {
    pub typed: T,
    json: Value,
}

impl<T> Deref for Received<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.typed
    }
}

/// Wraps a value that the command has built itself, for example from a host's files.
impl<T: Serialize> From<T> for Received<T> {
    fn from(typed: T) -> Self {
        Self {
            json: serde_json::to_value(&typed).unwrap_or_default(),
            typed,
        }
    }
}

impl<T> Serialize for Received<T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(out)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Received<T> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(json)?;
        Ok(Self {
            typed: T::deserialize(&json).map_err(D::Error::custom)?,
            json,
        })
    }
}

pub fn get<T: DeserializeOwned>(host: &Host, path: &str) -> Result<T, Failure> {
    parse_response(block_on(host.client()?.get(path))?)
}

/// Records that `--confirm` was given, so that changes go through even if the host warns that they
/// are harmful.
pub fn set_confirmed() {
    IS_CONFIRMED.store(true, Ordering::Relaxed);
}

/// Sends a change. If the host refuses it as harmful and `--confirm` was given, it is sent again
/// with the confirmation. That way only routes that know the parameter get it.
fn send_with_confirmation(
    request: &ChangeRequest,
    send_to: impl Fn(&ChangeRequest) -> Result<Answer, Failure>,
) -> Result<Answer, Failure> {
    let answer = send_to(request)?;
    if !IS_CONFIRMED.load(Ordering::Relaxed) || answer.body.get("harm").is_none() {
        return Ok(answer);
    }
    send_to(&request.clone().with_query("confirm=true"))
}

/// Sends a change. Its answer becomes a part of the command's result; with `IgnoredAny` as `T` it
/// is not read.
pub fn send<T: DeserializeOwned>(
    host: &Host,
    request: &ChangeRequest,
    body: &impl Serialize,
) -> Result<T, Failure> {
    let body = to_json_body(body)?;
    parse_and_record_response(send_with_confirmation(request, |request| {
        block_on(host.client()?.send(request, Some(&body)))
    })?)
}

/// Sends a change without a body.
pub fn send_empty<T: DeserializeOwned>(host: &Host, request: &ChangeRequest) -> Result<T, Failure> {
    parse_and_record_response(send_with_confirmation(request, |request| {
        block_on(host.client()?.send(request, None))
    })?)
}

/// Reads `read_path`, and sends a change whose body depends on what was read. `edit` is called
/// again if a concurrent change intervenes. A body that names only the changed fields does not need
/// this, since the host retries it.
pub fn read_modify_write<Shown: DeserializeOwned, Body: Serialize, Written: DeserializeOwned>(
    host: &Host,
    read_path: &str,
    request: &ChangeRequest,
    edit: impl Fn(Shown) -> Result<Body, Failure>,
) -> Result<Written, Failure> {
    let mut round = 1;
    loop {
        let current = block_on(host.client()?.get(read_path))?;
        let tag = current.tag;
        let body = to_json_body(&edit(parse_response(current)?)?)?;
        let version = tag.context("the host's answer has no ETag")?;
        let answer = send_with_confirmation(request, |request| {
            block_on(host.client()?.send_if_unchanged(request, &body, version))
        })?;
        if answer.status != 412 || round == api_types::MAX_CHANGE_ROUNDS {
            return parse_and_record_response(answer);
        }
        round += 1;
    }
}

/// The body of a request, for a caller that uses the `Client` itself.
pub fn to_json_body(body: &impl Serialize) -> Result<Value, Failure> {
    Ok(serde_json::to_value(body).context("write the request")?)
}

/// Reads a successful answer.
pub fn parse_response<T: DeserializeOwned>(answer: Answer) -> Result<T, Failure> {
    parse(&body_or_failure(answer)?)
}

/// Reads the answer to a change, and adds it to the command's result.
pub fn parse_and_record_response<T: DeserializeOwned>(answer: Answer) -> Result<T, Failure> {
    parse(&body_or_failure(answer).inspect(output::merge_into_result)?)
}

fn parse<T: DeserializeOwned>(body: &Value) -> Result<T, Failure> {
    Ok(T::deserialize(body).context("read the host's answer")?)
}

/// Warns that an answer may be out of date.
pub fn lag_warning(behind: &str) -> String {
    let reason = match behind {
        "0" | "unknown" => "it has no contact with the leader".to_owned(),
        "1" => "it is 1 entry behind".to_owned(),
        entries => format!("it is {entries} entries behind"),
    };
    format!(
        "this host has not caught up with the cluster: {reason}, so this answer may be out of date; ask \
         again, or ask another host"
    )
}

pub fn block_on<T, E>(work: impl Future<Output = Result<T, E>>) -> Result<T, Failure>
where
    Failure: From<E>,
{
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    Ok(runtime.map_err(anyhow::Error::from)?.block_on(work)?)
}

/// Returns the body of a successful answer, and turns any other answer into a [`Failure`].
pub fn body_or_failure(answer: Answer) -> Result<serde_json::Value, Failure> {
    if let Some(behind) = &answer.behind {
        eprintln!("{}", lag_warning(behind));
    }
    if (200..=299).contains(&answer.status) {
        return Ok(answer.body);
    }
    // An error from another HTTP server, such as a proxy, has no code.
    let Problem {
        code,
        detail,
        removed,
        ..
    } = Problem::deserialize(&answer.body).unwrap_or_default();
    match (answer.status, code) {
        (_, ProblemCode::NoLeader) if removed == Some(true) => Err(Failure::Removed),
        (_, ProblemCode::NoLeader) => Err(Failure::NoLeader),
        (_, ProblemCode::OutcomeUnknown) => Err(Failure::Failed(anyhow::anyhow!(
            "no confirmation came in time, so the change may or may not be in effect; check with `palisade blocks`, \
             `palisade cluster status` or `palisade audit list`, and repeat it if needed"
        ))),
        (status, code) if code == ProblemCode::default() => Err(Failure::Failed(anyhow::anyhow!(
            "the server answered {status}, but not as Palisade does; is this the address of a console?"
        ))),
        (_, ProblemCode::WouldHarm) => Err(Failure::Refused(format!("{detail} (--confirm)"))),
        (400 | 422, _) => Err(Failure::Usage(detail)),
        (403 | 404 | 409 | 412, _) => Err(Failure::Refused(detail)),
        (_, ProblemCode::SiteUnreachable) => Err(Failure::Failed(anyhow::anyhow!(
            print::escape_for_terminal(&detail)
        ))),
        (status, code) => Err(Failure::Failed(anyhow::anyhow!(
            "the host answered {status} {code}: {detail}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use api_types::List;

    use super::*;

    #[test]
    fn json_keeps_the_members_that_the_type_lacks() {
        let sent = r#"{"newer":true,"total":2}"#;
        let list: Received<List<u8>> = serde_json::from_str(sent).unwrap();
        assert_eq!((list.total, list.items.len()), (2, 0));
        assert_eq!(serde_json::to_string(&list).unwrap(), sent);
    }
}
