//! Servers that do not serve.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use traffic::namespaces::DemoNamespace::Host1;

use super::{AlertFixture, DEADLINE_FACTOR};
use crate::support::wait_for;

const FREEZE: &str = "kill -STOP $(pidof palisade)";
const THAW: &str = "kill -CONT $(pidof palisade)";

#[test]
fn a_frozen_telephone_system_gives_one_mail_and_a_server_without_sip_none() {
    let Some(site) = AlertFixture::with_pools("a_frozen_telephone_system_gives_one_mail", "1G")
    else {
        return;
    };
    site.run("server add pbx1 --template registrar --grace 1 --address 10.77.0.20");
    site.run("server add pbx2 --template registrar --grace 1 --check sip --restart-when-silent on");
    site.run("server add web --grace 1");
    site.lab.register_at("10.77.0.20");
    let is_answering = |name| site.lab.server(name)["service"]["state"] == "answering";
    wait_for(DEADLINE_FACTOR, "both answer", || {
        is_answering("pbx1") && is_answering("pbx2")
    });
    site.run("server restart pbx1");
    site.wait_for_state("pbx1", "running");

    for name in ["pbx1", "pbx2"] {
        site.lab.shell_output(name, FREEZE);
    }
    let silent = [("server-silent", "pbx2"), ("server-silent", "pbx1")];
    let alert = site.wait_for_alerts(&silent[1..]);
    let frozen = site.lab.server("pbx1");
    assert_eq!(
        [&frozen["state"], &frozen["service"]["state"]],
        ["not_answering", "silent"]
    );
    let id = alert["id"].as_str().unwrap();
    site.run(&format!("alerts silence {id} --for 2h"));
    assert!(
        site.lab
            .attempt(Host1, "status")
            .1
            .contains("silenced until")
    );
    site.run(&format!("alerts unsilence {id}"));
    site.lab.shell_output("pbx1", THAW);
    // Nothing thaws the second server, so it is restarted.
    site.wait_for_alerts_to_end(&silent);

    assert_eq!(
        [false, true].map(|has_ended| site.mails_about(&alert, has_ended)),
        [1, 1]
    );
    assert_eq!(site.kinds_about("pbx1"), ["server-silent"]);
    let web = site.lab.server("web");
    assert_eq!(
        [&web["state"], &web["service"]["state"]],
        ["running", "unknown"]
    );
    assert!(site.kinds_about("web").is_empty());
}

#[test]
fn a_restart_that_does_not_help_does_not_end_the_alert() {
    let Some(site) = AlertFixture::with_pools("a_restart_that_does_not_help", "1G") else {
        return;
    };
    site.run("server add pbx1 --template registrar --grace 5 --check sip");
    site.wait_for_state("pbx1", "running");
    site.lab
        .shell_output("pbx1", &format!("rm /etc/services.d/registrar; {FREEZE}"));
    let silent = ("server-silent", "pbx1");
    let alert = site.wait_for_alerts(&[silent]);
    site.run("server restart pbx1");
    site.wait_for_state("pbx1", "not_answering");
    assert!(site.posted_alert(silent, true).is_none() && site.mails_about(&alert, false) == 1);
    site.run("server stop pbx1");
    site.wait_for_alerts_to_end(&[silent]);
}

#[test]
fn servers_that_end_fail_or_forge_addresses_are_told_of() {
    let Some(site) = AlertFixture::with_pools("servers_that_end_fail_or_forge_addresses", "1G")
    else {
        return;
    };
    site.shell(Host1, "ip link add br1 up type bridge");
    site.run("network add VOICE 10.88.0.0/24 --bridge br1 --gateway 10.88.0.1");
    site.run("server add unplugged --network VOICE --grace 1");
    site.run("server add forger --network LAN --grace 1");
    site.run("server add old --network LAN --grace 1 --address-filter observe");
    site.run("server add broken --network LAN --grace 1 --no-start");
    let init = site.lab.file("broken", "sbin/init");
    let good = init.with_extension("good");
    fs::rename(&init, &good).unwrap();
    fs::write(
        &init,
        "#!/bin/sh\nsleep 1; echo 'set DB_PASSWORD' >&2; exit 7\n",
    )
    .unwrap();
    fs::set_permissions(&init, fs::Permissions::from_mode(0o755)).unwrap();
    site.lab.attempt(Host1, "server start broken");
    site.shell(Host1, "ip link delete br1");
    let forge =
        "ip address add 10.77.0.90/32 dev eth0; arping -q -U -c 1 -I eth0 -s 10.77.0.90 10.77.0.90";
    site.lab.shell_output("forger", forge);

    let expected = [
        ("filter-observed", "old"),
        ("packets-filtered", "forger"),
        ("server-failed", "unplugged"),
        ("server-keeps-ending", "broken"),
    ];
    assert!(
        site.wait_for_alerts(&expected)["text"]
            .as_str()
            .unwrap()
            .ends_with("exit code 7")
    );
    let broken = site.lab.server("broken");
    assert!(
        broken["state"] == "keeps_ending" && Some(2) <= broken["endings"]["count"].as_u64(),
        "{broken}"
    );
    assert!(
        broken["endings"]["last_output"]
            .to_string()
            .contains("set DB_PASSWORD"),
        "{broken}"
    );

    site.run("server stop broken");
    fs::rename(&good, &init).unwrap();
    site.run("server start broken");
    site.shell(Host1, "ip link add br1 up type bridge");
    site.run("server set forger --allow-address 10.77.0.90");
    site.run("server set old --address-filter on");
    site.wait_for_alerts_to_end(&expected);
    assert_eq!(site.kinds_about("broken"), ["server-keeps-ending"]);
}
