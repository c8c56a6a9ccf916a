//! A server runs only if phones reach it: through its forwards, and under the names of its
//! certificate. These come back with it, or an alert says that they have not.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{Forward, VpsSpec};
use log_format::ids::VpsId;
use projections::alerts::AlertKind;
use projections::decide::{SYSTEM, Vps};

use crate::servers::sequences::Check;
use crate::servers::sequences::messages::has_trunks;
use crate::servers::sequences::world::{ServerKey, Side, World};

/// What people have given a server of the source, or the one that it was restored from.
#[derive(Clone, Default)]
struct Given {
    forwards: BTreeSet<(IpAddr, Forward)>,
    names: BTreeSet<String>,
}

/// What the world knows of a name in DNS.
#[derive(Default)]
struct Name {
    /// The server that has it, and that one's owner.
    holder: Option<(VpsId, String)>,
    /// The addresses to which it may lead; `None` for a time in which its server had none.
    addresses: BTreeSet<Option<IpAddr>>,
}

#[derive(Default)]
pub(super) struct Grants {
    servers: BTreeMap<VpsId, Given>,
    names: BTreeMap<String, Name>,
}

fn forwards_in(spec: &VpsSpec) -> impl Iterator<Item = (IpAddr, Forward)> {
    let outside = spec.reachability().outside();
    outside.into_iter().flat_map(|own| own.forwards.iter().map(|forward| (own.address, *forward)))
}

fn addresses_of(vps: &Vps) -> Vec<Option<IpAddr>> {
    let own = vps.profile.addresses().map(|own| own.address);
    let all = Vec::from_iter(own.chain(forwards_in(&vps.profile).map(|(at, _)| at)).map(Some));
    if vps.profile.nics.is_empty() { [all, vec![None]].concat() } else { all }
}

impl World {
    /// A person has looked at a server's forwards, and has changed them.
    pub(in crate::servers::sequences) fn note_forwards(&mut self, id: VpsId) {
        let now =
            self.source.state().vps(id).map(|vps| forwards_in(&vps.profile).collect()).unwrap_or_default();
        let grants = &mut self.judge.grants.servers;
        let before = std::mem::replace(&mut grants.entry(id).or_default().forwards, BTreeSet::clone(&now));
        grants
            .values_mut()
            .for_each(|own| own.forwards.retain(|it| !before.contains(it) || now.contains(it)));
    }

    pub(in crate::servers::sequences) fn note_name(&mut self, (side, id): ServerKey, name: String) {
        if let Some(vps) = self.source.state().vps(id).filter(|_| side == Side::Source) {
            let holder = Some((id, vps.profile.partition.clone()));
            self.judge.grants.names.entry(name.clone()).or_default().holder = holder;
            self.judge.grants.servers.entry(id).or_default().names.insert(name);
        }
    }

    /// A copy needs what its original has. One from a file knows only what the file has.
    pub(in crate::servers::sequences) fn note_inherited_grants(
        &mut self,
        new: ServerKey,
        of: ServerKey,
        file: Option<&VpsSpec>,
    ) {
        let is_judged = (new.0, of.0) == (Side::Source, Side::Source);
        if is_judged && self.vps(new).is_some_and(|vps| !vps.profile.nics.is_empty()) {
            let mut given = self.judge.grants.servers.get(&of.1).cloned().unwrap_or_default();
            given.forwards.retain(|own| file.is_none_or(|file| forwards_in(file).any(|it| it == *own)));
            given.names.retain(|own| file.is_none_or(|file| file.reachability().names.contains(own)));
            self.judge.grants.servers.insert(new.1, given);
        }
    }

    /// Whether a server in service lacks a forward that no other one has either.
    pub(super) fn lacks_forward(&self, vps: &Vps) -> bool {
        let is_held = |own: &(IpAddr, Forward)| {
            let is_it = |(at, forward): (IpAddr, Forward)| {
                forward == own.1 && (at == own.0 || self.is_renumbered(own.0))
            };
            self.source.state().servers().any(|other| forwards_in(&other.profile).any(is_it))
        };
        has_trunks(&vps.profile.options)
            && self.judge.grants.servers.get(&vps.id).is_some_and(|own| !own.forwards.iter().all(is_held))
    }

    /// Forwards at a host's own address follow that host to its next one.
    fn is_renumbered(&self, address: IpAddr) -> bool {
        self.source.state().network_with(address).is_none()
    }

    /// A name passes by itself only to a server at which it leads, and never to another customer.
    pub(super) fn watch_names(&mut self) {
        let (state, mut findings) = (self.source.state(), Vec::new());
        for (name, known) in &mut self.judge.grants.names {
            let now = state.certificate(name).and_then(|own| own.server);
            let before =
                std::mem::replace(&mut known.holder, now.map(|vps| (vps.id, vps.profile.partition.clone())));
            let Some(vps) = now else {
                // A change of owner has taken it, so no later copy of that server needs it.
                if let Some((id, _)) = before.filter(|(id, _)| state.vps(*id).is_some()) {
                    self.judge.grants.servers.iter_mut().for_each(|(_, own)| _ = own.names.remove(name));
                    findings.extend(state.vps(id).filter(|vps| !vps.lost.names.contains(name)).map(|vps| {
                        (Check::NameUntold, format!("{} has lost {name} without a word", vps.profile.name))
                    }));
                }
                continue;
            };
            let (addresses, server, owner) = (addresses_of(vps), &vps.profile.name, &vps.profile.partition);
            match before.filter(|(id, _)| *id == vps.id) {
                Some((_, former))
                    if former != *owner && ![&former, owner].iter().any(|own| *own == SYSTEM) =>
                {
                    findings.push((
                        Check::NameAstray,
                        format!("{owner} gets keys for {name}, a name of {former}"),
                    ));
                }
                None if !addresses.iter().chain([&None]).any(|own| known.addresses.contains(own))
                    && !known.addresses.is_empty() =>
                {
                    findings
                        .push((Check::NameAstray, format!("{server} has got {name}, which leads elsewhere")));
                }
                Some(_) | None => {}
            }
            known.addresses.extend(addresses);
        }
        findings.into_iter().for_each(|(check, detail)| self.find(check, detail));
    }

    pub(super) fn check_names(&mut self) {
        let state = self.source.state();
        let untold =
            state.servers().filter(|vps| vps.is_on && has_trunks(&vps.profile.options)).find_map(|vps| {
                let name = self
                    .judge
                    .grants
                    .servers
                    .get(&vps.id)?
                    .names
                    .iter()
                    .find(|own| state.certificate(own).is_none())?;
                let is_told = self.alerts_about(vps).iter().any(|alert| {
                    AlertKind::of(alert) == Some(AlertKind::CertificateNameLost)
                        && alert.subject.id == vps.id.to_string()
                });
                (!is_told).then(|| {
                    format!(
                        "the certificate of {} is not renewed for {name}, without an alert",
                        vps.profile.name
                    )
                })
            });
        untold.into_iter().for_each(|detail| self.find(Check::NameUntold, detail));
    }

    /// A drain names each server that phones reach only through its host.
    pub(super) fn check_drains(&mut self) {
        let (state, announced) = (self.source.state(), self.source.announced());
        let untold =
            self.source.members().into_iter().filter(|host| state.is_draining(*host)).find_map(|host| {
                let is_there = |at: IpAddr| {
                    self.source.views.hosts.get(host).is_some_and(|row| row.addresses.contains(&at))
                        || announced.iter().any(|(by, claim)| {
                            (*by, claim.address) == (host, at) && self.source.follows(host)
                        })
                };
                let named = state.dependents_of(host);
                let vps = state.servers().find(|vps| {
                    vps.is_on
                        && vps.place.host != host
                        && forwards_in(&vps.profile).any(|(at, _)| is_there(at))
                        && named.iter().all(|(own, ..)| own.id != vps.id)
                })?;
                Some(format!(
                    "phones reach {} through h{host}, and its drain does not say so",
                    vps.profile.name
                ))
            });
        untold.into_iter().for_each(|detail| self.find(Check::DrainUntold, detail));
    }
}
