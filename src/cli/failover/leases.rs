//! The failover settings of a replication job: their options, and what they mean.

use api_types::compute::format_seconds;
use api_types::compute::{FailoverMode, PostSchedule, Schedule};
use clap::Args;

use crate::compute::{Amount, parse_word};
use crate::print::escape_for_terminal;
use crate::protection::address::seconds;

/// The range of values that a host accepts for the maximum age of a recovery point.
const MAX_AGE_SECONDS: std::ops::RangeInclusive<u64> = 60..=31 * 86_400;

#[derive(Args)]
#[group(skip)]
pub struct Failover {
    /// With automatic, the job's servers fail over even if the defaults say manual. The values
    /// manual (the default) and forced change nothing; to switch failover off, use `server set` or
    /// `readiness defaults`. A failover loses all writes since the last recovery point
    #[arg(long, value_name = "MODE", value_parser = ["automatic", "manual", "forced"])]
    failover: Option<String>,
    /// The largest RPO for an automatic failover, such as 1h; an older recovery point needs a
    /// manual takeover. `default` is two intervals plus an hour
    #[arg(long, value_name = "TIME", value_parser = parse_max_age, allow_hyphen_values = true)]
    max_age: Option<Amount<u32>>,
}

impl Failover {
    pub(crate) fn add_to(&self, form: PostSchedule) -> PostSchedule {
        PostSchedule {
            failover: parse_word(&self.failover),
            max_age_seconds: self.max_age.map(|Amount(age)| age),
            ..form
        }
    }
}

fn parse_max_age(text: &str) -> Result<Amount<u32>, String> {
    match (text != "default").then(|| seconds(text)).transpose()? {
        Some(age) if !MAX_AGE_SECONDS.contains(&age) => {
            Err("use an age from 1m to 31d, such as 1h".to_owned())
        }
        age => Ok(Amount(age.and_then(|age| age.try_into().ok()))),
    }
}

/// Describes a job's failover mode, and how much data a failover can lose; `None` for a backup job.
pub(crate) fn describe(job: &Schedule) -> Option<String> {
    let interval = format_seconds(u64::from(job.every_minutes) * 60);
    let loss = format!(
        "it loses what was written since the last recovery point, usually up to {interval}"
    );
    let limit = format_seconds(job.effective_max_age_seconds?);
    Some(match job.failover.as_ref()? {
        FailoverMode::Automatic => {
            format!("automatic; {loss}, and waits for a person if that is older than {limit}")
        }
        FailoverMode::Manual | FailoverMode::Forced => {
            format!("as the defaults or each server's own setting say; {loss}")
        }
        FailoverMode::Other(unknown_mode) => escape_for_terminal(unknown_mode),
    })
}
