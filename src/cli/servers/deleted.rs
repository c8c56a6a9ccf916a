//! Deletes a server, and lists, brings back or erases deleted servers and removed customers.

use std::io::IsTerminal;

use api_types::access::Written;
use api_types::compute::{CustomerUndeleted, DeletedServer, PostUndelete, RemovedCustomer, Server};

use super::server::ServerWaitArguments;
use crate::compute::{List, NameArguments, display, format_time, short_id};
use crate::customers::lifecycle::WAIT_SECONDS;
use crate::print::escape_for_terminal;
use crate::requests::{get, send, send_empty};
use crate::table::{Table, all_pages, joined};
use crate::{Failure, Host};

const SERVER_TABLE: Table<DeletedServer, 7> = Table {
    headings: [
        "SERVER",
        "ID",
        "CUSTOMER",
        "HOST",
        "DELETED",
        "DATA FROM",
        "KEPT UNTIL",
    ],
    row: |server| {
        [
            escape_for_terminal(&server.name),
            short_id(&server.id).to_string(),
            escape_for_terminal(&server.customer)
                + if server.customer_removed {
                    " (removed)"
                } else {
                    ""
                },
            escape_for_terminal(&server.host.name),
            format_time(&server.deleted_at),
            server
                .data_from
                .as_ref()
                .map_or_else(|| "when its host is back".to_owned(), format_time),
            format_time(&server.until),
        ]
    },
    empty: "no deleted servers are kept",
};

const CUSTOMER_TABLE: Table<RemovedCustomer, 5> = Table {
    headings: ["CUSTOMER", "ID", "REMOVED", "KEPT UNTIL", "SERVERS"],
    row: |customer| {
        let [removed, until] = [&customer.removed_at, &customer.until].map(format_time);
        [
            escape_for_terminal(&customer.name),
            escape_for_terminal(&customer.id),
            removed,
            until,
            escape_for_terminal(&joined(&customer.servers, "none")),
        ]
    },
    empty: "no removed customers are kept",
};

pub(super) fn list_servers(List { format, host }: &List) -> Result<(), Failure> {
    all_pages(host, &api_path!(LIST_DELETED_SERVERS), "")
        .map(|servers| SERVER_TABLE.print(&servers, *format))
}

pub(crate) fn list_customers(List { format, host }: &List) -> Result<(), Failure> {
    all_pages(host, &api_path!(LIST_REMOVED_CUSTOMERS), "")
        .map(|customers| CUSTOMER_TABLE.print(&customers, *format))
}

/// Asks the user at a terminal to confirm by typing `name`.
pub(crate) fn confirm_by_typing_name(
    warning: &str,
    name: &str,
    is_sure: bool,
) -> Result<(), Failure> {
    if is_sure || !std::io::stdin().is_terminal() {
        return Ok(());
    }
    eprint!("{warning} Type its name to go on: ");
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .map_err(anyhow::Error::from)?;
    let refusal = || Failure::Refused(format!("that is not {name}, so nothing was deleted"));
    (answer.trim() == name).then_some(()).ok_or_else(refusal)
}

pub(super) fn delete_server(
    ServerWaitArguments {
        server: NameArguments { name, host },
        wait,
    }: &ServerWaitArguments,
    is_sure: bool,
    should_purge: bool,
) -> Result<(), Failure> {
    if should_purge || (!is_sure && std::io::stdin().is_terminal()) {
        let server = match get::<Server>(
            host,
            &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
        ) {
            Err(refusal @ Failure::Refused(_)) if should_purge => {
                return purge_server(host, name, is_sure, refusal);
            }
            found => found?,
        };
        let stored_name = escape_for_terminal(&server.name);
        let warning = match should_purge {
            true => {
                format!(
                    "This erases {stored_name} with all its data, snapshots and recovery points, for good."
                )
            }
            false => {
                format!("This stops and deletes {stored_name}. You can undo that for seven days.")
            }
        };
        confirm_by_typing_name(&warning, &stored_name, is_sure)?;
    }
    let query = if should_purge { "purge=true" } else { "" };
    let request = api_change!(DELETE_SERVER, name).with_query(query);
    let Some(task) = wait.wait_for_task(host, &send_empty(host, &request)?)? else {
        return Ok(());
    };
    println!("deleted {name}");
    if task.leaves_volume {
        println!(
            "its host does not answer: switch that machine off, since {name} may still run there. When it is back, it keeps the data as left behind"
        );
    }
    // Scripts rely on reading one line from standard output.
    match &task.kept_until {
        Some(until) => {
            eprintln!(
                "`palisade server undelete {name}` brings it back until {}",
                format_time(until)
            )
        }
        None if should_purge => {}
        None => eprintln!("none of its data could be kept, so this cannot be undone"),
    }
    Ok(())
}

/// Erases a deleted server. Fails with `not_found` if there is no deleted server of that name
/// either.
fn purge_server(
    host: &Host,
    name_or_id: &str,
    is_sure: bool,
    not_found: Failure,
) -> Result<(), Failure> {
    let deleted_servers: Vec<DeletedServer> =
        all_pages(host, &api_path!(LIST_DELETED_SERVERS), "")?;
    let by_id = || {
        deleted_servers
            .iter()
            .find(|server| server.id.starts_with(name_or_id))
    };
    let name = escape_for_terminal(
        &deleted_servers
            .iter()
            .find(|server| server.name == name_or_id)
            .or_else(by_id)
            .ok_or(not_found)?
            .name,
    );
    confirm_by_typing_name(
        &format!("This erases the data of the deleted server {name}, for good."),
        &name,
        is_sure,
    )?;
    send_empty::<Written>(host, &api_change!(PURGE_DELETED_SERVER, name_or_id))?;
    println!("erased the data of the deleted server {name}");
    Ok(())
}

pub(super) fn undelete_server(
    target: &ServerWaitArguments,
    new_name: Option<&String>,
) -> Result<(), Failure> {
    let NameArguments { name, host } = &target.server;
    let form = PostUndelete {
        name: new_name.cloned(),
    };
    let request = api_change!(UNDELETE_SERVER, name);
    let Some(task) = target
        .wait
        .wait_for_task(host, &send(host, &request, &form)?)?
    else {
        return Ok(());
    };
    let server =
        display::wait_until_settled(host, task.server.as_ref().map_or("-", |server| &server.id))?;
    println!("{}", display::format_location(&server));
    crate::networks::forwards::print_lost(server.lost.as_ref());
    Ok(())
}

/// Erases a removed customer. Fails with `not_found` if there is no removed customer of that name
/// either.
pub(crate) fn purge_customer(
    host: &Host,
    name_or_id: &str,
    is_sure: bool,
    not_found: Failure,
) -> Result<(), Failure> {
    let removed_customers: Vec<RemovedCustomer> =
        all_pages(host, &api_path!(LIST_REMOVED_CUSTOMERS), "")?;
    let removed = removed_customers
        .iter()
        .find(|customer| customer.name == name_or_id || customer.id == name_or_id)
        .ok_or(not_found)?;
    let name = escape_for_terminal(&removed.name);
    confirm_by_typing_name(
        &format!("This erases the data and the backups of the removed customer {name}, for good."),
        &name,
        is_sure,
    )?;
    send_empty::<Written>(host, &api_change!(PURGE_REMOVED_CUSTOMER, removed.id))?;
    println!("erased the data of the removed customer {name}");
    Ok(())
}

pub fn undelete_customer(
    host: &Host,
    name: &str,
    new_name: Option<&String>,
) -> Result<(), Failure> {
    let request = api_change!(UNDELETE_CUSTOMER, name).with_query(&format!("wait={WAIT_SECONDS}"));
    let undeleted: CustomerUndeleted = send(
        host,
        &request,
        &PostUndelete {
            name: new_name.cloned(),
        },
    )?;
    let name = escape_for_terminal(&undeleted.name);
    if !undeleted.complete {
        return Err(anyhow::anyhow!(
            "{name} is still on its way back; see `palisade customer show {name}`"
        )
        .into());
    }
    println!(
        "customer {name} is back; its servers: {}",
        escape_for_terminal(&joined(&undeleted.servers, "none"))
    );
    if undeleted.suspended {
        println!(
            "it is suspended as before, so its servers stay stopped until `palisade customer resume {name}`"
        );
    }
    println!("its users need new passwords and tokens; `palisade user list` shows them");
    undeleted.left_out.first().map_or(Ok(()), |first| {
        let left_out_names = escape_for_terminal(&undeleted.left_out.join(", "));
        let first = escape_for_terminal(first);
        Err(anyhow::anyhow!(
            "not back: {left_out_names}; `palisade server undelete {first}` says why"
        )
        .into())
    })
}
