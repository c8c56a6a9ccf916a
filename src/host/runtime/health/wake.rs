//! Wakes the phones that still have TCP connections to a server's earlier run. Otherwise they would
//! notice the restart only at their next registration.

use std::time::Duration;

use engine_protocol::{DeadConnection, EngineRequest};
use engines::Client;
use projections::inventory::Server;
use projections::model::Compute;
use projections::servers::plan::resets;
use projections::servers::plan::run_config::run_config;
use sensors::service::Connection;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The pauses between the rounds of one run, in seconds. A connection that the server has reset
/// gets no further ACK.
const PAUSES: [u64; 5] = [1, 3, 6, 15, 45];
/// How many bytes the ACKs lag behind the connection's sequence number, in even and in odd rounds.
/// A peer answers only an ACK that is behind, and the server's last bytes may not have reached it.
const BYTES_BEHIND: [u32; 2] = [1, 2_000];
/// How long the engine service may take for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The progress of waking the phones of one run of a server.
#[derive(Default)]
pub(super) struct Waking {
    rounds: usize,
    /// When the next round is due, by the monotonic clock.
    next: Duration,
    sending: Option<JoinHandle<()>>,
}

impl Waking {
    pub(super) fn is_due(&self, now: Duration) -> bool {
        self.rounds <= PAUSES.len()
            && self.next <= now
            && self.sending.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Builds the requests of the next round. The first one stops hiding the server's TCP resets.
    pub(super) fn requests(
        &self,
        compute: &Compute,
        server: &Server,
        dead_connections: &[Connection],
    ) -> Vec<EngineRequest> {
        let bytes_behind = BYTES_BEHIND
            .get(self.rounds % BYTES_BEHIND.len())
            .copied()
            .unwrap_or(1);
        let ack = |&Connection {
                       own: address,
                       peer,
                       sequence,
                       acknowledged,
                   }: &Connection| DeadConnection {
            own: address,
            peer,
            sequence: sequence.wrapping_sub(bytes_behind),
            acknowledged,
        };
        let wake = |batch: &[Connection]| {
            EngineRequest::Wake(
                server.id,
                run_config(compute.servers(), &server.profile, &server.place.pool),
                batch.iter().map(ack).collect(),
            )
        };
        let was_hidden =
            resets::hides_boot(compute.servers(), server, !dead_connections.is_empty());
        let unhide_request =
            (self.rounds == 0 && was_hidden).then(|| resets::request_after_answer(server));
        unhide_request
            .into_iter()
            .chain(dead_connections.chunks(DeadConnection::MAX).map(wake))
            .collect()
    }

    /// Begins a round.
    pub(super) fn send_round(
        &mut self,
        engines: Client,
        name: String,
        requests: Vec<EngineRequest>,
        now: Duration,
    ) {
        self.next = now + Duration::from_secs(PAUSES.get(self.rounds).copied().unwrap_or(0));
        self.rounds += 1;
        self.sending = Some(tokio::spawn(async move {
            for request in requests {
                if let Ok(Err(problem)) = timeout(REQUEST_TIMEOUT, engines.execute(request)).await {
                    tracing::warn!(server = %name, "cannot wake its phones: {problem}");
                }
            }
        }));
    }
}
