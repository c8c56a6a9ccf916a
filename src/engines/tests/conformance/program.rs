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
    let has = |word: &str| arguments.iter().any(|given| given == word);
    let value = |flag: &str| {
        arguments
            .iter()
            .skip_while(|given| *given != flag)
            .nth(1)
            .ok_or(flag.to_owned())
    };
    if has("registrar") {
        let socket = UdpSocket::bind("0.0.0.0:5060")?;
        loop {
            let (_, asker) = socket.recv_from(&mut [0; 8])?;
            // Like a real PBX, this one keeps running if it has no route to the sender.
            let _may_lack_a_route = socket.send_to(b"SIP/2.0 200 OK\r\n\r\n", asker);
        }
    }
    let lifetime = if has("--until-idle") {
        Lifetime::UntilIdle
    } else {
        Lifetime::Endless
    };
    let directory = Path::new(value("--directory")?);
    if has("--deadline-of") {
        return Ok(engines::set_port_deadline(
            directory,
            value("--deadline-of")?,
            value("--port")?,
        )?);
    }
    if has("--fence-agent") {
        return Ok(engines::run_fence_agent(directory)?);
    }
    if has("--stop-servers") {
        return Ok(engines::stop_servers(directory)?);
    }
    Ok(engines::serve(
        directory,
        User::find(value("--user")?)?,
        lifetime,
    )?)
}
