//! Records the packets on the demo's bridge with tcpdump, and analyses them with `palisade
//! capture`.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use sensors::{Frame, PcapFile};
use serde_json::Value;
use traffic::namespaces::{DemoNamespace, Namespaces};

use crate::support::{Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

/// A tcpdump process, stopped when dropped.
#[derive(Debug)]
pub(super) struct Recorder {
    child: Child,
    folder: Scratch,
}

impl Recorder {
    /// Records all packets on the bridge: what a host with several protected servers would capture.
    pub(super) fn start(network: &Namespaces) -> Self {
        let folder = Scratch::new("recorder");
        let log = File::create(folder.path().join("log")).unwrap();
        let mut command = network.command_in(DemoNamespace::Wire, "tcpdump");
        // Written immediately and as root, with a buffer (in KiB) for the floods.
        command.args([
            "-i", "br0", "-n", "-s", "0", "-U", "-B", "32768", "-Z", "root", "-w",
        ]);
        command.arg(folder.path().join("all.pcap"));
        let child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        let recorder = Self { child, folder };
        wait_until("tcpdump listens", || {
            recorder.log().contains("listening on")
        });
        recorder
    }

    /// The recording, once it contains `last`, which must be sent after all other packets. Fails
    /// the test if packets were lost.
    pub(super) fn finish(&mut self, last: &[u8]) -> PathBuf {
        let file = self.folder.path().join("all.pcap");
        wait_until("the last packet is recorded", || {
            let bytes = fs::read(&file).unwrap();
            bytes.windows(last.len()).any(|part| part == last)
        });
        self.stop();
        assert!(
            self.log().contains("\n0 packets dropped by kernel"),
            "{}",
            self.log()
        );
        file
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap()
    }

    fn stop(&mut self) {
        let _ = Command::new("kill")
            .arg(self.child.id().to_string())
            .status();
        let _ = self.child.wait();
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            self.stop();
        }
    }
}

/// An attack that `palisade capture` reports.
#[derive(Debug, Clone)]
pub(super) struct Verdict {
    pub(super) source: IpAddr,
    pub(super) rule: String,
    pub(super) evidence: String,
    pub(super) sanction: String,
    /// The number of the packet that triggered the rule.
    pub(super) packet: u64,
}

/// All reported attacks in order, and the sources of notes.
pub(super) fn analyse(file: &Path) -> (Vec<Verdict>, BTreeSet<IpAddr>) {
    let printed = output_of(
        Command::new(binary())
            .args(["capture", "--format", "jsonl"])
            .arg(file),
    );
    let lines: Vec<Value> = printed
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let text = |line: &Value, field: &str| line[field].as_str().unwrap().to_owned();
    let attacks = lines.iter().filter(|line| line["type"] == "attack");
    let found = attacks.map(|line| Verdict {
        source: text(line, "source").parse().unwrap(),
        rule: text(line, "rule"),
        evidence: text(line, "evidence"),
        sanction: text(line, "sanction"),
        packet: line["packet"].as_u64().unwrap(),
    });
    let notes = lines.iter().filter(|line| line["type"] == "note");
    (
        found.collect(),
        notes
            .map(|line| text(line, "source").parse().unwrap())
            .collect(),
    )
}

/// The source address of each packet in a recording.
pub(super) fn senders(file: &Path) -> Vec<Option<IpAddr>> {
    let mut capture = PcapFile::open(file).unwrap();
    let mut senders = Vec::new();
    while let Some(frame) = capture.next() {
        senders.push(sender(&frame.unwrap()));
    }
    senders
}

fn sender(frame: &Frame<'_>) -> Option<IpAddr> {
    match frame.bytes.get(12..14)? {
        [0x08, 0x00] => Some(<[u8; 4]>::try_from(frame.bytes.get(26..30)?).ok()?.into()),
        [0x86, 0xdd] => Some(<[u8; 16]>::try_from(frame.bytes.get(22..38)?).ok()?.into()),
        _ => None,
    }
}
