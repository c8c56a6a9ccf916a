//! `palisade backup`: datasets, the jobs that fill them, and restoring from them.

use api_types::compute::{
    CheckState, Point, PostRestore, PostSchedule, ScheduleKind, StartedTask, Task,
};
use clap::{Args, Subcommand};

use super::schedule::{self, Options, parse_interval_minutes};
use super::{datasets, snapshots};
use crate::client::{parse_non_empty, percent_encoded};
use crate::compute::{
    List, NameArguments, display, format_time, query_string, short_id, submit, submit_empty,
};
use crate::failover::switch;
use crate::requests::{send, send_empty};
use crate::servers::archives::ExportTarget;
use crate::table::all_pages;
use crate::tasks::Wait;
use crate::{Failure, Host};

#[derive(Subcommand)]
pub enum Command {
    /// Manage datasets: the pools and restic repositories that hold backups, each with a retention
    /// rule
    #[command(subcommand)]
    Dataset(datasets::Command),
    /// Manage the jobs that make backups
    #[command(subcommand)]
    Job(Job),
    /// List backups, the newest first
    List {
        /// List only the backups in this dataset
        #[arg(long, value_name = "NAME")]
        dataset: Option<String>,
        /// List only the backups of these virtual servers
        #[arg(
            id = "vps",
            long = "servers",
            value_name = "A,B",
            value_delimiter = ','
        )]
        servers: Vec<String>,
        #[command(flatten)]
        list: List,
    },
    /// Make a new virtual server from a backup, on the host of its dataset; or replace a server's
    /// data
    Restore {
        #[command(flatten)]
        backup: Backup,
        /// The new server's name [default: the original server's name]
        #[arg(long = "as", visible_alias = "name", value_name = "NAME")]
        name: Option<String>,
        /// The new server's network [default: the original server's network]
        #[arg(long, value_name = "NAME")]
        network: Option<String>,
        /// The new server's IP address [default: the original server's address, if that is free]
        #[arg(long)]
        address: Option<String>,
        /// Restore the server without a network interface
        #[arg(long, conflicts_with_all = ["network", "address"])]
        isolated: bool,
        /// Enable the server's trunks even if its original may still run
        #[arg(long, conflicts_with = "replace")]
        with_trunks: bool,
        /// For a backup that was found in a repository or a pool, also keep settings that weaken
        /// security, such as a disabled anti-spoofing filter
        #[arg(long, conflicts_with = "replace")]
        keep_settings: bool,
        /// The customer that owns the server [default: that of the backup]
        #[arg(
            id = "partition",
            long = "customer",
            value_name = "NAME",
            conflicts_with = "replace"
        )]
        customer: Option<String>,
        /// Instead of creating a server, stop the backup's own server and replace its data. Its
        /// present data is kept as a snapshot
        #[arg(long, conflicts_with_all = ["name", "network", "address", "isolated"])]
        replace: bool,
        /// With --replace, do not ask for confirmation. The question is only asked on a terminal
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        wait: Wait,
    },
    /// Run a restore test: boot a backup without a network, and see whether it answers SIP as its
    /// server did
    ///
    /// The test fails if the backup does not start, or if it does not answer although its server
    /// did at the time of this backup or of an earlier one that is still kept. The exit code is
    /// then 1.
    Check {
        #[command(flatten)]
        backup: Backup,
        #[command(flatten)]
        wait: Wait,
    },
    /// Write a backup with its server's settings into one .tar.zst, for `palisade server import`
    Export {
        #[command(flatten)]
        backup: Backup,
        #[command(flatten)]
        out: ExportTarget,
    },
    /// Remove a backup
    ///
    /// Some backups never expire, and must be removed with this command: those that were found in a
    /// repository or a pool, and those of a deleted server that --keep-last counts.
    Remove {
        /// The backup's id, or its first digits
        #[arg(value_parser = parse_non_empty)]
        id: String,
        #[command(flatten)]
        host: Host,
    },
}

#[derive(Args)]
pub struct Backup {
    /// The id of a backup or a recovery point; or a server's name for its newest backup
    #[arg(value_parser = parse_non_empty)]
    backup: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Subcommand)]
pub enum Job {
    /// Add a job that makes backups
    Add {
        #[command(flatten)]
        job: NameArguments,
        /// The dataset that gets the backups
        #[arg(long, value_name = "NAME")]
        dataset: String,
        /// The interval between runs: 1h, 2h, 4h, 6h, 8h, 12h or 24h; or 1m, 5m, 15m or 30m
        #[arg(long, value_name = "TIME", value_parser = parse_interval_minutes, default_value = "24h")]
        every: u16,
        #[command(flatten)]
        options: Options,
    },
    #[command(flatten)]
    Other(schedule::Command),
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Dataset(command) => datasets::run(command)?,
        Command::Job(Job::Add {
            job,
            dataset,
            every,
            options,
        }) => {
            let form = PostSchedule {
                name: Some(job.name.clone()),
                dataset: Some(dataset.clone()),
                ..options.to_request(Some(*every))
            };
            submit(&job.host, &api_change!(ADD_SCHEDULE), &form)?;
            schedule::print_next_run(job, "added")?;
        }
        Command::Job(Job::Other(command)) => schedule::run(command, &ScheduleKind::Backup)?,
        Command::List {
            dataset,
            servers,
            list: List { format, host },
        } => {
            display::POINT_TABLE.print_lists(
                host,
                &list_paths(dataset.as_deref(), servers),
                *format,
            )?;
        }
        Command::Restore {
            backup,
            replace: true,
            yes,
            wait,
            ..
        } => {
            snapshots::confirm_rollback("the backup's server", "the backup", *yes)?;
            if let Some(task) = backup.restore(
                &PostRestore {
                    replace: true,
                    ..PostRestore::default()
                },
                *wait,
            )? {
                snapshots::print_rollback(&backup.host, &task)?;
            }
        }
        Command::Restore {
            backup,
            name,
            network,
            address,
            isolated,
            with_trunks,
            keep_settings,
            customer,
            wait,
            ..
        } => {
            let form = PostRestore {
                name: name.clone(),
                network: network.clone(),
                address: address.clone(),
                isolated: *isolated,
                with_trunks: *with_trunks,
                keep_settings: *keep_settings,
                customer: customer.clone(),
                replace: false,
            };
            backup.restore(&form, *wait)?.map_or(Ok(()), |task| {
                display::wait_and_print_location(&backup.host, &task)
            })?;
        }
        Command::Check { backup, wait } => {
            if let Some(task) = &backup.start_restore_test(*wait)? {
                switch::print_restore_test_result(task);
            }
        }
        Command::Export { backup, out } => {
            // Print notes to standard error, since the export may go to standard output.
            let id = backup.resolve_id(false, |note| eprintln!("{note}"))?;
            let url = api_path!(EXPORT_POINT, id);
            out.export(&backup.host, &url, &format!("the backup {}", short_id(&id)))?;
        }
        Command::Remove { id, host } => {
            submit_empty(host, &api_change!(REMOVE_POINT, id))?;
            println!("removed the backup {id}");
        }
    }
    Ok(())
}

impl Backup {
    fn restore(&self, form: &PostRestore, wait: Wait) -> Result<Option<Task>, Failure> {
        let point = self.resolve_id(true, |note| println!("{note}"))?;
        let started: StartedTask = send(&self.host, &api_change!(RESTORE_POINT, point), form)?;
        crate::servers::archives::print_dropped(&started.dropped);
        crate::networks::forwards::print_lost(started.lost.as_ref());
        wait.wait_for_task(&self.host, &started)
    }

    fn start_restore_test(&self, wait: Wait) -> Result<Option<Task>, Failure> {
        let point = self.resolve_id(false, |note| println!("{note}"))?;
        wait.wait_for_task(
            &self.host,
            &send_empty(&self.host, &api_change!(CHECK_POINT, point))?,
        )
    }

    /// Resolves the argument to a backup's id. For a server's name, `print_note` is called with a
    /// text that says which backup was chosen.
    fn resolve_id(&self, is_for_restore: bool, print_note: fn(String)) -> Result<String, Failure> {
        let Self { backup, host } = self;
        let server_backups: Vec<Point> = all_pages(
            host,
            &api_path!(LIST_BACKUPS),
            &format!("&vps={}", percent_encoded(backup)),
        )?;
        let newest = server_backups.first();
        if let Some(newest) = newest {
            if server_backups
                .iter()
                .any(|other| other.original_server_id != newest.original_server_id)
            {
                return Err(Failure::Refused(format!(
                    "several deleted servers were called {backup}; give the id of a backup from `palisade backup list --servers {backup}`"
                )));
            }
            print_note(format!(
                "the newest backup of {backup} is {}, of {}",
                short_id(&newest.id),
                format_time(&newest.taken_at)
            ));
            if is_for_restore && has_check_state(newest, &CheckState::Failed) {
                let passed = server_backups
                    .iter()
                    .find(|other| has_check_state(other, &CheckState::Passed));
                let other = passed
                    .map(|passed| format!("; the newest that passed is {}", short_id(&passed.id)));
                print_note(format!(
                    "it has failed its restore test{}",
                    other.unwrap_or_default()
                ));
            }
        } else if !backup.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(Failure::Refused(format!(
                "there is no backup of a server called {backup}; `palisade backup list` shows all, each with its id"
            )));
        }
        Ok(newest.map_or(backup, |newest| &newest.id).clone())
    }
}

fn has_check_state(point: &Point, state: &CheckState) -> bool {
    point
        .check
        .as_ref()
        .is_some_and(|check| check.state == *state)
}

/// The API paths that list the backups of these servers, or the one path for all servers.
fn list_paths(dataset: Option<&str>, servers: &[String]) -> Vec<String> {
    let path = |server: Option<&str>| {
        let filter = query_string(&[("dataset", dataset), ("vps", server)]);
        if filter.is_empty() {
            format!("{}?", api_path!(LIST_BACKUPS))
        } else {
            format!("{}?{filter}&", api_path!(LIST_BACKUPS))
        }
    };
    if servers.is_empty() {
        return vec![path(None)];
    }
    servers.iter().map(|name| path(Some(name))).collect()
}
