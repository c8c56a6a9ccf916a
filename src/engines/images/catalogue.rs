//! The catalogue of container templates that a host can build itself: busybox, registrar, debian.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, TryLockError};
use std::time::Duration;

use log_format::event::{EngineKind, MissingPrerequisite, Problem, Template};

use super::root::{Access, Root};
use super::{layer, programs};
use crate::lxc::launch::{Launch, SIGTERM, SYSTEMD_HALT};
use crate::problem::{IoContext, first_missing_program, invalid, missing, quoted};
use crate::process::wait_for;
use crate::records;
use crate::stores::{CallContext, program};

/// A cached archive of Debian that is older than this is rebuilt, to get security updates.
const CACHE_LIFETIME: Duration = Duration::from_secs(14 * 24 * 3_600);
/// The script that builds Debian. It keeps the host's name and machine id out of the archive.
const MMDEBSTRAP_SCRIPT: &str = r#"umask 022; exec mmdebstrap --quiet --mode=root --variant=apt --format=tar \
    --include=systemd-sysv,dbus,iproute2,procps,ca-certificates \
    --customize-hook='rm -f "$1/etc/hostname" "$1/var/lib/dbus/machine-id"; : >"$1/etc/machine-id"' "$@""#;

struct Recipe {
    name: &'static str,
    about: &'static str,
    /// The programs that the build needs, each with its Debian package.
    needs: &'static [(&'static str, &'static str)],
    build: fn(&Root, &Path, &CallContext) -> Result<Launch, Problem>,
}

const RECIPES: [Recipe; 3] = [
    Recipe {
        name: "busybox",
        about: "A shell and small tools; it runs the programs in /etc/services.d.",
        needs: &[("busybox", "busybox-static")],
        build: build_busybox,
    },
    Recipe {
        name: "registrar",
        about: "A SIP registrar to try things with: UDP port 5060, accounts 100 to 119, passwords like Kx7-100-vQ.",
        needs: &[("busybox", "busybox-static")],
        build: build_registrar,
    },
    Recipe {
        name: "debian",
        about: "A minimal Debian with systemd; the first server takes some minutes to download.",
        needs: &[("mmdebstrap", "mmdebstrap debian-archive-keyring")],
        build: build_debian,
    },
];

/// All templates, each with what this host is missing to build or run it.
pub(crate) fn templates(engine_lack: Option<&MissingPrerequisite>) -> Vec<Template> {
    let describe = |recipe: &Recipe| Template {
        name: recipe.name.to_owned(),
        engine: EngineKind::Lxc,
        about: recipe.about.to_owned(),
        lack: engine_lack.cloned().or_else(|| first_missing_program(recipe.needs)),
    };
    RECIPES.iter().map(describe).collect()
}

pub(super) fn build(name: &str, root: &Root, cache: &Path, context: &CallContext) -> Result<Launch, Problem> {
    let recipe = RECIPES.iter().find(|recipe| recipe.name == name).ok_or_else(|| {
        let names = RECIPES.map(|recipe| recipe.name).join(", ");
        invalid(format!("{} is not a template; the catalogue has {names}", quoted(name)))
    })?;
    first_missing_program(recipe.needs)
        .map_or_else(|| (recipe.build)(root, cache, context), |lack| Err(missing(lack)))
}

fn build_busybox(root: &Root, _: &Path, context: &CallContext) -> Result<Launch, Problem> {
    let path = program::run(program::command("sh").args(["-c", "command -v busybox"]), context)?;
    programs::install(root, Path::new(path.trim()), "bin/busybox", context)?;
    let tools = program::run(program::command("busybox").arg("--list"), context)?;
    for tool in tools.lines().filter(|tool| *tool != "busybox") {
        let link = Path::new("bin").join(tool);
        root.link(&link, Access::root(0o777), Path::new("busybox")).doing("link the tools of busybox")?;
    }
    for (folder, mode) in [("etc/services.d", 0o755), ("root", 0o700), ("tmp", 0o1777), ("var/log", 0o755)] {
        let made = root.folder(Path::new(folder)).and_then(|_| root.resolve(Path::new(folder)));
        made.and_then(|spot| Access::root(mode).apply(&spot.path)).doing(format_args!("make /{folder}"))?;
    }
    root.write_text("etc/passwd", Access::root(0o644), "root:x:0:0:root:/root:/bin/sh\n")?;
    root.write_text("etc/group", Access::root(0o644), "root:x:0:\n")?;
    root.write_text("etc/shadow", Access::root(0o600), "root:*:::::::\n")?;
    root.write_text("etc/hosts", Access::root(0o644), "127.0.0.1 localhost\n::1 localhost\n")?;
    root.write_text("sbin/init", Access::root(0o755), include_str!("init.sh"))?;
    Ok(Launch::of_init(SIGTERM))
}

fn build_registrar(root: &Root, cache: &Path, context: &CallContext) -> Result<Launch, Problem> {
    let launch = build_busybox(root, cache, context)?;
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

fn build_debian(root: &Root, cache: &Path, context: &CallContext) -> Result<Launch, Problem> {
    static BUILDING: Mutex<()> = Mutex::new(());
    let mut lock = None;
    wait_for(Duration::MAX, || {
        lock = Some(BUILDING.try_lock()).filter(|lock| !matches!(lock, Err(TryLockError::WouldBlock)));
        lock.is_some() || context.check().is_err()
    });
    context.check()?;
    let path = cache.join("debian.tar");
    let age = fs::metadata(&path).and_then(|found| found.modified()).ok().and_then(|at| at.elapsed().ok());
    if age.is_none_or(|age| age > CACHE_LIFETIME) {
        match bootstrap(&path, &cache.join("building"), context) {
            Err(problem) if path.exists() => tracing::warn!("using an old archive of Debian: {problem}"),
            other => other?,
        }
    }
    let archive = File::open(&path).doing("open the archive of Debian")?;
    drop(lock);
    layer::apply(BufReader::new(archive), root, context)?;
    // A container may not mount these file systems. Their units are masked, or systemd would report
    // itself as degraded.
    for name in ["config", "debug", "tracing"] {
        let unit = PathBuf::from(format!("etc/systemd/system/sys-kernel-{name}.mount"));
        root.link(&unit, Access::root(0o777), Path::new("/dev/null")).doing("mask a unit")?;
    }
    Ok(Launch::of_init(SYSTEMD_HALT))
}

fn bootstrap(archive: &Path, scratch: &Path, context: &CallContext) -> Result<(), Problem> {
    records::remove(scratch).and_then(|()| fs::create_dir(scratch)).doing("make room for Debian")?;
    let draft = scratch.join("debian.tar");
    // The build has its own namespaces, so that its mounts and processes end with it.
    let mut command = program::command("unshare");
    command.args([
        "--mount",
        "--pid",
        "--mount-proc",
        "--kill-child",
        "sh",
        "-c",
        MMDEBSTRAP_SCRIPT,
        "build",
    ]);
    let built = program::run(command.env("TMPDIR", scratch).arg(debian_suite()).arg(&draft), context)
        .and_then(|_| {
            File::open(&draft).and_then(|file| file.sync_all()).doing("keep the archive of Debian")?;
            fs::rename(&draft, archive).doing("keep the archive of Debian")
        });
    built.and(records::remove(scratch).doing("remove what built Debian"))
}

/// The Debian release to build: the host's own if it runs Debian, since it has that release's keys.
fn debian_suite() -> String {
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let name = release.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME="));
    name.filter(|_| release.lines().any(|line| line == "ID=debian")).unwrap_or("stable").to_owned()
}
