//! The sending host's side of a transfer: forwards the stream, limits its rate and measures it.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;
use std::sync::OnceLock;
use std::time::Duration;

use engine_protocol::{Priority, Progress, TransferRequest};
use log_format::event::{Problem, Transfer};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::unix::{ReadHalf, WriteHalf};
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior};

use super::fallback;
use super::frame::{self, HEAD_BYTES, Message, Plan};
use super::local::{self, Watchdog};
use super::meter::{Meter, Wait};
use super::tcp::{self, Probe};
use crate::client::Client;
use crate::wire::Side;

/// How often progress is reported.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// The bytes of one write under a rate limit. Small writes keep phone calls on the same link from
/// queuing behind a long burst.
const BURST_BYTES: usize = 16 << 10;
/// How much lost time a rate-limited stream may catch up on.
const MAX_CATCH_UP_TIME: Duration = Duration::from_millis(50);

struct Sender<'a> {
    request: &'a TransferRequest,
    /// Forces a full stream, by hiding the target's bases from the source's service.
    is_full: bool,
    meter: Meter,
    watchdog: Watchdog,
    plan: OnceLock<Plan>,
    acked: Notify,
}

/// The error of one attempt at sending a stream, and whether that stream was incremental.
struct Failure {
    problem: Problem,
    was_incremental: bool,
}

/// Copies a snapshot to the host that `connect` reaches, which calls [`super::receive`]. If a store
/// fails at an incremental stream, a full one follows on a second connection. Dropping the future
/// cancels it, and the next attempt continues where this one ended.
pub async fn ship<
    S: AsyncRead + AsyncWrite + AsFd + Unpin,
    F: Future<Output = Result<S, Problem>>,
>(
    client: &Client,
    mut connect: impl FnMut() -> F,
    request: &TransferRequest,
    mut report: impl FnMut(Progress),
) -> Result<Transfer, Problem> {
    let incremental_problem =
        match send_once(client, connect().await?, request, false, &mut report).await {
            Err(Failure {
                problem,
                was_incremental: true,
            }) if fallback::is_store_failure(&problem) => problem,
            result => return result.map_err(|failure| failure.problem),
        };
    tracing::warn!("vps" = %request.epoch_token.server, problem = %incremental_problem, "an incremental copy failed; a full one follows");
    match send_once(client, connect().await?, request, true, report).await {
        Ok(transfer) => Ok(Transfer {
            fallback: Some(fallback::reason(&incremental_problem)),
            ..transfer
        }),
        Err(failure) => Err(fallback::combine_errors(
            &failure.problem,
            &incremental_problem,
        )),
    }
}

/// Copies a snapshot over one connection. Unlike [`ship`], it does not fall back to a full stream.
pub async fn send(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + AsFd + Unpin,
    request: &TransferRequest,
    report: impl FnMut(Progress),
) -> Result<Transfer, Problem> {
    send_once(client, stream, request, false, report)
        .await
        .map_err(|failure| failure.problem)
}

async fn send_once(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + AsFd + Unpin,
    request: &TransferRequest,
    is_full: bool,
    mut report: impl FnMut(Progress),
) -> Result<Transfer, Failure> {
    if client.priority == Priority::Background {
        tcp::mark_as_background(&stream);
    }
    let meter = Meter::new(Probe::of(&stream));
    let sender = Sender {
        request,
        is_full,
        meter,
        watchdog: Watchdog::default(),
        plan: OnceLock::new(),
        acked: Notify::new(),
    };
    let transfer = async {
        let mut service = local::open(client, Side::Source, request).await?;
        let (from_service, to_service) = service.split();
        let (from_target, mut to_target) = tokio::io::split(stream);
        Message::Ship(request.clone())
            .write(&mut to_target)
            .await
            .map_err(connection_lost)?;
        tokio::select! {
            biased;
            result = sender.read_target_messages(from_target, to_service) => result,
            problem = sender.forward_to_target(from_service, to_target) => Err(problem),
            problem = sender.report_periodically(&mut report) => Err(problem),
        }
    };
    let transfer = sender
        .watchdog
        .run_unless_stalled(client.copy_timeout, transfer)
        .await
        .map_err(|problem| Failure {
            problem,
            was_incremental: sender.plan.get().is_some_and(|plan| plan.base.is_some()),
        })?;
    let done_bytes = sender.meter.offsets().1;
    report(Progress {
        done_bytes,
        total_bytes: Some(done_bytes),
        is_incremental: transfer.base.is_some(),
        rate: Some(transfer.rate),
    });
    Ok(transfer)
}

fn connection_lost(error: io::Error) -> Problem {
    local::connection_lost("the target", error)
}

impl Sender<'_> {
    /// Reads the target's messages, up to its last one.
    async fn read_target_messages(
        &self,
        mut target: impl AsyncRead + Unpin,
        mut service: WriteHalf<'_>,
    ) -> Result<Transfer, Problem> {
        let mut bytes = Vec::new();
        loop {
            match (
                frame::read(&mut target, &mut bytes)
                    .await
                    .map_err(connection_lost)?,
                self.plan.get(),
            ) {
                (Some(Message::Ack(offset)), _) => {
                    self.meter.record_ack(offset);
                    self.acked.notify_one();
                }
                (Some(Message::Busy), _) => {}
                // Write errors are ignored here: the other direction reads the service's own error.
                (Some(Message::Inventory(kind, mut points)), _) if self.is_full => {
                    points.retain(|(point, _)| *point == self.request.point);
                    drop(Message::Inventory(kind, points).write(&mut service).await);
                }
                (Some(Message::Inventory(..) | Message::Resume(..)), _) => {
                    drop(frame::write(&mut service, &bytes).await)
                }
                (Some(Message::Committed), Some(plan)) => {
                    return Ok(Transfer {
                        base: plan.base.map(|(point, _)| point),
                        fallback: plan.fallback.clone(),
                        resumed_from: self.meter.offsets().0,
                        rate: self.meter.overall_rate(),
                    });
                }
                (Some(Message::Failed(problem)), _) => return Err(problem),
                _ => return Err(connection_lost(frame::unexpected_message())),
            }
            self.watchdog.record_progress();
        }
    }

    /// Forwards the engine service's frames to the target. Returns only if this host has a problem.
    async fn forward_to_target(
        &self,
        mut service: ReadHalf<'_>,
        mut target: impl AsyncWrite + Unpin,
    ) -> Problem {
        let mut bytes = Vec::new();
        let mut due = Instant::now();
        loop {
            let message = match self
                .meter
                .measure_wait(Wait::Starved, frame::read(&mut service, &mut bytes))
                .await
            {
                Ok(Some(Message::Failed(problem))) => return problem,
                Ok(message) => message,
                Err(error) => return local::engines_unreachable(error),
            };
            let mut is_last = matches!(message, Some(Message::End(..)));
            if let Some(Message::Plan(plan)) = &message {
                is_last = self
                    .plan
                    .get_or_init(|| plan.clone())
                    .base
                    .is_some_and(|(_, guid)| guid == plan.guid);
            }
            if self
                .write_paced(&mut target, &bytes, &mut due)
                .await
                .is_err()
                || is_last
            {
                // The task that reads from the target ends the transfer, when the answer arrives or
                // the connection is lost.
                return pending().await;
            }
            match message {
                // The target first feeds its store the bytes saved from an earlier attempt. Wait,
                // so that this time does not count against the link.
                Some(Message::Start(_)) => self.acked.notified().await,
                Some(_) => self.watchdog.record_progress(),
                None => tokio::task::yield_now().await,
            }
        }
    }

    async fn write_paced(
        &self,
        target: &mut (impl AsyncWrite + Unpin),
        bytes: &[u8],
        due: &mut Instant,
    ) -> io::Result<()> {
        let Some(mbps) = self.request.limit_mbps else {
            // The header is written apart, so that the data fills whole TLS records. That also
            // avoids a copy to an offset of 5 bytes in a page, which is 15 times slower on some AMD
            // processors.
            let (head, rest) = bytes.split_at(if bytes.len() > BURST_BYTES {
                HEAD_BYTES
            } else {
                0
            });
            target.write_all(head).await?;
            return frame::write(target, rest).await;
        };
        for burst in bytes.chunks(BURST_BYTES) {
            let earliest = Instant::now()
                .checked_sub(MAX_CATCH_UP_TIME)
                .unwrap_or(*due);
            *due = earliest.max(*due) + Duration::from_micros(8 * burst.len() as u64) / mbps.max(1);
            if Instant::now() < *due {
                self.meter
                    .measure_wait(Wait::Paced, tokio::time::sleep_until(*due))
                    .await;
            }
            frame::write(target, burst).await?;
        }
        Ok(())
    }

    /// Reports progress at intervals. It never returns.
    async fn report_periodically(&self, report: &mut impl FnMut(Progress)) -> Problem {
        let mut ticks = tokio::time::interval(REPORT_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let Some(plan) = self.plan.get() else {
                continue;
            };
            let done_bytes = self.meter.offsets().1;
            let total_bytes = Some(plan.estimate.max(done_bytes));
            report(Progress {
                done_bytes,
                total_bytes,
                is_incremental: plan.base.is_some(),
                rate: self.meter.recent_rate(),
            });
        }
    }
}
