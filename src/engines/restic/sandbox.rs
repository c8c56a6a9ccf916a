//! Starts restic with its own root folder and user namespace.
//!
//! The root contains only the system's programs, one server's files and the repository, so no link
//! in a backup leads to a file of the host. It is in memory, so the keys in it vanish when restic
//! exits. In the namespace, a container's files have the owners that the container sees.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};

use crate::engine::{FIRST_ID, IDS};
use crate::program;

/// The path of a repository in a folder, as restic sees it.
pub(super) const REPOSITORY: &str = "/repository";
/// The path of the files that restic saves or restores.
pub(super) const SERVER: &str = "/server";
/// The CA certificates that restic trusts.
pub(super) const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The line that the sandbox prints when it waits for [`release`].
pub(super) const READY: &[u8] = b"ready";
/// The files of the host that restic needs to reach a server.
const NETWORK_FILES: [&str; 3] = ["/etc/resolv.conf", "/etc/hosts", CERTIFICATES];

/// The script that builds the sandbox. It detaches the old root, whose copies of the pools' mounts
/// would keep ZFS busy.
const SCRIPT: &str = r#"set -e
mount -n -t tmpfs -o mode=700,size=2g,nosuid restic "$1"
cd "$1"
mkdir -p cache dev etc/ssh etc/ssl/certs old proc repository server tmp
for name in usr bin sbin lib lib64; do
    if [ -L "/$name" ]; then
        cp -P "/$name" .
    elif [ -d "/$name" ]; then
        mkdir "$name"
        mount -n --bind -o ro "/$name" "$name"
    fi
done
: >restic >dev/null
mount -n --bind -o ro /dev/null dev/null
mount -n --bind -o ro "$2" restic
mount -n --bind "$3" cache
[ -z "$4" ] || mount -n --bind "$4" server
[ -z "$5" ] || mount -n --rbind -o "$6" "$5" repository
mount -n -t proc proc proc
echo "$7" >proc/sys/kernel/hostname
shift 7
pivot_root . old
cd /server
umount -n -c -l /old /proc
exec unshare --user --keep-caps setpriv --pdeathsig KILL \
    sh -c 'echo ready && read -r go && exec "$@"' sh "$@""#;

/// The parts of the host that are visible in a sandbox.
pub(super) struct Mounts<'a> {
    /// An empty folder, on which the sandbox's root is mounted.
    pub(super) root: &'a Path,
    pub(super) program: &'a Path,
    pub(super) cache: &'a Path,
    pub(super) server: Option<&'a Path>,
    pub(super) repository: Option<&'a Path>,
    pub(super) may_write_repository: bool,
    /// The name that restic writes into its locks.
    pub(super) host_name: &'a str,
    pub(super) has_own_pids: bool,
}

/// The command that makes a sandbox. Further arguments are restic's.
pub(super) fn command(mounts: &Mounts<'_>) -> Command {
    let mut command = program::command("unshare");
    command
        .env_clear()
        .envs(program::proxy_variables())
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    command.envs([
        ("LC_ALL", "C"),
        ("TZ", "UTC"),
        ("HOME", "/"),
        ("RESTIC_CACHE_DIR", "/cache"),
    ]);
    command
        .args(["--mount", "--uts", "sh", "-c", SCRIPT, "sh"])
        .args([mounts.root, mounts.program, mounts.cache]);
    command.args([mounts.server, mounts.repository].map(|folder| folder.unwrap_or(Path::new(""))));
    command
        .arg(if mounts.may_write_repository {
            "rw"
        } else {
            "ro"
        })
        .arg(mounts.host_name);
    if mounts.has_own_pids {
        command.args(["unshare", "--pid", "--kill-child"]);
    }
    command.arg("/restic");
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Writes a waiting sandbox's id maps and these files, and lets restic start. Returns restic's
/// standard input.
pub(super) fn release<'a>(
    child: &mut Child,
    files: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> io::Result<ChildStdin> {
    let process = PathBuf::from(format!("/proc/{}", child.id()));
    // Map the host's root, which owns the repository, to the first id after the container's range.
    // restic runs as that user.
    for map in ["uid_map", "gid_map"] {
        fs::write(
            process.join(map),
            format!("0 {FIRST_ID} {IDS}\n{IDS} 0 1\n"),
        )?;
    }
    let write = |path: &str, contents: &[u8]| {
        let mut options = File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        options
            .open(process.join(format!("root{path}")))?
            .write_all(contents)
    };
    // `ssh` refuses to run as a user without a name.
    write(
        "/etc/passwd",
        format!("palisade:x:{IDS}:{IDS}::/:/bin/sh\n").as_bytes(),
    )?;
    for path in NETWORK_FILES {
        fs::read(path).map_or(Ok(()), |contents| write(path, &contents))?;
    }
    for (path, contents) in files {
        write(path, contents)?;
    }
    let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    input.write_all(b"\n").map(|()| input)
}
