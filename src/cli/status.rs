//! `palisade status`: one screen with the hosts, what is really dropped, and what needs attention.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use std::collections::BTreeMap;

use api::Alert;
use clap::Args;
use serde_json::{Value, json};

use super::print::{counted, number, plain, text};
use super::settings::countries_of;
use super::table::{Table, items, pages};
use super::{Answer, Failure, Format, Host, alerts, ask, block_on, checked, cluster};

/// Things that need attention on the screen; `jsonl` has all.
const MAX_SHOWN: usize = 20;

#[derive(Args)]
pub(super) struct Arguments {
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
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
    alerts: Vec<Alert>,
}

const HOSTS: Table<5> =
    Table { headings: ["HOST", "ROLE", "FIREWALL", "SENSOR", "SIP MESSAGES"], row, empty: "" };

pub(super) fn run(Arguments { format, host }: &Arguments) -> Result<(), Failure> {
    let facts = Facts::ask(host)?;
    match format {
        Format::Text => facts.lines().iter().for_each(|line| println!("{line}")),
        Format::Jsonl => println!("{}", facts.json()),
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
        Ok(Self {
            cluster,
            summary: get("/summary")?,
            settings: get("/settings/firewall")?,
            feeds: if_allowed("/feeds")?,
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
        lines.extend(self.service().map(|service| format!("Servers    {service}")));
        lines.extend([
            format!("Attacks    {hour} in the last hour, {day} in the last 24 hours"),
            format!("Blocks     {dynamic} blocked, {soft} soft-blocked, {denied} on the denylist"),
            format!("Feeds      {}", self.feeds_in_force()),
            format!("Countries  {}", countries_of(&self.settings["geo"])),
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
