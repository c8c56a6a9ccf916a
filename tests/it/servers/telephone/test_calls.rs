//! The test call at real telephone systems from the templates, with the settings of a new cluster.

use std::io::Write;

use serde_json::{Value, json};
use traffic::namespaces::DemoNamespace::{Host1, Host2, Host3, Office};

use super::{Lab, PBX, wait};
use crate::support::{output_of, wait_for};

const TEST_CALL_PATH: &str = "/vps/pbx/test-call";
/// Removes the echo number, while registrations and OPTIONS work as before.
const BREAK_DIAL_PLAN: &str =
    "sed -i 's/^.phones.$/[fones]/' /etc/asterisk/extensions.conf && systemctl reload asterisk";
/// The only even port of this range is that of SIP.
const BREAK_RTP_RANGE: &str = r"printf '[general]\nrtpstart=5060\nrtpend=5061\n' >/etc/asterisk/rtp.conf && systemctl reload asterisk";

/// A lab with the running server `pbx` on the first host.
fn lab_with(test: &str, template: &str) -> Option<Lab> {
    let mut lab = Lab::bare(test)?;
    lab.add_pools("4G");
    lab.fetch_template(template);
    lab.run(&format!(
        "server add pbx --template {template} --address {PBX} --host host1"
    ));
    wait("it answers", || {
        lab.server("pbx")["service"]["state"] == "answering"
    });
    Some(lab)
}

/// Adds a gateway. Without one, a server is called from its own address.
fn add_gateway(lab: &Lab) {
    let mut ip = lab.cluster.network.command_in(Office, "/usr/sbin/ip");
    output_of(ip.args(["address", "add", "10.77.0.1/24", "dev", "eth0"]));
    shell(lab, "ip neighbour flush all");
}

fn shell(lab: &Lab, script: &str) -> String {
    output_of(
        lab.command(Host1, "server exec pbx")
            .args(["--", "sh", "-ec", script]),
    )
}

/// Runs an update to its end, and returns its outcome as text.
fn update(lab: &Lab, script: &str) -> String {
    output_of(
        lab.command(Host1, "server update pbx --no-wait")
            .args(["--", "sh", "-c", script]),
    );
    let id = lab.items("/vps-batches")[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    wait_for(10, "the update ends", || {
        lab.cluster
            .wait_for_answer(Host1, &format!("/vps-batches/{id}"))["state"]
            != "running"
    });
    lab.attempt(Host1, &format!("server updates {id}")).1
}

fn has_alert(lab: &Lab) -> bool {
    lab.items("/alerts")
        .iter()
        .any(|alert| alert["kind"] == "test-call-failed")
}

#[track_caller]
fn wait_for_call(lab: &Lab, member: &str, occasion: &str) {
    let last = || lab.cluster.wait_for_answer(Host3, TEST_CALL_PATH)[member].clone();
    wait_for(5, &format!("the call of the {occasion} is made"), || {
        last()["occasion"] == occasion
    });
    assert_eq!(last()["works"], true, "{}", last());
}

/// Queries a host other than the server's.
fn assert_the_call_works_and_counts_nowhere(lab: &Lab) {
    let printed = lab.run_at(Host2, "server test-call pbx");
    println!("{printed}");
    assert!(
        ["set-up time", "audio to the server", "MOS"]
            .iter()
            .all(|row| printed.contains(row)),
        "{printed}"
    );
    let json = output_of(&mut lab.command(Host1, "server test-call pbx --format json"));
    let call: Value = serde_json::from_str(&json).unwrap();
    assert!(
        call["packets_echoed"].as_u64().unwrap() >= 90 && call["mos"].is_f64(),
        "{call}"
    );
    assert_eq!(
        json!([lab.rows("server phones pbx"), lab.rows("server calls pbx")]),
        json!([[], []])
    );
}

/// Gives the server an account as another PBX gets one, and returns what its first call prints.
fn call_as(lab: &Lab, account: &str, password: &str, number: &str) -> String {
    let line = format!("server test-call pbx --account {account} --echo {number} --password-stdin");
    let (input, mut password_writer) = std::io::pipe().unwrap();
    writeln!(password_writer, "{}", password.trim()).unwrap();
    drop(password_writer);
    let output = lab.command(Host1, &line).stdin(input).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// `trunk` is a number that the dial plan sends to a carrier, which is the echo here.
fn assert_only_other_accounts_reach_a_trunk(lab: &Lab, template: &str, trunk: &str) {
    let phone_password = shell(
        lab,
        &format!("sed -n 's/^100 //p' /etc/{template}/accounts"),
    );
    let control = call_as(lab, "100", &phone_password, trunk);
    assert!(control.contains("has worked"), "{control}");
    let refused = call_as(
        lab,
        "palisade-test",
        &shell(lab, "test-call-password"),
        trunk,
    );
    assert!(
        refused.contains("the call to the echo was refused"),
        "{refused}"
    );
    let guessed = call_as(lab, "palisade-test", "palisade-test", "600");
    assert!(
        guessed.contains("the registration was refused with 401"),
        "{guessed}"
    );
    wait("an alert tells of it", || has_alert(lab));
    lab.run("server test-call pbx --template");
    wait("the alert ends", || !has_alert(lab));
}

#[test]
#[ignore = "downloads and boots Debian"]
fn an_update_that_breaks_only_the_calls_of_asterisk_is_rolled_back() {
    let test = "an_update_that_breaks_only_the_calls_of_asterisk_is_rolled_back";
    let Some(lab) = lab_with(test, "asterisk") else {
        return;
    };
    assert_the_call_works_and_counts_nowhere(&lab);
    add_gateway(&lab);
    assert_the_call_works_and_counts_nowhere(&lab);
    let harmless = update(&lab, "systemctl restart asterisk");
    assert!(harmless.contains("1 of 1"), "{harmless}");
    wait_for_call(&lab, "last", "update");
    for breakage in [BREAK_DIAL_PLAN, BREAK_RTP_RANGE] {
        let outcome = update(&lab, breakage);
        println!("{outcome}");
        assert!(
            outcome.contains("its test call worked before")
                && outcome.contains("pbx was rolled back"),
            "{outcome}"
        );
        wait_for_call(&lab, "last", "rollback");
    }

    shell(&lab, BREAK_DIAL_PLAN);
    lab.assert_refused("server test-call pbx", 1, "refused with 404");
    let spared = update(&lab, "echo kept >/etc/kept");
    assert!(spared.contains("1 of 1"), "{spared}");
    assert_eq!(shell(&lab, "cat /etc/kept"), "kept\n");
    assert!(has_alert(&lab));
}

#[test]
#[ignore = "downloads and boots Debian"]
fn asterisk_is_called_in_a_restore_test_and_after_a_failover_and_spares_its_trunk() {
    let test = "asterisk_is_called_in_a_restore_test_and_after_a_failover_and_spares_its_trunk";
    let Some(mut lab) = lab_with(test, "asterisk") else {
        return;
    };
    add_gateway(&lab);
    let route = "printf '[phones](+)\\nexten => _0X.,1,Dial(Local/600@phones/n)\\n' >>/etc/asterisk/extensions.conf";
    shell(&lab, &format!("{route}; systemctl reload asterisk"));
    assert_only_other_accounts_reach_a_trunk(&lab, "asterisk", "0301234");

    lab.wait_until_it_can_fail_over("pbx");
    // The first copy was made during the boot, so nothing waits for that one to answer.
    lab.run("server copy pbx");
    lab.run("server drill pbx --on host2");
    wait_for_call(&lab, "last_of_copy", "restore_test");
    lab.cut_power(Host1);
    wait_for_call(&lab, "last", "failover");
}

#[test]
#[ignore = "downloads and boots Debian"]
fn kamailio_is_called_and_spares_its_trunk() {
    let Some(lab) = lab_with("kamailio_is_called_and_spares_its_trunk", "kamailio") else {
        return;
    };
    assert_the_call_works_and_counts_nowhere(&lab);
    add_gateway(&lab);
    assert_the_call_works_and_counts_nowhere(&lab);
    let route =
        r#"s/if ($\([rt]\)U == ECHO_NUMBER)/if ($\1U == ECHO_NUMBER || $\1U == "0301234")/"#;
    shell(
        &lab,
        &format!("sed -i '{route}' /etc/kamailio/kamailio.cfg; systemctl restart kamailio"),
    );
    assert_only_other_accounts_reach_a_trunk(&lab, "kamailio", "0301234");
}
