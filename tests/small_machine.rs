//! A virtual machine of one boot sector, and QEMU's monitor. The tests of the engines and those of
//! the cluster share this file.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

/// Notes the time of its boot at 7e04h. At each tick it counts at 7e00h, and writes that to the
/// disk.
const COUNTER: &[u8] = &[
    0x0f, 0x31, 0x31, 0xdb, 0x8e, 0xdb, 0x8e, 0xc3, 0x66, 0xa3, 0x04,
    0x7e, // rdtsc, and keep it
    0xfb, 0xf4, 0x66, 0xff, 0x06, 0x00, 0x7e, // wait for a tick, and count
    0xbb, 0x00, 0x7e, 0xb8, 0x01, 0x03, 0xb9, 0x02, 0x00, 0xba, 0x80, 0x00, 0xcd,
    0x13, // int 13h
    0xeb, 0xe9,
];

/// Makes `counter.raw`, a disk with that program and some noise, and `counter.iso`.
pub(crate) fn make_counter(folder: &Path) -> [PathBuf; 2] {
    let mut sector = COUNTER.to_vec();
    sector.resize(510, 0);
    fs::write(folder.join("sector"), [&sector[..], b"\x55\xaa"].concat()).unwrap();
    let script =
        "umask 022; cp sector counter.raw; chmod a+r counter.raw; truncate -s 1M counter.raw
        head -c 3M /dev/urandom >>counter.raw; truncate -s 32M counter.raw; mkdir cd; cp sector cd
        xorriso -as mkisofs -quiet -o counter.iso -b sector -no-emul-boot -boot-load-size 1 cd";
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    ["counter.raw", "counter.iso"].map(|name| folder.join(name))
}

/// The answer to a line of the monitor of the QEMU in this folder; `None` if there is none.
pub(crate) fn monitor(folder: &Path, line: &str) -> Option<String> {
    let folder = File::open(folder).ok()?;
    let socket =
        UnixStream::connect(format!("/proc/self/fd/{}/qmp.sock", folder.as_raw_fd())).ok()?;
    socket
        .set_read_timeout(Some(Duration::from_secs(180)))
        .unwrap();
    let command = json!({"execute": "human-monitor-command", "arguments": {"command-line": line}});
    writeln!(
        &socket,
        "{}\n{command}",
        json!({"execute": "qmp_capabilities"})
    )
    .ok()?;
    let mut answers = BufReader::new(socket)
        .lines()
        .map_while(|line| serde_json::from_str::<Value>(&line.ok()?).ok());
    answers.find_map(|answer| Some(answer["return"].as_str()?.trim().to_owned()))
}

pub(crate) fn is_running(folder: &Path) -> bool {
    monitor(folder, "info status").is_some_and(|status| status == "VM status: running")
}

/// The count of the program in this QEMU, and the mark of its boot.
pub(crate) fn count(folder: &Path) -> Option<(u64, u64)> {
    let dump = monitor(folder, "xp /2wu 0x7e00")?;
    let mut numbers = dump
        .split_whitespace()
        .skip(1)
        .filter_map(|word| word.parse().ok());
    numbers.next().zip(numbers.next())
}

/// Whether the program has counted since the last call with `last`.
pub(crate) fn has_counted(folder: &Path, last: &mut Option<(u64, u64)>) -> bool {
    let before = std::mem::replace(last, count(folder));
    before
        .zip(*last)
        .is_some_and(|(then, now)| then.0 < now.0 && then.1 == now.1 && now.1 != 0)
}
