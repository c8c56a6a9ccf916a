//! What only btrfs can do, or get wrong.

use std::io::{BufRead, Read};

use engine_protocol::TransferRequest;
use engines::stores::{CallContext, Incoming, Pools, Snapshot, StreamHeader};
use engines::streams;
use log_format::event::{PoolSite, Problem, StoreKind};

use crate::host::{Host, MIB, POOL, SERVER, connection, point, ship, transfer_request};
use crate::machine::{isolated, noise, sh};

fn snapshot_path(host: &Host, number: u16) -> String {
    format!(
        "{}/pools/main/mount/palisade/points/{SERVER}-{}",
        host.client.directory().display(),
        point(number)
    )
}

#[test]
fn an_idle_volume_costs_under_4_kib_more_than_btrfs_send() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        a.create_volume(MIB);
        for number in 1..=2 {
            a.snapshot(number);
        }
        a.ship(&b, &transfer_request(1, None)).await.unwrap();
        let (near, mut left) = connection().await;
        let (mut right, far) = connection().await;
        let step = transfer_request(2, Some(1));
        let counting = tokio::io::copy_bidirectional(&mut left, &mut right);
        let (sent, counts) = tokio::join!(ship(&a.client, &b.client, (near, far), &step), counting);
        let plain: u64 = sh(&format!(
            "btrfs send -q -p {} {} | wc -c",
            snapshot_path(&a, 1),
            snapshot_path(&a, 2)
        ))
        .parse()
        .unwrap();
        let (forth, back) = counts.unwrap();
        assert!(
            sent.unwrap().rate.bytes == plain && forth < plain + 4_096,
            "{forth} bytes against {plain}"
        );
        println!("figures: {forth} bytes forth and {back} back; btrfs send has {plain}");
    });
}

#[test]
fn a_snapshot_that_was_made_writable_is_no_base() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        let data = a.create_volume(MIB);
        for number in 1..=3 {
            a.snapshot(number);
        }
        a.ship(&b, &transfer_request(1, None)).await.unwrap();
        a.ship(&b, &transfer_request(2, Some(1))).await.unwrap();
        let path = snapshot_path(&b, 2);
        sh(&format!(
            "btrfs property set -f {path} ro false; echo > {path}/data; btrfs property set {path} ro true"
        ));
        assert_eq!(
            a.ship(&b, &transfer_request(3, Some(2)))
                .await
                .unwrap()
                .base,
            Some(point(1))
        );
        b.assert_holds(3, &data);
        assert!(
            a.ship(&b, &transfer_request(2, Some(1)))
                .await
                .unwrap_err()
                .detail
                .contains("other contents")
        );
    });
}

#[test]
fn streams_that_clone_stay_incremental_in_both_directions() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        a.create_volume(MIB);
        sh(&format!(
            "cd {}; mkdir log; fallocate -l 8M log/journal",
            a.volume().display()
        ));
        // The first three snapshots go from `a` to `b`. The fourth goes back, onto a base that `a`
        // has never received.
        for (number, from, to) in [(1, &a, &b), (2, &a, &b), (3, &a, &b), (4, &b, &a)] {
            if number == 4 {
                b.restore(SERVER, 3);
            }
            sh(&format!(
                "cd {}; dd if=/dev/urandom of=log/journal bs=64k count=4 seek={} conv=notrunc,fsync
                cp --reflink data old{number}; head -c 64k /dev/urandom > new{number}; cp --reflink new{number} same{number}",
                from.volume().display(),
                4 * number
            ));
            from.snapshot(number);
            let base = Some(number - 1).filter(|base| *base > 0);
            let sent = from
                .ship(to, &transfer_request(number, base))
                .await
                .unwrap();
            assert_eq!((sent.base, sent.fallback), (base.map(point), None));
            assert!(
                base.is_none() || sent.rate.bytes < MIB as u64,
                "{:?}",
                sent.rate
            );
            sh(&format!(
                "diff -r {} {}",
                snapshot_path(&a, number),
                snapshot_path(&b, number)
            ));
        }
    });
}

#[test]
fn two_pools_of_one_file_system_exchange_all_kinds_of_files() {
    isolated(async {
        sh(
            "cd /mnt; truncate -s 256M disk; mkfs.btrfs -q disk; mkdir fs; mount disk fs; mkdir fs/main fs/backup",
        );
        let mut host = Host::new(
            "a",
            StoreKind::Btrfs,
            &PoolSite::Existing("/mnt/fs/main".into()),
        );
        let pools = Pools::open(host.client.directory()).unwrap();
        pools
            .make(
                "backup",
                StoreKind::Btrfs,
                &PoolSite::Existing("/mnt/fs/backup".into()),
                &CallContext::default(),
            )
            .unwrap();
        host.start(&[]).await;
        host.create_volume(MIB);
        let inside = |script: &str| sh(&format!("cd {}; {script}", host.volume().display()));
        inside(
            "mkdir d; cp --reflink data d/same; ln data hard; ln -s /nowhere link; mknod null c 1 3; mkfifo fifo",
        );
        inside("chown 7:8 d/same; chmod 4755 d/same; btrfs subvolume create nested");
        host.snapshot(1);
        inside("cp --reflink data later; mv d e; ln -s e/same near");
        host.write_and_snapshot(0, &noise(2, 4_096), 2);
        for (number, base) in [(1, None), (2, Some(1))] {
            let backup = TransferRequest {
                to_pool: "backup".into(),
                ..transfer_request(number, base)
            };
            assert_eq!(
                streams::copy(&host.client, &backup, |_| {})
                    .await
                    .unwrap()
                    .base,
                base.map(point)
            );
        }
        let list = |pool: &str| {
            let find =
                "find . -printf '%p %y %m %U:%G %n %l\\n' | sort; cat data later e/same | cksum";
            sh(&format!(
                "cd /mnt/fs/{pool}/palisade/points/{SERVER}-{}; {find}",
                point(2)
            ))
        };
        assert_eq!(list("backup"), list(POOL));
        host.store.wipe(SERVER).unwrap();
        assert_eq!(
            sh("cd /mnt/fs/main/palisade; find volumes drafts -mindepth 1"),
            ""
        );
    });
}

/// A stream whose sender has sent all of it.
struct CompleteStream<'a>(&'a [u8]);

impl Read for CompleteStream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        Read::read(&mut self.0, buffer)
    }
}

impl BufRead for CompleteStream<'_> {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        Ok(self.0)
    }

    fn consume(&mut self, count: usize) {
        self.0.consume(count);
    }
}

impl Incoming for CompleteStream<'_> {
    fn approve(&mut self) -> Result<(), Problem> {
        Ok(())
    }
}

fn send_stream_command(number: u16, attributes: &[(u16, &[u8])]) -> Vec<u8> {
    let attribute = |(number, value): &(u16, &[u8])| {
        [
            &number.to_le_bytes(),
            &(value.len() as u16).to_le_bytes(),
            *value,
        ]
        .concat()
    };
    let body: Vec<u8> = attributes.iter().flat_map(attribute).collect();
    let with_checksum = |sum: u32| {
        [
            &(body.len() as u32).to_le_bytes()[..],
            &number.to_le_bytes(),
            &sum.to_le_bytes(),
            &body,
        ]
        .concat()
    };
    with_checksum(!crc32c::crc32c_append(!0, &with_checksum(0)))
}

#[test]
fn a_received_stream_writes_through_no_path_link_or_device() {
    isolated(async {
        let host = Host::new("a", StoreKind::Btrfs, &PoolSite::Loop(256 << 20));
        sh("echo kept > /mnt/outside");
        let path = 15;
        let zero = &[0; 8][..];
        let write =
            |name: &[u8]| send_stream_command(15, &[(path, name), (18, zero), (19, b"changed")]);
        let null = send_stream_command(
            5,
            &[
                (path, b"f"),
                (3, zero),
                (5, &0o20_600_u64.to_le_bytes()),
                (8, &0x103_u64.to_le_bytes()),
            ],
        );
        for (number, commands, refusal) in [
            (
                1,
                [
                    send_stream_command(3, &[(path, b"f"), (3, zero)]),
                    write(b"f"),
                ],
                None,
            ),
            (
                2,
                [
                    send_stream_command(3, &[(path, b"f"), (3, zero)]),
                    write(b"../../../../../../../../outside"),
                ],
                Some("No such file"),
            ),
            (
                3,
                [
                    send_stream_command(8, &[(path, b"f"), (3, zero), (17, b"/mnt/outside")]),
                    write(b"f"),
                ],
                Some("symbolic links"),
            ),
            (4, [null, write(b"f")], Some("Permission denied")),
        ] {
            let opening = send_stream_command(1, &[(path, b"x"), (1, &[7; 16]), (2, zero)]);
            let stream = [
                b"btrfs-stream\0\x01\0\0\0".to_vec(),
                opening,
                commands.concat(),
                send_stream_command(21, &[]),
            ]
            .concat();
            let header = StreamHeader {
                server: SERVER,
                snapshot: Snapshot {
                    point: point(number),
                    guid: [7; 16],
                },
                base: None,
            };
            let result = host.store.receive(
                &header,
                &mut CompleteStream(&stream),
                &CallContext::default(),
            );
            assert_eq!(result.is_err(), refusal.is_some(), "{result:?}");
            assert!(
                result
                    .as_ref()
                    .err()
                    .is_none_or(|problem| problem.detail.contains(refusal.unwrap())),
                "{result:?}"
            );
        }
        assert_eq!(
            (host.points(), sh("cat /mnt/outside")),
            (vec![1], "kept".to_owned())
        );
    });
}
