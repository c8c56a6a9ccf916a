//! Commands for the firewall's thread.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use ipnet::IpNet;
use log_format::ids::LogIndex;
use node::wire::Warning;
use projections::lists::feeds::Dropped;
use projections::protection::Pair;
use projections::protection::firewall::{AtSystem, FirewallChange, FirewallPlan, Sparing};
use sensors::Networks;

/// The capacity of the queue. When it is full, single blocks are dropped, and the thread asks for
/// the whole plan instead.
const MAX_COMMANDS: usize = 16_384;

pub(crate) enum FirewallCommand {
    Change {
        /// Boxed, since the queue allocates memory for its full capacity up front.
        change: Box<FirewallChange>,
        upto: LogIndex,
    },
    Provisional {
        warning: Warning,
        triggered_at: Option<Duration>,
    },
    ProvisionalPair {
        pair: Pair,
        lasts: Duration,
    },
    /// Boxed to keep the queue small.
    ProvisionalAtSystem(Box<ProvisionalAtSystem>),
    Lift {
        source: IpAddr,
    },
    SetExemptions {
        networks: BTreeSet<IpNet>,
    },
    Feeds {
        dropped: Arc<Dropped>,
    },
    ExemptRegistered {
        sources: Vec<IpAddr>,
    },
    Countries {
        networks: Box<Networks>,
    },
    CustomerCountries(actuators::firewall::CountryNetworks),
    Plan {
        plan: Box<FirewallPlan>,
        upto: LogIndex,
    },
    /// Rate-limit new sources at a flooded telephone system.
    RateLimit {
        system: IpAddr,
        lasts: Duration,
    },
    /// Drop what this port sends over UDP, for a test of this host.
    Probe {
        source: SocketAddr,
        lasts: Duration,
        reply: SyncSender<Result<(), ProbeRefusal>>,
    },
    EndProbe {
        source: SocketAddr,
        reply: SyncSender<Result<(), ProbeRefusal>>,
    },
    /// A sensor has seen a system answer a blocked source.
    PauseFastPath {
        lasts: Duration,
    },
    /// The kernel has reported a change of the table.
    Noticed,
    Stop,
}

/// A sensor's block of a source at a single telephone system.
pub(crate) struct ProvisionalAtSystem {
    pub(crate) at: AtSystem,
    pub(crate) sparing: Sparing,
    /// The monotonic time of the packet that triggered the rule, if it came just now.
    pub(crate) triggered_at: Option<Duration>,
}

/// How long a protection test waits for the thread, which may be loading the fast path or
/// converging large sets.
const PROBE_REPLY_TIMEOUT: Duration = Duration::from_secs(30);

/// Why the firewall cannot drop the packets of a protection test.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProbeRefusal {
    /// This host's configuration switches the firewall off.
    #[error("the firewall is switched off in this host's configuration (firewall.enabled)")]
    SwitchedOff,
    /// `palisade panic-open` has opened the firewall; the text says who did it.
    #[error("{0}")]
    PanicOpen(String),
    /// The host only watches, because of the cluster's setting, an administrator's command, or
    /// missing privileges.
    #[error("this host only watches: {0}")]
    Watching(String),
    /// The firewall cannot be opened or changed.
    #[error("the firewall fails: {0}")]
    Failing(String),
    /// The kernel's set of tested ports is full.
    #[error("too many tests run at once")]
    Busy,
    /// The thread has ended, or did not answer in time.
    #[error("the firewall does not answer")]
    Silent,
}

impl ProbeRefusal {
    /// Whether an attacker would not be dropped either. The other refusals say nothing about that.
    pub(crate) fn shows_no_protection(&self) -> bool {
        match self {
            Self::SwitchedOff | Self::PanicOpen(_) | Self::Watching(_) | Self::Failing(_) => true,
            Self::Busy | Self::Silent => false,
        }
    }
}

/// Sends commands to the firewall's thread.
#[derive(Clone)]
pub(crate) struct FirewallHandle {
    sender: SyncSender<FirewallCommand>,
    lost: Arc<AtomicBool>,
}

/// Receives commands, on the firewall's thread.
pub(crate) struct CommandReceiver {
    commands: Receiver<FirewallCommand>,
    lost: Arc<AtomicBool>,
}

impl CommandReceiver {
    /// Waits for the next command, at most this long.
    pub(crate) fn next(&self, timeout: Duration) -> Result<FirewallCommand, RecvTimeoutError> {
        self.commands.recv_timeout(timeout)
    }

    /// Returns the commands that are already queued, without waiting.
    pub(crate) fn take_queued(&self) -> impl Iterator<Item = FirewallCommand> {
        self.commands.try_iter()
    }

    /// Whether commands were dropped since the last call.
    pub(crate) fn take_lost_flag(&self) -> bool {
        self.lost.swap(false, Ordering::Relaxed)
    }
}

impl FirewallHandle {
    pub(crate) fn channel() -> (Self, CommandReceiver) {
        let (sender, commands) = sync_channel(MAX_COMMANDS);
        let lost = Arc::new(AtomicBool::new(false));
        (
            Self {
                sender,
                lost: Arc::clone(&lost),
            },
            CommandReceiver { commands, lost },
        )
    }

    /// Applies a change that the log made to the plan.
    pub(crate) fn apply_change(&self, change: FirewallChange, upto: LogIndex) {
        self.try_enqueue(FirewallCommand::Change {
            change: Box::new(change),
            upto,
        });
    }

    /// Blocks a source that a sensor found, or one port of it, until the log has decided.
    /// `triggered_at` is the monotonic time of the packet that triggered the rule, if it came just
    /// now.
    pub(crate) fn block_provisionally(&self, warning: Warning, triggered_at: Option<Duration>) {
        self.try_enqueue(FirewallCommand::Provisional {
            warning,
            triggered_at,
        });
    }

    /// Blocks a server at the server that it attacks, until the log has decided.
    pub(crate) fn block_pair_provisionally(&self, pair: Pair, lasts: Duration) {
        self.try_enqueue(FirewallCommand::ProvisionalPair { pair, lasts });
    }

    /// Blocks a source with working phones only at the telephone system that it attacks, until the
    /// log has decided.
    pub(crate) fn block_at_system_provisionally(&self, block: ProvisionalAtSystem) {
        self.try_enqueue(FirewallCommand::ProvisionalAtSystem(Box::new(block)));
    }

    /// Ends a provisional block: the log decided against it.
    pub(crate) fn lift(&self, source: IpAddr) {
        self.try_enqueue(FirewallCommand::Lift { source });
    }

    /// Replaces the networks that this host never drops, whatever the log says. Returns false if
    /// the queue is full: call again then.
    #[must_use]
    pub(crate) fn set_exemptions(&self, networks: BTreeSet<IpNet>) -> bool {
        self.try_enqueue(FirewallCommand::SetExemptions { networks })
    }

    /// Replaces the addresses that feeds block. Waits while the queue is full.
    pub(crate) fn set_feeds(&self, dropped: Arc<Dropped>) {
        let _ = self.sender.send(FirewallCommand::Feeds { dropped }); // The process is stopping.
    }

    /// Exempts registered sources from country blocks.
    pub(crate) fn exempt_registered(&self, sources: Vec<IpAddr>) {
        self.try_enqueue(FirewallCommand::ExemptRegistered { sources });
    }

    /// Replaces the networks that country blocks drop. Waits while the queue is full.
    pub(crate) fn set_countries(&self, networks: Networks) {
        let _ = self.sender.send(FirewallCommand::Countries {
            networks: Box::new(networks),
        }); // The process is stopping.
    }

    /// Replaces the networks of the countries in customers' rules. Waits while the queue is full.
    pub(crate) fn set_customer_countries(&self, networks: actuators::firewall::CountryNetworks) {
        let _ = self
            .sender
            .send(FirewallCommand::CustomerCountries(networks)); // The process is stopping.
    }

    /// Converges the kernel with the whole plan.
    pub(crate) fn apply_plan(&self, plan: FirewallPlan, upto: LogIndex) {
        self.try_enqueue(FirewallCommand::Plan {
            plan: Box::new(plan),
            upto,
        });
    }

    /// Rate-limits new sources at a flooded telephone system. Another call extends the limit.
    pub(crate) fn rate_limit(&self, system: IpAddr, lasts: Duration) {
        self.try_enqueue(FirewallCommand::RateLimit { system, lasts });
    }

    /// Lets the sensors see the packets of blocked sources. Another call extends the pause.
    pub(crate) fn pause_fast_path(&self, lasts: Duration) {
        self.try_enqueue(FirewallCommand::PauseFastPath { lasts });
    }

    /// Drops the UDP packets from this address and port for a protection test, even if the address
    /// is allowlisted. The drop ends after at most
    /// [`PROBE_LONGEST`](actuators::firewall::PROBE_LONGEST). Blocks the calling thread until the
    /// kernel has the rule.
    pub(crate) fn probe(&self, source: SocketAddr, lasts: Duration) -> Result<(), ProbeRefusal> {
        self.send_and_await_reply(|reply| FirewallCommand::Probe {
            source,
            lasts,
            reply,
        })
    }

    /// Ends a probe. Blocks the calling thread until the kernel accepts the port again.
    pub(crate) fn end_probe(&self, source: SocketAddr) -> Result<(), ProbeRefusal> {
        self.send_and_await_reply(|reply| FirewallCommand::EndProbe { source, reply })
    }

    fn send_and_await_reply(
        &self,
        command: impl FnOnce(SyncSender<Result<(), ProbeRefusal>>) -> FirewallCommand,
    ) -> Result<(), ProbeRefusal> {
        let (reply, answer) = sync_channel(1);
        // A full queue does not count as a lost command here, since tests are not part of the plan.
        self.sender
            .try_send(command(reply))
            .map_err(|_| ProbeRefusal::Silent)?;
        answer
            .recv_timeout(PROBE_REPLY_TIMEOUT)
            .unwrap_or(Err(ProbeRefusal::Silent))
    }

    /// Requests a check of the table. If the queue is full, the whole plan is compared instead.
    pub(super) fn request_table_check(&self) {
        self.try_enqueue(FirewallCommand::Noticed);
    }

    /// Ends the thread after all earlier commands.
    pub(crate) fn stop(&self) {
        let _ = self.sender.send(FirewallCommand::Stop); // It has ended already.
    }

    fn try_enqueue(&self, command: FirewallCommand) -> bool {
        let has_room = self.sender.try_send(command).is_ok();
        self.lost.fetch_or(!has_room, Ordering::Relaxed);
        has_room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: SocketAddr = SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 5_071);

    #[test]
    fn a_test_gets_the_kernels_answer() {
        let (commands, receiver) = FirewallHandle::channel();
        let results = std::thread::scope(|scope| {
            let results = scope.spawn(|| {
                (
                    commands.probe(SOURCE, Duration::MAX),
                    commands.end_probe(SOURCE),
                )
            });
            let FirewallCommand::Probe {
                source: SOURCE,
                reply,
                ..
            } = receiver.next(PROBE_REPLY_TIMEOUT).unwrap()
            else {
                panic!("another command");
            };
            reply.send(Ok(())).unwrap();
            let FirewallCommand::EndProbe {
                source: SOURCE,
                reply,
            } = receiver.next(PROBE_REPLY_TIMEOUT).unwrap()
            else {
                panic!("another command");
            };
            reply.send(Err(ProbeRefusal::SwitchedOff)).unwrap();
            results.join().unwrap()
        });
        assert_eq!(results, (Ok(()), Err(ProbeRefusal::SwitchedOff)));
    }

    #[test]
    fn a_thread_that_has_ended_does_not_answer() {
        let (commands, receiver) = FirewallHandle::channel();
        drop(receiver);
        assert_eq!(
            commands.probe(SOURCE, Duration::MAX),
            Err(ProbeRefusal::Silent)
        );
        commands.rate_limit(SOURCE.ip(), Duration::MAX);
    }
}
