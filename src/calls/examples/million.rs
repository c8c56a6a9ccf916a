//! Stores calls of six days, and measures how long it takes to find the oldest with its messages.
//! It writes the same messages as a capture, for sngrep.
//!
//! `cargo run --release -p calls --example million -- FOLDER [CALLS]`

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a benchmark is a shell"
)]

use std::error::Error;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use api_types::compute::CallFilter;
use calls::{Folder, Ledger, Search, Store};
use log_format::event::CallRetention;
use log_format::time::Timestamp;
use sensors::signalling::{Hop, Signal, Transport};

const STEPS: [(&str, &str); 5] = [
    ("INVITE sip:pbx SIP/2.0", "1 INVITE"),
    ("SIP/2.0 200 OK", "1 INVITE"),
    ("ACK sip:pbx SIP/2.0", "1 ACK"),
    ("BYE sip:pbx SIP/2.0", "2 BYE"),
    ("SIP/2.0 200 OK", "2 BYE"),
];

fn main() -> Result<(), Box<dyn Error>> {
    let root = PathBuf::from(std::env::args().nth(1).ok_or("name a new folder")?);
    let count: u32 = std::env::args()
        .nth(2)
        .map_or(Ok(1_000_000), |argument| argument.parse())?;
    std::fs::create_dir(&root)?;
    let mut capture = BufWriter::new(File::create(root.join("calls.pcap"))?);
    capture.write_all(
        &[0xa1b2_3c4d, 0x0004_0002, 0, 0, 65_535, 101]
            .map(u32::to_le_bytes)
            .concat(),
    )?;
    let mut store = Store::open(root.join("calls"));
    let mut ledger = Ledger::default();
    let mut now = Timestamp::from_seconds(1_800_000_000);
    let folder = Folder {
        customer: "acme".to_owned(),
        system: "pbx".to_owned(),
    };
    for number in 0..count {
        for (start, cseq) in STEPS {
            now = now.after(Duration::from_secs(6 * 86_400 / 5) / count);
            let text = format!(
                "{start}\r\nVia: SIP/2.0/UDP 10.0.0.2;branch=z9hG4bK{number}\r\nFrom: <sip:{}@pbx>;tag=1\r\n\
                 To: <sip:0301{number:07}@pbx>\r\nCall-ID: call-{number}\r\nCSeq: {cseq}\r\nContent-Length: 0\r\n\r\n",
                100 + number % 500
            );
            let [system, peer] = [1, 2].map(|host| ([10, 0, 0, host], 5060).into());
            let hop = Hop {
                at: now,
                system,
                peer,
                is_sent: start.starts_with("SIP"),
                transport: Transport::Udp,
            };
            capture.write_all(&pcap_record(hop, &text))?;
            ledger.take(Signal::read(text.as_bytes(), hop).ok_or("no message")?);
        }
        if number % 2 == 1 {
            store.add(&folder, &ledger.pending_records(now), now)?;
        }
    }
    capture.flush()?;
    println!("{count} calls take {} MB", store.bytes() / 1_000_000);
    let filter = |number: Option<&str>, call: Option<&str>| CallFilter {
        number: number.map(Into::into),
        call: call.map(Into::into),
        limit: 50,
        ..CallFilter::default()
    };
    for (name, filter) in [
        ("number", filter(Some("03010000000"), None)),
        ("Call-ID", filter(None, Some("call-0"))),
    ] {
        let mut times = Vec::new();
        for _ in 0..9 {
            let began = Instant::now();
            let search = Search::new(&store, &folder, CallRetention::USUAL, now);
            let call = search
                .calls(&filter, Vec::new())
                .pop()
                .ok_or("the call was not found")?;
            assert_eq!(search.messages_of_call(&call, 0).0.len(), STEPS.len());
            times.push(began.elapsed());
        }
        times.sort();
        println!(
            "by its {name}: median {:.0?}",
            times.get(4).ok_or("no time")?
        );
    }
    Ok(())
}

/// A record of the capture, with headers of IPv4 and UDP.
fn pcap_record(hop: Hop, text: &str) -> Vec<u8> {
    let length = text.len() as u16 + 28;
    let [from, to] = if hop.is_sent { [1, 2] } else { [2, 1] };
    let head = [
        (hop.at.nanos() / 1_000_000_000) as u32,
        (hop.at.nanos() % 1_000_000_000) as u32,
        length.into(),
        length.into(),
    ];
    let headers = [
        0x4500,
        length,
        0,
        0,
        0x4011,
        0,
        0x0a00,
        from,
        0x0a00,
        to,
        5060,
        5060,
        length - 20,
        0,
    ];
    [
        head.map(u32::to_le_bytes).concat(),
        headers.map(u16::to_be_bytes).concat(),
        text.into(),
    ]
    .concat()
}
