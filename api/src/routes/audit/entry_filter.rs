//! The parameters with which `/log`, the event stream and the audit log choose entries.

use std::collections::BTreeSet;

use ipnet::IpNet;
use log_format::event::Kind;
use log_format::ids::{CommandId, HostId, ServerId, TaskId};
use projections::access::{Rights, SYSTEM};
use projections::audit::EntryFilter;
use projections::audit::subjects::WantedSubject;
use projections::common::{Refused, quoted, short_name};
use projections::model::ReadModels;

use crate::dto::list_entry::try_parse_network;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;

/// The kinds of subjects, which precede the colon in `kind:name`.
const SUBJECT_KINDS: [&str; 6] = ["address", "server", "customer", "host", "user", "task"];

/// Removes the filter's parameters from a request, and parses them.
pub(in crate::routes) fn take_from_call(call: &mut Call) -> Result<EntryFilter, ApiError> {
    let [kind, source, host, command, of, routine] =
        ["kind", "source", "host", "command", "of", "routine"]
            .map(|name| call.take_parameter(name));
    let rights = call.rights()?;
    let is_customer = !rights.has_access_to(SYSTEM);
    // Where a search stops would reveal to a customer what the log has about others.
    if is_customer && source.iter().chain(&host).chain(&command).next().is_some() {
        return Err(ApiError::new(
            Code::Forbidden,
            "a customer chooses entries by kind, or by of",
        ));
    }
    let of_customer = || match rights.rate_limited_customers().as_slice() {
        [only] => Some(WantedSubject::Customer(only.clone())),
        _ => None,
    };
    let routine = routine.map(|typed| typed.parse::<bool>()).transpose();
    let routine =
        routine.map_err(|_| ApiError::invalid_parameter("routine", "send true or false"))?;
    Ok(EntryFilter {
        kinds: kind
            .as_deref()
            .map(parse_kinds)
            .transpose()?
            .unwrap_or_default(),
        source: source.as_deref().map(parse_source).transpose()?,
        host: host.as_deref().map(parse_host).transpose()?,
        command: command.as_deref().map(parse_command).transpose()?,
        of: of
            .map(|typed| find_subject(&call.app.ports.reads.views(), rights, &typed))
            .transpose()?
            .or_else(of_customer),
        is_without_routine: is_customer || routine == Some(false),
    })
}

/// Reads the name of a subject, with its kind and a colon in front if that is needed.
pub(crate) fn find_subject(
    views: &ReadModels,
    rights: &Rights,
    text: &str,
) -> Result<WantedSubject, ApiError> {
    let text = text.trim();
    if let Some((kind, name)) = text
        .split_once(':')
        .filter(|(kind, _)| SUBJECT_KINDS.contains(kind))
    {
        // Only the provider may search for a subject that no longer exists.
        let found = find_current_subject(views, rights, kind, name).or_else(|| {
            if rights.has_access_to_all() {
                WantedSubject::parse(text)
            } else {
                None
            }
        });
        return found.ok_or_else(|| Refused::NotFound("subject", text.to_owned()).into());
    }
    let mut found = Vec::from_iter(
        SUBJECT_KINDS
            .into_iter()
            .filter_map(|kind| Some((kind, find_current_subject(views, rights, kind, text)?))),
    );
    let kinds = Vec::from_iter(found.iter().map(|(kind, _)| format!("{kind}:{text}"))).join(" or ");
    match (found.pop(), found.is_empty()) {
        (Some((_, only)), true) => Ok(only),
        (Some(_), false) => Err(ApiError::invalid_parameter(
            "of",
            format!("{} has several meanings; write {kinds}", quoted(text)),
        )),
        (None, _) => Err(ApiError::new(
            Code::NotFound,
            format!(
                "{} is no address, server, customer, host or user; for a removed one write server:NAME, customer:NAME or user:EMAIL",
                quoted(text)
            ),
        )),
    }
}

/// The subject of one kind that has this name now.
fn find_current_subject(
    views: &ReadModels,
    rights: &Rights,
    kind: &str,
    name: &str,
) -> Option<WantedSubject> {
    let compute = &views.compute;
    match kind {
        "server" => {
            let server = ServerId::parse(name).map_or_else(
                || compute.inventory().server_named(name),
                |id| compute.inventory().server(id),
            );
            server
                .filter(|server| rights.has_access_to(&server.profile.customer))
                .map(|server| WantedSubject::Server(server.id))
        }
        "customer" => Some(short_name(name))
            .filter(|name| views.accounts.has_customer(name) && rights.has_access_to(name))
            .map(WantedSubject::Customer),
        _ if !rights.has_access_to(SYSTEM) => None,
        "address" => try_parse_network(name).map(WantedSubject::Address),
        "host" => {
            let named = views.hosts.rows().filter(|row| {
                row.name.as_bytes() == name.as_bytes() || row.host.to_string() == name
            });
            named.last().map(|row| WantedSubject::Host(row.host))
        }
        "user" => views
            .accounts
            .user_by_email(name)
            .filter(|user| rights.may_see_user(user))
            .map(|user| WantedSubject::User(user.id)),
        _ => TaskId::parse(name)
            .and_then(|id| compute.inventory().task(id))
            .map(|task| WantedSubject::Task(task.id)),
    }
}

fn parse_kinds(text: &str) -> Result<BTreeSet<Kind>, ApiError> {
    let known = |name: &str| Kind::ALL.into_iter().find(|kind| kind.name() == name);
    let unknown = |name: &str| {
        let names = Kind::ALL.map(Kind::name).join(", ");
        let advice =
            format!("'{name}' is not a kind of event; use some of {names}, separated by commas");
        ApiError::invalid_parameter("kind", advice)
    };
    text.split(',')
        .map(|name| known(name).ok_or_else(|| unknown(name)))
        .collect()
}

fn parse_source(text: &str) -> Result<IpNet, ApiError> {
    try_parse_network(text).ok_or_else(|| {
        let advice =
            format!("'{text}' is not an IP address or network; use one such as 2001:db8::/32");
        ApiError::invalid_parameter("source", advice)
    })
}

fn parse_host(text: &str) -> Result<HostId, ApiError> {
    text.parse().map(HostId::new).map_err(|_| {
        let advice = format!("'{text}' is not the id of a host; GET /hosts lists them");
        ApiError::invalid_parameter("host", advice)
    })
}

fn parse_command(text: &str) -> Result<CommandId, ApiError> {
    let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let number = if is_hex {
        u128::from_str_radix(text, 16).ok()
    } else {
        None
    };
    number
        .map(|number| CommandId::new(number.to_be_bytes()))
        .ok_or_else(|| {
            let advice = format!(
                "'{text}' is not the id of a command; use the 32 hexadecimal digits of an entry"
            );
            ApiError::invalid_parameter("command", advice)
        })
}
