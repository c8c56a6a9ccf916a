//! `palisade host`: shows, drains and removes hosts.

use clap::Subcommand;

use super::{alone, membership};
use crate::Failure;
use crate::compute::List;
use crate::failover::{balance, drain};
use crate::servers::{host_usage, metrics};

#[derive(Subcommand)]
pub enum Command {
    /// List the hosts: their load, their free capacity, and what happens if one fails
    List(List),
    /// Show a host: the health of its servers, its load, its pools, and what happens if it fails
    Show(metrics::OfHost),
    /// Start this host's virtual servers without quorum. This works even if Palisade itself does
    /// not run
    RunAlone(alone::Arguments),
    /// Show a host's CPUs, its memory and its five busiest processes
    Load(metrics::OfHost),
    /// Exclude a host from protection: it records attacks and drops nothing
    Exclude(membership::SetMode),
    /// Protect an excluded host again
    Include(membership::SetMode),
    /// Empty a host for maintenance: move each of its servers away between calls, and place no new
    /// ones there
    ///
    /// The drain continues after Ctrl-C. A drained host still receives replicas, and takes a
    /// failover if no other host can.
    Drain(drain::Arguments),
    /// End the drain of a host, and move its virtual servers back between calls
    Undrain(drain::Arguments),
    /// Propose or make moves that balance the hosts and keep servers apart or together
    ///
    /// One run makes a limited number of moves, so repeat it until it proposes none.
    Balance(balance::Arguments),
    /// Remove a host from the cluster, even if it does not answer. This cannot be undone
    Remove(membership::Remove),
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => host_usage::list(arguments),
        Command::Show(arguments) => host_usage::show(arguments),
        Command::RunAlone(arguments) => alone::run(arguments),
        Command::Load(arguments) => metrics::show_host_load(arguments),
        Command::Exclude(arguments) => membership::exclude(arguments),
        Command::Include(arguments) => membership::include(arguments),
        Command::Drain(arguments) => drain::drain(arguments),
        Command::Undrain(arguments) => drain::undrain(arguments),
        Command::Balance(arguments) => balance::run(arguments),
        Command::Remove(arguments) => membership::remove(arguments),
    }
}
