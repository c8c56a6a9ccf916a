//! Decides when a host whose servers need no lease may stop sending lease requests.

use engine_protocol::EngineRequest;
use log_format::ids::VpsId;

/// How many times in a row the engine service must confirm the same lease release. A delayed
/// renewal may arrive after the first release and restore the lease, whose expiry would then stop
/// the server.
const REQUIRED_RELEASE_CONFIRMATIONS: u8 = 3;

/// The servers whose leases the last confirmed request released (renewing none), and how many such
/// requests were confirmed in a row.
#[derive(Default)]
pub(super) struct ConfirmedLeaseReleases {
    servers: Vec<VpsId>,
    times: u8,
}

impl ConfirmedLeaseReleases {
    /// Returns the new state after the engine service has confirmed this lease request.
    pub(super) fn after_confirmation(self, request: &EngineRequest) -> Self {
        servers_if_release_only(request).map_or_else(Self::default, |servers| Self {
            times: if servers == self.servers { self.times.saturating_add(1) } else { 1 },
            servers: servers.to_vec(),
        })
    }

    /// Whether this lease request repeats a release that was confirmed often enough to be skipped.
    pub(super) fn makes_redundant(&self, request: &EngineRequest) -> bool {
        REQUIRED_RELEASE_CONFIRMATIONS <= self.times
            && servers_if_release_only(request) == Some(&self.servers)
    }
}

/// The servers that a request releases, if it renews no lease.
fn servers_if_release_only(request: &EngineRequest) -> Option<&[VpsId]> {
    let EngineRequest::Lease { renewed, released, .. } = request else { return None };
    renewed.is_empty().then_some(released)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_release_confirmed_three_times_in_a_row_ends_the_requests() {
        let [one, two] = [1, 2].map(|byte| VpsId::new([byte; 16]));
        let request = |renewed, released| EngineRequest::Lease { millis: 15_000, renewed, released };
        let (release, other) = (&request(vec![], vec![one]), &request(vec![], vec![one, two]));
        let renewal = &request(vec![(two, 60)], vec![one]);
        let after = |requests: &[&EngineRequest]| {
            requests
                .iter()
                .fold(ConfirmedLeaseReleases::default(), |known, request| known.after_confirmation(request))
        };
        assert_eq!(
            [release, other, renewal].map(|next| after(&[release; 3]).makes_redundant(next)),
            [true, false, false]
        );
        assert!(!after(&[renewal; 3]).makes_redundant(renewal));
        for between in [other, renewal] {
            assert!(!after(&[release, release, release, between, release, release]).makes_redundant(release));
        }
    }
}
