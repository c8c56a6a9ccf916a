//! Exports the audit log as a file, as fast as the client reads it. If the file cannot be
//! completed, the connection is aborted, so that no client mistakes a partial file for a whole one.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell starts one task for each export"
)]

use std::sync::Arc;
use std::time::Duration;

use api_types::routes::{AuditExportQuery, UrlQuery};
use futures_util::stream;
use http::header::{CONTENT_TYPE, HeaderValue};
use log_format::event::Privilege;
use log_format::ids::LogIndex;
use projections::access::Rights;
use projections::audit::{Filter, Found, Query, Reader};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use warp::reply::{Reply, Response};

use super::search;
use crate::app::{App, wait_for_stop};
use crate::audit::{self, Format, Pseudonyms};
use crate::authorize::VerifiedCredential;
use crate::error::{ApiError, Code};
use crate::ports::ChunkStream;
use crate::routes::call::Call;
use crate::routes::past;

const LAST_EVENT_ID: &str = "last-event-id";
/// The pause between two reads when following the log, which may grow thousands of times a second.
const FOLLOW_PAUSE: Duration = Duration::from_millis(100);

/// What a file holds.
enum Contents {
    Proof(ChunkStream),
    Records(Box<Records>),
}

struct Records {
    query: Query,
    format: Format,
    pseudonyms: Option<Pseudonyms>,
}

/// The client left or lost its rights, the host stops, or the log cannot be read.
#[derive(Debug, Error)]
#[error("the export is not complete")]
struct ExportAborted;

pub(super) async fn open(
    mut call: Call,
    url_query: UrlQuery<AuditExportQuery>,
) -> Result<Response, ApiError> {
    let (context, mut query) = search::take_search_parameters(&mut call).await?;
    let parameters: AuditExportQuery = call.query(url_query)?;
    let resumed = call
        .request
        .header(LAST_EVENT_ID)
        .map(parse_last_id)
        .transpose()?;
    query.from = query.from.max(
        resumed
            .or(parameters.from.map(LogIndex::new))
            .unwrap_or_default(),
    );
    let verified_credential = call.verified_credential()?;
    let slot = call.acquire_stream_slot()?;
    let (contents, format) = if parameters.format.as_deref() == Some("proof") {
        (
            Contents::Proof(open_proof(&call, query, &parameters)?),
            Format::Jsonl,
        )
    } else {
        let records = plan_records(&call.app, query, &parameters)?;
        let format = records.format;
        (Contents::Records(Box::new(records)), format)
    };
    let (out, mut chunks) = mpsc::channel(1);
    let export = Export {
        app: Arc::clone(&call.app),
        verified_credential,
        out,
    };
    tokio::spawn(async move {
        let _slot = slot;
        export.run(contents).await;
    });
    let mut response =
        warp::reply::stream(stream::poll_fn(move |context| chunks.poll_recv(context)))
            .into_response();
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static(audit::media_type(format)),
    );
    Ok(context.add_freshness_headers(response))
}

/// The entry after the last record that the client has.
fn parse_last_id(text: &str) -> Result<LogIndex, ApiError> {
    text.parse()
        .map(|seq| LogIndex::new(seq).next())
        .map_err(|_| {
            let advice = format!("'{text}' is not the seq of a record; send a number such as 4711");
            ApiError::invalid_parameter(LAST_EVENT_ID, advice)
        })
}

fn open_proof(
    call: &Call,
    query: Query,
    parameters: &AuditExportQuery,
) -> Result<ChunkStream, ApiError> {
    if !call.rights()?.has_access_to_all() {
        let advice =
            "a proof has the records of all customers; ask for format=jsonl to get those of yours";
        return Err(ApiError::new(Code::Forbidden, advice));
    }
    let Filter {
        user,
        search_term: search_terms,
        of,
        result,
        is_without_automatic,
        ..
    } = &query.filter;
    let is_filtered = user.is_some()
        || search_terms.is_some()
        || of.is_some()
        || result.is_some()
        || *is_without_automatic;
    if is_filtered || parameters.follow || parameters.pseudonymise {
        let advice =
            "a proof has whole chapters as they are; send only from, since and until with it";
        return Err(ApiError::invalid_parameter("format", advice));
    }
    call.app.ports.audit.proof(query).map_err(past::past_error)
}

fn plan_records(
    app: &App,
    mut query: Query,
    parameters: &AuditExportQuery,
) -> Result<Records, ApiError> {
    let name = parameters.format.as_deref().unwrap_or("jsonl");
    let format = Format::from_name(name).ok_or_else(|| {
        let advice = format!("'{name}' is not a format; use jsonl, csv, cef, ocsf or proof");
        ApiError::invalid_parameter("format", advice)
    })?;
    if !parameters.follow {
        query.upto = query.upto.min(*app.ports.reads.subscribe().borrow());
    } else if query.filter.until.is_some() || query.upto.get() != u64::MAX {
        return Err(ApiError::invalid_parameter(
            "follow",
            "send either follow or until",
        ));
    }
    let mut key = [0; 32];
    (app.ports.random)(&mut key).map_err(|_| ApiError::new(Code::Internal, "no random bytes"))?;
    Ok(Records {
        query,
        format,
        pseudonyms: parameters.pseudonymise.then_some(Pseudonyms::new(key)),
    })
}

struct Export {
    app: Arc<App>,
    verified_credential: VerifiedCredential,
    out: mpsc::Sender<Result<Vec<u8>, ExportAborted>>,
}

impl Export {
    async fn run(self, contents: Contents) {
        let writing = async {
            match contents {
                Contents::Proof(chunks) => self.write_proof(chunks).await,
                Contents::Records(records) => self.write_records(*records).await,
            }
        };
        let mut stop = self.app.stop.clone();
        let result = tokio::select! {
            result = writing => result,
            () = wait_for_stop(&mut stop) => Err(ExportAborted),
            () = self.out.closed() => Ok(()),
        };
        if let Err(error) = result {
            let _ = self.out.send(Err(error)).await; // The client may have left.
        }
    }

    async fn write_proof(&self, mut chunks: ChunkStream) -> Result<(), ExportAborted> {
        while let Some(chunk) = chunks.recv().await {
            if !self.rights()?.has_access_to_all() {
                return Err(ExportAborted);
            }
            self.send(chunk.map_err(|_| ExportAborted)?).await?;
        }
        Ok(())
    }

    async fn write_records(
        &self,
        Records {
            mut query,
            format,
            pseudonyms,
        }: Records,
    ) -> Result<(), ExportAborted> {
        let mut applied = self.app.ports.reads.subscribe();
        self.send(audit::heading(format).into()).await?;
        while query.from <= query.upto {
            // Stop at the applied index, since later entries may have changed the caller's rights.
            let upto = query.upto.min(*applied.borrow_and_update());
            let rights = self.rights()?;
            query.filter.reader = Reader::subject(&rights, &self.app.ports.reads.views().accounts);
            query.filter.audience = rights.audience();
            let found = self
                .app
                .ports
                .audit
                .records(Query {
                    upto,
                    ..query.clone()
                })
                .await;
            let Found {
                records,
                next,
                sealed_upto,
                ..
            } = found.map_err(|_| ExportAborted)?;
            self.send(
                audit::format_records(format, records, sealed_upto, pseudonyms.as_ref()).into(),
            )
            .await?;
            query.from = next.unwrap_or(upto.next()).max(query.from);
            if next.is_none() && upto < query.upto {
                sleep(FOLLOW_PAUSE).await;
                // Wake up regularly, since a token can expire while the log does not advance.
                let _ = timeout(self.app.limits.heartbeat, applied.changed()).await;
            }
        }
        Ok(())
    }

    fn rights(&self) -> Result<Rights, ExportAborted> {
        self.verified_credential
            .rights(&self.app)
            .filter(|rights| rights.has(Privilege::AuditExport))
            .ok_or(ExportAborted)
    }

    async fn send(&self, chunk: Vec<u8>) -> Result<(), ExportAborted> {
        if chunk.is_empty() {
            Ok(())
        } else {
            self.out.send(Ok(chunk)).await.map_err(|_| ExportAborted)
        }
    }
}
