//! Two customers on one bridge, and the manual's page about billing as a script.

use std::fs;
use std::net::UdpSocket;
use std::time::Duration;

use serde_json::Value;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool, Wordlist};
use traffic::namespaces::DemoNamespace::{Host1, Host2, Office};
use traffic::stop::Stop;

use super::Lab;
use crate::support::{Scratch, output_of, thread_in, wait_until};
use crate::wire_cluster::dropped_by_rules;

const OWN: &str = "10.77.0.20";
const NEIGHBOUR: &str = "10.77.0.21";

fn office() -> String {
    Office.ipv4().unwrap().to_string()
}

/// Whether a server answers the office. Without an answer, the first host's kernel has counted a
/// drop.
fn answers_office(lab: &Lab, server: &'static str) -> bool {
    let mut answered = false;
    wait_until("the request is answered or dropped", || {
        let before = lab.cluster.dropped_packets(Host1);
        let ask = move || {
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            let from = office();
            let port = socket.local_addr().unwrap().port();
            let request = format!(
                "REGISTER sip:{server} SIP/2.0\r\nVia: SIP/2.0/UDP {from}:{port};branch=z9hG4bK{port}\r\n\
                 From: <sip:100@{server}>;tag=1\r\nTo: <sip:100@{server}>\r\nCall-ID: {port}\r\nCSeq: 1 REGISTER\r\n\
                 Contact: <sip:100@{from}:{port}>\r\nContent-Length: 0\r\n\r\n"
            );
            socket
                .set_read_timeout(Some(Duration::from_secs(2)))
                .unwrap();
            socket.send_to(request.as_bytes(), (server, 5060)).unwrap();
            socket.recv(&mut [0; 1_500]).is_ok()
        };
        answered = thread_in(&lab.cluster.network, Office, ask).join().unwrap();
        answered || before < lab.cluster.dropped_packets(Host1)
    });
    answered
}

/// The office guesses passwords of an account at the own server.
fn guess_passwords(lab: &Lab, account: u32) {
    let source = (Office.ipv4().unwrap(), 0).into();
    let attack = AttackOptions {
        source,
        pace: Duration::from_millis(10),
        requests: 60,
        give_up_after: Duration::from_secs(1),
    };
    let target = format!("{OWN}:5060").parse().unwrap();
    let wordlist = Wordlist::Numbers {
        first: 1_000,
        digits: 4,
    };
    let options = GuessOptions {
        attack,
        target,
        account: account.to_string(),
        wordlist,
        tool: Tool::Fpbx,
    };
    thread_in(&lab.cluster.network, Office, move || {
        guess::run(&options, &Stop::new()).unwrap()
    })
    .join()
    .unwrap();
}

fn own_countries_and_lists_hold_at_the_own_server(lab: &Lab) {
    for (line, is_open) in [
        ("customer countries bank --allow DE".to_owned(), false),
        ("customer countries bank --off".to_owned(), true),
        (
            format!("deny {} --customer bank --confirm", office()),
            false,
        ),
        (format!("allow {} --customer bank", office()), true),
    ] {
        lab.run(&line);
        wait_until(&line, || {
            answers_office(lab, OWN) == is_open && answers_office(lab, NEIGHBOUR)
        });
    }
    guess_passwords(lab, 199);
    assert!(
        answers_office(lab, OWN)
            && answers_office(lab, NEIGHBOUR)
            && lab.cluster.blocks(Host1).is_empty()
    );
    lab.run(&format!("allow remove {} --customer bank", office()));
}

/// The office guesses passwords of several accounts, from several ports, until it is blocked.
fn guess_until_blocked(lab: &Lab) {
    let mut accounts = 200..;
    wait_until("the office is blocked", || {
        guess_passwords(lab, accounts.next().unwrap());
        let ruling = lab.run(&format!(
            "explain {} --customer bank --format json",
            office()
        ));
        serde_json::from_str::<Value>(&ruling).unwrap()["outcome"] == "blocked"
    });
    wait_until("both servers are closed to it", || {
        !answers_office(lab, OWN) && !answers_office(lab, NEIGHBOUR)
    });
}

#[test]
fn an_unblock_holds_at_one_customer_of_a_bridge_until_the_next_guesses() {
    let folder = Scratch::new("customers");
    let sections = format!(
        "[geo]\ndatabase = {:?}\n",
        super::alerts::set_up::write_countries(&folder)
    );
    let Some(mut lab) = Lab::bare_with("an_unblock_holds_at_one_customer_of_a_bridge", &sections)
    else {
        return;
    };
    lab.add_pools("1G");
    for (customer, address) in [("bank", OWN), ("shop", NEIGHBOUR)] {
        lab.run(&format!("customer add {customer}"));
        let place = format!("--customer {customer} --host host1 --network LAN --address {address}");
        lab.run(&format!(
            "server add {customer}1 --template registrar --grace 1 {place}"
        ));
    }
    wait_until("both answer", || {
        answers_office(&lab, OWN) && answers_office(&lab, NEIGHBOUR)
    });
    own_countries_and_lists_hold_at_the_own_server(&lab);
    guess_until_blocked(&lab);
    for has_xdp in [true, false] {
        let dropped_by_xdp = |lab: &Lab| {
            lab.cluster
                .dropped_packets(Host1)
                .saturating_sub(dropped_by_rules(&lab.cluster.rules(Host1)))
        };
        if has_xdp {
            wait_until("XDP drops the office", || {
                !answers_office(&lab, OWN) && dropped_by_xdp(&lab) > 0
            });
        } else {
            let without_fast_path =
                |text: String| text.replace("[firewall]\n", "[firewall]\nfast_path = \"off\"\n");
            lab.cluster.reboot(Host1, without_fast_path);
            wait_until("the host is back", || {
                lab.cluster.is_whole() && !answers_office(&lab, OWN)
            });
            assert_eq!(dropped_by_xdp(&lab), 0);
        }
        lab.run_at(Host2, &format!("unblock {} --customer bank", office()));
        wait_until("the own server answers", || answers_office(&lab, OWN));
        lab.register_at(OWN);
        assert!(!answers_office(&lab, NEIGHBOUR));
        let explained = lab.run(&format!("explain {}", office()));
        assert!(
            explained.contains("is blocked") && explained.contains("bank"),
            "{explained}"
        );
        guess_until_blocked(&lab);
    }
    assert!(
        !lab.rows("attacks --customer bank").is_empty()
            && lab.rows("attacks --customer shop").is_empty()
    );
}

#[test]
fn the_page_about_billing_runs_as_it_is_written() {
    let Some(lab) = Lab::start("the_page_about_billing_runs_as_it_is_written") else {
        return;
    };
    let page = include_str!("../../../docs/customers.md");
    let script = String::from_iter(
        page.split("```sh\n")
            .skip(1)
            .map(|rest| rest.split("```").next().unwrap()),
    );
    lab.run("user add ana@example.net --role administrator");
    let token = output_of(&mut lab.command(Host1, "token create billing"));
    let folder = Scratch::new("billing");
    let mut shell = lab.cluster.network.command_in(Host2, "/bin/bash");
    shell
        .args(["-euxo", "pipefail", "-c", &script])
        .current_dir(folder.path());
    let template = lab.template();
    shell.envs([
        ("PALISADE", "http://127.0.0.1:8443"),
        ("TOKEN", token.trim()),
        ("TEMPLATE", &template),
    ]);
    println!(
        "{}",
        output_of(shell.env("EMAIL", "bo@acme.example").env("no_proxy", "*"))
    );

    let order = fs::read_to_string(folder.path().join("order.json")).unwrap();
    assert!(
        order.contains("default_copies") && order.contains("no backup job"),
        "{order}"
    );
    let month = fs::read_to_string(folder.path().join("acme.csv")).unwrap();
    assert!(
        month.starts_with("month,closed,partition,server,") && month.contains("acme-pbx"),
        "{month}"
    );
    lab.wait_until_tasks_end();
    assert_eq!(
        (
            lab.rows("server list").len(),
            lab.container_count(Host1),
            lab.container_count(Host2)
        ),
        (0, 0, 0)
    );
}
