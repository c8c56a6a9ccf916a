//! A machine's files are imported in several passes, and are compared with the server's one by one.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{BufRead, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use rustix::fs::{CWD, FileType, Mode, XattrFlags, lgetxattr, lremovexattr, lsetxattr, mknodat};
use traffic::namespaces::DemoNamespace::Host1;

use super::Lab;
use crate::support::{KilledOnDrop, Scratch, output_of};

/// The id that a container's root has on its host.
const FIRST_ID: u32 = 0x7000_0000;
const NOBODY: u32 = 65_534;
const PASSES: usize = 4;
const CHANGES_IN_PASS: usize = 120;
const ACLS: [&str; 2] = ["system.posix_acl_access", "system.posix_acl_default"];
const NOTE: &str = "user.note";
/// The folders that the changes are made in: the root's own, a disk, its subvolume, and memory.
const TOPS: [&str; 4] = ["srv/plain", "srv/disk", "srv/disk/calls", "srv/odd [name]"];
const NAMES: [&[u8]; 6] = [
    b"call",
    b"a b",
    b"new\nline",
    b"\xff\xfe",
    b"-*?\\",
    b"it's",
];
const OWNERS: [u32; 6] = [0, 33, 1000, 65_535, 65_536, 234_401_104];
/// Makes the machine in its own namespaces, and keeps them until its input ends. It borrows its
/// programs from this one. Its init ends at once, and so does the test boot.
const MAKE_MACHINE: &str = r#"
    mkdir root; mount -t tmpfs root root; cd root
    mkdir -p dev etc proc sbin usr srv/plain srv/disk 'srv/odd [name]' srv/jail srv/backups
    echo root:x:0:0::/:/bin/sh >etc/passwd; : >sbin/init; : >dev/null; : >srv/backups/old.tar
    for name in bin lib lib64; do ln -s usr/$name $name; done
    mount --bind -o ro /usr usr; mount --bind /dev/null dev/null
    mount -t proc proc proc; mount -t proc proc srv/jail; mount -t tmpfs memory 'srv/odd [name]'
    truncate -s 128M ../disk; mkfs.btrfs -q ../disk >/dev/null; mount -o loop ../disk srv/disk
    btrfs -q subvolume create srv/disk/calls
    echo $$; read -r _"#;

#[test]
fn the_files_of_a_changing_machine_arrive_one_by_one_and_a_lost_disk_deletes_none() {
    let test = "the_files_of_a_changing_machine_arrive_one_by_one_and_a_lost_disk_deletes_none";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    lab.start_engine_service(Host1, false);
    lab.run("storage init --loop 1G");
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(20, |text| text.parse().unwrap());
    let mut machine = Machine::new(seed);
    machine.change();

    let first_options = "--memory 64M --isolated --exclude /usr --exclude /srv/backups/";
    let (code, output) =
        machine.import(&lab, "--exclude /usr --dry-run --disk 4K --network nowhere");
    assert!(
        code == 3 && output.contains("no network 'nowhere'") && output.contains("disk has"),
        "{output}"
    );
    let (code, output) = machine.import(&lab, &format!("{first_options} --dry-run"));
    let expected_lines = [
        "/srv/disk/calls: ",
        "/srv/jail: its file system",
        "/srv/backups, /usr: --exclude",
    ];
    assert!(
        code == 0 && expected_lines.iter().all(|phrase| output.contains(phrase)),
        "{output}"
    );
    assert!(lab.items("/vps").is_empty());

    let (_, output) = machine.import(&lab, first_options);
    assert!(output.contains("brought"), "{output}");
    let copy = lab.file("moved", "");
    for pass in 1..=PASSES {
        machine.compare(&copy, &format!("seed {seed}, pass {pass}"));
        machine.change();
        let (code, output) = machine.import(&lab, "--update --no-start");
        assert_eq!(code, 0, "{output}");
    }
    machine.compare(&copy, &format!("seed {seed}, last pass"));
    assert!(!copy.join("srv/backups").exists() && !copy.join("usr").exists());

    let voicemail = describe_all(&copy.join("srv/disk"), FIRST_ID);
    output_of(Command::new(machine.ssh()).args(["old", "umount /srv/disk"]));
    let (code, output) = machine.import(&lab, "--update --no-start");
    assert!(
        code == 3 && output.contains("/srv/disk was a mount"),
        "{output}"
    );
    let (code, output) = machine.import(&lab, "--update --no-start --exclude /srv/disk");
    assert_eq!(code, 0, "{output}");
    assert_eq!(describe_all(&copy.join("srv/disk"), FIRST_ID), voicemail);
}

struct Machine {
    _namespaces: KilledOnDrop,
    folder: Scratch,
    /// The machine's root folder, as this process reaches it.
    root: PathBuf,
    prng: TestRng,
    /// Ensures that no name is used twice.
    last_number: u32,
}

impl Machine {
    fn new(seed: u64) -> Self {
        let folder = Scratch::new("old-machine");
        let mut shell = Command::new("unshare");
        shell
            .args(["--mount", "--net", "sh", "-ec", MAKE_MACHINE])
            .current_dir(folder.path());
        let mut shell = KilledOnDrop(
            shell
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap(),
        );
        let id = BufReader::new(shell.0.stdout.take().unwrap())
            .lines()
            .next()
            .unwrap()
            .unwrap();
        let prng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let root = PathBuf::from(format!("/proc/{id}/cwd"));
        let machine = Self {
            _namespaces: shell,
            folder,
            root,
            prng,
            last_number: 0,
        };
        let inside = format!("nsenter --target {id} --mount --net --wd chroot . /bin/sh -c");
        fs::write(machine.ssh(), format!("#!/bin/sh\nexec {inside} \"$2\"\n")).unwrap();
        fs::set_permissions(machine.ssh(), Permissions::from_mode(0o755)).unwrap();
        machine
    }

    fn ssh(&self) -> PathBuf {
        self.folder.path().join("ssh")
    }

    /// The exit code of a pass, and all that it prints.
    fn import(&self, lab: &Lab, options: &str) -> (i32, String) {
        let path = format!(
            "{}:{}",
            self.folder.path().display(),
            std::env::var("PATH").unwrap()
        );
        let mut command = lab.command(
            Host1,
            &format!("server import --from-ssh old --as moved {options}"),
        );
        let output = command.env("PATH", path).output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    fn compare(&self, copy: &Path, when: &str) {
        for top in TOPS {
            let original = describe_all(&self.root.join(top), 0);
            let copied = describe_all(&copy.join(top), FIRST_ID);
            for path in original.keys().chain(copied.keys()) {
                assert_eq!(
                    copied.get(path),
                    original.get(path),
                    "{when}: {top}/{}",
                    path.display()
                );
            }
        }
    }

    fn random_below(&mut self, limit: usize) -> usize {
        self.prng.next_u32() as usize % limit
    }

    fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.random_below(choices.len())].clone()
    }

    fn change(&mut self) {
        for _ in 0..CHANGES_IN_PASS {
            let top = self.one_of(&TOPS);
            let top = self.root.join(top);
            let mut paths = paths_below(&top);
            paths.retain(|path| !path.strip_prefix(&top).unwrap().starts_with("calls"));
            let mut folders = paths.clone();
            folders.retain(|path| path.symlink_metadata().unwrap().is_dir());
            folders.push(top);
            self.last_number += 1;
            let name = [self.one_of(&NAMES), self.last_number.to_string().as_bytes()].concat();
            let new = self.one_of(&folders).join(OsStr::from_bytes(&name));
            if paths.is_empty() || self.random_below(3) == 0 {
                self.make(&new);
            } else {
                let path = self.one_of(&paths);
                self.alter(&path, &new);
            }
        }
    }

    fn make(&mut self, path: &Path) {
        match self.random_below(8) {
            0..3 => fs::create_dir(path).unwrap(),
            3 => symlink(format!("../to {}", self.last_number), path).unwrap(),
            4 => mknodat(CWD, path, FileType::Fifo, Mode::RUSR, 0).unwrap(),
            _ => {
                let hole = self.one_of(&[0, 0, 70_000]);
                File::create(path)
                    .unwrap()
                    .write_all_at(&self.prng.next_u64().to_le_bytes(), hole)
                    .unwrap();
            }
        }
    }

    /// `unused` is a free name on the same file system.
    fn alter(&mut self, path: &Path, unused: &Path) {
        let metadata = path.symlink_metadata().unwrap();
        let has_attributes = metadata.is_file() || metadata.is_dir();
        match self.random_below(10) {
            0 | 1 if metadata.is_dir() && !unused.starts_with(path) => {
                fs::rename(path, unused).unwrap()
            }
            // GNU tar makes a pipe of each name.
            0 | 1 if metadata.is_file() || metadata.is_symlink() => {
                fs::hard_link(path, unused).unwrap()
            }
            2 => {
                if metadata.is_dir() {
                    fs::remove_dir_all(path)
                } else {
                    fs::remove_file(path)
                }
                .unwrap();
                if self.random_below(2) == 0 {
                    self.make(path);
                }
            }
            3 => lchown(path, Some(self.one_of(&OWNERS)), Some(self.one_of(&OWNERS))).unwrap(),
            4 if !metadata.is_symlink() => {
                fs::set_permissions(
                    path,
                    Permissions::from_mode(self.random_below(0o10_000) as u32),
                )
                .unwrap();
            }
            // Only the inode's ctime shows this change.
            5 if metadata.is_file() => {
                let file = File::options().write(true).open(path).unwrap();
                file.write_all_at(&self.prng.next_u32().to_le_bytes(), 0)
                    .unwrap();
                file.set_modified(metadata.modified().unwrap()).unwrap();
            }
            6 | 7 if has_attributes => {
                let name = if metadata.is_dir() {
                    self.one_of(&ACLS)
                } else {
                    ACLS[0]
                };
                lsetxattr(
                    path,
                    name,
                    &acl_for(self.one_of(&OWNERS[..4])),
                    XattrFlags::empty(),
                )
                .unwrap();
            }
            // An older kernel has no such attributes in memory.
            8 if has_attributes => _ = lsetxattr(path, NOTE, b"heard", XattrFlags::empty()),
            9 => {
                for name in ACLS.iter().chain([&NOTE]) {
                    let _ = lremovexattr(path, *name);
                }
            }
            _ => {}
        }
    }
}

/// An ACL that lets one further user read, in the kernel's form.
fn acl_for(user: u32) -> Vec<u8> {
    let mut acl = 2_u32.to_le_bytes().to_vec();
    for (tag, id) in [
        (1_u8, u32::MAX),
        (2, user),
        (4, u32::MAX),
        (0x10, u32::MAX),
        (0x20, u32::MAX),
    ] {
        acl.extend([tag, 0, 4, 0]);
        acl.extend(id.to_le_bytes());
    }
    acl
}

fn paths_below(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if entry.file_type().unwrap().is_dir() {
            paths.extend(paths_below(&entry.path()));
        }
        paths.push(entry.path());
    }
    paths.sort();
    paths
}

/// All that a container can see of each path. `first_id` is the id of its root.
fn describe_all(top: &Path, first_id: u32) -> BTreeMap<PathBuf, String> {
    let mut first_names = BTreeMap::new();
    let mut described = BTreeMap::new();
    for path in paths_below(top) {
        let metadata = path.symlink_metadata().unwrap();
        let name = path.strip_prefix(top).unwrap().to_owned();
        let first_name = first_names
            .entry((metadata.dev(), metadata.ino()))
            .or_insert_with(|| name.clone());
        let owner = [metadata.uid(), metadata.gid()].map(|id| id - first_id);
        let mut mode = metadata.mode();
        if owner.iter().any(|id| *id > 65_535) {
            mode &= if metadata.is_dir() { !0o4000 } else { !0o6000 };
        }
        let owner = owner.map(|id| if id > 65_535 { NOBODY } else { id });
        let contents = if metadata.is_file() {
            fs::read(&path).unwrap()
        } else {
            Vec::new()
        };
        let data = Vec::from_iter(contents.iter().enumerate().filter(|(_, byte)| **byte != 0));
        let attributes = [ACLS[0], ACLS[1], NOTE].map(|name| attribute(&path, name, first_id));
        let time = metadata.modified().unwrap();
        let target = fs::read_link(&path).ok();
        let length = contents.len();
        let text = format!(
            "{mode:o} {owner:?} {time:?} {first_name:?} {target:?} {attributes:?} {length} {data:?}"
        );
        described.insert(name, text);
    }
    described
}

fn attribute(path: &Path, name: &str, first_id: u32) -> Option<Vec<u8>> {
    let mut value = vec![0; 256];
    let length = lgetxattr(path, name, value.as_mut_slice()).ok()?;
    value.truncate(length);
    // The second rule of each ACL here names a user.
    if name != NOTE
        && let Some(id) = value.get_mut(16..20)
    {
        let inside = u32::from_le_bytes(id.try_into().unwrap()) - first_id;
        id.copy_from_slice(&inside.to_le_bytes());
    }
    Some(value)
}
