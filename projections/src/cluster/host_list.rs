//! The hosts according to the log, which does not know whether a host answers at this moment.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    HostActive, HostEnrolled, HostEvent, HostInactive, HostRemoved, HostRole, ProtectionTested,
    TestOutcome, Text,
};
use log_format::ids::{HostId, JoinTokenId, LogIndex};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::hosts::{Exclusion, HostState};

/// The maximum number of telephone systems of one host with test results; the oldest result is
/// dropped first.
pub const MAX_TESTED_SYSTEMS: usize = 256;
/// How long a system's result is still shown after its last test. Hosts test themselves once a day.
const TESTS_KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The last protection test of a telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SystemTest {
    /// The host that sent the requests.
    pub tester: HostId,
    pub outcome: TestOutcome,
    /// Details for the administrator.
    pub detail: Text,
    pub at: Timestamp,
    /// When a test of this system last passed.
    pub passed: Option<Timestamp>,
}

/// One host. Removed ones stay, so that old attacks keep the name of the host that saw them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostRow {
    pub host: HostId,
    /// The display name.
    pub name: Text,
    /// The host's own addresses.
    pub addresses: Vec<IpAddr>,
    /// The address at which peers reach the host; `None` means the one in the start-up
    /// configuration.
    pub peer: Option<SocketAddr>,
    /// The role that the host is allowed to have.
    pub role: HostRole,
    /// The join token with which the host joined.
    pub token: Option<JoinTokenId>,
    pub state: HostState,
    /// Since when the host has had this state.
    pub since: Timestamp,
    /// The entry that last changed the row.
    pub log_index: LogIndex,
    /// The last test of each telephone system behind the host; at most [`MAX_TESTED_SYSTEMS`].
    pub tests: BTreeMap<SocketAddr, SystemTest>,
    /// The administrator's order that excludes the host from protection.
    pub exclusion: Option<Exclusion>,
}

/// Folds the events of hosts; bounded by [`super::MAX_HOSTS`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HostsView {
    rows: BTreeMap<HostId, HostRow>,
}

impl HostsView {
    /// Gives all rights to the host that continues alone as a new cluster.
    pub(crate) fn promote(&mut self, host: HostId) {
        if let Some(row) = self.rows.get_mut(&host) {
            row.role = HostRole::VoterCapable;
        }
    }

    /// Every host that the cluster ever had, in order of id.
    pub fn rows(&self) -> impl Iterator<Item = &HostRow> {
        self.rows.values()
    }

    /// The host of the cluster with this address.
    pub(crate) fn host_with_address(&self, address: IpAddr) -> Option<HostId> {
        let mut members = self
            .rows
            .values()
            .filter(|row| row.state != HostState::Removed);
        members
            .find(|row| row.addresses.contains(&address))
            .map(|row| row.host)
    }

    /// A host of the cluster with an address within the network.
    pub(crate) fn host_within(&self, network: &IpNet) -> Option<HostId> {
        let mut members = self
            .rows
            .values()
            .filter(|row| row.state != HostState::Removed);
        members
            .find(|row| {
                row.addresses
                    .iter()
                    .any(|address| network.contains(address))
            })
            .map(|row| row.host)
    }

    pub fn get(&self, host: HostId) -> Option<&HostRow> {
        self.rows.get(&host)
    }

    /// Whether a host only votes, and runs nothing.
    pub fn is_witness(&self, host: HostId) -> bool {
        self.get(host)
            .is_some_and(|row| row.role == HostRole::Witness)
    }

    pub(crate) fn evolve(&mut self, log_index: LogIndex, since: Timestamp, event: &HostEvent) {
        match event {
            HostEvent::Enrolled(HostEnrolled {
                host,
                name,
                addresses,
                peer,
                role,
                token,
            }) => {
                let exclusion = self.get(*host).and_then(|before| before.exclusion.clone());
                let row = HostRow {
                    host: *host,
                    name: name.clone(),
                    addresses: addresses.clone(),
                    peer: *peer,
                    role: *role,
                    token: *token,
                    state: HostState::Active,
                    since,
                    log_index,
                    tests: BTreeMap::new(),
                    exclusion,
                };
                self.rows.insert(*host, row);
            }
            HostEvent::Active(HostActive { host }) => {
                self.set_state(*host, HostState::Active, log_index, since)
            }
            HostEvent::Inactive(HostInactive { host, last_heard }) => {
                self.set_state(
                    *host,
                    HostState::Inactive {
                        last_heard: *last_heard,
                    },
                    log_index,
                    since,
                );
            }
            HostEvent::Removed(HostRemoved { host, by: _ }) => {
                self.set_state(*host, HostState::Removed, log_index, since);
            }
            HostEvent::Renumbered(renumbered) => {
                if let Some(row) = self.rows.get_mut(&renumbered.host) {
                    row.addresses = renumbered.addresses.clone();
                    row.peer = renumbered.peer;
                }
            }
            HostEvent::ProtectionTested(tested) => {
                if let Some(row) = self.rows.get_mut(&tested.host) {
                    row.record_test(since, tested);
                }
            }
            HostEvent::ModeSet(order) => {
                if let Some(row) = self.rows.get_mut(&order.host) {
                    row.exclusion = Exclusion::after_order(row.exclusion.as_ref(), order, since);
                }
            }
            HostEvent::KeyAnnounced(_)
            | HostEvent::VersionsReported(_)
            | HostEvent::SpoolDropped(_)
            | HostEvent::Switched(_) => {}
        }
    }

    fn set_state(&mut self, host: HostId, state: HostState, log_index: LogIndex, since: Timestamp) {
        if let Some(row) = self.rows.get_mut(&host) {
            row.state = state;
            row.since = since;
            row.log_index = log_index;
        }
    }
}

impl HostRow {
    fn record_test(&mut self, at: Timestamp, tested: &ProtectionTested) {
        let ProtectionTested {
            host: _,
            tester,
            system,
            outcome,
            detail,
        } = tested;
        let last_passed = match outcome {
            TestOutcome::Passed => Some(at),
            TestOutcome::Unanswered | TestOutcome::Unprotected | TestOutcome::SilentAfterwards => {
                self.tests.get(system).and_then(|before| before.passed)
            }
        };
        let test = SystemTest {
            tester: *tester,
            outcome: *outcome,
            detail: detail.clone(),
            at,
            passed: last_passed,
        };
        self.tests.insert(*system, test);
        self.tests
            .retain(|_, test| at.since(test.at) < TESTS_KEPT_FOR);
        if self.tests.len() > MAX_TESTED_SYSTEMS
            && let Some(oldest) = self
                .tests
                .iter()
                .min_by_key(|(_, test)| test.at)
                .map(|(system, _)| *system)
        {
            self.tests.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn view_with_one_host() -> HostsView {
        let mut view = HostsView::default();
        let host = HostEnrolled {
            host: HostId::new(1),
            name: Text::new(b"host1"),
            addresses: Vec::new(),
            peer: None,
            role: HostRole::VoterCapable,
            token: None,
        };
        view.evolve(
            LogIndex::new(1),
            Timestamp::ZERO,
            &HostEvent::Enrolled(host),
        );
        view
    }

    fn record_test_result(view: &mut HostsView, port: u16, at: Timestamp, outcome: TestOutcome) {
        let host = HostId::new(1);
        let tester = HostId::new(2);
        let detail = Text::default();
        let system = SocketAddr::from(([192, 0, 2, 1], port));
        let tested = ProtectionTested {
            host,
            tester,
            system,
            outcome,
            detail,
        };
        view.evolve(LogIndex::new(2), at, &HostEvent::ProtectionTested(tested));
    }

    #[test]
    fn a_failed_test_keeps_when_the_system_last_passed() {
        let mut view = view_with_one_host();
        let start = Timestamp::from_seconds(1_000);
        record_test_result(&mut view, 5_060, start, TestOutcome::Passed);
        record_test_result(
            &mut view,
            5_060,
            start.after(HOUR),
            TestOutcome::Unprotected,
        );
        let row = view.get(HostId::new(1)).unwrap();
        let test = row.tests.values().next().unwrap();
        let expected = (TestOutcome::Unprotected, start.after(HOUR), Some(start));
        assert_eq!((test.outcome, test.at, test.passed), expected);
    }

    #[test]
    fn systems_that_are_no_longer_tested_are_forgotten_and_the_others_bounded() {
        let mut view = view_with_one_host();
        let start = Timestamp::from_seconds(1_000);
        record_test_result(&mut view, 9, start, TestOutcome::Passed);
        record_test_result(
            &mut view,
            10,
            start.after(TESTS_KEPT_FOR),
            TestOutcome::Passed,
        );
        assert_eq!(view.get(HostId::new(1)).unwrap().tests.len(), 1);
        for (port, after) in (1_000..1_300).zip(0..) {
            let at = start
                .after(TESTS_KEPT_FOR)
                .after(Duration::from_secs(after));
            record_test_result(&mut view, port, at, TestOutcome::Unanswered);
        }
        let tests = &view.get(HostId::new(1)).unwrap().tests;
        assert_eq!(tests.len(), MAX_TESTED_SYSTEMS);
        assert_eq!(tests.keys().next().unwrap().port(), 1_044);
    }
}
