//! `palisade server exec` and `server shell`: a command in a container, with this program's input,
//! output and exit code.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads its input in a thread"
)]

use std::future::pending;
use std::io::{self, ErrorKind, IsTerminal, Read, Write};

use anyhow::{Context, anyhow};
use api_types::access::ProblemCode;
use clap::Args;
use engine_protocol::session::{Exec, Frame, TerminalSize};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use rustix::termios::{self, OptionalActions, Termios};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio_tungstenite::tungstenite::Message;

use crate::client::Socket;
use crate::compute::NameArguments;
use crate::print::escape_for_terminal;
use crate::{Failure, Host, block_on, body_or_failure};

/// The maximum number of input bytes in one frame.
const INPUT_PART_BYTES: usize = 64 << 10;
/// The exit code of a program whose reader has closed the pipe: 128 + SIGPIPE.
const BROKEN_PIPE: u8 = 141;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    server: NameArguments,
    /// The guest's user, by name or number [default: root]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Set a variable. It can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
}

/// Runs a command, or without one the user's shell. It gets a terminal if this program has one.
pub(crate) fn run(
    Arguments { server, user, env }: &Arguments,
    command: &[String],
) -> Result<(), Failure> {
    run_session(
        server,
        Exec {
            command: command.to_vec(),
            user: user.clone(),
            env: env.clone(),
            terminal: None,
        },
    )
}

/// Runs `exec` in the server, connected to this program's input and output. An empty command opens
/// the console.
pub(super) fn run_session(server: &NameArguments, exec: Exec) -> Result<(), Failure> {
    let terminal = (io::stdin().is_terminal() && io::stdout().is_terminal()).then(terminal_size);
    let exec = Exec { terminal, ..exec };
    block_on(async {
        let socket = start_session(&server.host, &server.name, &exec).await?;
        let _raw_mode = terminal
            .map(|_| RawMode::enter())
            .transpose()
            .context("set up the terminal")?;
        let (to_host, from_host) = socket.split();
        tokio::select! {
            result = print_output(from_host) => result,
            () = send_input(to_host, terminal.is_some()) => Ok(()),
        }
    })
}

/// Runs a script of the shell as the server's root, without input.
pub(super) fn run_script(host: &Host, name: &str, script: &str) -> Result<(), Failure> {
    let command = ["/bin/sh", "-c", script].map(str::to_owned).to_vec();
    block_on(async {
        let socket = start_session(
            host,
            name,
            &Exec {
                command,
                user: None,
                env: Vec::new(),
                terminal: None,
            },
        )
        .await?;
        let (_to_host, from_host) = socket.split();
        print_output(from_host).await
    })
}

async fn start_session(host: &Host, name: &str, exec: &Exec) -> Result<Socket, Failure> {
    let path = api_path!(EXEC_IN_SERVER, name);
    let mut socket = match host.client()?.open_websocket(&path).await? {
        Ok(socket) => socket,
        Err(refusal) => {
            return body_or_failure(refusal)
                .and(Err(anyhow!("the host has opened no session").into()));
        }
    };
    let json = serde_json::to_string(exec).context("write the command")?;
    socket
        .send(Message::text(json))
        .await
        .context("send the command")?;
    Ok(socket)
}

fn terminal_size() -> TerminalSize {
    let reported_size = termios::tcgetwinsize(io::stdout())
        .ok()
        .filter(|size| size.ws_col != 0 && size.ws_row != 0);
    reported_size.map_or(
        TerminalSize {
            columns: 80,
            rows: 24,
        },
        |size| TerminalSize {
            columns: size.ws_col,
            rows: size.ws_row,
        },
    )
}

/// Keeps the terminal from acting on keys such as Ctrl-C, which belong to the guest, until it is
/// dropped.
struct RawMode(Termios);

impl RawMode {
    fn enter() -> io::Result<Self> {
        let before = termios::tcgetattr(io::stdin())?;
        let mut raw = before.clone();
        raw.make_raw();
        termios::tcsetattr(io::stdin(), OptionalActions::Now, &raw)?;
        Ok(Self(before))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // Fails only if the terminal is gone.
        let _ = termios::tcsetattr(io::stdin(), OptionalActions::Drain, &self.0);
    }
}

/// Sends standard input and each new size of the terminal. It never returns: the command's output
/// decides when the session ends.
async fn send_input(mut to_host: SplitSink<Socket, Message>, has_terminal: bool) {
    let (frames, mut queue) = mpsc::channel(1);
    if has_terminal && let Ok(mut resized) = signal(SignalKind::window_change()) {
        let frames = frames.clone();
        tokio::spawn(async move {
            while resized.recv().await.is_some()
                && frames.send(Frame::Resize(terminal_size())).await.is_ok()
            {}
        });
    }
    std::thread::spawn(move || read_input(&frames));
    while let Some(frame) = queue.recv().await
        && to_host
            .send(Message::binary(frame.into_message()))
            .await
            .is_ok()
    {}
    pending().await
}

fn read_input(frames: &mpsc::Sender<Frame>) {
    loop {
        let mut part = vec![0; INPUT_PART_BYTES];
        match io::stdin().read(&mut part) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Ok(0) | Err(_) => return drop(frames.blocking_send(Frame::End)),
            Ok(count) => part.truncate(count),
        }
        if frames.blocking_send(Frame::Data(part)).is_err() {
            return;
        }
    }
}

/// Prints the command's output up to its exit code.
async fn print_output(mut from_host: SplitStream<Socket>) -> Result<(), Failure> {
    while let Some(Ok(message)) = from_host.next().await {
        let Message::Binary(bytes) = message else {
            continue;
        };
        if let Some((&Frame::FAILED, text)) = bytes.split_first() {
            return Err(parse_failure(&String::from_utf8_lossy(text)));
        }
        let written = match Frame::from_message(&bytes) {
            Some(Frame::Data(part)) => io::stdout()
                .write_all(&part)
                .and_then(|()| io::stdout().flush()),
            Some(Frame::Errors(part)) => io::stderr().write_all(&part),
            Some(Frame::Exit(0)) => return Ok(()),
            Some(Frame::Exit(code)) => return Err(Failure::Command(code)),
            _ => Ok(()),
        };
        match written {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                return Err(Failure::Command(BROKEN_PIPE));
            }
            written => written.context("print the command's output")?,
        }
    }
    Err(anyhow!("the connection to the host was lost before the command had ended").into())
}

/// Parses the host's last message, which has an API error code and a sentence.
fn parse_failure(text: &str) -> Failure {
    use ProblemCode::{
        Busy, GuestUnreachable, Internal, InvalidField, InvalidJson, InvalidParameter, NoLeader,
        OutcomeUnknown,
    };
    let (code, detail) = text.split_once(' ').unwrap_or_default();
    let code = ProblemCode::from(code);
    if matches!(code, InvalidField | InvalidJson | InvalidParameter) {
        Failure::Usage(escape_for_terminal(detail))
    } else if code == NoLeader {
        Failure::NoLeader
    } else if matches!(code, GuestUnreachable | Busy | OutcomeUnknown | Internal) {
        anyhow!(escape_for_terminal(detail)).into()
    } else {
        Failure::Refused(escape_for_terminal(detail))
    }
}
