//! `palisade selftest`: tests whether a host's firewall protects its telephone systems.

use std::time::Duration;

use api_types::Time;
use api_types::cluster::Cluster;
use api_types::protection::{PostSelfTest, Protection, SelfTest, TestOutcome, TestedSystem};
use clap::Args;
use log_format::time::Timestamp;
use projections::common::moment;

use crate::requests;
use crate::requests::Received;
use crate::{Client, Failure, Format, Host, block_on, body_or_failure, output};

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

pub fn run(
    Arguments {
        tested,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    let client = host.client()?;
    let test = block_on(run_test(&client, tested.as_deref()))?;
    match format {
        Format::Json => output::print_document(&test),
        Format::Text => {
            for system in &test.systems {
                println!("{}", format_tested_system(system));
            }
        }
    }
    require_passed(&test)
}

/// Starts a test and waits for its end.
async fn run_test(client: &Client, host: Option<&str>) -> Result<Received<SelfTest>, Failure> {
    let host = match host {
        None => None,
        Some(id_or_name) => Some(find_host_id(
            id_or_name,
            &requests::parse_response(client.get(&api_path!(SHOW_CLUSTER)).await?)?,
        )?),
    };
    let body = requests::to_json_body(&PostSelfTest { host: host.clone() })?;
    body_or_failure(
        client
            .send(&api_change!(START_SELF_TEST), Some(&body))
            .await?,
    )?;
    let path = host.map_or_else(
        || api_path!(SHOW_SELF_TEST),
        |host| format!("{}?host={host}", api_path!(SHOW_SELF_TEST)),
    );
    let mut ticker = tokio::time::interval(POLL_EVERY);
    for _ in 0..MAX_POLLS {
        ticker.tick().await;
        let test: Received<SelfTest> = requests::parse_response(client.get(&path).await?)?;
        if !test.running {
            return Ok(test);
        }
    }
    Err(Failure::Failed(anyhow::anyhow!(
        "the test is still running; `palisade cluster status` will show its result"
    )))
}

/// The id of the host with this id or name.
fn find_host_id(id_or_name: &str, cluster: &Cluster) -> Result<String, Failure> {
    let hosts = cluster.hosts.iter();
    let found = hosts
        .clone()
        .find(|host| host.name == id_or_name || host.id == id_or_name);
    found.map(|host| host.id.clone()).ok_or_else(|| {
        let names: Vec<&str> = hosts.map(|host| host.name.as_str()).collect();
        Failure::Usage(format!(
            "'{id_or_name}' is not the id or name of a host; the hosts are {}",
            names.join(", ")
        ))
    })
}

/// A test succeeds only if at least one system was tested and all of them passed.
fn require_passed(test: &SelfTest) -> Result<(), Failure> {
    let failed = |reason: String| Err(Failure::Failed(anyhow::anyhow!(reason)));
    if !test.failure.is_empty() {
        return failed(format!("the test was interrupted: {}", test.failure));
    }
    let outcomes = test
        .systems
        .iter()
        .filter_map(|system| system.outcome.as_ref());
    let (passed, others): (Vec<&TestOutcome>, Vec<_>) =
        outcomes.partition(|outcome| **outcome == TestOutcome::Passed);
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
fn format_tested_system(
    TestedSystem {
        system,
        outcome,
        detail,
    }: &TestedSystem,
) -> String {
    format!("{system:<24} {}", format_outcome(outcome.as_ref(), detail))
}

fn format_outcome(outcome: Option<&TestOutcome>, detail: &str) -> String {
    let result = match outcome {
        Some(TestOutcome::Passed) => "passed",
        Some(TestOutcome::Unprotected) => "NOT protected",
        Some(TestOutcome::Unanswered) => "no answer",
        Some(TestOutcome::SilentAfterwards) => "no answer after the test",
        Some(TestOutcome::Other(other)) => other,
        None => "not tested",
    };
    if detail.is_empty() {
        result.to_owned()
    } else {
        format!("{result}: {detail}")
    }
}

/// Test results of the telephone systems behind a host, failed ones first.
pub fn protection_lines(systems: &[Protection]) -> Vec<String> {
    let (passed, others): (Vec<&Protection>, Vec<_>) = systems
        .iter()
        .partition(|system| system.outcome == TestOutcome::Passed);
    let passed_at = |system: &Protection| {
        system
            .passed_at
            .as_ref()
            .and_then(|Time(at)| Timestamp::parse(at))
            .map(moment)
    };
    let mut lines: Vec<String> = others
        .iter()
        .map(|system| {
            let result = format_outcome(Some(&system.outcome), &system.detail);
            let last = passed_at(system)
                .map_or("never passed".to_owned(), |at| format!("last passed {at}"));
            format!("{} {result} ({last})", system.system)
        })
        .collect();
    let shown = passed.iter().take(MAX_PASSED_SHOWN).map(|system| {
        format!(
            "{} is protected, tested {}",
            system.system,
            passed_at(system).unwrap_or_default()
        )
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

    fn ended(outcomes: &[Option<TestOutcome>]) -> SelfTest {
        let systems = outcomes.iter().map(|outcome| TestedSystem {
            outcome: outcome.clone(),
            ..TestedSystem::default()
        });
        SelfTest {
            systems: systems.collect(),
            ..SelfTest::default()
        }
    }

    #[test]
    fn only_a_test_with_passed_systems_is_a_success() {
        assert!(require_passed(&ended(&[Some(TestOutcome::Passed), None])).is_ok());
        for (outcomes, expected) in [
            (
                &[Some(TestOutcome::Passed), Some(TestOutcome::Unprotected)][..],
                "1 of 2 telephone systems failed the test",
            ),
            (&[Some(TestOutcome::Unanswered)], "1 of 1"),
            (&[None], "sensor.protects"),
            (&[], "sensor.protects"),
        ] {
            let failure = require_passed(&ended(outcomes)).unwrap_err();
            assert!(
                failure.exit_code() == 1 && failure.to_string().contains(expected),
                "{failure}"
            );
        }
        assert!(
            require_passed(&SelfTest {
                failure: "gone".into(),
                ..SelfTest::default()
            })
            .unwrap_err()
            .to_string()
            .contains("gone")
        );
    }

    #[test]
    fn a_host_is_found_by_name_and_id() {
        let host = |id: &str, name: &str| api_types::cluster::Host {
            id: id.into(),
            name: name.into(),
            ..Default::default()
        };
        let cluster = Cluster {
            hosts: vec![host("1", "zagreb"), host("2", "split")],
            ..Cluster::default()
        };
        assert_eq!(find_host_id("split", &cluster).unwrap(), "2");
        assert_eq!(find_host_id("1", &cluster).unwrap(), "1");
        let failure = find_host_id("rijeka", &cluster).unwrap_err();
        assert!(
            failure.exit_code() == 2 && failure.to_string().contains("zagreb, split"),
            "{failure}"
        );
    }

    #[test]
    fn unprotected_systems_come_first() {
        let test = |system: &str, outcome, detail: &str| {
            let passed_at = Some(Time("2026-01-02T03:04:05.000000Z".into()));
            Protection {
                system: system.into(),
                outcome,
                detail: detail.into(),
                passed_at,
                ..Protection::default()
            }
        };
        let mut systems: Vec<Protection> = (1..=7)
            .map(|number| test(&format!("192.0.2.{number}:5060"), TestOutcome::Passed, ""))
            .collect();
        systems.push(test(
            "192.0.2.9:5060",
            TestOutcome::Unprotected,
            "this host only watches",
        ));
        let lines = protection_lines(&systems);
        let first = "192.0.2.9:5060 NOT protected: this host only watches (last passed 2026-01-02 03:04:05 UTC)";
        assert_eq!((lines.len(), lines[0].as_str()), (7, first));
        assert_eq!(
            lines[1],
            "192.0.2.1:5060 is protected, tested 2026-01-02 03:04:05 UTC"
        );
        assert_eq!(lines[6], "2 more telephone systems are protected");
        assert!(protection_lines(&[]).is_empty());
    }
}
