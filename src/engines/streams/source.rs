//! The sending engine service's side of a transfer: chooses the base, and generates the stream.

use std::io::{self, Write};

use engine_protocol::FallbackSentence;
use log_format::event::{Problem, ProblemCode};

use super::frame::{self, Hash, MAX_BODY, Message, Plan};
use super::service::TransferContext;
use super::{base, fallback};
use crate::stores::{StreamHeader, no_snapshot};

pub(super) fn run(transfer: &TransferContext<'_>) -> io::Result<()> {
    let (header, plan) = make_plan(transfer)?;
    transfer.connection.send_message(&Message::Plan(plan))?;
    if header.base == Some(header.snapshot) {
        return Ok(());
    }
    let Message::Resume(offset, hash) = transfer.connection.read_message()? else {
        return Err(frame::unexpected_message());
    };
    if offset == 0 || !send_stream(transfer, &header, Some((offset, hash)))? {
        transfer.connection.send_message(&Message::Start(0))?;
        send_stream(transfer, &header, None)?;
    }
    Ok(())
}

fn make_plan(transfer: &TransferContext<'_>) -> io::Result<(StreamHeader, Plan)> {
    let server = transfer.request.epoch_token.server;
    let point = transfer.request.point;
    let snapshot = transfer
        .store
        .snapshots(server)
        .map_err(io::Error::other)?
        .into_iter()
        .find(|snapshot| snapshot.point == point);
    let snapshot = snapshot.ok_or_else(|| io::Error::other(no_snapshot(point)))?;
    let Message::Inventory(kind, inventory) = transfer.connection.read_message()? else {
        return Err(frame::unexpected_message());
    };
    let refuse = |detail: String| Err(io::Error::other(Problem::new(ProblemCode::Invalid, detail)));
    if kind != transfer.store.kind() {
        let source_kind = transfer.store.kind().name();
        let pool = &transfer.request.to_pool;
        return refuse(format!(
            "a snapshot of {source_kind} cannot go into pool {pool}, which is of {}",
            kind.name()
        ));
    }
    let (base, mut fallback) = match inventory
        .iter()
        .find(|(target_point, _)| *target_point == point)
    {
        Some((_, guid)) if *guid == snapshot.guid => (
            Some(snapshot),
            Some(FallbackSentence::AtTarget.with(&[&point])),
        ),
        Some(_) => {
            return refuse(format!(
                "the target has a recovery point {point} with other contents, and keeps it"
            ));
        }
        None => {
            let candidates = transfer
                .store
                .bases(server, point)
                .map_err(io::Error::other)?;
            base::choose(&candidates, &inventory, transfer.request.expected_base)
        }
    };
    let mut header = StreamHeader {
        server,
        snapshot,
        base,
    };
    let estimate = match base == Some(snapshot) {
        true => Ok(0),
        false => transfer.store.rough_estimate(&header, transfer.context),
    };
    let estimate = estimate.or_else(|problem| {
        if base.is_none() || !fallback::is_store_failure(&problem) {
            return Err(problem);
        }
        header.base = None;
        fallback = Some(fallback::reason(&problem));
        transfer.store.rough_estimate(&header, transfer.context)
    });
    let base = header.base.map(|base| (base.point, base.guid));
    let estimate = estimate.map_err(io::Error::other)?;
    let fallback =
        fallback.or_else(|| base.and_then(|_| transfer.store.full_read_reason(server, point)));
    Ok((
        header,
        Plan {
            guid: snapshot.guid,
            base,
            fallback,
            estimate,
        },
    ))
}

/// Generates the stream, and sends what follows `prefix`, the part that the target already has.
/// Returns false, with nothing sent, if the stream does not begin with that prefix.
fn send_stream(
    transfer: &TransferContext<'_>,
    header: &StreamHeader,
    prefix: Option<(u64, Hash)>,
) -> io::Result<bool> {
    let mut out = OutgoingStream {
        transfer,
        hasher: blake3::Hasher::new(),
        prefix,
        has_prefix_mismatch: false,
    };
    let result = transfer.store.send(header, &mut out, transfer.context);
    if out.has_prefix_mismatch || (result.is_ok() && out.prefix.is_some()) {
        return Ok(false);
    }
    result
        .and_then(|()| transfer.check_still_valid())
        .map_err(io::Error::other)?;
    transfer
        .connection
        .send_message(&Message::End(
            out.hasher.count(),
            out.hasher.finalize().into(),
        ))
        .map(|()| true)
}

struct OutgoingStream<'a> {
    transfer: &'a TransferContext<'a>,
    hasher: blake3::Hasher,
    /// The length and hash of the bytes that the target already has; `None` once they are skipped.
    prefix: Option<(u64, Hash)>,
    has_prefix_mismatch: bool,
}

impl Write for OutgoingStream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let differs = || io::Error::other("the stream differs from that of the earlier attempt");
        if self.has_prefix_mismatch {
            return Err(differs());
        }
        let to_skip = self.prefix.map(|(length, _)| length - self.hasher.count());
        let chunk = bytes
            .split_at(to_skip.unwrap_or(MAX_BODY as u64).min(bytes.len() as u64) as usize)
            .0;
        self.hasher.update(chunk);
        match self.prefix {
            None => self
                .transfer
                .connection
                .send_data(chunk, self.hasher.finalize().into())?,
            Some((length, _)) if self.hasher.count() < length => self
                .transfer
                .context
                .report_progress(self.hasher.count(), None),
            Some((length, hash)) if self.hasher.finalize() == hash => {
                self.prefix = None;
                self.transfer
                    .connection
                    .send_message(&Message::Start(length))?;
            }
            Some(_) => {
                self.has_prefix_mismatch = true;
                return Err(differs());
            }
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
