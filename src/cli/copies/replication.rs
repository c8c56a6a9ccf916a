//! `palisade replication`: second copies of servers on other hosts, or at a site.

use api_types::compute::format_seconds;
use api_types::compute::{LinkMeasured, PostLinkMeasure, PostSchedule, ScheduleKind};
use clap::{Args, Subcommand};

use super::schedule::{self, Options, parse_interval_minutes};
use crate::compute::{NameArguments, format_optional_bytes, submit};
use crate::failover::leases::Failover;
use crate::print::escape_for_terminal;
use crate::requests::send;
use crate::{Failure, Host, output};

#[derive(Subcommand)]
pub enum Command {
    /// Measure the link to a host or a site, and add a job that replicates servers there
    Add {
        #[command(flatten)]
        job: NameArguments,
        #[command(flatten)]
        to: Target,
        /// The interval between runs: 1h, 2h, 4h, 6h, 8h, 12h or 24h; or 1m, 5m, 15m or 30m
        #[arg(long, value_name = "TIME", value_parser = parse_interval_minutes)]
        every: u16,
        /// Recovery points to keep of each server, up to 64 [default: 2]
        #[arg(long, value_name = "N")]
        keep: Option<u16>,
        #[command(flatten)]
        failover: Failover,
        #[command(flatten)]
        options: Options,
        /// Do not measure the transfer rate to the target
        #[arg(long)]
        no_measure: bool,
    },
    /// Measure the transfer rate to a host or a site, and estimate how long a full replication
    /// takes
    Measure {
        #[command(flatten)]
        to: Target,
        #[command(flatten)]
        host: Host,
    },
    #[command(flatten)]
    Job(schedule::Command),
}

/// Where the copies go.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub struct Target {
    /// The host that keeps the replicas, or `auto`: the cluster chooses one for each server
    #[arg(long, value_name = "HOST")]
    to: Option<String>,
    /// The site of `palisade site list` that keeps the replicas
    #[arg(long, value_name = "SITE")]
    to_site: Option<String>,
}

impl Target {
    /// Measures the link for the servers that `job` selects.
    fn measure(&self, host: &Host, job: &PostSchedule) -> Result<LinkMeasured, Failure> {
        let form = PostLinkMeasure {
            to: self.to.clone(),
            to_site: self.to_site.clone(),
            servers: job.servers.clone(),
            customer: job.customer.clone(),
        };
        send(host, &api_change!(MEASURE_LINK), &form)
    }
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add {
            job,
            to,
            every,
            keep,
            failover,
            options,
            no_measure,
        } => {
            let form = PostSchedule {
                name: Some(job.name.clone()),
                to: to.to.clone(),
                to_site: to.to_site.clone(),
                keep: *keep,
                ..failover.add_to(options.to_request(Some(*every)))
            };
            // A failed measurement does not stop the job from being added: its servers may not
            // exist yet, or the link may be up again by the first run.
            let measured = (!no_measure && to.to.as_deref() != Some("auto"))
                .then(|| output::without_recording_result(|| to.measure(&job.host, &form)));
            submit(&job.host, &api_change!(ADD_SCHEDULE), &form)?;
            match measured {
                Some(Ok(link)) => {
                    output::set_result_member("link", &link);
                    print_link_rate(&link, Some(u64::from(*every) * 60));
                }
                Some(Err(failure)) => println!("the link is not measured ({failure})"),
                None => {}
            }
            schedule::print_next_run(job, "added")
        }
        Command::Measure { to, host } => {
            print_link_rate(&to.measure(host, &PostSchedule::default())?, None);
            Ok(())
        }
        Command::Job(command) => schedule::run(command, &ScheduleKind::Replication),
    }
}

fn print_link_rate(link: &LinkMeasured, interval_seconds: Option<u64>) {
    let from = escape_for_terminal(&link.from.name);
    let to = escape_for_terminal(&link.to.name);
    let rate = &link.rate;
    let to = if link.to_site.is_some() {
        format!("the site {to}")
    } else {
        to
    };
    let slow_link_note = if rate.warning.is_none() {
        ""
    } else {
        ", less than the 25 Mbps that replication should have"
    };
    println!(
        "the link from {from} to {to} carries {:.1} Mbps{slow_link_note}",
        rate.link_mbps
    );
    if let Some(seconds) = link.first_copy_seconds {
        let interval_note = interval_seconds
            .filter(|interval| *interval < seconds)
            .map(|interval| format!("; the interval is only {}", format_seconds(interval)));
        println!(
            "a full replication of {} needs about {}{}",
            format_optional_bytes(link.first_copy_bytes),
            format_seconds(seconds),
            interval_note.unwrap_or_default()
        );
    }
}
