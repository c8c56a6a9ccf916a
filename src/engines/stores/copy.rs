//! Copies a snapshot between two stores of this service.

use std::io::{self, BufReader, PipeReader};
use std::thread;

use log_format::event::Problem;

use super::PointKey;
use super::{CallContext, Incoming, StreamHeader, VolumeStore, no_snapshot};
use crate::problem::{IoContext, failed};

impl Incoming for BufReader<PipeReader> {
    fn approve(&mut self) -> Result<(), Problem> {
        io::copy(self, &mut io::sink())
            .map(drop)
            .failed_to("read the snapshot")
    }
}

/// Copies a snapshot. After a failure the caller must not use what `to` has of it.
pub(crate) fn copy_snapshot(
    [from, to]: [&dyn VolumeStore; 2],
    key: PointKey,
    context: &CallContext,
) -> Result<(), Problem> {
    let (server, point) = key;
    let snapshot = from
        .snapshots(server)?
        .into_iter()
        .find(|snapshot| snapshot.point == point);
    let header = StreamHeader {
        server,
        snapshot: snapshot.ok_or_else(|| no_snapshot(point))?,
        base: None,
    };
    to.remove_snapshot(server, point)?;
    let _guard = to
        .inbox()
        .lock_for_receiving(server, point, true, context)?;
    let (reader, mut writer) = io::pipe().failed_to("make a pipe")?;
    thread::scope(|scope| {
        let sending = scope.spawn(move || from.send(&header, &mut writer, context));
        let received = to.receive(&header, &mut BufReader::new(reader), context);
        received.and(
            sending
                .join()
                .unwrap_or_else(|_| Err(failed("the copy's thread failed"))),
        )
    })
}
