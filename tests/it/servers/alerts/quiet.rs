//! Honest traffic, and restarts that were asked for, raise no alert. `PALISADE_MINUTES` says for
//! how long; the default is one round.

use std::time::{Duration, Instant};
use std::{env, thread};

use traffic::namespaces::DemoNamespace::{Host1, Host2, Office};
use traffic::stop::Stop;

use super::phones::Phones;
use super::{AlertFixture, DEADLINE_FACTOR};
use crate::servers::telephone::Call;
use crate::support::wait_for;

/// The length of the call that follows each step.
const CALL_DURATION: Duration = Duration::from_secs(20);

#[test]
fn honest_traffic_and_restarts_that_were_asked_for_raise_no_alert() {
    let Some(mut site) = AlertFixture::with_alert_delay("honest_traffic_raises_no_alert", 300)
    else {
        return;
    };
    site.lab.add_pools("3G");
    site.add_asterisk_with_trunk("Kx7-110-vQ");
    site.run("server add pbx2 --template registrar --grace 1 --address 10.77.0.22");
    // A server without a backup rightly causes a notice after five minutes, unless it needs no
    // backup.
    for name in ["pbx", "pbx2", "carrier"] {
        site.run(&format!("server set {name} --exclude-from-backup always"));
    }
    let (_, gaps) = site.lab.attempt(Host1, "readiness");
    assert!(!gaps.contains("not backed up"), "{gaps}");
    let _phones = [("10.77.0.20", 41_000), ("10.77.0.22", 42_000)]
        .map(|(address, first_port)| Phones::from_port(&site, address, first_port));
    let minutes =
        env::var("PALISADE_MINUTES").map_or(0, |text| text.parse().expect("a number of minutes"));
    let start = Instant::now();
    let mut steps = 0;
    while steps == 0 || start.elapsed() < Duration::from_secs(60 * minutes) {
        steps += run_round(&mut site);
        let alerts = site.lab.rows("alerts --all");
        let recorded = Vec::from_iter(alerts.iter().filter(|alert| alert["ended_at"].is_string()));
        assert!(
            recorded.is_empty() && site.webhook.bodies().is_empty(),
            "{:?}",
            site.webhook.bodies()
        );
        println!(
            "no alert in {} minutes, with {steps} steps and calls",
            start.elapsed().as_secs() / 60
        );
    }
}

/// Runs one round, and returns the number of its steps.
fn run_round(site: &mut AlertFixture) -> usize {
    let steps: [&dyn Fn(&mut AlertFixture); 7] = [
        &|site| drop(site.run("server restart pbx --now")),
        &|site| drop(site.run("server move pbx2 --to host2")),
        &|site| site.lab.cluster.restart_with(Host1, &[]),
        &|site| {
            site.run("server stop pbx");
            site.run("server start pbx");
        },
        &|site| drop(site.lab.shell_output("pbx", "systemctl restart asterisk")),
        &|site| drop(site.run("server move pbx2 --to host1")),
        &|site| {
            site.lab.kill_engine_service(Host2);
            site.lab.start_engine_service(Host2, false);
        },
    ];
    for step in steps {
        step(site);
        wait_for(DEADLINE_FACTOR, "the cluster is whole", || {
            site.lab.cluster.is_whole()
        });
        site.wait_for_state("pbx", "running");
        let office = site.lab.cluster.network.handle(Office).unwrap();
        let talk = move || {
            office.enter().unwrap();
            let call = Call::to_the_echo(104);
            call.wait_for_echo();
            Stop::new().wait(CALL_DURATION);
            call.hang_up();
        };
        thread::spawn(talk).join().unwrap();
    }
    steps.len()
}
