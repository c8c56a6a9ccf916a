//! The service of a server: the options for its check, its rows in `server show`, and
//! `server phones`.

use api_types::compute::{
    FailingAccount, Phone, PhoneList, Server, ServerOptions, Service, Trunks, WantedState,
    format_seconds,
};
use clap::Args;
use log_format::event::HealthCheckSetting;

use crate::compute::{NameArguments, format_time, is_on};
use crate::print::{counted, escape_for_terminal, or_dash};
use crate::requests::{Received, get};
use crate::table::{Table, all_pages};
use crate::{Failure, Format};

/// The ids of the options in [`Checks`].
pub(crate) const OPTIONS: [&str; 2] = ["check", "restart_when_silent"];
/// A telephone system whose registrations expire within this time needs no advice. Some systems add
/// a few seconds to the configured expiry.
const SHORT_REGISTRATION_SECONDS: u32 = 150;

/// The possible reasons why a list of phones is incomplete.
const INCOMPLETE_LIST_REASONS: &str = "the server's host is down or has just started, no sensor sees the server, or its phones use \
                      TLS and it sends no reports";

const PHONE_TABLE: Table<Phone, 5> = Table {
    headings: ["ACCOUNT", "ADDRESS", "STATE", "UNTIL", "USER AGENT"],
    row: |phone| {
        let state = match (phone.blocked, phone.registered) {
            (true, _) => "blocked",
            (false, true) => "registered",
            (false, false) => "lapsed",
        };
        let address = if phone.address.contains(':') {
            format!("[{}]", phone.address)
        } else {
            phone.address.clone()
        };
        let address = escape_for_terminal(&format!("{address}:{}", phone.port));
        [
            escape_for_terminal(&phone.account),
            address,
            state.to_owned(),
            format_time(&phone.until),
            escape_for_terminal(&phone.user_agent),
        ]
    },
    empty: "no phone is registered",
};

const FAILING_TABLE: Table<FailingAccount, 6> = Table {
    headings: [
        "FAILING ACCOUNT",
        "ADDRESS",
        "STATUS",
        "TIMES",
        "SINCE",
        "LIKELY CAUSE",
    ],
    row: |account| {
        let cause = escape_for_terminal(&account.detail)
            + if account.blocked {
                "; it is blocked by now"
            } else {
                ""
            }
            + if account.stranger {
                " (no phone works at this address)"
            } else {
                ""
            };
        [
            escape_for_terminal(&account.account),
            escape_for_terminal(&account.address),
            or_dash(account.status),
            account.count.to_string(),
            format_time(&account.since),
            cause,
        ]
    },
    empty: "no account was seen to fail",
};

#[derive(Args)]
#[group(skip)]
pub(super) struct Checks {
    /// The health check: `sip[:PORT]` with OPTIONS, `command:LINE` inside a container, `off`, or
    /// `auto` (OPTIONS once the server has used SIP, as for a new server)
    #[arg(long, value_name = "CHECK")]
    check: Option<HealthCheckSetting>,
    /// Whether a server that keeps failing its health check is restarted, three times a day at most
    /// and never while it sends RTP. It is on for a new telephone system from a template
    #[arg(long, value_name = "on|off", value_parser = ["on", "off"], hide_possible_values = true)]
    restart_when_silent: Option<String>,
}

impl Checks {
    pub(crate) fn add_to(&self, options: ServerOptions) -> ServerOptions {
        ServerOptions {
            check: self.check.as_ref().map(ToString::to_string),
            restart_when_silent: is_on(&self.restart_when_silent),
            ..options
        }
    }
}

pub(super) fn list_phones(
    NameArguments { name, host }: &NameArguments,
    only_failing: bool,
    format: Format,
) -> Result<(), Failure> {
    let path = api_path!(LIST_SERVER_PHONES, name);
    let first_page = get::<PhoneList>(host, &format!("{path}?per=1"))?;
    if only_failing {
        FAILING_TABLE.print(
            &Vec::from_iter(first_page.failing.into_iter().map(Received::from)),
            format,
        );
        if !first_page.complete {
            eprintln!("further accounts may fail: {INCOMPLETE_LIST_REASONS}");
        }
        return Ok(());
    }
    let phones = all_pages(host, &path, "")?;
    if first_page.complete || !phones.is_empty() {
        PHONE_TABLE.print(&phones, format);
    }
    if format == Format::Text && !first_page.failing.is_empty() {
        println!("");
        FAILING_TABLE.print_text(&first_page.failing);
    }
    if !first_page.complete {
        let subject = if phones.is_empty() {
            "its phones are"
        } else {
            "further phones are"
        };
        eprintln!("{subject} unknown: {INCOMPLETE_LIST_REASONS}");
    }
    Ok(())
}

/// The rows of `server show` about a server's service, and about how its runs have ended.
pub(crate) fn rows(server: &Server) -> Vec<(&'static str, String)> {
    let restarts = if server.restart_when_silent {
        ", restarted when silent"
    } else {
        ""
    };
    let check = format!("{}{restarts}", escape_for_terminal(&server.check));
    let mut rows = Vec::from_iter(
        (server.wanted == WantedState::Running).then(|| ("service", describe(&server.service))),
    );
    rows.extend(server.off_network.as_ref().map(|cause| {
        (
            "off the network",
            escape_for_terminal(&cause.as_str().replace('_', " ")),
        )
    }));
    rows.extend(
        server
            .service
            .pbx
            .as_ref()
            .map(|name| ("PBX", escape_for_terminal(name))),
    );
    rows.extend(
        server
            .unreachable
            .as_ref()
            .map(|unreachable| ("unreachable", escape_for_terminal(&unreachable.detail))),
    );
    if !server.forwards.is_empty() {
        rows.push((
            "forwards",
            crate::networks::forwards::describe(&server.forwards),
        ));
    }
    if !server.certificate_names.is_empty() {
        rows.push((
            "certificate",
            escape_for_terminal(&server.certificate_names.join(", ")),
        ));
    }
    rows.extend(
        server
            .lost
            .iter()
            .flat_map(|reachability| &reachability.details)
            .map(|detail| ("lacks", escape_for_terminal(detail))),
    );
    let name = escape_for_terminal(&server.name);
    let failing = server.service.failing_accounts;
    if failing > 0 {
        rows.push((
            "accounts",
            format!("{failing} cannot register; see `palisade server phones {name} --failing`"),
        ));
    }
    rows.extend(
        server
            .service
            .recent_calls
            .iter()
            .filter(|recent| recent.calls > 0)
            .map(|recent| {
                let calls = counted(recent.calls.into(), "call", "calls");
                (
                    "last hour",
                    format!(
                        "{calls}, {} failed, {} bad; see `palisade server calls {name}`",
                        recent.failed, recent.bad
                    ),
                )
            }),
    );
    rows.extend(
        server
            .service
            .phones_back
            .as_ref()
            .map(|count| ("since its start", escape_for_terminal(&count.detail))),
    );
    rows.extend(
        server
            .service
            .longest_registration_seconds
            .map(|seconds| ("phones away", format_reregistration_time(seconds))),
    );
    rows.extend(server.service.trunks.iter().map(|trunk| {
        let status = trunk
            .status
            .map(|status| format!(" with {status}"))
            .unwrap_or_default();
        (
            "trunk",
            escape_for_terminal(&format!(
                "{}: {}{status} since {}",
                [trunk.account.as_str(), &trunk.registrar]
                    .join("@")
                    .trim_start_matches('@'),
                trunk.state,
                format_time(&trunk.since)
            )),
        )
    }));
    if server.trunks != Trunks::On {
        rows.push(("trunks", escape_for_terminal(server.trunks.as_str())));
    }
    rows.extend(super::calls::toll_fraud_rows(server));
    if check != "auto" {
        rows.push(("check", check));
    }
    if let Some(endings) = &server.endings {
        let count = counted(endings.count.into(), "time", "times");
        let at = format_time(&endings.at);
        rows.push((
            "ended",
            format!(
                "{count} by itself, last at {at}: {}",
                escape_for_terminal(&endings.cause)
            ),
        ));
        rows.extend(
            endings
                .last_output
                .iter()
                .map(|line| ("last output", escape_for_terminal(line))),
        );
    }
    rows
}

/// Says how long phones could take to register again, and how to shorten that.
fn format_reregistration_time(seconds: u32) -> String {
    let time = format!(
        "up to {} after a restart or a move",
        format_seconds(seconds.into())
    );
    if seconds <= SHORT_REGISTRATION_SECONDS {
        return time;
    }
    format!(
        "{time}; to shorten that, set `maximum_expiration` (Asterisk) or `max_expires` (Kamailio) to 120"
    )
}

/// The table cell with the number of phones, such as `6+` if there may be more.
pub(crate) fn phones_cell(service: &Service) -> String {
    let known = service.phones.map(|count| count.to_string());
    known
        .or(service.at_least_phones.map(|count| format!("{count}+")))
        .unwrap_or_default()
}

fn describe(service: &Service) -> String {
    let count = |count: Option<u32>, singular, plural| {
        count.map_or(format!("{plural} unknown"), |count| {
            counted(count.into(), singular, plural)
        })
    };
    let addresses = service.addresses.filter(|count| *count > 0);
    let at =
        addresses.map(|count| format!(" at {}", counted(count.into(), "address", "addresses")));
    let blocked = service.blocked_addresses.filter(|count| *count > 0);
    let failing_sides = Vec::from_iter(service.failing.iter().map(ToString::to_string)).join(", ");
    let at_least = service
        .at_least_phones
        .map(|known| format!("at least {}", count(Some(known), "phone", "phones")));
    let parts = [
        Some(escape_for_terminal(&if failing_sides.is_empty() {
            service.state.to_string()
        } else {
            format!("{} ({failing_sides})", service.state)
        })),
        Some(
            at_least.unwrap_or_else(|| count(service.phones, "phone", "phones"))
                + &at.unwrap_or_default(),
        ),
        (service.unreachable_phones > 0)
            .then(|| format!("{} unreachable", service.unreachable_phones)),
        Some(count(service.calls, "call", "calls")),
        service
            .failed_percent
            .filter(|percent| *percent > 0)
            .map(|percent| format!("{percent} % of calls fail")),
        blocked.map(|count| format!("{} blocked", counted(count.into(), "address", "addresses"))),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}
