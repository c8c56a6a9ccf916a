//! Hosts whose servers fail over, wait for a user, or cannot be drained.

use traffic::namespaces::DemoNamespace::{Host1, Host2};

use super::{AlertFixture, DEADLINE_FACTOR, RECIPIENT};
use crate::support::{wait_for, wait_until};

impl AlertFixture {
    fn wait_until_it_runs_on(&self, name: &str, host: &str) {
        wait_for(DEADLINE_FACTOR, &format!("{name} runs on {host}"), || {
            let server = self.lab.server(name);
            server["state"] == "running"
                && server["host"]["name"] == host
                && server["task"].is_null()
        });
    }
}

#[test]
fn one_mail_says_which_servers_of_a_dead_host_fail_over_and_which_wait() {
    let Some(mut site) = AlertFixture::bare("one_mail_says_which_servers_of_a_dead_host") else {
        return;
    };
    site.lab
        .without_default_copies("One of the servers must have no recovery point.");
    site.lab.add_pools("1G");
    for (name, failover) in [
        ("auto", "automatic"),
        ("held", "automatic"),
        ("manual", "manual"),
    ] {
        site.run(&format!(
            "server add {name} --host host2 --template registrar --check sip --grace 1 --failover {failover}"
        ));
        site.run(&format!(
            "replication add {name} --to host1 --every 24h --servers {name} --no-measure"
        ));
    }
    site.run("replication run auto");
    site.run("replication run manual");
    // The manual failover causes a notice, which is mailed before the death or just after it. The
    // return of the servers has a mail of its own.
    let is_notice = |mail: &&serde_json::Value| {
        ["Servers Without Failover", "Servers Back"]
            .iter()
            .any(|subject| mail["subject"].to_string().contains(subject))
    };
    let mails = |site: &AlertFixture| {
        site.mail
            .mails_to(RECIPIENT, "")
            .iter()
            .filter(|mail| !is_notice(mail))
            .count()
    };
    let is_noticed = || {
        site.lab
            .cluster
            .get(Host1, "/alerts")
            .to_string()
            .contains("the failover is manual")
    };
    wait_until("the notice about the manual failover is open", is_noticed);
    let mails_before = mails(&site);

    site.lab.kill(Host2);
    let dead = [("failover-held", "host2"), ("host-inactive", "host2")];
    let alert = site.wait_for_alerts(&dead);
    let text = alert["text"].as_str().unwrap();
    for phrase in [
        "old) fails over to host1 automatically",
        "old) waits for a manual takeover",
        "held has no recovery point",
    ] {
        assert!(text.contains(phrase), "{text}");
    }
    assert!(
        alert["remedy"]
            .as_str()
            .unwrap()
            .contains("`palisade server takeover --all-of host2`"),
        "{alert}"
    );
    site.wait_until_it_runs_on("auto", "host1");
    wait_until("a mail says that it is back", || {
        site.mail.mails_to(RECIPIENT, "Servers Back").len() == 1
    });
    assert!(site.lab.shut_down(Host2));
    site.lab.assert_refused(
        "server takeover --all-of host2 --force --i-know-the-source-is-off",
        1,
        "held is left out: no other host has a recovery point",
    );
    site.wait_until_it_runs_on("manual", "host1");
    assert!(
        site.run("alerts")
            .contains("2 servers have moved, 1 has no replica")
    );
    assert_eq!(
        mails(&site),
        mails_before + 1,
        "{:?}",
        site.mail.mails_to(RECIPIENT, "")
    );

    site.lab.revive(Host2);
    site.wait_for_alerts_to_end(&dead);
    site.wait_until_it_runs_on("held", "host2");
    let output = site.run("server failback --all-of host2 --when-idle --deadline 1m");
    assert!(
        output.contains("auto runs on host2") && output.contains("manual runs on host2"),
        "{output}"
    );
}

#[test]
fn a_drain_without_room_is_told_of_and_goes_on_once_there_is_some() {
    let Some(mut site) = AlertFixture::with_pools("a_drain_without_room_is_told_of", "1G") else {
        return;
    };
    site.run("server add pbx1 --host host2 --template registrar --check sip --grace 1");
    site.lab.kill_engine_service(Host1);
    wait_until("the log has the engine service as down", || {
        site.run("storage list").contains("host1 is not ready")
    });
    site.lab.assert_refused(
        "host drain host2 --deadline 1m",
        1,
        "pbx1 has not moved: no other host has",
    );
    assert!(site.run("cluster status").contains("host2: drained"));
    let stuck = [("drain-stuck", "host2")];
    site.wait_for_alerts(&stuck);
    site.lab.start_engine_service(Host1, false);
    site.wait_for_alerts_to_end(&stuck);
    site.wait_until_it_runs_on("pbx1", "host1");
    assert!(
        site.run("host undrain host2 --deadline 1m")
            .contains("pbx1 has moved to host2")
    );
}
