//! API responses about the inbound ports of a server.

use std::collections::BTreeMap;

use api_types::compute::{
    OtherPorts, PortVisitor, PortVisitors, ServerPortRule, ServerPortRules, ServerPortVisits,
    ServerPorts, VisitedPort,
};
use engine_protocol::{PortVisit, PortVisits};
use log_format::event::{Forward, InboundPorts, OpenTo, PortRule, Protocol};
use projections::inventory::Server;
use projections::protection::inbound::sip_ports;

use super::ComputeView;

/// The maximum number of ports in a response. A scanner tries thousands.
const MAX_PORTS: usize = 64;
/// The maximum number of addresses listed for a port, for answered and refused ones each.
const MAX_VISITORS: usize = 16;
/// RTP is let through on UDP ports from this one upwards.
const FIRST_AUDIO_PORT: u16 = 1_024;

impl ComputeView<'_> {
    /// Whether a port forward leads to a closed port that, judging by its number, serves no calls.
    pub(super) fn leads_to_closed_port(self, server: &Server, forward: Forward) -> bool {
        let port = forward.to_port;
        let sip_port_ranges = sip_ports(&self.views.settings.current().sip_ports, &server.profile);
        let is_for_calls = (forward.protocol == Protocol::Udp && port >= FIRST_AUDIO_PORT)
            || sip_port_ranges.iter().any(|range| range.contains(port));
        !is_for_calls
            && server
                .profile
                .ports()
                .open_to(forward.protocol, port)
                .is_empty()
    }
}

/// The rules by port. Two that differ only in their protocol are shown as one.
pub(super) fn port_rules(stored: &InboundPorts) -> ServerPortRules {
    let has_twin = |rule: &PortRule| {
        let is_twin = |other: &PortRule| other.ports == rule.ports && other.from == rule.from;
        stored
            .rules
            .iter()
            .any(|other| other.protocol != rule.protocol && is_twin(other))
    };
    let mut sorted = Vec::from_iter(&stored.rules);
    sorted.retain(|rule| rule.protocol == Protocol::Tcp || !has_twin(rule));
    sorted.sort_by_key(|rule| rule.ports);
    let to_response = |rule: &PortRule| ServerPortRule {
        ports: if has_twin(rule) {
            rule.ports.to_string()
        } else {
            format!("{}/{}", rule.ports, rule.protocol.name())
        },
        from: rule.from.iter().map(OpenTo::to_string).collect(),
    };
    let others = if stored.closes_others {
        OtherPorts::Closed
    } else {
        OtherPorts::Open
    };
    ServerPortRules {
        rules: sorted.into_iter().map(to_response).collect(),
        others,
    }
}

pub(crate) fn server_ports(stored: &InboundPorts, observed: Option<&PortVisits>) -> ServerPorts {
    let ServerPortRules { rules, others } = port_rules(stored);
    ServerPorts {
        rules,
        others,
        visits: observed.map(|observed| port_visits(stored, observed)),
    }
}

pub(crate) const fn protocol_of_visit(visit: &PortVisit) -> Protocol {
    if visit.is_udp {
        Protocol::Udp
    } else {
        Protocol::Tcp
    }
}

fn port_visits(stored: &InboundPorts, observed: &PortVisits) -> ServerPortVisits {
    let mut by_port: BTreeMap<(u16, Protocol), Vec<&PortVisit>> = BTreeMap::new();
    for visit in &observed.visits {
        by_port
            .entry((visit.port, protocol_of_visit(visit)))
            .or_default()
            .push(visit);
    }
    let mut ports = Vec::new();
    for ((port, protocol), visits) in by_port {
        let answered = visitors(&visits, false);
        ports.push(VisitedPort {
            port: format!("{port}/{}", protocol.name()),
            exposed: answered.count > 0 && stored.open_to(protocol, port) == [OpenTo::Everybody],
            answered,
            refused: visitors(&visits, true),
        });
    }
    ports.sort_by_key(|port| port.answered.count == 0);
    let partial = observed.is_partial || ports.len() > MAX_PORTS;
    ports.truncate(MAX_PORTS);
    let phones = observed.phones.iter().map(ToString::to_string).collect();
    ServerPortVisits {
        watched_seconds: observed.watched_seconds,
        ports,
        partial,
        phones,
    }
}

fn visitors(visits: &[&PortVisit], is_refused: bool) -> PortVisitors {
    let mut matching = Vec::from_iter(visits.iter().filter(|visit| visit.is_refused == is_refused));
    matching.sort_by_key(|visit| visit.seconds_ago);
    let latest = matching.iter().take(MAX_VISITORS).map(|visit| PortVisitor {
        address: visit.from.to_string(),
        seconds_ago: visit.seconds_ago,
    });
    PortVisitors {
        count: matching.len(),
        latest: latest.collect(),
    }
}
