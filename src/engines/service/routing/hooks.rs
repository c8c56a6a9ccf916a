//! Runs the hooks that bring addresses to this host, each until it succeeds.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use engine_protocol::{Claim, HookResult};
use log_format::event::Problem;

use crate::context::CallContext;
use crate::problem::{IoContext, failed, missing};
use crate::program;

/// A provider may take a minute to switch an address.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The pause after a first failure doubles up to the second one.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));
/// The most hooks that run at once.
const MAX_RUNNING: usize = 64;
/// The most characters of an error that are kept.
const MAX_ERROR_CHARACTERS: usize = 1_000;

pub(in crate::service) struct Hooks {
    folder: PathBuf,
    /// By the address and the turn of their claim.
    attempts: BTreeMap<(IpAddr, u64), Attempts>,
}

struct Attempts {
    running: Option<(JoinHandle<Result<(), Problem>>, CallContext)>,
    /// When the last run began or ended.
    since: Instant,
    pause: Duration,
    result: Option<Result<(), String>>,
}

/// A hook must not fetch an address that has gone to another host meanwhile.
impl Drop for Attempts {
    fn drop(&mut self) {
        self.running.iter().for_each(|(_, context)| context.cancel());
    }
}

impl Attempts {
    fn end(&mut self, result: Result<(), Problem>) {
        let result = result
            .map_err(|problem| String::from_iter(problem.detail.trim().chars().take(MAX_ERROR_CHARACTERS)));
        if let Err(error) = &result {
            tracing::warn!(?error, "a hook has failed, and is repeated");
        }
        (self.result, self.since, self.pause) =
            (Some(result), Instant::now(), (2 * self.pause).clamp(PAUSES.0, PAUSES.1));
    }

    fn collect(&mut self) {
        if let Some((thread, _)) = self.running.take_if(|(thread, _)| thread.is_finished()) {
            self.end(thread.join().unwrap_or_else(|_| Err(failed("a thread failed"))));
        } else if let Some((_, context)) = self.running.take_if(|_| TIMEOUT <= self.since.elapsed()) {
            context.cancel();
            self.end(Err(failed(format!("the hook has not ended within {} s", TIMEOUT.as_secs()))));
        }
    }

    fn is_due(&self) -> bool {
        self.running.is_none() && self.result != Some(Ok(())) && self.pause <= self.since.elapsed()
    }
}

impl Hooks {
    pub(in crate::service) const fn new(folder: PathBuf) -> Self {
        Self { folder, attempts: BTreeMap::new() }
    }

    /// The path of a hook, if only root can have put it there. A link could lead anywhere.
    pub(super) fn find(&self, name: &str) -> Result<PathBuf, Problem> {
        let path = self.folder.join(name);
        let is_roots = |path| {
            fs::symlink_metadata(path).is_ok_and(|found| found.uid() == 0 && found.mode() & 0o122 == 0o100)
        };
        if is_roots(&self.folder) && is_roots(&path) && path.is_file() {
            return Ok(path);
        }
        Err(missing(format!(
            "{} is no program that only root can change; use `install -m 700`",
            path.display()
        )))
    }

    /// In a PID namespace, the programs that a hook has started end with it.
    pub(in crate::service) fn command(&self, hook: &str) -> Result<Command, Problem> {
        let mut command = program::command("unshare");
        command
            .args(["--pid", "--fork", "--kill-child", "--"])
            .arg(self.find(hook)?)
            .current_dir(&self.folder);
        Ok(command)
    }

    pub(super) fn results(&self) -> Vec<HookResult> {
        let result = |(&(address, turn), own): (&(IpAddr, u64), &Attempts)| {
            Some(HookResult { address, turn, problem: own.result.clone()?.err() })
        };
        self.attempts.iter().filter_map(result).collect()
    }

    /// Starts the hooks of these claims that are due, and ends all others.
    pub(super) fn follow(&mut self, host: &str, claims: Vec<&Claim>) {
        let mut before = std::mem::take(&mut self.attempts);
        before.values_mut().for_each(Attempts::collect);
        let mut running = before.values().filter(|own| own.running.is_some()).count();
        for (claim, hook) in claims.into_iter().filter_map(|claim| Some((claim, claim.hook.as_ref()?))) {
            let first =
                || Attempts { running: None, since: Instant::now(), pause: Duration::ZERO, result: None };
            let mut own = before.remove(&(claim.address, claim.turn)).unwrap_or_else(first);
            if own.is_due() && running < MAX_RUNNING {
                let context = CallContext::default();
                match self.start(hook, host, claim, context.clone()) {
                    Ok(thread) => {
                        (own.running, own.since, running) =
                            (Some((thread, context)), Instant::now(), running + 1)
                    }
                    Err(problem) => own.end(Err(problem)),
                }
            }
            self.attempts.insert((claim.address, claim.turn), own);
        }
    }

    fn start(
        &self,
        hook: &str,
        host: &str,
        claim: &Claim,
        context: CallContext,
    ) -> Result<JoinHandle<Result<(), Problem>>, Problem> {
        let (mut command, name) = (self.command(hook)?, hook.to_owned());
        command
            .env("PALISADE_ADDRESS", claim.address.to_string())
            .env("PALISADE_HOST", host)
            .env("PALISADE_SERVER", &claim.server_name);
        Builder::new()
            .spawn(move || program::write_to(&name, &mut command, &context, |_| Ok(())))
            .doing("start a thread")
    }
}
