//! `palisade capture --calls`: the calls of a capture, with the statistics that a host would give.

use std::path::Path;

use api_types::compute::CallRecord;
use calls::CapturedCalls;
use cli::servers::calls::CALL_TABLE;
use cli::{Failure, Format, output};
use sensors::signalling::Tap;

use super::SkippedPackets;
use super::recording::Recording;

pub(super) fn list(path: &Path, format: Format) -> Result<(), Failure> {
    let unreadable = |error| Failure::Usage(format!("{error:#}; give a pcap or pcapng file"));
    let mut file = Recording::open(path).map_err(unreadable)?;
    let mut tap = Tap::default();
    let mut captured_calls = CapturedCalls::default();
    let mut skipped_packets = SkippedPackets::default();
    let mut rows = Vec::new();
    let mut report = |calls: Vec<CallRecord>| match format {
        Format::Json => {
            for call in calls.iter() {
                output::print_item(call);
            }
        }
        Format::Text => rows.extend(calls.into_iter().map(|call| CallRecord {
            legs: Vec::new(),
            ..call
        })),
    };
    let mut play = || -> anyhow::Result<()> {
        while let Some(frame) = file.next().transpose()? {
            skipped_packets.count(&frame);
            tap.process_frame(&frame, &mut |packet| report(captured_calls.process(packet)));
        }
        Ok(())
    };
    let played = play();
    report(captured_calls.finish());
    if format == Format::Text {
        rows.sort_by(|one, other| one.id.cmp(&other.id));
        CALL_TABLE.print_text(&rows);
    }
    let gaps = [
        (
            skipped_packets.truncated,
            "were cut when they were recorded",
        ),
        (
            skipped_packets.of_unknown_link,
            "have a link type that is not supported",
        ),
        (
            captured_calls.skipped,
            "are beyond the limits of systems and streams",
        ),
    ];
    for (packets, why) in gaps.into_iter().filter(|(packets, _)| *packets > 0) {
        eprintln!(
            "{}: {packets} packets {why}, so calls or audio may be missing",
            path.display()
        );
    }
    Ok(played?)
}
