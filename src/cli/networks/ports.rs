//! `palisade server ports`: who may reach which port of a server, and who has done so.

use api_types::compute::format_seconds;
use api_types::compute::{
    OtherPorts, PatchServerPorts, PortVisitors, Server, ServerPortRule, ServerPortVisits,
    ServerPorts, VisitedPort, WantedState,
};
use clap::{ArgGroup, Args};

use crate::compute::{NameArguments, display, submit};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::Table;
use crate::{Failure, Host, output};

/// The maximum number of addresses in a table cell. The JSON output has more.
const MAX_LISTED_VISITORS: usize = 3;

const RULES: Table<ServerPortRule, 2> = Table {
    headings: ["PORTS", "OPEN TO"],
    row: |rule| {
        let from = if rule.from.is_empty() {
            "(closed)".to_owned()
        } else {
            rule.from.join(", ")
        };
        [escape_for_terminal(&rule.ports), escape_for_terminal(&from)]
    },
    empty: "",
};

const VISITS: Table<VisitedPort, 3> = Table {
    headings: ["PORT", "ANSWERED", "REFUSED"],
    row: |port| {
        [
            escape_for_terminal(&port.port),
            visitors_cell(&port.answered),
            visitors_cell(&port.refused),
        ]
    },
    empty: "",
};

#[derive(Args)]
#[command(group = ArgGroup::new("named").multiple(true).args(["open", "close"]))]
pub struct Arguments {
    #[command(flatten)]
    server: NameArguments,
    /// Open these ports to the sources of --from, such as 22,443 or 69/udp or 8000-8099/tcp. A port
    /// without a protocol means TCP and UDP. Sources that were named before keep their access; a
    /// port that was open to everybody is narrowed to the named sources
    #[arg(long, value_name = "PORTS", value_delimiter = ',')]
    open: Vec<String>,
    /// Close these ports; with --from, only for those sources
    #[arg(long, value_name = "PORTS", value_delimiter = ',')]
    close: Vec<String>,
    /// Networks such as 198.51.100.0/24, addresses, or `phones` for those from which a phone of
    /// this server is registered. `phones` does not admit an office whose first phone is still to
    /// be provisioned [default: everybody]
    #[arg(
        long,
        value_name = "SOURCES",
        value_delimiter = ',',
        requires = "named"
    )]
    from: Option<Vec<String>>,
    /// Remove the rules of these ports, so that --open-others or --close-others applies to them
    #[arg(long, value_name = "PORTS", value_delimiter = ',')]
    forget: Vec<String>,
    /// Close all ports that no rule names. SIP, RTP, ICMP and answers to the server always pass
    #[arg(long, conflicts_with = "open_others")]
    close_others: bool,
    /// Open all ports that no rule names
    #[arg(long)]
    open_others: bool,
}

impl Arguments {
    fn to_request(&self) -> PatchServerPorts {
        let closed = self.close_others.then_some(OtherPorts::Closed);
        PatchServerPorts {
            open: self.open.clone(),
            close: self.close.clone(),
            forget: self.forget.clone(),
            from: self.from.clone(),
            others: closed.or(self.open_others.then_some(OtherPorts::Open)),
        }
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let NameArguments { name, host } = &arguments.server;
    let form = arguments.to_request();
    if form == PatchServerPorts::default() {
        return show(host, name);
    }
    submit(host, &api_change!(CHANGE_SERVER_PORTS, name), &form)?;
    let server: Server = get(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )?;
    output::set_result_member("ports", &server.ports);
    print_rules(&server.ports.rules, &server.ports.others);
    if server.wanted == WantedState::Running {
        display::wait_until_settled(host, name)?;
    }
    Ok(())
}

fn show(host: &Host, name: &str) -> Result<(), Failure> {
    let ports: Received<ServerPorts> = get(host, &api_path!(SHOW_SERVER_PORTS, name))?;
    if output::is_json() {
        output::print_indented(&ports);
        return Ok(());
    }
    print_rules(&ports.rules, &ports.others);
    println!("");
    match &ports.visits {
        Some(visits) => print_visits(name, visits),
        None => println!(
            "who has reached its ports is unknown: it does not run, or its host does not say"
        ),
    }
    Ok(())
}

fn print_rules(rules: &[ServerPortRule], others: &OtherPorts) {
    let from = if *others == OtherPorts::Closed {
        Vec::new()
    } else {
        vec!["everybody".to_owned()]
    };
    let ports = if rules.is_empty() { "all" } else { "others" };
    let mut rows = rules.to_vec();
    rows.push(ServerPortRule {
        ports: ports.to_owned(),
        from,
    });
    RULES.print_text(&rows);
    println!(
        "SIP, RTP, ICMP, answers to its own connections and what its certificate needs always pass"
    );
}

fn print_visits(name: &str, visits: &ServerPortVisits) {
    let period = format_seconds(visits.watched_seconds.into());
    if visits.ports.is_empty() {
        println!("no other port was reached in the last {period}");
    } else {
        println!("in the last {period}:");
        VISITS.print_text(&visits.ports);
    }
    if visits.partial {
        println!("there were more ports or visitors than are listed");
    }
    if !visits.phones.is_empty() {
        println!(
            "its phones are at {}",
            escape_for_terminal(&visits.phones.join(", "))
        );
    }
    if let Some(exposed) = exposed_text(name, visits) {
        println!("anyone can reach {exposed}");
    }
}

fn visitors_cell(visitors: &PortVisitors) -> String {
    let listed_visitors = Vec::from_iter(visitors.latest.iter().take(MAX_LISTED_VISITORS).map(
        |visitor| {
            format!(
                "{} ({} ago)",
                escape_for_terminal(&visitor.address),
                format_seconds(visitor.seconds_ago.into())
            )
        },
    ));
    match visitors.count.saturating_sub(listed_visitors.len()) {
        0 => listed_visitors.join(", "),
        more => format!("{} and {more} more", listed_visitors.join(", ")),
    }
}

/// The ports at which the server answers everybody, with the command that closes them.
fn exposed_text(name: &str, visits: &ServerPortVisits) -> Option<String> {
    let ports = Vec::from_iter(
        visits
            .ports
            .iter()
            .filter(|port| port.exposed)
            .map(|port| escape_for_terminal(&port.port)),
    );
    (!ports.is_empty()).then(|| {
        let command = format!(
            "palisade server ports {} --close {}",
            escape_for_terminal(name),
            ports.join(",")
        );
        format!("{}; to close: {command}", ports.join(", "))
    })
}

/// Fetches the clients that a server's filter has recorded; `None` if they are unknown.
pub(crate) fn fetch_visits(host: &Host, server: &Server) -> Option<ServerPortVisits> {
    get::<ServerPorts>(host, &api_path!(SHOW_SERVER_PORTS, server.id))
        .ok()?
        .visits
}

/// The rows of `server show`.
pub(crate) fn rows(
    server: &Server,
    visits: Option<&ServerPortVisits>,
) -> Vec<(&'static str, String)> {
    let mut parts = Vec::from_iter(server.ports.rules.iter().map(
        |rule| match rule.from.as_slice() {
            [] => format!("{} closed", escape_for_terminal(&rule.ports)),
            from => format!(
                "{} open to {}",
                escape_for_terminal(&rule.ports),
                escape_for_terminal(&from.join(", "))
            ),
        },
    ));
    let rest = if parts.is_empty() { "all" } else { "others" };
    match server.ports.others {
        OtherPorts::Closed => parts.push(format!("{rest} closed, except for calls")),
        OtherPorts::Open => parts.push(format!(
            "{rest} open to everybody; to close all but those for calls: palisade server ports {} --close-others",
            escape_for_terminal(&server.name)
        )),
        OtherPorts::Other(_) => {}
    }
    let exposed = visits.and_then(|visits| exposed_text(&server.name, visits));
    vec![
        ("ports", parts.join("; ")),
        ("anyone reaches", exposed.unwrap_or_default()),
    ]
}

/// Warns that a new server has no open port, before its owner looks for the fault elsewhere.
pub(crate) fn print_if_all_closed(server: &Server) {
    if server.ports.others == OtherPorts::Closed && server.ports.rules.is_empty() {
        let name = escape_for_terminal(&server.name);
        println!(
            "only calls reach it; for SSH: palisade server ports {name} --open 22 --from NETWORK"
        );
    }
}
