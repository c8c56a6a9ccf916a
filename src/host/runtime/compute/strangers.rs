//! Finds the machines outside the cluster that have certain addresses of a switched network.

use std::net::IpAddr;

use engine_protocol::{AddressProbe, EngineRequest, EngineResponse};
use log_format::event::{Mac, Problem, ProblemCode, VpsNetwork};

use super::host::EngineHost;

/// A proxy may delay each answer by chance, on Linux by up to 0.8 s. One probe of the controls
/// could then miss their answers, although the answer in question came in time.
const CONTROL_PROBES: usize = 8;

impl EngineHost {
    /// The answers for these addresses, except those of servers and of a proxy.
    pub(super) async fn strangers_in(
        &self,
        network: &str,
        mut addresses: Vec<IpAddr>,
    ) -> Result<Vec<(IpAddr, Mac)>, Problem> {
        let network = self.host.views().compute.network(network).cloned();
        let network =
            network.ok_or_else(|| Problem::new(ProblemCode::Missing, "there is no such network"))?;
        addresses.retain(|address| network.range.contains(address));
        let mut answers = self.probe(&network, addresses).await?;
        answers.retain(|(_, mac)| !self.host.views().compute.is_mac_of_a_server(*mac));
        let controls = self.host.views().compute.control_addresses(&network);
        let mut of_controls = Vec::new();
        for _ in 0..CONTROL_PROBES {
            if answers.is_empty() {
                break;
            }
            of_controls.extend(self.probe(&network, controls.clone()).await?);
            answers.retain(|answer| {
                !self.host.views().compute.is_answer_of_proxy(&network, *answer, &of_controls)
            });
        }
        Ok(answers)
    }

    async fn probe(
        &self,
        network: &VpsNetwork,
        addresses: Vec<IpAddr>,
    ) -> Result<Vec<(IpAddr, Mac)>, Problem> {
        let vlan = self.host.views().compute.policy_of(network).vlan;
        let probe = AddressProbe { bridge: network.bridge.clone(), vlan, addresses };
        let response = self.query(EngineRequest::Probe(probe)).await?;
        Ok(if let EngineResponse::Neighbours(answers) = response { answers } else { Vec::new() })
    }
}
