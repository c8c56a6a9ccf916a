//! Starts a copy of a server in isolation, and runs the server's health check on it.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{EngineResponse, EpochToken, HealthCheckResult, HealthProbe, RunConfig};
use log_format::event::{DEFAULT_SIP_PORT, EngineKind, HealthCheckSetting, Problem};

use super::locks::LockKind;
use super::{Service, engine, find_guest};
use crate::context::CallContext;
use crate::engine::{Guest, ServerDir};
use crate::lxc::network_losses::{self, Losses, NetworkRepairer};
use crate::nic_names::NicNames;
use crate::problem::{IoContext, failed, invalid};
use crate::process::Process;
use crate::{console, records};

/// The file in a server's folder that marks the current run as a test boot.
const TEST_BOOT_MARKER: &str = "trial";
/// How long a server must stay up in a test boot, even if it answers SIP sooner.
const MIN_TEST_BOOT_TIME: Duration = Duration::from_secs(1);
const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// A server that is expected to answer SIP is waited for in steps. One step is the engine's boot
/// limit divided by this number.
const STEPS_IN_BOOT_LIMIT: u32 = 2;
/// The fewest and the most steps that a test boot waits for SIP: 25 s and 120 s for a container.
const MIN_AND_MAX_WAIT_STEPS: (u32, u32) = (5, 24);
/// A guest counts as still booting if its CPU time in a step exceeds the step's length divided by
/// this number, that is 2 % of one processor.
const IDLE_CPU_DIVISOR: u32 = 50;
/// A runnable guest counts as starved if it gets no more than a quarter of a CPU.
const STARVED_CPU_DIVISOR: u32 = 4;
/// The maximum number of extra steps for a starved guest: six minutes for a container.
const MAX_STARVED_STEPS: u32 = 72;
/// How long a PBX that answers only the check from nearby gets to answer the check from outside
/// too. Its route may be restored meanwhile.
const OUTSIDE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn is_test_boot(server_dir: &ServerDir) -> bool {
    server_dir.folder.join(TEST_BOOT_MARKER).exists()
}

pub(super) fn end_test_boot(server_dir: &ServerDir) -> Result<(), Problem> {
    find_guest(server_dir).map_or(Ok(()), |guest| guest.kill())?;
    records::remove(&server_dir.folder.join(TEST_BOOT_MARKER)).failed_to("end a trial")
}

impl Service {
    pub(super) fn run_test_boot(
        &self,
        epoch_token: EpochToken,
        mut definition: RunConfig,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let _volume_lock = self.lock(epoch_token, LockKind::Volume, context)?;
        let power_lock = self.lock(epoch_token, LockKind::Power, context)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        if find_guest(&server_dir).is_some() {
            return Err(invalid(format!(
                "{} runs here, so it cannot be tried",
                epoch_token.server
            )));
        }
        definition.isolate();
        // Take out the test call, since the definition is written to disk and the password must not
        // be.
        let order = definition.test_call.take();
        let marked = fs::create_dir_all(&server_dir.folder)
            .and_then(|()| fs::write(server_dir.folder.join(TEST_BOOT_MARKER), ""));
        let booted = marked
            .failed_to("mark a trial")
            .and_then(|()| self.boot(epoch_token, &definition));
        if let Ok(guest) = &booted {
            guest.lower_priority();
        }
        drop(power_lock);
        let reply = booted
            .and_then(|guest| self.wait_for_sip(&server_dir, guest.as_ref(), &definition, context));
        let call = match order {
            Some(order) if reply == Ok(HealthCheckResult::Answered) => {
                self.call_test_boot(epoch_token.server, &definition, &order, context)
            }
            _ => None,
        };
        self.private_links.forget_isolated(epoch_token.server);
        let _power_lock =
            self.locks
                .take(epoch_token.server, LockKind::Power, &CallContext::default())?;
        // If the marker is gone, a real start has replaced the test boot and must keep running.
        if is_test_boot(&server_dir) {
            end_test_boot(&server_dir)?;
        }
        reply.map(|reply| {
            call.map_or(
                EngineResponse::from_health_check(reply),
                EngineResponse::Called,
            )
        })
    }

    /// Waits for a server in a test boot to answer SIP, and returns its best reply. Fails if it
    /// exits.
    fn wait_for_sip(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        definition: &RunConfig,
        context: &CallContext,
    ) -> Result<HealthCheckResult, Problem> {
        let start = Instant::now();
        let check = definition
            .test_health_check
            .clone()
            .unwrap_or(HealthCheckSetting::Sip(DEFAULT_SIP_PORT));
        let can_be_asked = definition.engine == EngineKind::Lxc || definition.nic.is_some();
        let probe = if can_be_asked {
            HealthProbe::from_setting(check, definition.nic.clone())
        } else {
            None
        };
        let boot_limit = engine(definition.engine).boot_limit();
        let mut deadline =
            (definition.expects_sip && probe.is_some()).then(|| BootDeadline::new(boot_limit));
        let mut repairer = NetworkRepairer::default();
        let mut next_poll = Duration::ZERO;
        let mut best_reply = HealthCheckResult::Silent;
        let mut alive_at = None;
        loop {
            context.check_cancelled()?;
            if guest.has_ended() {
                let last_output = console::last_output(&server_dir.folder);
                return Err(failed(format!("the server did not stay up. {last_output}")));
            }
            let waited = start.elapsed();
            let process = guest
                .main_process()
                .and_then(|main| Process::open(main.identity.0));
            let is_over = match (alive_at, &mut deadline) {
                _ if best_reply == HealthCheckResult::Answered => waited >= MIN_TEST_BOOT_TIME,
                (Some(at), _) => at + OUTSIDE_TIMEOUT <= waited,
                (None, Some(deadline)) => {
                    deadline
                        .record_poll(process.as_ref().is_some_and(Process::is_any_thread_active));
                    deadline.advance_and_check(waited, || guest.processor_time())?
                }
                (None, None) => boot_limit <= waited,
            };
            if is_over {
                return Ok(best_reply);
            }
            // Restore a lost address or route, as the service would for the real server.
            if definition.engine == EngineKind::Lxc
                && next_poll <= waited
                && let Some(init) = process
            {
                next_poll = waited + NetworkRepairer::POLL_INTERVAL;
                let assigned_addresses =
                    Vec::from_iter(definition.addresses().map(|config| config.address));
                let names = NicNames::read(&server_dir.folder);
                if repairer.record_poll(
                    Losses::of(init.id(), &assigned_addresses, &names).unwrap_or_default(),
                ) {
                    network_losses::restore(server_dir, guest);
                    // The copy can answer from outside only from now on, so restart that timer.
                    alive_at = None;
                }
            }
            if best_reply != HealthCheckResult::Answered
                && let Some(probe) = &probe
            {
                let reply = self.check_isolated(server_dir, guest, probe)?;
                if reply.is_alive() {
                    best_reply = reply;
                }
                // A guest that is starved meanwhile has had no chance to answer from outside.
                alive_at = reply
                    .is_alive()
                    .then(|| alive_at.unwrap_or_else(|| start.elapsed()));
            }
            thread::sleep(PROBE_INTERVAL);
        }
    }
}

/// Decides how long to wait for a server that is expected to answer SIP. On a busy host it boots
/// slowly, and the test of a good backup must not fail because of that.
#[derive(Default)]
struct BootDeadline {
    step: Duration,
    steps: u32,
    /// The number of steps in which the guest was starved of CPU. They do not count toward the
    /// limit.
    starved_steps: u32,
    /// The guest's processor time at the end of the last step.
    cpu_time_used: Duration,
    /// The number of polls in this step, and of those that found the guest running or waiting for a
    /// CPU.
    polls: u32,
    active_polls: u32,
}

impl BootDeadline {
    fn new(boot_limit: Duration) -> Self {
        Self {
            step: boot_limit / STEPS_IN_BOOT_LIMIT,
            ..Self::default()
        }
    }

    fn record_poll(&mut self, is_active: bool) {
        self.polls += 1;
        self.active_polls += u32::from(is_active);
    }

    /// Whether to stop waiting. A guest whose CPU time cannot be read counts as still booting.
    /// Fails if the host has starved the guest for too long, since its silence then says nothing.
    fn advance_and_check(
        &mut self,
        waited: Duration,
        cpu_time: impl FnOnce() -> Option<Duration>,
    ) -> Result<bool, Problem> {
        if waited < self.step * (self.steps + 1) {
            return Ok(false);
        }
        let cpu_time = cpu_time();
        let cpu_time_in_step = cpu_time.map(|cpu_time| cpu_time.saturating_sub(self.cpu_time_used));
        let is_mostly_runnable = self.polls <= 2 * self.active_polls;
        let is_idle = !is_mostly_runnable
            && cpu_time_in_step
                .is_some_and(|cpu_time_in_step| cpu_time_in_step <= self.step / IDLE_CPU_DIVISOR);
        let is_starved = is_mostly_runnable
            && cpu_time_in_step.is_some_and(|cpu_time_in_step| {
                cpu_time_in_step <= self.step / STARVED_CPU_DIVISOR
            });
        self.steps += 1;
        self.starved_steps += u32::from(is_starved);
        self.cpu_time_used = cpu_time.unwrap_or(self.cpu_time_used);
        self.polls = 0;
        self.active_polls = 0;
        if self.starved_steps >= MAX_STARVED_STEPS {
            let seconds = waited.as_secs();
            return Err(failed(format!(
                "the host was too busy to boot the copy within {seconds} s; repeat the test"
            )));
        }
        let allowed_steps = if is_idle {
            MIN_AND_MAX_WAIT_STEPS.0
        } else {
            MIN_AND_MAX_WAIT_STEPS.1
        };
        Ok(allowed_steps <= self.steps - self.starved_steps)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expected_answer_is_waited_for_while_the_guest_is_busy_but_not_for_ever() {
        let busy_until = |boot_limit, end: u64| {
            seconds_waited(boot_limit, |second| {
                (second < end, second.min(end) * 900 + second)
            })
        };
        assert_eq!(
            [0, 3, 38, u64::MAX].map(|end| busy_until(10, end)),
            [25, 25, 45, 120].map(Ok)
        );
        assert_eq!(
            [0, u64::MAX].map(|end| busy_until(90, end)),
            [225, 1_080].map(Ok)
        );
    }

    #[test]
    fn a_guest_that_waits_for_the_processor_is_not_idle() {
        // Each guest gets 1% of a CPU.
        let starved_until = |end: u64| seconds_waited(10, |second| (second < end, second * 10));
        assert_eq!([0, 200].map(starved_until), [25, 225].map(Ok));
        assert_eq!(starved_until(u64::MAX), Err(360));
    }

    /// Returns the second at which the wait ends or fails. `guest` gives, for each second, whether
    /// the guest is active and its CPU time in milliseconds.
    fn seconds_waited(boot_limit: u64, guest: impl Fn(u64) -> (bool, u64)) -> Result<u64, u64> {
        let mut deadline = BootDeadline::new(Duration::from_secs(boot_limit));
        let poll = |second| {
            let (is_active, used) = guest(second);
            deadline.record_poll(is_active);
            match deadline.advance_and_check(Duration::from_secs(second), || {
                Some(Duration::from_millis(used))
            }) {
                Ok(is_over) => is_over.then_some(Ok(second)),
                Err(_) => Some(Err(second)),
            }
        };
        (0..10_000).find_map(poll).unwrap()
    }
}
