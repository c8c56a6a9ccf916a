//! Routes that copy files into and out of a server, and that read its output. They pass
//! the data on in parts, so a file of any size takes the same memory.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell starts one task for each download"
)]

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use api_types::compute::Uploaded;
use api_types::routes::{self, FileQuery, OutputQuery, UploadQuery, UrlQuery};
use bytes::Bytes;
use engine_protocol::RepositorySession;
use engine_protocol::session::{Frame, GuestPath, MAX_BODY, Replaced, SessionRequest};
use futures_util::stream::{self, BoxStream, StreamExt};
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use http::{HeaderValue, StatusCode};
use log_format::event::{GuestAccess, Problem, RecoveryPoint, SnapshotPurpose};
use log_format::ids::ServerId;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use projections::access::Rights;
use projections::common::Refused;
use projections::model::ReadModels;
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;
use warp::reply::{Reply as _, Response};

use super::server_access::{ServerAccess, api_error};
use crate::dto::compute::ComputeView;
use crate::error::{ApiError, Code};
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::routes::compute::{find_point, find_point_of, find_server};
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::READ_SERVER_OUTPUT, read_output),
    bind!(routes::DOWNLOAD_FROM_SERVER, download),
    bind!(routes::UPLOAD_TO_SERVER, upload),
];

/// How long the client of an upload may send nothing.
const MAX_UPLOAD_PAUSE: Duration = Duration::from_secs(120);
/// How long the rest of a failed upload is read and discarded, so that the client gets the error
/// before its connection is reset.
const FAILED_UPLOAD_DRAIN_TIME: Duration = Duration::from_secs(5);

pub(super) type BodyParts = BoxStream<'static, Result<Bytes, warp::Error>>;

async fn read_output(mut call: Call, query: UrlQuery<OutputQuery>) -> Result<Response, ApiError> {
    let OutputQuery { follow } = call.query(query)?;
    let server_access = ServerAccess::of_server(&mut call).await?;
    let request = SessionRequest::Output {
        server: server_access.server(),
        follows: follow,
    };
    let session = server_access
        .record_and_open(GuestAccess::Output, request)
        .await?;
    Ok(stream_output(
        server_access,
        None,
        session,
        Arc::clone(&call.request.connection.disconnect),
    ))
}

fn required_path(path: Option<String>) -> Result<String, ApiError> {
    path.ok_or_else(|| {
        ApiError::invalid_parameter("path", "name a file of the guest, such as /etc/hosts")
    })
}

async fn download(mut call: Call, query: UrlQuery<FileQuery>) -> Result<Response, ApiError> {
    let FileQuery {
        path,
        from,
        archive,
    } = call.query(query)?;
    let (server_access, point) = match from {
        None => (ServerAccess::of_server(&mut call).await?, None),
        Some(point_name) => {
            call.catch_up_with_log().await;
            let point = find_readable_point(
                &call.app.ports.reads.views(),
                call.rights()?,
                call.path_value("vps"),
                &point_name,
            )?;
            (
                ServerAccess::new(
                    &mut call,
                    point.server,
                    point.profile.customer.clone(),
                    point.place.host,
                )?,
                Some(point),
            )
        }
    };
    let path = required_path(path)?;
    let name = path
        .rsplit('/')
        .find(|part| !part.is_empty())
        .unwrap_or("root");
    let name = format!("{name}{}", if archive { ".tar" } else { "" });
    server_access
        .record_access(GuestAccess::Download {
            path: path.clone(),
            point: point.as_ref().map(|point| point.id),
        })
        .await?;
    let file = GuestPath {
        server: server_access.server(),
        path,
        is_archive: archive,
    };
    let disconnect = call.request.connection.disconnect;
    if let Some(point) = &point
        && let Some(access) = server_access.repository_of(point).await?
    {
        let request = RepositorySession::Download(point.place.pool.clone(), file, point.id);
        let session = server_access
            .open_session(SessionRequest::Repository(access, request))
            .await?;
        return stream_attachment(server_access, session, disconnect, &name).await;
    }
    let session = server_access
        .open_session(SessionRequest::Download(
            file,
            point.map(|point| (point.place.pool, point.id)),
        ))
        .await?;
    Ok(with_file_name(
        stream_output(server_access, None, session, disconnect),
        &name,
    ))
}

/// Makes a browser save a response under this name.
pub(super) fn with_file_name(mut response: Response, name: &str) -> Response {
    let (stem, extension) = [".tar.zst", ".tar", ".pcap"]
        .into_iter()
        .find_map(|extension| Some((name.strip_suffix(extension)?, extension)))
        .unwrap_or((name, ""));
    let disposition = format!(
        "attachment; filename*=UTF-8''{}{extension}",
        utf8_percent_encode(stem, NON_ALPHANUMERIC)
    );
    response.headers_mut().extend(
        disposition
            .parse()
            .ok()
            .map(|value: HeaderValue| (CONTENT_DISPOSITION, value)),
    );
    response
}

/// Streams a session's data as a file with this name. The response waits for the first data, so
/// that an early failure, such as a repository's wrong password, can be reported with its reason.
pub(super) async fn stream_attachment(
    server_access: ServerAccess,
    mut session: GuestSession,
    disconnect: Arc<Notify>,
    name: &str,
) -> Result<Response, ApiError> {
    let first = tokio::select! {
        biased;
        error = server_access.wait_until_access_ends() => return Err(error),
        first = session.output.recv() => first,
    };
    match first {
        Some(Frame::Failed(problem)) => Err(api_error(problem)),
        None => Err(ended_by_host_error()),
        first => Ok(with_file_name(
            stream_output(server_access, first, session, disconnect),
            name,
        )),
    }
}

fn ended_by_host_error() -> ApiError {
    ApiError::new(
        Code::GuestUnreachable,
        "the server's host has ended the copy",
    )
}

/// Finds the snapshot to read from, preferring a copy on a host that answers. A backup is also
/// found by the name or the id of its deleted server.
pub(super) fn find_readable_point(
    views: &ReadModels,
    rights: &Rights,
    server: &str,
    label_or_id: &str,
) -> Result<RecoveryPoint, ApiError> {
    let existing_server = find_server(views, rights, server)
        .ok()
        .and_then(|id| views.compute.inventory().server(id));
    let id = match existing_server.map(|server| find_point_of(views, server.id, label_or_id)) {
        Some(Ok(id)) => id,
        Some(Err(_)) | None => find_point(views, rights, label_or_id).map_err(|_| {
            Refused::NotFound("snapshot, recovery point or backup", label_or_id.to_owned())
        })?,
    };
    let is_of_server = |point: &&RecoveryPoint| match existing_server {
        Some(server) => views.compute.copies().is_point_of_server(point, server),
        None => {
            views
                .compute
                .copies()
                .is_of_deleted_server_named(point, server)
                || ServerId::parse(server) == Some(point.server)
        }
    };
    let compute_view = ComputeView::new(views, views.last_accepted_at());
    let copies = views
        .compute
        .inventory()
        .points()
        .filter(|point| point.id == id)
        .filter(is_of_server);
    // Prefer a copy that is kept: a base snapshot can be dropped as soon as the next transfer ends.
    let best = copies.min_by_key(|point| {
        (
            !compute_view.is_active(point.place.host),
            matches!(
                point.purpose,
                SnapshotPurpose::Base(_) | SnapshotPurpose::SentToSite(_)
            ),
        )
    });
    Ok(best
        .cloned()
        .ok_or_else(|| Refused::NotFound("snapshot of this server", label_or_id.to_owned()))?)
}

/// Streams a session's data as the response. If the session fails, the connection is closed before
/// the body ends, so that the client notices the incomplete data.
fn stream_output(
    server_access: ServerAccess,
    mut first: Option<Frame>,
    mut session: GuestSession,
    disconnect: Arc<Notify>,
) -> Response {
    let (body, mut parts) = mpsc::channel(1);
    tokio::spawn(async move {
        let forward = async {
            loop {
                let frame = if first.is_some() {
                    first.take()
                } else {
                    session.output.recv().await
                };
                match frame {
                    Some(Frame::Data(bytes)) => drop(body.send(Ok(bytes)).await),
                    Some(Frame::Exit(_)) => return,
                    last => {
                        if let Some(Frame::Failed(problem)) = last {
                            tracing::info!("vps" = %server_access.server(), %problem, "a download from a server failed");
                        }
                        return drop(
                            body.send(Err(io::Error::from(io::ErrorKind::ConnectionAborted)))
                                .await,
                        );
                    }
                }
            }
        };
        tokio::select! {
            biased;
            _ = server_access.wait_until_access_ends() => {
                disconnect.notify_one();
                body.closed().await;
            }
            () = body.closed() => {}
            () = forward => {}
        }
    });
    let mut response =
        warp::reply::stream(stream::poll_fn(move |context| parts.poll_recv(context)))
            .into_response();
    // A guest has written these bytes, so they get a content type that no browser shows or runs.
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static("application/octet-stream"),
    );
    response
}

async fn upload(mut call: Call, query: UrlQuery<UploadQuery>) -> Result<Reply<Uploaded>, ApiError> {
    let UploadQuery {
        path,
        from,
        archive,
        list_replaced,
    } = call.query(query)?;
    if from.is_some() {
        return Err(ApiError::invalid_parameter(
            "from",
            "a snapshot cannot be changed; leave it out",
        ));
    }
    let server_access = ServerAccess::of_server(&mut call).await?;
    let path = required_path(path)?;
    let file = GuestPath {
        server: server_access.server(),
        path: path.clone(),
        is_archive: archive,
    };
    let request = if list_replaced {
        SessionRequest::ListedUpload(file)
    } else {
        SessionRequest::Upload(file)
    };
    let session = server_access
        .record_and_open(GuestAccess::Upload { path }, request)
        .await?;
    let mut parts = call.request.body.take_chunks();
    let result = send_body(&server_access, session, &mut parts)
        .await
        .and_then(|sent| sent.map_err(api_error));
    if result.is_err() {
        discard_rest(parts);
    }
    match serde_json::from_slice(&result.map_err(ApiError::with_connection_close)?) {
        Ok(Replaced { paths, count }) => {
            let replaced = paths
                .iter()
                .map(|path| crate::escape_for_display(path))
                .collect();
            crate::routes::respond::json(
                StatusCode::OK,
                &Uploaded {
                    replaced,
                    replaced_count: count,
                },
            )
        }
        Err(_) => Ok(Reply::in_other_form(StatusCode::NO_CONTENT.into_response())),
    }
}

pub(super) fn discard_rest(mut parts: BodyParts) {
    tokio::spawn(timeout(FAILED_UPLOAD_DRAIN_TIME, async move {
        while let Some(Ok(_)) = parts.next().await {}
    }));
}

/// Sends a request's body into a session. The inner result is that of the engine service, with the
/// last data that it has sent.
pub(super) async fn send_body(
    server_access: &ServerAccess,
    GuestSession { input, mut output }: GuestSession,
    parts: &mut BodyParts,
) -> Result<Result<Vec<u8>, Problem>, ApiError> {
    let result = async {
        let mut last_data = Vec::new();
        loop {
            match output.recv().await {
                Some(Frame::Data(bytes)) => last_data = bytes,
                Some(Frame::Exit(_)) => return Ok(Ok(last_data)),
                Some(Frame::Failed(problem)) => return Ok(Err(problem)),
                _ => return Err(ended_by_host_error()),
            }
        }
    };
    tokio::select! {
        biased;
        error = server_access.wait_until_access_ends() => Err(error),
        result = result => result,
        error = forward_body(parts, input) => Err(error),
    }
}

/// The next part of a request's body; `None` at its end.
pub(super) async fn next_part(parts: &mut BodyParts) -> Result<Option<Bytes>, ApiError> {
    let part = timeout(MAX_UPLOAD_PAUSE, parts.next())
        .await
        .ok()
        .and_then(|part| part.transpose().ok());
    part.ok_or_else(|| {
        ApiError::new(
            Code::IncompleteBody,
            "the copy was interrupted, and nothing was changed",
        )
    })
}

/// Forwards a request's body to the engine service. Returns only if the body is truncated.
async fn forward_body(parts: &mut BodyParts, input: mpsc::Sender<Frame>) -> ApiError {
    loop {
        let frames = match next_part(parts).await {
            Ok(Some(part)) => Vec::from_iter(
                part.chunks(MAX_BODY)
                    .map(|bytes| Frame::Data(bytes.to_vec())),
            ),
            Ok(None) => vec![Frame::End],
            Err(error) => return error,
        };
        for frame in frames {
            let is_last = frame == Frame::End;
            if input.send(frame).await.is_err() || is_last {
                // The service's last frame says how the copy has ended.
                return pending().await;
            }
        }
    }
}
