//! The alert that the log cannot record, which a host sends by itself.

use std::fs;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Host3};

use super::{AlertFixture, DEADLINE_FACTOR, RECIPIENT};
use crate::support::wait_for;

impl AlertFixture {
    /// Asserts that one mail and one incident have reported an alert's beginning, and its end.
    fn assert_sent_once(&self, alert: &Value, title: &str) {
        assert_eq!(self.mail.mails_to(RECIPIENT, title).len(), 2);
        assert_eq!(
            [false, true].map(|has_ended| self.mails_about(alert, has_ended)),
            [1, 1]
        );
        let mut bodies = self.webhook.bodies();
        bodies.retain(|body| body["alert"]["id"] == alert["id"]);
        // The webhook refuses its first message, which then comes again.
        bodies.dedup();
        let types = Vec::from_iter(bodies.iter().map(|body| &body["type"]));
        assert_eq!(types, [&alert["kind"], &Value::from("alert-ended")]);
    }

    /// Waits until the outbox has delivered a new alert, which comes after any duplicate.
    fn pass_an_alert_through_the_log(&self) {
        self.run("settings mode watch");
        self.wait_for_alerts(&[("watch-only", "")]);
    }
}

#[test]
fn a_cluster_without_a_majority_is_mailed_once_also_if_the_sender_restarts() {
    let Some(mut site) = AlertFixture::bare("a_cluster_without_a_majority_is_mailed_once") else {
        return;
    };
    site.lab.cluster.kill(Host2);
    site.lab.cluster.kill(Host3);
    let alert = site.wait_for_alerts(&[("no-leader", "")]);
    assert!(
        alert["text"]
            .as_str()
            .unwrap()
            .ends_with("host1 gets no answer from host2, host3"),
        "{alert}"
    );
    let file = site.lab.cluster.data(Host1).join("direct-alerts.json");
    wait_for(
        DEADLINE_FACTOR,
        "the host has saved that it has sent the alert",
        || fs::read_to_string(&file).is_ok_and(|saved| saved.contains("\"waiting\":[]")),
    );
    for place in DemoNamespace::HOSTS {
        site.lab.cluster.restart_with(place, &[]);
    }
    site.wait_for_all_channels(("no-leader", ""), true);
    site.pass_an_alert_through_the_log();
    site.assert_sent_once(&alert, "No Leader");
}
