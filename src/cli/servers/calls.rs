//! `palisade calls`, and `server calls`, `server trace` and `server quality`.

mod trace;

use std::io::Write;

use api_types::compute::{
    CallGap, CallList, CallQuality, CallRecord, CallSettings, Home, HomeSource, PatchCallSettings,
    PeerSide, PutHome, PutTollSettings, QualitySeries, Server, TollFraudProtection, TollSettings,
};
use clap::{Args, Subcommand, ValueEnum};
use log_format::time::Timestamp;

pub(crate) use self::trace::{TraceOptions, trace};
use crate::client::parse_non_empty;
use crate::compute::{
    NameArguments, WithItems, format_optional_bytes, format_time, parse_size, query_string,
};
use crate::print::{counted, escape_for_terminal, or_dash};
use crate::requests::{Received, get, send};
use crate::table::Table;
use crate::{Failure, Format, Host, output, when};

/// The longest page of the API.
const PER_PAGE: usize = 200;

/// How calls look as text.
pub const CALL_TABLE: Table<CallRecord, 10> = Table {
    headings: [
        "ID", "TIME", "FROM", "TO", "TRUNK", "RESULT", "SECONDS", "ENDED BY", "MOS", "WHY",
    ],
    row: |call| {
        let status = call
            .status
            .filter(|status| *status >= 300)
            .map(|status| format!(" {status}"));
        [
            escape_for_terminal(&call.id),
            format_time(&call.at),
            escape_for_terminal(&call.from),
            escape_for_terminal(&call.to),
            escape_for_terminal(&or_dash(call.trunk.as_ref())),
            escape_for_terminal(call.state.as_str()) + &status.unwrap_or_default(),
            call.seconds.to_string(),
            escape_for_terminal(&or_dash(call.ended_by.as_ref())),
            mos_cell(call.mos),
            escape_for_terminal(&call.detail),
        ]
    },
    empty: "no call was found",
};

const QUALITY_TABLE: Table<QualitySeries, 6> = Table {
    headings: ["WHO", "CALLS", "FAILED", "BAD", "MOS", "WORST"],
    row: |series| {
        let side = series.side.as_ref().map(|side| {
            if *side == PeerSide::Phone {
                "office"
            } else {
                "trunk"
            }
        });
        let measured = series
            .points
            .iter()
            .filter_map(|point| Some((point.mos?, &point.at)));
        let total = series.total();
        let worst = measured.min_by(|one, other| one.0.total_cmp(&other.0));
        [
            side.map_or("all".to_owned(), |side| {
                format!("{side} {}", escape_for_terminal(&series.address))
            }),
            total.calls.to_string(),
            total.failed.to_string(),
            total.bad.to_string(),
            mos_cell(total.mos),
            or_dash(worst.map(|(mos, at)| format!("{mos:.1} from {}", format_time(at)))),
        ]
    },
    empty: "no call was found",
};

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List the calls of all telephone systems, the newest first
    List {
        /// Only the calls of the telephone system with this address
        #[arg(long, value_name = "ADDRESS")]
        system: Option<String>,
        #[command(flatten)]
        options: ListOptions,
        #[command(flatten)]
        host: Host,
    },
    /// Show the SIP messages of a call or an account at a telephone system of `palisade settings
    /// endpoints`
    Trace {
        /// The telephone system's address
        #[arg(long, value_name = "ADDRESS")]
        system: String,
        #[command(flatten)]
        options: TraceOptions,
        #[command(flatten)]
        host: Host,
    },
    /// Show or change how long calls are kept. Shortening the time erases the older calls
    Keep(Keep),
    /// Show or set the home country, and the response to toll fraud at a customer
    Fraud(Fraud),
    /// Allow the calls that toll-fraud protection has stopped at a server, and treat their
    /// destinations as usual from now on
    Allow(NameArguments),
}

#[derive(Args)]
struct Fraud {
    /// The customer's name [default: the whole cluster]
    #[arg(value_parser = parse_non_empty)]
    customer: Option<String>,
    /// The country in which calls are domestic, such as DE; '' for none
    #[arg(long, value_name = "COUNTRY")]
    home_country: Option<String>,
    /// The response to toll fraud. observe only raises an alert; stop-new also stops calls to new
    /// costly destinations; enforce stops all international and premium-rate calls; cluster follows
    /// the rule account-fraud
    #[arg(long, requires = "customer", value_parser = ["off", "observe", "stop-new", "enforce", "cluster"], hide_possible_values = true)]
    mode: Option<String>,
    /// Countries that the customer's servers may always call, such as FR,AT; '' for none
    #[arg(long, requires = "customer", value_name = "COUNTRIES")]
    always_call: Option<String>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
struct Keep {
    /// Apply to this customer, whose retention may be shorter than the cluster's
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
    /// Days to keep SIP messages; 0 keeps none
    #[arg(long, value_name = "DAYS")]
    message_days: Option<u16>,
    /// Days to keep call records; 0 records nothing
    #[arg(long, value_name = "DAYS")]
    summary_days: Option<u16>,
    /// The maximum size of the call records and messages on each host, such as 2G
    #[arg(long, value_parser = parse_size, conflicts_with = "partition")]
    size: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
#[group(skip)]
pub struct ListOptions {
    /// Only the calls of this account
    #[arg(long)]
    account: Option<String>,
    /// Only calls with a leg from or to this number, or a part of one
    #[arg(long)]
    number: Option<String>,
    /// Only calls that were refused, got no response or were dropped. With --number or --account,
    /// also calls in which only that party's leg failed
    #[arg(long)]
    failed: bool,
    /// Only calls with bad audio
    #[arg(long)]
    bad: bool,
    /// Only calls since this time, such as 2h, today or 2026-03-01
    #[arg(long, value_name = "TIME", value_parser = when::parse_first_instant)]
    since: Option<Timestamp>,
    /// Only calls that began until this time, such as 1h or yesterday
    #[arg(long, value_name = "TIME", value_parser = when::parse_last_instant)]
    until: Option<Timestamp>,
    /// List at most this many calls [default: 50 as text, 10,000 in other formats]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: Option<u32>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: ListFormat,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ListFormat {
    Text,
    Json,
    Jsonl,
    Csv,
}

#[derive(Args)]
#[group(skip)]
pub struct QualityOptions {
    /// The last 48 hours by the hour, or the last 30 days by the day
    #[arg(long, default_value = "hour", value_parser = ["hour", "day"])]
    step: String,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

/// The host to query, and the query parameter that selects the telephone system.
pub(super) type Scope<'a> = (&'a Host, (&'a str, Option<&'a str>));

pub(super) fn scope_of_server(server: &NameArguments) -> Scope<'_> {
    (&server.host, ("vps", Some(&server.name)))
}

pub fn run(arguments: &Arguments) -> Result<(), Failure> {
    match &arguments.command {
        Command::List {
            system,
            options,
            host,
        } => list((host, ("system", system.as_deref())), options),
        Command::Trace {
            system,
            options,
            host,
        } => trace((host, ("system", Some(system))), options),
        Command::Keep(arguments) => show_or_set_retention(arguments),
        Command::Fraud(arguments) => show_or_set_fraud_settings(arguments),
        Command::Allow(server) => allow_stopped_calls(server),
    }
}

pub(crate) fn list(scope: Scope<'_>, options: &ListOptions) -> Result<(), Failure> {
    let (_, (_, system)) = scope;
    let last_page = match options.format {
        ListFormat::Text if system.is_none() => print_table(&table_with_systems(), scope, options)?,
        ListFormat::Text => print_table(&CALL_TABLE, scope, options)?,
        ListFormat::Json | ListFormat::Jsonl => for_each_page(scope, options, |calls| {
            calls.iter().for_each(output::print_item)
        })?,
        ListFormat::Csv => {
            // Print the heading together with the first page, so that a refused request prints
            // nothing.
            let mut text = CallRecord::CSV_HEADING.to_owned();
            for_each_page(scope, options, |calls| {
                for call in calls.iter() {
                    call.push_csv(&mut text);
                }
                crate::print::exit_if_failed(crate::print::Output.write_all(text.as_bytes()));
                text.clear();
            })?
        }
    };
    if last_page.more {
        eprintln!("there are older calls; --limit shows more");
    }
    print_gaps(&last_page.gaps);
    Ok(())
}

/// Passes the calls to a callback page by page, the newest first. Returns the other fields of the
/// last page.
fn for_each_page(
    scope: Scope<'_>,
    options: &ListOptions,
    mut on_page: impl FnMut(&[Received<CallRecord>]),
) -> Result<CallList, Failure> {
    let (host, system) = scope;
    let default_limit = if options.format == ListFormat::Text {
        50
    } else {
        10_000
    };
    let mut remaining = options.limit.unwrap_or(default_limit) as usize;
    let since = options.since.map(when::format_with_nanoseconds);
    let until = options.until.map(when::format_with_nanoseconds);
    let mut before = None;
    loop {
        let query = query_string(&[
            system,
            ("account", options.account.as_deref()),
            ("number", options.number.as_deref()),
            ("failed", options.failed.then_some("true")),
            ("bad", options.bad.then_some("true")),
            ("since", since.as_deref()),
            ("until", until.as_deref()),
            ("before", before.as_deref()),
            ("limit", Some(&PER_PAGE.min(remaining).to_string())),
        ]);
        let WithItems::<CallRecord, CallList> { items, rest } =
            get(host, &format!("{}?{query}", api_path!(LIST_CALLS)))?;
        on_page(&items);
        remaining = remaining.saturating_sub(items.len());
        before = items.last().map(|call| call.id.clone());
        if items.is_empty() || !rest.more || remaining == 0 {
            return Ok(rest);
        }
    }
}

fn print_table<const N: usize>(
    table: &Table<CallRecord, N>,
    scope: Scope<'_>,
    options: &ListOptions,
) -> Result<CallList, Failure> {
    let mut printer = table.printer();
    let last_page = for_each_page(scope, options, |calls| {
        calls.iter().for_each(|call| printer.add((table.row)(call)))
    })?;
    printer.finish();
    Ok(last_page)
}

fn table_with_systems() -> Table<CallRecord, 11> {
    fn prepend_cell<T: Default>(first: T, rest: [T; 10]) -> [T; 11] {
        let mut cells = [first].into_iter().chain(rest);
        std::array::from_fn(|_| cells.next().unwrap_or_default())
    }
    let row = |call: &CallRecord| {
        prepend_cell(
            escape_for_terminal(
                call.server
                    .as_ref()
                    .map_or(&call.system, |server| &server.name),
            ),
            (CALL_TABLE.row)(call),
        )
    };
    Table {
        headings: prepend_cell("SYSTEM", CALL_TABLE.headings),
        row,
        empty: CALL_TABLE.empty,
    }
}

pub(super) fn quality(
    scope: Scope<'_>,
    QualityOptions { step, format }: &QualityOptions,
) -> Result<(), Failure> {
    let (host, system) = scope;
    let CallQuality { series, gaps } = get(
        host,
        &format!(
            "{}?{}",
            api_path!(GET_CALL_QUALITY),
            query_string(&[system, ("step", Some(step))])
        ),
    )?;
    QUALITY_TABLE.print(
        &Vec::from_iter(series.into_iter().map(Received::from)),
        *format,
    );
    print_gaps(&gaps);
    Ok(())
}

fn show_or_set_retention(
    Keep {
        customer,
        message_days,
        summary_days,
        size,
        format,
        host,
    }: &Keep,
) -> Result<(), Failure> {
    let form = PatchCallSettings {
        message_days: *message_days,
        summary_days: *summary_days,
        size_bytes: *size,
    };
    let settings: Received<CallSettings> = if form == PatchCallSettings::default() {
        let path = match customer {
            Some(name) => api_path!(GET_CUSTOMER_CALL_SETTINGS, name),
            None => api_path!(GET_CALL_SETTINGS),
        };
        get(host, &path)
    } else {
        let request = match customer {
            Some(name) => api_change!(SET_CUSTOMER_CALL_SETTINGS, name),
            None => api_change!(SET_CALL_SETTINGS),
        };
        send(host, &request, &form)
    }?;
    if *format == Format::Json {
        output::print_document(&settings);
        return Ok(());
    }
    let days = |days: u16| {
        if days == 0 {
            "not kept".to_owned()
        } else {
            counted(days.into(), "day", "days")
        }
    };
    println!(
        "summaries  {}\nmessages   {}",
        days(settings.summary_days),
        days(settings.message_days)
    );
    if settings.size_bytes.is_some() {
        println!(
            "size       {} on each host",
            format_optional_bytes(settings.size_bytes)
        );
    }
    Ok(())
}

/// What `calls fraud` prints as JSON.
#[derive(serde::Serialize)]
struct FraudSettings {
    #[serde(flatten)]
    of_customer: Option<Received<TollSettings>>,
    home_country: Option<String>,
}

fn show_or_set_fraud_settings(arguments: &Fraud) -> Result<(), Failure> {
    let Fraud {
        customer,
        home_country,
        format,
        host,
        ..
    } = arguments;
    let of_customer = customer
        .as_ref()
        .map(|name| get_or_update_toll_settings(name, arguments))
        .transpose()?;
    let path = match customer {
        Some(name) => api_path!(GET_CUSTOMER_HOME, name),
        None => api_path!(GET_HOME),
    };
    let request = match customer {
        Some(name) => api_change!(SET_CUSTOMER_HOME, name),
        None => api_change!(SET_HOME),
    };
    let home: Home = match home_country {
        Some(country) => send(
            host,
            &request,
            &PutHome {
                country: country.clone(),
            },
        )?,
        None => get(host, &path)?,
    };
    if *format == Format::Json {
        output::print_document(&FraudSettings {
            of_customer,
            home_country: home.country,
        });
        return Ok(());
    }
    if let Some(settings) = of_customer {
        let mode = settings
            .mode
            .as_ref()
            .map_or("that of the cluster", |mode| mode.as_str());
        let countries = Some(settings.always_call.join(", ")).filter(|all| !all.is_empty());
        println!("mode         {}", escape_for_terminal(mode));
        println!("always call  {}", escape_for_terminal(&or_dash(countries)));
    }
    println!(
        "home         {}",
        escape_for_terminal(&or_dash(home.country))
    );
    Ok(())
}

fn get_or_update_toll_settings(
    customer: &str,
    Fraud {
        mode,
        always_call,
        host,
        ..
    }: &Fraud,
) -> Result<Received<TollSettings>, Failure> {
    let path = api_path!(GET_CUSTOMER_TOLLS, customer);
    if mode.is_none() && always_call.is_none() {
        return get(host, &path);
    }
    let request = api_change!(SET_CUSTOMER_TOLLS, customer);
    crate::requests::read_modify_write(host, &path, &request, |before: TollSettings| {
        Ok(PutTollSettings {
            mode: mode
                .as_deref()
                .map_or(before.mode, |mode| (mode != "cluster").then(|| mode.into())),
            always_call: always_call
                .as_deref()
                .map_or(before.always_call, split_list),
        })
    })
}

fn allow_stopped_calls(NameArguments { name, host }: &NameArguments) -> Result<(), Failure> {
    let stopped_destinations = get::<Server>(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )?
    .toll_fraud
    .stopped;
    crate::requests::send_empty::<serde::de::IgnoredAny>(
        host,
        &api_change!(ALLOW_SERVER_CALLS, name),
    )?;
    crate::compute::display::wait_until_changes_applied(host, name)?;
    let usual_clause = if stopped_destinations.is_empty() {
        String::new()
    } else {
        format!(", and {} is usual for it", stopped_destinations.join(", "))
    };
    println!(
        "{} may make all calls again{}",
        escape_for_terminal(name),
        escape_for_terminal(&usual_clause)
    );
    Ok(())
}

/// The rows of `server show` about toll fraud.
pub(super) fn toll_fraud_rows(server: &Server) -> Vec<(&'static str, String)> {
    let toll_fraud = &server.toll_fraud;
    let mut rows = Vec::new();
    let home = server
        .home_country
        .as_ref()
        .map(|country| match &toll_fraud.home_source {
            Some(HomeSource::Learned) => format!("{country} (learned)"),
            Some(source @ (HomeSource::Customer | HomeSource::Cluster)) => {
                format!("{country} (that of the {source})")
            }
            _ => country.clone(),
        });
    let countries = Vec::from_iter(home.iter().chain(&server.always_call).cloned());
    if !countries.is_empty() {
        rows.push(("at home in", countries.join(", ")));
    }
    let learned = toll_fraud
        .learned_prefixes
        .iter()
        .map(|prefix| format!("{prefix} (learned)"));
    let prefixes = Vec::from_iter(toll_fraud.trunk_prefixes.iter().cloned().chain(learned));
    if !prefixes.is_empty() {
        rows.push(("trunk prefix", prefixes.join(", ")));
    }
    // A host of version 0.3.0 reports none of these fields.
    if *toll_fraud != TollFraudProtection::default() && !server.nics.is_empty() {
        let unprotected_reason = toll_fraud
            .detail
            .as_ref()
            .map(|detail| format!("would not be stopped: {detail}"));
        let stopped = "would be stopped on UDP trunks, and on others if the guest has a trunk hook";
        rows.push((
            "toll fraud",
            unprotected_reason.unwrap_or_else(|| stopped.to_owned()),
        ));
    }
    if !toll_fraud.stopped.is_empty() {
        let others = if toll_fraud.stops_new {
            " and other new costly destinations"
        } else {
            ""
        };
        rows.push((
            "stopped",
            format!("calls to {}{others}", toll_fraud.stopped.join(", ")),
        ));
    }
    let unreadable = counted(toll_fraud.unreadable_calls.into(), "number", "numbers");
    if toll_fraud.unreadable_calls > 0 {
        rows.push(("unreadable", format!("at least {unreadable} in a day")));
    }
    rows.into_iter()
        .map(|(name, text)| (name, escape_for_terminal(&text)))
        .collect()
}

/// The members of a list such as `FR,AT`.
pub(super) fn split_list(list: &str) -> Vec<String> {
    list.split([',', ' '])
        .filter(|member| !member.is_empty())
        .map(str::to_owned)
        .collect()
}

fn mos_cell(mos: Option<f64>) -> String {
    or_dash(mos.map(|mos| format!("{mos:.1}")))
}

fn print_gaps(gaps: &[CallGap]) {
    for gap in gaps.iter() {
        eprintln!("{}", escape_for_terminal(&gap.detail));
    }
}
