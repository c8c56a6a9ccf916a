//! `defaults.md`: the defaults that a user decides on. Each value comes from the product.

use log_format::event::{
    BlockScope, CallRetention, DEFAULT_PROCESSES, Defaults, Notifications, Resource, Retention,
    Rule, RuleMode, Text,
};
use log_format::time::format_seconds;
use projections::cluster::Settings;
use projections::copies::DEFAULT_POINTS_KEPT;
use projections::customers::{amount_text, default_quota};
use projections::inventory::{DEFAULT_GRACE, DEFAULT_MEMORY};
use projections::model::Compute;
use projections::sites::DEFAULT_KEEP_DAYS;
use projections::tasks::{DEFAULT_AT_ONCE, DEFAULT_DEADLINE_SECONDS};

use super::{check_page, configuration, table_head};

#[test]
fn the_page_has_the_defaults_of_the_product() {
    let mut table = Table {
        text: table_head(&["area", "what", "default", "change it with"]),
        area: "",
    };
    firewall(&mut table);
    failover(&mut table);
    backups(&mut table);
    servers(&mut table);
    quotas(&mut table);
    records(&mut table);
    mail(&mut table);
    check_page("defaults.md", &table.text);
}

struct Table {
    text: String,
    /// The area of the rows that follow.
    area: &'static str,
}

impl Table {
    /// A default that a command changes.
    fn add_command_row(&mut self, what: &str, default: impl ToString, command: &str) {
        self.row(what, &default.to_string(), &format!("`palisade {command}`"));
    }

    /// A default that a key of each host's configuration changes.
    fn add_config_key_row(&mut self, what: &str, default: impl ToString, key: &str) {
        self.row(
            what,
            &default.to_string(),
            &format!("`{key}` in `palisade.toml`"),
        );
    }

    fn row(&mut self, what: &str, default: &str, change: &str) {
        self.text.push_str(&format!(
            "| {} | {what} | {default} | {change} |\n",
            self.area
        ));
    }
}

fn firewall(table: &mut Table) {
    let settings = Settings::default();
    let ports = join_with_commas(settings.sip_ports.iter().map(ToString::to_string));
    let block_times = join_with_commas(settings.block_seconds.iter().copied().map(format_seconds));
    let agents = join_with_commas(settings.blocked_user_agents.iter().map(Text::visible));
    let fraud_mode = RuleMode::default_for(Rule::AccountFraud);
    table.area = "Firewall";
    table.add_command_row(
        "Whether to block, or only to watch",
        settings.mode.name(),
        "settings mode",
    );
    table.add_command_row("SIP ports", ports, "settings set sip_ports");
    table.add_command_row(
        "Failed authentications in a minute that cause a block",
        settings.bad_registrations_per_minute,
        "settings set bad_registrations_per_minute",
    );
    table.add_command_row(
        "Lengths of an address's successive blocks",
        block_times,
        "settings set block_seconds",
    );
    table.add_command_row(
        "Blocks before a permanent one",
        settings.block_threshold,
        "settings set block_threshold",
    );
    table.add_command_row(
        "Ports that a block closes",
        BlockScope::SAFE.name(),
        "settings scope",
    );
    table.add_command_row(
        "Blocked User-Agents",
        agents,
        "settings set blocked_user_agents",
    );
    table.add_command_row(
        "Blocking by country",
        on_or_off(settings.geo.is_on),
        "settings geo",
    );
    table.add_command_row(
        "Feeds that must list an address",
        settings.feed_quorum,
        "settings feed-quorum",
    );
    table.add_command_row(
        "Response to toll fraud",
        fraud_mode.name(),
        "calls fraud --mode",
    );
}

fn failover(table: &mut Table) {
    let defaults = Defaults::NEW_CLUSTER;
    let config = configuration::minimal();
    let lease = format_seconds(config.lease_seconds.into());
    let long_lease = format_seconds(config.long_lease_seconds.into());
    table.area = "Failover";
    table.add_command_row(
        "Replication interval",
        minutes(defaults.copy_minutes),
        "readiness defaults --copy-every",
    );
    table.add_command_row(
        "Failover when a host is down",
        defaults.failover.name(),
        "readiness defaults --failover",
    );
    table.add_command_row(
        "Recovery points of each server",
        DEFAULT_POINTS_KEPT,
        "replication set --keep",
    );
    table.add_command_row(
        "Daily recovery points at a site",
        days(DEFAULT_KEEP_DAYS),
        "site set --keep-days",
    );
    table.add_config_key_row("Lease of a host without quorum", lease, "vps.lease_seconds");
    table.add_config_key_row(
        "Lease while Palisade is stopped",
        long_lease,
        "vps.long_lease_seconds",
    );
}

fn backups(table: &mut Table) {
    let defaults = Defaults::NEW_CLUSTER;
    let dataset = defaults.backup.dataset().map_or("none", String::as_str);
    let test_interval = minutes(defaults.restore_test_minutes);
    let retention = Retention::BY_TIME;
    let keeps_recent = on_or_off(retention.keeps_recent());
    table.area = "Backups";
    table.add_command_row(
        "Dataset for daily backups",
        dataset,
        "readiness defaults --backup",
    );
    table.add_command_row(
        "Interval between restore tests",
        test_interval,
        "readiness defaults --prove-every",
    );
    table.add_command_row(
        "Keeping all backups of two days",
        keeps_recent,
        "backup dataset set --keep-recent",
    );
    table.add_command_row(
        "Daily backups that are kept",
        retention.daily,
        "backup dataset set --keep-daily",
    );
    table.add_command_row(
        "Weekly backups that are kept",
        retention.weekly,
        "backup dataset set --keep-weekly",
    );
    table.add_command_row(
        "Monthly backups that are kept",
        retention.monthly,
        "backup dataset set --keep-monthly",
    );
}

fn servers(table: &mut Table) {
    let grace = format_seconds(DEFAULT_GRACE.into());
    let deadline = format_seconds(DEFAULT_DEADLINE_SECONDS.into());
    let overcommitment = format!("{} %", Compute::default().inventory().memory_percent());
    table.area = "Servers";
    table.add_command_row(
        "Memory of a server",
        bytes(DEFAULT_MEMORY),
        "server set --memory",
    );
    table.add_command_row(
        "Processes of a container",
        DEFAULT_PROCESSES,
        "server set --processes",
    );
    table.add_command_row(
        "Time to shut down before it is killed",
        grace,
        "server set --grace",
    );
    table.add_command_row(
        "Longest wait for calls to end before a move",
        deadline,
        "server move --deadline",
    );
    table.add_command_row(
        "Servers that are updated at once",
        DEFAULT_AT_ONCE,
        "server update --at-once",
    );
    table.add_command_row(
        "Share of a host's memory for servers",
        overcommitment,
        "capacity set --memory-percent",
    );
}

fn quotas(table: &mut Table) {
    table.area = "Customers";
    for resource in Resource::ALL {
        let what = match resource {
            Resource::Servers => "Quota of servers",
            Resource::Memory => "Quota of memory, up to a quarter of the cluster's",
            Resource::Cpus => "Quota of processors",
            Resource::Disk => "Quota of disk",
            Resource::Addresses => "Quota of IP addresses",
            Resource::Users => "Quota of users",
            Resource::Roles => "Quota of custom roles",
        };
        let quota = amount_text(resource, default_quota(resource));
        table.add_command_row(what, quota, &format!("customer set --{}", resource.name()));
    }
}

fn records(table: &mut Table) {
    let calls = CallRetention::USUAL;
    let attack_retention = format_seconds(configuration::minimal().log.retention.as_secs());
    table.area = "Records";
    table.add_command_row(
        "Retention of SIP messages",
        days(calls.message_days),
        "calls keep --message-days",
    );
    table.add_command_row(
        "Retention of call records",
        days(calls.summary_days),
        "calls keep --summary-days",
    );
    table.add_command_row(
        "Space for both on each host",
        bytes(CallRetention::DEFAULT_STORE_BYTES),
        "calls keep --size",
    );
    table.add_config_key_row(
        "Retention of attack data",
        attack_retention,
        "log.retention_seconds",
    );
}

fn mail(table: &mut Table) {
    let notifications = Notifications::default();
    let each_attack = on_or_off(notifications.each_attack);
    let patience = format_seconds(configuration::minimal().alert_delay.as_secs());
    table.area = "Mail";
    table.add_command_row(
        "A mail for each attack",
        each_attack,
        "notifications set --each-attack",
    );
    table.add_command_row(
        "Time of the daily summary",
        notifications.daily_at(),
        "notifications set --daily",
    );
    table.add_config_key_row(
        "Delay of alerts about the set-up",
        patience,
        "alerts.patience_seconds",
    );
}

fn join_with_commas(values: impl Iterator<Item = String>) -> String {
    Vec::from_iter(values).join(", ")
}

fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

fn minutes(count: Option<u16>) -> String {
    match count {
        Some(count) => format_seconds(60 * u64::from(count)),
        None => "off".to_owned(),
    }
}

fn days(count: u16) -> String {
    format!("{count} d")
}

fn bytes(count: u64) -> String {
    amount_text(Resource::Memory, count)
}
