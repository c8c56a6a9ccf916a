//! Subvolumes that a guest has made in its volume on btrfs.

use std::path::Path;

use engines::stores::Work;
use log_format::event::{PoolSite, StoreKind};

use crate::host::{Host, MIB, VPS, point, shipment};
use crate::machine::{isolated, sh};

/// Nested, read-only, without copy on write, a snapshot of another, and with hostile names.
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
        let (a, b) = (Host::serving("a", StoreKind::Btrfs).await, Host::serving("b", StoreKind::Btrfs).await);
        a.create(MIB);
        let inside = |script: &str| sh(&format!("cd {}; {script}", a.volume().display()));
        sh("mkdir /mnt/outside");
        inside(SUBVOLUMES);
        for (number, base) in [(1, None), (2, Some(1)), (3, Some(2))] {
            let expected = describe(&a.volume());
            // As soon as it runs again, the guest writes, and makes files beside the copies.
            let pause = |instant: &mut dyn FnMut() -> _| {
                let result = instant();
                inside(&format!(
                    "echo later >> spool/in/a/mail; for n in $(seq 40); do ln -s $n {number}-$n; done"
                ));
                result
            };
            a.store.snapshot_paused(VPS, point(number), &pause, &Work::default()).unwrap();
            let sent = a.ship(&b, &shipment(number, base)).await.unwrap();
            assert!(sent.fallback.is_none() && (base.is_none() || sent.rate.bytes < MIB as u64), "{sent:?}");
            assert_eq!(describe(&b.restore(VPS, number)), expected);
            b.store.wipe(VPS).unwrap();
        }
        let expected = describe(&a.volume());
        a.snapshot(4);
        a.store.wipe(VPS).unwrap();
        assert_eq!(describe(&a.restore(VPS, 4)), expected);
        a.store.wipe(VPS).unwrap();
        (1..=4).for_each(|number| a.store.drop_snapshot(VPS, point(number)).unwrap());
        assert_eq!(a.contents() + &sh("ls /mnt/outside"), "");
    });
}

#[test]
fn one_that_cannot_be_copied_fails_the_snapshot_by_its_path() {
    isolated(async {
        let host = Host::new("a", StoreKind::Btrfs, &PoolSite::Loop(256 << 20));
        host.create(MIB);
        let volume = host.volume().display().to_string();
        sh(&format!("cd {volume}; btrfs subvolume create covered; mount -t tmpfs other covered"));
        let problem = host.store.snapshot(VPS, point(1), None, &Work::default()).unwrap_err();
        assert!(problem.detail.contains("the subvolume '/covered'"), "{problem}");
        assert!(!host.contents().contains(&point(1).to_string()), "{}", host.contents());
    });
}
