//! Transfers to a site that are cut, stalled, killed or refused, and what a pairing gives no access
//! to.

use std::process::Stdio;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::Host1;

use super::{ELSEWHERE, Lab};
use crate::support::{output_of, wait_for};

/// The new data of each round, and the rate at which it is sent.
const NOISE_MIB: u64 = 24;
const LINK_MBPS: u32 = 60;

#[derive(Debug, Clone, Copy)]
enum Fault {
    /// The connection is reset.
    Cut,
    /// No packet passes until the source has given the attempt up.
    Stall,
    KillSite,
    KillEngineOfSite,
    KillSource,
}

fn with_job(test: &str) -> Option<(Lab, String)> {
    let mut lab = Lab::start(test)?;
    let invitation = lab.add_site();
    lab.run("replication add geo --to-site offsite --every 24h --keep 20 --no-measure");
    lab.run("replication pause geo");
    Some((lab, invitation))
}

/// Gives the server new data, with its checksum beside it.
fn write_noise(lab: &Lab) {
    lab.shell_at(
        Host1,
        "pbx1",
        &format!("head -c {NOISE_MIB}m /dev/urandom > /noise; sha256sum < /noise > /sum; sync"),
    );
}

fn newest_copy(lab: &Lab) -> Value {
    lab.items("/vps-tasks")
        .into_iter()
        .find(|task| task["site"] == "offsite")
        .unwrap_or_default()
}

fn inject_fault(lab: &mut Lab, fault: Fault) {
    match fault {
        Fault::Cut => {
            let rule = "add table inet cut; add chain inet cut in { type filter hook input priority -400; }; \
                        add rule inet cut in tcp dport 7100 reject with tcp reset";
            let nft = |line| {
                output_of(
                    lab.cluster
                        .network
                        .command_in(ELSEWHERE, "/usr/sbin/nft")
                        .arg(line),
                )
            };
            nft(rule);
            wait_for(2, "the attempt fails", || {
                newest_copy(lab)["attempt"] != 1 || newest_copy(lab)["state"] != "running"
            });
            nft("delete table inet cut");
        }
        Fault::Stall => {
            lab.set_cable(ELSEWHERE, "down");
            wait_for(4, "the attempt fails", || {
                newest_copy(lab)["attempt"] != 1 || newest_copy(lab)["state"] != "running"
            });
            lab.set_cable(ELSEWHERE, "up");
        }
        Fault::KillSite => {
            lab.cluster.kill(ELSEWHERE);
            lab.cluster.restart(ELSEWHERE);
        }
        Fault::KillEngineOfSite => {
            lab.kill_engine_service(ELSEWHERE);
            lab.start_engine_service(ELSEWHERE, false);
        }
        Fault::KillSource => {
            lab.kill(Host1);
            lab.revive(Host1);
        }
    }
}

/// Checks the data of every point that the site lists, and returns their checksums.
fn sums_at_site(lab: &Lab) -> Vec<String> {
    let sum_of = |point: &Value| {
        let id = point["id"].as_str().unwrap();
        let path = lab
            .subvolumes(ELSEWHERE)
            .into_iter()
            .find(|path| path.contains(id) && path.contains("/points/"));
        let root = lab.pool(ELSEWHERE).join(path.unwrap()).join("rootfs");
        let noise = std::fs::File::open(root.join("noise")).unwrap();
        let sum = output_of(std::process::Command::new("sha256sum").stdin(noise));
        assert_eq!(
            sum,
            std::fs::read_to_string(root.join("sum")).unwrap(),
            "the point {id} is damaged"
        );
        sum
    };
    lab.rows_at(ELSEWHERE, "site points")
        .iter()
        .map(sum_of)
        .collect()
}

#[test]
#[ignore = "waits for time limits"]
fn no_cut_stall_or_kill_of_a_transfer_leaves_a_damaged_point() {
    use Fault::{Cut, KillEngineOfSite, KillSite, KillSource, Stall};
    let Some((mut lab, _)) = with_job("no_cut_stall_or_kill_of_a_transfer_leaves_a_damaged_point")
    else {
        return;
    };
    lab.cluster
        .network
        .limit_bandwidth(ELSEWHERE, LINK_MBPS)
        .unwrap();
    let number =
        |name, usual| std::env::var(name).map_or(usual, |text: String| text.parse().unwrap());
    let mut state: u64 = number("PALISADE_SEED", 42);
    let rounds: u64 = number("PALISADE_KILL_ROUNDS", 10);
    for (_, fault) in (0..rounds).zip(
        [Cut, KillSite, KillEngineOfSite, KillSource, Stall]
            .into_iter()
            .cycle(),
    ) {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let fault_offset = (state >> 33) % (NOISE_MIB << 20);
        write_noise(&lab);
        let before = lab.received_bytes(ELSEWHERE);
        let previous_task = newest_copy(&lab)["id"].clone();
        output_of(
            lab.command(Host1, "replication run geo --no-wait")
                .stderr(Stdio::null()),
        );
        wait_for(2, "the task begins", || {
            newest_copy(&lab)["id"] != previous_task
        });
        wait_for(2, "the transfer reaches its place", || {
            before + fault_offset <= lab.received_bytes(ELSEWHERE)
        });
        inject_fault(&mut lab, fault);
        lab.wait_until_tasks_end();
        let task = newest_copy(&lab);
        println!(
            "{fault:?} at byte {fault_offset}: {} in attempt {}, resumed from {}",
            task["state"], task["attempt"], task["resumed_from"]
        );
        if task["state"] != "completed" {
            wait_for(2, "the next run succeeds", || {
                lab.attempt(Host1, "replication run geo").0 == 0
            });
        }
        assert_eq!(
            sums_at_site(&lab)[0],
            lab.shell_at(Host1, "pbx1", "cat /sum")
        );
    }
}

#[test]
#[ignore = "waits for time limits"]
fn a_full_or_silent_site_fails_the_copy_with_a_reason_and_keeps_its_points() {
    let Some((mut lab, _)) =
        with_job("a_full_or_silent_site_fails_the_copy_with_a_reason_and_keeps_its_points")
    else {
        return;
    };
    write_noise(&lab);
    lab.run("replication run geo");
    let kept = sums_at_site(&lab);
    write_noise(&lab);
    lab.run_at(ELSEWHERE, "site set main --quota 40M");
    lab.assert_refused("replication run geo", 1, "palisade site set main --quota");
    lab.run_at(ELSEWHERE, "site set main --quota 10G");

    let big = lab.pool(ELSEWHERE).join("big").display().to_string();
    let fill = format!(
        "for n in $(seq 256); do fallocate -l $((n * 4))M {big} 2>/dev/null || break; done; sync -f {big}"
    );
    output_of(std::process::Command::new("sh").args(["-c", &fill]));
    lab.assert_refused("replication run geo", 1, "the site offsite has");
    output_of(
        std::process::Command::new("sh")
            .args(["-c", &format!("truncate -s 0 {big}; sync -f {big}")]),
    );

    lab.cluster.signal(ELSEWHERE, "STOP");
    lab.assert_refused("replication run geo", 1, "the site offsite");
    lab.cluster.kill(ELSEWHERE);
    lab.cluster.restart(ELSEWHERE);
    wait_for(2, "the site answers", || {
        lab.attempt(Host1, "site points offsite").0 == 0
    });
    assert_eq!(sums_at_site(&lab), kept);
    lab.run("replication run geo");
    assert_eq!(sums_at_site(&lab).len(), 2);
}

#[test]
#[ignore = "measures a slow link"]
fn a_slow_link_to_a_site_is_warned_of_and_an_ended_pairing_opens_nothing() {
    let Some((lab, invitation)) =
        with_job("a_slow_link_to_a_site_is_warned_of_and_an_ended_pairing_opens_nothing")
    else {
        return;
    };
    lab.cluster.network.limit_bandwidth(ELSEWHERE, 20).unwrap();
    let added =
        lab.run("replication add slow --to-site offsite --every 4h --at 23:15 --servers pbx1");
    assert!(added.contains("less than the 25 Mbps"), "{added}");
    let run = lab.run("replication run geo");
    assert!(run.contains("Replication transfer rate low."), "{run}");

    for place in [Host1, ELSEWHERE] {
        let header = format!("Authorization: Bearer {}", invitation.trim());
        let mut curl = lab.cluster.network.command_in(place, "/usr/bin/curl");
        curl.args([
            "-s",
            "-o",
            "/dev/null",
            "-w",
            "%{http_code}",
            "-H",
            &header,
            "http://127.0.0.1:8443/api/v1/sites",
        ]);
        assert_eq!(output_of(&mut curl), "401");
    }
    lab.run_at(ELSEWHERE, "site remove main");
    let (code, output) = lab.attempt(Host1, "site points offsite");
    assert!(
        code != 0 && output.contains("does not accept this pairing"),
        "{output}"
    );
    assert!(
        !lab.rows_at(ELSEWHERE, "site points").is_empty(),
        "the site keeps what it has got"
    );
    lab.pair("");
    let run = lab.run("replication run geo");
    assert!(run.contains("INCR"), "{run}");
}
