//! Restricts each process of a host in its capabilities, system calls (seccomp) and files
//! (Landlock). Capabilities and Landlock apply per thread, so a process confines itself before it
//! starts any thread.

mod calls;
mod files;
pub(super) mod host;

use anyhow::Context;
use api::ports::{ProcessView, SandboxState};
use rustix::fs::Mode;
use rustix::process::{self, DumpableBehavior, Resource, Rlimit};
use rustix::thread::{self, CapabilitySet, CapabilitySets};

pub(crate) use self::calls::Calls;
pub(crate) use self::files::Files;

/// The limit of open files that the host requests. Connections to the API alone may use up the
/// usual 1,024.
const WANTED_OPEN_FILES: u64 = 8_192;

/// The privileges that a process keeps.
pub(crate) struct Rights {
    pub(crate) capabilities: CapabilitySet,
    pub(crate) calls: Calls,
    pub(crate) files: Files,
}

/// Makes new files private, and forbids core dumps and new privileges. Every process starts with
/// this.
pub(crate) fn harden_process() -> anyhow::Result<()> {
    process::umask(Mode::RWXG | Mode::RWXO);
    process::setrlimit(
        Resource::Core,
        Rlimit {
            current: Some(0),
            maximum: Some(0),
        },
    )
    .context("forbid core dumps")?;
    // The limit does not apply where `core_pattern` names a program.
    process::set_dumpable_behavior(DumpableBehavior::NotDumpable).context("forbid core dumps")?;
    let Rlimit { current, maximum } = process::getrlimit(Resource::Nofile);
    let current = current.map(|current| {
        current
            .max(WANTED_OPEN_FILES)
            .min(maximum.unwrap_or(u64::MAX))
    });
    if let Err(error) = process::setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    thread::set_no_new_privs(true).context("give up new privileges")
}

/// Drops all privileges except these rights, and returns the restrictions that are in force. A
/// kernel without seccomp or Landlock is no error.
pub(crate) fn confine(name: String, rights: &Rights) -> anyhow::Result<ProcessView> {
    let landlock = files::restrict(&rights.files).context("restrict access to files (Landlock)")?;
    let kept_capabilities =
        keep_only_capabilities(rights.capabilities).context("drop capabilities")?;
    let seccomp = calls::restrict(rights.calls).context("restrict system calls (seccomp)")?;
    let capabilities = kept_capabilities
        .iter_names()
        .map(|(name, _)| format!("CAP_{name}"))
        .collect();
    Ok(ProcessView {
        name,
        id: std::process::id(),
        capabilities,
        seccomp,
        landlock,
    })
}

/// Whether this kernel offers seccomp and Landlock. They are tried on a temporary thread.
pub fn available_sandboxes() -> [SandboxState; 2] {
    let trial = std::thread::spawn(|| {
        let landlock = files::restrict(&Files::None);
        [calls::restrict(Calls::Launcher), landlock]
            .map(|state| state.unwrap_or(SandboxState::Unavailable))
    });
    trial.join().unwrap_or([SandboxState::Unavailable; 2])
}

/// Drops all capabilities except `needed`. With `no_new_privs`, a program that the process runs,
/// such as `nft`, gets no others either.
fn keep_only_capabilities(mut needed: CapabilitySet) -> rustix::io::Result<CapabilitySet> {
    let CapabilitySets {
        effective,
        permitted,
        inheritable,
    } = thread::capabilities(None)?;
    // Some containers grant only the wider `CAP_SYS_ADMIN` for loading the XDP program.
    if needed.contains(CapabilitySet::BPF)
        && !permitted.contains(CapabilitySet::BPF | CapabilitySet::PERFMON)
    {
        needed |= CapabilitySet::SYS_ADMIN;
    }
    let [effective, permitted, inheritable] =
        [effective, permitted, inheritable].map(|set| set & needed);
    thread::set_capabilities(
        None,
        CapabilitySets {
            effective,
            permitted,
            inheritable,
        },
    )?;
    Ok(permitted)
}
