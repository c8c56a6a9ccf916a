//! Lists imported from a file and exported as one.
//!
//! An import reads the whole file before it writes anything, and keeps only its entries. They go
//! into the log in batches, each a command with its own id. An import that is repeated with the
//! same `Idempotency-Key` takes effect once; with another key it leaves existing entries as they
//! are.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{AddressList, Privilege};
use log_format::time::Timestamp;
use projections::decide::{
    CommandBody, Expiry, ListItem, MAX_ALLOWED, MAX_BLOCK_SECONDS, MAX_DENIED, MAX_LISTED, too_wide,
};
use projections::read::ReadModels;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use warp::reply::Response;

use super::call::Call;
use super::lists::parse_list;
use super::read_context::ReadContext;
use super::respond;
use super::route::Route;
use crate::app::App;
use crate::dto::list_entry::{Imported, ProblemKind, is_same_end};
use crate::error::{ApiError, Code};
use crate::list_file::{self, FileEntry, Format, LineError, Lines};
use crate::request::Request;

/// Lines of a file at most: the longest list with three comments for each network.
const MOST_LINES: usize = 1_000_000;
/// Rows that are written at once, so that the read models are never locked for long.
const ROWS_AT_ONCE: usize = 1_024;

pub(super) const ROUTES: &[Route] = &[
    Route::post("/lists/{list}/import", |call| Box::pin(import(call))).may(Privilege::SipLists),
    Route::get("/lists/{list}/export", |call| Box::pin(export(call))).may(Privilege::SipRead),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ImportQuery {
    dry_run: bool,
    #[serde(default)]
    confirm: bool,
}

async fn import(mut call: Call) -> Result<Response, ApiError> {
    let list = parse_list(&call)?;
    let ImportQuery { dry_run, confirm } = call.query()?;
    let (app, remote) = (Arc::clone(&call.app), call.request.address());
    let Ok(_alone) = app.importing.try_acquire() else {
        let advice = "this host is importing another file; try again when that is done";
        return Err(ApiError::new(Code::Busy, advice).retry_soon());
    };
    let (file, hash) = read(&app, &mut call.request, list).await?;
    let mut answer = compare(&app, &file, remote).await?;
    if dry_run {
        answer.dry_run = true;
        return respond::json(StatusCode::OK, &answer);
    }
    if answer.would_lock_out && !confirm {
        let advice = format!(
            "the file denies {remote}, from which you are connected; repeat with confirm to import it anyway"
        );
        return Err(ApiError::new(Code::WouldLockOut, advice).with("address", remote.to_string()));
    }
    call.set_body_hash(hash);
    let write = call.write()?;
    for (place, batch) in file.entries.chunks(MAX_LISTED).enumerate() {
        let items = changed_items(&app, list, batch);
        if !items.is_empty() {
            let command = CommandBody::ListNetworks { list, items };
            answer.log_index = Some(write.part(place).submit(&app.ports, command).await?.get());
        }
    }
    respond::json(StatusCode::OK, &answer)
}

/// The entries of a file: each network once, with its line.
struct File {
    list: AddressList,
    entries: Vec<(usize, FileEntry)>,
    seen: BTreeSet<IpNet>,
    answer: Imported,
}

/// Reads a file, and hashes it for the identity of the write.
async fn read(app: &App, request: &mut Request, list: AddressList) -> Result<(File, [u8; 32]), ApiError> {
    let Request { headers, body, .. } = request;
    body.expect_file(&app.limits);
    let format = match body.declared(headers, &["text/plain", "text/csv"])? {
        "text/csv" => Format::Csv,
        _ => Format::Text,
    };
    let (mut lines, mut hash) = (Lines::new(format), Sha256::new());
    let mut file = File { list, entries: Vec::new(), seen: BTreeSet::new(), answer: Imported::default() };
    let mut size = Ok(());
    body.each_part(|part| {
        // A refused file is still read to its end: clients look at the answer only when they have
        // sent it.
        if size.is_ok() {
            hash.update(part);
            lines.take(part, |line, entry| file.add(line, entry));
            size = file.check_size(lines.count());
        }
        Ok(())
    })
    .await?;
    size?;
    lines.finish(|line, entry| file.add(line, entry));
    file.check_size(lines.count())?;
    file.answer.lines = lines.count();
    Ok((file, hash.finalize().into()))
}

impl File {
    fn add(&mut self, line: usize, entry: Result<FileEntry, LineError>) {
        let entry = match entry {
            Err(reason) => return self.answer.leave_out(line, ProblemKind::Invalid, reason),
            Ok(entry) => entry,
        };
        let network = entry.network;
        if let Some(shortest) = too_wide(&network) {
            let reason = format!("{network} is wider than /{shortest}; use smaller networks");
            return self.answer.leave_out(line, ProblemKind::TooWide, reason);
        }
        if !self.seen.insert(network) {
            let reason = format!("an earlier line has {network} already");
            return self.answer.leave_out(line, ProblemKind::Repeated, reason);
        }
        // Many lines have the same note: it is kept once.
        let before = self.entries.last().and_then(|(_, before)| before.note.clone());
        let note = if before == entry.note { before } else { entry.note };
        self.entries.push((line, FileEntry { note, ..entry }));
    }

    /// Refuses a file that cannot fit as soon as that is clear.
    fn check_size(&self, lines: usize) -> Result<(), ApiError> {
        let most = capacity(self.list);
        let excess = if MOST_LINES < lines {
            format!("the file has more than {MOST_LINES} lines")
        } else if most < self.entries.len() {
            format!("the file has more than {most} networks, the most that the list can hold")
        } else {
            return Ok(());
        };
        Err(ApiError::new(Code::BodyTooLarge, format!("{excess}; nothing was imported")))
    }
}

/// How many networks a list can hold.
const fn capacity(list: AddressList) -> usize {
    match list {
        AddressList::Allow => MAX_ALLOWED,
        AddressList::Deny => MAX_DENIED,
    }
}

/// What an import does with an entry.
enum Effect {
    New(ListItem),
    Changed(ListItem),
    Unchanged,
    LeftOut(ProblemKind, String),
}

/// Counts what an import would do with every entry.
async fn compare(app: &App, file: &File, remote: IpAddr) -> Result<Imported, ApiError> {
    let (list, mut answer) = (file.list, file.answer.clone());
    for batch in file.entries.chunks(MAX_LISTED) {
        let now = app.ports.reads.now();
        count(&mut answer, batch, (&*app.ports.reads.views(), list), (remote, now));
        tokio::task::yield_now().await;
    }
    let now = app.ports.reads.now();
    let taken = app.ports.reads.views().denylist.listed(list, now).count();
    let free = capacity(list).saturating_sub(taken);
    if free < answer.new {
        let advice = format!(
            "the file has {} new networks, but the {}list has room for {free} more; remove entries first",
            answer.new,
            list.name()
        );
        return Err(ApiError::new(Code::ListFull, advice));
    }
    Ok(answer)
}

fn count(
    answer: &mut Imported,
    batch: &[(usize, FileEntry)],
    (views, list): (&ReadModels, AddressList),
    (remote, now): (IpAddr, Timestamp),
) {
    for (line, entry) in batch {
        let (count, item) = match effect(entry, (views, list), now) {
            Effect::New(item) => (&mut answer.new, item),
            Effect::Changed(item) => (&mut answer.changed, item),
            Effect::Unchanged => {
                answer.unchanged += 1;
                continue;
            }
            Effect::LeftOut(kind, reason) => {
                answer.leave_out(*line, kind, reason);
                continue;
            }
        };
        *count += 1;
        answer.would_lock_out |=
            list == AddressList::Deny && views.would_drop(remote, (list, &[item.network]), now);
    }
}

/// The entries of a batch that are new or changed by now.
fn changed_items(app: &App, list: AddressList, batch: &[(usize, FileEntry)]) -> Vec<ListItem> {
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    let effects = batch.iter().map(|(_, entry)| effect(entry, (&*views, list), now));
    let items = effects.filter_map(|effect| match effect {
        Effect::New(item) | Effect::Changed(item) => Some(item),
        Effect::Unchanged | Effect::LeftOut(..) => None,
    });
    items.collect()
}

fn effect(entry: &FileEntry, (views, list): (&ReadModels, AddressList), now: Timestamp) -> Effect {
    let network = entry.network;
    let held = views.denylist.place(list, network, now);
    let held_until = held.and_then(|held| held.until);
    let until = entry.until.unwrap_or(held_until);
    let held_note = held.and_then(|held| held.note);
    let is_same_note = entry.note.as_ref().is_none_or(|note| {
        let held = held_note.map(|note| note.visible()).unwrap_or_default();
        list_file::is_same_note(&held, &note.visible())
    });
    if held.is_some() && is_same_note && is_same_end(held_until, until) {
        return Effect::Unchanged;
    }
    if let Some(until) = until {
        if until <= now {
            let reason = format!("it expired at {until}; use a later time");
            return Effect::LeftOut(ProblemKind::Invalid, reason);
        }
        if MAX_BLOCK_SECONDS < until.since(now).as_secs() {
            let reason = format!("it expires at {until}, more than a year from now; use an earlier time");
            return Effect::LeftOut(ProblemKind::Invalid, reason);
        }
    }
    if list == AddressList::Deny {
        if let Some(why) = views.never_within(&network) {
            let reason = format!("{network} is or holds {why}, which is never blocked");
            return Effect::LeftOut(ProblemKind::NeverBlock, reason);
        }
        if views.denylist.place(AddressList::Allow, network, now).is_some() {
            let reason = format!("{network} is on the allowlist, which wins; remove it there first");
            return Effect::LeftOut(ProblemKind::Allowlisted, reason);
        }
    }
    let note = if is_same_note { held_note.cloned() } else { entry.note.clone() };
    let expiry = until.map_or(Expiry::Never, Expiry::At);
    let item = ListItem { network, expiry, note: note.unwrap_or_default() };
    if held.is_some() { Effect::Changed(item) } else { Effect::New(item) }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExportQuery {
    format: Option<String>,
}

async fn export(mut call: Call) -> Result<Response, ApiError> {
    let context = Arc::new(ReadContext::of(&mut call).await?);
    let list = parse_list(&call)?;
    let ExportQuery { format } = call.query()?;
    let (format, media_type) = match format.as_deref() {
        None | Some("text") => (Format::Text, "text/plain; charset=utf-8"),
        Some("csv") => (Format::Csv, "text/csv; charset=utf-8"),
        Some(_) => return Err(ApiError::invalid_parameter("format", "choose text or csv")),
    };
    let pieces = pieces(Arc::clone(&context), list, format);
    Ok(context.stamp(respond::file(media_type, pieces)))
}

fn pieces(
    context: Arc<ReadContext>,
    list: AddressList,
    format: Format,
) -> impl Iterator<Item = String> + Send + Sync + 'static {
    let (mut last, mut is_over) = (None, false);
    std::iter::from_fn(move || {
        if is_over {
            return None;
        }
        let now = context.now();
        let mut text = if last.is_none() { list_file::heading(format).to_owned() } else { String::new() };
        let mut count = 0;
        context.view(|views| {
            for row in views.denylist.listed_after(list, last, now).take(ROWS_AT_ONCE) {
                list_file::write_line(format, &row, &mut text);
                (last, count) = (Some(row.network), count + 1);
            }
        });
        is_over = count < ROWS_AT_ONCE;
        Some(text)
    })
}
