//! `palisade status`: one screen with the hosts, what is really dropped, and what needs attention.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use std::collections::{BTreeMap, BTreeSet};

use api::Alert;
use clap::Args;
use engine_protocol::bytes_in_words;
use serde_json::{Value, json};

use super::print::{counted, number, plain, text, time};
use super::settings::countries_of;
use super::untyped::{Table, items, pages};
use super::{Answer, Failure, Format, Host, alerts, ask, block_on, checked, cluster, output};

/// Things that need attention on the screen; `jsonl` has all.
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
#[derive(Default)]
struct Facts {
    cluster: Value,
    summary: Value,
    settings: Value,
    feeds: Value,
    servers: Vec<Value>,
    may_see_servers: bool,
    /// Null, like `storage`, if the caller may not see them.
    jobs: Value,
    storage: Value,
    alerts: Vec<Alert>,
}

const HOSTS: Table<5> =
    Table { headings: ["HOST", "ROLE", "FIREWALL", "SENSOR", "SIP MESSAGES"], row, empty: "" };

pub fn run(Arguments { format, host }: &Arguments) -> Result<(), Failure> {
    let facts = Facts::ask(host)?;
    match format {
        Format::Text => facts.lines().iter().for_each(|line| println!("{line}")),
        Format::Json => output::document(&facts.json()),
    }
    cluster::verdict(&facts.cluster)
}

impl Facts {
    fn ask(host: &Host) -> Result<Self, Failure> {
        let (cluster, client) = (ask(host, "GET", "/cluster", None)?, host.client()?);
        // The first answer has warned if the host is behind.
        let get = |path: &str| checked(Answer { behind: None, ..block_on(client.ask("GET", path, None))? });
        // A role may see attacks, and not these.
        let if_allowed = |path: &str| match get(path) {
            Err(Failure::Refused(_)) => Ok(Value::Null),
            answer => answer,
        };
        let for_text = |path: &str| if output::is_json() { Ok(Value::Null) } else { if_allowed(path) };
        Ok(Self {
            cluster,
            summary: get("/summary")?,
            settings: get("/settings/firewall")?,
            feeds: if_allowed("/feeds")?,
            may_see_servers: !for_text("/vps?per=1")?.is_null(),
            jobs: for_text("/schedules")?,
            storage: for_text("/storage")?,
            servers: pages(|page| if_allowed(&format!("/vps?{page}")))?,
            alerts: alerts::parse(&pages(|page| get(&format!("/alerts?{page}")))?)?,
        })
    }

    fn hosts(&self) -> &[Value] {
        items(&self.cluster["hosts"])
    }

    fn dropping(&self) -> usize {
        self.hosts().iter().filter(|host| is_heard(host) && host["firewall"]["mode"] == "enforcing").count()
    }

    fn json(&self) -> Value {
        let Self { cluster, summary, settings, .. } = self;
        json!({
            "now": cluster["now"], "leader": cluster["leader"], "mode": summary["mode"],
            "hosts_dropping": self.dropping(), "attacks": summary["attacks"], "blocked_now": summary["blocked_now"],
            "geo": settings["geo"], "attention": alerts::lines(&self.alerts), "alerts": self.alerts,
            "hosts": cluster["hosts"],
        })
    }

    fn lines(&self) -> Vec<String> {
        let (attacks, blocked) = (&self.summary["attacks"], &self.summary["blocked_now"]);
        let [hour, day] = ["last_hour", "last_24_hours"].map(|key| number(&attacks[key]));
        let [dynamic, soft, denied] = ["dynamic", "soft", "denied"].map(|key| number(&blocked[key]));
        let mut lines = vec![self.headline(), String::new()];
        lines.extend(HOSTS.lines(self.hosts()));
        lines.extend(cluster::server_notes(&self.cluster));
        lines.push(String::new());
        lines.extend([
            format!(
                "Servers    {}",
                self.service().as_deref().unwrap_or(if self.may_see_servers { "none" } else { NOT_ALLOWED })
            ),
            format!("Backups    {}", self.backups()),
            format!("Space      {}", self.space()),
            format!("Attacks    {hour} in the last hour, {day} in the last 24 hours"),
            format!("Blocks     {dynamic} blocked, {soft} soft-blocked, {denied} on the denylist"),
            format!("Feeds      {}", self.feeds_in_force()),
            format!(
                "Countries  {}",
                countries_of(&serde_json::from_value(self.settings["geo"].clone()).unwrap_or_default())
            ),
            String::new(),
        ]);
        let needs = alerts::lines(&self.alerts);
        lines.push(if needs.is_empty() { "Nothing needs attention." } else { "Needs attention:" }.to_owned());
        lines.extend(needs.iter().take(MAX_SHOWN).map(|need| format!("- {}", plain(need))));
        if let more @ 1.. = needs.len().saturating_sub(MAX_SHOWN) {
            lines.push(format!("- {more} more: `palisade alerts` has all"));
        }
        lines
    }

    /// A silent host may drop or not, so it counts for neither.
    fn headline(&self) -> String {
        let (all, dropping) = (self.hosts().len(), self.dropping());
        let silent = self.hosts().iter().filter(|host| !is_heard(host)).count();
        let hosts = counted(all as u64, "host", "hosts");
        match (dropping, silent) {
            (0, 0) => "Nothing is dropped: no host enforces the blocks.".to_owned(),
            (_, 0) => format!("Blocked addresses are dropped on {dropping} of {hosts}."),
            _ => {
                format!("Blocked addresses are dropped on {dropping} of {hosts}; of {silent} it is unknown.")
            }
        }
    }

    /// The servers by state, with their phones and calls; `None` without servers.
    fn service(&self) -> Option<String> {
        let mut states: BTreeMap<String, usize> = BTreeMap::new();
        self.servers
            .iter()
            .for_each(|vps| *states.entry(text(&vps["state"]).replace('_', " ")).or_default() += 1);
        let states = Vec::from_iter(states.iter().map(|(state, count)| format!("{count} {}", plain(state))));
        let serving = self.servers.iter().filter(|vps| vps["service"]["state"] != "unknown");
        let sum = |figure: &str, one| {
            let counts =
                Vec::from_iter(self.servers.iter().filter_map(|vps| vps["service"][figure].as_u64()));
            let at_least =
                if serving.clone().any(|vps| vps["service"][figure].is_null()) { "at least " } else { "" };
            (!counts.is_empty()).then(|| format!("; {at_least}{}", counted(counts.iter().sum(), one, figure)))
        };
        let figures = String::from_iter([sum("phones", "phone"), sum("calls", "call")].into_iter().flatten());
        (!states.is_empty()).then(|| states.join(", ") + &figures)
    }

    /// How many servers the active backup jobs cover, and how the newest run went.
    fn backups(&self) -> String {
        let jobs = Vec::from_iter(items(&self.jobs).iter().filter(|job| job["kind"] == "backup"));
        if jobs.is_empty() {
            return if self.jobs.is_null() { NOT_ALLOWED } else { "no job" }.to_owned();
        }
        let active = jobs.iter().filter(|job| job["enabled"] == true);
        let covered =
            BTreeSet::from_iter(active.flat_map(|job| items(&job["vps"])).map(|vps| text(&vps["id"])));
        let runs = jobs.iter().map(|job| &job["last_run"]).filter(|run| !run.is_null());
        let last = runs.max_by_key(|run| text(&run["started_at"])).map_or("no run yet".to_owned(), |run| {
            format!("last run {}: {}", time(&run["started_at"]), plain(text(&run["state"])).replace('_', " "))
        });
        let all = counted(self.servers.len() as u64, "server", "servers");
        format!("{} of {all} in an active job; {last}", covered.len())
    }

    /// The free space for servers and backups, and the host that has the smallest share left.
    fn space(&self) -> String {
        let pools = items(&self.storage)
            .iter()
            .flat_map(|host| items(&host["pools"]).iter().map(move |pool| (host, pool)));
        let sizes = Vec::from_iter(pools.clone().filter_map(|(host, pool)| {
            let total = pool["total_bytes"].as_u64().filter(|total| 0 < *total)?;
            Some((pool["free_bytes"].as_u64()?, total, text(&host["host"]["name"])))
        }));
        let shares = sizes.iter().map(|(free, total, host)| (free.saturating_mul(100) / total, host));
        let Some((least, host)) = shares.min() else {
            let none = if pools.count() == 0 { "no storage for servers" } else { "unknown" };
            return if self.storage.is_null() { NOT_ALLOWED } else { none }.to_owned();
        };
        let (free, total) = (sizes.iter().map(|size| size.0).sum(), sizes.iter().map(|size| size.1).sum());
        format!(
            "{} free of {}; least on {}: {least} %",
            bytes_in_words(free),
            bytes_in_words(total),
            plain(host)
        )
    }

    fn feeds_in_force(&self) -> String {
        let in_force = items(&self.feeds)
            .iter()
            .filter(|feed| feed["mode"] == "enforce" && feed["file"]["holds"] == true);
        let entries: Vec<u64> = in_force.filter_map(|feed| feed["file"]["entries"].as_u64()).collect();
        match entries.len() {
            0 => "none in force".to_owned(),
            feeds => format!("{feeds} in force, with {}", counted(entries.iter().sum(), "entry", "entries")),
        }
    }
}

/// Whether a host's last report still counts.
fn is_heard(host: &Value) -> bool {
    host["unknown_since"].is_null() && host["firewall"]["mode"] != "unknown"
}

fn row(host: &Value) -> [String; 5] {
    let name = format!("{}{}", text(&host["name"]), if host["this"] == true { " (this)" } else { "" });
    if !is_heard(host) {
        return [name, String::new(), "unknown".to_owned(), String::new(), String::new()];
    }
    let [role, firewall, sensor] = [&host["role"], &host["firewall"]["mode"], &host["sensor"]["source"]]
        .map(|cell| text(cell).to_owned());
    [name, role, firewall, sensor, number(&host["sensor"]["sip_messages"])]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hosts that are well.
    fn facts(hosts: usize) -> Facts {
        let host = |number| {
            json!({
                "name": format!("host{number}"), "role": "follower", "firewall": { "mode": "enforcing", "reason": "" },
                "sensor": { "source": "eth0", "sip_messages": 7 }, "geo": { "digest": "00", "problem": "" },
            })
        };
        let hosts: Vec<Value> = (1..=hosts).map(host).collect();
        Facts {
            cluster: json!({ "leader": "1", "now": "2026-03-01T00:00:00Z", "hosts": hosts }),
            ..Facts::default()
        }
    }

    #[test]
    fn servers_backups_and_space_have_a_line_while_nothing_is_flagged() {
        let lines = |facts: &Facts| facts.lines().into_iter().skip(5).take(3).collect::<Vec<_>>();
        let mut facts = Facts { may_see_servers: true, jobs: json!([]), storage: json!([]), ..facts(1) };
        assert_eq!(
            lines(&facts),
            ["Servers    none", "Backups    no job", "Space      no storage for servers"]
        );
        facts.servers = vec![json!({ "state": "running" }); 2];
        let run = json!({ "state": "completed", "started_at": "2026-01-02T02:30:00Z" });
        facts.jobs = json!([{ "kind": "backup", "enabled": true, "vps": [{ "id": "1" }], "last_run": run }]);
        let host = |name, free: u64| json!({ "host": { "name": name }, "pools": [{ "free_bytes": free << 30, "total_bytes": 8_u64 << 30 }] });
        facts.storage = json!([host("host1", 6), host("host2", 2)]);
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
    fn only_hosts_that_are_heard_count_as_dropping() {
        let mut facts = facts(3);
        assert_eq!(facts.headline(), "Blocked addresses are dropped on 3 of 3 hosts.");
        assert_eq!(facts.lines().last().unwrap(), "Nothing needs attention.");
        facts.cluster["hosts"][1]["unknown_since"] = json!("2026-01-02T10:31:04Z");
        facts.cluster["hosts"][2]["firewall"]["mode"] = json!("failing");
        assert_eq!(facts.headline(), "Blocked addresses are dropped on 1 of 3 hosts; of 1 it is unknown.");
        assert_eq!(row(&facts.hosts()[1]), ["host2", "", "unknown", "", ""]);
    }
}
