//! `palisade recover`: offline recovery of one host when the cluster cannot help. It lists the
//! loss.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read, stdin};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use cli::{Failure, output};
use palisade::recover::state_file::MAX_STATE_BYTES;
use palisade::recover::{self, AcceptedTailLoss, Forced, Others, RecoverError, Refusal, Restored};
use projections::model::backup::NOT_IN_STATE_BACKUP;
use serde::Serialize;

/// The flags are the order: the command asks no question.
#[derive(Args)]
#[command(group = clap::ArgGroup::new("host").required(true))]
#[command(group = clap::ArgGroup::new("order").required(true).multiple(true))]
pub(super) struct Arguments {
    /// Data directory of the host. Stop the host first
    #[arg(long, value_name = "DIR", group = "host")]
    data: Option<PathBuf>,
    /// Configuration file of the host, instead of --data. Needed for --force-new-cluster
    #[arg(long, value_name = "FILE", group = "host")]
    config: Option<PathBuf>,
    /// Cut off the damaged end of the log. Its entries are lost for good. Only for a host that is
    /// alone in its cluster, or together with --force-new-cluster
    #[arg(long, group = "order")]
    accept_tail_loss: bool,
    /// Make a new cluster of this host alone. Entries that only the other hosts have are lost for
    /// good, and those hosts cannot return
    #[arg(long, group = "order")]
    force_new_cluster: bool,
    /// Give this new host the users, settings, lists and jobs of a lost cluster, from the file that
    /// `restic dump --tag palisade-state latest state` prints. - reads standard input
    #[arg(long, value_name = "FILE", group = "order", conflicts_with_all = ["data", "accept_tail_loss", "force_new_cluster"])]
    from_state: Option<PathBuf>,
}

fn to_failure(error: RecoverError) -> Failure {
    match error {
        RecoverError::Refused(refusal) => Failure::Refused(refusal.to_string()),
        RecoverError::Failed(error) => Failure::Failed(error),
    }
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if let Some((state, configuration)) =
        arguments.from_state.as_ref().zip(arguments.config.as_ref())
    {
        print_restored(
            &recover::from_state(&config::load(configuration)?, &read_state(state)?)
                .map_err(to_failure)?,
        );
        return Ok(());
    }
    let data = match (&arguments.data, &arguments.config) {
        // Check this before any part of the log is cut off.
        (_, None) if arguments.force_new_cluster => {
            let advice = "--force-new-cluster needs the host's configuration: use --config FILE instead of --data";
            return Err(Failure::Usage(advice.to_owned()));
        }
        (Some(data), _) => data.clone(),
        (None, Some(file)) => config::load(file)?.data,
        (None, None) => {
            return Err(Failure::Usage(
                "give the host with --data DIR or --config FILE".to_owned(),
            ));
        }
    };
    if arguments.accept_tail_loss {
        let others = if arguments.force_new_cluster {
            Others::GivenUp
        } else {
            Others::Count
        };
        match recover::accept_tail_loss(&data, others) {
            Ok(accepted) => print_tail_loss(&accepted),
            // An earlier attempt may have cut off the damaged end already.
            Err(RecoverError::Refused(Refusal::NotDamaged)) if arguments.force_new_cluster => {
                println!("the log is not damaged: nothing was cut off");
            }
            Err(error) => return Err(to_failure(error)),
        }
    }
    if arguments.force_new_cluster
        && let Some(configuration) = &arguments.config
    {
        print_forced(
            &recover::force_new_cluster(configuration).map_err(to_failure)?,
            configuration,
        );
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "the command line is a shell")]
fn read_state(path: &Path) -> Result<Vec<u8>, Failure> {
    let opened = if path == Path::new("-") {
        stdin().as_fd().try_clone_to_owned().map(File::from)
    } else {
        File::open(path)
    };
    let bytes = opened
        .and_then(read_within_limit)
        .with_context(|| format!("read {}", path.display()))?;
    bytes.ok_or_else(|| {
        Failure::Refused(format!(
            "{} is no state: it is larger than {} GiB, the limit for one",
            path.display(),
            MAX_STATE_BYTES >> 30
        ))
    })
}

/// Reads the file; `None` if it is too large. Only a pipe has to be read to find that out.
fn read_within_limit(mut file: File) -> io::Result<Option<Vec<u8>>> {
    let limit = MAX_STATE_BYTES as u64;
    if limit < file.metadata()?.len() {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    (&file).take(limit).read_to_end(&mut bytes)?;
    let has_ended = bytes.len() < MAX_STATE_BYTES || file.read(&mut [0])? == 0;
    Ok(has_ended.then_some(bytes))
}

#[derive(Serialize)]
struct RestoredResult<'a> {
    previous_cluster: String,
    saved_at: String,
    users: usize,
    jobs_switched_off: &'a [String],
    jobs_left_out: Vec<UnpairedJob<'a>>,
    lacks: &'a [&'a str],
}

#[derive(Serialize)]
struct UnpairedJob<'a> {
    job: &'a str,
    site: &'a str,
}

fn print_restored(restored: &Restored) {
    let Restored {
        previous,
        saved_at,
        users,
        jobs_off,
        left_out,
    } = restored;
    let jobs_left_out = left_out
        .iter()
        .map(|(job, site)| UnpairedJob { job, site })
        .collect();
    output::merge_into_result(&RestoredResult {
        previous_cluster: previous.to_string(),
        saved_at: saved_at.to_string(),
        users: *users,
        jobs_switched_off: jobs_off,
        jobs_left_out,
        lacks: &NOT_IN_STATE_BACKUP,
    });
    println!("restored: the state of cluster {previous} as of {saved_at}");
    println!("users: {users}");
    for job in jobs_off {
        println!(
            "switched off: job {job}; it was paused, or copies to a lost host; resume it when its target is there"
        );
    }
    for (job, site) in left_out {
        println!("left out: job {job}; pair the site {site} again, and add the job");
    }
    println!("a state lacks: {}", NOT_IN_STATE_BACKUP.join("; "));
    println!("Start the host. `palisade backup list` then has the backups of its repositories.");
    println!("The jobs that are on go on for each server that you restore.");
}

#[derive(Serialize)]
struct CutResult<'a> {
    kept: u64,
    log_index: u64,
    lost: Option<LostEntries<'a>>,
}

#[derive(Serialize)]
struct LostEntries<'a> {
    damage: String,
    upto: u64,
    bytes: u64,
    copies: Vec<Cow<'a, str>>,
}

fn print_tail_loss(accepted: &AcceptedTailLoss) {
    let AcceptedTailLoss {
        identity,
        loss,
        kept,
        written,
    } = accepted;
    let lost = loss.as_ref().map(|loss| LostEntries {
        damage: loss.damage.to_string(),
        upto: loss.lost_upto.get(),
        bytes: loss.bytes,
        copies: loss
            .copies
            .iter()
            .map(|copy| copy.to_string_lossy())
            .collect(),
    });
    output::merge_into_result(&CutResult {
        kept: kept.get(),
        log_index: written.get(),
        lost,
    });
    println!("{identity}");
    match loss {
        Some(loss) => {
            println!("damaged: {}", loss.damage);
            if *kept < loss.lost_upto {
                println!(
                    "lost: entries {} to {}, {} bytes",
                    kept.next(),
                    loss.lost_upto,
                    loss.bytes
                );
            } else {
                println!(
                    "lost: everything after entry {kept}, {} bytes; the number of entries cannot be read",
                    loss.bytes
                );
            }
            for copy in &loss.copies {
                println!("copy of the damaged part: {}", copy.display());
            }
        }
        None => println!("an earlier attempt cut the log after entry {kept}"),
    }
    println!("kept: entries up to {kept}; entry {written} records the recovery");
}

#[derive(Serialize)]
struct ForcedResult<'a> {
    previous_cluster: String,
    cluster: String,
    host: String,
    kept: u64,
    committed: u64,
    log_index: u64,
    removed_hosts: Vec<String>,
    configuration: Cow<'a, str>,
    data: Cow<'a, str>,
    old_data: Cow<'a, str>,
    ca_key: Cow<'a, str>,
}

fn print_forced(forced: &Forced, configuration: &Path) {
    let Forced {
        previous,
        cluster,
        host,
        kept,
        committed,
        written,
        removed,
        ..
    } = forced;
    output::merge_into_result(&ForcedResult {
        previous_cluster: previous.to_string(),
        cluster: cluster.to_string(),
        host: host.to_string(),
        kept: kept.get(),
        committed: committed.get(),
        log_index: written.get(),
        removed_hosts: Vec::from_iter(removed.iter().map(ToString::to_string)),
        configuration: configuration.to_string_lossy(),
        data: forced.data.to_string_lossy(),
        old_data: forced.old_data.to_string_lossy(),
        ca_key: forced.ca_key.to_string_lossy(),
    });
    println!("cluster {previous} continues as cluster {cluster}, with host {host} alone");
    println!(
        "kept: entries up to {kept}, of which {committed} were known to be acknowledged; entry {written} records the \
         recovery"
    );
    println!(
        "lost: entries from {} on that only other hosts had",
        kept.next()
    );
    if let Some(upto) = forced.attacks_lost_upto {
        println!(
            "lost: the attacks up to entry {upto}, because the newest saved states are damaged or missing"
        );
    }
    for removed_host in removed {
        println!(
            "removed: host {removed_host}; never start it with its old data, let it join again into an empty folder"
        );
    }
    println!(
        "configuration: {} (before: {})",
        configuration.display(),
        forced.old_configuration.display()
    );
    println!("data: {}", forced.data.display());
    println!(
        "old data: {}; remove it once the host runs, because nothing erases the attack data and the secrets in it",
        forced.old_data.display()
    );
    println!(
        "new authority: keep a copy of {} offline",
        forced.ca_key.display()
    );
    println!(
        "Run `palisade serve --config {}`, then let hosts join.",
        configuration.display()
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "works on a real file")]
    fn a_file_above_the_limit_is_refused_by_its_size() {
        let path =
            std::env::temp_dir().join(format!("palisade-large-state-{}", std::process::id()));
        File::create(&path).unwrap().set_len(3 << 30).unwrap();
        let read = read_state(&path);
        std::fs::remove_file(path).unwrap();
        assert!(matches!(read, Err(Failure::Refused(why)) if why.contains("larger than 1 GiB")));
    }
}
