//! Who may reach which port of a server: the changes of these rules, and those of a new server.

use engine_protocol::TELEPHONE_TEMPLATES;
use log_format::event::{
    Feature, InboundPorts, OpenTo, PortRange, PortRule, Privilege, Protocol, RecoveryPoint,
    ServerChanged, ServerOption, ServerSpec, Source,
};
use log_format::ids::ServerId;

use super::command::PortsChange;
use super::{Networks, Rules};
use crate::common::Refused;
use crate::inventory::{
    Decided, TOO_MANY_RULES, TOO_MANY_SOURCES, exceeded_limit, is_valid_port_range,
    normalized_sources, source_error,
};

const NO_PORT: &str = "is no port or range from 1 to 65535, such as 22 or 8000-8099";

impl Networks<'_> {
    /// Closes the unused ports of a new telephone system from a template. Other servers stay open,
    /// since their services are unknown.
    pub(crate) fn close_ports_of_template(self, profile: &mut ServerSpec, source: &Source) {
        let is_telephone_system = matches!(source, Source::Template(name) if TELEPHONE_TEMPLATES.contains(&name.as_str()));
        if is_telephone_system && self.inventory().has(Feature::InboundPorts) {
            profile.set(ServerOption::Ports(InboundPorts {
                rules: Vec::new(),
                closes_others: true,
            }));
        }
    }

    /// Gives a restored server the latest rules of its original. Those of an old backup would open
    /// a port again that was closed since, perhaps after a break-in.
    pub(crate) fn keep_latest_ports(self, profile: &mut ServerSpec, point: &RecoveryPoint) {
        #[cfg(bug = "restore_opens_ports")]
        if log_format::planted::is_on("restore_opens_ports") {
            return profile.set(ServerOption::Ports(InboundPorts::OPEN.clone()));
        }
        let current_spec = self
            .inventory()
            .server(point.server)
            .map(|server| &server.profile);
        let copies = self.inventory().points_of(point.server).iter();
        let newest_copy = copies
            .max_by_key(|copy| copy.taken_at)
            .map(|copy| &copy.profile);
        // The rules of a later owner name that owner's networks, which the caller may not see.
        if let Some(latest) = current_spec.or(newest_copy)
            && latest.customer == point.profile.customer
        {
            profile.set(ServerOption::Ports(latest.ports().clone()));
        }
    }
}

impl Rules<'_> {
    pub(crate) fn change_ports(self, id: ServerId, change: &PortsChange) -> Decided {
        let before = self.base.server(id, Privilege::ServerEdit)?.profile.clone();
        let mut after = before.clone();
        let ports = change.applied_to(before.ports())?;
        after.set(ServerOption::Ports(ports));
        if after == before {
            return Ok(Vec::new());
        }
        Ok(vec![
            ServerChanged {
                server: id,
                after,
                before,
                is_live: false,
            }
            .into(),
        ])
    }
}

impl PortsChange {
    /// The rules after this change.
    pub fn applied_to(&self, before: &InboundPorts) -> Result<InboundPorts, Refused> {
        self.check()?;
        let from = if self.from.is_empty() {
            vec![OpenTo::Everybody]
        } else {
            normalized_sources(self.from.clone())
        };
        let mut after = before.clone();
        for (protocol, range) in &self.forget {
            extract_range(&mut after.rules, *protocol, *range);
        }
        for (protocol, range) in &self.close {
            let existing_rules = extract_range(&mut after.rules, *protocol, *range);
            let default_sources = if after.closes_others {
                Vec::new()
            } else {
                vec![OpenTo::Everybody]
            };
            for rule in with_gaps_filled(existing_rules, *protocol, *range, &default_sources) {
                after.rules.push(without_sources(rule, &from)?);
            }
        }
        for (protocol, range) in &self.open {
            let existing_rules = extract_range(&mut after.rules, *protocol, *range);
            for mut rule in with_gaps_filled(existing_rules, *protocol, *range, &[]) {
                // Naming sources for a port that is open to everybody restricts it to those
                // sources.
                rule.from.retain(|source| *source != OpenTo::Everybody);
                rule.from = normalized_sources([rule.from.as_slice(), from.as_slice()].concat());
                after.rules.push(rule);
            }
        }
        after.closes_others = self.closes_others.unwrap_or(before.closes_others);
        merge_adjacent_rules(&mut after.rules);
        match exceeded_limit(&after) {
            Some(advice) => Err(Refused::invalid(
                "ports",
                &format!("{} rules", after.rules.len()),
                advice,
            )),
            None => Ok(after),
        }
    }

    pub(crate) fn check(&self) -> Result<(), Refused> {
        for (field, list) in [
            ("open", &self.open),
            ("close", &self.close),
            ("forget", &self.forget),
        ] {
            if list.len() > InboundPorts::MAX_RULES {
                return Err(Refused::invalid(
                    field,
                    &format!("{} ports", list.len()),
                    TOO_MANY_RULES,
                ));
            }
            if let Some((_, range)) = list.iter().find(|(_, range)| !is_valid_port_range(*range)) {
                return Err(Refused::invalid(field, &range.to_string(), NO_PORT));
            }
        }
        if let Some((_, range)) = self.close.iter().find(|ports| self.open.contains(ports)) {
            return Err(Refused::invalid(
                "close",
                &range.to_string(),
                "is also to be opened; choose one",
            ));
        }
        if self.from.len() > InboundPorts::MAX_SOURCES {
            return Err(Refused::invalid(
                "from",
                &format!("{} sources", self.from.len()),
                TOO_MANY_SOURCES,
            ));
        }
        for source in &self.from {
            if let Some(flaw) = source_error(*source) {
                return Err(Refused::invalid("from", &source.to_string(), flaw));
            }
        }
        match self.from.first() {
            Some(source) if self.open.is_empty() == self.close.is_empty() => {
                let advice = "needs either ports to open or ports to close";
                Err(Refused::invalid("from", &source.to_string(), advice))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Refuses a rule for ports on which SIP is always let through. It would promise a protection
    /// that it does not give.
    pub fn refuse_restricted_sip(&self, sip_ports: &[PortRange]) -> Result<(), Refused> {
        let is_for_everybody = self.from.is_empty() || self.from.contains(&OpenTo::Everybody);
        let restricted = if is_for_everybody {
            &[]
        } else {
            self.open.as_slice()
        };
        let is_sip = |range: PortRange| {
            sip_ports
                .iter()
                .any(|sip| sip.contains(range.first) && sip.contains(range.last))
        };
        for (field, list) in [("close", self.close.as_slice()), ("open", restricted)] {
            if let Some((_, range)) = list.iter().find(|(_, range)| is_sip(*range)) {
                let advice = "is for SIP, which these rules never restrict; the denylist and blocked countries do";
                return Err(Refused::invalid(field, &range.to_string(), advice));
            }
        }
        Ok(())
    }
}

/// Removes a port range from the rules, and returns the removed parts in order.
fn extract_range(rules: &mut Vec<PortRule>, protocol: Protocol, range: PortRange) -> Vec<PortRule> {
    let touched = Vec::from_iter(rules.extract_if(.., |rule| {
        rule.protocol == protocol && rule.ports.overlaps(range)
    }));
    let mut inside = Vec::new();
    for rule in touched {
        let PortRange { first, last } = rule.ports;
        let part = |first, last| PortRule {
            ports: PortRange { first, last },
            ..rule.clone()
        };
        if first < range.first {
            rules.push(part(first, range.first - 1));
        }
        if range.last < last {
            rules.push(part(range.last + 1, last));
        }
        inside.push(part(first.max(range.first), last.min(range.last)));
    }
    inside.sort();
    inside
}

/// Fills a range: the ports that none of `existing_rules` has get rules with these sources.
fn with_gaps_filled(
    existing_rules: Vec<PortRule>,
    protocol: Protocol,
    range: PortRange,
    from: &[OpenTo],
) -> Vec<PortRule> {
    let gap = |first, last| PortRule {
        protocol,
        ports: PortRange { first, last },
        from: from.to_vec(),
    };
    let mut filled = Vec::new();
    let mut next = Some(range.first);
    for rule in existing_rules {
        if let Some(first) = next.filter(|first| *first < rule.ports.first) {
            filled.push(gap(first, rule.ports.first - 1));
        }
        next = rule.ports.last.checked_add(1);
        filled.push(rule);
    }
    filled.extend(
        next.filter(|first| *first <= range.last)
            .map(|first| gap(first, range.last)),
    );
    filled
}

/// Removes sources from a rule. A rule has no exceptions, so a source cannot be taken out of a
/// wider one.
fn without_sources(mut rule: PortRule, removed: &[OpenTo]) -> Result<PortRule, Refused> {
    rule.from.retain(|source| {
        !removed
            .iter()
            .any(|removed_source| removed_source.covers(*source))
    });
    for removed_source in removed {
        if let Some(wider) = rule
            .from
            .iter()
            .find(|source| source.covers(*removed_source))
        {
            let advice = format!(
                "would still reach {}, which is open to {wider}; name those that may reach it instead",
                rule.ports
            );
            return Err(Refused::invalid(
                "from",
                &removed_source.to_string(),
                advice,
            ));
        }
    }
    Ok(rule)
}

/// Sorts the rules, and merges adjacent ones that have the same sources.
fn merge_adjacent_rules(rules: &mut Vec<PortRule>) {
    rules.sort();
    rules.dedup_by(|next, previous| {
        let can_merge = previous.protocol == next.protocol
            && previous.ports.last.checked_add(1) == Some(next.ports.first)
            && previous.from == next.from;
        if can_merge {
            previous.ports.last = next.ports.last;
        }
        can_merge
    });
}
