//! Shows the SIP messages of a call or an account: as a ladder diagram, live, or in a capture file.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it writes a file, and waits"
)]

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use api_types::compute::{AudioStream, CallLeg, CallRecord, CallState, CallTrace, TracedMessage};
use clap::Args;

use super::{Scope, mos_cell, print_gaps};
use crate::compute::{format_time, query_string};
use crate::print::{counted, escape_for_terminal, or_dash};
use crate::requests::{block_on, body_or_failure, get};
use crate::table::Table;
use crate::{Failure, Format, Host, output};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A message may reach the store this much later than a newer one, so each poll overlaps the last.
const OVERLAP_MICROS: u64 = 10_000_000;
/// The number of characters between two vertical lines of the ladder diagram.
const COLUMN_WIDTH: usize = 34;

const STREAM_TABLE: Table<AudioStream, 9> = Table {
    headings: [
        "AUDIO FROM",
        "TO",
        "CODEC",
        "PACKETS",
        "LOST",
        "LATE",
        "JITTER",
        "MOS",
        "WORST 10 S",
    ],
    row: |stream| {
        [
            escape_for_terminal(&stream.source),
            escape_for_terminal(&stream.destination),
            escape_for_terminal(&stream.codec),
            stream.packets.to_string(),
            format!("{} ({:.1} %)", stream.lost, stream.loss_percent),
            stream.late.to_string(),
            or_dash(stream.jitter_ms.map(|jitter| format!("{jitter:.1} ms"))),
            mos_cell(Some(stream.mos)),
            mos_cell(Some(stream.worst_mos)),
        ]
    },
    empty: "",
};

const LEG_TABLE: Table<CallLeg, 6> = Table {
    headings: [
        "LEG",
        "ADDRESS",
        "OUTCOME",
        "SECONDS",
        "AUDIO FROM IT",
        "AUDIO TO IT",
    ],
    row: |leg| {
        let status = leg
            .status
            .filter(|status| *status >= 300)
            .map(|status| format!(" {status}"));
        let audio = |is_inbound| {
            let stretches = leg
                .timeline
                .iter()
                .filter(|stretch| stretch.inbound == is_inbound);
            let periods = Vec::from_iter(stretches.map(|stretch| {
                format!(
                    "{}-{} {}",
                    stretch.from_second, stretch.until_second, stretch.state
                )
            }));
            escape_for_terminal(&or_dash(
                Some(periods.join(", ")).filter(|periods| !periods.is_empty()),
            ))
        };
        [
            escape_for_terminal(&format!(
                "{} {}",
                if leg.inbound { "from" } else { "to" },
                leg.account
            )),
            escape_for_terminal(&leg.address),
            escape_for_terminal(&or_dash(leg.outcome.as_ref())) + &status.unwrap_or_default(),
            leg.seconds.to_string(),
            audio(true),
            audio(false),
        ]
    },
    empty: "",
};

#[derive(Args)]
#[group(skip)]
pub struct TraceOptions {
    /// The call's id, or the Call-ID of one of its legs
    #[arg(
        long,
        value_name = "ID",
        required_unless_present = "account",
        conflicts_with = "account"
    )]
    call: Option<String>,
    /// The account whose registrations and calls are shown
    #[arg(long)]
    account: Option<String>,
    /// Keep printing new messages until the call ends or Ctrl-C
    #[arg(long)]
    follow: bool,
    /// Show each message in full
    #[arg(long)]
    full: bool,
    /// Also write the messages to a capture file for Wireshark
    #[arg(long, value_name = "FILE")]
    pcap: Option<PathBuf>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub(crate) fn trace(scope: Scope<'_>, options: &TraceOptions) -> Result<(), Failure> {
    let (host, system) = scope;
    let query = query_string(&[
        system,
        ("call", options.call.as_deref()),
        ("account", options.account.as_deref()),
    ]);
    let is_text = options.format == Format::Text;
    let mut previous_trace = None::<CallTrace>;
    let mut ladder = Ladder::default();
    let mut after_micros = 0;
    let call = loop {
        let trace: CallTrace = get(
            host,
            &format!("{}?{query}&after={after_micros}", api_path!(GET_CALL_TRACE)),
        )?;
        let new_messages = Vec::from_iter(trace.messages.iter().filter(|message| {
            previous_trace
                .as_ref()
                .is_none_or(|previous_trace| !previous_trace.messages.contains(message))
        }));
        if let Some(path) = &options.pcap
            && (previous_trace.is_none() || !new_messages.is_empty())
        {
            save_capture(host, &query, path)?;
        }
        if previous_trace
            .as_ref()
            .is_none_or(|previous_trace| previous_trace.gaps != trace.gaps)
        {
            print_gaps(&trace.gaps);
        }
        if trace.more {
            eprintln!("earlier messages are left out");
        }
        if is_text {
            for message in new_messages.iter() {
                ladder.print(message, &trace, options.full);
            }
        } else {
            output::print_list(&new_messages);
        }
        let has_ended = trace
            .call
            .as_ref()
            .is_some_and(|call| !matches!(call.state, CallState::Ringing | CallState::Talking));
        if !options.follow || (has_ended && new_messages.is_empty()) {
            break trace.call;
        }
        after_micros = trace.messages.last().map_or(after_micros, |newest| {
            newest.micros.saturating_sub(OVERLAP_MICROS)
        });
        previous_trace = Some(trace);
        std::thread::sleep(POLL_INTERVAL);
    };
    if is_text && ladder.day.is_empty() {
        println!("no message was found");
    }
    if is_text && let Some(call) = &call {
        print_call(call);
    }
    Ok(())
}

fn save_capture(host: &Host, query: &str, path: &Path) -> Result<(), Failure> {
    let client = host.client()?;
    let mut bytes = Vec::new();
    body_or_failure(block_on(client.fetch_file(
        &format!("{}?{query}", api_path!(GET_CALL_CAPTURE)),
        &mut bytes,
    ))?)?;
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path);
    Ok(file
        .and_then(|mut file| file.write_all(&bytes))
        .with_context(|| format!("write {}", path.display()))?)
}

/// A ladder diagram with the telephone system in the middle, the caller or the account on its left,
/// and callees on its right.
#[derive(Default)]
struct Ladder {
    /// The day of the last message, and the peers that its heading names.
    day: String,
    peers: [String; 2],
}

impl Ladder {
    fn print(&mut self, message: &TracedMessage, trace: &CallTrace, is_full: bool) {
        let is_on_right = |traced_message: &TracedMessage| {
            let legs = trace.call.iter().flat_map(|call| &call.legs);
            let best_matching_leg = legs.rev().max_by_key(|leg| {
                (
                    leg.call_id == traced_message.call_id,
                    peer_address(traced_message).contains(&leg.address),
                    peer_address(traced_message).ends_with(&format!(":{}", leg.port)),
                )
            });
            best_matching_leg.is_some_and(|leg| !leg.inbound)
        };
        let first_message_on_side = |is_right| {
            [message]
                .into_iter()
                .chain(&trace.messages)
                .find(|traced_message| is_on_right(traced_message) == is_right)
        };
        // The timestamp is RFC 3339: bytes 0..10 are the date, and 11..23 the time with
        // milliseconds.
        let is_right = is_on_right(message);
        let day = message.at.0.get(..10).unwrap_or_default();
        if self.day != day || self.peers.get(usize::from(is_right)) != Some(peer_address(message)) {
            self.peers = [false, true].map(|is_right| {
                first_message_on_side(is_right)
                    .map(peer_address)
                    .cloned()
                    .unwrap_or_default()
            });
            day.clone_into(&mut self.day);
            let [left, right] = &self.peers;
            let system = if message.inbound {
                &message.destination
            } else {
                &message.source
            };
            println!(
                "{}",
                escape_for_terminal(
                    format!("{day:<14}{left:<COLUMN_WIDTH$} {system:<COLUMN_WIDTH$} {right}")
                        .trim_end()
                )
            );
        }
        let label = format!(
            " {:.1$} ",
            escape_for_terminal(&message.label),
            COLUMN_WIDTH - 5
        );
        let arrow = if message.inbound == is_right {
            format!("<{label:-^0$}", COLUMN_WIDTH - 1)
        } else {
            format!("{label:-^0$}>", COLUMN_WIDTH - 1)
        };
        let time = escape_for_terminal(message.at.0.get(11..23).unwrap_or_default());
        match (is_right, self.peers[1].is_empty()) {
            (true, _) => println!("{time:<14}|{:COLUMN_WIDTH$}|{arrow}|", ""),
            (false, true) => println!("{time:<14}|{arrow}|"),
            (false, false) => println!("{time:<14}|{arrow}|{:COLUMN_WIDTH$}|", ""),
        }
        if is_full {
            for line in message.text.lines() {
                println!("    {}", escape_for_terminal(line));
            }
        }
    }
}

const fn peer_address(message: &TracedMessage) -> &String {
    if message.inbound {
        &message.source
    } else {
        &message.destination
    }
}

fn print_call(call: &CallRecord) {
    println!("");
    LEG_TABLE.print_text(&call.legs);
    let streams = Vec::from_iter(call.legs.iter().flat_map(|leg| leg.streams.clone()));
    if !streams.is_empty() {
        println!("");
        STREAM_TABLE.print_text(&streams);
    }
    let seconds = counted(call.seconds.into(), "second", "seconds");
    println!(
        "\n{}",
        escape_for_terminal(&format!(
            "{} to {} at {}: {}, {seconds}.",
            call.from,
            call.to,
            format_time(&call.at),
            call.state
        ))
    );
    let lacks_delay =
        !streams.is_empty() && call.legs.iter().all(|leg| leg.round_trip_ms.is_none());
    let notes = [
        (!call.detail.is_empty(), call.detail.as_str()),
        (
            call.joined_by_guess,
            "The legs are joined by a guess, from their times and numbers.",
        ),
        (
            lacks_delay,
            "The MOS is the listening quality, since no round trip is known.",
        ),
    ];
    for (_, note) in notes.iter().filter(|(applies, _)| *applies) {
        println!("{}", escape_for_terminal(note));
    }
}
