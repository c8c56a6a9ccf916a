//! The session `Exec`: runs a command in a container, and relays its input and output.
//!
//! One thread passes the client's frames to the command. The session's own thread relays the
//! command's output, and watches for the command's exit and for a disconnect.

mod input;
mod relay;

use std::fs::File;
use std::io;
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use engine_protocol::session::{Exec, Frame, TerminalSize};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;
use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};
use rustix::termios::{Action, OptionalActions, tcflow, tcgetattr, tcsetattr};

use super::Service;
use super::session::Session;
use super::test_boot::is_test_boot;
use crate::engine::ServerDir;
use crate::lxc::attach::{self, Attached, CommandExit, RunningContainer, Streams};
use crate::lxc::hang_up::HANG_UP_GRACE;
use crate::lxc::invocation::Invocation;
use crate::problem::{IoContext, invalid};
use crate::volume::launch::Launch;

impl Service {
    pub(super) fn is_machine(&self, server: ServerId) -> Result<bool, Problem> {
        Ok(self
            .find_volume(server)?
            .is_some_and(|(store, _)| store.kind().engine() == EngineKind::Qemu))
    }

    /// The folder of a virtual machine that a user may enter.
    pub(super) fn machine_dir(&self, server: ServerId) -> Result<ServerDir, Problem> {
        match self.server_dirs.of(server) {
            _ if !self.is_machine(server)? => {
                Err(invalid("the server is no virtual machine of this host"))
            }
            server_dir if is_test_boot(&server_dir) => Err(invalid(
                "the server runs only for a restore test, which cannot be entered",
            )),
            server_dir => Ok(server_dir),
        }
    }

    pub(super) fn exec(
        &self,
        server: ServerId,
        exec: &Exec,
        session: &Session,
    ) -> Result<u8, Problem> {
        let server_dir = self.server_dirs.of(server);
        let Some(container) = RunningContainer::find(&server_dir)? else {
            if self.is_machine(server)? {
                return match exec.command.is_empty() {
                    true => super::serial::serve(&self.machine_dir(server)?, session).map(|()| 0),
                    false => super::agent::exec(&self.machine_dir(server)?, exec, session),
                };
            }
            self.container_volume(server)?;
            return Err(invalid("the server does not run; start it first"));
        };
        if is_test_boot(&server_dir) {
            return Err(invalid(
                "the server runs only for a restore test, which takes no commands",
            ));
        }
        let invocation = Invocation::new(
            exec,
            &Launch::read(&server_dir.folder)?,
            &container.files()?,
        )?;
        session.accept()?;
        if let Some(warning) = &invocation.warning {
            send_message(session, exec, warning);
        }
        let exit = match exec.terminal {
            Some(size) => run_with_terminal(container, &invocation, size, session)?,
            None => run_with_pipes(container, &invocation, session)?,
        };
        if let Some(error_message) = &exit.error_message {
            send_message(session, exec, error_message);
        }
        Ok(exit.code)
    }
}

/// Sends the user a message from the service, on the stream that carries the command's errors.
fn send_message(session: &Session, exec: &Exec, text: &str) {
    // Fails if the client has gone.
    let _ = session.send(match exec.terminal {
        Some(_) => Frame::Data(format!("palisade: {text}\r\n").into()),
        None => Frame::Errors(format!("palisade: {text}\n").into()),
    });
}

fn run_with_pipes(
    container: RunningContainer,
    invocation: &Invocation,
    session: &Session,
) -> Result<CommandExit, Problem> {
    let pipe = || attach::pipe_for_user(invocation).failed_to("make a pipe");
    let (command_input, input) = pipe()?;
    let (output, command_output) = pipe()?;
    let (errors, command_errors) = pipe()?;
    let command = container.attach(
        invocation,
        Streams::Pipes([command_input, command_output, command_errors]),
    )?;
    let outputs = [output.into(), errors.into()];
    let is_over = AtomicBool::new(false);
    let pass_input = || input::forward_to_pipe(session, input.into(), &is_over);
    thread::scope(|scope| {
        thread::Builder::new()
            .spawn_scoped(scope, pass_input)
            .failed_to("start a thread")?;
        let relayed = relay::from_pipes(&command, &outputs, session);
        finish_command(command, relayed, session, &is_over)
    })
}

fn run_with_terminal(
    container: RunningContainer,
    invocation: &Invocation,
    size: TerminalSize,
    session: &Session,
) -> Result<CommandExit, Problem> {
    let (master, slave) = open_terminal(size).failed_to("open a terminal")?;
    let command = container.attach(invocation, Streams::Terminal(slave.as_fd()))?;
    // `lxc-attach` discards the input that arrives before it has started the command.
    let command_end = relay::wait_for_start(&command, session);
    let is_over = AtomicBool::new(false);
    release_output(slave).failed_to("set up the terminal")?;
    let pass_input = || input::forward_to_terminal(session, &master, &is_over);
    thread::scope(|scope| {
        thread::Builder::new()
            .spawn_scoped(scope, pass_input)
            .failed_to("start a thread")?;
        let relayed = relay::from_terminal(&command, command_end, &master, session);
        finish_command(command, relayed, session, &is_over)
    })
}

/// Opens the master and the slave of a pseudo-terminal. The master never blocks, and the slave's
/// output is suspended until [`release_output`].
fn open_terminal(size: TerminalSize) -> io::Result<(File, OwnedFd)> {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let master = File::from(openpt(flags)?);
    unlockpt(&master)?;
    let slave = ioctl_tiocgptpeer(&master, flags)?;
    input::resize(&master, size)?;
    rustix::io::ioctl_fionbio(&master, true)?;
    tcflow(&slave, Action::OOff)?;
    Ok((master, slave))
}

/// Turns off the terminal's output processing, and resumes its output. Otherwise each line feed
/// would get a second carriage return, since the command's own terminal adds one already.
fn release_output(slave: OwnedFd) -> io::Result<()> {
    let mut settings = tcgetattr(&slave)?;
    settings.make_raw();
    tcsetattr(&slave, OptionalActions::Now, &settings)?;
    Ok(tcflow(&slave, Action::OOn)?)
}

/// Stops the input thread, and terminates the command if its output could not be relayed.
fn finish_command(
    mut command: Attached,
    relay_result: io::Result<()>,
    session: &Session,
    is_over: &AtomicBool,
) -> Result<CommandExit, Problem> {
    is_over.store(true, Ordering::SeqCst);
    session.shut_down(Shutdown::Read);
    relay_result
        .inspect_err(|_| command.hang_up(HANG_UP_GRACE))
        .failed_to("relay the command's output")?;
    command.wait_for_exit()
}
