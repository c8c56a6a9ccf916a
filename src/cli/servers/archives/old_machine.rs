//! Runs scripts over `ssh` on the old machine, the source of a migration. All of its output is
//! untrusted.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it runs ssh"
)]

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use engine_protocol::Listing;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::facts::{Facts, Sip, State};
use super::files::{Files, Selection};
use super::script::{self, quoted};
use crate::Failure;
use crate::print::escape_for_terminal;

/// The maximum number of bytes that are read of a command's standard error, and of any output other
/// than files and their list.
const MAX_TEXT_BYTES: u64 = 32 << 20;
/// A connection counts as lost when nothing has come for this long. `ssh` itself would wait hours.
const MAX_PAUSE: Duration = Duration::from_secs(120);
/// Replaces [`MAX_PAUSE`] when polling a machine that may be off the network.
const MAX_PAUSE_OF_POLL: Duration = Duration::from_secs(4);
/// How long the errors of a script that has ended are waited for.
const ERRORS_WAIT: Duration = Duration::from_secs(5);
/// The maximum number of bytes that are transferred to measure the connection's rate.
const SAMPLE_BYTES: u64 = 8 << 20;
const BUFFER_BYTES: usize = 256 << 10;
/// The maximum number of errors from `tar` or `find` that are shown.
const MAX_ERRORS_SHOWN: usize = 10;
/// The harmless messages of `tar` and `find` about files that change while the machine runs.
const HARMLESS_MESSAGES: [&str; 5] = [
    "No such file or directory",
    "changed as we read it",
    "File removed before",
    "File shrank",
    "socket ignored",
];
const TAR_SCRIPT: &str = "cd / && exec tar --create --file=- --format=posix --numeric-owner --sparse --xattrs \
                          --xattrs-include='*' --ignore-failed-read --no-recursion --null --files-from=- \
                          --blocking-factor=128";

/// A machine as `ssh` names it.
#[derive(Clone)]
pub(super) struct OldMachine(String);

/// How a script has ended.
struct ScriptExit {
    code: Option<i32>,
    errors: String,
}

/// The output of a script. Reading it fails if nothing arrives for too long.
struct Output {
    pipe: ChildStdout,
    max_pause: Duration,
}

impl Read for Output {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let limit = Timespec::try_from(self.max_pause).map_err(io::Error::other)?;
        if poll(&mut [PollFd::new(&self.pipe, PollFlags::IN)], Some(&limit))? == 0 {
            return Err(io::Error::other(format!(
                "nothing has come for {} s",
                self.max_pause.as_secs()
            )));
        }
        self.pipe.read(buffer)
    }
}

impl OldMachine {
    /// The value parser for clap.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() || text.starts_with('-') || text.contains(char::is_whitespace) {
            return Err(
                "name the machine as for ssh, such as root@192.0.2.25 or ssh://root@old:2222"
                    .to_owned(),
            );
        }
        Ok(Self(text.to_owned()))
    }

    pub(super) fn name(&self) -> String {
        escape_for_terminal(&self.0)
    }

    /// Runs a script as root, whatever the user's shell is.
    pub(super) fn spawn(&self, script: &str) -> io::Result<Child> {
        let mut ssh = Command::new("ssh");
        ssh.arg(&self.0).arg(script::as_root(script));
        let started = ssh
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        started.map_err(|error| {
            io::Error::other(format!(
                "cannot run ssh, of the package openssh-client: {error}"
            ))
        })
    }

    /// Runs a script with this input, and passes its output to `read`.
    fn run(
        &self,
        script: &str,
        input: Vec<u8>,
        max_pause: Duration,
        read: impl FnOnce(&mut Output) -> io::Result<()>,
    ) -> io::Result<ScriptExit> {
        let mut child = self.spawn(script)?;
        let pipes = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .zip(child.stderr.take());
        let ((mut stdin, pipe), mut errors) = pipes.ok_or(io::ErrorKind::NotConnected)?;
        thread::spawn(move || drop(stdin.write_all(&input)));
        let (sender, errors_receiver) = mpsc::channel();
        thread::spawn(move || {
            let mut bytes = Vec::new();
            drop(errors.by_ref().take(MAX_TEXT_BYTES).read_to_end(&mut bytes));
            drop(io::copy(&mut errors, &mut io::sink()));
            drop(sender.send(String::from_utf8_lossy(&bytes).into_owned()));
        });
        let result = read(&mut Output { pipe, max_pause });
        if result.is_err() {
            drop(child.kill());
        }
        let code = child.wait()?.code();
        result?;
        let errors = errors_receiver
            .recv_timeout(ERRORS_WAIT)
            .map_err(|_| io::Error::other("ssh does not end"))?;
        Ok(ScriptExit { code, errors })
    }

    fn run_for_text(&self, script: &str, max_pause: Duration) -> io::Result<String> {
        let mut bytes = Vec::new();
        let read = |output: &mut Output| read_at_most(output, MAX_TEXT_BYTES, &mut bytes);
        self.run(script, Vec::new(), max_pause, read)?.check()?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn failure_to(&self, what: &str, error: &io::Error) -> Failure {
        anyhow!("cannot {what} {}: {error}", self.name()).into()
    }

    pub(super) fn read_facts(&self) -> Result<Facts, Failure> {
        let ask = |script: &str| {
            self.run_for_text(script, MAX_PAUSE)
                .map_err(|error| self.failure_to("reach", &error))
        };
        let mut facts = Facts::parse(&ask(&format!("{}\n{}", script::FACTS, script::STATE))?);
        let ports = facts.state.ports_to_try();
        let mut answering = Vec::new();
        if let Some(address) = facts.address
            && !ports.is_empty()
        {
            let ports = Vec::from_iter(ports.iter().map(u16::to_string)).join(" ");
            let variables = [("address", address.to_string()), ("ports", ports)];
            let output = ask(&script::with_variables(&variables, &[script::SIP_PORTS]))?;
            answering.extend(output.lines().filter_map(|line| line.parse::<u16>().ok()));
        }
        facts.sip = Sip::of(&facts.state, &answering);
        Ok(facts)
    }

    /// Polls the machine's state; `None` if `ssh` cannot connect within a few seconds.
    pub(super) fn poll_state(&self) -> Option<State> {
        let script = format!(
            "{}\n[ -e {} ] && echo 'has guard'\ntrue",
            script::STATE,
            script::GUARD_FOLDER
        );
        self.run_for_text(&script, MAX_PAUSE_OF_POLL)
            .ok()
            .map(|text| Facts::parse(&text).state)
    }

    /// Sends a command to the guard script over a new connection.
    pub(super) fn send_guard_command(&self, order: &str) -> Result<(), Failure> {
        let script = format!("touch {}/{}", script::GUARD_FOLDER, quoted(order));
        self.run_for_text(&script, MAX_PAUSE)
            .map(drop)
            .map_err(|error| self.failure_to("reach", &error))
    }

    /// The bytes that the connection carries in a second; `None` if that cannot be measured.
    pub(super) fn measure_rate(&self) -> Option<f64> {
        let mut rate = None;
        let read = |output: &mut Output| {
            output.read_exact(&mut [0])?;
            let began = Instant::now();
            let bytes = io::copy(&mut output.take(SAMPLE_BYTES), &mut io::sink())?;
            if bytes > 0 {
                rate = Some(bytes as f64 / began.elapsed().as_secs_f64());
            }
            Ok(())
        };
        let script = format!("timeout 1 head -c {SAMPLE_BYTES} /dev/zero");
        self.run(&script, Vec::new(), MAX_PAUSE, read).ok()?;
        rate
    }

    /// Lists the machine's files. `on_begin` is called once the machine has read its clock for the
    /// list.
    pub(super) fn list_files(
        &self,
        selection: &Selection,
        on_begin: impl FnOnce(),
    ) -> Result<Files, Failure> {
        let failed = |error: io::Error| self.failure_to("list the files of", &error);
        let mut bytes = Vec::new();
        let read = |output: &mut Output| {
            output.by_ref().take(1).read_to_end(&mut bytes)?;
            on_begin();
            read_at_most(output, Listing::MAX_BYTES, &mut bytes)
        };
        let exit = self
            .run(&selection.listing_script(), Vec::new(), MAX_PAUSE, read)
            .map_err(failed)?;
        let mut denied = Vec::new();
        exit.check_except(|line| selection.explains_error(line, &mut denied))
            .map_err(failed)?;
        Files::parse(&bytes, selection, denied).map_err(|start| {
            anyhow!(
                "{} has sent '{}' in place of a list of files",
                self.name(),
                escape_for_terminal(&start)
            )
            .into()
        })
    }

    /// Writes a tar archive of these paths. If a file could not be read, this fails after the
    /// archive is complete.
    pub(super) fn write_tar(
        &self,
        paths: &BTreeSet<Vec<u8>>,
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let mut names = Vec::new();
        for path in paths {
            names.extend_from_slice(b"./");
            names.extend_from_slice(path);
            names.push(0);
        }
        let read = |output: &mut Output| {
            io::copy(&mut io::BufReader::with_capacity(BUFFER_BYTES, output), out).map(drop)
        };
        self.run(TAR_SCRIPT, names, MAX_PAUSE, read)?.check()
    }
}

fn read_at_most(output: &mut Output, limit: u64, bytes: &mut Vec<u8>) -> io::Result<()> {
    if output.take(limit).read_to_end(bytes)? as u64 == limit {
        return Err(io::Error::other("it sends too much"));
    }
    Ok(())
}

impl ScriptExit {
    fn check(&self) -> io::Result<()> {
        self.check_except(|_| false)
    }

    /// Fails unless the script has done its work. `tar` and `find` also exit with 1 if a file
    /// changes or goes meanwhile, and `tar` exits with 0 although it could not read one.
    fn check_except(&self, mut is_explained: impl FnMut(&str) -> bool) -> io::Result<()> {
        let is_of_tool = |line: &&str| line.starts_with("tar: ") || line.starts_with("find: ");
        let mut tool_errors = Vec::from_iter(self.errors.lines().filter(is_of_tool));
        let is_done = self.code == Some(0) || (self.code == Some(1) && !tool_errors.is_empty());
        tool_errors.retain(|line| {
            !HARMLESS_MESSAGES
                .iter()
                .any(|message| line.contains(message))
                && !is_explained(line)
        });
        if tool_errors.is_empty() && is_done {
            return Ok(());
        }
        if tool_errors.is_empty() {
            let last = self
                .errors
                .lines()
                .rfind(|line| !line.trim().is_empty() && !is_of_tool(line));
            tool_errors.push(last.unwrap_or("the connection was cut"));
        }
        let shown_faults = tool_errors
            .iter()
            .take(MAX_ERRORS_SHOWN)
            .map(|line| escape_for_terminal(&format!("{:.300}", line.trim())));
        Err(io::Error::other(Vec::from_iter(shown_faults).join("; ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_that_change_meanwhile_are_no_fault() {
        assert_eq!(fault(0, "Welcome\n"), None);
        let changes = "tar: ./a: file changed as we read it\nfind: 'b': No such file or directory";
        assert_eq!(fault(1, changes), None);
        assert_eq!(
            fault(255, changes).as_deref(),
            Some("the connection was cut")
        );
        for (code, errors) in [
            (0, "tar: ./a: Warning: Cannot open: Permission denied"),
            (1, "sudo: a password is required"),
        ] {
            assert_eq!(fault(code, errors).as_deref(), Some(errors));
        }
        assert_eq!(
            fault(1, "find: a: I/O\nfind: b: I/O").as_deref(),
            Some("find: a: I/O; find: b: I/O")
        );
    }

    fn fault(code: i32, errors: &str) -> Option<String> {
        let ending = ScriptExit {
            code: Some(code),
            errors: errors.to_owned(),
        };
        ending.check().err().map(|error| error.to_string())
    }
}
