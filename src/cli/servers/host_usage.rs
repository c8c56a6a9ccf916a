//! `palisade host list` and `show`: each host's load, its free capacity, and what its failure would
//! mean.

use api_types::compute::format_seconds;
use api_types::compute::{HostOutlook, HostUsage, Pool};
use engine_protocol::format_bytes;

use super::health;
use super::metrics::{OfHost, format_percent, or_unknown};
use crate::compute::{List, format_missing_prerequisite, get_items, print_name_value_rows};
use crate::print::escape_for_terminal;
use crate::requests::Received;
use crate::table::Table;
use crate::{Failure, Format, output};

const TABLE: Table<HostUsage, 8> = Table {
    headings: [
        "HOST",
        "STATE",
        "SERVERS",
        "CPU",
        "MEMORY",
        "ROOM TO BOOK",
        "FULLEST POOL",
        "IF IT DIES",
    ],
    row: |usage| {
        let fullest = usage
            .pools
            .iter()
            .filter_map(percent_used)
            .max()
            .map(|percent| format!("{percent} %"));
        [
            usage.host.name.clone(),
            format_state(usage),
            match usage.health.down {
                0 => usage.health.servers.to_string(),
                down => format!("{}, {down} down", usage.health.servers),
            },
            or_unknown(usage.cpu_percent.map(format_percent)),
            format_used_of_total(usage.memory_used_bytes, usage.memory_bytes),
            free_memory(usage).unwrap_or_default(),
            if usage.pools.is_empty() {
                String::new()
            } else {
                or_unknown(fullest)
            },
            format_failure_outcome(usage),
        ]
    },
    empty: "no hosts",
};

pub fn list(List { format, host }: &List) -> Result<(), Failure> {
    TABLE.print(&get_items(host, &api_path!(LIST_HOST_USAGE))?, *format);
    Ok(())
}

pub fn show(OfHost { name, format, host }: &OfHost) -> Result<(), Failure> {
    let usages: Vec<Received<HostUsage>> = get_items(host, &api_path!(LIST_HOST_USAGE))?;
    let found = usages.iter().find(|received| {
        received.host.name.eq_ignore_ascii_case(name) || received.host.id == *name
    });
    let usage = found.ok_or_else(|| {
        Failure::Refused(format!(
            "there is no host '{}'; `palisade host list` shows the names",
            escape_for_terminal(name)
        ))
    })?;
    match format {
        Format::Json => output::print_indented(usage),
        Format::Text => print_host(usage),
    }
    Ok(())
}

fn print_host(usage: &HostUsage) {
    let name = escape_for_terminal(&usage.host.name);
    let booked = format_bytes(usage.booked_memory_bytes);
    let mut rows = vec![
        ("name", name.clone()),
        ("id", escape_for_terminal(&usage.host.id)),
        ("state", format_state(usage)),
    ];
    rows.extend(health::rows(&usage.health));
    rows.extend([
        (
            "processors",
            or_unknown(usage.processors.map(|count| count.to_string())),
        ),
        ("in use", or_unknown(usage.cpu_percent.map(format_percent))),
        (
            "memory",
            format_used_of_total(usage.memory_used_bytes, usage.memory_bytes),
        ),
        (
            "room",
            free_memory(usage)
                .map(|free| format!("{free} of memory can be booked, {booked} are"))
                .unwrap_or_default(),
        ),
    ]);
    rows.extend(usage.pools.iter().map(|pool| ("pool", pool_text(pool))));
    let oldest = usage.if_it_dies.loss_seconds.filter(|seconds| *seconds > 0);
    rows.extend([
        ("if it dies", format_failure_outcome(usage)),
        (
            "oldest replica",
            oldest.map(format_seconds).unwrap_or_default(),
        ),
    ]);
    print_name_value_rows(&rows);
    if usage.health.servers > 0 {
        println!(
            "\n`palisade server list --host {name}` lists its servers, and `palisade readiness` what they lack"
        );
    }
}

fn format_state(usage: &HostUsage) -> String {
    format!(
        "{}{}",
        if usage.active { "active" } else { "no answer" },
        if usage.draining { ", drained" } else { "" }
    )
}

fn format_used_of_total(part: Option<u64>, total: Option<u64>) -> String {
    or_unknown(
        part.zip(total)
            .map(|(part, total)| [part, total].map(format_bytes).join(" of ")),
    )
}

/// The memory that further servers may have.
fn free_memory(usage: &HostUsage) -> Option<String> {
    Some(format_bytes(
        usage
            .bookable_memory_bytes?
            .saturating_sub(usage.booked_memory_bytes),
    ))
}

fn used_bytes(pool: &Pool) -> Option<u64> {
    Some(pool.total_bytes?.saturating_sub(pool.free_bytes?))
}

fn percent_used(pool: &Pool) -> Option<u64> {
    used_bytes(pool)?
        .saturating_mul(100)
        .checked_div(pool.total_bytes?)
}

fn pool_text(pool: &Pool) -> String {
    let space = pool.missing.as_ref().map_or_else(
        || format_used_of_total(used_bytes(pool), pool.total_bytes),
        format_missing_prerequisite,
    );
    let warning = if pool.nearly_full {
        ", nearly full"
    } else {
        ""
    };
    format!(
        "{} ({}): {space}{warning}",
        escape_for_terminal(&pool.name),
        escape_for_terminal(pool.kind.as_str())
    )
}

fn format_failure_outcome(usage: &HostUsage) -> String {
    let HostOutlook {
        keeps_majority,
        fail_over,
        require_person,
        no_copy,
        ..
    } = usage.if_it_dies;
    let servers = health::join_counts(&[
        (fail_over as u64, "fails over", "fail over"),
        (require_person as u64, "needs a person", "need a person"),
        (no_copy as u64, "has no replica", "have no replica"),
    ]);
    match (keeps_majority, servers.is_empty()) {
        (true, true) => "no server stops".to_owned(),
        (true, false) => servers,
        (false, true) => "no majority is left".to_owned(),
        (false, false) => format!("no majority is left; {servers}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_room_the_fullest_pool_and_the_fate_of_the_servers() {
        let pool = |free_bytes| Pool {
            total_bytes: Some(200),
            free_bytes,
            ..Pool::default()
        };
        let mut usage = HostUsage {
            pools: vec![pool(None)],
            ..HostUsage::default()
        };
        assert_eq!(
            (TABLE.row)(&usage).join("|"),
            "|no answer|0|unknown|unknown||unknown|no majority is left"
        );
        usage.pools = vec![pool(Some(150)), pool(Some(20))];
        usage.booked_memory_bytes = 1 << 30;
        usage.bookable_memory_bytes = Some(4 << 30);
        usage.if_it_dies = HostOutlook {
            keeps_majority: true,
            fail_over: 27,
            no_copy: 1,
            ..HostOutlook::default()
        };
        assert_eq!(
            (TABLE.row)(&usage)[5..],
            ["3 GiB", "90 %", "27 fail over, 1 has no replica"]
        );
    }
}
