//! A test of whether a host protects its telephone systems.

use api_types::Time;
use api_types::protection::{self, SelfTest};
use log_format::ids::HostId;
use projections::cluster::host_status::{ProtectionTest, TestedSystem};

pub(crate) fn self_test(host: HostId, test: ProtectionTest) -> SelfTest {
    let ProtectionTest {
        is_running,
        started,
        tester,
        failure,
        systems,
    } = test;
    SelfTest {
        host: host.to_string(),
        running: is_running,
        started: started.map(Time::from),
        tester: tester.map(|tester| tester.to_string()),
        failure,
        systems: systems.into_iter().map(tested_system).collect(),
    }
}

fn tested_system(
    TestedSystem {
        system,
        outcome,
        detail,
    }: TestedSystem,
) -> protection::TestedSystem {
    protection::TestedSystem {
        system: system.to_string(),
        outcome: outcome.map(|outcome| outcome.name().into()),
        detail,
    }
}
