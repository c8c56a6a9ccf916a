//! The target's service: checks the stream, feeds its store, and keeps the bytes for another
//! attempt.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, Read, Seek, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use engine_protocol::format_bytes;
use log_format::event::{Problem, ProblemCode, StoreKind};

use super::fallback::{self, CANCELLED_BY_TARGET};
use super::frame::{self, Message, Plan};
use super::service::TransferContext;
use crate::files::failed;
use crate::stores::{Capacity, Incoming, Snapshot, StreamHeader, bad_stream};

/// The bytes that were fetched and the time spent waiting for them.
type Fetched = (u64, Duration);

/// The bytes, and the time, after which the next acknowledgement is sent.
const ACK_BYTES: u64 = 1 << 20;
const ACK_INTERVAL: Duration = Duration::from_millis(100);
/// The size of the buffer for reading the spool, the file with the bytes of an earlier attempt.
const CHUNK_BYTES: usize = 256 << 10;
/// After this many bytes, network buffers no longer hide the speed of the link.
const SAMPLE_BYTES: u64 = 32 << 20;
/// Above this speed, a little over 1 Gbit/s, sending bytes again is as fast as resuming from a
/// spool.
const FAST_BYTES_A_SECOND: u64 = 150_000_000;
/// Changes to a disk up to this size get no spool, which would double their writes. An interrupted
/// transfer of them begins again.
const MAX_UNSPOOLED_BYTES: u64 = 16 << 20;

pub(super) fn run(transfer: &TransferContext<'_>) -> io::Result<()> {
    let server = transfer.request.epoch_token.server;
    let point = transfer.request.point;
    let _guard = transfer
        .store
        .inbox()
        .lock_for_receiving(server, point, transfer.request.is_return, transfer.context)
        .map_err(io::Error::other)?;
    let mut present = transfer.store.snapshots(server).map_err(io::Error::other)?;
    if transfer.store.inbox().needs_full_stream(server, point) {
        present.retain(|snapshot| snapshot.point == point);
    }
    transfer.connection.send_message(&Message::Inventory(
        transfer.store.kind(),
        present
            .iter()
            .map(|snapshot| (snapshot.point, snapshot.guid))
            .collect(),
    ))?;
    let Message::Plan(plan) = transfer.connection.read_message()? else {
        return Err(frame::unexpected_message());
    };
    let base = plan.base.map(|(point, guid)| Snapshot { point, guid });
    let header = StreamHeader {
        server,
        snapshot: Snapshot {
            point,
            guid: plan.guid,
        },
        base,
    };
    let spool = transfer.store.inbox().spool_path(server, point);
    let mut result = Ok(());
    if !present.contains(&header.snapshot) {
        if base.is_some_and(|base| !present.contains(&base))
            || present.iter().any(|snapshot| snapshot.point == point)
        {
            return Err(frame::unexpected_message());
        }
        result = receive_stream(transfer, &header, &plan, &spool);
    }
    match result {
        // Only an interrupted transfer keeps its spool for the next attempt.
        Err(_) if transfer.context.check_cancelled().is_err() => {
            let detail =
                format!("{CANCELLED_BY_TARGET}: its recovery point was removed, or is sent again");
            Err(io::Error::other(Problem::new(
                ProblemCode::EngineFailed,
                detail,
            )))
        }
        result => {
            // Closing a removed file frees its pages, which is slow. It stays open until the source
            // has its answer.
            let _open_spool = File::open(&spool);
            let _ = fs::remove_file(spool);
            result.and_then(|()| transfer.connection.send_message(&Message::Committed))
        }
    }
}

fn receive_stream(
    transfer: &TransferContext<'_>,
    header: &StreamHeader,
    plan: &Plan,
    path: &Path,
) -> io::Result<()> {
    let pool = transfer.store.capacity().map_err(io::Error::other)?;
    let spare = spare_bytes(pool, plan.estimate, transfer.options.promised_bytes)
        .map_err(io::Error::other)?;
    let pool = Capacity {
        free_bytes: pool
            .free_bytes
            .saturating_sub(transfer.options.promised_bytes),
        ..pool
    };
    let mut spool = OpenOptions::new()
        .read(true)
        .append(true)
        .create(true)
        .open(path)?;
    let mut hasher = blake3::Hasher::new();
    let mut chunk = vec![0; CHUNK_BYTES];
    while let count @ 1.. = spool.read(&mut chunk)? {
        hasher.update(chunk.split_at(count).0);
        transfer
            .context
            .check_cancelled()
            .map_err(io::Error::other)?;
        transfer.context.report_progress(hasher.count(), None);
    }
    transfer
        .connection
        .send_message(&Message::Resume(hasher.count(), hasher.finalize().into()))?;
    let start = transfer
        .connection
        .read_message()
        .inspect_err(|error| cancel_if_disconnected(transfer, error))?;
    if start == Message::Start(0) {
        hasher.reset();
        spool.set_len(0)?;
    } else if start != Message::Start(hasher.count()) {
        return Err(frame::unexpected_message());
    }
    spool.rewind()?;
    let is_small_change = transfer.store.kind() == StoreKind::Qcow2
        && header.base.is_some()
        && plan.estimate <= MAX_UNSPOOLED_BYTES;
    let mut incoming = IncomingStream {
        transfer,
        spool,
        pool,
        bytes_to_replay: hasher.count(),
        // The spool gets half of the spare space; the rest stays for the running servers.
        spool_budget: if is_small_change { 0 } else { spare / 2 },
        fetched: (0, Duration::ZERO),
        hasher,
        chunk: Vec::new(),
        consumed: 0,
        acked: None,
        has_ended: false,
    };
    transfer
        .store
        .receive(header, &mut incoming, transfer.context)
        .map_err(|problem| store_failure_error(transfer, header, problem))
}

/// The error for a stream that the store failed at. A source of an earlier version does not fall
/// back to a full stream by itself, but it retries after a corrupt stream, and is then offered no
/// base.
fn store_failure_error(
    transfer: &TransferContext<'_>,
    header: &StreamHeader,
    problem: Problem,
) -> io::Error {
    if header.base.is_none()
        || transfer.context.check_cancelled().is_err()
        || !fallback::is_store_failure(&problem)
    {
        return io::Error::other(problem);
    }
    transfer
        .store
        .inbox()
        .record_refusal(header.server, header.snapshot.point);
    io::Error::other(if problem.code == ProblemCode::CorruptStream {
        problem
    } else {
        bad_stream(problem)
    })
}

/// Cancels the call if the error is a closed connection, even before `HostConnection::watch` does.
fn cancel_if_disconnected(transfer: &TransferContext<'_>, error: &io::Error) {
    if error.get_ref().is_none_or(|inner| !inner.is::<Problem>()) {
        transfer.context.cancel();
    }
}

/// The bytes that stay free after the snapshot is received, beyond the pool's reserve and the space
/// promised to its servers. Fails if the snapshot does not fit.
fn spare_bytes(pool: Capacity, estimate: u64, promised: u64) -> Result<u64, Problem> {
    let needed = estimate.saturating_add(estimate / 5);
    pool.spare_bytes()
        .checked_sub(needed.saturating_add(promised))
        .ok_or_else(|| {
            let [free, needed, reserve, promised_size] =
                [pool.free_bytes, needed, pool.reserve_bytes(), promised].map(format_bytes);
            let mut detail = format!(
                "the target has {free} free, about {needed} needed beside its reserve of {reserve}"
            );
            if promised > 0 {
                detail += &format!(" and {promised_size} that its own servers may still write");
            }
            Problem::new(ProblemCode::NoSpace, detail)
        })
}

/// Whether the link is so fast that a spool saves no time. A spool writes every byte a second time,
/// and on resuming both the source and the store process all of them again.
fn is_fast(fetched: Fetched) -> bool {
    let (bytes, waited) = fetched;
    bytes >= SAMPLE_BYTES && waited.as_secs_f64() < bytes as f64 / FAST_BYTES_A_SECOND as f64
}

/// The stream as the store reads it: first the spool, then the connection.
struct IncomingStream<'a> {
    transfer: &'a TransferContext<'a>,
    /// The file that saves received bytes for a retry. It needs no sync, since the next attempt
    /// compares its hash with the source's.
    spool: File,
    /// The pool's capacity at the start. It bounds a stream that is longer than its estimate.
    pool: Capacity,
    bytes_to_replay: u64,
    /// How many more bytes may be spooled. After that, the spool holds only the start of the
    /// stream.
    spool_budget: u64,
    /// The bytes from the connection, and the time spent waiting for them.
    fetched: (u64, Duration),
    hasher: blake3::Hasher,
    chunk: Vec<u8>,
    consumed: usize,
    acked: Option<(u64, Instant)>,
    has_ended: bool,
}

impl IncomingStream<'_> {
    fn read_from_spool(&mut self) -> io::Result<()> {
        self.chunk
            .resize(self.bytes_to_replay.min(CHUNK_BYTES as u64) as usize, 0);
        self.spool.read_exact(&mut self.chunk)?;
        self.bytes_to_replay -= self.chunk.len() as u64;
        self.transfer
            .context
            .report_progress(self.hasher.count() - self.bytes_to_replay, None);
        Ok(())
    }

    fn send_ack(&mut self) -> io::Result<()> {
        self.acked = Some((self.hasher.count(), Instant::now()));
        self.transfer
            .connection
            .send_message(&Message::Ack(self.hasher.count()))
    }

    fn read_from_connection(&mut self) -> io::Result<()> {
        let offset = self.hasher.count();
        self.pool
            .check_fits("the stream", offset)
            .map_err(io::Error::other)?;
        if self
            .acked
            .is_none_or(|(acked, at)| acked + ACK_BYTES <= offset || at.elapsed() >= ACK_INTERVAL)
        {
            self.send_ack()?;
        }
        let read_started = Instant::now();
        let frame = self.transfer.connection.read_frame(&mut self.chunk)?;
        self.fetched = (
            self.fetched.0 + self.chunk.len() as u64,
            self.fetched.1 + read_started.elapsed(),
        );
        if is_fast(self.fetched) {
            self.spool_budget = 0;
        }
        match frame {
            (head, None) if self.hasher.update(&self.chunk).finalize() == head.hash => {
                let remaining = self.spool_budget.checked_sub(self.chunk.len() as u64);
                self.spool_budget = match remaining {
                    Some(remaining) if self.spool.write_all(&self.chunk).is_ok() => remaining,
                    _ => 0,
                };
                Ok(())
            }
            (_, Some(Message::End(length, hash)))
                if length == offset && self.hasher.finalize() == hash =>
            {
                self.chunk.clear();
                self.has_ended = true;
                self.send_ack()
            }
            (_, None | Some(Message::End(..))) => Err(frame::hash_mismatch_error(offset)),
            (_, Some(_)) => Err(frame::unexpected_message()),
        }
    }
}

impl BufRead for IncomingStream<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.chunk.len() <= self.consumed && !self.has_ended {
            self.consumed = 0;
            let result = match self.bytes_to_replay {
                0 => self
                    .read_from_connection()
                    .inspect_err(|error| cancel_if_disconnected(self.transfer, error)),
                _ => self.read_from_spool(),
            };
            // The error is wrapped in a `Problem`, so that no store mistakes it for the end of the
            // stream or for an error of its own pipe.
            result
                .inspect_err(|_| self.chunk.clear())
                .map_err(failed("read the stream"))
                .map_err(io::Error::other)?;
        }
        Ok(self.chunk.get(self.consumed..).unwrap_or_default())
    }

    fn consume(&mut self, count: usize) {
        self.consumed += count;
    }
}

impl Read for IncomingStream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl Incoming for IncomingStream<'_> {
    fn approve(&mut self) -> Result<(), Problem> {
        if !self
            .fill_buf()
            .map_err(failed("read the stream"))?
            .is_empty()
        {
            return Err(bad_stream("it goes on after its snapshot"));
        }
        self.transfer.check_still_valid()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_link_that_has_proved_faster_than_a_gigabit_gets_no_spool() {
        for (mib, millis, expected) in [
            (4, 0, false),
            (64, 5_400, false),
            (64, 540, false),
            (64, 54, true),
        ] {
            assert_eq!(
                is_fast((mib << 20, Duration::from_millis(millis))),
                expected,
                "{mib} in {millis}"
            );
        }
    }
}
