//! A host loses its power, is restarted, or is drained for maintenance.

use std::fs;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::thread;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3, Office};

use super::Lab;
use super::telephone::{Call, create_pbx};
use crate::support::{output_of, thread_in, wait_for, wait_until};

const ADDRESS: &str = "10.77.0.20";

impl Lab {
    /// A server as listed by the third host. No test here stops that host.
    fn listed(&self, name: &str) -> Value {
        self.cluster
            .items(Host3, "/vps")
            .into_iter()
            .find(|server| server["name"] == name)
            .unwrap()
    }

    pub(super) fn wait_until_it_runs(&self, name: &str, place: DemoNamespace) {
        wait_for(3, &format!("{name} runs on {place}"), || {
            let server = self.listed(name);
            server["host"]["name"] == place.name() && server["state"] == "running"
        });
    }

    /// Waits until this host, and no other beside the server's own, has recovery points of `pbx1`.
    fn wait_until_copied_to(&self, place: DemoNamespace) {
        wait_for(2, &format!("the copy is on {place}"), || {
            let current_host = self.listed("pbx1")["host"].clone();
            let mut points = self.cluster.items(Host3, "/vps/pbx1/points");
            points.retain(|point| {
                point["kind"] == "replica" && point["host"]["name"] != current_host["name"]
            });
            !points.is_empty()
                && points
                    .iter()
                    .all(|point| point["host"]["name"] == place.name())
        });
    }

    /// The defaults change the target with a routine copy, which comes every five minutes. A host
    /// is connected some moments before the log says that it is back, so one copy may be too early.
    fn copy_until_the_target_is(&self, place: DemoNamespace) {
        wait_until(&format!("a copy goes to {place}"), || {
            self.wait_until_tasks_end();
            self.run("server copy pbx1");
            self.newest_task("replicate")["to"]["name"] == place.name()
        });
    }

    fn newest_task(&self, kind: &str) -> Value {
        self.cluster
            .items(Host3, "/vps-tasks?consistency=linearizable")
            .into_iter()
            .find(|task| task["kind"] == kind)
            .unwrap()
    }
}

#[test]
fn a_server_outlasts_a_stop_of_palisade_and_fails_over_by_itself_after_a_power_cut() {
    let test = "a_server_outlasts_a_stop_of_palisade_and_fails_over_by_itself_after_a_power_cut";
    let Some(mut lab) = Lab::start(test) else {
        return;
    };
    create_marked(&lab, "registrar");
    lab.run("server copy pbx1");
    stop_palisade_for_longer_than_the_lease(&mut lab);
    fail_over_and_back(&mut lab, Lab::register_at, Lab::copy_until_the_target_is);
}

#[test]
fn a_third_host_stands_in_as_the_target_of_a_job_until_the_dead_one_is_back() {
    let Some(mut lab) = Lab::start("a_third_host_stands_in_as_the_target_of_a_job") else {
        return;
    };
    lab.without_default_copies(
        "A job with a fixed target has its own rules for a host that stands in.",
    );
    create_marked(&lab, "busybox");
    lab.run("replication add offsite --to host2 --every 24h --failover automatic --no-measure");
    wait_until("the job has run", || {
        lab.attempt(Host1, "replication run offsite").0 == 0
    });
    fail_over_and_back(&mut lab, Lab::ping, |_, _| ());
}

fn create_marked(lab: &Lab, template: &str) {
    lab.run(&format!(
        "server add pbx1 --template {template} --grace 1 --address {ADDRESS}"
    ));
    fs::write(lab.file("pbx1", "mark"), "copied").unwrap();
}

/// The first host dies and returns. Meanwhile the third one keeps the copy.
fn fail_over_and_back(lab: &mut Lab, reach: fn(&Lab, &str), cause_copies: fn(&Lab, DemoNamespace)) {
    lab.start_engine_service(Host3, false);
    lab.run_at(Host3, "storage init --loop 1G");
    lab.wait_until_it_can_fail_over("pbx1");
    lab.cut_power(Host1);
    lab.wait_until_it_runs("pbx1", Host2);
    reach(lab, ADDRESS);
    assert_eq!(lab.newest_task("takeover")["automatic"], true);
    lab.wait_until_copied_to(Host3);

    lab.set_cable(Host1, "up");
    lab.revive(Host1);
    wait_until("the host is back", || lab.cluster.is_whole());
    cause_copies(lab, Host1);
    lab.wait_until_copied_to(Host1);
    lab.wait_until_tasks_end();
    assert_eq!(lab.newest_task("replicate")["sync"], "incremental");
    assert_eq!(
        DemoNamespace::HOSTS.map(|place| lab.container_count(place)),
        [0, 1, 0]
    );

    lab.run("server failback --all-of host1");
    lab.wait_until_it_runs("pbx1", Host1);
    reach(lab, ADDRESS);
    assert_eq!(
        fs::read_to_string(lab.file("pbx1", "mark")).unwrap(),
        "copied"
    );
    cause_copies(lab, Host2);
    lab.wait_until_copied_to(Host2);
    wait_until("the host that stood in keeps nothing", || {
        lab.subvolumes(Host3).is_empty()
    });
}

/// The other hosts consider a host silent after 15 s, which is also the length of a lease. The
/// pings outlast both.
fn stop_palisade_for_longer_than_the_lease(lab: &mut Lab) {
    let since = lab.listed("pbx1")["since"].clone();
    lab.cluster.signal(Host1, "TERM");
    wait_until("the process ends", || lab.cluster.has_exited(Host1));
    wait_until("the others miss the host", || {
        lab.listed("pbx1")["state"] == "unknown"
    });
    let mut ping = lab.cluster.network.command_in(Office, "busybox");
    let pinged = output_of(ping.args(["ping", "-c", "6", ADDRESS]));
    assert!(pinged.contains("6 packets received"), "{pinged}");
    lab.register_at(ADDRESS);
    lab.cluster.restart(Host1);
    lab.wait_until_it_runs("pbx1", Host1);
    assert_eq!(
        lab.listed("pbx1")["since"],
        since,
        "it has run all the time"
    );
    wait_until("the host has its usual lease again", || {
        let log = lab.run_at(Host3, "log dump");
        let policy = log
            .lines()
            .rfind(|line| line.contains("LeaseTermsSet host=1 "));
        policy.is_some_and(|policy| policy.contains("state=running"))
    });
}

#[test]
fn a_drain_waits_for_the_end_of_a_call_and_an_undrain_brings_the_server_back() {
    let test = "a_drain_waits_for_the_end_of_a_call_and_an_undrain_brings_the_server_back";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    lab.add_pools("3G");
    create_pbx(&lab);
    let office = lab.cluster.network.handle(Office).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| {
            office.enter().unwrap();
            let call = Call::to_the_echo(100);
            call.wait_for_echo();
            lab.run("host drain host1 --no-wait");
            wait_for(3, "the move waits for the call", || {
                lab.items("/vps-tasks")
                    .iter()
                    .any(|task| task["idle"]["calls"] == 1)
            });
            lab.assert_refused(
                "server add other --host host1",
                3,
                "palisade host undrain host1",
            );
            // This takes longer than the gap between calls for which a move waits.
            for _ in 0..8 {
                call.wait_for_echo();
            }
            assert!(lab.newest_task("move")["idle"].is_object());
            call.hang_up();
        });
    });
    lab.wait_until_it_runs("pbx", Host2);
    assert_eq!(lab.container_count(Host1), 0);

    let output = lab.run("host undrain host1");
    assert!(output.contains("pbx has moved to host1\n"), "{output}");
    lab.wait_until_it_runs("pbx", Host1);
    let talk = thread_in(&lab.cluster.network, Office, || {
        Call::to_the_echo(100).wait_for_echo()
    });
    talk.join().unwrap();
}

/// A connection over which the server has answered.
fn idle_connection() -> TcpStream {
    let mut phone = TcpStream::connect((ADDRESS, 5060)).unwrap();
    let headers = "Via: SIP/2.0/TCP phone;branch=z9hG4bK1\r\nFrom: <sip:100@pbx>;tag=1\r\nTo: <sip:pbx>\r\n\
                   Call-ID: idle\r\nCSeq: 1 OPTIONS\r\nMax-Forwards: 70\r\nContent-Length: 0";
    phone
        .write_all(format!("OPTIONS sip:pbx SIP/2.0\r\n{headers}\r\n\r\n").as_bytes())
        .unwrap();
    assert!(
        BufReader::new(&phone)
            .lines()
            .any(|line| line.unwrap().is_empty())
    );
    phone.set_nonblocking(true).unwrap();
    phone
}

#[test]
fn after_a_drain_and_a_restart_connections_are_woken_and_phones_are_counted() {
    let test = "after_a_drain_and_a_restart_connections_are_woken_and_phones_are_counted";
    let Some(mut lab) = Lab::bare(test) else {
        return;
    };
    lab.add_pools("3G");
    create_pbx(&lab);
    let file = lab.file("pbx", "etc/asterisk/pjsip.conf");
    let tcp = "\n[tcp]\ntype = transport\nprotocol = tcp\nbind = 0.0.0.0:5060\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + tcp).unwrap();
    lab.run("server set pbx --check sip");
    lab.run("server restart pbx");
    lab.with_phone_at(ADDRESS, || {
        for (line, kind) in [
            ("host drain host1", "move"),
            ("server restart pbx", "restart"),
        ] {
            let mut phone = thread_in(&lab.cluster.network, Office, idle_connection)
                .join()
                .unwrap();
            wait_until("the phone is known", || {
                lab.server("pbx")["service"]["longest_registration_seconds"].is_u64()
            });
            let output = lab.run(line);
            let task = lab.newest_task(kind);
            assert_eq!(
                output.contains("pbx: 1 of 1 phone is back\n"),
                kind == "move",
                "{output:?} {task}"
            );
            wait_until("the connection is reset, and was not closed before", || {
                let read_result = phone.read(&mut [0]).map_err(|error| error.kind());
                assert!(read_result.is_err(), "{read_result:?}");
                read_result == Err(ErrorKind::ConnectionReset)
            });
            wait_until("the task has the count", || {
                let task = lab.newest_task(kind);
                task["awaits_phones"] == false && task["phones_back"]["back"] == 1
            });
        }
        // The log has the count before this host has fetched the next report of the server's host.
        wait_until("the server has the count", || {
            lab.run("server show pbx").contains("1 of 1 phone is back")
        });
    });
}
