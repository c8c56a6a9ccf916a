//! Each kind of alert is raised by its real cause, reaches all five channels, and ends. The
//! channels are `status`, the list that the dashboard reads, the metrics, mail and the webhook.
//! Only `version` is missing: it needs the program of a host with a lower level.

mod copies;
mod direct;
mod failover;
mod hosts;
mod phones;
mod pools;
mod quiet;
pub(super) mod set_up;
mod silence;

use std::time::Instant;

use serde_json::Value;
use traffic::namespaces::DemoNamespace::{self, Attacker, Host1};

use super::Lab;
use crate::cluster::mail::server::SmtpServer;
use crate::support::{Scratch, output_of, thread_in, wait_for};
use crate::{metrics, webhook};

/// The operator's mail server and webhook are on a machine of the wire that nothing blocks.
const OPERATOR: (DemoNamespace, &str) = (Attacker, "10.77.0.66");
const ALLOW_OPERATOR: &str = "allow = [\"10.77.0.66\"]\n";
const RECIPIENT: &str = "noc@example.net";
/// How long an alert may take, as a multiple of the usual deadline of a wait.
const DEADLINE_FACTOR: u32 = 3;

/// An alert's kind, and the name of its subject. An empty name matches any subject.
type Expected<'a> = (&'a str, &'a str);

/// A cluster with an operator who gets its mails and webhook messages.
struct AlertFixture {
    lab: Lab,
    mail: SmtpServer,
    webhook: webhook::WebhookServer,
    folder: Scratch,
}

impl AlertFixture {
    /// Hosts without an engine service; `None` without root.
    fn bare(test: &str) -> Option<Self> {
        Self::with_alert_delay(test, 2)
    }

    /// Like [`Self::bare`], with the seconds after which an alert about the set-up is mailed.
    fn with_alert_delay(test: &str, seconds: u32) -> Option<Self> {
        let folder = Scratch::new("alerts");
        // Any country database on this machine is ignored.
        let geo = format!("[geo]\ndatabase = {:?}\n", set_up::write_countries(&folder));
        let sections =
            format!("[alerts]\npatience_seconds = {seconds}\n{geo}[outside]\n{ALLOW_OPERATOR}");
        let lab = Lab::bare_with(test, &sections)?;
        let (place, address) = OPERATOR;
        let start = move || {
            (
                SmtpServer::start_at(address),
                webhook::WebhookServer::start_at(address),
            )
        };
        let (mail, webhook) = thread_in(&lab.cluster.network, place, start)
            .join()
            .unwrap();
        let fixture = Self {
            lab,
            mail,
            webhook,
            folder,
        };
        fixture.configure_operator();
        Some(fixture)
    }

    /// Sends the cluster's mails and incidents to the operator.
    fn configure_operator(&self) {
        let address = OPERATOR.1;
        let port = self.mail.ports[2];
        self.run(&format!(
            "mail set --host {address} --port {port} --encryption none --from pbx@example.net"
        ));
        self.run(&format!(
            "notifications set --recipients {RECIPIENT} --daily off"
        ));
        self.run(&format!("settings webhook {}", self.webhook.url()));
    }

    fn with_pools(test: &str, size: &str) -> Option<Self> {
        let mut fixture = Self::bare(test)?;
        fixture.lab.add_pools(size);
        Some(fixture)
    }

    fn run(&self, line: &str) -> String {
        self.lab.run(line)
    }

    /// Runs a line of the shell in a host's namespace.
    fn shell(&self, place: DemoNamespace, line: &str) -> String {
        output_of(
            self.lab
                .cluster
                .network
                .command_in(place, "/bin/sh")
                .args(["-c", line]),
        )
    }

    /// Fills a host's pool with the file `big`, beside the volumes of its servers.
    fn fill_pool(&self, place: DemoNamespace) {
        let big = self.lab.pool(place).join("big").display().to_string();
        let grow = format!("fallocate -l $((n * 4))M {big} 2>/dev/null || break");
        self.shell(
            place,
            &format!("for n in $(seq 256); do {grow}; done; truncate -s -8M {big}; sync -f {big}"),
        );
    }

    fn empty_pool(&self, place: DemoNamespace) {
        let pool = self.lab.pool(place).display().to_string();
        self.shell(place, &format!("rm {pool}/big; sync -f {pool}"));
    }

    fn wait_for_state(&self, name: &str, state: &str) {
        wait_for(DEADLINE_FACTOR, &format!("{name} is {state}"), || {
            self.lab.server(name)["state"] == state
        });
    }

    /// The alert as the webhook received it, at its beginning or its end.
    fn posted_alert(&self, expected: Expected<'_>, has_ended: bool) -> Option<Value> {
        let (kind, name) = expected;
        let is_expected = |alert: &Value| {
            alert["kind"] == kind
                && (name.is_empty() || alert["subject"]["name"] == name)
                && alert["ended_at"].is_string() == has_ended
        };
        self.webhook
            .bodies()
            .into_iter()
            .rev()
            .map(|mut body| body["alert"].take())
            .find(is_expected)
    }

    /// The kinds of the alerts about a subject that the webhook has got, without repeats.
    fn kinds_about(&self, name: &str) -> Vec<String> {
        let bodies = self.webhook.bodies();
        let alerts = bodies
            .iter()
            .map(|body| &body["alert"])
            .filter(|alert| alert["subject"]["name"] == name);
        let kinds = alerts.map(|alert| alert["kind"].as_str().unwrap().to_owned());
        std::collections::BTreeSet::from_iter(kinds)
            .into_iter()
            .collect()
    }

    /// The number of mails that report an alert's beginning, or its end.
    fn mails_about(&self, alert: &Value, has_ended: bool) -> usize {
        let one_line =
            |text: &Value| Vec::from_iter(text.as_str().unwrap().split_whitespace()).join(" ");
        let sentence = one_line(&alert["text"]);
        let mails = self.mail.mails_to(RECIPIENT, "");
        // An alert about a host's servers has its headline and a table in place of the sentence.
        let has_table = |text: &str| {
            text.contains(&one_line(&alert["headline"])) && text.contains("Age of recovery point")
        };
        let reports_it = |text: &String| {
            (text.contains(&sentence) || has_table(text))
                && text.contains("This is over") == has_ended
        };
        mails
            .iter()
            .map(|mail| one_line(&mail["text"]))
            .filter(reports_it)
            .count()
    }

    /// Whether the list, the metrics and `status` all have an alert, or all lack it.
    fn all_channels_agree(&self, alert: &Value, is_open: bool) -> bool {
        let listed = self
            .lab
            .cluster
            .items(Host1, "/alerts")
            .into_iter()
            .find(|row| row["id"] == alert["id"]);
        let name = alert["subject"]["name"].as_str().unwrap();
        // Subjects with the same trouble share a line.
        let text = listed.as_ref().unwrap_or(alert)["text"].as_str().unwrap();
        let trouble = text
            .strip_prefix(name)
            .filter(|rest| rest.starts_with(": "));
        let is_its_line = |line: &str| {
            line.contains(trouble.unwrap_or(text)) && (trouble.is_none() || line.contains(name))
        };
        let series = format!("palisade_alert{{id={}", alert["id"]);
        listed.is_some() == is_open
            && metrics::scrape_first_host(&self.lab.cluster).contains(&series) == is_open
            && self.lab.attempt(Host1, "status").1.lines().any(is_its_line) == is_open
    }

    /// Waits until each alert has reached all channels, and returns the last one.
    fn wait_for_alerts(&self, expected: &[Expected<'_>]) -> Value {
        expected
            .iter()
            .map(|expected| self.wait_for_all_channels(*expected, false))
            .reduce(|_, last| last)
            .unwrap()
    }

    /// Waits until all channels show that each alert has ended.
    fn wait_for_alerts_to_end(&self, expected: &[Expected<'_>]) {
        for expected in expected {
            let alert = self.wait_for_all_channels(*expected, true);
            let alerts = self.lab.rows("alerts --all");
            assert!(
                alerts
                    .iter()
                    .any(|row| row["id"] == alert["id"] && row["ended_at"].is_string()),
                "{alerts:?}"
            );
        }
    }

    fn wait_for_all_channels(&self, expected: Expected<'_>, has_ended: bool) -> Value {
        let start = Instant::now();
        let what = if has_ended {
            "the end"
        } else {
            "the beginning"
        };
        let wait = |channel: &str, reached: &dyn Fn() -> bool| {
            wait_for(
                DEADLINE_FACTOR,
                &format!("{what} of {expected:?} reaches {channel}"),
                reached,
            );
        };
        wait("the webhook", &|| {
            self.posted_alert(expected, has_ended).is_some()
        });
        let alert = self.posted_alert(expected, has_ended).unwrap();
        wait("mail", &|| self.mails_about(&alert, has_ended) > 0);
        println!(
            "{:6.1} s to the mail about {what}: {}",
            start.elapsed().as_secs_f32(),
            alert["text"]
        );
        wait("the list, status and the metrics", &|| {
            self.all_channels_agree(&alert, !has_ended)
        });
        alert
    }
}

impl Drop for AlertFixture {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.lab.attempt(Host1, "alerts --all").1);
        }
    }
}
