//! Runs the hooks that make a provider route an address to this host, and retries each until it
//! succeeds.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use engine_protocol::{Claim, HookResult, Routing};
use log_format::event::Problem;

use super::pace::Pace;
use crate::context::CallContext;
use crate::problem::{IoContext, failed, missing};
use crate::process::since_boot;
use crate::program;

/// The timeout for a hook. A provider may take a minute to switch an address.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The maximum number of hooks that run at once.
const MAX_RUNNING: usize = 64;
/// The maximum number of characters of an error that are kept.
const MAX_ERROR_CHARACTERS: usize = 1_000;
/// The prefix of the line that states a hook's rate limit, and how many bytes are searched for it.
const LIMIT_LINE: (&str, u64) = ("# palisade-requests-an-hour:", 4_096);

pub(in crate::service) struct Hooks {
    folder: PathBuf,
    /// Keyed by the address and the generation of the claim.
    attempts: BTreeMap<(IpAddr, u64), Attempts>,
    /// Keyed by the name of each hook that has a claim.
    paces: BTreeMap<String, Pace>,
}

#[derive(Default)]
struct Attempts {
    running: Option<(JoinHandle<Result<(), Problem>>, CallContext)>,
    /// When the last run began.
    started_at: Duration,
    failures: u32,
    result: Option<Result<(), String>>,
}

/// Kills the running hook, which must not claim an address that has moved to another host.
impl Drop for Attempts {
    fn drop(&mut self) {
        if let Some((_, context)) = &self.running {
            context.cancel();
        }
    }
}

impl Attempts {
    fn record_result(&mut self, result: Result<(), Problem>, pace: &mut Pace) {
        pace.record_end(since_boot(), result.is_ok());
        let result = result.map_err(|problem| {
            String::from_iter(problem.detail.trim().chars().take(MAX_ERROR_CHARACTERS))
        });
        if let Err(error) = &result {
            tracing::warn!(?error, "a hook has failed, and is repeated");
        }
        self.failures = self.failures.saturating_add(result.is_err().into());
        self.result = Some(result);
    }

    fn reap(&mut self, pace: &mut Pace) {
        if let Some((thread, _)) = self.running.take_if(|(thread, _)| thread.is_finished()) {
            self.record_result(
                thread
                    .join()
                    .unwrap_or_else(|_| Err(failed("a thread failed"))),
                pace,
            );
        } else if self.started_at + TIMEOUT <= since_boot()
            && let Some((_, context)) = self.running.take()
        {
            context.cancel();
            self.record_result(
                Err(failed(format!(
                    "the hook has not ended within {} s",
                    TIMEOUT.as_secs()
                ))),
                pace,
            );
        }
    }
}

impl Hooks {
    pub(in crate::service) const fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            attempts: BTreeMap::new(),
            paces: BTreeMap::new(),
        }
    }

    /// The path of a hook, if only root can have put it there. A link could lead anywhere.
    pub(super) fn find(&self, name: &str) -> Result<PathBuf, Problem> {
        let path = self.folder.join(name);
        // The mask requires that the owner may execute, and that neither the group nor others may
        // write.
        let is_root_only = |path| {
            fs::symlink_metadata(path)
                .is_ok_and(|metadata| metadata.uid() == 0 && metadata.mode() & 0o122 == 0o100)
        };
        if is_root_only(&self.folder) && is_root_only(&path) && path.is_file() {
            return Ok(path);
        }
        Err(missing(format!(
            "{} is no program that only root can change; use `install -m 700`",
            path.display()
        )))
    }

    /// The provider's limit of requests per hour, as stated at the top of the hook's file.
    pub(super) fn hourly_limit_of(&self, name: &str) -> Option<u32> {
        let mut head = Vec::new();
        fs::File::open(self.find(name).ok()?)
            .ok()?
            .take(LIMIT_LINE.1)
            .read_to_end(&mut head)
            .ok()?;
        String::from_utf8_lossy(&head)
            .lines()
            .find_map(|line| line.strip_prefix(LIMIT_LINE.0)?.trim().parse().ok())
    }

    /// The command for a hook. It runs in a PID namespace, so that the programs that it has started
    /// end with it.
    pub(in crate::service) fn command(&self, hook: &str) -> Result<Command, Problem> {
        let mut command = program::command("unshare");
        command
            .args(["--pid", "--fork", "--kill-child", "--"])
            .arg(self.find(hook)?)
            .current_dir(&self.folder);
        Ok(command)
    }

    pub(super) fn results(&self) -> Vec<HookResult> {
        let result = |(&(address, generation), attempts): (&(IpAddr, u64), &Attempts)| {
            Some(HookResult {
                address,
                generation,
                problem: attempts.result.clone()?.err(),
            })
        };
        self.attempts.iter().filter_map(result).collect()
    }

    /// Starts the hooks that are due for these claims, and kills the hooks of all other claims. The
    /// address with the fewest failures goes first, and ties keep their order.
    pub(super) fn run_due_hooks(&mut self, routing: &Routing, claims: &[&Claim]) {
        let mut by_hook = BTreeMap::<&String, Vec<(&Claim, Attempts)>>::new();
        let mut attempts = std::mem::take(&mut self.attempts);
        let mut paces = std::mem::take(&mut self.paces);
        for (claim, hook) in claims
            .iter()
            .filter_map(|claim| Some((*claim, claim.hook.as_ref()?)))
        {
            let claim_attempts = attempts
                .remove(&(claim.address, claim.generation))
                .unwrap_or_default();
            by_hook
                .entry(hook)
                .or_default()
                .push((claim, claim_attempts));
        }
        for (hook, mut hook_claims) in by_hook {
            let mut pace = paces.remove(hook).unwrap_or_default();
            let now = since_boot();
            for (_, attempts) in hook_claims.iter_mut() {
                attempts.reap(&mut pace);
            }
            let running_count = hook_claims
                .iter()
                .filter(|(_, attempts)| attempts.running.is_some())
                .count();
            let waiting = hook_claims.iter_mut().filter(|(_, attempts)| {
                attempts.running.is_none() && attempts.result != Some(Ok(()))
            });
            if let Some((claim, attempts)) = waiting.min_by_key(|(_, attempts)| attempts.failures)
                && running_count < MAX_RUNNING
                && pace.allows_start(
                    now,
                    running_count,
                    routing.failing_hosts.saturating_add(1),
                    attempts.failures == 0,
                )
            {
                let context = CallContext::default();
                pace.record_start(now);
                match self.start(hook, &routing.host_name, claim, context.clone()) {
                    Ok(thread) => {
                        (attempts.running, attempts.started_at) = (Some((thread, context)), now)
                    }
                    Err(problem) => attempts.record_result(Err(problem), &mut pace),
                }
            }
            self.attempts.extend(
                hook_claims
                    .into_iter()
                    .map(|(claim, attempts)| ((claim.address, claim.generation), attempts)),
            );
            self.paces.insert(hook.clone(), pace);
        }
    }

    fn start(
        &self,
        hook: &str,
        host: &str,
        claim: &Claim,
        context: CallContext,
    ) -> Result<JoinHandle<Result<(), Problem>>, Problem> {
        let mut command = self.command(hook)?;
        let name = hook.to_owned();
        command
            .env("PALISADE_ADDRESS", claim.address.to_string())
            .env("PALISADE_HOST", host)
            .env("PALISADE_SERVER", &claim.server_name);
        Builder::new()
            .spawn(move || program::write_to(&name, &mut command, &context, |_| Ok(())))
            .failed_to("start a thread")
    }
}
