//! Starts a copy of a server in isolation, and asks it what the server's check asks.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{Ask, EngineResponse, Fence, Reply, RunConfig};
use log_format::event::{DEFAULT_SIP_PORT, Problem, ServiceCheck};

use super::locks::LockKind;
use super::questions::ask_isolated;
use super::{Service, engine, guest};
use crate::context::CallContext;
use crate::engine::{Guest, InstanceDir};
use crate::problem::{IoContext, failed, invalid};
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

pub(super) fn is_test_boot(place: &InstanceDir) -> bool {
    place.folder.join(TEST_BOOT_MARKER).exists()
}

pub(super) fn end_test_boot(place: &InstanceDir) -> Result<(), Problem> {
    guest(place).map_or(Ok(()), |guest| guest.kill())?;
    records::remove(&place.folder.join(TEST_BOOT_MARKER)).doing("end a trial")
}

impl Service {
    pub(super) fn run_test_boot(
        &self,
        fence: Fence,
        mut definition: RunConfig,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let _volume = self.lock(fence, LockKind::Volume, context)?;
        let power = self.lock(fence, LockKind::Power, context)?;
        let place = self.places.of(fence.vps);
        if guest(&place).is_some() {
            return Err(invalid(format!("{} runs here, so it cannot be tried", fence.vps)));
        }
        definition.isolate();
        let marked = fs::create_dir_all(&place.folder)
            .and_then(|()| fs::write(place.folder.join(TEST_BOOT_MARKER), ""));
        let booted = marked.doing("mark a trial").and_then(|()| self.boot(fence, &definition));
        booted.iter().for_each(|guest| guest.lower_priority());
        drop(power);
        let answers_sip = booted.and_then(|guest| wait_for_sip(&place, guest.as_ref(), &definition, context));
        let _power = self.locks.take(fence.vps, LockKind::Power, &CallContext::default())?;
        // If the marker is gone, a real start has replaced the test boot and must keep running.
        if is_test_boot(&place) {
            end_test_boot(&place)?;
        }
        Ok(EngineResponse::Tried { answers_sip: answers_sip? })
    }
}

/// Whether a server in a test boot passes its check. Fails if the server exits.
fn wait_for_sip(
    place: &InstanceDir,
    guest: &dyn Guest,
    definition: &RunConfig,
    context: &CallContext,
) -> Result<bool, Problem> {
    let (start, network) = (Instant::now(), guest.open_isolated_network(definition.card.as_ref()));
    let check = definition.test_check.clone().unwrap_or(ServiceCheck::Sip(DEFAULT_SIP_PORT));
    let ask = Ask::of(check, definition.card.clone()).filter(|_| network == Ok(true));
    let (boot_limit, mut is_answered) = (engine(definition.engine).boot_limit(), false);
    let is_expected = definition.expects_sip && ask.is_some();
    let mut patience = is_expected.then(|| BootDeadline::new(boot_limit));
    loop {
        context.check()?;
        if guest.has_ended() {
            let last_words = console::last_output(&place.folder);
            return Err(failed(format!("the server did not stay up. {last_words}")));
        }
        let is_over = match &mut patience {
            _ if is_answered => start.elapsed() >= MIN_TEST_BOOT_TIME,
            Some(patience) => patience.is_over(start.elapsed(), || guest.processor_time()),
            None => start.elapsed() >= boot_limit,
        };
        if is_over {
            return network.map(|_| is_answered);
        }
        is_answered =
            is_answered || ask.as_ref().is_some_and(|ask| ask_isolated(place, guest, ask) == Reply::Answered);
        thread::sleep(PROBE_INTERVAL);
    }
}

/// Decides how long to wait for a server that is expected to answer SIP. On a busy host it boots
/// slowly, and the test of a good backup must not fail because of that.
struct BootDeadline {
    step: Duration,
    steps: u32,
    /// The guest's processor time at the end of the last step.
    used: Duration,
}

impl BootDeadline {
    fn new(boot_limit: Duration) -> Self {
        Self { step: boot_limit / STEPS_IN_BOOT_LIMIT, steps: 0, used: Duration::ZERO }
    }

    /// Whether to stop waiting. A guest whose CPU time cannot be read counts as still booting.
    fn is_over(&mut self, waited: Duration, used: impl FnOnce() -> Option<Duration>) -> bool {
        if waited < self.step * (self.steps + 1) {
            return false;
        }
        let used = used();
        let is_idle = used.is_some_and(|used| used.saturating_sub(self.used) <= self.step / IDLE_CPU_DIVISOR);
        (self.steps, self.used) = (self.steps + 1, used.unwrap_or(self.used));
        self.steps >= if is_idle { MIN_AND_MAX_WAIT_STEPS.0 } else { MIN_AND_MAX_WAIT_STEPS.1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expected_answer_is_waited_for_while_the_guest_is_busy_but_not_for_ever() {
        let seconds_waited = |boot_limit, busy_until: u64| {
            let mut patience = BootDeadline::new(Duration::from_secs(boot_limit));
            let used = |second: u64| Some(Duration::from_millis(second.min(busy_until) * 100 + second));
            (0..10_000).find(|second| patience.is_over(Duration::from_secs(*second), || used(*second)))
        };
        assert_eq!([0, 3, 38, u64::MAX].map(|busy| seconds_waited(10, busy)), [25, 25, 45, 120].map(Some));
        assert_eq!([0, u64::MAX].map(|busy| seconds_waited(90, busy)), [225, 1_080].map(Some));
    }
}
