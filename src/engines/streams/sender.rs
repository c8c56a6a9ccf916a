//! The source's host process: carries the stream, paces and measures it.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;
use std::sync::OnceLock;
use std::time::Duration;

use log_format::event::{Problem, Transfer};
use projections::plan::orders::{Progress, Shipment};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::unix::{ReadHalf, WriteHalf};
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior};

use super::Side;
use super::frame::{self, HEAD_BYTES, Message, Plan};
use super::local::{self, Watchdog};
use super::meter::{Meter, Wait};
use super::tcp::Probe;
use crate::Client;

/// How often progress is reported.
const REPORT_TIME: Duration = Duration::from_millis(250);
/// Under a limit, so much is written at once: calls on the same link wait for no long burst.
const BURST_BYTES: usize = 16 << 10;
/// How much of a pause a limited stream may make up for.
const CREDIT: Duration = Duration::from_millis(50);

struct Sender<'a> {
    shipment: &'a Shipment,
    meter: Meter,
    watchdog: Watchdog,
    plan: OnceLock<Plan>,
    acked: Notify,
}

/// Copies a snapshot to the host at the other end of the stream, which calls [`super::receive`].
/// Dropping the future cancels it, and the next attempt continues where this one ended.
pub async fn send(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + AsFd + Unpin,
    shipment: &Shipment,
    mut report: impl FnMut(Progress),
) -> Result<Transfer, Problem> {
    let meter = Meter::new(Probe::of(&stream));
    let sender = Sender {
        shipment,
        meter,
        watchdog: Watchdog::default(),
        plan: OnceLock::new(),
        acked: Notify::new(),
    };
    let transfer = async {
        let mut service = local::open(client, Side::Source, shipment).await?;
        let (from_service, to_service) = service.split();
        let (from_target, mut to_target) = tokio::io::split(stream);
        Message::Ship(shipment.clone()).write(&mut to_target).await.map_err(|error| sender.lost(error))?;
        tokio::select! {
            biased;
            result = sender.listen(from_target, to_service) => result,
            problem = sender.carry(from_service, to_target) => Err(problem),
            problem = sender.keep_reporting(&mut report) => Err(problem),
        }
    };
    let transfer = sender.watchdog.guard(client.copy_timeout, transfer).await?;
    let done_bytes = sender.meter.offsets().1;
    report(Progress {
        done_bytes,
        total_bytes: Some(done_bytes),
        is_incremental: transfer.base.is_some(),
        rate: Some(transfer.rate),
    });
    Ok(transfer)
}

impl Sender<'_> {
    fn lost(&self, error: io::Error) -> Problem {
        local::lost(format_args!("target {}", self.shipment.to_host), error)
    }

    /// Reads what the target says, up to its last word.
    async fn listen(
        &self,
        mut target: impl AsyncRead + Unpin,
        mut service: WriteHalf<'_>,
    ) -> Result<Transfer, Problem> {
        let mut bytes = Vec::new();
        loop {
            match (
                frame::read(&mut target, &mut bytes).await.map_err(|error| self.lost(error))?,
                self.plan.get(),
            ) {
                (Some(Message::Ack(offset)), _) => {
                    self.meter.ack(offset);
                    self.acked.notify_one();
                }
                (Some(Message::Busy), _) => {}
                // A service that has stopped reading says why.
                (Some(Message::Inventory(..) | Message::Resume(..)), _) => {
                    drop(frame::write(&mut service, &bytes).await)
                }
                (Some(Message::Committed), Some(plan)) => {
                    return Ok(Transfer {
                        base: plan.base.map(|(point, _)| point),
                        fallback: plan.fallback.clone(),
                        resumed_from: self.meter.offsets().0,
                        rate: self.meter.whole(),
                    });
                }
                (Some(Message::Failed(problem)), _) => return Err(problem),
                _ => return Err(self.lost(frame::out_of_turn())),
            }
            self.watchdog.progress();
        }
    }

    /// Passes the service's frames on. It ends only with a problem of this host.
    async fn carry(&self, mut service: ReadHalf<'_>, mut target: impl AsyncWrite + Unpin) -> Problem {
        let (mut bytes, mut due) = (Vec::new(), Instant::now());
        loop {
            let message = match self.meter.during(Wait::Starved, frame::read(&mut service, &mut bytes)).await
            {
                Ok(Some(Message::Failed(problem))) => return problem,
                Ok(message) => message,
                Err(error) => return local::unreachable(error),
            };
            let mut is_last = matches!(message, Some(Message::End(..)));
            if let Some(Message::Plan(plan)) = &message {
                is_last =
                    self.plan.get_or_init(|| plan.clone()).base.is_some_and(|(_, guid)| guid == plan.guid);
            }
            if self.write(&mut target, &bytes, &mut due).await.is_err() || is_last {
                // What the target has said, or that it has gone, is the better explanation.
                return pending().await;
            }
            match message {
                // The target first feeds its store with what it had; that is no time of the link.
                Some(Message::Start(_)) => self.acked.notified().await,
                Some(_) => self.watchdog.progress(),
                None => tokio::task::yield_now().await,
            }
        }
    }

    async fn write(
        &self,
        target: &mut (impl AsyncWrite + Unpin),
        bytes: &[u8],
        due: &mut Instant,
    ) -> io::Result<()> {
        let Some(mbps) = self.shipment.limit_mbps else {
            // Apart from its head, data fills whole TLS records. It is also not copied to a place 5
            // bytes further into a page, which takes some processors of AMD 15 times as long.
            let (head, rest) = bytes.split_at(if BURST_BYTES < bytes.len() { HEAD_BYTES } else { 0 });
            target.write_all(head).await?;
            return frame::write(target, rest).await;
        };
        for burst in bytes.chunks(BURST_BYTES) {
            let earliest = Instant::now().checked_sub(CREDIT).unwrap_or(*due);
            *due = earliest.max(*due) + Duration::from_micros(8 * burst.len() as u64) / mbps.max(1);
            if Instant::now() < *due {
                self.meter.during(Wait::Paced, tokio::time::sleep_until(*due)).await;
            }
            frame::write(target, burst).await?;
        }
        Ok(())
    }

    /// Never ends.
    async fn keep_reporting(&self, report: &mut impl FnMut(Progress)) -> Problem {
        let mut ticks = tokio::time::interval(REPORT_TIME);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let Some(plan) = self.plan.get() else { continue };
            let done_bytes = self.meter.offsets().1;
            let total_bytes = Some(plan.estimate.max(done_bytes));
            report(Progress {
                done_bytes,
                total_bytes,
                is_incremental: plan.base.is_some(),
                rate: self.meter.recent(),
            });
        }
    }
}
