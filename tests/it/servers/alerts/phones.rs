//! Phones that are blocked or gone, trunks that do not register, and a system that is no server.

use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::json;
use traffic::namespaces::DemoNamespace::Office;
use traffic::phones::office::{self, OfficeOptions};
use traffic::stop::Stop;

use super::set_up::start_registrar;
use super::{AlertFixture, DEADLINE_FACTOR};
use crate::servers::telephone::create_pbx;
use crate::support::{thread_in, wait_for};

/// An account at a carrier, which is a server of the template `registrar`.
const TRUNK: &str = "
[carrier]
type = registration
server_uri = sip:10.77.0.21
client_uri = sip:110@10.77.0.21
outbound_auth = carrier
retry_interval = 10
forbidden_retry_interval = 10
fatal_retry_interval = 10
auth_rejection_permanent = no
[carrier](password)
username = 110
password = PASSWORD
";

/// Three phones of the office, which keep registering until this is dropped, and never unregister.
pub(super) struct Phones(Stop, Option<JoinHandle<()>>);

impl Phones {
    fn register_at(site: &AlertFixture, address: &str) -> Self {
        Self::from_port(site, address, 41_000)
    }

    pub(super) fn from_port(site: &AlertFixture, address: &str, first_port: u16) -> Self {
        let options = OfficeOptions {
            address: Office.ipv4().unwrap().into(),
            first_port,
            phones: 3,
            first_account: 100,
            domain: address.to_owned(),
            registrar: format!("{address}:5060").parse().unwrap(),
            interval: Duration::from_secs(10),
            keep_alive: None,
            spread: Duration::ZERO,
        };
        let stop = Stop::new();
        let thread_stop = stop.clone();
        let run = move || {
            office::run(&options, &thread_stop, |_| ())
                .map(drop)
                .unwrap()
        };
        Self(
            stop,
            Some(thread_in(&site.lab.cluster.network, Office, run)),
        )
    }
}

impl Drop for Phones {
    fn drop(&mut self) {
        self.0.end();
        drop(self.1.take().map(JoinHandle::join));
    }
}

impl AlertFixture {
    /// Adds the servers `pbx` and `carrier`.
    pub(super) fn add_asterisk_with_trunk(&self, password: &str) {
        let trunk = TRUNK.replace("PASSWORD", password);
        self.run(
            "server add carrier --host host2 --template registrar --grace 1 --address 10.77.0.21",
        );
        create_pbx(&self.lab);
        let modules = "load = res_pjsip_outbound_authenticator_digest.so\nload = res_pjsip_outbound_registration.so";
        let files = format!(
            "cd /etc/asterisk; echo '{modules}' >>modules.conf; echo '{trunk}' >>pjsip.conf"
        );
        self.lab.shell_output("pbx", &files);
        self.run("server restart pbx");
    }
}

#[test]
fn a_blocked_office_a_refused_trunk_and_a_frozen_asterisk_are_told_of() {
    let Some(site) = AlertFixture::with_pools("a_blocked_office_and_a_refused_trunk", "3G") else {
        return;
    };
    let office = Office.ipv4().unwrap();
    site.add_asterisk_with_trunk("forgotten");
    let _phones = Phones::register_at(&site, "10.77.0.20");
    wait_for(DEADLINE_FACTOR, "its phones are known", || {
        site.lab.items("/vps/pbx/phones").len() == 3
    });

    site.run(&format!("block {office} --confirm"));
    let troubles = [("phones-blocked", "pbx"), ("trunk-unregistered", "pbx")];
    assert!(
        site.wait_for_alerts(&troubles)["text"]
            .as_str()
            .unwrap()
            .contains("10.77.0.21 refuses it with 40")
    );
    let phones = site.lab.rows("server phones pbx");
    assert!(
        phones
            .iter()
            .all(|phone| phone["blocked"] == true && phone["address"] == json!(office))
    );
    site.run(&format!("unblock {office}"));
    let fix_password =
        "sed -i s/forgotten/Kx7-110-vQ/ /etc/asterisk/pjsip.conf; asterisk -rx 'core reload'";
    site.lab.shell_output("pbx", fix_password);
    site.wait_for_alerts_to_end(&troubles);

    let signal = |name| {
        site.lab
            .shell_output("pbx", &format!("systemctl kill --signal {name} asterisk"))
    };
    signal("STOP");
    site.wait_for_alerts(&[("server-silent", "pbx")]);
    signal("CONT");
    site.wait_for_alerts_to_end(&[("server-silent", "pbx")]);
    let log = site.run("log dump");
    let about_alerts = Vec::from_iter(log.lines().filter(|line| line.contains("Alert")));
    assert!(!about_alerts.is_empty() && !about_alerts.concat().contains(&office.to_string()));
    // The dump leaves out an alert's texts. The webhook gets them from the event.
    for body in site
        .webhook
        .bodies()
        .iter()
        .filter(|body| body["alert"].is_object())
    {
        assert!(!body.to_string().contains(&office.to_string()), "{body}");
        let texts = format!("{} {}", body["alert"]["text"], body["alert"]["remedy"]);
        let mut numbers = texts.split(|sign: char| !sign.is_ascii_digit());
        assert!(
            !numbers.any(|number| ["100", "101", "102", "110"].contains(&number)),
            "{texts}"
        );
    }
}

#[test]
fn a_named_system_that_is_silent_or_loses_its_phones_is_told_of() {
    let Some(site) = AlertFixture::bare("a_named_system_that_is_silent_or_loses_its_phones") else {
        return;
    };
    site.run("settings endpoints set 10.77.0.11 Switchboard");
    let system = start_registrar(&site);
    let phones = Phones::register_at(&site, "10.77.0.11");
    let count = || site.lab.items("/endpoints")[0]["service"]["phones"].as_u64();
    wait_for(DEADLINE_FACTOR, "its phones are known", || {
        Some(3) <= count()
    });
    assert!(Some(3) <= site.lab.rows("settings endpoints")[0]["service"]["phones"].as_u64());
    drop(system);
    site.wait_for_alerts(&[("system-silent", "")]);
    let _system = start_registrar(&site);
    site.wait_for_alerts_to_end(&[("system-silent", "")]);

    let serves =
        || site.lab.items("/endpoints")[0]["service"]["state"] == "answering" && Some(3) <= count();
    wait_for(DEADLINE_FACTOR, "its phones are back", serves);
    drop(phones);
    site.wait_for_alerts(&[("phones-gone", "")]);
    let phones = Phones::register_at(&site, "10.77.0.11");
    site.wait_for_alerts_to_end(&[("phones-gone", "")]);

    wait_for(DEADLINE_FACTOR, "its phones are back", serves);
    drop(phones);
    let alert = site.wait_for_alerts(&[("phones-gone", "")]);
    site.run(&format!("alerts dismiss {}", alert["id"].as_str().unwrap()));
    site.wait_for_alerts_to_end(&[("phones-gone", "")]);
    wait_for(DEADLINE_FACTOR, "the host forgets the office", || {
        site.lab.items("/endpoints")[0]["service"]["state"] != "failing"
    });
}
