//! `palisade backup dataset`: the pools and restic repositories that hold backups.

pub(crate) mod env_file;

use std::collections::BTreeMap;
use std::path::PathBuf;

use api_types::compute::{Dataset, DatasetWritten, PatchDataset, PostDataset, StartedTask};
use clap::{Args, Subcommand};

use crate::compute::{
    List, NameArguments, format_time, get_items, is_on, problem_text, submit_empty,
};
use crate::print::{counted, escape_for_terminal};
use crate::requests::{Received, send, send_empty};
use crate::table::Table;
use crate::tasks::wait_until_task_ends;
use crate::{Failure, Format, Host, output, secret};

const TABLE: Table<Dataset, 6> = Table {
    headings: [
        "DATASET",
        "HOST",
        "POOL",
        "BACKUPS",
        "KEEPS",
        "RESTORE TESTS",
    ],
    row: |dataset| {
        let counts = [
            (dataset.keep_last, "last"),
            (dataset.keep_daily, "daily"),
            (dataset.keep_weekly, "weekly"),
            (dataset.keep_monthly, "monthly"),
        ];
        let keeps = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, name)| format!("{count} {name}"));
        let recent = dataset.keep_recent.then(|| "all of 2 days".to_owned());
        [
            escape_for_terminal(&dataset.name),
            escape_for_terminal(&dataset.host.name),
            escape_for_terminal(&dataset.pool),
            dataset.backups.to_string(),
            recent
                .into_iter()
                .chain(keeps)
                .collect::<Vec<_>>()
                .join(", "),
            if dataset.check { "yes" } else { "no" }.to_owned(),
        ]
    },
    empty: "no datasets; `palisade backup dataset add NAME` adds one",
};

/// The table that is used instead if any dataset is in a restic repository.
const REPOSITORY_TABLE: Table<Dataset, 9> = Table {
    headings: [
        "DATASET",
        "HOST",
        "POOL",
        "BACKUPS",
        "KEEPS",
        "RESTORE TESTS",
        "REPOSITORY",
        "CLUSTER STATE",
        "VERIFIED",
    ],
    row: |dataset| {
        let [name, host, pool, backups, keeps, checked] = (TABLE.row)(dataset);
        let repository = dataset.repository.as_ref();
        let location = repository
            .map(|dataset_repository| escape_for_terminal(&dataset_repository.location))
            .unwrap_or_default();
        let state = repository
            .filter(|dataset_repository| dataset_repository.with_state)
            .map(|dataset_repository| {
                dataset_repository
                    .state_backed_up_at
                    .as_ref()
                    .map_or_else(|| "not yet".to_owned(), format_time)
            });
        let keeps = match repository {
            Some(dataset_repository) if dataset_repository.never_delete => "all".to_owned(),
            Some(dataset_repository) if dataset_repository.refuses_removal => {
                "all (its server deletes nothing)".to_owned()
            }
            Some(_) | None => keeps,
        };
        let verified = repository.map(|repository| match repository.damage {
            Some(_) => "damaged".to_owned(),
            None => repository
                .verified_at
                .as_ref()
                .map_or_else(|| "not yet".to_owned(), format_time),
        });
        [
            name,
            host,
            pool,
            backups,
            keeps,
            checked,
            location,
            state.unwrap_or_default(),
            verified.unwrap_or_default(),
        ]
    },
    empty: TABLE.empty,
};

#[derive(Subcommand)]
pub enum Command {
    /// Add a dataset. Without --keep options it keeps all backups of two days, then 14 daily, 8
    /// weekly and 6 monthly ones
    ///
    /// `palisade backup dataset add cloud --restic s3:https://s3.example.com/pbx --env-file
    /// keys.env` keeps the backups in a restic repository, which is created if needed. Its existing
    /// backups are listed, so a new cluster can restore them.
    ///
    /// Any --keep option replaces the default retention, so only the numbers that you give count. A
    /// repository at a private address or without TLS must be in `outside.allow` on every host.
    /// restic uses the `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` of the engine service.
    ///
    /// For S3, --env-file takes `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_DEFAULT_REGION`
    /// and `AWS_SESSION_TOKEN`. For REST it takes `RESTIC_REST_USERNAME` and
    /// `RESTIC_REST_PASSWORD`, for SFTP `SFTP_PRIVATE_KEY` (in Base64) and `SFTP_HOST_KEY`, and for
    /// a private CA `CA_CERTIFICATE` (in Base64).
    Add {
        #[command(flatten)]
        dataset: NameArguments,
        /// The host that stores the backups, ideally one that runs none of the servers [default:
        /// the host that receives this command]
        #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
        on: Option<String>,
        /// The pool for the backups, of the same kind as the servers' pools. With --restic, the
        /// pool is used only for restores and restore tests [default: the host's first]
        #[arg(long, value_name = "NAME")]
        pool: Option<String>,
        #[command(flatten)]
        keep: Keep,
        /// Run a restore test on each new backup: it must boot without a network and answer SIP
        #[arg(long)]
        check: bool,
        /// Keep the backups in this restic repository: a full path, s3:URL/BUCKET,
        /// sftp:USER@HOST:PATH or rest:URL. Without a password a new one is made, and shown once
        #[arg(long, value_name = "REPOSITORY")]
        restic: Option<String>,
        #[command(flatten)]
        keys: Keys,
        /// Also back up the cluster's users, settings, lists and jobs in the repository. This is
        /// the default for a caller with the privilege host.members
        #[arg(long, requires = "restic")]
        with_state: bool,
        /// Leave the cluster's state out of the repository
        #[arg(long, requires = "restic", conflicts_with = "with_state")]
        without_state: bool,
        /// Never prune the repository; leave that to a machine with other keys
        #[arg(long, requires = "restic")]
        never_delete: bool,
    },
    /// Change which backups a dataset keeps and tests, or the keys and the host of its restic
    /// repository
    Set {
        #[command(flatten)]
        dataset: NameArguments,
        /// The host that prunes the repository, and restores and tests its backups
        #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
        on: Option<String>,
        /// The pool for restores and restore tests
        #[arg(long, value_name = "NAME")]
        pool: Option<String>,
        #[command(flatten)]
        keep: Keep,
        /// Whether each new backup gets a restore test
        #[arg(long, value_parser = ["on", "off"], num_args = 0..=1, default_missing_value = "on", value_name = "STATE")]
        check: Option<String>,
        #[command(flatten)]
        keys: Keys,
        /// Whether the cluster's users, settings, lists and jobs are backed up there too
        #[arg(long, value_parser = ["on", "off"], num_args = 0..=1, default_missing_value = "on", value_name = "STATE")]
        with_state: Option<String>,
        /// Whether pruning is left to a machine with other keys
        #[arg(long, value_parser = ["on", "off"], num_args = 0..=1, default_missing_value = "on", value_name = "STATE")]
        never_delete: Option<String>,
    },
    /// Read all data in a dataset's repository, and repair what can be repaired. The exit code is 1
    /// if damage is left
    ///
    /// If the alert names a corrupt file on a backup server, move that file out of the repository,
    /// and run this again. Repair an append-only repository on its server, with `restic check
    /// --read-data` and the `restic repair index` or `restic repair packs` that it advises. Never
    /// run `restic repair snapshots`.
    Check(NameArguments),
    /// List the datasets
    List(List),
    /// Show a dataset: where it is, and which backups it keeps
    Show(NameArguments),
    /// Remove a dataset that no job uses. The backups in a restic repository stay there
    Remove {
        #[command(flatten)]
        dataset: NameArguments,
        /// Also remove the backups in the dataset
        #[arg(long)]
        with_backups: bool,
    },
}

/// Which backups a dataset keeps.
#[derive(Args)]
pub struct Keep {
    /// Keep all backups of two days. It replaces --keep-last, unless both are given
    #[arg(long = "keep-recent")]
    recent: bool,
    /// Keep the N newest backups of each server
    #[arg(long = "keep-last", visible_alias = "keep", value_name = "N")]
    last: Option<u16>,
    /// Of older backups, keep the newest of each day for N days
    #[arg(long = "keep-daily", value_name = "N")]
    daily: Option<u16>,
    /// Of older backups, keep the newest of each week for N weeks
    #[arg(long = "keep-weekly", value_name = "N")]
    weekly: Option<u16>,
    /// Of older backups, keep the newest of each month for N months
    #[arg(long = "keep-monthly", value_name = "N")]
    monthly: Option<u16>,
}

type Variables = BTreeMap<String, String>;

/// What opens a repository.
#[derive(Args)]
pub struct Keys {
    /// Read the repository's password from standard input
    #[arg(long)]
    password_stdin: bool,
    /// A file of NAME=VALUE lines with all keys for the repository's server, such as
    /// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. It may have RESTIC_PASSWORD
    #[arg(long, value_name = "FILE")]
    env_file: Option<PathBuf>,
}

impl Keys {
    fn require_repository(&self, repository: Option<&str>) -> Result<(), Failure> {
        if repository.is_none() && (self.password_stdin || self.env_file.is_some()) {
            return Err(Failure::Usage(
                "a password and keys are for a repository; add --restic REPOSITORY".to_owned(),
            ));
        }
        Ok(())
    }

    /// Reads the repository's password and the environment variables for restic.
    fn read(&self) -> Result<(Option<String>, Option<Variables>), Failure> {
        let mut variables = self.env_file.as_deref().map(env_file::read).transpose()?;
        let in_file = variables.as_mut().and_then(env_file::take_password);
        let from_stdin = self
            .password_stdin
            .then(|| secret::read("repository's password", None))
            .transpose()?;
        Ok((from_stdin.or(in_file), variables))
    }
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add {
            dataset,
            on,
            pool,
            keep,
            check,
            restic,
            keys,
            with_state,
            without_state,
            never_delete,
        } => {
            keys.require_repository(restic.as_deref())?;
            let (password, variables) = keys.read()?;
            let form = PostDataset {
                name: dataset.name.clone(),
                host: on.clone(),
                pool: pool.clone(),
                keep_recent: keep.recent.then_some(true),
                keep_last: keep.last,
                keep_daily: keep.daily,
                keep_weekly: keep.weekly,
                keep_monthly: keep.monthly,
                check: *check,
                restic: restic.clone(),
                password,
                variables,
                with_state: (*with_state || *without_state).then_some(*with_state),
                never_delete: *never_delete,
            };
            add(dataset, &form)?;
        }
        Command::Set {
            dataset: NameArguments { name, host },
            on,
            pool,
            keep,
            check,
            keys,
            with_state,
            never_delete,
        } => {
            let (password, variables) = keys.read()?;
            let form = PatchDataset {
                host: on.clone(),
                pool: pool.clone(),
                keep_recent: keep.recent.then_some(true),
                keep_last: keep.last,
                keep_daily: keep.daily,
                keep_weekly: keep.weekly,
                keep_monthly: keep.monthly,
                check: is_on(check),
                password,
                variables,
                with_state: is_on(with_state),
                never_delete: is_on(never_delete),
            };
            change(host, name, &form)?;
        }
        Command::Check(dataset) => verify_repository(dataset)?,
        Command::List(List { format, host }) => list(host, *format)?,
        Command::Show(dataset) => show(dataset)?,
        Command::Remove {
            dataset,
            with_backups,
        } => remove(dataset, *with_backups)?,
    }
    Ok(())
}

fn add(NameArguments { name, host }: &NameArguments, form: &PostDataset) -> Result<(), Failure> {
    let written: DatasetWritten = send(host, &api_change!(ADD_DATASET), form)?;
    // The task goes on if this command is interrupted, so the password is printed first.
    if let Some(password) = &written.password {
        output::print_result_now();
        crate::print::secret(format_args!(
            "the password of the new repository, shown only now: {}",
            escape_for_terminal(password)
        ));
        println!(
            "keep it outside this cluster; without it no backup can be restored once the cluster is lost"
        );
    }
    if let Some(task) = &written.task {
        wait_until_task_ends(host, task).inspect_err(|_| {
            if written.password.is_some() {
                eprintln!(
                    "a repository that exists already needs its own password: add --password-stdin"
                );
            }
        })?;
        if let backup_count @ 1.. = count_backups(host, name)? {
            println!(
                "the repository has {}; `palisade backup list --dataset {name}` shows each",
                counted(backup_count, "backup", "backups")
            );
        }
    }
    let datasets: Vec<Dataset> = get_items(host, &api_path!(LIST_DATASETS))?;
    let repository = datasets
        .into_iter()
        .find(|dataset| dataset.name == *name)
        .and_then(|dataset| dataset.repository);
    if repository.is_some_and(|repository| repository.with_state) {
        println!(
            "the repository also gets the cluster's state, with the keys of all users' passwords"
        );
        print_state_backup_omissions();
    }
    println!("added the dataset {name}; `palisade backup job add JOB --dataset {name}` fills it");
    Ok(())
}

fn change(host: &Host, name: &str, form: &PatchDataset) -> Result<(), Failure> {
    let written: DatasetWritten = send(host, &api_change!(CHANGE_DATASET, name), form)?;
    println!("changed the dataset {name}");
    if let Some(task) = &written.task {
        wait_until_task_ends(host, task)?;
        println!(
            "its repository opens, and has {}",
            counted(count_backups(host, name)?, "backup", "backups")
        );
    }
    if form.with_state == Some(true) {
        print_state_backup_omissions();
    }
    Ok(())
}

fn print_state_backup_omissions() {
    println!(
        "a backup of the cluster's state lacks: {}",
        projections::model::backup::NOT_IN_STATE_BACKUP.join("; ")
    );
}

fn verify_repository(NameArguments { name, host }: &NameArguments) -> Result<(), Failure> {
    let started: StartedTask = send_empty(host, &api_change!(CHECK_DATASET, name))?;
    started
        .task
        .iter()
        .try_for_each(|task| wait_until_task_ends(host, task).map(drop))?;
    let datasets: Vec<Dataset> = get_items(host, &api_path!(LIST_DATASETS))?;
    if let Some(damage) = datasets
        .into_iter()
        .find(|dataset| dataset.name == *name)
        .and_then(|dataset| dataset.repository?.damage)
    {
        return Err(anyhow::anyhow!(
            "{}; `palisade alerts` says what to do",
            problem_text(Some(&damage))
        )
        .into());
    }
    println!("read all data in the repository of {name}: it is whole");
    Ok(())
}

fn count_backups(host: &Host, name: &str) -> Result<u64, Failure> {
    let datasets: Vec<Dataset> = get_items(host, &api_path!(LIST_DATASETS))?;
    Ok(datasets
        .iter()
        .filter(|dataset| dataset.name == name)
        .map(|dataset| dataset.backups as u64)
        .sum())
}

fn list(host: &Host, format: Format) -> Result<(), Failure> {
    let datasets: Vec<Received<Dataset>> = get_items(host, &api_path!(LIST_DATASETS))?;
    if format == Format::Json || datasets.iter().all(|dataset| dataset.repository.is_none()) {
        TABLE.print(&datasets, format);
        return Ok(());
    }
    REPOSITORY_TABLE.print(&datasets, format);
    for dataset in datasets.iter() {
        print_problem(dataset);
    }
    Ok(())
}

fn remove(NameArguments { name, host }: &NameArguments, with_backups: bool) -> Result<(), Failure> {
    let request =
        api_change!(REMOVE_DATASET, name).with_query(&format!("with_backups={with_backups}"));
    submit_empty(host, &request)?;
    println!("removed the dataset {name}");
    Ok(())
}

fn show(NameArguments { name, host }: &NameArguments) -> Result<(), Failure> {
    print_problem(&REPOSITORY_TABLE.print_named(
        get_items(host, &api_path!(LIST_DATASETS))?,
        "backup dataset",
        name,
    )?);
    Ok(())
}

fn print_problem(dataset: &Dataset) {
    if let Some(problem) = dataset
        .repository
        .as_ref()
        .and_then(|repository| repository.damage.as_ref().or(repository.problem.as_ref()))
    {
        println!(
            "the repository of {} has a problem: {}",
            escape_for_terminal(&dataset.name),
            problem_text(Some(problem))
        );
    }
}
