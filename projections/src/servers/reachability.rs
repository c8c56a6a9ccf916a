//! Which forwards and certificate names a server keeps when it is restored, imported, taken over or
//! transferred to another customer. Any loss is recorded, and raises an alert.

use log_format::event::{
    ComputeEvent, Event, ForwardSet, Reachability, RecoveryPoint, ServerSpec, SnapshotPurpose,
    SourcePolicy, Subject,
};
use log_format::ids::ServerId;

use super::{Rules, Servers};
use crate::inventory::lost_event;
use crate::networks::{matches_any_name, name_addition};

/// Who vouches for the forwards and names in a copy's settings.
#[derive(Clone, Copy)]
pub(crate) enum Origin<'a> {
    /// This cluster's log.
    Log,
    /// A manifest, which names this server as its original.
    Manifest(Option<ServerId>),
    /// A paired source cluster with this policy.
    Source(&'a SourcePolicy),
}

impl Servers<'_> {
    /// The forwards and names that a source's server would lose in a takeover, given this cluster's
    /// networks and names.
    pub fn lost_in_takeover(self, source_spec: &ServerSpec, policy: &SourcePolicy) -> Reachability {
        difference(
            source_spec.reachability(),
            &self.granted_to_source(source_spec, policy),
        )
    }

    /// The forwards and names that a source's server may have here. A source gets no port of a
    /// host. It gets a name only if that was given to it, or if the name has to lead to its server
    /// before it is validated.
    fn granted_to_source(self, source_spec: &ServerSpec, policy: &SourcePolicy) -> Reachability {
        let mut granted = source_spec.reachability().clone();
        granted.retain_forwards(|address, _| {
            self.networks()
                .network_with(address)
                .is_some_and(|network| {
                    let is_mapped = policy.networks.iter().any(|(_, other_network)| {
                        other_network.eq_ignore_ascii_case(&network.name)
                    });
                    self.networks().routing_of(network).is_routed
                        && (is_mapped || network.customer == policy.customer)
                })
        });
        granted.names.retain(|name| {
            let is_given =
                matches_any_name(self.networks().certificate_names(&policy.customer), name);
            self.networks()
                .acme()
                .is_some_and(|acme| is_given || acme.settings.dns_hook.is_none())
        });
        granted
    }

    /// Removes forwards and names from the settings in an event, so that copying settings cannot
    /// grant them. Applying the event adds back those that the server has.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few events hold settings")]
    pub(crate) fn strip_reachability(self, event: &mut Event) {
        let Event::Compute(event) = event else { return };
        match &mut **event {
            ComputeEvent::ServerAdded(added) => added.profile.drop_reachability(),
            ComputeEvent::ServerChanged(changed) => {
                changed.before.drop_reachability();
                changed.after.drop_reachability();
            }
            ComputeEvent::RecoveryPointKept(kept)
                if self
                    .inventory()
                    .reachability_of_point(&kept.point)
                    .is_some() =>
            {
                kept.point.profile.drop_reachability();
            }
            _ => {}
        }
    }
}

impl<'a> Rules<'a> {
    pub(super) fn origin_of(self, point: &RecoveryPoint) -> Origin<'a> {
        let is_foreign = matches!(point.purpose, SnapshotPurpose::FromSite(_))
            || self
                .copies()
                .facts(point)
                .is_none_or(|facts| facts.is_found);
        if is_foreign {
            Origin::Manifest(Some(point.server))
        } else {
            Origin::Log
        }
    }

    /// The events that follow the `ServerAdded` of the server `id`, whose copy has the settings
    /// `saved_spec`.
    pub(crate) fn restore_reachability_events(
        self,
        id: ServerId,
        spec: &ServerSpec,
        saved_spec: &ServerSpec,
        origin: Origin<'_>,
    ) -> Vec<Event> {
        // An isolated copy needs no forwards or names. An undeleted server does not count as a
        // copy.
        let is_isolated_copy = spec.nics.is_empty() && self.copies().kept_server(id).is_none();
        #[cfg(bug = "restore_drops_forwards")]
        let is_isolated_copy =
            is_isolated_copy || log_format::planted::is_on("restore_drops_forwards");
        if is_isolated_copy {
            return Vec::new();
        }
        let (original, mut granted) = self.original_and_granted(spec, saved_spec, origin);
        let subject = Subject {
            id,
            name: spec.name.clone(),
            customer: spec.customer.clone(),
        };
        let forwards = self.retain_free_forwards(&subject, spec, &mut granted);
        // DNS still points to the old address. After a takeover, an administrator changes it.
        let has_address = match original.forwards {
            _ if matches!(origin, Origin::Source(_)) => true,
            Some(_) => !forwards.is_empty(),
            None => saved_spec
                .addresses()
                .next()
                .is_none_or(|old| spec.has_address(old.address)),
        };
        let from = if let Origin::Log = origin {
            &saved_spec.customer
        } else {
            &spec.customer
        };
        granted.names.retain(|name| {
            has_address
                && self.networks().acme().is_some()
                && self.networks().certificate(name).is_none()
                && self
                    .networks()
                    .keeps_name_in_transfer(name, from, &spec.customer)
        });
        let names = Vec::from_iter(
            granted
                .names
                .iter()
                .map(|name| name_addition(Some(subject.clone()), name).into()),
        );
        forwards
            .into_iter()
            .chain(names)
            .chain(lost_event(subject, difference(&original, &granted)))
            .collect()
    }

    /// The forwards and names of a copy's original, and those of them that the provider has
    /// granted.
    fn original_and_granted(
        self,
        spec: &ServerSpec,
        saved_spec: &ServerSpec,
        origin: Origin<'_>,
    ) -> (Reachability, Reachability) {
        let saved = saved_spec.reachability().clone();
        match origin {
            Origin::Source(policy) => (saved, self.servers().granted_to_source(saved_spec, policy)),
            Origin::Manifest(original) if !self.base.keeps_settings => {
                let known = if self.base.is_provider() {
                    original.and_then(|id| self.copies().last_granted_spec(id))
                } else {
                    None
                };
                match known
                    .filter(|known| known.customer == spec.customer)
                    .map(ServerSpec::reachability)
                {
                    Some(granted) if !granted.is_empty() => (granted.clone(), granted.clone()),
                    Some(_) | None => (saved, Reachability::default()),
                }
            }
            Origin::Log | Origin::Manifest(_) => (saved.clone(), saved),
        }
    }

    /// Leaves in `wanted` the forwards that a new server can have, and returns their events.
    fn retain_free_forwards(
        self,
        subject: &Subject,
        spec: &ServerSpec,
        wanted: &mut Reachability,
    ) -> Vec<Event> {
        let outside = if self.networks().inside_address_of(spec).is_some() {
            wanted.outside()
        } else {
            None
        };
        let host = outside.and_then(|outside| {
            self.network_rules()
                .host_of_outside_address(spec, outside.address)
                .ok()
        });
        let mut events = Vec::new();
        wanted.retain_forwards(|at, &forward| {
            let Some(host) = host else { return false };
            let is_free = self
                .network_rules()
                .check_ports(forward, host.is_some())
                .is_ok()
                && self
                    .network_rules()
                    .check_free_ports(subject.id, forward, at)
                    .is_ok();
            if is_free {
                events.push(
                    ForwardSet {
                        subject: subject.clone(),
                        at,
                        host,
                        forward,
                        is_added: true,
                    }
                    .into(),
                );
            }
            is_free
        });
        events
    }
}

/// What `original` has and `granted` lacks.
fn difference(original: &Reachability, granted: &Reachability) -> Reachability {
    let mut lost = original.clone();
    lost.retain_forwards(|_, forward| {
        granted
            .outside()
            .is_none_or(|granted| !granted.forwards.contains(forward))
    });
    lost.names.retain(|name| !granted.names.contains(name));
    lost
}
