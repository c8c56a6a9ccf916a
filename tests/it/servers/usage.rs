//! Compares a server's recorded usage with the kernel's own counters, which this test reads by
//! itself.
//!
//! `PALISADE_MINUTES` makes each of the server's three runs that much longer. Only then must hours
//! and memory agree within 2 %, since a host that dies costs its servers some seconds.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use log_format::time::Timestamp;
use projections::customers::Month;
use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3, Office};

use super::Lab;
use crate::clocks::FAKETIME;
use crate::support::{not_run, output_of, thread_in, wait_for, wait_until};

const TEST: &str = "usage_follows_the_kernel_through_a_move_a_failover_and_a_new_month";
const COUNTER_FIELDS: [&str; 3] = ["cpu_seconds", "received_bytes", "sent_bytes"];
const TIME_FIELDS: [&str; 2] = ["running_hours", "memory_gib_hours"];
const POLL_INTERVAL: Duration = Duration::from_millis(50);

type UsageValues = BTreeMap<&'static str, f64>;

/// The folder of a process's cgroup for a controller. The empty name selects cgroup v2.
fn cgroup(process: &Path, controller: &str) -> Option<PathBuf> {
    let groups = fs::read_to_string(process.join("cgroup")).ok()?;
    let path = groups
        .lines()
        .find_map(|line| line.split_once(&format!(":{controller}:/")))?
        .1;
    let mounts =
        [controller, "unified", ""].map(|name| Path::new("/sys/fs/cgroup").join(name).join(path));
    mounts.into_iter().find(|folder| folder.exists())
}

/// The counters of the container to which a process belongs, and its memory in bytes.
fn read_kernel(process: &Path) -> Option<([f64; 3], f64)> {
    let read = |controller, file| fs::read_to_string(cgroup(process, controller)?.join(file)).ok();
    let micros: f64 = read("", "cpu.stat")?
        .split_whitespace()
        .nth(1)?
        .parse()
        .ok()?;
    let memory = read("memory", "memory.usage_in_bytes").or_else(|| read("", "memory.current"))?;
    let nics = fs::read_to_string(process.join("net/dev")).ok()?;
    let nic = Vec::from_iter(
        nics.split_once("eth0:")?
            .1
            .split_whitespace()
            .map_while(|word| word.parse::<f64>().ok()),
    );
    Some((
        [micros / 1e6, *nic.first()?, *nic.get(8)?],
        memory.trim().parse().ok()?,
    ))
}

/// The first process of the server's container.
fn find_init(id: &str) -> Option<PathBuf> {
    let file_matches = |process: &Path, file, text: &dyn Fn(&str) -> bool| {
        fs::read_to_string(process.join(file)).is_ok_and(|read| text(&read))
    };
    let is_first = |status: &str| {
        status
            .lines()
            .any(|line| line.starts_with("NSpid:") && line.ends_with("\t1"))
    };
    let mut processes = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .map(|entry| entry.path());
    processes.find(|process| {
        file_matches(process, "cgroup", &|groups| groups.contains(id))
            && file_matches(process, "status", &is_first)
    })
}

/// Adds up all runs of a server until the channel closes.
fn sum_kernel_usage(id: &str, until: &mpsc::Receiver<()>) -> UsageValues {
    let mut runs = BTreeMap::new();
    let mut times = [0.0; 2];
    let mut init = None;
    let mut last_poll = Instant::now();
    while until.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let hours = std::mem::replace(&mut last_poll, Instant::now())
            .elapsed()
            .as_secs_f64()
            / 3_600.0;
        init = init.or_else(|| find_init(id)).and_then(|process| {
            let (counters, memory) = read_kernel(&process)?;
            runs.insert(process.clone(), counters);
            times = [
                times[0] + hours,
                times[1] + hours * memory / f64::from(1 << 30),
            ];
            Some(process)
        });
    }
    let sums = (0..COUNTER_FIELDS.len()).map(|index| runs.values().map(|run| run[index]).sum());
    COUNTER_FIELDS
        .into_iter()
        .zip(sums)
        .chain(TIME_FIELDS.into_iter().zip(times))
        .collect()
}

fn usage(lab: &Lab, month: Month) -> Value {
    lab.cluster
        .get(Host3, &format!("/usage?partition=acme&month={month}"))
}

/// The sum of a figure in this month and the next.
fn billed(lab: &Lab, month: Month, field: &str) -> f64 {
    [month, month.next()]
        .map(|month| {
            usage(lab, month)["partitions"][0][field]
                .as_f64()
                .unwrap_or(0.0)
        })
        .iter()
        .sum()
}

/// The server computes, talks with the office, and then idles until the cluster has counted that.
fn generate_usage(lab: &Lab, month: Month, minutes: u32) {
    let listener = thread_in(&lab.cluster.network, Office, || {
        TcpListener::bind("0.0.0.0:0")
    })
    .join()
    .unwrap()
    .unwrap();
    let port = listener.local_addr().unwrap().port();
    let echo = thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        io::copy(&mut io::Read::take(&stream, 3_000_000), &mut &stream).unwrap();
    });
    let before = billed(lab, month, "sent_bytes");
    let office = Office.ipv4().unwrap();
    let compute = "head -c 400000000 /dev/zero | sha256sum";
    let script = format!(
        "{compute}; sleep {}; head -c 3000000 /dev/zero | nc {office} {port} >/dev/null",
        60 * minutes
    );
    output_of(
        lab.command(Host3, "server exec pbx")
            .args(["--", "sh", "-c", &script]),
    );
    echo.join().unwrap();
    wait_until("the work is counted", || {
        before + 3e6 < billed(lab, month, "sent_bytes")
    });
    let counted = billed(lab, month, "running_hours");
    wait_until("two more readings have passed", || {
        counted + 9.0 / 3_600.0 < billed(lab, month, "running_hours")
    });
}

fn now() -> Timestamp {
    Timestamp::from_seconds(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs())
}

/// Restarts hosts with a clock that is `seconds` ahead. A running host would not follow a step of
/// its clock.
fn restart_ahead(lab: &mut Lab, places: &[DemoNamespace], seconds: u64) {
    let offset = format!("+{seconds}");
    let faked = [
        ("LD_PRELOAD", FAKETIME),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    for place in places.iter() {
        lab.cluster.restart_with(*place, &faked);
    }
}

#[test]
#[ignore = "takes minutes"]
fn usage_follows_the_kernel_through_a_move_a_failover_and_a_new_month() {
    if !Path::new(FAKETIME).exists() {
        return not_run(TEST, "libfaketime is not installed");
    }
    let Some(mut lab) = Lab::bare(TEST) else {
        return;
    };
    let minutes = std::env::var("PALISADE_MINUTES").map_or(0, |text| text.parse().unwrap());
    // The month ends during the third run, unless the machine is slow.
    let month = Month::at(now());
    let ahead = month
        .next()
        .start()
        .since(now())
        .as_secs()
        .saturating_sub(75 + 150 * u64::from(minutes));
    restart_ahead(&mut lab, &DemoNamespace::HOSTS, ahead);
    wait_until("the hosts are back", || lab.cluster.is_whole());
    lab.add_pools("1G");
    lab.run("customer add acme");
    lab.run(
        "server add pbx --customer acme --host host2 --network LAN --template registrar --grace 1 --no-start",
    );
    let id = lab.server("pbx")["id"].as_str().unwrap().to_owned();
    let (watching, ended) = mpsc::channel();
    let kernel = thread::spawn(move || sum_kernel_usage(&id, &ended));
    lab.run("server start pbx");
    generate_usage(&lab, month, minutes);

    lab.run("server move pbx --to host1 --now");
    lab.wait_until_it_can_fail_over("pbx");
    generate_usage(&lab, month, minutes);
    lab.cut_power(Host1);
    lab.wait_until_it_runs("pbx", Host2);

    generate_usage(&lab, month, minutes);
    let has_run = |month| usage(&lab, month)["servers"][0]["running_hours"].as_f64() > Some(0.0);
    wait_for(2 + minutes, "the new month has begun", || {
        has_run(month.next())
    });
    lab.run_at(Host3, "server stop pbx");
    drop(watching);

    // The first host stays dead, so another one records its last day after ten minutes.
    restart_ahead(&mut lab, &[Host2, Host3], ahead + 660);
    wait_for(2, "the month is closed", || {
        usage(&lab, month)["closed"] == true
    });
    let closed = usage(&lab, month)["servers"].take();
    lab.set_cable(Host1, "up");
    lab.start_engine_service(Host1, false);
    restart_ahead(&mut lab, &[Host1], ahead + 660);
    wait_until("the host is back", || lab.cluster.is_whole());
    lab.wait_until_tasks_end();
    assert_eq!(usage(&lab, month)["servers"], closed);
    let ratios = UsageValues::from_iter(
        kernel
            .join()
            .unwrap()
            .into_iter()
            .map(|(field, sum)| (field, billed(&lab, month, field) / sum)),
    );
    println!(
        "billed beside the kernel: {ratios:.4?}\n{}",
        lab.run(&format!("usage --month {month}"))
    );
    for (field, ratio) in ratios
        .iter()
        .filter(|(field, _)| COUNTER_FIELDS.contains(field) || minutes > 0)
    {
        assert!((0.98..=1.02).contains(ratio), "{field}: {ratios:?}");
    }
}
