//! Measures the processor time that it takes to drop a frame.
//!
//! Compared are the product's XDP program with a minimal one, and the product's nftables rules with
//! a single rule, all with the same set of addresses. A program that drops every frame shows the
//! cost of sending and receiving alone.
//!
//! ```text
//!   unshare --net cargo run --release \
//!       --manifest-path tests/bench/drops/Cargo.toml [FRAMES [ROUNDS]]
//! ```
//!
//! Frames from random addresses of the set cross a veth pair. Sender and receiver share one
//! processor. The cost of a frame is the processor time of both, divided by the number of frames;
//! other load on the machine does not count. The candidates take turns, and the results are
//! medians. `beside_bare` is the ratio to the minimal program or rule of the same round. `hot` is
//! the program alone with a constant frame, so that all its data is in the nearest cache.
//!
//! With `PALISADE_RULE_SETS`, it also compares the rule sets in that folder, which a test of the
//! firewall has written, with the one that has no customers.
//!
//! Needs root, clang, nft and ethtool. Prints one JSON object per line.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use aya::Ebpf;
use aya::maps::{Array, HashMap};
use aya::programs::xdp::XdpMode;
use aya::programs::{SchedClassifier, TestRun, TestRunOptions, Xdp};
use rustix::thread::{CpuSet, sched_setaffinity};
use serde_json::json;

const HERE: &str = "wire0";
const THERE: &str = "wire1";
const FIRST: u32 = 0xac10_0000;
const MOST_TRIES: u32 = 10;
const PROGRAMS: [&str; 3] = ["everything", "bare", "palisade"];
/// The product's rules, from the golden file of its test.
const RULES: &str = include_str!("../../../../src/actuators/firewall/script_golden.nft");
/// The devices in these rules.
const DEVICES: &str = r#"{ "wan0", "wan1.7" }"#;

fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args().skip(1).map(|word| word.parse::<u32>());
    let frames = arguments.next().transpose()?.unwrap_or(300_000);
    let rounds = arguments.next().transpose()?.unwrap_or(15);
    let mut first_cpu = CpuSet::new();
    first_cpu.set(0);
    sched_setaffinity(None, &first_cpu)?;
    run(
        "ip",
        &["link", "add", HERE, "type", "veth", "peer", "name", THERE],
    )?;
    for device in [HERE, THERE] {
        run("ip", &["link", "set", device, "up"])?;
    }
    // By default, a veth device without an XDP program does not receive in batches.
    run("ethtool", &["-K", HERE, "gro", "on"])?;
    if let Some(folder) = std::env::var_os("PALISADE_RULE_SETS") {
        compare_customers(folder.as_ref(), frames, rounds)?;
    }
    for addresses in [10_000, 200_000] {
        let mut ebpf = load(addresses)?;
        let mut costs: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
        for _ in 0..rounds {
            for name in PROGRAMS {
                let link = program(&mut ebpf, name)?.attach(HERE, XdpMode::Driver)?;
                costs
                    .entry(name)
                    .or_default()
                    .push(send(&mut ebpf, frames)?);
                program(&mut ebpf, name)?.detach(link)?;
            }
            for (name, rules) in [
                ("bare rule", bare_rule(addresses)),
                ("palisade's rules", own_rules(addresses)?),
            ] {
                nft(&rules)?;
                costs
                    .entry(name)
                    .or_default()
                    .push(send(&mut ebpf, frames)?);
                nft("flush ruleset")?;
            }
        }
        for (name, candidate) in &costs {
            let is_program = PROGRAMS.contains(name);
            let hot = if is_program {
                Some(hot(&mut ebpf, name)?)
            } else {
                None
            };
            let bare = &costs[if is_program { "bare" } else { "bare rule" }];
            let beside_bare = median(
                candidate
                    .iter()
                    .zip(bare)
                    .map(|(candidate, bare)| candidate / bare)
                    .collect(),
            );
            let cost = median(candidate.clone());
            println!(
                "{}",
                json!({ "bench": "drops", "figure": name, "addresses": addresses, "frame_ns": cost.round(),
                        "beside_bare": (100.0 * beside_bare).round() / 100.0, "hot_ns": hot })
            );
        }
    }
    Ok(())
}

/// What 1,000 customers with their own lists cost a frame that nftables drops.
fn compare_customers(folder: &std::path::Path, frames: u32, rounds: u32) -> anyhow::Result<()> {
    let mut ebpf = load(10_000)?;
    let mut costs: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
    for _ in 0..rounds {
        for name in ["none", "lists", "allowed-elsewhere", "own-denylist"] {
            nft(&std::fs::read_to_string(folder.join(name)).with_context(|| name.to_owned())?)?;
            costs
                .entry(name)
                .or_default()
                .push(send(&mut ebpf, frames)?);
            nft("flush ruleset")?;
        }
    }
    for (name, candidate) in &costs {
        let ratio = median(
            candidate
                .iter()
                .zip(&costs["none"])
                .map(|(candidate, none)| candidate / none)
                .collect(),
        );
        let cost = median(candidate.clone()).round();
        let ratio = (100.0 * ratio).round() / 100.0;
        println!(
            "{}",
            json!({ "bench": "partitions", "figure": name, "frame_ns": cost, "beside_none": ratio })
        );
    }
    Ok(())
}

/// Loads all programs, with their common set.
fn load(addresses: u32) -> anyhow::Result<Ebpf> {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/drops.c");
    let object = std::env::temp_dir().join(format!("drops-{}.o", std::process::id()));
    let path = object.to_str().context("a folder for the object")?;
    run(
        "clang",
        &[
            "-O2", "-target", "bpf", "-mcpu=v3", "-c", source, "-o", path,
        ],
    )?;
    let read = std::fs::read(&object);
    std::fs::remove_file(&object)?;
    let mut ebpf = Ebpf::load(&read?)?;
    let mut blocked: HashMap<_, [u8; 4], [u64; 6]> =
        ebpf.map_mut("held4").context("held4")?.try_into()?;
    for address in 0..addresses {
        blocked.insert(
            (FIRST + address).to_be_bytes(),
            [0, u64::MAX, 0, 0, 0, u64::MAX / 2],
            0,
        )?;
    }
    let number = std::fs::read_to_string(format!("/proc/self/net/dev_snmp6/{THERE}"))?;
    let number: u32 = number
        .split_whitespace()
        .nth(1)
        .context("the device's number")?
        .parse()?;
    let mut settings: Array<_, u32> = ebpf.map_mut("settings").context("settings")?.try_into()?;
    settings.set(0, number, 0)?;
    settings.set(1, addresses, 0)?;
    for name in PROGRAMS {
        program(&mut ebpf, name)?.load()?;
    }
    let sender: &mut SchedClassifier = ebpf
        .program_mut("sender")
        .context("the sender")?
        .try_into()?;
    sender.load()?;
    Ok(ebpf)
}

fn program<'a>(ebpf: &'a mut Ebpf, name: &str) -> anyhow::Result<&'a mut Xdp> {
    Ok(ebpf.program_mut(name).context("a program")?.try_into()?)
}

/// A UDP packet to the SIP port.
fn frame() -> Vec<u8> {
    let mut frame = vec![0xff; 6];
    frame.extend([
        2, 0, 0, 0, 0, 1, 8, 0, 0x45, 0, 0, 46, 0, 1, 0, 0, 64, 17, 0, 0,
    ]);
    frame.extend(FIRST.to_be_bytes());
    frame.extend([10, 0, 0, 1, 0x13, 0xc4, 0x13, 0xc4, 0, 26, 0, 0]);
    frame.resize(60, 0);
    frame
}

/// The nanoseconds per frame. If other load keeps the receiver from its processor, frames are lost,
/// and the measurement is repeated.
fn send(ebpf: &mut Ebpf, frames: u32) -> anyhow::Result<f64> {
    for _ in 1..MOST_TRIES {
        if let Ok(cost) = try_to_send(ebpf, frames) {
            return Ok(cost);
        }
    }
    try_to_send(ebpf, frames)
}

fn try_to_send(ebpf: &mut Ebpf, frames: u32) -> anyhow::Result<f64> {
    let before = received()?;
    let started = spent()?;
    let frame = frame();
    let options = TestRunOptions {
        data_in: Some(&frame),
        repeat: frames,
        ..TestRunOptions::new()
    };
    let sender: &mut SchedClassifier = ebpf
        .program_mut("sender")
        .context("the sender")?
        .try_into()?;
    sender.test_run(options)?;
    let elapsed_nanos = spent()? - started;
    let received = received()? - before;
    ensure!(
        u64::from(frames) * 99 / 100 <= received,
        "only {received} of {frames} frames were received"
    );
    Ok(elapsed_nanos as f64 / f64::from(frames))
}

/// The processor time in nanoseconds of this process, which sends, and of the kernel thread that
/// receives the rest.
fn spent() -> anyhow::Result<u64> {
    let mut sum = 0;
    for process in std::fs::read_dir("/proc")? {
        let folder = process?.path();
        let name = std::fs::read_to_string(folder.join("comm")).unwrap_or_default();
        if folder.ends_with(std::process::id().to_string()) || name.trim() == "ksoftirqd/0" {
            let times = std::fs::read_to_string(folder.join("schedstat"))?;
            sum += times.split(' ').next().context("a time")?.parse::<u64>()?;
        }
    }
    Ok(sum)
}

/// The number of received frames.
fn received() -> anyhow::Result<u64> {
    let devices = std::fs::read_to_string("/proc/self/net/dev")?;
    let counts = devices
        .lines()
        .find_map(|line| line.trim().strip_prefix(HERE))
        .context("the device")?;
    Ok(counts
        .split_whitespace()
        .nth(2)
        .context("its count")?
        .parse()?)
}

/// The nanoseconds per frame of the program alone.
fn hot(ebpf: &mut Ebpf, name: &str) -> anyhow::Result<u32> {
    let frame = frame();
    let options = TestRunOptions {
        data_in: Some(&frame),
        repeat: 5_000_000,
        ..TestRunOptions::new()
    };
    Ok(program(ebpf, name)?
        .test_run(options)?
        .duration
        .subsec_nanos())
}

/// A single rule on the device's ingress, with the same set.
fn bare_rule(addresses: u32) -> String {
    format!(
        "table netdev drops {{
            set held {{ type ipv4_addr; size {addresses}; elements = {{ {} }}; }}
            chain ingress {{ type filter hook ingress device {HERE} priority 0; ip saddr @held counter drop; }}
        }}",
        elements(addresses, "")
    )
}

/// All rules of the product, with the same addresses blocked.
fn own_rules(addresses: u32) -> anyhow::Result<String> {
    ensure!(
        RULES.contains(DEVICES),
        "the product's script has other devices"
    );
    let rules = RULES.replace(DEVICES, &format!("{{ {HERE} }}"));
    let elements = elements(addresses, " timeout 1h");
    Ok(format!(
        "{rules}add element netdev palisade blocked4 {{ {elements} }}"
    ))
}

fn elements(addresses: u32, timeout: &str) -> String {
    let element = |address| {
        format!(
            "{}{timeout}",
            std::net::Ipv4Addr::from_bits(FIRST + address)
        )
    };
    (0..addresses).map(element).collect::<Vec<_>>().join(", ")
}

fn nft(script: &str) -> anyhow::Result<()> {
    let mut nft = Command::new("nft")
        .args(["-f", "-"])
        .stdin(Stdio::open_piped_input())
        .spawn()?;
    nft.stdin
        .take()
        .context("nft's input")?
        .write_all(script.as_bytes())?;
    ensure!(nft.wait()?.success(), "nft fails");
    Ok(())
}

fn run(program: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let status = Command::new(program)
        .args(arguments)
        .status()
        .with_context(|| program.to_owned())?;
    ensure!(status.success(), "{program} {arguments:?}: {status}");
    Ok(())
}

fn median(mut costs: Vec<f64>) -> f64 {
    costs.sort_by(f64::total_cmp);
    costs[costs.len() / 2]
}
