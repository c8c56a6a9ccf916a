//! The attack log with millions of attacks: replay time, memory, and the answer time of each query.

use std::fs::File;
use std::hint::black_box;
use std::io::{BufWriter, Write};
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{Actor, AttackEvent, AttackObserved, EndpointNamed, Event, Text};
use log_format::ids::{CommandId, LogIndex, Origin, Salt};
use log_format::time::Timestamp;
use projections::common::Page;
use projections::inventory::MAX_ENDPOINTS;
use projections::model::ReadModels;
use projections::protection::{AttackFilter, AttackLog, AttackOrder, Dimension, KnownNames};
use serde::Serialize;

use super::measurement::{self, Times, micros, processor_time, rounded};
use super::rows::Rows;

/// The time of the last attack, the same in every run.
const END: Timestamp = Timestamp::from_seconds(1_700_000_000);
const SEED: u64 = 1;
/// How often each query runs: enough for a 99th percentile with one disturbed run.
const RUNS_PER_QUERY: usize = 200;
/// A slow query runs less often, so that it takes about this long in total.
const MAX_TIME_PER_QUERY: Duration = Duration::from_secs(10);
/// Attacks per page.
const PER_PAGE: usize = 15;

#[derive(Serialize)]
struct FoldMeasurement {
    attacks: usize,
    seconds: f64,
    bytes_an_attack: f64,
}

/// Replays the attacks and measures the queries.
pub(super) fn run(rows: u64) -> anyhow::Result<()> {
    let mut views = ReadModels::default();
    let mut spent = Duration::ZERO;
    let mut block = Vec::new();
    let entries = Rows::new(rows, SEED, END).map(|envelope| envelope.encode());
    for (index, entry) in (1..).map(LogIndex::new).zip(entries) {
        block.push((index, entry?));
        if block.len() == 16_384 || index.get() == rows {
            let started = processor_time()?;
            for (index, entry) in block.drain(..) {
                views.evolve(
                    index,
                    &Envelope::decode(&entry).context("decode an entry that was just encoded")?,
                );
            }
            spent += processor_time()?.saturating_sub(started);
        }
    }
    let log = &views.attacks;
    measurement::print_figure(
        "query",
        "folded",
        FoldMeasurement {
            attacks: log.len(),
            seconds: rounded(spent.as_secs_f64(), 2),
            bytes_an_attack: rounded(ratio(log.bytes(), log.len()), 1),
        },
    );
    measure_queries(&views);
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "no benchmark counts to 2^52")]
fn ratio(part: usize, whole: usize) -> f64 {
    part as f64 / whole.max(1) as f64
}

/// Measures the queries of the console and its users.
fn measure_queries(views: &ReadModels) {
    let log = &views.attacks;
    let all = || AttackFilter::kept_at(END);
    let days = |days: u64| all().within(Some(END.before(Duration::from_secs(days * 86_400))), None);
    let names = known_names();
    let search = |text: &str| all().matching(text, &names).unwrap_or_else(|_| all());
    let measure_page = |name, filter: AttackFilter, number: usize| {
        let measure_page = Page {
            skip: (number - 1) * PER_PAGE,
            take: PER_PAGE,
        };
        measure_query(name, log, move |log| {
            log.find(&filter, AttackOrder::Newest, measure_page).len()
        });
    };
    measure_page("newest-page", all(), 1);
    measure_page("page-1000", all(), 1_000);
    measure_page("page-of-a-rare-type", search("type:DNS"), 1);
    measure_page("search-common-agent", search("ua:scanner"), 1);
    measure_page("search-no-match", search("nobody-says-this"), 1);
    measure_page("search-network", search("from:45.0.0.0/8"), 1);
    // This includes the time for turning ten thousand names into addresses.
    measure_query("search-customer", log, |log| {
        let measure_page = Page {
            skip: 0,
            take: PER_PAGE,
        };
        log.find(
            &search("customer:\"customer 100\""),
            AttackOrder::Newest,
            measure_page,
        )
        .len()
    });
    let range = (
        Some(END.before(Duration::from_secs(30 * 86_400))),
        Some(END.before(Duration::from_secs(10 * 86_400))),
    );
    measure_page(
        "search-in-a-range-of-a-type",
        search("type:OPTIONS scanner").within(range.0, range.1),
        1,
    );
    let filter = search("type:OPTIONS ua:scanner");
    measure_query("total-of-a-search-of-a-type", log, move |log| {
        log.count(&filter)
    });
    for (countries, endpoints, range) in [
        ("countries-24-hours", "endpoints-24-hours", days(1)),
        ("countries-30-days", "endpoints-30-days", days(30)),
        ("countries-90-days", "endpoints-90-days", days(90)),
    ] {
        for (name, by) in [
            (countries, Dimension::Country),
            (endpoints, Dimension::Endpoint),
        ] {
            let filter = range.clone();
            measure_query(name, log, move |log| {
                log.count_by(&filter, by, PER_PAGE).len()
            });
        }
    }
    let filter = days(90);
    measure_query("rate-90-days", log, move |log| {
        log.count_per_bucket(&filter, Duration::from_secs(3_600))
            .len()
    });
    let filter = days(1);
    let first = Page {
        skip: 0,
        take: PER_PAGE,
    };
    measure_query("sources-24-hours", log, move |log| {
        log.by_source(&filter, first).total
    });
    let filter = days(90);
    measure_query("sources-90-days", log, move |log| {
        log.by_source(&filter, first).total
    });
    measure_query("summary", log, |_| views.summary(END, PER_PAGE).kinds.len());
}

/// Ten thousand telephone systems of a thousand customers; some are among the victims.
fn known_names() -> KnownNames {
    let mut views = ReadModels::default();
    let systems = (0..MAX_ENDPOINTS).map(|number| {
        let [.., third, last] = number.to_be_bytes();
        let network = IpNet::from(IpAddr::from([45, 141, 164 + third, last]));
        let text = |kind: &str, number: usize| Text::new(format!("{kind} {number}").as_bytes());
        let name = text("system", number);
        let customer = text("customer", number % 1_000);
        EndpointNamed {
            network,
            name,
            customer,
            by: Actor::System,
        }
        .into()
    });
    let recorded = |event| Recorded {
        observed_at: END,
        salt: Salt::default(),
        event,
    };
    let (host, incarnation, sequence) = Default::default();
    let envelope = Envelope {
        command: CommandId::default(),
        origin: Origin {
            host,
            incarnation,
            sequence,
        },
        accepted_at: END,
        events: systems.map(recorded).collect(),
    };
    views.evolve(LogIndex::new(1), &envelope);
    KnownNames {
        hosts: Vec::new(),
        endpoints: views.model.endpoints,
    }
}

#[derive(Serialize)]
struct QueryMeasurement {
    p50_us: f64,
    p99_us: f64,
    answer: usize,
    times: usize,
}

/// Measures one query. Each run starts with a copy of the log, as in the API.
fn measure_query(name: &str, log: &AttackLog, question: impl Fn(&AttackLog) -> usize) {
    let mut times = Times::default();
    let mut answer = 0;
    let began = Instant::now();
    while times.count() < RUNS_PER_QUERY && began.elapsed() < MAX_TIME_PER_QUERY {
        let started = Instant::now();
        answer = black_box(question(&log.clone()));
        times.push(started.elapsed());
    }
    let p50_us = micros(times.percentile_per_mille(500));
    let p99_us = micros(times.percentile_per_mille(990));
    measurement::print_figure(
        "query",
        name,
        QueryMeasurement {
            p50_us,
            p99_us,
            answer,
            times: times.count(),
        },
    );
}

/// Writes the same attacks for other databases, as tab-separated lines.
pub(super) fn write_rows(rows: u64, path: &Path) -> anyhow::Result<()> {
    let file = File::create(path).with_context(|| format!("create {}", path.display()))?;
    let mut out = BufWriter::with_capacity(1 << 20, file);
    for (
        number,
        Envelope {
            accepted_at,
            origin,
            events,
            ..
        },
    ) in (1..).zip(Rows::new(rows, SEED, END))
    {
        for Recorded { event, .. } in &events {
            let Event::Attack(AttackEvent::Observed(attack)) = event else {
                continue;
            };
            let AttackObserved {
                source,
                victim,
                attack,
                user_agent,
                account,
                line,
                country,
                ..
            } = attack;
            let country = country
                .map(|country| country.to_string())
                .unwrap_or_default();
            let agent = user_agent.visible();
            let account = account.visible();
            let line = line.visible();
            let at = accepted_at.nanos() / 1_000;
            let host = origin.host;
            writeln!(
                out,
                "{number}\t{at}\t{source}\t{victim}\t{}\t{agent}\t{country}\t{host}\t{account}\t{line}",
                attack.name()
            )?;
        }
    }
    out.flush().context("write the attacks")
}
