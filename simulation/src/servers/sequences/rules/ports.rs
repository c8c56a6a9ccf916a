//! Rule 2: a port that a user has closed stays closed, wherever its server and its copies run.

use std::collections::BTreeSet;

use log_format::event::{InboundPorts, PortRange, Protocol, ServerOption, ServerSpec};

use crate::servers::sequences::world::{ServerKey, Side, World};
use crate::servers::sequences::{Check, Exemption};

/// The TCP ports that users close.
pub(in crate::servers::sequences) const CLOSABLE_PORTS: PortRange = PortRange {
    first: 20,
    last: 35,
};

/// The closed ports of one server.
#[derive(Default)]
pub(super) struct ClosedPorts {
    wanted: BTreeSet<u16>,
    /// The ports that a host was once seen to keep closed.
    seen: BTreeSet<u16>,
}

fn closed_by(rules: &InboundPorts) -> BTreeSet<u16> {
    (CLOSABLE_PORTS.first..=CLOSABLE_PORTS.last)
        .filter(|port| rules.open_to(Protocol::Tcp, *port).is_empty())
        .collect()
}

impl World {
    pub(in crate::servers::sequences) fn note_closed_port(&mut self, server: ServerKey, port: u16) {
        self.judge
            .closed_ports
            .entry(server)
            .or_default()
            .wanted
            .insert(port);
    }

    /// Records a copy's closed ports: those in its settings, and those that its `original` has
    /// closed by now.
    pub(in crate::servers::sequences) fn note_ports_of_copy(
        &mut self,
        new: ServerKey,
        original_spec: &ServerSpec,
        original: Option<ServerKey>,
    ) {
        let mut wanted = closed_by(original_spec.ports());
        if let Some(original) = original
            && self
                .server(original)
                .is_some_and(|server| server.profile.customer == original_spec.customer)
            && let Some(closed) = self.judge.closed_ports.get(&original)
        {
            wanted.extend(&closed.wanted);
        }
        if new.0 == Side::Source {
            self.judge.closed_ports.insert(
                new,
                ClosedPorts {
                    wanted,
                    seen: BTreeSet::new(),
                },
            );
        }
    }

    /// Checks that a port which was once seen closed stays closed. A port may be open before that,
    /// since the order does not reach an absent host.
    pub(super) fn check_closed_ports(&mut self) {
        let running = Vec::from_iter(self.online_servers(false).map(|(guest, definition, _)| {
            let rules = ServerOption::ports(&definition.options).unwrap_or(InboundPorts::OPEN);
            (guest, definition.name.clone(), closed_by(rules))
        }));
        for ((side, host, id), name, enforced) in running {
            let Some(closed) = self.judge.closed_ports.get_mut(&(side, id)) else {
                continue;
            };
            closed.seen.extend(&enforced);
            let open = Vec::from_iter(closed.wanted.difference(&enforced).copied());
            let was_never_seen = open.iter().all(|port| !closed.seen.contains(port));
            if !open.is_empty() {
                let has_missed_order = was_never_seen && !self.source.is_following_leader(host);
                let detail = format!("strangers reach the closed ports {open:?} of {name}");
                self.record_violation_unless_exempt(
                    Check::PortReopened,
                    &[(has_missed_order, Exemption::HostAway)],
                    detail,
                );
            }
        }
    }
}
