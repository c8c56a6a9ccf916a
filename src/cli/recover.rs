//! `palisade recover`: offline recovery of one host when the cluster cannot help. It lists the
//! loss.

use std::path::PathBuf;

use clap::Args;

use super::Failure;
use crate::config;
use crate::recover::{self, Accepted, Forced, Others, RecoverError, Refusal};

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
}

impl From<RecoverError> for Failure {
    fn from(error: RecoverError) -> Self {
        match error {
            RecoverError::Refused(refusal) => Self::Refused(refusal.to_string()),
            RecoverError::Failed(error) => Self::Failed(error),
        }
    }
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let data = match (&arguments.data, &arguments.config) {
        // Checked before anything is cut off.
        (_, None) if arguments.force_new_cluster => {
            let advice =
                "--force-new-cluster needs the host's configuration: use --config FILE instead of --data";
            return Err(Failure::Usage(advice.to_owned()));
        }
        (Some(data), _) => data.clone(),
        (None, Some(file)) => config::load(file)?.data,
        (None, None) => {
            return Err(Failure::Usage("give the host with --data DIR or --config FILE".to_owned()));
        }
    };
    if arguments.accept_tail_loss {
        let others = if arguments.force_new_cluster { Others::GivenUp } else { Others::Count };
        match recover::accept_tail_loss(&data, others) {
            Ok(accepted) => print_cut(&accepted),
            // An earlier attempt may have cut it already.
            Err(RecoverError::Refused(Refusal::Sound)) if arguments.force_new_cluster => {
                println!("the log is not damaged: nothing was cut off");
            }
            Err(error) => return Err(error.into()),
        }
    }
    if let Some(configuration) = arguments.config.as_ref().filter(|_| arguments.force_new_cluster) {
        print_forced(&recover::force_new_cluster(configuration)?, configuration);
    }
    Ok(())
}

fn print_cut(accepted: &Accepted) {
    let Accepted { identity, loss, kept, written } = accepted;
    println!("{identity}");
    match loss {
        Some(loss) => {
            println!("damaged: {}", loss.damage);
            if *kept < loss.lost_upto {
                println!("lost: entries {} to {}, {} bytes", kept.next(), loss.lost_upto, loss.bytes);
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

fn print_forced(forced: &Forced, configuration: &std::path::Path) {
    let Forced { previous, cluster, host, kept, committed, written, removed, .. } = forced;
    println!("cluster {previous} continues as cluster {cluster}, with host {host} alone");
    println!(
        "kept: entries up to {kept}, of which {committed} were known to be acknowledged; entry {written} records the \
         recovery"
    );
    println!("lost: entries from {} on that only other hosts had", kept.next());
    for gone in removed {
        println!(
            "removed: host {gone}; never start it with its old data, let it join again into an empty folder"
        );
    }
    println!("configuration: {} (before: {})", configuration.display(), forced.old_configuration.display());
    println!("data: {}", forced.data.display());
    println!(
        "old data: {}; remove it once the host runs, because nothing erases the attack data and the secrets in it",
        forced.old_data.display()
    );
    println!("new authority: keep a copy of {} offline", forced.ca_key.display());
    println!("Run `palisade serve --config {}`, then let hosts join.", configuration.display());
}
