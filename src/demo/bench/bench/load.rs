//! A running cluster under load. Each connection sends its next write as soon as it has an answer.
//! A write blocks an address, again if it is blocked already. Its note gives the event the size of
//! the benchmark.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use api_types::cluster::Cluster;
use api_types::protection::{PostBatch, PostBlock};
use cli::client::{ChangeRequest, Stream};
use cli::{Client, Failure};
use log_format::codec;
use log_format::event::{
    Actor, AddressBlocked, BlockReason, DenylistEvent, Event, Sanction, Scope, Text,
};
use log_format::ids::BlockId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::measurement::{self, Times, micros, rounded};

/// Size of an event's encoded payload.
const EVENT_BYTES: usize = 256;
/// Connections per loopback address. The host accepts 64 from each address, so further connections
/// use the next address.
const CLIENTS_PER_ADDRESS: u16 = 60;
/// Addresses that each connection blocks in turn.
const ADDRESSES: u16 = 256;
/// Length of a block: longer than any measurement.
const BLOCK_SECONDS: u64 = 86_400;
/// Warm-up for connections, caches and a leader's first entries.
const WARM_UP: Duration = Duration::from_secs(1);
/// Maximum size of an answer's head.
const MAX_HEAD: usize = 8_192;

#[derive(Debug, Clone, Copy)]
pub(super) struct Load {
    pub(super) clients: u16,
    /// Blocks per request.
    pub(super) events: u16,
    /// Duration without the warm-up.
    pub(super) span: Duration,
}

/// The result of one connection.
#[derive(Debug, Default)]
struct ConnectionResult {
    times: Times,
    refused: u64,
}

/// Measures and prints.
pub(super) fn run(client: Client, load: Load) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(anyhow::Error::from)?;
    runtime.block_on(measure(client, load))
}

async fn measure(client: Client, load: Load) -> Result<(), Failure> {
    let role = fetch_role(&client).await?;
    let client = Arc::new(client);
    let started = Instant::now() + WARM_UP;
    let mut connections = Vec::new();
    for number in 0..load.clients {
        let client = Arc::clone(&client);
        connections.push(tokio::spawn(async move {
            run_connection(&client, number, started, load).await
        }));
    }
    let mut total = ConnectionResult::default();
    for connection in connections {
        let ConnectionResult { times, refused } =
            connection.await.context("wait for a connection's task")??;
        total.times.extend(times);
        total.refused += refused;
    }
    print(&role, load, total);
    Ok(())
}

async fn fetch_role(client: &Client) -> Result<String, Failure> {
    let answer = client.get(&api_path!(SHOW_CLUSTER)).await?;
    let cluster = Cluster::deserialize(&answer.body).unwrap_or_default();
    if cluster.leader.is_none() {
        return Err(Failure::NoLeader);
    }
    Ok(cluster
        .hosts
        .iter()
        .find(|host| host.this)
        .map(|host| host.role.to_string())
        .unwrap_or_default())
}

#[derive(Serialize)]
struct LoadMeasurement<'a> {
    to: &'a str,
    clients: u16,
    events_per_request: u16,
    event_bytes: usize,
    requests: usize,
    refused: u64,
    per_second: f64,
    events_per_second: f64,
    p50_us: f64,
    p99_us: f64,
    max_us: f64,
}

fn print(role: &str, load: Load, total: ConnectionResult) {
    let ConnectionResult { mut times, refused } = total;
    let requests = times.count();
    let per_second = u32::try_from(requests).map_or(0.0, f64::from) / load.span.as_secs_f64();
    measurement::print(
        "cluster-writes",
        LoadMeasurement {
            to: role,
            clients: load.clients,
            events_per_request: load.events,
            event_bytes: EVENT_BYTES,
            requests,
            refused,
            per_second: rounded(per_second, 0),
            events_per_second: rounded(per_second * f64::from(load.events), 0),
            p50_us: micros(times.percentile_per_mille(500)),
            p99_us: micros(times.percentile_per_mille(990)),
            max_us: micros(times.percentile_per_mille(1_000)),
        },
    );
}

async fn run_connection(
    client: &Client,
    number: u16,
    started: Instant,
    load: Load,
) -> anyhow::Result<ConnectionResult> {
    let ended = started + load.span;
    let note = padding_note();
    let mut connection = Connection {
        stream: client.open(source_address(client, number)).await?,
        read: Vec::new(),
    };
    let text = |iteration| {
        build_request(number, iteration, load.events, &note)
            .map(|(request, body)| client.raw_request_text(&request, &body))
    };
    let requests: Vec<String> = (0..ADDRESSES / load.events)
        .map(text)
        .collect::<Result<_, _>>()?;
    let mut result = ConnectionResult::default();
    for request in requests.iter().cycle() {
        let before = Instant::now();
        let status = connection.send_request(request).await?;
        let after = Instant::now();
        if ended <= after {
            break;
        }
        match status {
            201 if started <= after => result.times.push(after - before),
            201 => {}
            503 => result.refused += 1,
            status => bail!(
                "the host answered {status} to {}",
                request.lines().next().unwrap_or_default()
            ),
        }
    }
    Ok(result)
}

/// The path and body of a connection's next request. Requests are built in advance, so that
/// building them takes no CPU time from the measurement.
fn build_request(
    number: u16,
    iteration: u16,
    events: u16,
    note: &str,
) -> serde_json::Result<(ChangeRequest, String)> {
    let block = |index: u16| {
        let [high, low] = number.to_be_bytes();
        let [_, last] = (iteration * events + index).to_be_bytes();
        let address = Ipv4Addr::new(20, high, low, last).to_string();
        PostBlock {
            address,
            seconds: Some(BLOCK_SECONDS),
            note: note.to_owned(),
            confirm: false,
        }
    };
    Ok(match events {
        1 => (
            api_change!(BLOCK_ADDRESS),
            serde_json::to_string(&block(0))?,
        ),
        events => (
            api_change!(BLOCK_ADDRESSES),
            serde_json::to_string(&PostBatch {
                items: (0..events).map(block).collect(),
            })?,
        ),
    })
}

/// The source address of a connection. On loopback, connections are spread over several addresses.
fn source_address(client: &Client, number: u16) -> Option<IpAddr> {
    let last = u8::try_from(number / CLIENTS_PER_ADDRESS)
        .unwrap_or(u8::MAX)
        .saturating_add(1);
    let from = IpAddr::V4(Ipv4Addr::new(127, 1, 0, last));
    let target = client.address();
    (target.ip().is_loopback() && target.is_ipv4()).then_some(from)
}

/// A note that pads the event to [`EVENT_BYTES`] bytes.
fn padding_note() -> String {
    let event = |note: &str| {
        Event::Denylist(DenylistEvent::AddressBlocked(AddressBlocked {
            block: BlockId::new([0x5a; 16]),
            source: IpAddr::V4(Ipv4Addr::new(20, 0, 0, 1)),
            scope: Scope::Address,
            sanction: Sanction::Block,
            reason: BlockReason::Manual {
                by: Actor::Administrator(Text::new(b"local")),
                note: Text::new(note.as_bytes()),
            },
            until: Timestamp::from_seconds(1_800_000_000),
            block_count: 0,
        }))
    };
    let bytes_without_note = codec::encode(&event("")).map_or(0, |payload| payload.len());
    "n".repeat(EVENT_BYTES.saturating_sub(bytes_without_note))
}

/// A connection that is kept alive.
struct Connection {
    stream: Box<dyn Stream>,
    read: Vec<u8>,
}

impl Connection {
    /// Sends one request and returns the status of its answer.
    async fn send_request(&mut self, request: &str) -> anyhow::Result<u16> {
        self.stream
            .write_all(request.as_bytes())
            .await
            .context("send a request")?;
        self.read.clear();
        loop {
            let read = self
                .stream
                .read_buf(&mut self.read)
                .await
                .context("read an answer")?;
            if read == 0 {
                bail!("the host closed a connection");
            }
            if let Some((status, length)) = parse_head(&self.read) {
                if length <= self.read.len() {
                    return Ok(status);
                }
            } else if self.read.len() > MAX_HEAD {
                bail!("the answer's head is too long");
            }
        }
    }
}

/// The status of an answer, and the total length of its head and body; `None` while the head is
/// incomplete.
fn parse_head(bytes: &[u8]) -> Option<(u16, usize)> {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
    let head = std::str::from_utf8(bytes.get(..end)?).ok()?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let fields = head.split("\r\n").filter_map(|line| line.split_once(':'));
    let mut lengths = fields.filter(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let length: usize = lengths.next()?.1.trim().parse().ok()?;
    Some((status, end.saturating_add(length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_whole_when_its_body_is() {
        let answer = b"HTTP/1.1 201 Created\r\nx: y\r\nContent-Length: 5\r\n\r\nhello";
        assert_eq!(parse_head(answer), Some((201, answer.len())));
        assert_eq!(parse_head(&answer[..20]), None);
    }

    #[test]
    fn the_note_makes_the_event_as_long_as_it_should_be() {
        assert!(
            (150..=256).contains(&padding_note().len()),
            "{}",
            padding_note().len()
        );
    }
}
