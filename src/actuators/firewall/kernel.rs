//! The firewall of a process that may change the kernel. [`Kernel`] plans the edits that a change
//! needs, given its mirror of the installed sets, and sends them in one transaction. The files of
//! this folder each keep one kind of list in step.

mod at_systems;
mod countries;
mod customers;
mod fast_path;
mod feeds;
mod pairs;
mod table;
mod transient;
mod translated;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::time::Timestamp;

use super::contents::{Change, Desired, Lists};
use super::coverage::Coverage;
use super::inspect::{self, Owner};
use super::layout::Layout;
use super::mirror::Mirror;
use super::netlink::Netlink;
use super::ranges::{Range, Ranges, Single, canonical, family, number_to_address, single};
use super::sets::{ElementType, Family, HOME_SIZE, List, PROVISIONAL_SIZE, SetId};
use super::transaction::{self, Edit, Outcome, TransactionError, Want};
use super::wire::{TableRef, Verb};
use super::{
    Applied, Drift, DropCount, FirewallError, MAX_PROBE_DURATION, MAX_PROVISIONAL_DURATION,
    Refusal, Refused, SetFill, TableState, parse, script,
};
use crate::xdp::FastPath;
use countries::Countries;
use feeds::Feeds;

/// The longest timeout of a block is a year. A longer block is renewed well before that.
const MAX_TIMEOUT: Duration = Duration::from_secs(366 * 24 * 3_600);
/// The shortest timeout. The kernel counts milliseconds and takes zero for "permanent", so anything
/// shorter counts as ended.
const MIN_TIMEOUT: Duration = Duration::from_millis(1);
/// Tolerated difference between the end of a block and the desired one: listing a full set takes a
/// second, and clocks are corrected in small steps.
const TOLERANCE: Duration = Duration::from_secs(2);

/// The firewall with its socket.
#[derive(Debug)]
pub(super) struct Kernel {
    netlink: Netlink,
    layout: Layout,
    coverage: Coverage,
    lists: Lists,
    passing: Passing,
    mirror: Mirror,
    provisional: BTreeMap<IpAddr, Timestamp>,
    /// The registered sources, which are exempt from countries and feeds, each until its time.
    registered_sources: BTreeMap<IpAddr, Timestamp>,
    countries: Countries,
    fast_path: FastPath,
    feeds: Feeds,
    customers: customers::WantedCustomerRules,
    /// The last script for the chain behind NAT, whether or not the kernel has accepted it.
    translated_script: String,
}

/// The networks that pass before any drop rule, by address family.
#[derive(Debug, Default)]
struct Passing {
    v4: Ranges,
    v6: Ranges,
}

impl Passing {
    fn of(lists: &Lists) -> Self {
        Self {
            v4: lists.passing_ranges(Family::V4),
            v6: lists.passing_ranges(Family::V6),
        }
    }

    const fn family(&self, family: Family) -> &Ranges {
        match family {
            Family::V4 => &self.v4,
            Family::V6 => &self.v6,
        }
    }

    fn contains(&self, address: IpAddr) -> bool {
        self.family(Family::of(address)).hold(address)
    }
}

/// What a batch of changes asks of the kernel.
#[derive(Debug, Default)]
struct Batch {
    /// The last intent for each element.
    wanted: BTreeMap<(SetId, Range), Intent>,
    /// The elements that were refused.
    refused: Vec<Refused>,
}

/// Whether an address shall be in a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Intent {
    /// The element shall be in the set, with this timeout from now on.
    Held {
        timeout: Option<Duration>,
    },
    Absent,
}

/// Counts the outcomes of edits.
#[derive(Debug, Default)]
struct Tally {
    added: usize,
    renewed: usize,
    removed: usize,
    full: Vec<Refused>,
}

impl Kernel {
    /// Takes over an installed table of ours, or builds one.
    pub(super) fn open(layout: Layout) -> Result<Self, FirewallError> {
        let lists = Lists::default();
        let mut kernel = Self {
            netlink: Netlink::open().map_err(FirewallError::netlink("open the firewall"))?,
            layout,
            coverage: Coverage::default(),
            passing: Passing::of(&lists),
            lists,
            mirror: Mirror::default(),
            provisional: BTreeMap::new(),
            registered_sources: BTreeMap::new(),
            countries: Countries::default(),
            fast_path: FastPath::default(),
            feeds: Feeds::default(),
            customers: customers::WantedCustomerRules::default(),
            translated_script: String::new(),
        };
        kernel.detect_awake_lists()?;
        kernel.ensure_table()?;
        Ok(kernel)
    }

    /// The layout's coverage of the present devices.
    pub(super) const fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// Applies a new layout to the same table; the sets keep their elements.
    pub(super) fn relayout(&mut self, layout: Layout) -> Result<TableState, FirewallError> {
        self.layout = layout.with_awake_lists(self.layout.awake_lists().clone());
        self.close_ports_of_fast_path();
        self.ensure_table()
    }

    /// Applies changes to the kernel.
    pub(super) fn apply(
        &mut self,
        changes: &[Change],
        now: Timestamp,
    ) -> Result<Applied, FirewallError> {
        self.install_rules_for(changes)?;
        let changed_families = self.update_lists(changes);
        let mut batch = Batch::default();
        for change in changes {
            self.plan_change(*change, now, &mut batch);
        }
        let mut edits = Vec::new();
        for family in changed_families {
            self.plan_networks(family, &mut edits)?;
        }
        let mut refused = batch.refused;
        self.plan_edits_for_intents(batch.wanted, now, &mut edits, &mut refused);
        let mut table = TableState::Intact;
        let settled = match self.commit_with_exceptions(&edits, &refused, now) {
            Err(TransactionError::NoSet(_)) => {
                table = self.ensure_table()?;
                self.commit_with_exceptions(&edits, &refused, now)
            }
            settled => settled,
        };
        let tally = settled.map_err(FirewallError::Transaction)?;
        if changes
            .iter()
            .any(|change| matches!(change, Change::BlockAtSystem { .. }))
        {
            self.update_nat_chain(now);
        }
        refused.extend(tally.full);
        Ok(Applied {
            added: tally.added,
            renewed: tally.renewed,
            removed: tally.removed,
            refused,
            table,
        })
    }

    /// Compares the kernel with everything that is wanted, and repairs what differs.
    pub(super) fn converge(
        &mut self,
        desired: &Desired,
        now: Timestamp,
    ) -> Result<Drift, FirewallError> {
        self.remove_rules_of_empty_lists(desired, now)?;
        let table = self.ensure_table()?;
        let table_ref = inspect::table_ref(&self.layout);
        self.mirror
            .refresh(&mut self.netlink, table_ref, now)
            .map_err(FirewallError::netlink("read the firewall's addresses"))?;
        self.lists = Lists::of(desired);
        self.passing = Passing::of(&self.lists);
        self.provisional.retain(|_, until| now < *until);
        self.customers.set_rules(&desired.customers);
        self.converge_customers()?;
        self.registered_sources.retain(|_, until| now < *until);
        self.converge_countries()
            .map_err(FirewallError::netlink("read the networks of countries"))?;
        let mut edits = Vec::new();
        for family in Family::ALL {
            self.plan_networks(family, &mut edits)?;
        }
        self.plan_feeds(desired, &mut edits)?;
        let mut refused = Vec::new();
        for set in SetId::ALL.into_iter().filter(|set| set.is_mirrored()) {
            let wanted = self.wanted(set, desired, now);
            refused.extend(self.plan_singles(set, &wanted, now, &mut edits));
        }
        let tally = self
            .commit_with_exceptions(&edits, &refused, now)
            .map_err(FirewallError::Transaction)?;
        self.converge_nat_chain(now)?;
        self.converge_fast_path(now);
        refused.extend(tally.full);
        Ok(Drift {
            refused,
            added: tally.added,
            renewed: tally.renewed,
            removed: tally.removed,
            table,
        })
    }

    /// The counters of the drop rules.
    pub(super) fn drops(&mut self) -> Result<Vec<DropCount>, FirewallError> {
        let table_ref = inspect::table_ref(&self.layout);
        let mut drops = self
            .netlink
            .list(Verb::GetObject, table_ref, |object| {
                let (name, packets, bytes) = parse::counter(object)?;
                let (index, set) = script::counters()
                    .enumerate()
                    .find(|(_, counter)| *counter == name)?;
                Some((
                    index,
                    DropCount {
                        set,
                        packets,
                        bytes,
                    },
                ))
            })
            .map_err(FirewallError::netlink("read the firewall's counters"))?;
        drops.sort_by_key(|(index, _)| *index);
        Ok(drops
            .into_iter()
            .map(|(_, count)| self.add_fast_path_drops(count))
            .collect())
    }

    /// How full the sets of single addresses are.
    pub(super) fn fills(&mut self, now: Timestamp) -> Vec<SetFill> {
        self.mirror.forget_expired(now);
        let is_reported =
            |set: &SetId| set.element_type() != ElementType::Ranges && set.list != List::Probe;
        let sets = SetId::ALL.into_iter().filter(is_reported);
        sets.map(|set| SetFill {
            set: set.name(),
            held: self.mirror.len(set),
            size: set.size(),
        })
        .collect()
    }

    /// Deletes the table, if it is ours.
    pub(super) fn remove(self) -> Result<(), FirewallError> {
        Self::remove_table(&self.layout)
    }

    /// Deletes the table of a layout, if it is ours, without opening it first.
    pub(super) fn remove_table(layout: &Layout) -> Result<(), FirewallError> {
        let removal_error = FirewallError::netlink("remove the firewall's table");
        let mut netlink = Netlink::open().map_err(removal_error)?;
        let table_ref = inspect::table_ref(layout);
        // The table's family may depend on the devices that existed when it was made.
        let other = TableRef {
            family: table_ref.family.other(),
            table: table_ref.table,
        };
        if inspect::table_owner(&mut netlink, other).map_err(removal_error)? == Owner::Ours {
            netlink.delete_table(other).map_err(removal_error)?;
        }
        match inspect::table_owner(&mut netlink, table_ref).map_err(removal_error)? {
            Owner::Nobody => Ok(()),
            Owner::Foreign => Err(FirewallError::not_ours(table_ref)),
            Owner::Ours => netlink.delete_table(table_ref).map_err(removal_error),
        }
    }

    /// Sends edits to the kernel and notes their outcome.
    fn commit_edits(&mut self, edits: &[Edit], now: Timestamp) -> Result<Tally, TransactionError> {
        let table_ref = inspect::table_ref(&self.layout);
        let outcomes = match transaction::apply_edits(&mut self.netlink, table_ref, edits) {
            Ok(outcomes) => outcomes,
            Err(error) => {
                self.mirror.invalidate();
                return Err(error);
            }
        };
        self.update_fast_path(edits, &outcomes);
        let mut tally = Tally::default();
        for (edit, outcome) in edits.iter().zip(outcomes) {
            self.mirror.note(edit, outcome, now);
            tally.count(edit, outcome);
        }
        Ok(tally)
    }

    /// The edits that these intents need, given what is known of the kernel. An element for a full
    /// set is not even tried: a refusal of the kernel costs as much as thousands of blocks, and a
    /// set is full during an attack, when there is no time for that.
    fn plan_edits_for_intents(
        &mut self,
        intents: BTreeMap<(SetId, Range), Intent>,
        now: Timestamp,
        edits: &mut Vec<Edit>,
        refused: &mut Vec<Refused>,
    ) {
        if intents
            .keys()
            .any(|(set, _)| self.mirror.free_capacity(*set) == 0)
        {
            self.mirror.forget_expired(now);
        }
        for ((set, range), intent) in intents {
            let want = match (intent, self.mirror.may_hold(set, range.to_single())) {
                (Intent::Held { timeout }, true) => Want::Put { timeout },
                (Intent::Held { .. }, false) if self.mirror.free_capacity(set) == 0 => {
                    refused.push(set_full_refusal(set, range));
                    continue;
                }
                (Intent::Held { timeout }, false) => Want::Added { timeout },
                (Intent::Absent, true) => Want::Gone,
                (Intent::Absent, false) => continue,
            };
            edits.push(Edit { set, range, want });
        }
    }

    /// Applies changes to the lists of networks. Returns the families whose interval sets must be
    /// compared.
    fn update_lists(&mut self, changes: &[Change]) -> BTreeSet<Family> {
        let mut families = BTreeSet::new();
        for change in changes {
            let denied_net = match *change {
                Change::Block { .. } | Change::SoftBlock { .. } | Change::Provisional { .. } => {
                    continue;
                }
                Change::BlockPort { .. }
                | Change::UnblockPorts { .. }
                | Change::ExemptRegistered { .. } => {
                    continue;
                }
                Change::Probe { .. } | Change::EndProbe { .. } | Change::RateLimit { .. } => {
                    continue;
                }
                Change::BlockPair { .. } | Change::UnblockPair(_) => continue,
                Change::BlockAtSystem { .. }
                | Change::UnblockAtSystem(_)
                | Change::Spare { .. }
                | Change::EndSparing { .. } => continue,
                Change::Unblock { address } => self.lists.undeny(IpNet::from(address)),
                Change::BlockNet(net) => {
                    families.insert(family(&self.lists.block(net)));
                    continue;
                }
                Change::UnblockNet(net) => {
                    families.insert(family(&self.lists.unblock(net)));
                    continue;
                }
                Change::Deny(net) => self.lists.deny(net),
                Change::Undeny(net) => self.lists.undeny(net),
                Change::Allow(net) => {
                    families.insert(family(&self.lists.allow(net)));
                    continue;
                }
                Change::Disallow(net) => {
                    families.insert(family(&self.lists.disallow(net)));
                    continue;
                }
            };
            if self.lists.denial_concerns_networks(&denied_net) {
                families.insert(family(&denied_net));
            }
        }
        if !families.is_empty() {
            self.passing = Passing::of(&self.lists);
        }
        families
    }

    /// Adds the edits that one change needs in the sets of single addresses to the batch.
    fn plan_change(&mut self, change: Change, now: Timestamp, batch: &mut Batch) {
        match change {
            Change::Block { address, lasts } => {
                self.plan_block(List::Blocked, address, lasts, batch)
            }
            Change::SoftBlock { address, lasts } => {
                self.plan_block(List::Soft, address, lasts, batch)
            }
            Change::Provisional { address, lasts } => {
                self.plan_provisional(address, lasts, now, batch)
            }
            Change::Unblock { address } => {
                let address = address.to_canonical();
                self.provisional.remove(&address);
                for list in [
                    List::Denied,
                    List::Blocked,
                    List::Provisional,
                    List::PartlyBlocked,
                    List::Soft,
                ] {
                    batch.edit(list, address, Intent::Absent);
                }
            }
            Change::BlockPort {
                address,
                port,
                lasts,
            } => {
                let single = Single::new(address.to_canonical(), port);
                self.plan_timed(
                    List::PortBlocks,
                    address.to_canonical(),
                    single,
                    lasts,
                    batch,
                );
            }
            Change::BlockPair { pair, lasts } => self.plan_pair(pair, lasts, batch),
            Change::UnblockPair(pair) => batch.unblock_pair(pair),
            Change::BlockAtSystem { at, lasts } => batch.block_at_system(at, lasts),
            Change::UnblockAtSystem(at) => batch.block_at_system(at, Duration::ZERO),
            Change::Spare {
                phone,
                system,
                lasts,
            } => batch.spare(phone, system, Some(lasts)),
            Change::EndSparing { phone, system } => batch.spare(phone, system, None),
            Change::UnblockPorts { address } => {
                self.plan_unblock_ports(address.to_canonical(), batch)
            }
            Change::ExemptRegistered { address, lasts } => {
                self.plan_registered(address.to_canonical(), lasts, now, batch)
            }
            Change::Probe {
                address,
                port,
                lasts,
            } => batch.probe((address, port), lasts),
            Change::EndProbe { address, port } => batch.end_probe((address, port)),
            Change::RateLimit { address, lasts } => batch.rate_limit(address, lasts),
            Change::Deny(net) => batch.edit_denied_address(net, Intent::Held { timeout: None }),
            Change::Undeny(net) => batch.edit_denied_address(net, Intent::Absent),
            Change::BlockNet(_)
            | Change::UnblockNet(_)
            | Change::Allow(_)
            | Change::Disallow(_) => {}
        }
    }

    /// Plans a block, which replaces a provisional one.
    fn plan_block(&mut self, list: List, address: IpAddr, lasts: Duration, batch: &mut Batch) {
        let address = address.to_canonical();
        if self.provisional.remove(&address).is_some() {
            batch.edit(
                self.list_for(List::Provisional, address),
                address,
                Intent::Absent,
            );
        }
        self.plan_timed(list, address, Single::new(address, 0), lasts, batch);
    }

    /// Removes every port of an address that the kernel may hold, or that an earlier change of the
    /// batch adds.
    fn plan_unblock_ports(&self, address: IpAddr, batch: &mut Batch) {
        let set = SetId::new(List::PortBlocks, Family::of(address));
        let first = Single::new(address, 0);
        let last = Single::new(address, u16::MAX);
        let batched = batch
            .wanted
            .range((set, first.into())..=(set, last.into()))
            .map(|((_, range), _)| range.to_single());
        let ports: Vec<Single> = self
            .mirror
            .between(set, first, last)
            .chain(batched)
            .collect();
        batch.wanted.extend(
            ports
                .into_iter()
                .map(|port| ((set, port.into()), Intent::Absent)),
        );
    }

    fn plan_provisional(
        &mut self,
        address: IpAddr,
        lasts: Duration,
        now: Timestamp,
        batch: &mut Batch,
    ) {
        let address = address.to_canonical();
        let lasts = lasts.min(MAX_PROVISIONAL_DURATION);
        let single = Single::new(address, 0);
        if self.plan_timed(List::Provisional, address, single, lasts, batch) == Planned::Yes
            && self.provisional.len() < PROVISIONAL_SIZE as usize
        {
            self.provisional.insert(address, now.after(lasts));
        }
    }

    fn plan_registered(
        &mut self,
        address: IpAddr,
        lasts: Duration,
        now: Timestamp,
        batch: &mut Batch,
    ) {
        let Some(timeout) = kernel_timeout(lasts) else {
            return;
        };
        if self.registered_sources.contains_key(&address)
            || self.registered_sources.len() < HOME_SIZE as usize
        {
            self.registered_sources.insert(address, now.after(timeout));
            batch.edit(
                List::Home,
                address,
                Intent::Held {
                    timeout: Some(timeout),
                },
            );
        }
    }

    /// Plans an element with a timeout, unless its address always passes or its time is over.
    fn plan_timed(
        &self,
        list: List,
        address: IpAddr,
        single: Single,
        lasts: Duration,
        batch: &mut Batch,
    ) -> Planned {
        if self.passing.contains(address) {
            batch.refused.push(Refused {
                address,
                cause: Refusal::Allowed,
            });
            return Planned::No;
        }
        let Some(timeout) = kernel_timeout(lasts) else {
            return Planned::No;
        };
        let timeout = Some(timeout);
        let set = SetId::new(self.list_for(list, address), Family::of(address));
        batch
            .wanted
            .insert((set, single.into()), Intent::Held { timeout });
        Planned::Yes
    }

    /// The list that holds a block. If some customer lets the source through, that is a list which
    /// is checked after the rules of customers.
    fn list_for(&self, list: List, address: IpAddr) -> List {
        let is_block = matches!(list, List::Blocked | List::Provisional);
        if is_block && self.customers.passing.contains(address) {
            List::PartlyBlocked
        } else {
            list
        }
    }

    /// Compares the interval sets of a family with the lists. Removals precede additions, because
    /// they may overlap.
    fn plan_networks(
        &mut self,
        family: Family,
        edits: &mut Vec<Edit>,
    ) -> Result<(), FirewallError> {
        let denied = self.lists.denied_nets(family);
        let blocked = self.lists.blocked_nets(family);
        let wanted = [
            (List::AllowedNets, self.passing.family(family)),
            (List::DeniedNets, &denied),
            (List::BlockedNets, &blocked),
        ];
        let sets = wanted.map(|(list, wanted)| (SetId::new(list, family), wanted));
        for (set, wanted) in sets.into_iter().filter(|(set, _)| SetId::ALL.contains(set)) {
            let table_ref = inspect::table_ref(&self.layout);
            plan_ranges(&mut self.netlink, table_ref, set, wanted, edits)?;
        }
        Ok(())
    }

    /// Compares a set of single elements with the desired one. Removals make room for additions.
    fn plan_singles(
        &self,
        set: SetId,
        wanted: &BTreeMap<Single, Option<Duration>>,
        now: Timestamp,
        edits: &mut Vec<Edit>,
    ) -> Vec<Refused> {
        let edit = |single: Single, want| Edit {
            set,
            range: single.into(),
            want,
        };
        let edits_before = edits.len();
        let has_moved = |single: &Single| {
            self.list_for(set.list, number_to_address(set.family, single.at)) != set.list
        };
        let surplus = self.mirror.singles(set).filter(|(single, until)| {
            !wanted.contains_key(single)
                && (has_moved(single) || !may_stay_until_expiry(set, until.since(now)))
        });
        edits.extend(surplus.map(|(single, _)| edit(single, Want::Gone)));
        let freed = edits.len().saturating_sub(edits_before);
        let mut free_slots = self.mirror.free_capacity(set).saturating_add(freed);
        let mut refused = Vec::new();
        for (&single, &timeout) in wanted {
            match self.mirror.expiry(set, single) {
                Some(until) if is_expiry_close(until, timeout, now) => {}
                Some(_) => edits.push(edit(single, Want::Put { timeout })),
                None if free_slots == 0 => refused.push(set_full_refusal(set, single.into())),
                None => {
                    free_slots = free_slots.saturating_sub(1);
                    edits.push(edit(single, Want::Added { timeout }));
                }
            }
        }
        refused
    }

    /// The elements that a set shall hold, and for how long.
    fn wanted(
        &self,
        set: SetId,
        desired: &Desired,
        now: Timestamp,
    ) -> BTreeMap<Single, Option<Duration>> {
        let mut wanted: BTreeMap<Single, Option<Duration>> = BTreeMap::new();
        let empty = BTreeMap::new();
        let (timed, decided_locally) = match set.list {
            List::AllowedNets
            | List::DeniedNets
            | List::Countries
            | List::PortBlocks
            | List::Probe => (&empty, &empty),
            List::Pairs | List::SoftPairs | List::PairPorts => {
                return self.wanted_pairs(set, &desired.pairs, now);
            }
            List::SystemPorts | List::AroundPhones | List::SparedPhones => {
                return at_systems::wanted_elements(set, &desired.at_systems, now);
            }
            List::Flooded => return transient::wanted_flooded(set.family, &desired.flooded, now),
            List::BlockedNets | List::Feeds | List::FeedNets | List::OfCountry(_) => {
                (&empty, &empty)
            }
            List::PartlyBlocked => return self.wanted_partly_blocked(set.family, desired, now),
            List::Denied => {
                let denied = self.lists.denied_addresses(set.family);
                return denied
                    .map(|address| (Single::new(address, 0), None))
                    .collect();
            }
            List::Blocked => (&desired.blocked, &empty),
            List::Soft => (&desired.soft_blocked, &empty),
            List::Provisional => (&desired.provisional, &self.provisional),
            List::Home => (&empty, &self.registered_sources),
        };
        let no_ports = BTreeMap::new();
        let ports = if set.list == List::PortBlocks {
            &desired.narrow
        } else {
            &no_ports
        };
        let ports = ports
            .iter()
            .map(|((address, port), until)| (address, *port, until));
        let timed = timed
            .iter()
            .chain(decided_locally)
            .map(|(address, until)| (address, 0, until));
        for (address, port, until) in timed.chain(ports) {
            let address = address.to_canonical();
            let remaining = until.since(now).min(max_timeout_of(set.list));
            if Family::of(address) != set.family
                || self.passing.contains(address)
                || self.list_for(set.list, address) != set.list
            {
                continue;
            }
            if let Some(timeout) = kernel_timeout(remaining) {
                let longest_timeout = wanted.entry(Single::new(address, port)).or_default();
                *longest_timeout = (*longest_timeout).max(Some(timeout));
            }
        }
        wanted
    }
}

impl Batch {
    fn edit(&mut self, list: List, address: IpAddr, intent: Intent) {
        let set = SetId::new(list, Family::of(address));
        self.wanted.insert((set, Range::single(address)), intent);
    }

    /// Adds an edit of the denylist; networks are compared as a whole.
    fn edit_denied_address(&mut self, net: IpNet, intent: Intent) {
        if let Some(address) = single(&canonical(net)) {
            self.edit(List::Denied, address, intent);
        }
    }
}

impl Tally {
    fn count(&mut self, edit: &Edit, outcome: Outcome) {
        let counter = match outcome {
            Outcome::Added => &mut self.added,
            Outcome::Renewed => &mut self.renewed,
            Outcome::Removed => &mut self.removed,
            Outcome::Nothing => return,
            Outcome::Full => {
                return self.full.push(set_full_refusal(edit.set, edit.range));
            }
        };
        *counter = counter.saturating_add(1);
    }
}

/// Compares an interval set with what is wanted of it.
fn plan_ranges(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
    set: SetId,
    wanted: &Ranges,
    edits: &mut Vec<Edit>,
) -> Result<(), FirewallError> {
    let installed = inspect::list_ranges(netlink, table_ref, set);
    let installed = installed.map_err(FirewallError::netlink("read the firewall's networks"))?;
    let wanted: BTreeSet<Range> = wanted.iter().collect();
    let edit = |range: &Range, want| Edit {
        set,
        range: *range,
        want,
    };
    edits.extend(
        installed
            .difference(&wanted)
            .map(|range| edit(range, Want::Gone)),
    );
    let fresh = Want::Added { timeout: None };
    edits.extend(
        wanted
            .difference(&installed)
            .map(|range| edit(range, fresh)),
    );
    Ok(())
}

/// Whether an edit was added to the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Planned {
    Yes,
    No,
}

fn set_full_refusal(set: SetId, range: Range) -> Refused {
    Refused {
        address: number_to_address(set.family, range.first),
        cause: Refusal::Full(set.name()),
    }
}

/// Converts a duration into a timeout that the kernel can keep; `None` if it is over.
fn kernel_timeout(lasts: Duration) -> Option<Duration> {
    (lasts >= MIN_TIMEOUT).then(|| lasts.min(MAX_TIMEOUT))
}

/// The maximum timeout of a list's elements.
const fn max_timeout_of(list: List) -> Duration {
    match list {
        List::Provisional => MAX_PROVISIONAL_DURATION,
        List::AllowedNets
        | List::Denied
        | List::DeniedNets
        | List::PortBlocks
        | List::Blocked
        | List::Soft => MAX_TIMEOUT,
        List::BlockedNets | List::Feeds | List::FeedNets | List::Home | List::Countries => {
            MAX_TIMEOUT
        }
        List::Flooded | List::Pairs | List::SoftPairs | List::PairPorts => MAX_TIMEOUT,
        List::PartlyBlocked | List::OfCountry(_) => MAX_TIMEOUT,
        List::SystemPorts | List::AroundPhones | List::SparedPhones => MAX_TIMEOUT,
        List::Probe => MAX_PROBE_DURATION,
    }
}

/// Whether an element's expiry in the kernel is within [`TOLERANCE`] of the desired one.
fn is_expiry_close(until: Timestamp, wanted: Option<Duration>, now: Timestamp) -> bool {
    match wanted {
        None => until == Timestamp::MAX,
        Some(remaining) => until.since(now).abs_diff(remaining) <= TOLERANCE,
    }
}

/// Whether a surplus element may stay. A provisional block or a registered source that this process
/// does not know ends by itself; an earlier run of this host may have made it. An element whose
/// time is over is gone, or goes with the kernel's next sweep.
fn may_stay_until_expiry(set: SetId, remaining: Duration) -> bool {
    remaining.is_zero()
        || matches!(set.list, List::Home | List::Probe)
        || (set.list == List::Provisional && remaining <= MAX_PROVISIONAL_DURATION)
}
