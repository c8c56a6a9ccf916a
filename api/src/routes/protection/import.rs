//! Lists imported from a file and exported as one.
//!
//! An import reads and checks the whole file before it writes anything, and a host reads one file
//! at a time. Entries go into the log in batches, each a command whose id is derived from its
//! position in the file. So an import that is repeated with the same `Idempotency-Key` takes effect
//! once; with another key it leaves existing entries as they are.

mod file;

use std::net::IpAddr;
use std::sync::Arc;

use api_types::protection::{Imported, LeftOutKind};
use api_types::routes::{self, ListExportQuery, ListImportQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{AddressList, Text};
use log_format::time::Timestamp;
use projections::cluster::MAX_BLOCK_SECONDS;
use projections::model::{CommandBody, ReadModels};
use projections::protection::precedence::names_one_address;
use projections::protection::{Expiry, ListItem, MAX_LISTED};
use sha2::{Digest, Sha256};
use warp::reply::Response;

use self::file::{File, FileEntry, Options, capacity};
use super::lists::parse_list;
use super::lock_out;
use crate::app::App;
use crate::dto::list_entry::{is_same_expiry, record_left_out_line};
use crate::error::{ApiError, Code};
use crate::list_file::{self, Format};
use crate::request::Request;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::write::IdempotentWrite;

/// Rows that are written at once, so that the read models are never locked for long.
const ROWS_PER_CHUNK: usize = 1_024;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::IMPORT_LIST, import),
    bind!(routes::EXPORT_LIST, export),
];

async fn import(
    mut call: Call,
    query: UrlQuery<ListImportQuery>,
) -> Result<Reply<Imported>, ApiError> {
    let list = parse_list(&call)?;
    let ListImportQuery {
        dry_run,
        confirm,
        doubtful,
        set,
        plain,
    } = call.query(query)?;
    let app = Arc::clone(&call.app);
    let remote = call.request.address();
    let Ok(_import_permit) = app.import_permit.try_acquire() else {
        let advice = "this host is importing another file; try again when that is done";
        return Err(ApiError::new(Code::Busy, advice).retry_soon());
    };
    let takes_doubtful = doubtful.unwrap_or(confirm);
    let options = Options {
        list,
        set,
        is_plain: plain,
        takes_doubtful,
        now: app.ports.reads.now(),
    };
    let (file, hash) = read_file(&app, &mut call.request, options).await?;
    let ImportPlan {
        mut answer,
        blocks_caller,
    } = plan_import(&app, &file, remote).await?;
    if dry_run {
        answer.dry_run = true;
        return respond::json(StatusCode::OK, &answer);
    }
    if answer.would_lock_out && !confirm {
        let includes_doubtful = doubtful.is_none() && answer.doubtful > 0;
        let more = if includes_doubtful {
            ", with the doubtful lines that a dry run shows"
        } else {
            ""
        };
        let harm = format!("the file denies {remote}, from which you are connected");
        let caller_lock_out = blocks_caller.then_some((remote, harm));
        lock_out::check(
            caller_lock_out,
            answer.server.clone(),
            &format!("import it anyway{more}"),
        )?;
    }
    call.set_body_hash(hash);
    let write = call.idempotent_write()?;
    answer.log_index = write_in_batches(&app, &write, &file).await?;
    respond::json(StatusCode::OK, &answer)
}

/// Writes the entries in batches. Only a lost leader or a concurrent change can stop a later batch;
/// the error then says how many entries were written.
async fn write_in_batches(
    app: &App,
    write: &IdempotentWrite,
    file: &File,
) -> Result<Option<u64>, ApiError> {
    let mut last_index = None;
    let mut written = 0;
    for (position, batch) in file.entries.chunks(MAX_LISTED).enumerate() {
        let items = changed_items(app, file.list, batch);
        let count = items.len();
        if count > 0 {
            let command = CommandBody::ListNetworks {
                list: file.list,
                items,
            };
            let submitted = write.part(position).submit(&app.ports, command).await;
            last_index = Some(
                submitted
                    .map_err(|error| with_progress(error, written))?
                    .get(),
            );
            written += count;
        }
    }
    Ok(last_index)
}

fn with_progress(error: ApiError, written: usize) -> ApiError {
    if written == 0 {
        return error;
    }
    let progress = format!("before that, the import has written {written} of its entries");
    error.map_text(|text| format!("{text}; {progress}. Import the file again for the rest"))
}

/// Reads a file, and hashes it for the identity of the write.
async fn read_file(
    app: &App,
    request: &mut Request,
    options: Options,
) -> Result<(File, [u8; 32]), ApiError> {
    let Request { headers, body, .. } = request;
    body.expect_file(&app.limits);
    body.check_content_type(headers, &["text/plain", "text/csv", "application/json"])?;
    let mut bytes = Vec::new();
    body.for_each_chunk(|part| {
        bytes.extend_from_slice(part);
        Ok(())
    })
    .await?;
    let reading = move || Ok((File::read(&bytes, &options)?, Sha256::digest(&bytes).into()));
    let stopped = |_| ApiError::new(Code::Busy, "this host is stopping; ask another one");
    tokio::task::spawn_blocking(reading)
        .await
        .map_err(stopped)?
}

/// What an import does with an entry.
enum Effect {
    New(ListItem),
    Changed(ListItem),
    Unchanged,
    LeftOut(LeftOutKind, String),
}

/// What an import would do.
struct ImportPlan {
    answer: Imported,
    /// Whether it would block the address from which the request comes.
    blocks_caller: bool,
}

/// Counts what an import would do with every entry.
async fn plan_import(app: &App, file: &File, remote: IpAddr) -> Result<ImportPlan, ApiError> {
    let list = file.list;
    let mut plan = ImportPlan {
        answer: file.answer.clone(),
        blocks_caller: false,
    };
    for batch in file.entries.chunks(MAX_LISTED) {
        let now = app.ports.reads.now();
        add_batch_to_plan(
            &mut plan,
            batch,
            &app.ports.reads.views(),
            list,
            remote,
            now,
        );
        tokio::task::yield_now().await;
    }
    let now = app.ports.reads.now();
    let taken = app.ports.reads.views().denylist.listed(list, now).count();
    let free = capacity(list).saturating_sub(taken);
    if free < plan.answer.new {
        let advice = format!(
            "the file has {} new networks, but the {}list has room for {free} more; remove entries first",
            plan.answer.new,
            list.name()
        );
        return Err(ApiError::new(Code::ListFull, advice));
    }
    Ok(plan)
}

fn add_batch_to_plan(
    ImportPlan {
        answer,
        blocks_caller,
    }: &mut ImportPlan,
    batch: &[(usize, FileEntry)],
    views: &ReadModels,
    list: AddressList,
    remote: IpAddr,
    now: Timestamp,
) {
    let mut networks = Vec::new();
    for (line, entry) in batch {
        let (count, item) = match effect_of(entry, views, list, now) {
            Effect::New(item) => (&mut answer.new, item),
            Effect::Changed(item) => (&mut answer.changed, item),
            Effect::Unchanged => {
                answer.unchanged += 1;
                continue;
            }
            Effect::LeftOut(kind, reason) => {
                record_left_out_line(answer, *line, kind, reason);
                continue;
            }
        };
        *count += 1;
        networks.push(item.network);
    }
    if list == AddressList::Deny {
        *blocks_caller |= views.would_drop(remote, list, &networks, now);
        answer.server = answer
            .server
            .take()
            .or_else(|| lock_out::dropped_server(views, list, &networks, now));
        answer.would_lock_out = *blocks_caller || answer.server.is_some();
    }
}

/// The entries of a batch that are new or changed by now.
fn changed_items(app: &App, list: AddressList, batch: &[(usize, FileEntry)]) -> Vec<ListItem> {
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    let effects = batch
        .iter()
        .map(|(_, entry)| effect_of(entry, &views, list, now));
    let items = effects.filter_map(|effect| match effect {
        Effect::New(item) | Effect::Changed(item) => Some(item),
        Effect::Unchanged | Effect::LeftOut(..) => None,
    });
    items.collect()
}

fn effect_of(entry: &FileEntry, views: &ReadModels, list: AddressList, now: Timestamp) -> Effect {
    let network = entry.network;
    let existing = views.denylist.list_entry(list, network, now);
    let existing_until = existing.and_then(|existing| existing.until);
    let until = entry.until.unwrap_or(existing_until);
    let existing_note = existing.and_then(|existing| existing.note);
    let is_same_note = entry.note.as_ref().is_none_or(|note| {
        let existing = existing_note.map(Text::as_note).unwrap_or_default();
        list_file::is_same_note(&existing, &note.as_note())
    });
    if existing.is_some() && is_same_note && is_same_expiry(existing_until, until) {
        return Effect::Unchanged;
    }
    if let Some(until) = until {
        if until <= now {
            let reason = format!("it expired at {until}; use a later time");
            return Effect::LeftOut(LeftOutKind::Invalid, reason);
        }
        if until.since(now).as_secs() > MAX_BLOCK_SECONDS {
            let reason =
                format!("it expires at {until}, more than a year from now; use an earlier time");
            return Effect::LeftOut(LeftOutKind::Invalid, reason);
        }
    }
    if list == AddressList::Deny {
        if let Some(why) = views.never_blocked_within(&network) {
            let reason = format!("{network} is or holds {why}, which is never blocked");
            return Effect::LeftOut(LeftOutKind::NeverBlock, reason);
        }
        if names_one_address(&network) && views.known_sources.has(network.addr(), now) {
            let reason = format!(
                "phones or a trunk work from {}; to cut them off, deny it by itself",
                network.addr()
            );
            return Effect::LeftOut(LeftOutKind::NeverBlock, reason);
        }
        if views
            .denylist
            .list_entry(AddressList::Allow, network, now)
            .is_some()
        {
            let reason =
                format!("{network} is on the allowlist, which wins; remove it there first");
            return Effect::LeftOut(LeftOutKind::Allowlisted, reason);
        }
    }
    let note = if is_same_note {
        existing_note.cloned()
    } else {
        entry.note.clone()
    };
    let expiry = until.map_or(Expiry::Never, Expiry::At);
    let item = ListItem {
        network,
        expiry,
        note: note.unwrap_or_default(),
    };
    if existing.is_some() {
        Effect::Changed(item)
    } else {
        Effect::New(item)
    }
}

async fn export(mut call: Call, query: UrlQuery<ListExportQuery>) -> Result<Response, ApiError> {
    let context = Arc::new(ReadContext::begin(&mut call).await?);
    let list = parse_list(&call)?;
    let ListExportQuery { format } = call.query(query)?;
    let (format, media_type) = match format.as_deref() {
        None | Some("text") => (Format::Text, "text/plain; charset=utf-8"),
        Some("csv") => (Format::Csv, "text/csv; charset=utf-8"),
        Some(_) => return Err(ApiError::invalid_parameter("format", "choose text or csv")),
    };
    let chunks = chunks(Arc::clone(&context), list, format);
    Ok(context.add_freshness_headers(respond::file(media_type, chunks)))
}

fn chunks(
    context: Arc<ReadContext>,
    list: AddressList,
    format: Format,
) -> impl Iterator<Item = String> + Send + Sync + 'static {
    let mut last = None;
    let mut is_finished = false;
    std::iter::from_fn(move || {
        if is_finished {
            return None;
        }
        let now = context.now();
        let mut text = if last.is_none() {
            list_file::heading(format).to_owned()
        } else {
            String::new()
        };
        let mut count = 0;
        context.view(|views| {
            for row in views
                .denylist
                .listed_after(list, last, now)
                .take(ROWS_PER_CHUNK)
            {
                list_file::write_line(format, &row, &mut text);
                last = Some(row.network);
                count += 1;
            }
        });
        is_finished = count < ROWS_PER_CHUNK;
        Some(text)
    })
}
