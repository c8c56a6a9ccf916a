//! Shared pools on a real Ceph, with the kernel's RBD where there is one.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Once;

use engine_protocol::{Attachment, EpochToken, image_pool, read_ceph_files};
use engines::stores::{CallContext, Pools};
use log_format::event::{EngineKind, ProblemCode};
use log_format::ids::Epoch;

use crate::host::{POOL, SERVER};
use crate::machine::{isolated, sh};

const START: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/ceph/start.sh");
const FOLDER: &str = "/mnt/ceph";

/// Runs a script as the administrator of this test's Ceph, which the first call starts.
fn run_as_ceph_admin(script: &str) -> String {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| drop(sh(&format!("{START} {FOLDER} 127.0.0.1"))));
    sh(&format!(
        "cd {FOLDER}; export CEPH_CONF=$PWD/ceph.conf; {script}"
    ))
}

fn join(pools: &Pools, pool: &str, user: &str) {
    let config = run_as_ceph_admin("cat ceph.conf");
    let keyring = run_as_ceph_admin("cat all.keyring");
    let (access, key) = read_ceph_files(&config, &keyring, pool, Some(user)).unwrap();
    pools.make_shared(POOL, &access, &key).unwrap();
}

/// The server is new in the first epoch.
fn attachment(epoch: u8) -> Attachment {
    Attachment {
        epoch_token: EpochToken {
            server: SERVER,
            epoch: Epoch::new(epoch.into()),
        },
        pool: POOL.to_owned(),
        engine: EngineKind::Lxc,
        disk_bytes: 0,
        is_new: epoch == 1,
        is_restore_test: false,
    }
}

/// Gives a host a pool of Ceph for itself, with the server's image. Returns that image's pool.
pub(crate) fn make_image(pools: &Pools, host: &str) -> String {
    run_as_ceph_admin(&format!(
        "ceph osd pool create {host} 1; rbd pool init {host}"
    ));
    join(pools, host, "admin");
    pools
        .shared(POOL)
        .unwrap()
        .attach(&attachment(1), None)
        .unwrap();
    image_pool(POOL, SERVER)
}

fn file_in(pools: &Pools) -> PathBuf {
    pools
        .get(&image_pool(POOL, SERVER))
        .unwrap()
        .volume(SERVER)
        .unwrap()
        .unwrap()
        .join("file")
}

fn append(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().append(true).open(path)?;
    file.write_all(text.as_bytes())
        .and_then(|()| file.sync_all())
}

#[test]
#[ignore = "starts a Ceph"]
fn an_image_changes_hosts_by_a_detach_or_a_fence_and_has_one_writer() {
    isolated(async {
        let hosts = ["/mnt/a", "/mnt/b"].map(|folder| Pools::open(Path::new(folder)).unwrap());
        let [a, b] = hosts.each_ref().map(|pools| {
            join(pools, "pbx", "palisade");
            pools.shared(POOL).unwrap()
        });
        a.attach(&attachment(1), None).unwrap();
        let device = sh(&format!(
            "findmnt -no source /mnt/a/pools/{POOL}/{SERVER}/mount"
        ));
        assert_eq!(
            device.starts_with("/dev/rbd"),
            Path::new("/sys/bus/rbd").exists(),
            "{device}"
        );
        let store = a.store(SERVER).unwrap();
        store
            .draft(SERVER, None, &CallContext::default())
            .and_then(|_| store.finish(SERVER))
            .unwrap();
        let size = store.capacity().unwrap().total_bytes;
        drop(store);
        fs::write(file_in(&hosts[0]), "cached").unwrap();

        a.detach(SERVER).unwrap();
        b.attach(
            &Attachment {
                disk_bytes: 1 << 30,
                ..attachment(2)
            },
            None,
        )
        .unwrap();
        assert!(size < b.store(SERVER).unwrap().capacity().unwrap().total_bytes);
        assert_eq!(run_as_ceph_admin("ceph osd blocklist ls"), "");
        let file = file_in(&hosts[1]);
        // A database writes a page past the cache, and then syncs only its log.
        let table = file.with_file_name("table").display().to_string();
        sh(&format!(
            "yes old | head -c 4096 | dd of={table} conv=fsync 2>&1"
        ));
        sh(&format!(
            "yes new | head -c 4096 | dd of={table} bs=4096 iflag=fullblock oflag=direct conv=notrunc 2>&1"
        ));
        append(&file, ", synced").unwrap();

        let fenced = a.fence(attachment(3).epoch_token).unwrap();
        assert!(
            fenced.len() == 1 && run_as_ceph_admin("ceph osd blocklist ls").contains(&fenced[0]),
            "{fenced:?}"
        );
        append(&file, ", late").unwrap_err();
        assert_eq!(
            b.attach(&attachment(2), None).unwrap_err().code,
            ProblemCode::Fenced
        );
        b.detach(SERVER).unwrap();
        a.attach(&attachment(3), None).unwrap();
        assert_eq!(
            fs::read_to_string(file_in(&hosts[0])).unwrap(),
            "cached, synced"
        );
        assert!(
            fs::read_to_string(file_in(&hosts[0]).with_file_name("table"))
                .unwrap()
                .starts_with("new")
        );

        // The first host's mount is idle, and so looks healthy after it was fenced.
        sh(&format!("sync -f {}", file_in(&hosts[0]).display()));
        b.attach(&attachment(4), None).unwrap();
        append(&file_in(&hosts[1]), ", elsewhere").unwrap();
        b.detach(SERVER).unwrap();
        a.fence(attachment(5).epoch_token).unwrap();
        a.attach(&attachment(5), None).unwrap();
        assert_eq!(
            fs::read_to_string(file_in(&hosts[0])).unwrap(),
            "cached, synced, elsewhere"
        );

        a.store(SERVER).unwrap().wipe(SERVER).unwrap();
        a.remove_if_empty(SERVER, true).unwrap();
        assert_eq!(run_as_ceph_admin("rbd ls pbx; rbd showmapped"), "");
    });
}
