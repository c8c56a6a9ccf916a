//! Formats sites and their recovery points as text.

use api_types::List;
use api_types::compute::format_seconds;
use api_types::compute::{Site, SitePoint, SitePoints, SiteRole, SiteServer};
use engine_protocol::format_bytes;

use crate::compute::{
    WithItems, format_time, get_items, print_name_value_rows, problem_text, short_id, text_or_empty,
};
use crate::print::{counted, escape_for_terminal};
use crate::requests::{Received, get};
use crate::table::{Table, collect_pages};
use crate::{Failure, Format, Host};

const SITE_TABLE: Table<Site, 8> = Table {
    headings: [
        "SITE",
        "ROLE",
        "STATE",
        "ADDRESS",
        "JOBS",
        "SERVERS",
        "NEWEST POINT",
        "USED",
    ],
    row: |site| {
        [
            escape_for_terminal(&site.name),
            escape_for_terminal(site.role.as_str()),
            escape_for_terminal(site.state.as_str()),
            text_or_empty(site.address.as_ref()),
            escape_for_terminal(&site.jobs.join(",")),
            site.servers.len().to_string(),
            site.newest_point_at
                .as_ref()
                .map(format_time)
                .unwrap_or_default(),
            format_space_used(site.used_bytes, site.quota_bytes),
        ]
    },
    empty: "no sites; run `palisade site invite NAME` at the cluster that is to keep the replicas",
};

const SERVER_TABLE: Table<SiteServer, 7> = Table {
    headings: [
        "SERVER",
        "NEWEST POINT",
        "POINTS",
        "RESTORE TEST",
        "TAKEN OVER",
        "AT SOURCE",
        "CUSTOMER",
    ],
    row: |server| {
        let taken_over = match &server.running_as {
            Some(name) if *name != server.name => format!("yes, as {}", escape_for_terminal(name)),
            Some(_) | None => if server.taken_over { "yes" } else { "no" }.to_owned(),
        };
        [
            escape_for_terminal(&server.name),
            server
                .newest_point_at
                .as_ref()
                .map(format_time)
                .unwrap_or_default(),
            server
                .points
                .map(|count| count.to_string())
                .unwrap_or_default(),
            text_or_empty(server.check.as_ref().map(|check| &check.state)),
            taken_over,
            text_or_empty(server.at_source.as_ref()),
            text_or_empty(server.customer.as_ref()),
        ]
    },
    empty: "no servers yet",
};

const POINT_TABLE: Table<SitePoint, 7> = Table {
    headings: [
        "POINT",
        "SITE",
        "SERVER",
        "TAKEN",
        "AGE",
        "HELD UNTIL",
        "RESTORE TEST",
    ],
    row: |point| {
        [
            short_id(&point.id),
            escape_for_terminal(&point.site),
            escape_for_terminal(&point.server.name),
            format_time(&point.taken_at),
            format_seconds(point.age_seconds),
            format_time(&point.held_until),
            text_or_empty(point.check.as_ref()),
        ]
    },
    empty: "no recovery points",
};

/// The space that a source's replicas take; empty if that is unknown.
pub(super) fn format_space_used(used: Option<u64>, quota: Option<u64>) -> String {
    let quota_suffix = quota
        .map(|quota| format!(" of {}", format_bytes(quota)))
        .unwrap_or_default();
    used.map(|used| format_bytes(used) + &quota_suffix)
        .unwrap_or_default()
}

pub(super) fn format_retention(site: &Site) -> String {
    let days = site
        .keep_days
        .map(|days| counted(days.into(), "day", "days"));
    days.map(|days| format!("the first point of each hour for a day, and of each day for {days}"))
        .unwrap_or_default()
}

pub(super) fn print_sites(host: &Host, format: Format) -> Result<(), Failure> {
    let sites = get_items(host, &api_path!(LIST_SITES))?;
    SITE_TABLE.print(&sites, format);
    if format == Format::Text {
        for site in sites.iter() {
            print_required_actions(site);
        }
    }
    Ok(())
}

pub(super) fn print_site(site: &Site) {
    let role = match &site.role {
        SiteRole::Target => "target: it keeps replicas of this cluster".to_owned(),
        SiteRole::Source => "source: it replicates here".to_owned(),
        SiteRole::Other(unknown_role) => escape_for_terminal(unknown_role),
    };
    let until = site
        .invited_until
        .as_ref()
        .map(|end| format!(" until {}", format_time(end)))
        .unwrap_or_default();
    let mapped = site
        .networks
        .iter()
        .filter_map(|network| Some(format!("{} to {}", network.network, network.to.as_ref()?)));
    print_name_value_rows(&[
        ("site", escape_for_terminal(&site.name)),
        ("role", role),
        ("state", escape_for_terminal(site.state.as_str()) + &until),
        ("address", text_or_empty(site.address.as_ref())),
        ("jobs", escape_for_terminal(&site.jobs.join(","))),
        (
            "host",
            text_or_empty(site.host.as_ref().map(|host| &host.name)),
        ),
        ("customer", text_or_empty(site.customer.as_ref())),
        ("used", format_space_used(site.used_bytes, site.quota_bytes)),
        ("keeps", format_retention(site)),
        (
            "networks",
            escape_for_terminal(&mapped.collect::<Vec<_>>().join(", ")),
        ),
    ]);
    println!("");
    SERVER_TABLE.print_text(&site.servers);
    for (server, lost) in site
        .servers
        .iter()
        .filter(|server| !server.taken_over)
        .filter_map(|server| Some((server, server.would_lose.as_ref()?)))
    {
        println!(
            "attention: a takeover would start {} without {}",
            escape_for_terminal(&server.name),
            escape_for_terminal(lost)
        );
    }
    print_required_actions(site);
}

/// Prints what the administrator has to do about a site.
pub(super) fn print_required_actions(site: &Site) {
    let name = escape_for_terminal(&site.name);
    if let Some(since) = &site.problem_since {
        println!(
            "{name} has not answered since {}: {}",
            format_time(since),
            problem_text(site.problem.as_ref())
        );
    }
    for network in site
        .networks
        .iter()
        .filter(|site_network| site_network.to.is_none())
        .map(|site_network| escape_for_terminal(&site_network.network))
    {
        println!("before a takeover of {name}: palisade site map {name} {network} --to NETWORK");
    }
    let taken_over = Vec::from_iter(
        site.servers
            .iter()
            .filter(|server| server.taken_over)
            .map(|server| escape_for_terminal(&server.name)),
    );
    match (taken_over.join(", "), &site.role) {
        (none, _) if none.is_empty() => {}
        (taken_over, SiteRole::Target) => {
            println!(
                "{name} has taken over {taken_over}; to go back: palisade site failback {name} --all"
            )
        }
        (taken_over, _) => println!("taken over from {name}: {taken_over}"),
    }
}

/// Prints the recovery points of one site or of all. If a site does not answer, those of the others
/// are still printed.
pub(super) fn print_points(host: &Host, site: Option<&str>, format: Format) -> Result<(), Failure> {
    let names = match site {
        Some(name) => vec![name.to_owned()],
        None => get_items::<Site>(host, &api_path!(LIST_SITES))?
            .into_iter()
            .map(|site| site.name)
            .collect(),
    };
    let mut points = Vec::new();
    let mut usage_lines = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match fetch_points(host, &name) {
            Ok((site_points, used)) => {
                points.extend(site_points);
                usage_lines.push(format!("used with {}: {used}", escape_for_terminal(&name)));
            }
            Err(failure) => failures.push(failure),
        }
    }
    if !usage_lines.is_empty() || failures.is_empty() {
        POINT_TABLE.print(&points, format);
    }
    if format == Format::Text {
        for line in &usage_lines {
            println!("{line}");
        }
    }
    let last_failure = failures.pop();
    for failure in &failures {
        failure.print();
    }
    last_failure.map_or(Ok(()), Err)
}

/// All recovery points of a site, and the space that they take.
fn fetch_points(host: &Host, name: &str) -> Result<(Vec<Received<SitePoint>>, String), Failure> {
    let used = std::cell::Cell::new(String::new());
    let points = collect_pages(|page| {
        let path = format!("{}?{page}", api_path!(LIST_SITE_POINTS, name));
        let WithItems::<SitePoint, SitePoints> { items, rest } = get(host, &path)?;
        used.set(format_space_used(Some(rest.used_bytes), rest.quota_bytes));
        Ok(List {
            items,
            total: rest.total,
            as_of: 0,
            now: String::new(),
        })
    })?;
    Ok((points, used.into_inner()))
}
