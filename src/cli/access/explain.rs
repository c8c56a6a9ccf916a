//! `palisade access explain`: why a user may do something, or may not.

use api_types::access::AccessExplained;
use clap::Subcommand;
use clap::builder::PossibleValuesParser;
use log_format::event::Privilege;

use super::token;
use crate::client::percent_encoded;
use crate::print::escape_for_terminal;
use crate::requests::Received;
use crate::{Failure, Format, Host, output, requests};

#[derive(Subcommand)]
pub enum Command {
    /// Explain why a user may do something, or may not
    Explain {
        /// E-mail address of the user
        #[arg(long, value_name = "EMAIL")]
        user: String,
        /// Privilege to check
        #[arg(long, value_name = "PRIVILEGE", value_parser = privileges())]
        action: String,
        /// Customer for which the user acts. Hosts, blocks, lists and settings are in system
        #[arg(long, value_name = "CUSTOMER", default_value = "system")]
        target: String,
        /// Check one of the user's API tokens, too
        #[arg(long, value_name = "ID")]
        token_id: Option<String>,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
}

pub fn run(command: &Command) -> Result<(), Failure> {
    let Command::Explain {
        user,
        action,
        target,
        token_id,
        format,
        host,
    } = command;
    let mut path = format!(
        "{}?user={}&action={action}&target={}",
        api_path!(EXPLAIN_ACCESS),
        percent_encoded(user),
        percent_encoded(target)
    );
    if let Some(id) = token_id {
        path.push_str(&format!("&token={}", token::parse_token_id(id)?));
    }
    let explained: Received<AccessExplained> = requests::get(host, &path)?;
    if *format == Format::Json {
        output::print_document(&explained);
        return Ok(());
    }
    let verdict = if explained.allowed {
        "allowed"
    } else {
        "denied"
    };
    println!("{verdict}: {action} in {target} for {user}");
    for step in &explained.steps {
        let passed = if step.passed { "yes" } else { "no" };
        println!(
            "  {:<9}  {passed:<3}  {}",
            step.step,
            escape_for_terminal(&step.sentence)
        );
    }
    Ok(())
}

/// Accepts the names of privileges.
pub(crate) fn privileges() -> PossibleValuesParser {
    PossibleValuesParser::new(Privilege::ALL.map(Privilege::name))
}
