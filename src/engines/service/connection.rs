//! Serves one connection: reads a request, sends progress reports, then sends the result.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, Priority, TransferRequest};
use log_format::event::{Problem, ProblemCode};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::Service;
use crate::client::UNKNOWN_REQUEST;
use crate::context::CallContext;
use crate::problem::{failed, invalid};
use crate::records::held;
use crate::user::User;
use crate::wire::{MAX_LINE, Reply, Request, Side};
use crate::{background, streams};

/// How long a client may take to send its request, or to read a line.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(30);
/// How often progress is sent, and the connection is checked for a hang-up.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Whether the client runs as root or as `user`, according to the socket's peer credentials.
pub(super) fn is_from_user_or_root(stream: &UnixStream, user: User) -> bool {
    rustix::net::sockopt::socket_peercred(stream)
        .is_ok_and(|peer| [0, user.uid].contains(&peer.uid.as_raw()))
}

pub(super) fn reject_as_overloaded(stream: &UnixStream) {
    let problem = Problem::new(
        ProblemCode::EnginesUnreachable,
        "the engine service has too many orders",
    );
    // Fails if the client has gone.
    let _ = send(stream, &Reply::Result(Err(problem)));
}

pub(super) fn serve(service: &Arc<Service>, stream: UnixStream) {
    let mut reader = BufReader::new(stream);
    let result = match read_request(&mut reader) {
        Ok(Request::Execute(engine_request)) => {
            execute_request(service, engine_request, Priority::Usual, reader.get_ref())
        }
        Ok(Request::BackgroundExecute(engine_request)) => execute_request(
            service,
            engine_request,
            Priority::Background,
            reader.get_ref(),
        ),
        Ok(Request::Stream(side, transfer)) => {
            return serve_stream(service, reader, side, &transfer, Priority::Usual);
        }
        Ok(Request::BackgroundStream(side, transfer)) => {
            return serve_stream(service, reader, side, &transfer, Priority::Background);
        }
        Ok(Request::Session(request)) => {
            return super::session::serve(service, reader.into_inner(), request);
        }
        Err(error) => Err(invalid(format!("{UNKNOWN_REQUEST}: {error}"))),
    };
    // Fails if the client has gone.
    let _ = send(reader.get_ref(), &Reply::Result(result));
}

fn serve_stream(
    service: &Service,
    reader: BufReader<UnixStream>,
    side: Side,
    transfer: &TransferRequest,
    priority: Priority,
) {
    let is_background_target = priority == Priority::Background && side == Side::Target;
    let options = streams::TransferOptions {
        priority,
        promised_bytes: if is_background_target {
            service.promised_bytes(&transfer.to_pool)
        } else {
            0
        },
        check_epoch: &|epoch_token| service.epochs.admit_stream(epoch_token),
    };
    // The client sends nothing before it has an answer, so no buffered bytes are lost.
    streams::serve(reader.into_inner(), side, transfer, &service.pools, options);
}

fn read_request(reader: &mut BufReader<UnixStream>) -> io::Result<Request> {
    reader.get_ref().set_read_timeout(Some(CLIENT_TIMEOUT))?;
    reader.get_ref().set_write_timeout(Some(CLIENT_TIMEOUT))?;
    let mut line = Vec::new();
    reader.take(MAX_LINE).read_until(b'\n', &mut line)?;
    Ok(serde_json::from_slice(&line)?)
}

/// Runs the request on a thread of its own, and cancels it if the client hangs up.
fn execute_request(
    service: &Arc<Service>,
    engine_request: EngineRequest,
    priority: Priority,
    stream: &UnixStream,
) -> Result<EngineResponse, Problem> {
    let latest_progress = Arc::new(Mutex::new(None));
    let reported = Arc::clone(&latest_progress);
    let context = &CallContext::new(move |progress| *held(&reported) = Some(progress));
    let (result_sender, result_receiver) = mpsc::channel();
    thread::scope(|scope| {
        let work = move || {
            background::run(priority, || {
                service.execute_request(engine_request, context)
            })
        };
        let started =
            thread::Builder::new().spawn_scoped(scope, move || result_sender.send(work()));
        started.map_err(|error| failed(format!("cannot start a thread: {error}")))?;
        loop {
            let received = result_receiver.recv_timeout(REPORT_INTERVAL);
            let progress = held(&latest_progress).take();
            let is_sent =
                progress.is_none_or(|progress| send(stream, &Reply::Progress(progress)).is_ok());
            match received {
                Ok(result) => return result,
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(failed("the order's thread failed"));
                }
                Err(RecvTimeoutError::Timeout) if !is_sent || has_hung_up(stream) => {
                    context.cancel()
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    })
}

pub(super) fn has_hung_up(stream: &UnixStream) -> bool {
    poll(
        &mut [PollFd::new(stream, PollFlags::HUP)],
        Some(&Timespec::default()),
    ) == Ok(1)
}

pub(super) fn send(mut stream: &UnixStream, reply: &Reply) -> io::Result<()> {
    let mut line = serde_json::to_vec(reply)?;
    line.push(b'\n');
    stream.write_all(&line)
}
