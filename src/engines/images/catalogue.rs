//! The catalogue of container templates that a host can build itself.
//!
//! A small template is made from the host's own programs. A large one is unpacked from a cached
//! [`Archive`] of Debian's packages. [`personalise`] then adds what differs between servers.

mod archive;
mod debian;
mod telephone;
mod units;

use std::path::{Path, PathBuf};

use engine_protocol::GuestSetup;
use log_format::event::{EngineKind, MissingPrerequisite, Problem, Template};

pub(crate) use self::archive::Archive;
use self::debian::System;
pub(crate) use self::telephone::{TEST_ACCOUNT, TEST_PASSWORD_FILE};
pub(super) use self::units::{keep_addresses, mask_units};
use super::programs;
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, missing, quoted};
use crate::program::{self, first_missing_program};
use crate::volume::launch::{Launch, SIGTERM};
use crate::volume::root::{Access, Root};

struct Recipe {
    name: &'static str,
    about: &'static str,
    source: Source,
}

/// Where the files of a template come from.
enum Source {
    /// The files are copied from the host by this function.
    Host(fn(&Root, &CallContext) -> Result<Launch, Problem>),
    /// The files are installed from Debian's packages.
    Packages(&'static System),
}

static RECIPES: [Recipe; 5] = [
    Recipe {
        name: "busybox",
        about: "A shell and small tools; it runs the programs in /etc/services.d.",
        source: Source::Host(build_busybox),
    },
    Recipe {
        name: "registrar",
        about: "A SIP registrar to try things with: UDP port 5060, accounts 100 to 119, passwords like Kx7-100-vQ.",
        source: Source::Host(build_registrar),
    },
    Recipe {
        name: "debian",
        about: "A small Debian of the host's release, with systemd; the first server takes some minutes to download.",
        source: Source::Packages(&debian::PLAIN),
    },
    Recipe {
        name: "asterisk",
        about: "Asterisk 22 from Debian 14 (forky): accounts 100 and 101, echo at 600, voicemail and TLS.",
        source: Source::Packages(&telephone::ASTERISK),
    },
    Recipe {
        name: "kamailio",
        about: "Kamailio 6.0 with rtpengine from Debian 13 (trixie): accounts 100 and 101, echo at 600 and TLS.",
        source: Source::Packages(&telephone::KAMAILIO),
    },
];

impl Recipe {
    fn find(name: &str) -> Result<&'static Self, Problem> {
        RECIPES
            .iter()
            .find(|recipe| recipe.name == name)
            .ok_or_else(|| {
                let names = RECIPES.each_ref().map(|recipe| recipe.name).join(", ");
                invalid(format!(
                    "{} is not a template; the catalogue has {names}",
                    quoted(name)
                ))
            })
    }

    /// The program that this host lacks to build the template.
    fn missing_prerequisite(&self) -> Option<MissingPrerequisite> {
        first_missing_program(match self.source {
            Source::Host(_) => &[("busybox", "busybox-static")],
            Source::Packages(_) => &[("mmdebstrap", "mmdebstrap debian-archive-keyring")],
        })
    }

    fn usable_source(&self) -> Result<&Source, Problem> {
        self.missing_prerequisite()
            .map_or(Ok(&self.source), |prerequisite| Err(missing(prerequisite)))
    }
}

/// All templates, each with what this host is missing to build or run it.
pub(crate) fn templates(missing_for_engine: Option<&MissingPrerequisite>) -> Vec<Template> {
    let describe = |recipe: &Recipe| Template {
        name: recipe.name.to_owned(),
        engine: EngineKind::Lxc,
        about: recipe.about.to_owned(),
        missing_prerequisite: missing_for_engine
            .cloned()
            .or_else(|| recipe.missing_prerequisite()),
    };
    RECIPES.iter().map(describe).collect()
}

/// Refuses a setup that does not suit the template. Call it before the download, which is slow.
pub(super) fn check_setup(name: &str, setup: &GuestSetup) -> Result<(), Problem> {
    if matches!(Recipe::find(name)?.source, Source::Packages(system) if system.is_telephone_system)
    {
        return telephone::check_accounts(name, &setup.accounts);
    }
    if setup.accounts.is_empty() {
        return Ok(());
    }
    Err(invalid(format!(
        "the template {} is no telephone system, so it takes no accounts",
        quoted(name)
    )))
}

/// Opens the template's archive, and first builds it if it is missing or old. Returns `None` if the
/// template is small and has no archive, so [`build`] makes it for each server.
pub(crate) fn open_archive(
    name: &str,
    cache: &Path,
    context: &CallContext,
) -> Result<Option<Archive>, Problem> {
    match Recipe::find(name)?.usable_source()? {
        Source::Host(_) => Ok(None),
        Source::Packages(system) => Archive::open_or_build(system, cache, context).map(Some),
    }
}

/// Writes all files that are the same for each server from the template.
pub(super) fn build(
    name: &str,
    root: &Root,
    cache: &Path,
    context: &CallContext,
) -> Result<Launch, Problem> {
    match Recipe::find(name)?.usable_source()? {
        Source::Host(build) => build(root, context),
        Source::Packages(system) => {
            Archive::open_or_build(system, cache, context)?.unpack(root, context)
        }
    }
}

/// Writes what belongs to one new server, after [`build`] or [`Archive::unpack`].
pub(super) fn personalise(name: &str, root: &Root, setup: &GuestSetup) -> Result<(), Problem> {
    check_setup(name, setup)?;
    let Source::Packages(system) = Recipe::find(name)?.source else {
        return Ok(());
    };
    if system.is_telephone_system {
        telephone::write_accounts(name, root, &setup.accounts)?;
    }
    debian::personalise(root, setup)
}

fn build_busybox(root: &Root, context: &CallContext) -> Result<Launch, Problem> {
    let path = program::run(
        program::command("sh").args(["-c", "command -v busybox"]),
        context,
    )?;
    programs::install(root, Path::new(path.trim()), "bin/busybox", context)?;
    let tools = program::run(program::command("busybox").arg("--list"), context)?;
    for tool in tools.lines().filter(|tool| *tool != "busybox") {
        let link = Path::new("bin").join(tool);
        root.create_symlink(&link, Access::root(0o777), Path::new("busybox"))
            .failed_to("link the tools of busybox")?;
    }
    for (folder, mode) in [
        ("etc/services.d", 0o755),
        ("root", 0o700),
        ("tmp", 0o1777),
        ("var/log", 0o755),
    ] {
        let resolved = root
            .open_or_create_folder(Path::new(folder))
            .and_then(|_| root.resolve(Path::new(folder)));
        resolved
            .and_then(|spot| Access::root(mode).apply(&spot.path))
            .failed_to(format_args!("make /{folder}"))?;
    }
    root.write_text(
        "etc/passwd",
        Access::root(0o644),
        "root:x:0:0:root:/root:/bin/sh\n",
    )?;
    root.write_text("etc/group", Access::root(0o644), "root:x:0:\n")?;
    root.write_text("etc/shadow", Access::root(0o600), "root:*:::::::\n")?;
    root.write_text(
        "etc/hosts",
        Access::root(0o644),
        "127.0.0.1 localhost\n::1 localhost\n",
    )?;
    root.write_text("sbin/init", Access::root(0o755), include_str!("init.sh"))?;
    Ok(Launch::of_init(SIGTERM))
}

fn build_registrar(root: &Root, context: &CallContext) -> Result<Launch, Problem> {
    let launch = build_busybox(root, context)?;
    // The path in /proc stays valid when an upgrade replaces the program's file.
    let this_program = PathBuf::from(format!("/proc/{}/exe", std::process::id()));
    programs::install(root, &this_program, "usr/bin/palisade", context)?;
    root.write_text(
        "etc/services.d/registrar",
        Access::root(0o755),
        "#!/bin/sh\nexec /usr/bin/palisade registrar\n",
    )?;
    Ok(launch)
}
