//! Finds out which addresses of a switched network are used by machines outside the cluster.

use std::net::IpAddr;

use engine_protocol::{AddressProbe, EngineRequest, EngineResponse};
use log_format::event::{Mac, Problem, ProblemCode, ServerNetwork};

use super::host::EngineHost;

impl EngineHost {
    /// Probes these addresses, and returns the answers that come from neither a server nor an ARP
    /// proxy.
    pub(super) async fn foreign_machines_in(
        &self,
        network: &str,
        mut addresses: Vec<IpAddr>,
    ) -> Result<Vec<(IpAddr, Mac)>, Problem> {
        let network = self
            .host
            .views()
            .compute
            .networks()
            .network(network)
            .cloned();
        let network = network
            .ok_or_else(|| Problem::new(ProblemCode::Missing, "there is no such network"))?;
        addresses.retain(|address| network.range.contains(address));
        let mut answers = self.probe(&network, addresses).await?;
        answers.retain(|(_, mac)| {
            !self
                .host
                .views()
                .compute
                .networks()
                .is_mac_of_a_server(*mac)
        });
        if !answers.is_empty() {
            // A proxy may delay each answer, on Linux by up to 0.8 s. The rate limit for ARP makes
            // a probe of the four control addresses last longer than that.
            let control_addresses = self
                .host
                .views()
                .compute
                .networks()
                .control_addresses(&network);
            let control_answers = self.probe(&network, control_addresses).await?;
            let compute = &self.host.views().compute;
            answers.retain(|answer| {
                !compute
                    .networks()
                    .is_answer_of_proxy(&network, *answer, &control_answers)
            });
        }
        Ok(answers)
    }

    async fn probe(
        &self,
        network: &ServerNetwork,
        addresses: Vec<IpAddr>,
    ) -> Result<Vec<(IpAddr, Mac)>, Problem> {
        let vlan = self.host.views().compute.networks().policy_of(network).vlan;
        let probe = AddressProbe {
            bridge: network.bridge.clone(),
            vlan,
            addresses,
        };
        let response = self.query(EngineRequest::Probe(probe)).await?;
        Ok(if let EngineResponse::Neighbours(answers) = response {
            answers
        } else {
            Vec::new()
        })
    }
}
