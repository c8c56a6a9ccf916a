//! Runs commands in a virtual machine, through its guest agent. The agent needs a command's whole
//! input before the start, and returns the output only after the exit.

pub(super) mod files;

use std::io::Write;
use std::time::Duration;

use data_encoding::BASE64;
use engine_protocol::Password;
use engine_protocol::session::{Exec, Frame, MAX_BODY};
use log_format::event::Problem;
use serde_json::{Value, json};

use super::session::Session;
use crate::engine::ServerDir;
use crate::problem::{IoContext, failed, invalid};
use crate::qemu::agent::{Agent, CommandExit, refusal};
use crate::volume::password;

/// The maximum input of a command. The agent keeps the same amount of its output.
const MAX_INPUT_BYTES: usize = 16 << 20;
/// How long to wait for input. If none arrives, the command runs without any.
const INPUT_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The exit code of a shell for a program that it cannot find.
const NOT_FOUND: u8 = 127;

pub(super) fn exec(
    server_dir: &ServerDir,
    exec: &Exec,
    mut session: &Session,
) -> Result<u8, Problem> {
    let agent = Agent::find(server_dir)?;
    session.accept()?;
    let input = if exec.terminal.is_none() && session.has_input(INPUT_TIMEOUT) {
        Some(read_input(session)?)
    } else {
        None
    };
    let mut command_line = Vec::new();
    command_line.extend(
        exec.user
            .iter()
            .flat_map(|user| ["runuser", "-u", user, "--"]),
    );
    if !exec.env.is_empty() {
        command_line.push("env");
        command_line.extend(exec.env.iter().map(String::as_str));
    }
    command_line.extend(exec.command.iter().map(String::as_str));
    let CommandExit {
        code,
        output,
        errors,
        is_truncated,
    } = run(
        &agent,
        &command_line,
        input.as_deref().unwrap_or_default(),
        session,
    )?;
    let action = "send the command's output";
    if exec.terminal.is_some() {
        let lines = [output, errors].concat();
        session
            .write_all(&Vec::from_iter(lines.split(|byte| *byte == b'\n')).join(&b"\r\n"[..]))
            .failed_to(action)?;
    } else {
        session.write_all(&output).failed_to(action)?;
        errors
            .chunks(MAX_BODY)
            .try_for_each(|part| session.send(Frame::Errors(part.to_vec())))
            .failed_to(action)?;
        if input.is_none()
            && session.has_input(Duration::ZERO)
            && matches!(session.receive(), Ok(Frame::Data(_)))
        {
            return Err(invalid(
                "the command ran without its input, which came after a second; give it from a file",
            ));
        }
    }
    if is_truncated {
        return Err(invalid(
            "the guest agent has kept only 16 MiB of the output; write it to a file, and copy that",
        ));
    }
    Ok(code)
}

fn read_input(session: &Session) -> Result<Vec<u8>, Problem> {
    let mut input = Vec::new();
    loop {
        match session.receive().failed_to("read the command's input")? {
            Frame::Data(bytes) if input.len() + bytes.len() <= MAX_INPUT_BYTES => {
                input.extend(bytes)
            }
            Frame::Data(_) => {
                return Err(invalid(
                    "a virtual machine takes 16 MiB of input; copy a file in first",
                ));
            }
            Frame::End
            | Frame::Errors(_)
            | Frame::Resize(_)
            | Frame::Exit(_)
            | Frame::Failed(_) => {
                return Ok(input);
            }
        }
    }
}

/// Runs a program to completion. The program is sent a signal if the session disconnects.
fn run(
    agent: &Agent,
    command_line: &[&str],
    input: &[u8],
    session: &Session,
) -> Result<CommandExit, Problem> {
    let (program, arguments) = command_line
        .split_first()
        .ok_or_else(|| invalid("no program is named"))?;
    let mut command = json!({"path": program, "arg": arguments, "capture-output": true});
    if !input.is_empty()
        && let Some(members) = command.as_object_mut()
    {
        members.insert("input-data".to_owned(), BASE64.encode(input).into());
    }
    let pid = match agent.ask("guest-exec", command)? {
        Ok(started) => started
            .get("pid")
            .and_then(Value::as_u64)
            .unwrap_or_default(),
        Err(reason) if reason.contains("No such file") => {
            let errors = format!("palisade: {program} is not found in the machine\n").into();
            return Ok(CommandExit {
                code: NOT_FOUND,
                errors,
                ..CommandExit::default()
            });
        }
        Err(reason) => return Err(refusal(&reason)),
    };
    loop {
        if session.wait_for_disconnect(POLL_INTERVAL) {
            let kill = json!({"path": "sh", "arg": ["-c", format!("kill {pid}")]});
            return agent
                .execute("guest-exec", kill)
                .and(Err(failed("the session was cut")));
        }
        // The agent refuses this command while a snapshot has frozen the file systems.
        let response = match agent.ask("guest-exec-status", json!({"pid": pid}))? {
            Err(reason) if reason.contains("disabled") => continue,
            response => response.map_err(|reason| refusal(&reason))?,
        };
        if let Some(exit) = CommandExit::read(&response)? {
            return Ok(exit);
        }
    }
}

pub(super) fn set_password(server_dir: &ServerDir, new_password: &Password) -> Result<(), Problem> {
    password::check(new_password)?;
    let arguments = json!({"username": "root", "password": BASE64.encode(new_password.0.as_bytes()), "crypted": false});
    Agent::find(server_dir)?
        .execute("guest-set-user-password", arguments)
        .map(drop)
}
