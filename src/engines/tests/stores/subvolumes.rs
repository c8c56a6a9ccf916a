//! Subvolumes that a guest has made in its volume on btrfs.

use std::cell::RefCell;
use std::path::Path;

use engines::stores::CallContext;
use log_format::event::StoreKind;
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::host::{Host, MIB, SERVER, point, transfer_request};
use crate::machine::{isolated, sh};

/// A script that creates subvolumes: nested, read-only, without copy on write, a snapshot of
/// another, and some with hostile names.
const SUBVOLUMES: &str = r#"new() { btrfs -q subvolume create "$@"; }
    mkdir -p var/lib; new var/lib/db; chattr +C var/lib/db; new spool; mkdir spool/in; new spool/in/a; new spool/in/b
    head -c 2M /dev/urandom > var/lib/db/table; head -c 2M /dev/urandom > spool/call.wav; echo one > spool/in/a/mail
    odd=$(printf -- '-odd \377\nname'); new "./$odd"; echo two > "./$odd/file"
    ln spool/call.wav spool/hard; ln -s /mnt/outside spool/link; mkfifo spool/fifo; truncate -s 1G spool/in/b/sparse
    chown -h 7:8 spool spool/link spool/call.wav; chmod 2750 spool; chmod 4711 spool/call.wav
    python3 -c 'import os; [os.setxattr(path, "user.note", b"kept") for path in ("spool", "spool/call.wav")]'
    btrfs -q subvolume snapshot -r spool/in/a old; btrfs property set spool ro true"#;

/// All that a copy must keep of the files in a folder.
fn describe(folder: &Path) -> String {
    sh(&format!(
        r#"cd {}; {{ find . -mindepth 1 -printf '%p %y %m %U:%G %T@ %l\n'; find . -type f -printf '%p %n %s\n'
        find . -type f -size -9M -exec cksum {{}} +; }} | cat -v | sort
        python3 -c 'import os; print([os.getxattr(path, "user.note") for path in ("spool", "spool/call.wav")])'"#,
        folder.display()
    ))
}

#[test]
fn they_arrive_as_plain_folders_and_are_not_sent_twice() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        a.create_volume(MIB);
        let inside = |script: &str| sh(&format!("cd {}; {script}", a.volume().display()));
        sh("mkdir /mnt/outside");
        inside(SUBVOLUMES);
        for (number, base) in [(1, None), (2, Some(1)), (3, Some(2))] {
            let expected = RefCell::new(String::new());
            let pause = |instant: &mut dyn FnMut() -> _| {
                if number == 2 {
                    inside(
                        "mv var/lib var/moved; btrfs subvolume create var/moved/db/late; echo 3 > var/moved/db/late/file",
                    );
                }
                expected.replace(describe(&a.volume()));
                let result = instant();
                // As soon as it runs again, the guest writes, and makes files beside the copies.
                inside(&format!(
                    "echo later >> spool/in/a/mail; for n in $(seq 40); do ln -s $n {number}-$n; done"
                ));
                result
            };
            a.store
                .snapshot_paused(SERVER, point(number), &pause, &CallContext::default())
                .unwrap();
            let sent = a.ship(&b, &transfer_request(number, base)).await.unwrap();
            assert!(
                sent.fallback.is_none() && (base.is_none() || sent.rate.bytes < MIB as u64),
                "{sent:?}"
            );
            assert_eq!(describe(&b.restore(SERVER, number)), expected.take());
            b.store.wipe(SERVER).unwrap();
        }
        let expected = describe(&a.volume());
        a.snapshot(4);
        a.store.wipe(SERVER).unwrap();
        assert_eq!(describe(&a.restore(SERVER, 4)), expected);
        a.store.wipe(SERVER).unwrap();
        for number in 1..=4 {
            a.store.drop_snapshot(SERVER, point(number)).unwrap();
        }
        assert_eq!(a.contents() + &sh("ls /mnt/outside"), "");
    });
}

#[test]
fn one_that_cannot_be_copied_fails_only_its_own_snapshot_and_is_named() {
    isolated(async {
        let host = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        host.create_volume(MIB);
        let inside = |script: &str| sh(&format!("cd {}; {script}", host.volume().display()));
        inside("btrfs subvolume create own; echo kept > own/file; mount -t tmpfs other own");
        let problem = host
            .store
            .snapshot(SERVER, point(1), None, &CallContext::default())
            .unwrap_err();
        assert!(
            problem.detail.contains("/own' may hide a subvolume"),
            "{problem}"
        );
        inside("umount own");

        // A path of over 4,096 bytes in a neighbour's volume.
        let neighbour = ServerId::new([0xc1; 16]);
        let draft = host
            .store
            .draft(neighbour, None, &CallContext::default())
            .unwrap()
            .display()
            .to_string();
        sh(&format!(
            "cd {draft}; half=$(printf '%0250d/' $(seq 9)); mkdir -p deep/$half more/$half
            btrfs subvolume create more/$half/far; mv more deep/$half"
        ));
        for (number, base) in [(1, None), (3, Some(1))] {
            host.snapshot(number);
            assert_eq!(
                host.ship(&b, &transfer_request(number, base))
                    .await
                    .unwrap()
                    .base,
                base.map(point)
            );
        }
        assert_eq!(
            sh(&format!("cat {}/own/file", b.restore(SERVER, 3).display())),
            "kept"
        );
        host.store.finish(neighbour).unwrap();
        let problem = host
            .store
            .snapshot(neighbour, point(2), None, &CallContext::default())
            .unwrap_err();
        assert!(
            problem.detail.contains("the subvolume '…/far'"),
            "{problem}"
        );
        assert!(!host.contents().contains(&point(2).to_string()));
    });
}

#[test]
fn a_volume_is_unchanged_only_until_its_next_write() {
    isolated(async {
        let host = Host::serving("a", StoreKind::Btrfs).await;
        host.create_volume(MIB);
        let inside = |script: &str| sh(&format!("cd {}; {script}", host.volume().display()));
        inside("echo old > note; sync");
        let writes = [
            "echo new 1<> note",
            "chmod 600 note",
            "python3 -c 'import mmap; file = open(\"note\", \"r+b\"); mmap.mmap(file.fileno(), 0)[0] = 7'",
            "rm note",
            "btrfs subvolume create own",
        ];
        for (number, write) in (1..).zip(writes) {
            host.snapshot(number);
            let is_unchanged = |round| {
                host.store
                    .is_unchanged(SERVER, point(number), Timestamp::from_seconds(round))
                    .unwrap()
            };
            assert!(is_unchanged(2 * u64::from(number)), "before {write}");
            inside(write);
            assert!(!is_unchanged(2 * u64::from(number) + 1), "after {write}");
        }
    });
}
