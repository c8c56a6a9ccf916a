//! The disks of virtual machines: those that cannot boot, and those in a pool that runs full.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use engine_protocol::session::{Exec, Frame, SessionRequest};
use engine_protocol::{
    EngineRequest, EngineResponse, ExitCause, GuestSetup, PauseReason, RunConfig, Running,
};
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{
    Host, epoch_token, image, make, output_of, point, require_root, running, server, wait_until,
};
use crate::liveness::{causes, wait_for_liveness};
use crate::machines::disk_of;
use crate::preflight::requirements_request;
use crate::session::script_request;

const SMALL_POOL: &str = "small";
const DATA_BYTES: u64 = 12 << 20;
/// Boot code that writes one sector to cylinder 30 through the BIOS, and halts.
const WRITER: &[u8] = &[
    0x31, 0xc0, 0x8e, 0xc0, 0xbb, 0x00, 0x7c, // es:bx = this sector
    0xb8, 0x01, 0x03, 0xb9, 0x01, 30, 0xba, 0x80, 0x00, 0xcd, 0x13, // int 13h
    0xf4, 0xeb, 0xfd,
];
/// Prints a line on the serial console, and resets the machine.
const REBOOTER: &[u8] = &[
    0xba, 0xf8, 0x03, 0xb0, b'!', 0xee, 0xb0, b'\n', 0xee, // out 3f8h
    0xb0, 0xfe, 0xe6, 0x64, // the keyboard controller's reset
    0xf4, 0xeb, 0xfd,
];
/// Boot code that waits for two seconds through the BIOS, and powers the machine off through ACPI.
const POWER_OFF: &[u8] = &[
    0xb4, 0x86, 0xb9, 0x20, 0x00, 0x31, 0xd2, 0xcd, 0x15, // int 15h
    0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, // out 604h
    0xf4, 0xeb, 0xfd,
];

/// Boot code that answers each byte on the serial console with the next letter of the alphabet.
const ECHO: &[u8] = &[
    0xba, 0xfd, 0x03, 0xec, 0xa8, 0x01, 0x74, 0xf8, // wait for a byte
    0xba, 0xf8, 0x03, 0xec, 0xfe, 0xc0, 0xee, 0xeb, 0xef, // in, inc, out
];

/// A disk of 16 MiB with these bytes at these offsets, and the signature of a boot sector.
fn disk(host: &Host, chunks: &[(usize, &[u8])]) -> PathBuf {
    let mut bytes = vec![0; 16 << 20];
    for (offset, chunk) in chunks.iter().chain(&[(510, &b"\x55\xaa"[..])]) {
        bytes[*offset..][..chunk.len()].copy_from_slice(chunk);
    }
    let [raw, path] = ["raw", "disk"].map(|name| host.scratch.0.join(name));
    fs::write(&raw, bytes).unwrap();
    output_of(
        Command::new("qemu-img")
            .args(["convert", "-f", "raw", "-O", "qcow2"])
            .arg(raw)
            .arg(&path),
    );
    fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
    path
}

/// A host whose server 1 has some data in a small pool, and the definition of that server.
fn host_with_small_pool() -> (Host, RunConfig) {
    let host = Host::new(StoreKind::Qcow2);
    let pool = SMALL_POOL.to_owned();
    let site = PoolSite::Loop(256 << 20);
    host.ok(EngineRequest::MakePool {
        name: pool.clone(),
        kind: StoreKind::Qcow2,
        site,
    });
    let contents = image(&disk(
        &host,
        &[(0, WRITER), (1 << 20, &vec![7; DATA_BYTES as usize])],
    ));
    host.ok(EngineRequest::MakeVolume {
        epoch_token: epoch_token(1),
        pool: pool.clone(),
        contents,
        password: None,
        setup: GuestSetup::default(),
    });
    host.refuses_session(
        script_request(1, "true"),
        ProblemCode::Invalid,
        "start it first",
    );
    let definition = RunConfig {
        pool,
        ..host.definition(1)
    };
    (host, definition)
}

fn free_bytes(host: &Host) -> u64 {
    let EngineResponse::Space(pools) = host.ok(EngineRequest::Space) else {
        panic!("another answer")
    };
    pools
        .iter()
        .find(|space| space.pool == SMALL_POOL)
        .unwrap()
        .free_bytes
}

/// Fills the small pool until only this many bytes are free.
fn fill_pool_leaving(host: &Host, bytes: u64) {
    host.beside_service("rm -f pools/small/mount/others");
    host.beside_service(&format!(
        "fallocate -l {} pools/small/mount/others",
        free_bytes(host) - bytes
    ));
}

#[test]
fn a_running_machine_is_backed_up_seven_times_without_losing_room() {
    require_root!();
    let (host, definition) = host_with_small_pool();
    host.ok(EngineRequest::Start(epoch_token(1), definition));
    let before = free_bytes(&host);
    for number in 1..=7 {
        host.ok(EngineRequest::Snapshot(epoch_token(1), point(number)));
        host.ok(EngineRequest::DropSnapshot {
            server: server(1),
            pool: SMALL_POOL.to_owned(),
            point: point(number),
        });
        let lost = before.saturating_sub(free_bytes(&host));
        assert!(
            lost < DATA_BYTES / 2,
            "{lost} bytes are lost after {number} backups"
        );
    }
}

#[test]
fn a_snapshot_or_a_volume_that_would_fill_the_pool_is_refused() {
    require_root!();
    let (host, definition) = host_with_small_pool();
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    let restore = requirements_request(&host, |needs| needs.definition = definition);
    fill_pool_leaving(&host, 5 * DATA_BYTES / 2);
    host.refuses(
        EngineRequest::Snapshot(epoch_token(1), point(2)),
        ProblemCode::NoSpace,
        "a snapshot of this disk",
    );
    host.refuses(
        restore.clone(),
        ProblemCode::Invalid,
        engine_protocol::VOLUME_IN_THE_WAY,
    );
    fill_pool_leaving(&host, 2 * DATA_BYTES);
    host.refuses(restore, ProblemCode::NoSpace, "make room");
}

#[test]
fn a_machine_that_a_full_pool_has_paused_goes_on_when_there_is_room() {
    require_root!();
    let (host, definition) = host_with_small_pool();
    let start = EngineRequest::Start(epoch_token(1), definition);
    let size = || fs::metadata(disk_of(&host, 1)).unwrap().len();
    let before = size();
    fill_pool_leaving(&host, 1 << 20);
    host.beside_service("! dd if=/dev/zero of=pools/small/mount/rest bs=1k");
    host.ok(start.clone());
    wait_until("it is paused", || {
        host.running()
            == [Running {
                is_impaired: true,
                ..running(1)
            }]
    });
    host.refuses(start, ProblemCode::NoSpace, "paused: the pool is full");
    wait_for_liveness(&host, 1, |machine| {
        machine.pause == Some(PauseReason::PoolFull)
    });
    host.beside_service("rm pools/small/mount/others");
    wait_until("it writes without another request", || size() > before);
    wait_for_liveness(&host, 1, |machine| machine.pause.is_none());
    assert_eq!(host.running(), [running(1)]);
}

#[test]
fn a_machine_that_keeps_rebooting_is_killed_or_powers_off_has_endings() {
    require_root!();
    let mut host = Host::new(StoreKind::Qcow2);
    host.ok(make(
        epoch_token(1),
        image(&disk(&host, &[(0, REBOOTER)])),
        None,
    ));
    host.start(1);
    let looping = wait_for_liveness(&host, 1, |machine| machine.ending_count > 0);
    assert_eq!(causes(&looping)[0], ExitCause::Reboot);
    assert_eq!(looping.last_output.last().unwrap(), "!");

    host.start_engine_service(&[]);
    // The previous service may have exited before it saved how the last run ended.
    let found = wait_for_liveness(&host, 1, |machine| machine.run_millis.is_some());
    output_of(Command::new("sh").args(["-c", "kill -9 $0", &host.process(1, "qemu.pid")]));
    let ended = wait_for_liveness(&host, 1, |machine| {
        causes(machine).last() == Some(&ExitCause::Unknown)
    });
    assert!(
        ended.run_millis.is_none() && found.ending_count < ended.ending_count,
        "{found:?} {ended:?}"
    );

    host.ok(make(
        epoch_token(2),
        image(&disk(&host, &[(0, POWER_OFF)])),
        None,
    ));
    host.start(2);
    assert_eq!(
        causes(&wait_for_liveness(&host, 2, |machine| machine.ending_count > 0)),
        [ExitCause::Exit(0)]
    );
}

#[test]
fn the_serial_console_takes_one_user_at_a_time_and_its_output_is_kept() {
    require_root!();
    let mut host = Host::new(StoreKind::Qcow2);
    host.ok(make(
        epoch_token(1),
        image(&disk(&host, &[(0, ECHO)])),
        None,
    ));
    let console = || SessionRequest::Exec(server(1), Exec::default());
    host.refuses_session(console(), ProblemCode::Invalid, "start it first");
    host.start(1);
    let output = |host: &Host| {
        host.run_session(
            SessionRequest::Output {
                server: server(1),
                follows: false,
            },
            b"",
        )
        .text()
    };
    for (input, answer) in [("a", "bbb"), ("x", "yyy"), ("m", "nnn")] {
        let session = host.open_session(console()).unwrap();
        assert!(
            matches!(session.receive(), Frame::Errors(greeting) if greeting.ends_with(b"to leave.\r\n"))
        );
        host.refuses_session(console(), ProblemCode::Invalid, "another session");
        // The BIOS empties the port when it sets it up.
        wait_until("the guest answers", || {
            session.send_data(input.as_bytes());
            output(&host).contains(answer)
        });
        session.read_until(answer);
        if input == "x" {
            host.start_engine_service(&[]);
        } else {
            session.send_data(b"\x1d");
            session.finish();
        }
    }
    host.stop(1, 0);

    host.ok(make(
        epoch_token(2),
        image(&disk(&host, &[(0, REBOOTER)])),
        None,
    ));
    host.start(2);
    host.open_session(SessionRequest::Output {
        server: server(2),
        follows: true,
    })
    .unwrap()
    .read_until("!\n");
}

#[test]
fn a_disk_for_uefi_alone_is_refused() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let efi_type = 0x28732ac1_1ff8_d211_ba4b_00a0c93ec93b_u128.to_be_bytes();
    let gpt: [(usize, &[u8]); 3] = [
        (450, b"\xee"),
        (512, b"EFI PART"),
        (1_024 + 14 * 128, &efi_type),
    ];
    let windows = (0x163, &b"Invalid partition table"[..]);
    let active = (462, &b"\x80"[..]);
    let with_gpt = |extra_chunks: &[(usize, &'static [u8])]| [&gpt[..], extra_chunks].concat();
    for chunks in [
        with_gpt(&[]),
        with_gpt(&[windows]),
        vec![(450, &b"\xef"[..])],
    ] {
        host.refuses(
            make(epoch_token(1), image(&disk(&host, &chunks)), None),
            ProblemCode::Invalid,
            "only with UEFI",
        );
    }
    let bootable = [
        with_gpt(&[(0, WRITER)]),
        with_gpt(&[windows, active]),
        gpt[..2].to_vec(),
        Vec::new(),
    ];
    for (number, chunks) in (1..).zip(bootable) {
        host.ok(make(
            epoch_token(number),
            image(&disk(&host, &chunks)),
            None,
        ));
    }
    // A kernel needs no boot loader.
    fs::rename(disk(&host, &gpt), host.scratch.0.join("disk.qcow2")).unwrap();
    output_of(
        Command::new("sh")
            .args(["-c", "umask 022; touch vmlinuz initrd"])
            .current_dir(&host.scratch.0),
    );
    host.ok(make(epoch_token(9), image(&host.scratch.0), None));
}
