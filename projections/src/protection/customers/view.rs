//! The protection as one customer sees it. Nothing here names or counts what happened at the
//! systems of others.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::{AddressList, Country, EnforcementMode, Rule, Sanction, Scope};
use log_format::time::Timestamp;

use crate::common::{canonical, format_network, moment};
use crate::customers::CustomerLists;
use crate::protection::known_sources::KnownSourceState;
use crate::protection::owners::Systems;
use crate::protection::precedence::{Verdict, names_one_address, verdict};
use crate::protection::views::denylist::{DenylistRow, Reason};
use crate::protection::views::explain::LocalFacts;
use crate::protection::views::sentence::describe_attack;
use crate::protection::views::state::ProtectionViews;

/// What happens to an address's packets to the systems of a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The packets arrive, and no rule applies to them.
    Open,
    /// The packets arrive, since this network is on the customer's allowlist.
    Allowed(IpNet),
    /// The packets arrive until this time at the latest, since the customer has unblocked the
    /// address.
    Unblocked(Timestamp),
    /// This network is on the customer's denylist.
    Denied(IpNet),
    /// The customer blocks the address's country.
    CountryDenied(Country),
    /// The provider's denylist has the address.
    DeniedByProvider,
    /// The address is blocked until this time.
    Blocked(Timestamp),
    /// Some of the address's ports are blocked, the last one until this time.
    PortsBlocked(Timestamp),
    /// The address is blocked until this time at a system that it attacked, except for its working
    /// phones.
    AroundPhones(Timestamp),
    /// A feed to which the provider subscribes lists the address.
    OnBlocklist,
    /// The provider blocks the address's country.
    CountryDeniedByProvider(Country),
}

impl Outcome {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Allowed(_) => "allowed",
            Self::Unblocked(_) => "unblocked",
            Self::Denied(_) => "denied",
            Self::CountryDenied(_) => "country",
            Self::DeniedByProvider => "provider-denied",
            Self::Blocked(_) => "blocked",
            Self::PortsBlocked(_) | Self::AroundPhones(_) => "port-blocked",
            Self::OnBlocklist => "blocklist",
            Self::CountryDeniedByProvider(_) => "provider-country",
        }
    }

    /// Whether some of the packets are dropped.
    pub const fn drops(self) -> bool {
        !matches!(self, Self::Open | Self::Allowed(_) | Self::Unblocked(_))
    }

    /// Whether an unblock by the customer would let the packets through.
    pub const fn yields_to_unblock(self) -> bool {
        matches!(
            self,
            Self::Blocked(_) | Self::PortsBlocked(_) | Self::AroundPhones(_)
        )
    }

    /// When the outcome ends by itself.
    pub const fn until(self) -> Option<Timestamp> {
        if let Self::Unblocked(until)
        | Self::Blocked(until)
        | Self::PortsBlocked(until)
        | Self::AroundPhones(until) = self
        {
            Some(until)
        } else {
            None
        }
    }
}

/// Why the cluster blocks an address, as far as a customer may know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The address attacked this system of the customer.
    Attack {
        rule: Rule,
        /// How often the rule's condition was met within its window.
        count: u32,
        victim: IpAddr,
    },
    /// The address attacked another system, or several.
    AttackElsewhere(Rule),
    /// The provider blocked or denied the address by hand.
    Provider,
}

impl Cause {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Attack { .. } => "attack",
            Self::AttackElsewhere(rule) if is_about_passwords(rule) => "passwords-elsewhere",
            Self::AttackElsewhere(_) => "attack-elsewhere",
            Self::Provider => "provider",
        }
    }

    /// What the address did, or what was done to it, as a sentence without its full stop.
    pub fn describe(self) -> String {
        match self {
            Self::Attack {
                rule,
                count,
                victim,
            } => {
                format!("It {} at {victim}", describe_attack(rule, count))
            }
            Self::AttackElsewhere(rule) if is_about_passwords(rule) => {
                "It tried wrong passwords in the provider's network".to_owned()
            }
            Self::AttackElsewhere(_) => "It attacked the provider's network".to_owned(),
            Self::Provider => "The provider has blocked it".to_owned(),
        }
    }
}

const fn is_about_passwords(rule: Rule) -> bool {
    matches!(
        rule,
        Rule::BadRegistrations | Rule::SlowGuessing | Rule::VerySlowGuessing
    )
}

/// What applies to an address at the systems of a customer, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ruling {
    /// The address, in its canonical form.
    pub address: IpAddr,
    /// What happens to the address's packets.
    pub outcome: Outcome,
    /// Why the cluster blocks the address, even if the customer lets it through.
    pub cause: Option<Cause>,
}

impl Ruling {
    /// The outcome and its cause in plain words.
    pub fn sentence(&self, customer: &str) -> String {
        let address = self.address;
        let systems_phrase = format!("the systems of {customer}");
        let outcome = match self.outcome {
            Outcome::Open => format!("{address} is not blocked at {systems_phrase}."),
            Outcome::Allowed(network) => {
                format!(
                    "{address} reaches {systems_phrase}: {} is on its allowlist.",
                    format_network(&network)
                )
            }
            Outcome::Unblocked(_) => {
                format!("{address} is unblocked at {systems_phrase}, unless it attacks them again.")
            }
            Outcome::Denied(network) => {
                format!(
                    "{address} is dropped at {systems_phrase}: {} is on its denylist.",
                    format_network(&network)
                )
            }
            Outcome::CountryDenied(country) => {
                format!(
                    "{address} is dropped at {systems_phrase}, which blocks the country {country}."
                )
            }
            Outcome::DeniedByProvider => {
                format!("{address} is on the provider's denylist, which holds for all.")
            }
            Outcome::Blocked(until) => {
                format!(
                    "{address} is blocked at {systems_phrase} until {}.",
                    moment(until)
                )
            }
            Outcome::PortsBlocked(until) => {
                format!(
                    "A phone at {address} is blocked at {systems_phrase} until {}.",
                    moment(until)
                )
            }
            Outcome::AroundPhones(until) => format!(
                "{address} is blocked at the system that it attacked until {}; its working phones get through.",
                moment(until)
            ),
            Outcome::OnBlocklist => {
                format!(
                    "{address} is dropped at {systems_phrase}, since a public blocklist names it."
                )
            }
            Outcome::CountryDeniedByProvider(country) => {
                format!(
                    "{address} is dropped at {systems_phrase}, since the provider blocks the country {country}."
                )
            }
        };
        let shows_cause =
            self.outcome.yields_to_unblock() || self.outcome == Outcome::DeniedByProvider;
        let cause = if shows_cause { self.cause } else { None };
        cause.map_or(outcome.clone(), |cause| {
            format!("{outcome} {}.", cause.describe())
        })
    }
}

/// A block that concerns a customer.
#[derive(Debug, Clone, Copy)]
pub struct CustomerBlock<'a> {
    /// The block as the provider sees it.
    pub row: DenylistRow<'a>,
    /// The cause of the block, as far as the customer may know it.
    pub cause: Cause,
    /// Whether phones or a trunk of the customer have worked from the address.
    pub has_phones: bool,
    /// What happens to the address's packets at the customer's systems.
    pub outcome: Outcome,
}

/// The protection of one customer at one time.
#[derive(Debug)]
pub struct CustomerView<'a> {
    views: ProtectionViews<'a>,
    customer: &'a str,
    lists: &'a CustomerLists,
    /// The customer's systems. They are computed on first use, since that walks all systems.
    systems: OnceCell<Systems>,
    now: Timestamp,
}

impl<'a> CustomerView<'a> {
    pub fn new(views: ProtectionViews<'a>, customer: &'a str, now: Timestamp) -> Self {
        Self {
            views,
            customer,
            lists: views.protection.customers.lists_of(customer),
            systems: OnceCell::new(),
            now,
        }
    }

    fn systems(&self) -> &Systems {
        self.systems.get_or_init(|| {
            self.views
                .protection
                .owners()
                .systems(|owner| owner == self.customer)
        })
    }

    /// Whether the answering host drops what a phone sends to the customer's system with these
    /// addresses. It is the outcome of [`Self::ruling`] for the phone's own port, on a host that
    /// does not only watch.
    pub fn drops(&self, phone: SocketAddr, system: &[IpAddr], local_facts: &LocalFacts) -> bool {
        let address = canonical(phone.ip());
        let rows = self
            .views
            .denylist
            .rows_of(address, self.now)
            .filter(|row| {
                row.system().map_or_else(
                    || self.concerns_customer(row),
                    |blocked_system| system.contains(&blocked_system),
                ) && self
                    .views
                    .block_drops_phone(row, SocketAddr::new(address, phone.port()))
            });
        let only_watches = self.views.settings.current().mode == EnforcementMode::Watch
            || local_facts.opened.is_some()
            || local_facts.exclusion.is_some();
        !only_watches
            && self
                .outcome(address, &Vec::from_iter(rows), local_facts)
                .drops()
    }

    /// What applies to an address. `here` adds the facts that only the answering host knows.
    pub fn ruling(&self, address: IpAddr, local_facts: &LocalFacts) -> Ruling {
        let address = canonical(address);
        let rows = Vec::from_iter(
            self.views
                .denylist
                .rows_of(address, self.now)
                .filter(|row| self.concerns_customer(row)),
        );
        let strongest = rows.iter().max_by_key(|row| {
            (
                row.scope.port().is_none(),
                row.scope.is_whole(),
                row.sanction,
            )
        });
        let cause = strongest.map(|row| self.cause(row));
        Ruling {
            address,
            outcome: self.outcome(address, &rows, local_facts),
            cause,
        }
    }

    /// The customer's systems at which an address is a known source.
    pub fn known_sources_of(&self, address: IpAddr) -> Vec<KnownSourceState> {
        let pairs = self.views.protection.known_sources.of(address, self.now);
        pairs
            .filter(|pair| self.systems().owned_at(pair.system, pair.seen_at))
            .collect()
    }

    /// The addresses from which phones or a trunk of the customer have worked.
    pub fn office_addresses(&self) -> BTreeSet<IpAddr> {
        let pairs = self
            .views
            .protection
            .known_sources
            .pairs(self.now)
            .filter(|pair| self.systems().owned_at(pair.system, pair.seen_at));
        pairs.map(|pair| pair.source).collect()
    }

    /// The blocks that concern the customer: those for attacks on its systems, those of addresses
    /// from which its phones have worked, and those that it has unblocked. Blocks of its phones
    /// come first, then the newest.
    pub fn blocks(&self) -> Vec<CustomerBlock<'a>> {
        let denylist = self.views.denylist;
        let now = self.now;
        let offices = self.office_addresses();
        let is_own = |row: &DenylistRow<'_>| matches!(self.cause(row), Cause::Attack { .. });
        let mut seen = BTreeSet::new();
        let known = offices
            .iter()
            .copied()
            .chain(self.lists.unblocks(now).map(|(address, _)| address));
        let known_source_rows = known.flat_map(|address| {
            denylist
                .rows_of(address, now)
                .map(move |row| (address, row))
        });
        let attacker_rows = denylist
            .rows(now)
            .filter(is_own)
            .map(|row| (row.address, row));
        let rows = known_source_rows
            .chain(attacker_rows)
            .filter(|(_, row)| self.concerns_customer(row));
        let rows = rows.map(|(address, row)| {
            (
                if row.scope.is_at_system() {
                    row.address
                } else {
                    address
                },
                row,
            )
        });
        let has_phones = |address: IpAddr, row: &DenylistRow<'_>| {
            let network = if row.scope.is_at_system() {
                row.network()
            } else {
                IpNet::from(address)
            };
            offices
                .range(network.network()..=network.broadcast())
                .next()
                .is_some()
        };
        let mut blocks = Vec::from_iter(
            rows.filter(|(address, row)| seen.insert((*address, row.block)))
                .map(|(address, row)| CustomerBlock {
                    // An office inside a blocked network is shown with its own address.
                    row: if address == row.address {
                        row
                    } else {
                        DenylistRow {
                            address,
                            scope: Scope::Address,
                            ..row
                        }
                    },
                    cause: self.cause(&row),
                    has_phones: has_phones(address, &row),
                    outcome: self.ruling(address, &LocalFacts::default()).outcome,
                }),
        );
        blocks.sort_by_key(|block| {
            (
                !block.has_phones,
                std::cmp::Reverse(block.row.since),
                block.row.address,
            )
        });
        blocks
    }

    /// Whether the customer may know of a block. The block of another customer's server for an
    /// attack on a third one would reveal both. A block at another customer's system does not
    /// concern this one.
    fn concerns_customer(&self, row: &DenylistRow<'_>) -> bool {
        let holder = self
            .views
            .protection
            .customers
            .holder_of_address(row.address);
        (holder.is_none_or(|(holder, _)| holder == self.customer) && !row.scope.is_at_system())
            || matches!(self.cause(row), Cause::Attack { .. })
    }

    fn cause(&self, row: &DenylistRow<'_>) -> Cause {
        let Reason::Attack(attack) = row.reason else {
            return Cause::Provider;
        };
        match attack
            .victim
            .filter(|victim| self.systems().owned_at(*victim, row.since))
        {
            Some(victim) => Cause::Attack {
                rule: attack.rule,
                count: attack.count,
                victim,
            },
            None => Cause::AttackElsewhere(attack.rule),
        }
    }

    /// What happens to an address's packets. The cases are checked in the order of the kernel's
    /// rules.
    fn outcome(
        &self,
        address: IpAddr,
        rows: &[DenylistRow<'_>],
        local_facts: &LocalFacts,
    ) -> Outcome {
        match verdict(&self.views.rules_for(address, None, self.now)) {
            Verdict::NeverBlocked(_) | Verdict::Allowed { .. } => return Outcome::Open,
            Verdict::Denied { .. } => return Outcome::DeniedByProvider,
            Verdict::Blocked { .. } | Verdict::SoftBlocked { .. } | Verdict::Free => {}
        }
        if let Some((network, entry)) = self.lists.entry_for(address, self.now) {
            if entry.list == AddressList::Allow {
                return Outcome::Allowed(network);
            }
            if names_one_address(&network) || self.known_sources_of(address).is_empty() {
                return Outcome::Denied(network);
            }
        }
        let latest_end = |scope_matches: fn(Scope) -> bool| {
            let timed = rows
                .iter()
                .filter(|row| row.sanction != Sanction::Permanent);
            timed
                .filter(|row| scope_matches(row.scope))
                .filter_map(|row| row.until)
                .max()
        };
        let country = if local_facts.is_known_source {
            None
        } else {
            local_facts.country
        };
        let provider_geo = &self.views.settings.current().geo;
        let outcomes = [
            self.lists
                .unblock(address, self.now)
                .map(|unblock| Outcome::Unblocked(unblock.until)),
            latest_end(Scope::is_whole).map(Outcome::Blocked),
            country
                .filter(|country| self.lists.geo.blocks_country(*country))
                .map(Outcome::CountryDenied),
            (local_facts.feeds.is_some() && !local_facts.is_known_source)
                .then_some(Outcome::OnBlocklist),
            country
                .filter(|country| provider_geo.blocks_country(*country))
                .map(Outcome::CountryDeniedByProvider),
            latest_end(|scope| scope == Scope::AroundPhones).map(Outcome::AroundPhones),
            latest_end(|scope| scope.port().is_some()).map(Outcome::PortsBlocked),
        ];
        outcomes
            .into_iter()
            .flatten()
            .next()
            .unwrap_or(Outcome::Open)
    }
}

impl<'a> ProtectionViews<'a> {
    /// The customers with a list entry or an unblock for an address.
    pub fn customers_with_rule_for(
        self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a str> {
        let address = canonical(address);
        let deciding = self
            .protection
            .customers
            .customer_lists()
            .filter(move |(_, lists)| {
                lists.unblock(address, now).is_some() || lists.entry_for(address, now).is_some()
            });
        deciding.map(|(customer, _)| customer)
    }
}
