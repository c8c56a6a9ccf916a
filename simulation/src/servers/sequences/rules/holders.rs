//! Rule 2: each address and each trunk's account has one holder.

use std::net::IpAddr;

use engine_protocol::RunConfig;
use log_format::event::{AllowedAddress, Mac, ServerOption, ServerSpec};
use log_format::ids::ServerId;

use super::Guest;
use crate::servers::sequences::link::{SITE, counterpart_id};
use crate::servers::sequences::messages::{has_trunks, registers_trunks};
use crate::servers::sequences::world::{ServerKey, Side, World};
use crate::servers::sequences::{Check, Exemption};

/// A server on the network, with its settings and the MAC address of its first NIC.
pub(super) type OnlineServer<'a> = (Guest, &'a RunConfig, Option<Mac>);

fn addresses<'a>(online: &OnlineServer<'a>) -> impl Iterator<Item = AllowedAddress> + use<'a> {
    let (_, definition, mac) = online;
    let configured = definition
        .addresses()
        .map(|nic| AllowedAddress::Range(nic.address.addr().into()));
    let has_nic = definition.nic.is_some();
    let allowed = if has_nic {
        ServerOption::allowed_addresses(&definition.options)
    } else {
        None
    };
    let mac = if has_nic {
        mac.map(AllowedAddress::Mac)
    } else {
        None
    };
    configured.chain(mac).chain(
        allowed
            .into_iter()
            .flat_map(|allowed| allowed.0.iter().copied()),
    )
}

fn own_addresses(spec: &ServerSpec) -> Vec<IpAddr> {
    spec.addresses().map(|address| address.address).collect()
}

impl World {
    /// Gives a server a trunk account that no other server has.
    pub(in crate::servers::sequences) fn give_own_trunk(&mut self, server: ServerKey) {
        self.judge.trunk_accounts.insert(server, (server, self.now));
    }

    pub(in crate::servers::sequences) fn note_restriction(
        &mut self,
        server: ServerKey,
        is_restricted: bool,
    ) {
        self.judge.restricted.remove(&server);
        if is_restricted {
            self.judge.restricted.insert(server, false);
        }
    }

    /// Checks that a server which is restricted to domestic calls has that filter, wherever it now
    /// runs. The order does not reach an absent host, but a filter that was once seen must stay.
    pub(super) fn check_restrictions(&mut self) {
        let filter_state = |(guest, definition, _): OnlineServer<'_>| {
            (
                guest,
                definition.name.clone(),
                ServerOption::home_only(&definition.options).is_some(),
            )
        };
        for ((side, host, id), name, has_filter) in
            Vec::from_iter(self.online_servers(false).map(filter_state))
        {
            let Some(has_had_filter) = self.judge.restricted.get_mut(&(side, id)) else {
                continue;
            };
            *has_had_filter |= has_filter;
            let has_missed_order = !*has_had_filter && !self.source.is_following_leader(host);
            if !has_filter {
                let detail = format!("{name} may call abroad again");
                self.record_violation_unless_exempt(
                    Check::RestrictionLost,
                    &[(has_missed_order, Exemption::HostAway)],
                    detail,
                );
            }
        }
    }

    fn ancestor(&self, server: ServerKey) -> ServerKey {
        self.judge.ancestors.get(&server).copied().unwrap_or(server)
    }

    pub(super) fn note_deletion_at_site(&mut self, server: ServerKey) {
        self.judge.deleted_at_site.insert(self.ancestor(server));
    }

    pub(in crate::servers::sequences) fn note_clone(
        &mut self,
        new: ServerKey,
        original: ServerKey,
        with_trunks: bool,
    ) {
        let has_nic = self
            .server(new)
            .is_some_and(|server| !server.profile.nics.is_empty());
        let keeps_account = !with_trunks && (has_nic || self.server(original).is_some());
        if keeps_account && let Some(account) = self.judge.trunk_accounts.get(&original).copied() {
            self.judge.trunk_accounts.insert(new, account);
        } else {
            self.give_own_trunk(new);
        }
    }

    /// Records a restore or an import, and checks that it keeps the trunks that no other server
    /// has.
    pub(in crate::servers::sequences) fn record_and_check_copy(
        &mut self,
        new: ServerKey,
        original: ServerKey,
        original_spec: &ServerSpec,
        with_trunks: bool,
    ) {
        let has_run_at_source =
            original.0 == Side::Source && self.judge.trunk_accounts.contains_key(&original);
        let at_source = if original.0 == Side::Source {
            original.1
        } else {
            counterpart_id(original.1)
        };
        let is_of_source = self
            .judge
            .trunk_accounts
            .contains_key(&(Side::Source, at_source));
        let original = if self.judge.trunk_accounts.contains_key(&original) {
            original
        } else {
            (Side::Source, at_source)
        };
        // A cluster knows only the other one's servers that the source has sent and not deleted.
        let is_sent = self.is_paired()
            && self
                .site
                .state()
                .sites()
                .source_server(counterpart_id(at_source))
                .is_some();
        let is_known = original.0 == new.0
            || (is_of_source && is_sent && !self.is_deleted((Side::Source, at_source)));
        let is_known = is_known
            && (new.0 == Side::Source
                || !is_of_source
                || !self.is_deleted((Side::Source, at_source)));
        if !with_trunks && !is_known {
            self.note_exemption(Check::TrunkTwice, Exemption::OriginalUnknown);
        }
        self.note_clone(new, original, with_trunks || !is_known);
        let ancestor = self.ancestor(original);
        let mut others = Side::BOTH.into_iter().flat_map(|side| {
            self.state(side)
                .inventory()
                .servers()
                .map(move |server| (side, server.id))
        });
        let is_last = !others.any(|other| other != new && self.ancestor(other) == ancestor);
        drop(others);
        let lacks_trunks = self
            .server(new)
            .is_some_and(|server| !has_trunks(&server.profile.options));
        let is_certain = new.0 == Side::Source
            && has_run_at_source
            && !self.judge.deleted_at_site.contains(&ancestor);
        if is_last && lacks_trunks && has_trunks(&original_spec.options) {
            self.record_violation_unless_exempt(
                Check::TrunkLost,
                &[(!is_certain, Exemption::OriginalUnknown)],
                format!(
                    "{} has no trunks, although its original is gone",
                    self.name(new)
                ),
            );
        }
        self.judge.ancestors.insert(new, ancestor);
    }

    /// Records that the site's server has the trunk account of the source's server, unless a user
    /// starts a deleted one.
    pub(super) fn note_twin_at_site(&mut self, id: ServerId) {
        let new = (Side::Site, id);
        let original = (Side::Source, counterpart_id(id));
        self.note_clone(
            new,
            original,
            self.is_deleted(original) || !self.is_paired(),
        );
        self.judge.ancestors.insert(new, self.ancestor(original));
    }

    /// Records that the provider has allowed a server an address, which another server may have
    /// too.
    pub(in crate::servers::sequences) fn record_shared_address(
        &mut self,
        key: ServerKey,
        address: AllowedAddress,
    ) {
        let (side, id) = key;
        let has_address = |spec: &ServerSpec| {
            let configured = spec
                .addresses()
                .map(|nic_address| AllowedAddress::Range(nic_address.address.into()));
            let macs = spec.nics.iter().map(|nic| AllowedAddress::Mac(nic.mac));
            configured
                .chain(macs)
                .chain(spec.allowed_addresses().iter().copied())
                .any(|allowed_address| allowed_address == address)
        };
        let is_given = self
            .state(side)
            .inventory()
            .servers()
            .any(|server| server.id != id && has_address(&server.profile));
        let is_used = self.online_servers(true).any(|online_server| {
            online_server.0.0 == side
                && online_server.0.2 != id
                && addresses(&online_server).any(|allowed_address| allowed_address == address)
        });
        if is_given || is_used {
            self.judge.shared_addresses.insert((side, address));
        }
    }

    /// The servers on the network, and with `with_unplugged` also the unplugged ones.
    pub(super) fn online_servers(
        &self,
        with_unplugged: bool,
    ) -> impl Iterator<Item = OnlineServer<'_>> {
        self.judge
            .guests
            .keys()
            .filter_map(move |guest @ (side, host, id)| {
                let engine = self.cluster(*side).site.engines.get(host)?;
                (with_unplugged || engine.is_plugged_in(*id, self.now)).then_some(())?;
                Some((*guest, engine.definitions.get(id)?, *engine.guests.get(id)?))
            })
    }

    pub(super) fn check_address_and_trunk_clashes(&mut self) {
        let online_servers = Vec::from_iter(self.online_servers(false));
        let mut clashes = Vec::new();
        let account = |((side, _, id), definition, _): &OnlineServer<'_>| {
            if registers_trunks(definition) {
                self.judge.trunk_accounts.get(&(*side, *id))
            } else {
                None
            }
        };
        for (place, one) in online_servers.iter().enumerate() {
            for other in online_servers.iter().skip(place + 1) {
                let is_shared = |address: &AllowedAddress| {
                    self.judge.shared_addresses.contains(&(one.0.0, *address))
                };
                let common = addresses(one).filter(|address| {
                    one.0.0 == other.0.0
                        && addresses(other).any(|other_address| other_address == *address)
                });
                let (allowed, forbidden): (Vec<_>, Vec<_>) = common.partition(is_shared);
                clashes.extend(allowed.first().map(|allowed| {
                    (
                        Check::AddressTwice,
                        allowed.to_string(),
                        Some(Exemption::SharedAddress),
                    )
                }));
                let clash = match forbidden.first() {
                    Some(address) => (Check::AddressTwice, address.to_string()),
                    None if account(one).is_some() && account(one) == account(other) => {
                        (Check::TrunkTwice, "a trunk".to_owned())
                    }
                    None => continue,
                };
                let place = |((side, host, _), config, _): &OnlineServer<'_>| {
                    format!("{}{} on h{host}", side.prefix(), config.name)
                };
                let detail = format!("{} and {} both use {}", place(one), place(other), clash.1);
                clashes.push((clash.0, detail, self.exemption_for(one.0, other.0)));
            }
        }
        for (check, detail, exemption) in clashes.into_iter().chain(self.announced_twice()) {
            match exemption {
                Some(exemption) => self.note_exemption(check, exemption),
                None => self.record_violation(check, detail),
            }
        }
    }

    /// The addresses that are announced twice. Every server that keeps an address announced counts,
    /// so that one server's exemption covers no other.
    fn announced_twice(&self) -> Vec<(Check, String, Option<Exemption>)> {
        let announced = self.source.announced_claims();
        let all = || {
            announced.iter().flat_map(|(host, claim)| {
                claim
                    .servers
                    .iter()
                    .map(|id| (claim.address, (Side::Source, *host, *id)))
            })
        };
        let pairs = all().flat_map(|(address, one)| {
            all()
                .filter(move |(other_address, other)| *other_address == address && one.1 < other.1)
                .map(move |(_, other)| (address, one, other))
        });
        let clash = |(address, one, other): (IpAddr, Guest, Guest)| {
            (
                Check::AddressTwice,
                format!("h{} and h{} both announce {address}", one.1, other.1),
                self.exemption_for(one, other),
            )
        };
        pairs.map(clash).collect()
    }

    /// The exemption for two guests that clash. Rule 5 checks at rest that each exemption ends.
    fn exemption_for(&self, one: Guest, other: Guest) -> Option<Exemption> {
        let of_guests = [one, other]
            .iter()
            .find_map(|guest| *self.judge.guests.get(guest)?);
        let is_unheard = one.0 != other.0
            && !self.has_heard_site_since(
                self.judge
                    .taken_by_site
                    .get(&counterpart_id(other.2))
                    .copied()
                    .unwrap_or(self.now),
            );
        let is_split = self.is_split() && (one.0, one.2) == (other.0, other.2);
        of_guests
            .or(is_unheard.then_some(Exemption::SiteUnheard))
            .or(is_split.then_some(Exemption::SplitSwitch))
    }

    /// Checks the addresses of a server that a takeover of all has started. `present` are the
    /// servers that the site had before.
    pub(super) fn check_addresses_at_site(&mut self, id: ServerId, present: &[ServerId]) {
        let (Some(at_site), Some(at_source)) = (
            self.server((Side::Site, id)),
            self.server((Side::Source, counterpart_id(id))),
        ) else {
            return;
        };
        let is_known = |id: ServerId| {
            self.site_could_know(id) && self.source.state().sites().last_sent_to(SITE, id).is_some()
        };
        let new_addresses = own_addresses(&at_site.profile);
        let old_addresses = own_addresses(&at_source.profile);
        let others = || {
            self.site
                .state()
                .inventory()
                .servers()
                .filter(|server| present.contains(&server.id))
        };
        let was_free = old_addresses.iter().all(|address| {
            others().all(|server| {
                !server.profile.has_address(*address)
                    && !server
                        .profile
                        .allowed_addresses()
                        .contains(&AllowedAddress::Range((*address).into()))
            })
        });
        let all_known = self
            .source
            .state()
            .inventory()
            .servers()
            .all(|server| self.site_could_know(server.id))
            && self
                .judge
                .changed_at
                .values()
                .all(|at| *at < self.link.poll_times.0);
        let rightful_holder = self.source.state().inventory().servers().find(|server| {
            server.id != at_source.id
                && is_known(server.id)
                && new_addresses
                    .iter()
                    .any(|address| server.profile.has_address(*address))
        });
        if rightful_holder.is_some() || (was_free && new_addresses != old_addresses) {
            let is_unheard = !is_known(at_source.id) || !all_known;
            let rightful_holder = rightful_holder
                .map(|server| format!(", which {} has at the source", server.profile.name))
                .unwrap_or_default();
            self.record_violation_unless_exempt(
                Check::AddressChanged,
                &[(is_unheard, Exemption::SiteUnheard)],
                format!(
                    "{} had {old_addresses:?}, and gets {new_addresses:?}{rightful_holder}",
                    at_source.profile.name
                ),
            );
        }
    }
}
