//! `palisade server test-call`: calls a server's echo, or chooses the account for that.

use api_types::compute::{PutServerTestCall, Server, ServerTestCalls, TestCall, TestCallMode};
use clap::Args;

use crate::compute::{NameArguments, format_time, print_name_value_rows, submit};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get, send_empty};
use crate::{Failure, Host, output, secret};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    server: NameArguments,
    /// Use this account from now on, such as 199 or 199@pbx.example.com. Give it no right to call
    /// out
    #[arg(long, value_name = "ACCOUNT", requires_all = ["echo", "password_stdin"])]
    account: Option<String>,
    /// The number at which that account hears its echo, such as 600 or *43
    #[arg(long, value_name = "NUMBER", requires = "account")]
    echo: Option<String>,
    /// Read that account's password from standard input
    #[arg(long, requires = "account")]
    password_stdin: bool,
    /// Go back to the test account that the templates asterisk and kamailio provide
    #[arg(long, conflicts_with = "account")]
    template: bool,
    /// Make no test calls to this server, and forget its account
    #[arg(long, conflicts_with_all = ["account", "template"])]
    off: bool,
}

impl Arguments {
    fn form(&self) -> Result<Option<PutServerTestCall>, Failure> {
        let mode = if self.off {
            TestCallMode::Off
        } else if self.template {
            TestCallMode::Template
        } else if self.account.is_some() {
            TestCallMode::Account
        } else {
            return Ok(None);
        };
        let password = self
            .password_stdin
            .then(secret::read_password)
            .transpose()?;
        Ok(Some(PutServerTestCall {
            mode,
            account: self.account.clone(),
            password,
            echo_number: self.echo.clone(),
        }))
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let NameArguments { name, host } = &arguments.server;
    if let Some(form) = arguments.form()? {
        submit(host, &api_change!(SET_SERVER_TEST_CALL, name), &form)?;
        output::set_result_member("mode", &form.mode);
        if arguments.off {
            println!("{name} gets no test calls, so none can roll an update back");
            return Ok(());
        }
        println!("{name} has the account for its test calls");
    }
    let call: Received<TestCall> = send_empty(host, &api_change!(MAKE_SERVER_TEST_CALL, name))?;
    output::merge_into_result(&call);
    print_name_value_rows(&stat_rows(&call));
    if !call.works {
        return Err(anyhow::anyhow!(
            "the test call of {name} has failed: {}",
            escape_for_terminal(&call.detail)
        )
        .into());
    }
    println!("the test call of {name} has worked");
    Ok(())
}

fn stat_rows(call: &TestCall) -> Vec<(&'static str, String)> {
    let TestCall {
        packets_sent: sent,
        packets_received: received,
        packets_echoed: echoed,
        ..
    } = call;
    let Some(setup) = call.setup_ms else {
        return Vec::new();
    };
    let to_server = match echoed {
        0 => format!("unknown: {sent} packets sent, and none came back"),
        _ => format!("{sent} packets sent, and {echoed} came back"),
    };
    let jitter = call
        .jitter_ms
        .map(|millis| format!(", jitter {millis:.1} ms"))
        .unwrap_or_default();
    vec![
        ("set-up time", format!("{setup} ms")),
        ("audio to the server", to_server),
        (
            "audio from the server",
            format!("{received} packets{jitter}"),
        ),
        (
            "MOS",
            call.mos
                .map_or_else(|| "unknown".to_owned(), |mos| format!("{mos:.1}")),
        ),
    ]
}

/// The rows of `server show` about test calls; none if the host is too old to have them.
pub(crate) fn rows(host: &Host, server: &Server) -> Vec<(&'static str, String)> {
    let Ok(calls) = get::<ServerTestCalls>(host, &api_path!(SHOW_SERVER_TEST_CALLS, server.id))
    else {
        return Vec::new();
    };
    let describe = |call: TestCall| {
        let verdict = if call.works { "worked" } else { "failed" };
        format!(
            "{verdict} at {}: {}",
            format_time(&call.at),
            escape_for_terminal(&call.detail)
        )
    };
    let without_call = if calls.mode == TestCallMode::Off {
        "off"
    } else {
        ""
    };
    let account = calls.account.zip(calls.echo_number);
    vec![
        (
            "test account",
            account
                .map(|(name, echo)| escape_for_terminal(&format!("{name}, echo at {echo}")))
                .unwrap_or_default(),
        ),
        (
            "test call",
            calls.last.map_or_else(|| without_call.to_owned(), describe),
        ),
        (
            "call in restore test",
            calls.last_of_copy.map(describe).unwrap_or_default(),
        ),
    ]
}
