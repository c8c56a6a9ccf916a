//! Reads the machine from which a server moves in, through `ssh`, and switches it off. All that it
//! prints is untrusted.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell: it runs ssh")]

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use engine_protocol::{Listed, Listing};
use log_format::event::Mac;

use crate::Failure;
use crate::print::plain;

/// The most bytes that are read of a command's errors, and of any output but files and their list.
const MAX_TEXT_BYTES: u64 = 1 << 20;
/// A machine counts as off when `ssh` has not got in for this long.
const SILENCE: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a machine may go on answering after it was told to switch off.
const MAX_SHUTDOWN_TIME: Duration = Duration::from_secs(60);
/// The file systems whose files are copied, beside the root. Others belong to the kernel, to the
/// firmware or to another machine.
const DISK_TYPES: [&str; 9] = ["ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "jfs", "reiserfs"];
const REMOTE_TYPES: [&str; 6] = ["nfs", "nfs4", "cifs", "smb3", "ceph", "fuse.sshfs"];
/// What `tar` and `find` say about files that change while a machine serves.
const HARMLESS: [&str; 5] = [
    "No such file or directory",
    "changed as we read it",
    "File removed before",
    "File shrank",
    "socket ignored",
];
/// How the names of the services begin that run on until the last pass is over: the way in, and the
/// system below it.
const KEPT_SERVICES: &str = "ssh dropbear systemd- dbus user@ getty@ serial-getty@ console-getty container-getty \
                             NetworkManager network ifup@ dhcp wpa_ firewalld polkit auditd openvpn strongswan ipsec \
                             tailscale zerotier qemu-guest sssd nslcd iscsid multipathd";
const FACTS_SCRIPT: &str = r#"
ip -o address 2>/dev/null | while read -r _ card _ address _; do echo "address $card ${address%/*}"; done
ip -4 route show default 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/card \1/p'
for card in /sys/class/net/*; do echo "mac ${card##*/} $(cat "$card/address" 2>/dev/null)"; done
sed 's/^/mount /' /proc/mounts 2>/dev/null
sed 's/^/swap /' /proc/swaps 2>/dev/null
grep MemTotal /proc/meminfo 2>/dev/null
grep -qs '^ *[0-9]*: [0-9A-F]*:13C4 ' /proc/net/udp /proc/net/udp6 && echo sip
systemctl list-units --type=service --state=running --plain --no-legend 2>/dev/null | sed 's/^ */service /'
true"#;
const TAR_SCRIPT: &str = "cd / && exec tar --create --file=- --format=posix --numeric-owner --sparse --xattrs \
                          --xattrs-include='*' --ignore-failed-read --no-recursion --null --files-from=-";

/// A machine as `ssh` names it.
#[derive(Clone)]
pub(super) struct OldMachine(String);

/// What a machine says about itself.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Facts {
    /// Each address with the name of its card.
    addresses: Vec<(String, IpAddr)>,
    /// The address and the MAC address of the card with the default route.
    pub(super) address: Option<IpAddr>,
    pub(super) mac: Option<Mac>,
    pub(super) memory_bytes: Option<u64>,
    /// Whether a program listens on UDP port 5060.
    pub(super) serves_sip: bool,
    /// The running services that are stopped for a last pass.
    pub(super) services: Vec<String>,
    /// The folders of other machines, which are not copied.
    pub(super) remote_folders: Vec<String>,
    disk_folders: BTreeSet<String>,
    swap_files: Vec<String>,
}

impl Facts {
    fn parse(text: &str) -> Self {
        let lines = Vec::from_iter(text.lines().map(|line| Vec::from_iter(line.split_whitespace())));
        let card =
            lines.iter().find_map(|words| if let ["card", card] = words[..] { Some(card) } else { None });
        let (mut facts, path) = (Self::default(), |text: &str| text.replace("\\040", " "));
        for words in &lines {
            match words[..] {
                ["address", name, own] => {
                    facts.addresses.extend(own.parse().map(|own| (name.to_owned(), own)))
                }
                ["mac", name, mac] if Some(name) == card => facts.mac = mac.parse().ok(),
                ["mount", _, folder, kind, ..] if DISK_TYPES.contains(&kind) && folder.starts_with('/') => {
                    facts.disk_folders.insert(path(folder));
                }
                ["mount", _, folder, kind, ..] if REMOTE_TYPES.contains(&kind) => {
                    facts.remote_folders.push(path(folder))
                }
                ["swap", file, "file", ..] => facts.swap_files.push(path(file)),
                ["MemTotal:", size, _] => {
                    facts.memory_bytes = size.parse().ok().map(|own: u64| own.saturating_mul(1 << 10))
                }
                ["sip"] => facts.serves_sip = true,
                ["service", name, ..]
                    if !KEPT_SERVICES.split_whitespace().any(|start| name.starts_with(start)) =>
                {
                    facts.services.push(name.to_owned());
                }
                _ => {}
            }
        }
        let mut of_card = facts.addresses.iter().filter(|(name, _)| Some(name.as_str()) == card);
        facts.address = of_card.find(|(_, own)| own.is_ipv4()).map(|(_, own)| *own);
        facts
    }

    /// The card that has an address.
    pub(super) fn card_with(&self, address: IpAddr) -> Option<&str> {
        self.addresses.iter().find(|(_, own)| *own == address).map(|(card, _)| card.as_str())
    }
}

impl OldMachine {
    /// For clap.
    pub(super) fn parse(typed: &str) -> Result<Self, String> {
        if typed.is_empty() || typed.starts_with('-') || typed.contains(char::is_whitespace) {
            return Err(
                "name the machine as for ssh, such as root@192.0.2.25 or ssh://root@old:2222".to_owned()
            );
        }
        Ok(Self(typed.to_owned()))
    }

    pub(super) fn name(&self) -> String {
        plain(&self.0)
    }

    /// Runs a script as root, whatever the user's shell is.
    fn spawn(&self, script: &str) -> io::Result<Child> {
        let script = quoted(&format!(
            "PATH=$PATH:/usr/sbin:/sbin; export LC_ALL=C; {}",
            script.trim().replace('\n', "; ")
        ));
        let as_root = quoted(r#"[ "$(id -u)" = 0 ] && exec sh -c "$0"; exec sudo -n sh -c "$0""#);
        let mut ssh = Command::new("ssh");
        ssh.arg(&self.0).arg(format!("sh -c {as_root} {script}"));
        let started = ssh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        started.map_err(|error| {
            io::Error::other(format!("cannot run ssh, of the package openssh-client: {error}"))
        })
    }

    /// Gives a script its input, and copies up to `limit` bytes of its output.
    fn run(&self, script: &str, input: &[u8], (out, limit): (&mut dyn Write, u64)) -> io::Result<()> {
        let mut child = self.spawn(script)?;
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((mut feed, output), mut errors) = pipes.ok_or(io::ErrorKind::NotConnected)?;
        let (copied, said) = thread::scope(|scope| {
            scope.spawn(move || drop(feed.write_all(input)));
            let said = scope.spawn(move || {
                let mut said = Vec::new();
                drop(errors.by_ref().take(MAX_TEXT_BYTES).read_to_end(&mut said));
                drop(io::copy(&mut errors, &mut io::sink()));
                String::from_utf8_lossy(&said).into_owned()
            });
            let copied = io::copy(&mut output.take(limit), out).and_then(|bytes| {
                (bytes < limit).then_some(()).ok_or_else(|| io::Error::other("it sends too much"))
            });
            if copied.is_err() {
                drop(child.kill());
            }
            (copied, said.join().unwrap_or_default())
        });
        let code = child.wait()?.code();
        copied?;
        fault(code, &said).map_or(Ok(()), |why| Err(io::Error::other(plain(&format!("{why:.300}")))))
    }

    fn output(&self, what: &str, script: &str, limit: u64) -> Result<Vec<u8>, Failure> {
        let mut bytes = Vec::new();
        let ran = self.run(script, &[], (&mut bytes, limit));
        ran.map(|()| bytes).map_err(|error| anyhow!("cannot {what} {}: {error}", self.name()).into())
    }

    pub(super) fn facts(&self) -> Result<Facts, Failure> {
        Ok(Facts::parse(&String::from_utf8_lossy(&self.output("reach", FACTS_SCRIPT, MAX_TEXT_BYTES)?)))
    }

    pub(super) fn list(&self, facts: &Facts) -> Result<Listing, Failure> {
        let further = facts.disk_folders.iter().filter(|folder| *folder != "/");
        let folders = String::from_iter(further.map(|folder| format!(" {}", quoted(&format!(".{folder}")))));
        let skipped =
            ["dev", "proc", "run", "sys"].map(|folder| format!("-path './{folder}/*'")).join(" -o ");
        let script = format!(
            r"cd / && date +%s.%N && printf '\0' && exec find .{folders} -xdev \( {skipped} \) -prune -o -printf '{}'",
            Listed::FORMAT
        );
        let bytes = self.output("list the files of", &script, Listing::MAX_BYTES)?;
        let mut listing = Listing::parse(&bytes).map_err(|start| {
            anyhow!("{} has sent '{}' in place of a list of files", self.name(), plain(&start))
        })?;
        // A list without a system would have a pass remove all files of the server.
        if !listing.files.contains_key(&b"etc/passwd"[..]) {
            return Err(anyhow!("{} lists no /etc/passwd, so it shows no whole system", self.name()).into());
        }
        for file in &facts.swap_files {
            listing.files.remove(file.trim_start_matches('/').as_bytes());
        }
        Ok(listing)
    }

    /// Writes a tar archive of these paths. It fails after the archive's end if a file is missing in
    /// it that could not be read.
    pub(super) fn pack(&self, paths: &BTreeSet<Vec<u8>>, out: &mut dyn Write) -> io::Result<()> {
        let names =
            Vec::from_iter(paths.iter().flat_map(|path| [b"./", &path[..], b"\0"]).flatten().copied());
        self.run(TAR_SCRIPT, &names, (out, u64::MAX))
    }

    /// Runs `systemctl stop` or `systemctl start`.
    pub(super) fn order(&self, verb: &str, services: &[String]) -> Result<(), Failure> {
        let names = String::from_iter(services.iter().map(|name| format!(" {}", quoted(name))));
        let script = format!("systemctl {verb} --{names} || exit 2");
        self.output(&format!("{verb} the services of"), &script, MAX_TEXT_BYTES).map(drop)
    }

    /// Takes this card down at once and powers the machine off. Returns once `ssh` gets in no more.
    pub(super) fn switch_off(&self, card: Option<&str>) -> Result<(), Failure> {
        let down = card.map(|card| format!("ip link set dev {} down; ", quoted(card))).unwrap_or_default();
        let later = quoted(&format!("sleep 0.5; {down}systemctl poweroff"));
        let script = format!("setsid sh -c {later} </dev/null >/dev/null 2>&1 &");
        self.output("switch off", &script, MAX_TEXT_BYTES)?;
        let began = Instant::now();
        while began.elapsed() < MAX_SHUTDOWN_TIME {
            if !self.answers().map_err(anyhow::Error::from)? {
                return Ok(());
            }
        }
        Err(anyhow!("{} still answers a minute after it was told to switch off", self.name()).into())
    }

    fn answers(&self) -> io::Result<bool> {
        let (mut child, began) = (self.spawn("true")?, Instant::now());
        while began.elapsed() < SILENCE {
            thread::sleep(POLL_INTERVAL);
            if let Some(status) = child.try_wait()? {
                return Ok(status.success());
            }
        }
        child.kill().and_then(|()| child.wait()).map(|_| false)
    }
}

/// A text as one word of a shell.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Why a script has failed. `tar` and `find` also exit with 1 if a file changes or goes meanwhile,
/// and `tar` exits with 0 although it could not read one.
fn fault(code: Option<i32>, said: &str) -> Option<String> {
    let mut of_tools = said.lines().filter(|line| line.starts_with("tar: ") || line.starts_with("find: "));
    let has_spoken = of_tools.clone().next().is_some();
    let grave = of_tools.find(|line| !HARMLESS.iter().any(|words| line.contains(words)));
    let is_done = code == Some(0) || (code == Some(1) && has_spoken);
    let last = || said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("the connection was cut");
    grave.or_else(|| (!is_done).then(last)).map(|line| line.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_that_change_meanwhile_are_no_fault() {
        assert_eq!(fault(Some(0), "Welcome\n"), None);
        assert_eq!(
            fault(Some(1), "tar: ./a: file changed as we read it\nfind: 'b': No such file or directory"),
            None
        );
        for (code, said) in
            [(0, "tar: ./a: Warning: Cannot open: Permission denied"), (1, "sudo: a password is required")]
        {
            assert_eq!(fault(Some(code), said).as_deref(), Some(said));
        }
        assert_eq!(fault(Some(255), "").as_deref(), Some("the connection was cut"));
    }

    #[test]
    fn the_card_with_the_default_route_counts_and_the_way_in_is_not_stopped() {
        let facts = Facts::parse(
            "address lo 127.0.0.1\naddress ens18 fe80::1\naddress ens18 10.0.0.5\ncard ens18\nmac lo 00:00:00:00:00:00\n\
             mac ens18 bc:24:11:5e:7a:01\nmount /dev/sdb /srv/a\\040b xfs rw\nmount nas:/ /nas nfs4 rw\nmount proc /proc proc rw\n\
             swap /swapfile file 1 0\nMemTotal: 2048 kB\nservice ssh.service loaded\nservice asterisk.service loaded",
        );
        assert_eq!((facts.address, facts.mac), ("10.0.0.5".parse().ok(), "bc:24:11:5e:7a:01".parse().ok()));
        assert_eq!(facts.disk_folders, ["/srv/a b".to_owned()].into());
        assert_eq!(
            [facts.services, facts.remote_folders, facts.swap_files],
            [["asterisk.service"], ["/nas"], ["/swapfile"]]
        );
    }
}
