//! `palisade status`: one screen with the hosts, what is really dropped, and what needs attention.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;
use api_types::cluster::{
    BlockedNow, Cluster, ClusterAlert, FirewallMode, Host as ClusterHost, Summary,
};
use api_types::compute::{
    HostStorage, Overview, OverviewAnswer, Schedule, ScheduleKind, Server, Service, ServiceState,
};
use api_types::protection::{EnforcementMode, Feed, FirewallSettings, RuleMode};
use api_types::{List, Time};
use clap::Args;
use engine_protocol::format_bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super as cluster;
use crate::print::{counted, escape_for_terminal, format_time_or_never, or_dash};
use crate::protection::settings::format_country_policy;
use crate::table::{Table, collect_pages};
use crate::{Answer, Client, Failure, Format, Host, Received, alerts, block_on, output, requests};

/// The maximum number of problems on the screen; `jsonl` lists all.
const MAX_SHOWN: usize = 20;
const NOT_ALLOWED: &str = "not shown with your rights";

#[derive(Args)]
pub struct Arguments {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// The answers of the API that the screen is made of.
struct StatusResponses {
    cluster: Received<Cluster>,
    summary: Received<Summary>,
    settings: Received<FirewallSettings>,
    feeds: Vec<Feed>,
    /// The servers. This, `jobs` and `storage` are `None` if the caller may not see them.
    servers: Option<Vec<Server>>,
    jobs: Option<Vec<Schedule>>,
    storage: Option<Vec<HostStorage>>,
    alerts: Vec<ClusterAlert>,
    overview: Option<Overview>,
}

/// The screen as JSON.
#[derive(Serialize)]
struct Status<'a> {
    now: &'a Time,
    leader: &'a Option<String>,
    mode: &'a EnforcementMode,
    hosts_dropping: usize,
    attacks: Value,
    blocked_now: Value,
    geo: Value,
    attention: Vec<String>,
    alerts: &'a [ClusterAlert],
    hosts: Value,
}

/// The parts of answers that `Status` passes on as the host sent them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RawResponses {
    attacks: Value,
    blocked_now: Value,
    geo: Value,
    hosts: Value,
}

impl RawResponses {
    fn of<T>(answer: &Received<T>) -> anyhow::Result<Self> {
        serde_json::to_value(answer)
            .and_then(serde_json::from_value)
            .context("read the host's answer")
    }
}

const HOSTS: Table<ClusterHost, 5> = Table {
    headings: ["HOST", "ROLE", "FIREWALL", "SENSOR", "SIP MESSAGES"],
    row,
    empty: "",
};

pub fn run(Arguments { format, host }: &Arguments) -> Result<(), Failure> {
    let responses = StatusResponses::fetch(host)?;
    match format {
        Format::Text => {
            for line in &responses.lines() {
                println!("{line}");
            }
        }
        Format::Json => output::print_document(&responses.json()?),
    }
    cluster::require_working_cluster(&responses.cluster)
}

/// Fetches a path without warning that the host is behind, since the first answer has already done
/// so.
fn get<T: DeserializeOwned>(client: &Client, path: &str) -> Result<T, Failure> {
    requests::parse_response(Answer {
        behind: None,
        ..block_on(client.get(path))?
    })
}

fn items<T: DeserializeOwned>(client: &Client, path: &str) -> Result<Vec<T>, Failure> {
    get(client, path).map(|list: List<T>| list.items)
}

/// Fetches data that only the text output shows. A role may be allowed to see attacks but not this
/// data.
fn fetch_if_text_output<T>(
    read: impl FnOnce() -> Result<T, Failure>,
) -> Result<Option<T>, Failure> {
    match (!output::is_json()).then(read).transpose() {
        Err(Failure::Refused(_)) => Ok(None),
        answer => answer,
    }
}

impl StatusResponses {
    fn fetch(host: &Host) -> Result<Self, Failure> {
        let cluster = requests::get(host, &api_path!(SHOW_CLUSTER))?;
        let client = &host.client()?;
        Ok(Self {
            cluster,
            summary: get(client, &api_path!(SHOW_SUMMARY))?,
            settings: get(client, &api_path!(SHOW_FIREWALL_SETTINGS))?,
            feeds: fetch_if_text_output(|| items(client, &api_path!(LIST_FEEDS)))?
                .unwrap_or_default(),
            servers: fetch_if_text_output(|| {
                collect_pages(|page| get(client, &format!("{}?{page}", api_path!(LIST_SERVERS))))
            })?,
            jobs: fetch_if_text_output(|| items(client, &api_path!(LIST_SCHEDULES)))?,
            storage: fetch_if_text_output(|| items(client, &api_path!(LIST_STORAGE)))?,
            alerts: collect_pages(|page| {
                get(client, &format!("{}?{page}", api_path!(LIST_ALERTS)))
            })?,
            overview: fetch_if_text_output(|| get(client, &api_path!(GET_OVERVIEW)))?,
        })
    }

    fn hosts(&self) -> &[ClusterHost] {
        &self.cluster.hosts
    }

    fn dropping_host_count(&self) -> usize {
        self.hosts()
            .iter()
            .filter(|host| has_recent_report(host) && host.firewall.mode == FirewallMode::Enforcing)
            .filter(|host| !self.is_bypassed(host))
            .count()
    }

    /// Whether a host has the blocks installed, but a sensor or a test has seen blocked packets
    /// pass.
    fn is_bypassed(&self, host: &ClusterHost) -> bool {
        let shows_bypass = |alert: &ClusterAlert| {
            alert.kind == "unprotected"
                && alert
                    .host
                    .as_ref()
                    .is_some_and(|name| name.name == host.name)
        };
        has_recent_report(host)
            && host.firewall.mode == FirewallMode::Enforcing
            && self.alerts.iter().any(shows_bypass)
    }

    fn json(&self) -> Result<Status<'_>, Failure> {
        let RawResponses {
            attacks,
            blocked_now,
            ..
        } = RawResponses::of(&self.summary)?;
        Ok(Status {
            now: &self.cluster.now,
            leader: &self.cluster.leader,
            mode: &self.summary.mode,
            hosts_dropping: self.dropping_host_count(),
            attacks,
            blocked_now,
            geo: RawResponses::of(&self.settings)?.geo,
            attention: alerts::lines(&self.alerts),
            alerts: &self.alerts,
            hosts: RawResponses::of(&self.cluster)?.hosts,
        })
    }

    fn lines(&self) -> Vec<String> {
        let hour = self.summary.attacks.last_hour;
        let day = self.summary.attacks.last_24_hours;
        let BlockedNow {
            dynamic,
            soft,
            denied,
            ..
        } = self.summary.blocked_now;
        let mut lines = vec![self.headline(), String::new()];
        lines.extend(HOSTS.lines(self.hosts()));
        lines.extend(cluster::server_notes(&self.cluster));
        lines.push(String::new());
        lines.extend([
            format!("Servers    {}", self.format_servers()),
            format!("Backups    {}", self.format_backups()),
            format!("Space      {}", self.format_space()),
            format!("Attacks    {hour} in the last hour, {day} in the last 24 hours"),
            format!("Blocks     {dynamic} blocked, {soft} soft-blocked, {denied} on the denylist"),
            format!("Feeds      {}", self.feeds_in_force()),
            format!("Countries  {}", format_country_policy(&self.settings.geo)),
            String::new(),
        ]);
        lines.extend(self.overview_lines());
        let attention_lines = alerts::lines(&self.alerts);
        lines.push(
            if attention_lines.is_empty() {
                "Nothing needs attention."
            } else {
                "Needs attention:"
            }
            .to_owned(),
        );
        lines.extend(
            attention_lines
                .iter()
                .take(MAX_SHOWN)
                .map(|line| format!("- {}", escape_for_terminal(line))),
        );
        if let more @ 1.. = attention_lines.len().saturating_sub(MAX_SHOWN) {
            lines.push(format!("- {more} more: `palisade alerts` has all"));
        }
        lines
    }

    /// The summary lines that the console's overview also shows, once there is something to
    /// summarise.
    fn overview_lines(&self) -> Vec<String> {
        let has_verdict = |overview: &&Overview| {
            ![OverviewAnswer::Nothing, OverviewAnswer::default()].contains(&overview.answers.phones)
        };
        let Some(Overview { answers, .. }) = self.overview.as_ref().filter(has_verdict) else {
            return Vec::new();
        };
        let questions = [
            ("Do the phones work?", &answers.phones),
            ("Would we survive each host?", &answers.hosts),
            ("Are the backups good?", &answers.backups),
            ("Do alerts reach somebody?", &answers.alerts),
        ];
        let answered = questions
            .into_iter()
            .filter(|(_, answer)| **answer != OverviewAnswer::Nothing);
        let lines = answered.map(|(question, answer)| {
            format!(
                "{question:29}{}",
                escape_for_terminal(&answer.as_str().replace('_', " "))
            )
        });
        lines.chain([String::new()]).collect()
    }

    /// The screen's first line. A silent host counts neither as dropping nor as not dropping.
    fn headline(&self) -> String {
        let protecting = || self.hosts().iter().filter(|host| !host.witness);
        let host_count = protecting().count();
        let dropping = self.dropping_host_count();
        let silent = protecting().filter(|host| !has_recent_report(host)).count();
        let hosts = counted(host_count as u64, "host", "hosts");
        let bypassed = protecting().filter(|host| self.is_bypassed(host)).count();
        if dropping + silent + bypassed == 0 {
            return "Nothing is dropped: no host enforces the blocks.".to_owned();
        }
        let mut parts = vec![format!(
            "Blocked addresses are dropped on {dropping} of {hosts}"
        )];
        if bypassed > 0 {
            parts.push(format!(
                "on {bypassed} a telephone system still answers them"
            ));
        }
        if silent > 0 {
            parts.push(format!("of {silent} it is unknown"));
        }
        parts.join("; ") + "."
    }

    /// The servers by state, with their phones and calls.
    fn format_servers(&self) -> String {
        let servers = match self.servers.as_deref() {
            None => return NOT_ALLOWED.to_owned(),
            Some([]) => return "none".to_owned(),
            Some(servers) => servers,
        };
        let mut states: BTreeMap<String, usize> = BTreeMap::new();
        for server in servers.iter() {
            *states
                .entry(server.state.as_str().replace('_', " "))
                .or_default() += 1;
        }
        let states = Vec::from_iter(
            states
                .iter()
                .map(|(state, count)| format!("{count} {}", escape_for_terminal(state))),
        );
        let services = servers.iter().map(|server| &server.service);
        let serving = services
            .clone()
            .filter(|service| service.state != ServiceState::Unknown);
        let sum = |value: fn(&Service) -> Option<u32>, singular, plural| {
            let counts = Vec::from_iter(services.clone().filter_map(value).map(u64::from));
            let at_least = if serving.clone().any(|service| value(service).is_none()) {
                "at least "
            } else {
                ""
            };
            (!counts.is_empty()).then(|| {
                format!(
                    "; {at_least}{}",
                    counted(counts.iter().sum(), singular, plural)
                )
            })
        };
        let numbers = [
            sum(|service| service.phones, "phone", "phones"),
            sum(|service| service.calls, "call", "calls"),
        ];
        states.join(", ") + &String::from_iter(numbers.into_iter().flatten())
    }

    /// How many servers the active backup jobs cover, and how the newest run went.
    fn format_backups(&self) -> String {
        let Some(jobs) = &self.jobs else {
            return NOT_ALLOWED.to_owned();
        };
        let jobs = Vec::from_iter(jobs.iter().filter(|job| job.kind == ScheduleKind::Backup));
        if jobs.is_empty() {
            return "no job".to_owned();
        }
        let active = jobs.iter().filter(|job| job.enabled);
        let covered =
            BTreeSet::from_iter(active.flat_map(|job| &job.servers).map(|server| &server.id));
        let runs = jobs.iter().filter_map(|job| job.last_run.as_ref());
        let last =
            runs.max_by_key(|run| &run.started_at.0)
                .map_or("no run yet".to_owned(), |run| {
                    let state = escape_for_terminal(run.state.as_str()).replace('_', " ");
                    format!(
                        "last run {}: {state}",
                        format_time_or_never(Some(&run.started_at))
                    )
                });
        let server_count = counted(
            self.servers.as_ref().map_or(0, Vec::len) as u64,
            "server",
            "servers",
        );
        format!(
            "{} of {server_count} in an active job; {last}",
            covered.len()
        )
    }

    /// The free space for servers and backups, and the host that has the smallest share left.
    fn format_space(&self) -> String {
        let Some(storage) = &self.storage else {
            return NOT_ALLOWED.to_owned();
        };
        let pools = storage
            .iter()
            .flat_map(|host| host.pools.iter().map(move |pool| (host, pool)));
        let sizes = Vec::from_iter(pools.clone().filter_map(|(host, pool)| {
            let total = pool.total_bytes.filter(|total| *total > 0)?;
            Some((pool.free_bytes?, total, &host.host.name))
        }));
        let shares = sizes
            .iter()
            .map(|(free, total, host)| (free.saturating_mul(100) / total, host));
        let Some((least_free_percent, host)) = shares.min() else {
            return if pools.count() == 0 {
                "no storage for servers"
            } else {
                "unknown"
            }
            .to_owned();
        };
        let free = sizes.iter().map(|size| size.0).sum();
        let total = sizes.iter().map(|size| size.1).sum();
        format!(
            "{} free of {}; least on {}: {least_free_percent} %",
            format_bytes(free),
            format_bytes(total),
            escape_for_terminal(host)
        )
    }

    fn feeds_in_force(&self) -> String {
        let files = self
            .feeds
            .iter()
            .filter(|feed| feed.mode == RuleMode::Enforce)
            .filter_map(|feed| feed.file.as_ref());
        let entries: Vec<u64> = files
            .filter(|file| file.holds)
            .map(|file| u64::from(file.entries))
            .collect();
        match entries.len() {
            0 => "none in force".to_owned(),
            feeds => format!(
                "{feeds} in force, with {}",
                counted(entries.iter().sum(), "entry", "entries")
            ),
        }
    }
}

/// Whether a host's last report is recent enough to use.
fn has_recent_report(host: &ClusterHost) -> bool {
    host.unknown_since.is_none() && host.firewall.mode != FirewallMode::Unknown
}

fn row(host: &ClusterHost) -> [String; 5] {
    let name = format!("{}{}", host.name, if host.this { " (this)" } else { "" });
    if !has_recent_report(host) {
        return [
            name,
            String::new(),
            "unknown".to_owned(),
            String::new(),
            String::new(),
        ];
    }
    let (source, messages) = host
        .sensor
        .as_ref()
        .map(|sensor| (&sensor.source, sensor.sip_messages))
        .unzip();
    [
        name,
        crate::cluster::role(host),
        host.firewall.mode.to_string(),
        or_dash(source),
        or_dash(messages),
    ]
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// The responses for a cluster of this many healthy hosts.
    fn facts(hosts: usize) -> StatusResponses {
        let host = |number| json!({ "name": format!("host{number}"), "firewall": { "mode": "enforcing" }, "newer": true });
        StatusResponses {
            cluster: from_value(
                json!({ "leader": "1", "hosts": Vec::from_iter((1..=hosts).map(host)) }),
            )
            .unwrap(),
            summary: Summary::default().into(),
            settings: FirewallSettings::default().into(),
            feeds: Vec::new(),
            servers: Some(Vec::new()),
            jobs: Some(Vec::new()),
            storage: Some(Vec::new()),
            alerts: Vec::new(),
            overview: None,
        }
    }

    #[test]
    fn json_has_the_hosts_as_they_were_sent() {
        let status = json!(facts(1).json().ok().unwrap());
        assert_eq!(
            status["hosts"],
            json!([{ "name": "host1", "firewall": { "mode": "enforcing" }, "newer": true }])
        );
        assert_eq!(
            (&status["hosts_dropping"], &status["attacks"]["total"]),
            (&json!(1), &json!(0))
        );
        assert!(
            status["blocked_now"].is_object() && status["geo"].is_object(),
            "{status}"
        );
    }

    #[test]
    fn servers_backups_and_space_have_a_line_while_nothing_is_flagged() {
        let lines = |facts: &StatusResponses| {
            facts
                .lines()
                .into_iter()
                .skip(5)
                .take(3)
                .collect::<Vec<_>>()
        };
        let mut facts = facts(1);
        assert_eq!(
            lines(&facts),
            [
                "Servers    none",
                "Backups    no job",
                "Space      no storage for servers"
            ]
        );
        facts.servers = Some(vec![from_value(json!({ "state": "running" })).unwrap(); 2]);
        let run = json!({ "state": "completed", "started_at": "2026-01-02T02:30:00Z" });
        facts.jobs = from_value(
            json!([{ "kind": "backup", "enabled": true, "vps": [{ "id": "1" }], "last_run": run }]),
        )
        .unwrap();
        let host = |name, free: u64| json!({ "host": { "name": name }, "pools": [{ "free_bytes": free << 30, "total_bytes": 8_u64 << 30 }] });
        facts.storage = from_value(json!([host("host1", 6), host("host2", 2)])).unwrap();
        assert_eq!(
            lines(&facts),
            [
                "Servers    2 running",
                "Backups    1 of 2 servers in an active job; last run 2026-01-02 02:30:00 UTC: completed",
                "Space      8 GiB free of 16 GiB; least on host2: 25 %"
            ]
        );
    }

    #[test]
    fn a_host_whose_blocks_have_no_effect_does_not_count_as_dropping() {
        let mut facts = facts(1);
        let alert =
            |kind| from_value(json!({ "kind": kind, "host": { "name": "host1" } })).unwrap();
        facts.alerts.push(alert("untested"));
        assert_eq!(
            facts.headline(),
            "Blocked addresses are dropped on 1 of 1 host."
        );
        facts.alerts.push(alert("unprotected"));
        assert_eq!(
            facts.headline(),
            "Blocked addresses are dropped on 0 of 1 host; on 1 a telephone system still answers them."
        );
    }

    #[test]
    fn only_hosts_that_are_heard_count_as_dropping() {
        let mut facts = facts(3);
        assert_eq!(
            facts.headline(),
            "Blocked addresses are dropped on 3 of 3 hosts."
        );
        assert_eq!(facts.lines().last().unwrap(), "Nothing needs attention.");
        facts.cluster.typed.hosts[1].unknown_since = Some(Time("2026-01-02T10:31:04Z".to_owned()));
        facts.cluster.typed.hosts[2].firewall.mode = FirewallMode::Failing;
        assert_eq!(
            facts.headline(),
            "Blocked addresses are dropped on 1 of 3 hosts; of 1 it is unknown."
        );
        assert_eq!(row(&facts.hosts()[1]), ["host2", "", "unknown", "", ""]);
    }
}
