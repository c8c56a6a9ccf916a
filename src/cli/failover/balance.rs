//! `palisade host balance`: proposes moves, and makes them between calls.

use anyhow::anyhow;
use api_types::compute::{Balance, BalanceMove, HostTasksStarted, MoveReason, PostBalance};
use clap::Args;

use super::whole_host;
use crate::print::escape_for_terminal;
use crate::requests::{Received, get, send};
use crate::table::Table;
use crate::tasks::Wait;
use crate::tasks::idle::parse_deadline;
use crate::{Failure, Host, output};

const NO_MOVES: &str = "no server needs to move";

const MOVES: Table<BalanceMove, 4> = Table {
    headings: ["SERVER", "FROM", "TO", "WHY"],
    row: |balance_move| {
        let why = match &balance_move.reason {
            MoveReason::Apart => "it is to stay apart from a server there",
            MoveReason::Together => "it is to stay together with another server",
            MoveReason::Load => "its host is fuller",
            MoveReason::Other(word) => word,
        };
        [
            &balance_move.name,
            &balance_move.from.name,
            &balance_move.to.name,
            why,
        ]
        .map(escape_for_terminal)
    },
    empty: NO_MOVES,
};

#[derive(Args)]
pub struct Arguments {
    /// Make the moves. Each one waits until its server has no calls
    #[arg(long)]
    apply: bool,
    /// With --apply: move a server after this time even if it has calls [default: 24h]
    #[arg(long, value_name = "TIME", requires = "apply", value_parser = parse_deadline, allow_hyphen_values = true)]
    deadline: Option<u32>,
    #[command(flatten)]
    wait: Wait,
    #[command(flatten)]
    host: Host,
}

pub fn run(
    Arguments {
        apply,
        deadline,
        wait,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    if !apply {
        let balance: Received<Balance> = get(host, &api_path!(GET_BALANCE))?;
        output::merge_into_result(&balance);
        MOVES.print_text(&balance.moves);
        if !balance.moves.is_empty() {
            println!("`palisade host balance --apply` makes these moves between calls");
        }
        return Ok(());
    }
    let HostTasksStarted { mut tasks, skipped } = send(
        host,
        &api_change!(APPLY_BALANCE),
        &PostBalance {
            deadline_seconds: *deadline,
        },
    )?;
    if tasks.is_empty() && skipped.is_empty() {
        println!("{NO_MOVES}");
    }
    match whole_host::follow_tasks(host, &mut tasks, &skipped, *wait)?.join(", ") {
        failed if failed.is_empty() => Ok(()),
        failed => Err(anyhow!("the move has failed for {failed}").into()),
    }
}
