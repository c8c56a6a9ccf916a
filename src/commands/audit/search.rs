//! The options with which `audit list` and `audit export` choose records.

use clap::Args;
use clap::builder::PossibleValuesParser;
use cli::client::percent_encoded;
use log_format::ids::LogIndex;
use projections::audit::subjects::WantedSubject;
use projections::audit::{Filter, Outcome, Query, SearchTerm};
use projections::common::short_name;

use crate::commands::log::{self, Until};

#[derive(Args, Clone)]
pub(super) struct Search {
    /// An address or network, or a part of an action or target, such as unblock
    #[arg(id = "sought", value_name = "SEARCH")]
    search_terms: Option<String>,
    /// Only what this user did, also with tokens: an e-mail address or a name
    #[arg(long, value_name = "EMAIL")]
    user: Option<String>,
    /// Only the records of this customer, who may have been removed
    #[arg(long, value_name = "NAME", value_parser = cli::client::parse_non_empty)]
    customer: Option<String>,
    /// Start of the period: yesterday, 2h or 7d ago, a day in UTC (2026-01-02), a time as Palisade
    /// prints it, or a log index
    #[arg(long, value_name = "T", value_parser = log::parse_since)]
    since: Option<Until>,
    /// End of the period, in the same forms. A date includes that whole day, but `today` means the
    /// start of today
    #[arg(long, value_name = "T", value_parser = log::parse_until)]
    pub(super) until: Option<Until>,
    /// Only records with this result
    #[arg(long, value_parser = PossibleValuesParser::new(Outcome::ALL.map(Outcome::name)))]
    result: Option<String>,
    /// Leave out what the cluster did by itself
    #[arg(long)]
    no_automatic: bool,
}

impl Search {
    /// Whether the search leaves out records within its period.
    pub(super) fn is_filtered(&self) -> bool {
        [&self.search_terms, &self.user, &self.customer, &self.result]
            .iter()
            .any(|filter| filter.is_some())
            || self.no_automatic
    }

    /// Whether the search names the start of its period.
    pub(super) fn has_beginning(&self) -> bool {
        self.since.is_some()
    }

    /// The search as query parameters of the API.
    pub(super) fn parameters(&self) -> String {
        let [since, until] =
            [self.since, self.until].map(|position| position.map(|position| position.to_string()));
        let mut text = format!("automatic={}", !self.no_automatic);
        for (name, value) in [
            ("q", &self.search_terms),
            ("user", &self.user),
            ("customer", &self.customer),
            ("result", &self.result),
            ("since", &since),
            ("until", &until),
        ] {
            text.extend(
                value
                    .as_ref()
                    .map(|value| format!("&{name}={}", percent_encoded(value))),
            );
        }
        text
    }

    /// The search as a query of a data directory.
    pub(super) fn query(&self, from: LogIndex) -> Query {
        let filter = Filter {
            audience: log_format::readers::Audience::Administrator,
            user: self.user.as_deref().map(str::to_lowercase),
            search_term: self.search_terms.as_deref().map(SearchTerm::parse),
            of: self
                .customer
                .as_deref()
                .map(short_name)
                .map(WantedSubject::Customer),
            result: Outcome::ALL
                .into_iter()
                .find(|result| self.result.as_deref() == Some(result.name())),
            is_without_automatic: self.no_automatic,
            ..Filter::default()
        };
        let mut query = Query::oldest_first_from(from, filter);
        match self.since {
            Some(Until::Index(index)) => query.from = from.max(index),
            Some(Until::Time(time)) => query.keep_since(time),
            None => {}
        }
        match self.until {
            Some(Until::Index(index)) => query.upto = index,
            Some(Until::Time(time)) => query.filter.until = Some(time),
            None => {}
        }
        query
    }
}
