//! Stands in for `palisade` in the tests, with the commands that the service itself starts.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stderr,
    reason = "this is a command line"
)]

use std::error::Error;
use std::net::UdpSocket;
use std::path::Path;
use std::process::ExitCode;

use engines::{Lifetime, User};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    run(&arguments).map_or_else(
        |error| {
            eprintln!("{error}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}

fn run(arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let has_argument = |word: &str| arguments.iter().any(|argument| argument == word);
    let value = |flag: &str| {
        arguments
            .iter()
            .skip_while(|argument| *argument != flag)
            .nth(1)
            .ok_or(flag.to_owned())
    };
    if has_argument("registrar") {
        let socket = UdpSocket::bind("0.0.0.0:5060")?;
        loop {
            let (_, asker) = socket.recv_from(&mut [0; 8])?;
            // Like a real PBX, this one keeps running if it has no route to the sender.
            let _ = socket.send_to(b"SIP/2.0 200 OK\r\n\r\n", asker);
        }
    }
    let lifetime = if has_argument("--until-idle") {
        Lifetime::UntilIdle
    } else {
        Lifetime::Endless
    };
    let directory = Path::new(value("--directory")?);
    if has_argument("--deadline-of") {
        return Ok(engines::set_port_deadline(
            directory,
            value("--deadline-of")?,
            value("--port")?,
        )?);
    }
    if has_argument("--fence-agent") {
        return Ok(engines::run_fence_agent(directory)?);
    }
    if has_argument("--stop-servers") {
        return Ok(engines::stop_servers(directory)?);
    }
    Ok(engines::serve(
        directory,
        User::find(value("--user")?)?,
        lifetime,
    )?)
}
