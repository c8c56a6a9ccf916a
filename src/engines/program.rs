//! Runs external programs. Each one is killed when its call or the service ends.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use engine_protocol::PrerequisiteSentence;
use log_format::event::{MissingPrerequisite, Problem, ProblemCode};
use rustix::event::PollFlags;
use rustix::fs::{MemfdFlags, OFlags};
use rustix::process::{Pid, PidfdFlags};

use crate::context::CallContext;
use crate::files::{failed, poll_briefly, retry_while_blocked};
use crate::{background, cgroups, supervisor};

/// The maximum number of bytes that are read of a program's output or errors.
const MAX_OUTPUT: u64 = 16 << 20;
/// The capacity of a pipe that carries a stream. A large one saves context switches.
const PIPE_BYTES: usize = 1 << 20;
/// A stream is passed on in chunks of this size, which stay in the processor's cache.
const CHUNK_BYTES: usize = 256 << 10;
/// How long a partly filled buffer of a stream may wait before it is passed on.
const MAX_BUFFER_DELAY: Duration = Duration::from_millis(100);
/// The arguments that make `setpriv` kill the program when its parent dies.
const SETPRIV_ARGUMENTS: [&str; 3] = ["--pdeathsig", "KILL", "--"];
/// The command prefix that resets a program's OOM score adjustment to 0.
const USUAL_OOM_SCORE: [&str; 4] = ["choom", "-n", "0", "--"];

/// The folders in which programs are searched, as a value for `PATH`.
pub(crate) fn search_path() -> OsString {
    let mut path = std::env::var_os("PATH").map_or_else(OsString::new, |mut path| {
        path.push(":");
        path
    });
    path.push("/usr/sbin:/usr/bin:/sbin:/bin");
    path
}

/// The service's variables that name a proxy, in upper and in lower case.
pub(crate) fn proxy_variables() -> impl Iterator<Item = (OsString, OsString)> {
    let names = ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];
    std::env::vars_os().filter(move |(name, _)| {
        names
            .iter()
            .any(|proxy_name| name.eq_ignore_ascii_case(proxy_name))
    })
}

/// Whether a program is installed.
pub(crate) fn is_installed(name: &str) -> bool {
    find(name).is_some()
}

/// The path of an installed program, searched in `PATH` and the system folders.
pub(crate) fn find(name: &str) -> Option<PathBuf> {
    std::env::split_paths(&search_path())
        .map(|folder| folder.join(name))
        .find(|path| path.is_file())
}

/// The first of these programs that is not installed, each given with its Debian package.
pub(crate) fn first_missing_program(programs: &[(&str, &str)]) -> Option<MissingPrerequisite> {
    let (program, package) = programs.iter().find(|(name, _)| !is_installed(name))?;
    Some(MissingPrerequisite {
        what: PrerequisiteSentence::NotInstalled.with(&[&program]),
        remedy: format!("apt-get install {package}"),
    })
}

/// The command prefix that keeps a program from inheriting the service's protection from the OOM
/// killer. With that protection, a guest that runs out of memory would get other processes killed.
pub(crate) fn without_oom_protection() -> &'static [&'static str] {
    static IS_PROTECTED: LazyLock<bool> = LazyLock::new(|| {
        std::fs::read_to_string("/proc/self/oom_score_adj")
            .is_ok_and(|score| score.starts_with('-'))
    });
    if *IS_PROTECTED { &USUAL_OOM_SCORE } else { &[] }
}

/// A command whose program is killed when the thread that starts it ends. It inherits nothing that
/// systemd meant for the service alone.
pub(crate) fn command(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("setpriv");
    for variable in supervisor::VARIABLES {
        command.env_remove(variable);
    }
    command
        .args(SETPRIV_ARGUMENTS)
        .args(without_oom_protection())
        .args(background::command_prefix())
        .arg(name)
        .env("PATH", search_path())
        .env("LC_ALL", "C")
        .stdin(Stdio::null());
    command
}

/// Runs a program to completion, and returns its output.
pub(crate) fn run(command: &mut Command, context: &CallContext) -> Result<String, Problem> {
    run_watched(command, context, || {})
}

/// Like [`run`], but calls `watch` many times a second while the program runs.
pub(crate) fn run_watched(
    command: &mut Command,
    context: &CallContext,
    watch: impl FnMut(),
) -> Result<String, Problem> {
    output(command, context, watch).map(|output| text_of(&output))
}

fn output(
    command: &mut Command,
    context: &CallContext,
    watch: impl FnMut(),
) -> Result<File, Problem> {
    let (output, child_stdout) =
        memory_file().map_err(failed("make room for a program's output"))?;
    RunningProgram::start(command.stdout(child_stdout))?
        .finish(context, watch)
        .map(|()| output)
}

/// Runs a program and copies its standard output to `out`.
pub(crate) fn copy_output(
    command: &mut Command,
    out: &mut dyn Write,
    context: &CallContext,
) -> Result<(), Problem> {
    read_from(command, context, |pipe| {
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let mut length = 0;
            let started = Instant::now();
            while let Some(rest @ [_, ..]) = chunk.get_mut(length..) {
                let count = pipe.read(rest)?;
                length += count;
                if count == 0 || started.elapsed() > MAX_BUFFER_DELAY {
                    break;
                }
            }
            match chunk.get(..length) {
                Some([]) | None => return Ok(()),
                Some(chunk) => out.write_all(chunk)?,
            }
        }
    })
}

/// Runs a program while `read` consumes all of its output.
pub(crate) fn read_from<T>(
    command: &mut Command,
    context: &CallContext,
    read: impl FnOnce(&mut Pipe<'_>) -> io::Result<T>,
) -> Result<T, Problem> {
    let mut running = RunningProgram::start(command.stdout(Stdio::piped()))?;
    let mut pipe = Pipe::new(running.child.stdout.take().map(OwnedFd::from), context)?;
    let value = read(&mut pipe).map_err(failed(format_args!("read from `{}`", running.name)))?;
    running.finish(context, || {})?;
    Ok(value)
}

/// Runs a program while `write` feeds its input. Error messages call the program `name`.
pub(crate) fn write_to(
    name: &str,
    command: &mut Command,
    context: &CallContext,
    write: impl FnOnce(&mut Pipe<'_>) -> io::Result<()>,
) -> Result<(), Problem> {
    let mut running = RunningProgram::start(command.stdin(Stdio::piped()).stdout(Stdio::null()))?;
    running.name = name.to_owned();
    let write_result = write(&mut Pipe::new(
        running.child.stdin.take().map(OwnedFd::from),
        context,
    )?);
    // If the program stopped reading, its own error explains more than the broken pipe.
    if write_result
        .as_ref()
        .err()
        .is_none_or(|error| error.kind() == ErrorKind::BrokenPipe)
    {
        running.finish(context, || {})?;
    }
    write_result.map_err(failed(format_args!("write to `{}`", running.name)))
}

/// The service's end of a pipe. A read or write stops waiting when the call is cancelled.
pub(crate) struct Pipe<'a> {
    end: File,
    context: &'a CallContext,
}

impl<'a> Pipe<'a> {
    fn new(end: Option<OwnedFd>, context: &'a CallContext) -> Result<Self, Problem> {
        let end =
            end.ok_or_else(|| Problem::new(ProblemCode::EngineFailed, "a program has no pipe"))?;
        // An error is ignored: a pipe of the default size also works, only slower.
        let _ = rustix::pipe::fcntl_setpipe_size(&end, PIPE_BYTES);
        rustix::fs::fcntl_setfl(&end, OFlags::NONBLOCK)
            .map_err(io::Error::from)
            .map_err(failed("set up a pipe"))?;
        Ok(Self {
            end: end.into(),
            context,
        })
    }
}

impl Read for Pipe<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        retry_while_blocked(&self.end, PollFlags::IN, self.context, || {
            (&self.end).read(buffer)
        })
    }
}

impl Write for Pipe<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        retry_while_blocked(&self.end, PollFlags::OUT, self.context, || {
            (&self.end).write(bytes)
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A child process, which is killed on drop.
struct RunningProgram {
    child: Child,
    name: String,
    errors: File,
}

impl RunningProgram {
    fn start(command: &mut Command) -> Result<Self, Problem> {
        let arguments = Vec::from_iter(command.get_args());
        // The script that joins a cgroup has one argument before the program.
        let join_script_index = arguments
            .iter()
            .rposition(|word| *word == cgroups::JOIN_SCRIPT);
        let prefix_length = join_script_index.map_or(
            SETPRIV_ARGUMENTS.len() + without_oom_protection().len(),
            |index| index + 2,
        );
        let name_parts: Vec<_> = arguments
            .iter()
            .skip(prefix_length)
            .take(2)
            .map(|word| word.to_string_lossy())
            .collect();
        let name = name_parts.join(" ");
        let started = memory_file()
            .and_then(|(errors, child_stderr)| Ok((command.stderr(child_stderr).spawn()?, errors)));
        let (child, errors) = started.map_err(failed(format_args!("start `{name}`")))?;
        Ok(Self {
            child,
            name,
            errors,
        })
    }

    fn finish(&mut self, context: &CallContext, mut watch: impl FnMut()) -> Result<(), Problem> {
        let wait_error = || failed(format!("wait for `{}`", self.name));
        let pidfd = rustix::process::pidfd_open(Pid::from_child(&self.child), PidfdFlags::empty());
        let pidfd = pidfd.map_err(io::Error::from).map_err(wait_error())?;
        while !poll_briefly(pidfd.as_fd(), PollFlags::IN) {
            context.check_cancelled()?;
            watch();
        }
        let status = self.child.wait().map_err(wait_error())?;
        if status.success() {
            return Ok(());
        }
        let errors = text_of(&self.errors);
        let is_full = ["No space left", "out of space", "quota exceeded"]
            .iter()
            .any(|phrase| errors.contains(phrase));
        let code = if is_full {
            ProblemCode::NoSpace
        } else {
            ProblemCode::EngineFailed
        };
        Err(Problem::new(
            code,
            format!("`{}` failed ({status}): {errors}", self.name),
        ))
    }
}

impl Drop for RunningProgram {
    fn drop(&mut self) {
        // `kill` and `wait` do nothing if the program has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Two descriptors of a new file in memory.
fn memory_file() -> io::Result<(File, File)> {
    let file = File::from(rustix::fs::memfd_create("output", MemfdFlags::CLOEXEC)?);
    Ok((file.try_clone()?, file))
}

fn text_of(file: &File) -> String {
    String::from_utf8_lossy(&bytes_of(file)).into_owned()
}

fn bytes_of(mut file: &File) -> Vec<u8> {
    let mut bytes = Vec::new();
    // Reading a file in memory cannot fail.
    let _ = file
        .rewind()
        .and_then(|()| file.take(MAX_OUTPUT).read_to_end(&mut bytes));
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_inherits_neither_the_score_for_the_oom_killer_nor_the_way_to_systemd() {
        // Lowering an OOM score needs a capability, so the test raises it instead.
        let mut cat = command("choom");
        cat.args(["-n", "1000", "--"])
            .args(USUAL_OOM_SCORE)
            .args(["cat", "/proc/self/oom_score_adj"]);
        assert_eq!(run(&mut cat, &CallContext::default()).unwrap(), "0\n");
        for name in supervisor::VARIABLES {
            assert!(
                cat.get_envs()
                    .any(|variable| variable == (OsStr::new(name), None)),
                "{name}"
            );
        }
    }
}
