//! Runs a command such as `palisade server stop` for several servers, one after another.

use std::collections::BTreeSet;

use clap::Args;

use super::Wait;
use crate::client::parse_non_empty;
use crate::compute::NameArguments;
use crate::print::escape_for_terminal;
use crate::servers::server::ServerWaitArguments;
use crate::{Failure, Host, block_on, body_or_failure, output};

#[derive(Args)]
pub struct ServerListArguments {
    /// The servers. They are handled one after another, even if one fails
    #[arg(id = "name", value_name = "NAME", required = true, value_parser = parse_non_empty)]
    names: Vec<String>,
    #[command(flatten)]
    host: Host,
    #[command(flatten)]
    wait: Wait,
}

impl ServerListArguments {
    /// Runs `act` for each server. With several names, the JSON is a list of their results, and the
    /// exit code is that of the first failure.
    pub(crate) fn for_each_server(
        &self,
        act: impl Fn(&ServerWaitArguments) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let act_on = |name: &String| {
            let server = NameArguments {
                name: name.clone(),
                host: self.host.clone(),
            };
            act(&ServerWaitArguments {
                server,
                wait: self.wait,
            })
        };
        if let [name] = self.names.as_slice() {
            return act_on(name);
        }
        self.require_all_exist()?;
        let mut seen = BTreeSet::new();
        let mut failed = Vec::new();
        let mut first_exit_code = None;
        for name in self
            .names
            .iter()
            .filter(|name| seen.insert(name.to_lowercase()))
        {
            let failure = act_on(name).err();
            output::set_result_member("name", name);
            output::set_result_member(
                "error",
                &failure.as_ref().map(|failure| format!("{failure:#}")),
            );
            output::print_result_as_item();
            if let Some(failure) = failure {
                eprintln!("palisade: {}: {failure:#}", escape_for_terminal(name));
                first_exit_code = first_exit_code.or(Some(failure.exit_code()));
                failed.push(escape_for_terminal(name));
            }
        }
        let Some(first_exit_code) = first_exit_code else {
            return Ok(());
        };
        eprintln!(
            "palisade: failed for {} of {}: {}",
            failed.len(),
            seen.len(),
            failed.join(" ")
        );
        Err(Failure::Command(first_exit_code))
    }

    /// Fails unless all servers exist, so that a mistyped name ends the command before it has
    /// changed anything.
    fn require_all_exist(&self) -> Result<(), Failure> {
        for name in &self.names {
            let path = format!("{}?usage=false", api_path!(SHOW_SERVER, name));
            let answer = block_on(self.host.client()?.get(&path))?;
            // A role may operate servers without being allowed to read them.
            if answer.status == 403 {
                break;
            }
            body_or_failure(answer)?;
        }
        Ok(())
    }
}
