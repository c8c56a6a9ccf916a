//! `palisade selftest`: tests whether a host's firewall protects its telephone systems.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use std::time::Duration;

use clap::Args;
use log_format::time::Timestamp;
use projections::read::moment;
use serde_json::{Value, json};

use super::{Client, Failure, Format, Host, block_on, checked, output};

/// How often the progress of a test is read.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// Maximum number of reads: ten minutes, longer than the longest test.
const MAX_POLLS: u32 = 3_000;
/// Maximum number of passed systems per host in `cluster status`.
const MAX_PASSED_SHOWN: usize = 5;

#[derive(Args)]
pub struct Arguments {
    /// Id or name of the host to test [default: the host of --config]
    #[arg(value_name = "HOST")]
    tested: Option<String>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub fn run(Arguments { tested, format, host }: &Arguments) -> Result<(), Failure> {
    let client = host.client()?;
    let test = block_on(test(&client, tested.as_deref()))?;
    match format {
        Format::Json => output::document(&test),
        Format::Text => {
            test["systems"].as_array().into_iter().flatten().for_each(|system| println!("{}", line(system)))
        }
    }
    verdict(&test)
}

/// Starts a test and waits for its end.
async fn test(client: &Client, host: Option<&str>) -> Result<Value, Failure> {
    let host = match host {
        None => None,
        Some(wanted) => Some(id_of(wanted, &checked(client.ask("GET", "/cluster", None).await?)?)?),
    };
    checked(client.ask("POST", "/selftest", Some(&json!({ "host": host }))).await?)?;
    let path = host.map_or_else(|| "/selftest".to_owned(), |host| format!("/selftest?host={host}"));
    let mut every = tokio::time::interval(POLL_EVERY);
    for _ in 0..MAX_POLLS {
        every.tick().await;
        let test = checked(client.ask("GET", &path, None).await?)?;
        if test["running"] == false {
            return Ok(test);
        }
    }
    Err(Failure::Failed(anyhow::anyhow!(
        "the test is still running; `palisade cluster status` will show its result"
    )))
}

/// The id of the host with this id or name.
fn id_of(wanted: &str, cluster: &Value) -> Result<String, Failure> {
    let hosts = cluster["hosts"].as_array().into_iter().flatten();
    let found = hosts.clone().find(|host| host["name"] == wanted || host["id"] == wanted);
    found.and_then(|host| host["id"].as_str()).map(str::to_owned).ok_or_else(|| {
        let names: Vec<&str> = hosts.filter_map(|host| host["name"].as_str()).collect();
        Failure::Usage(format!(
            "'{wanted}' is not the id or name of a host; the hosts are {}",
            names.join(", ")
        ))
    })
}

/// A test succeeds only if at least one system was tested and all of them passed.
fn verdict(test: &Value) -> Result<(), Failure> {
    let failed = |reason: String| Err(Failure::Failed(anyhow::anyhow!(reason)));
    if let Some(reason) = test["failure"].as_str().filter(|reason| !reason.is_empty()) {
        return failed(format!("the test was interrupted: {reason}"));
    }
    let outcomes =
        test["systems"].as_array().into_iter().flatten().filter_map(|system| system["outcome"].as_str());
    let (passed, others): (Vec<&str>, Vec<&str>) = outcomes.partition(|outcome| *outcome == "passed");
    match (passed.len(), others.len()) {
        (0, 0) => failed(
            "no telephone system answered behind this host; name yours in sensor.protects, such as \
             protects = [\"203.0.113.10:5060\"]"
                .to_owned(),
        ),
        (_, 0) => Ok(()),
        (passed, others) => {
            failed(format!("{others} of {} telephone systems failed the test", passed + others))
        }
    }
}

/// A system and the result of its test.
fn line(system: &Value) -> String {
    let address = system["system"].as_str().unwrap_or_default();
    let result = result(system["outcome"].as_str(), system["detail"].as_str().unwrap_or_default());
    format!("{address:<24} {result}")
}

fn result(outcome: Option<&str>, detail: &str) -> String {
    let result = match outcome {
        Some("passed") => "passed",
        Some("unprotected") => "NOT protected",
        Some("unanswered") => "no answer",
        Some("silent-afterwards") => "no answer after the test",
        Some(other) => other,
        None => "not tested",
    };
    if detail.is_empty() { result.to_owned() } else { format!("{result}: {detail}") }
}

/// Test results of the telephone systems behind a host of `GET /cluster`, failed ones first.
pub fn protection(host: &Value) -> Vec<String> {
    let systems: Vec<&Value> = host["protection"].as_array().into_iter().flatten().collect();
    let (passed, others): (Vec<&Value>, Vec<&Value>) =
        systems.into_iter().partition(|system| system["outcome"] == "passed");
    let time = |at: &Value| at.as_str().and_then(Timestamp::parse).map(moment);
    let mut lines: Vec<String> = others
        .iter()
        .map(|system| {
            let result = result(system["outcome"].as_str(), system["detail"].as_str().unwrap_or_default());
            let last = time(&system["passed_at"])
                .map_or("never passed".to_owned(), |at| format!("last passed {at}"));
            format!("{} {result} ({last})", system["system"].as_str().unwrap_or_default())
        })
        .collect();
    let shown = passed.iter().take(MAX_PASSED_SHOWN).map(|system| {
        let at = time(&system["passed_at"]).unwrap_or_default();
        format!("{} is protected, tested {at}", system["system"].as_str().unwrap_or_default())
    });
    lines.extend(shown);
    if let Some(more @ 1..) = passed.len().checked_sub(MAX_PASSED_SHOWN) {
        lines.push(format!("{more} more telephone systems are protected"));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(outcomes: &[Option<&str>]) -> Value {
        let systems = outcomes
            .iter()
            .map(|outcome| json!({ "system": "192.0.2.1:5060", "outcome": outcome, "detail": "" }));
        json!({ "failure": "", "systems": systems.collect::<Vec<_>>() })
    }

    #[test]
    fn only_a_test_with_passed_systems_is_a_success() {
        assert!(verdict(&ended(&[Some("passed"), None])).is_ok());
        for (outcomes, expected) in [
            (&[Some("passed"), Some("unprotected")][..], "1 of 2 telephone systems failed the test"),
            (&[Some("unanswered")], "1 of 1"),
            (&[None], "sensor.protects"),
            (&[], "sensor.protects"),
        ] {
            let failure = verdict(&ended(outcomes)).unwrap_err();
            assert!(failure.exit_code() == 1 && failure.to_string().contains(expected), "{failure}");
        }
        assert!(
            verdict(&json!({ "failure": "gone", "systems": [] })).unwrap_err().to_string().contains("gone")
        );
    }

    #[test]
    fn a_host_is_found_by_name_and_id() {
        let cluster = json!({ "hosts": [{ "id": "1", "name": "zagreb" }, { "id": "2", "name": "split" }] });
        assert_eq!(id_of("split", &cluster).unwrap(), "2");
        assert_eq!(id_of("1", &cluster).unwrap(), "1");
        let failure = id_of("rijeka", &cluster).unwrap_err();
        assert!(failure.exit_code() == 2 && failure.to_string().contains("zagreb, split"), "{failure}");
    }

    #[test]
    fn unprotected_systems_come_first() {
        let test = |system: &str, outcome: &str, detail: &str| {
            let at = "2026-01-02T03:04:05.000000Z";
            json!({ "system": system, "outcome": outcome, "detail": detail, "tested_at": at, "passed_at": at })
        };
        let mut systems: Vec<Value> =
            (1..=7).map(|number| test(&format!("192.0.2.{number}:5060"), "passed", "")).collect();
        systems.push(test("192.0.2.9:5060", "unprotected", "this host only watches"));
        let lines = protection(&json!({ "protection": systems }));
        let first =
            "192.0.2.9:5060 NOT protected: this host only watches (last passed 2026-01-02 03:04:05 UTC)";
        assert_eq!((lines.len(), lines[0].as_str()), (7, first));
        assert_eq!(lines[1], "192.0.2.1:5060 is protected, tested 2026-01-02 03:04:05 UTC");
        assert_eq!(lines[6], "2 more telephone systems are protected");
        assert!(protection(&json!({})).is_empty());
    }
}
