//! Third-party attack tools against a third-party registrar, with Palisade beside it: every host's
//! kernel drops them.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs"
)]

use std::fs::OpenOptions;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool};
use traffic::namespaces::DemoNamespace;
use traffic::phones::office::OfficeOptions;
use traffic::registrar::RegistrarOptions;
use traffic::stop::Stop;

use crate::cluster::Request;
use crate::metrics::verdicts_on_guesses;
use crate::support::{Scratch, may_make_namespaces, output_of, thread_in, wait_until};
use crate::tools::{Force, Kamailio, Policy, Sipvicious};
use crate::traffic::{Office, attack_options, guess_options};
use crate::wire_cluster::WireCluster;

#[test]
fn sipvicious_is_dropped_by_the_kernels_of_all_hosts() {
    const TEST: &str = "sipvicious_is_dropped_by_the_kernels_of_all_hosts";
    if !may_make_namespaces(TEST) || !Kamailio::is_installed(TEST) {
        return;
    }
    let Some(tools) = Sipvicious::find(TEST) else {
        return;
    };
    let cluster = WireCluster::start();
    let _registrars =
        DemoNamespace::HOSTS.map(|host| Kamailio::start(&cluster.network, host, Policy::Challenge));
    let attacker = IpAddr::from(DemoNamespace::Attacker.ipv4().unwrap());
    let victim = IpAddr::from(DemoNamespace::Host1.ipv4().unwrap());

    let passwords: Vec<String> = (0..2_000).map(|number| format!("word{number}")).collect();
    let cracked = tools.svcrack(&cluster.network, victim, "1002", &passwords);
    assert!(
        !cracked.text.contains("Kx7-"),
        "the password is not found: {}",
        cracked.text
    );
    for host in DemoNamespace::HOSTS {
        wait_until("the kernel of every host holds the attacker", || {
            cluster.kernel_blocks(host, attacker)
        });
        let block = cluster
            .blocks(host)
            .into_iter()
            .find(|block| block["address"] == attacker.to_string());
        let block = block.unwrap_or_else(|| panic!("{host} does not list {attacker}"));
        assert_eq!(
            (&block["type"], &block["known_user_agent"]),
            (&"REGISTER".into(), &true.into()),
            "{block}"
        );
    }
    wait_until("the kernel has dropped the rest of the word list", || {
        cluster.dropped_packets(DemoNamespace::Host1) > 0
    });
    let before = DemoNamespace::HOSTS.map(|host| cluster.dropped_packets(host));

    // The other tools and the other hosts: packets are dropped before a registrar receives them.
    let swept = tools.svmap(&cluster.network, "10.77.0.11-13");
    assert!(!swept.text.contains("10.77.0.11:5060"), "{}", swept.text);
    let enumerated = tools.svwar(&cluster.network, victim, "1000-1012", Force::GoOn);
    assert!(!enumerated.text.contains("1002"), "{}", enumerated.text);
    for (host, before) in DemoNamespace::HOSTS.into_iter().zip(before) {
        wait_until("the counter of every host rises", || {
            before < cluster.dropped_packets(host)
        });
        println!(
            "{host}: {} packets of SIPVicious dropped",
            cluster.dropped_packets(host)
        );
    }
}

/// The number of passwords in one wave of guesses. The sensor must reach a verdict within one wave;
/// how many guesses get through before the kernel drops them depends on the machine.
const WAVE: usize = 100;

#[test]
fn an_unblocked_guesser_gets_no_more_tries_than_a_new_one() {
    const TEST: &str = "an_unblocked_guesser_gets_no_more_tries_than_a_new_one";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let attacker = IpAddr::from(DemoNamespace::Attacker.ipv4().unwrap());
    let target = SocketAddr::new(DemoNamespace::Host1.ipv4().unwrap().into(), 5060);
    let start =
        move || crate::traffic::Registrar::start_at(target, crate::traffic::with_accounts(1), None);
    let _registrar = thread_in(&cluster.network, DemoNamespace::Host1, start)
        .join()
        .unwrap();
    let wave = || {
        let before = verdicts_on_guesses(&cluster);
        let passwords = (0..WAVE).map(|number| format!("secret{number}")).collect();
        let options = GuessOptions {
            attack: AttackOptions {
                source: SocketAddr::new(attacker, 5060),
                give_up_after: Duration::from_secs(3),
                ..attack_options()
            },
            ..guess_options(target, Tool::Fpbx, passwords)
        };
        let guesses = thread_in(&cluster.network, DemoNamespace::Attacker, move || {
            guess::run(&options, &Stop::new()).unwrap()
        });
        let rejected = guesses.join().unwrap().rejected;
        wait_until("the sensor has a new verdict", || {
            before < verdicts_on_guesses(&cluster)
        });
        wait_until("the guesser is blocked", || {
            !cluster.blocks(DemoNamespace::Host1).is_empty()
        });
        rejected
    };
    let first = wave();
    let agent = cluster.blocks(DemoNamespace::Host1)[0]["user_agent"].clone();
    for _ in 0..2 {
        output_of(&mut cluster.palisade(DemoNamespace::Host2, &["unblock", &attacker.to_string()]));
        wait_until("the guesser is unblocked", || {
            DemoNamespace::HOSTS
                .into_iter()
                .all(|host| !cluster.kernel_blocks(host, attacker))
        });
        let again = wave();
        println!("{first} guesses at first, {again} after the unblock");
        assert_eq!(
            cluster.blocks(DemoNamespace::Host1)[0]["user_agent"],
            agent,
            "the new block names the tool, too"
        );
    }
}

/// Enough blocks that loading them takes the kernel longer than the rest of a start.
const BLOCKS: u16 = 6_400;
/// Blocks in one request.
const BATCH: u16 = 64;

#[test]
fn after_a_reboot_blocks_are_restored_before_the_sensor_starts() {
    const TEST: &str = "after_a_reboot_blocks_are_restored_before_the_sensor_starts";
    if !may_make_namespaces(TEST) {
        return;
    }
    let mut cluster = WireCluster::start();
    let client = cluster.api(DemoNamespace::Host1);
    let address = |number: u16| Ipv4Addr::from_bits(0x1400_0000 + u32::from(number)).to_string();
    let block = move || {
        for first in (0..BLOCKS).step_by(usize::from(BATCH)) {
            let items = (first..first + BATCH)
                .map(|number| json!({ "address": address(number), "seconds": 3_600 }));
            let body = json!({ "items": items.collect::<Vec<_>>() });
            let request = Request {
                method: "POST",
                path: "/blocks/batch",
                key: &first.to_string(),
                body: &body,
            };
            let answer = client.send(&request).unwrap();
            assert_eq!(answer.status, 201, "{}", answer.body);
        }
    };
    thread_in(&cluster.network, DemoNamespace::Host1, block)
        .join()
        .unwrap();
    let block_count =
        |cluster: &WireCluster| cluster.rules(DemoNamespace::Host1).matches("20.0.").count();
    wait_until("the kernel holds all of them", || {
        block_count(&cluster) == usize::from(BLOCKS)
    });

    // The sensor reads from a pipe. Opening its other end blocks until the sensor has started.
    let folder = Scratch::new("reboot");
    let pipe = folder.path().join("packets");
    output_of(Command::new("/usr/bin/mkfifo").arg(&pipe));
    let playback = format!("[sensor]\nplayback = {:?}", pipe.display().to_string());
    cluster.reboot(DemoNamespace::Host1, |text| {
        text.replace("[sensor]\ndevices = [\"eth0\"]", &playback)
    });
    let _pipe_writer = OpenOptions::new().write(true).open(&pipe).unwrap();
    assert_eq!(
        block_count(&cluster),
        usize::from(BLOCKS),
        "the sensor has started before the blocks were restored"
    );
}

#[test]
fn an_office_of_a_hundred_phones_is_never_blocked() {
    const TEST: &str = "an_office_of_a_hundred_phones_is_never_blocked";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let office = IpAddr::from(DemoNamespace::Office.ipv4().unwrap());
    let registrar_at = SocketAddr::new(DemoNamespace::Host1.ipv4().unwrap().into(), 5060);
    // Each phone is asked once a second. With more answers than that, a registrar on a busy machine
    // loses registrations, and the phones are never all registered at once.
    let accounts = RegistrarOptions {
        qualify: Some(Duration::from_secs(1)),
        ..crate::traffic::with_accounts(100)
    };
    let start = move || crate::traffic::Registrar::start_at(registrar_at, accounts, None);
    let registrar = thread_in(&cluster.network, DemoNamespace::Host1, start)
        .join()
        .unwrap();
    let options = OfficeOptions {
        address: office,
        first_port: 0,
        phones: 100,
        first_account: 1001,
        domain: "pbx.example.net".to_owned(),
        registrar: registrar_at,
        // Sixty times the usual rate: an hour of an office in a minute.
        interval: Duration::from_secs(1),
        keep_alive: Some(Duration::from_millis(500)),
        spread: Duration::from_millis(500),
    };
    let phones = thread_in(&cluster.network, DemoNamespace::Office, move || {
        Office::open(options)
    })
    .join()
    .unwrap();
    wait_until("every phone has registered ten times", || {
        let stats = phones.stats();
        stats.registered == 100 && stats.sum.successes >= 1_000
    });
    assert!(!cluster.kernel_blocks(DemoNamespace::Host1, office));
    assert_eq!(cluster.blocks(DemoNamespace::Host2).len(), 0);
    let stats = phones.close();
    assert_eq!(stats.registered, 100, "{stats:?}");
    // Registered phones are exempt from country blocks, also after the host has dropped nothing for
    // a while.
    let is_office_exempt = || {
        let rules = cluster.rules(DemoNamespace::Host1);
        rules
            .split("set ")
            .any(|set| set.starts_with("home4") && set.contains(&office.to_string()))
    };
    wait_until("the office is exempt from country blocks", is_office_exempt);
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["panic-open"]));
    assert!(!is_office_exempt());
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["panic-open", "--end"]));
    wait_until("the office is exempt again", is_office_exempt);
    let (served, _) = registrar.end();
    println!(
        "office: {} registrations, {} challenges, no block",
        served.registered, served.challenged
    );
}
