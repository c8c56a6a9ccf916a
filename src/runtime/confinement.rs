//! What the process gives up before it reads a key or starts a thread. Capabilities belong to
//! threads, so later ones inherit what is left.

use anyhow::Context;
use rustix::fs::Mode;
use rustix::process::{self, DumpableBehavior, Resource, Rlimit};
use rustix::thread::{self, CapabilitySet, CapabilitySets};

use crate::config::{Config, SensorConfig};

/// Ports below this one need a capability.
const FIRST_FREE_PORT: u16 = 1_024;
/// Open files that the host asks for: connections to the API alone may take the usual 1,024.
const OPEN_FILES: u64 = 8_192;

/// Makes new files private, forbids core dumps and new privileges, and drops the capabilities that
/// this configuration does not need.
pub(crate) fn confine(config: &Config) -> anyhow::Result<()> {
    process::umask(Mode::RWXG | Mode::RWXO);
    process::setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })
        .context("forbid core dumps")?;
    // The limit does not apply where `core_pattern` names a program.
    process::set_dumpable_behavior(DumpableBehavior::NotDumpable).context("forbid core dumps")?;
    let Rlimit { current, maximum } = process::getrlimit(Resource::Nofile);
    let current = current.map(|current| current.max(OPEN_FILES).min(maximum.unwrap_or(u64::MAX)));
    if let Err(error) = process::setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    thread::set_no_new_privs(true).context("give up new privileges")?;
    keep_only(needed(config)).context("drop capabilities")
}

fn needed(config: &Config) -> CapabilitySet {
    use CapabilitySet as Set;
    // For root: a data directory of another user, urgent threads, and the names of the programs
    // that listen on SIP ports.
    let mut needed = Set::DAC_OVERRIDE | Set::CHOWN | Set::FOWNER | Set::SYS_NICE | Set::SYS_PTRACE;
    // These stay after the start: devices come and go, and each self-test opens a capture.
    if matches!(config.sensor, SensorConfig::Devices(_)) {
        needed |= Set::NET_RAW;
    }
    if config.firewall.enabled {
        needed |= Set::NET_RAW | Set::NET_ADMIN | Set::BPF | Set::PERFMON;
    }
    let mut ports =
        config.hep.iter().map(|hep| hep.listen).chain([config.console.listen, config.cluster.listen]);
    if ports.any(|address| address.port() < FIRST_FREE_PORT) {
        needed |= Set::NET_BIND_SERVICE;
    }
    needed
}

/// Without new privileges, a program that the host runs, such as `nft`, gets no more than these.
fn keep_only(mut needed: CapabilitySet) -> rustix::io::Result<()> {
    let CapabilitySets { effective, permitted, inheritable } = thread::capabilities(None)?;
    // Some containers grant only this wider one for loading the XDP program.
    if needed.contains(CapabilitySet::BPF) && !permitted.contains(CapabilitySet::BPF | CapabilitySet::PERFMON)
    {
        needed |= CapabilitySet::SYS_ADMIN;
    }
    let [effective, permitted, inheritable] = [effective, permitted, inheritable].map(|held| held & needed);
    thread::set_capabilities(None, CapabilitySets { effective, permitted, inheritable })
}
