//! The death of a host. The demo causes it and listens to the phones; the cluster does the rest.
//!
//! ```text
//! Copying ─would fail over─> Ready ─Enter or time─> Silent ─a phone rings─> Ringing ─Enter or time─> Over
//! ```

use std::time::{Duration, Instant};

use api_types::compute::Readiness;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::customers::BANK;
use super::hosts::Hosts;
use super::servers::EngineServices;
use super::traffic::Traffic;

pub(super) struct Outage {
    phase: Phase,
    since: Instant,
    /// How long the demo waits for Enter.
    delay: Duration,
}

#[derive(Clone, Copy)]
enum Phase {
    Copying,
    Ready,
    /// Holds the number of rings before the host's death.
    Silent(u64),
    Ringing,
    Over,
}

impl Outage {
    pub(super) fn after(delay: Duration) -> Self {
        Self {
            phase: Phase::Copying,
            since: Instant::now(),
            delay,
        }
    }

    /// Takes the next step if it is due, and returns a line about what has happened.
    pub(super) fn advance(
        &mut self,
        hosts: &mut Hosts<'_>,
        servers: &EngineServices<'_>,
        traffic: &Traffic,
    ) -> anyhow::Result<Option<String>> {
        let host = BANK.host_name();
        let server = BANK.server_name();
        let customer = BANK.display_name;
        let now = Instant::now();
        let waited = self.since.elapsed();
        let delay = self.delay.as_secs();
        let is_due = is_enter_pressed() || self.delay <= waited;
        let (phase, line) = match self.phase {
            Phase::Copying if would_fail_over(hosts) => (
                Phase::Ready,
                format!(
                    "{server} would fail over. {host} dies in {delay} s, or when you press Enter"
                ),
            ),
            Phase::Ready if is_due && !would_fail_over(hosts) => (
                Phase::Copying,
                format!("{host} lives on, since {server} would not fail over from it now"),
            ),
            Phase::Ready if is_due => {
                hosts.switch_off(BANK.host)?;
                servers.stop_on(BANK.host);
                (
                    Phase::Silent(traffic.stats(&BANK).rings),
                    format!("{host} is dead, and {server} with it"),
                )
            }
            Phase::Silent(rings_before) if rings_before < traffic.stats(&BANK).rings => (
                Phase::Ringing,
                format!(
                    "the phones of {customer} ring again, {} s after the death. {host} returns in {delay} s, or when you press Enter",
                    waited.as_secs()
                ),
            ),
            Phase::Ringing if is_due => {
                hosts.switch_on(BANK.host)?;
                let command = hosts.command_line(&["server", "failback", &server]);
                (
                    Phase::Over,
                    format!("{host} starts again (`{command}` gives it its server back)"),
                )
            }
            Phase::Copying | Phase::Ready | Phase::Silent(_) | Phase::Ringing | Phase::Over => {
                return Ok(None);
            }
        };
        self.phase = phase;
        self.since = now;
        Ok(Some(line))
    }
}

fn would_fail_over(hosts: &Hosts<'_>) -> bool {
    let answers: Vec<Readiness> = hosts.list(&["readiness"]);
    let mut hosts_readiness = answers.iter().flat_map(|answer| &answer.hosts);
    hosts_readiness
        .any(|host| host.name == BANK.host_name() && host.fail_over.contains(&BANK.server_name()))
}

fn is_enter_pressed() -> bool {
    let input = std::io::stdin();
    // A job in the background would be stopped for reading its terminal.
    let is_in_background =
        rustix::termios::tcgetpgrp(&input).is_ok_and(|group| group != rustix::process::getpgrp());
    let mut buffer = [0; 256];
    !is_in_background
        && poll(
            &mut [PollFd::new(&input, PollFlags::IN)],
            Some(&Timespec::default()),
        ) == Ok(1)
        && rustix::io::read(&input, &mut buffer).is_ok()
        && buffer.contains(&b'\n')
}
