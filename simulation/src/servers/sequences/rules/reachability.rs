//! A server counts as running only if phones reach it: through its port forwards, and under the
//! names of its certificate. Forwards and names come back with the server, or an alert reports that
//! they have not.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{Forward, ServerSpec};
use log_format::ids::ServerId;
use projections::access::SYSTEM;
use projections::common::AlertKind;
use projections::inventory::Server;

use crate::servers::sequences::Check;
use crate::servers::sequences::messages::has_trunks;
use crate::servers::sequences::world::{ServerKey, Side, World};

/// What users have given a server of the source, or the server that it was restored from.
#[derive(Clone, Default)]
struct ServerGrants {
    forwards: BTreeSet<(IpAddr, Forward)>,
    names: BTreeSet<String>,
}

/// What the world knows of a name in DNS.
#[derive(Default)]
struct DnsName {
    /// The server that has the name, and that server's owner.
    holder: Option<(ServerId, String)>,
    /// The addresses to which the name may resolve; `None` for a time in which its server had no
    /// address.
    addresses: BTreeSet<Option<IpAddr>>,
}

#[derive(Default)]
pub(super) struct Grants {
    servers: BTreeMap<ServerId, ServerGrants>,
    names: BTreeMap<String, DnsName>,
}

fn forwards_in(spec: &ServerSpec) -> impl Iterator<Item = (IpAddr, Forward)> {
    let outside = spec.reachability().outside();
    outside.into_iter().flat_map(|address| {
        address
            .forwards
            .iter()
            .map(|forward| (address.address, *forward))
    })
}

fn addresses_of(server: &Server) -> Vec<Option<IpAddr>> {
    let configured = server.profile.addresses().map(|address| address.address);
    let all = Vec::from_iter(
        configured
            .chain(forwards_in(&server.profile).map(|(at, _)| at))
            .map(Some),
    );
    if server.profile.nics.is_empty() {
        [all, vec![None]].concat()
    } else {
        all
    }
}

impl World {
    /// Records that a user has reviewed and changed a server's forwards.
    pub(in crate::servers::sequences) fn note_forwards(&mut self, id: ServerId) {
        let current_forwards = self
            .source
            .state()
            .inventory()
            .server(id)
            .map(|server| forwards_in(&server.profile).collect())
            .unwrap_or_default();
        let grants = &mut self.judge.grants.servers;
        let before = std::mem::replace(
            &mut grants.entry(id).or_default().forwards,
            BTreeSet::clone(&current_forwards),
        );
        for given in grants.values_mut() {
            given
                .forwards
                .retain(|forward| !before.contains(forward) || current_forwards.contains(forward));
        }
    }

    pub(in crate::servers::sequences) fn note_name(&mut self, key: ServerKey, name: String) {
        let (side, id) = key;
        if side == Side::Source
            && let Some(server) = self.source.state().inventory().server(id)
        {
            let holder = Some((id, server.profile.customer.clone()));
            self.judge
                .grants
                .names
                .entry(name.clone())
                .or_default()
                .holder = holder;
            self.judge
                .grants
                .servers
                .entry(id)
                .or_default()
                .names
                .insert(name);
        }
    }

    /// Records that a copy needs what its original has. A copy from a file inherits only what the
    /// file has.
    pub(in crate::servers::sequences) fn note_inherited_grants(
        &mut self,
        new: ServerKey,
        original: ServerKey,
        file: Option<&ServerSpec>,
    ) {
        let is_judged = (new.0, original.0) == (Side::Source, Side::Source);
        if is_judged
            && self
                .server(new)
                .is_some_and(|server| !server.profile.nics.is_empty())
        {
            let mut given = self
                .judge
                .grants
                .servers
                .get(&original.1)
                .cloned()
                .unwrap_or_default();
            given.forwards.retain(|forward| {
                file.is_none_or(|file| forwards_in(file).any(|in_file| in_file == *forward))
            });
            given
                .names
                .retain(|name| file.is_none_or(|file| file.reachability().names.contains(name)));
            self.judge.grants.servers.insert(new.1, given);
        }
    }

    /// Whether a server in service lacks a forward that no other one has either.
    pub(super) fn lacks_forward(&self, server: &Server) -> bool {
        let is_held = |entry: &(IpAddr, Forward)| {
            let is_same_forward = |(at, forward): (IpAddr, Forward)| {
                forward == entry.1 && (at == entry.0 || self.follows_renumbering(entry.0))
            };
            self.source
                .state()
                .inventory()
                .servers()
                .any(|other| forwards_in(&other.profile).any(is_same_forward))
        };
        has_trunks(&server.profile.options)
            && self
                .judge
                .grants
                .servers
                .get(&server.id)
                .is_some_and(|given| !given.forwards.iter().all(is_held))
    }

    /// Whether forwards at this address follow their host to a new address. They do if it is the
    /// host's own address, outside all networks of the cluster.
    fn follows_renumbering(&self, address: IpAddr) -> bool {
        self.source
            .state()
            .networks()
            .network_with(address)
            .is_none()
    }

    /// Checks that a name passes automatically only to a server to which it resolves, and never to
    /// another customer.
    pub(super) fn watch_names(&mut self) {
        let state = self.source.state();
        let mut findings = Vec::new();
        for (name, known) in &mut self.judge.grants.names {
            let current_holder = state
                .networks()
                .certificate(name)
                .and_then(|certificate| certificate.server);
            let former_holder = std::mem::replace(
                &mut known.holder,
                current_holder.map(|server| (server.id, server.profile.customer.clone())),
            );
            let Some(holder) = current_holder else {
                // A change of owner has removed the name, so no later copy of that server needs it.
                if let Some((id, _)) =
                    former_holder.filter(|(id, _)| state.inventory().server(*id).is_some())
                {
                    for given in self.judge.grants.servers.values_mut() {
                        given.names.remove(name);
                    }
                    findings.extend(
                        state
                            .inventory()
                            .server(id)
                            .filter(|server| !server.lost.names.contains(name))
                            .map(|server| {
                                (
                                    Check::NameUntold,
                                    format!(
                                        "{} has lost {name} without a word",
                                        server.profile.name
                                    ),
                                )
                            }),
                    );
                }
                continue;
            };
            let addresses = addresses_of(holder);
            let server = &holder.profile.name;
            let owner = &holder.profile.customer;
            match former_holder.filter(|(id, _)| *id == holder.id) {
                Some((_, former))
                    if former != *owner
                        && ![&former, owner]
                            .iter()
                            .any(|candidate| *candidate == SYSTEM) =>
                {
                    findings.push((
                        Check::NameAstray,
                        format!("{owner} gets keys for {name}, a name of {former}"),
                    ));
                }
                None if !addresses
                    .iter()
                    .chain([&None])
                    .any(|address| known.addresses.contains(address))
                    && !known.addresses.is_empty() =>
                {
                    findings.push((
                        Check::NameAstray,
                        format!("{server} has got {name}, which leads elsewhere"),
                    ));
                }
                Some(_) | None => {}
            }
            known.addresses.extend(addresses);
        }
        for (check, detail) in findings {
            self.record_violation(check, detail);
        }
    }

    pub(super) fn check_names(&mut self) {
        let state = self.source.state();
        let unreported = state
            .inventory()
            .servers()
            .filter(|server| server.is_on && has_trunks(&server.profile.options))
            .find_map(|server| {
                let name = self
                    .judge
                    .grants
                    .servers
                    .get(&server.id)?
                    .names
                    .iter()
                    .find(|name| state.networks().certificate(name).is_none())?;
                let has_alert = self.alerts_about(server).iter().any(|alert| {
                    AlertKind::of(alert) == Some(AlertKind::CertificateNameLost)
                        && alert.subject.id == server.id.to_string()
                });
                (!has_alert).then(|| {
                    format!(
                        "the certificate of {} is not renewed for {name}, without an alert",
                        server.profile.name
                    )
                })
            });
        if let Some(detail) = unreported {
            self.record_violation(Check::NameUntold, detail);
        }
    }

    /// Checks that a drain names each server that phones reach only through its host.
    pub(super) fn check_drains(&mut self) {
        let state = self.source.state();
        let announced = self.source.announced_claims();
        let unreported = self
            .source
            .members()
            .into_iter()
            .filter(|host| state.inventory().is_draining(*host))
            .find_map(|host| {
                let is_served_by_host = |at: IpAddr| {
                    self.source
                        .views
                        .hosts
                        .get(host)
                        .is_some_and(|row| row.addresses.contains(&at))
                        || announced.iter().any(|(by, claim)| {
                            (*by, claim.address) == (host, at)
                                && self.source.is_following_leader(host)
                        })
                };
                let dependents = state.networks().dependents_of(host);
                let server = state.inventory().servers().find(|server| {
                    server.is_on
                        && server.place.host != host
                        && forwards_in(&server.profile).any(|(at, _)| is_served_by_host(at))
                        && dependents
                            .iter()
                            .all(|(other_server, ..)| other_server.id != server.id)
                })?;
                Some(format!(
                    "phones reach {} through h{host}, and its drain does not say so",
                    server.profile.name
                ))
            });
        if let Some(detail) = unreported {
            self.record_violation(Check::DrainUntold, detail);
        }
    }
}
