//! The `nft` program: only for the table and its rules, never for single elements.

#![expect(
    clippy::disallowed_methods,
    reason = "the actuator's shell: starts nft, which takes about 10 ms, and waits for it with a bound"
)]

use std::fs;
use std::io::{self, Read, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

/// Where distributions put the program. `PATH` is not searched.
const PROGRAMS: [&str; 4] = [
    "/usr/sbin/nft",
    "/sbin/nft",
    "/usr/bin/nft",
    "/usr/local/sbin/nft",
];
/// The interval at which the program is polled for its exit.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The timeout in polls: 60 seconds, because a script may carry a full set of elements.
const MAX_POLLS: u32 = 60_000;
/// The maximum number of bytes that are kept of the program's error output.
const MAX_ERROR_OUTPUT: u64 = 2_048;

/// Why a script did not run.
#[derive(Debug, thiserror::Error)]
pub enum NftError {
    /// The program is not installed.
    #[error("find nft: in none of {PROGRAMS:?}; install nftables")]
    Missing,
    /// The program does not start, or its pipes fail.
    #[error("run {program}")]
    Run {
        program: &'static str,
        #[source]
        source: io::Error,
    },
    /// The program did not exit in time.
    #[error("run {0}: not done after 60 seconds, ended it")]
    TooSlow(&'static str),
    /// The program or the kernel refused the script.
    #[error("run {program}: {status}: {error_output}")]
    Refused {
        program: &'static str,
        status: ExitStatus,
        error_output: String,
    },
}

/// Runs a script as one transaction.
pub(super) fn run(script: &str) -> Result<(), NftError> {
    let program = find_nft()?;
    let failed = |source| NftError::Run { program, source };
    let mut child = Command::new(program)
        .args(["-f", "-"])
        .env_clear()
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let written = write_script(&mut child, script);
    let status = wait_for_exit(&mut child).map_err(failed)?;
    let Some(status) = status else {
        kill_and_reap(&mut child).map_err(failed)?;
        return Err(NftError::TooSlow(program));
    };
    if status.success() {
        return written.map_err(failed);
    }
    Err(NftError::Refused {
        program,
        status,
        error_output: error_output(child),
    })
}

/// The output of the program's version option.
pub(super) fn version() -> Result<String, NftError> {
    let program = find_nft()?;
    let output = Command::new(program)
        .arg("--version")
        .env_clear()
        .current_dir("/")
        .output();
    let output = output.map_err(|source| NftError::Run { program, source })?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn find_nft() -> Result<&'static str, NftError> {
    let is_there = |program: &&str| fs::metadata(program).is_ok_and(|file| file.is_file());
    PROGRAMS.into_iter().find(is_there).ok_or(NftError::Missing)
}

/// Writes the script to the program and closes the pipe, since `nft` starts only after it has read
/// everything.
fn write_script(child: &mut Child, script: &str) -> io::Result<()> {
    match child.stdin.take() {
        Some(mut pipe) => pipe.write_all(script.as_bytes()),
        None => Ok(()),
    }
}

/// Waits for the program's exit; `None` after the timeout.
fn wait_for_exit(child: &mut Child) -> io::Result<Option<ExitStatus>> {
    for _ in 0..MAX_POLLS {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(None)
}

fn kill_and_reap(child: &mut Child) -> io::Result<()> {
    child.kill()?;
    child.wait().map(drop)
}

/// The beginning of the program's error output, on one line.
fn error_output(mut child: Child) -> String {
    let mut bytes = Vec::new();
    if let Some(pipe) = child.stderr.take() {
        // A read error is ignored, since partial output is better than none.
        let _ = pipe.take(MAX_ERROR_OUTPUT).read_to_end(&mut bytes);
    }
    let text = String::from_utf8_lossy(&bytes);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
