//! `palisade attacks`: the attack log, the newest first.

use std::time::Duration;

use api_types::protection::Attack;
use clap::Args;

use crate::client::percent_encoded;
use crate::customers::protection::CustomerScope;
use crate::print::{counted, escape_for_terminal, format_time_or_never, or_dash};
use crate::requests::Received;
use crate::table::{Table, for_each_item};
use crate::when::{Period, format_with_nanoseconds};
use crate::{Failure, Format, Host, output};

/// The default number of attacks in a list as text: about one screen.
const DEFAULT_LIMIT: u64 = 50;
/// The maximum width of a user agent in a row. Attackers choose its length.
const AGENT_COLUMNS: usize = 40;
/// The search fields whose values may contain spaces.
const TEXT_FIELDS: [&str; 5] = ["agent", "ua", "account", "endpoint", "customer"];

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    search: Search,
    /// Stop after N attacks [default: 50 for text, all for jsonl]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// Which attacks a command is about.
#[derive(Args)]
pub(crate) struct Search {
    /// An address, a network, a word, or a field with a value, such as country:PL. Fields: from,
    /// to, agent, account, type, rule, country, host, endpoint, customer. A minus in front excludes
    #[arg(allow_hyphen_values = true, value_parser = parse_search_term)]
    query: Option<String>,
    /// Further search terms; all must match. Put -- before one with a minus
    #[arg(value_parser = parse_search_term)]
    more: Vec<String>,
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    within: CustomerScope,
}

impl Search {
    /// The search as query parameters of the API, each followed by `&`.
    pub(crate) fn parameters(&self) -> Result<String, Failure> {
        self.period.check()?;
        let mut parameters = format!(
            "{}q={}&",
            self.within.query_prefix(),
            percent_encoded(&self.terms())
        );
        parameters.extend(
            self.period
                .since
                .map(|since| format!("since={}&", format_with_nanoseconds(since))),
        );
        // The API's `until` is exclusive, so add a nanosecond.
        let exclusive_until = self
            .period
            .until
            .map(|until| until.after(Duration::from_nanos(1)));
        parameters.extend(
            exclusive_until.map(|until| format!("until={}&", format_with_nanoseconds(until))),
        );
        Ok(parameters)
    }

    /// Describes the search, in words that can follow "12 attacks".
    pub(crate) fn describe(&self) -> String {
        let period = self
            .period
            .describe()
            .unwrap_or_else(|| "in the attack log".to_owned());
        match self.terms().trim() {
            "" => period,
            terms => format!("with {} {period}", escape_for_terminal(terms)),
        }
    }

    fn terms(&self) -> String {
        self.query
            .iter()
            .chain(&self.more)
            .cloned()
            .collect::<Vec<_>>()
            .join(" ")
    }
}

const TABLE: Table<Attack, 8> = Table {
    headings: [
        "TIME",
        "SOURCE",
        "COUNTRY",
        "TYPE",
        "RULE",
        "TARGET",
        "CUSTOMER",
        "USER AGENT",
    ],
    row,
    empty: "",
};

pub fn run(
    Arguments {
        search,
        limit,
        format,
        host,
    }: &Arguments,
) -> Result<(), Failure> {
    let path = format!("{}?{}", api_path!(LIST_ATTACKS), search.parameters()?);
    if *format == Format::Json {
        return for_each_item::<Received<Attack>>(host, &path, *limit, output::print_item)
            .map(drop);
    }
    let mut attacks = Vec::new();
    let total = for_each_item(
        host,
        &path,
        limit.or(Some(DEFAULT_LIMIT)),
        |attack: &Received<Attack>| attacks.push(attack.clone()),
    )?;
    if attacks.is_empty() {
        println!("no attack {}", search.describe());
        return Ok(());
    }
    TABLE.print(&attacks, Format::Text);
    let summary = format!(
        "{} {}",
        counted(total, "attack", "attacks"),
        search.describe()
    );
    match attacks.len() {
        shown_count if (shown_count as u64) < total => {
            eprintln!("the newest {shown_count} of {summary}; --limit shows more")
        }
        _ => eprintln!("{summary}"),
    }
    Ok(())
}

fn row(attack: &Attack) -> [String; 8] {
    let Attack { source, victim, .. } = attack;
    let target = match &attack.victim_name {
        Some(name) => format!("{victim} ({name})"),
        None => victim.clone(),
    };
    let mut agent = attack.user_agent.clone();
    if let Some((cut, _)) = agent.char_indices().nth(AGENT_COLUMNS) {
        agent.replace_range(cut.., "…");
    }
    let source = match (&attack.source_name, &attack.source_customer) {
        (Some(name), Some(customer)) => format!("{source} ({name} of {customer})"),
        (Some(name), None) => format!("{source} ({name})"),
        (None, _) => source.clone(),
    };
    let country = or_dash(attack.country.as_ref());
    let customer = or_dash(attack.victim_customer.as_ref());
    let kind = attack.attack.clone();
    let rule = attack.rule.clone();
    [
        format_time_or_never(Some(&attack.at)),
        source,
        country,
        kind,
        rule,
        target,
        customer,
        agent,
    ]
}

/// Parses one search term. The shell strips the quotes from `customer:"City Bank"`, so they are put
/// back.
fn parse_search_term(argument: &str) -> Result<String, &'static str> {
    if argument.starts_with("--") {
        return Err("there is no such option");
    }
    let is_one_value =
        |value: &str| value.contains(' ') && !value.contains([':', '"']) && !value.contains(" -");
    Ok(match argument.split_once(':') {
        Some((field, value))
            if TEXT_FIELDS.contains(&field.trim_start_matches('-')) && is_one_value(value) =>
        {
            format!("{field}:\"{value}\"")
        }
        Some(_) | None => argument.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use api_types::Time;

    use super::*;

    #[test]
    fn a_value_with_blanks_stays_one_value() {
        assert_eq!(
            parse_search_term("-customer:City Bank").unwrap(),
            "-customer:\"City Bank\""
        );
        for whole in [
            "agent:x type:INVITE",
            "agent:x -192.0.2.7",
            "country:PL scanner",
            "agent:\"a b\" c",
        ] {
            assert_eq!(parse_search_term(whole).unwrap(), whole);
        }
        parse_search_term("--sinse").unwrap_err();
    }

    #[test]
    fn a_row_names_the_target_and_cuts_a_long_user_agent() {
        let attack = Attack {
            at: Time("2026-01-02T03:04:05.678901Z".into()),
            source: "192.0.2.7".into(),
            attack: "REGISTER".into(),
            rule: "sweep".into(),
            victim: "10.0.0.1".into(),
            victim_name: Some("Office".into()),
            victim_customer: Some("Bank".into()),
            user_agent: "é".repeat(200),
            ..Attack::default()
        };
        let expected = "2026-01-02 03:04:05 UTC|192.0.2.7|-|REGISTER|sweep|10.0.0.1 (Office)|Bank|";
        assert_eq!(
            row(&attack).join("|"),
            format!("{expected}{}…", "é".repeat(AGENT_COLUMNS))
        );
    }
}
