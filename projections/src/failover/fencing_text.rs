//! Texts that explain how a server is fenced.

use super::Failover;
use super::gateway::FenceGap;
use crate::inventory::{AlertContext, Server};

/// Why a server with a lease is not fenced by its gateway.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MajorityReason {
    /// The name in the API.
    pub name: &'static str,
    /// The end of a sentence that names no server.
    pub detail: String,
    /// The command that fixes the cause, or shows more details.
    pub command: Option<String>,
}

impl Failover<'_> {
    /// Whether its gateway may keep a server on the network, and no standby has said if it answers.
    pub(crate) fn may_still_be_running(self, server: &Server) -> bool {
        self.is_kept_by_gateway(server) && self.networks().probe_answer_of(server.id).is_none()
    }

    /// Whether a server is silent although its gateway would keep it on the network.
    pub(crate) fn has_fallen_silent(self, server: &Server) -> bool {
        self.is_kept_by_gateway(server) && self.unanswered_since(server.id).is_some()
    }

    /// Why a server leaves the network when its host loses the majority and its standbys. `None` if
    /// it stays, because its gateway fences it or it has no lease.
    pub(crate) fn why_fenced_by_majority(
        self,
        context: AlertContext<'_>,
        server: &Server,
    ) -> Option<MajorityReason> {
        if self.is_gateway_fence_armed(server.id)
            || !self.is_leased(server)
            || !self.has_lease(server)
        {
            return None;
        }
        let reason = |name, detail, command| {
            Some(MajorityReason {
                name,
                detail,
                command,
            })
        };
        let Some(gap) = self.fence_gap(server) else {
            return reason(
                "changing",
                "the change to the gateway is not complete yet".to_owned(),
                None,
            );
        };
        let network = server
            .profile
            .addresses()
            .next()
            .map_or("", |address| &address.network);
        let host = context.host_name(server.place.host);
        let show_command = Some(format!("palisade network show {network}"));
        let (detail, command) = match gap {
            FenceGap::Chosen => (
                format!("the network {network} is set to the majority"),
                Some(format!("palisade network set {network} --fence gateway")),
            ),
            FenceGap::NoSingleGateway => (
                "no single gateway on a switch that the hosts share leads to all addresses"
                    .to_owned(),
                None,
            ),
            FenceGap::Kernel => (
                format!("the kernel of {host} cannot end leases"),
                Some("palisade doctor".to_owned()),
            ),
            FenceGap::GatewaySilent(asker) => (
                format!(
                    "the gateway of {network} does not answer the probes of {}",
                    context.host_name(asker)
                ),
                show_command,
            ),
            FenceGap::Unheard(standby) => (
                format!(
                    "{host} and {} do not hear each other on {network}",
                    context.host_name(standby)
                ),
                show_command,
            ),
            FenceGap::Untested => (
                format!("the hosts have not tested {network} yet"),
                show_command,
            ),
        };
        reason(gap.name(), detail, command)
    }
}
