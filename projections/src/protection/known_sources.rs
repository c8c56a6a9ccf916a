//! Known sources: which sources have working accounts, a trunk or a business partnership at which
//! telephone system, and the rule for removing them.
//!
//! A pair of source and system keeps only its last report. Reports are attack data, and a host that
//! folds the log after their erasure must reach the same state. That would be impossible if the
//! state kept the time of a first report.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    Actor, AttackEvent, ChapterEvent, Event, KnownSource, KnownSourceRemoved, KnownSourcesSeen,
    NoteKind, PhonesSpared, SettingsEvent,
};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::common::{Rejection, canonical};

/// The maximum number of pairs with accounts or a trunk, some ten megabytes. The oldest report is
/// evicted first.
pub const MAX_KNOWN_SOURCE_PAIRS: usize = 65_536;
/// The maximum number of pairs of a business partner and a system; a cluster has some dozens.
pub const MAX_PARTNERS: usize = 4_096;
/// The maximum number of removals in force: enough to remove every partner.
pub const MAX_KNOWN_SOURCE_REMOVALS: usize = MAX_PARTNERS;
/// The maximum number of phones in all lists of spared phones, and of lists. The oldest list is
/// evicted first, and its block then drops nothing.
pub const MAX_SPARED: usize = 65_536;
/// The minimum time for which a list of spared phones is kept. It exceeds any block that spares
/// them.
const SPARED_LASTS: Duration = Duration::from_secs(2 * 3_600);
/// How long a source remains a business partner after a sensor last noted it.
pub const PARTNER_LASTS: Duration = Duration::from_secs(30 * 86_400);
/// How long a removed address cannot become a business partner.
pub const REMOVAL_LASTS: Duration = Duration::from_secs(30 * 86_400);

pub(super) const FIRST_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
pub(super) const LAST_ADDRESS: IpAddr = IpAddr::V6(Ipv6Addr::from_bits(u128::MAX));

/// A source and a telephone system.
type Pair = (IpAddr, IpAddr);

/// All known sources, folded from the log.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename = "Standings")]
pub struct KnownSources {
    phones: Reports<Phones>,
    partners: Reports<()>,
    spared: Reports<Vec<SocketAddr>>,
    /// The total number of phones in all lists, derived from `spared`.
    spared_count: usize,
    removals: BTreeMap<IpAddr, KnownSourceRemoval>,
    revision: LogIndex,
}

/// Why one source is known at one telephone system now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KnownSourceState {
    /// The address of the phones, the trunk or the partner.
    pub source: IpAddr,
    pub system: IpAddr,
    /// The number of accounts that work from the source, up to [`KnownSource::MAX_ACCOUNTS`].
    pub accounts: u8,
    /// A port of the source from which several accounts work.
    pub shared_port: Option<u16>,
    /// Whether the system answers the source's calls as those of a trunk.
    pub is_trunk: bool,
    /// Whether the system registers at the source, calls it or sends it OPTIONS.
    pub is_partner: bool,
    /// When `accounts`, `shared_port` and `is_trunk` expire; `None` if the pair has none of them.
    pub phones_until: Option<Timestamp>,
    /// When the partnership ends; `None` if there is none.
    pub partner_until: Option<Timestamp>,
    /// The time of the last report or note.
    pub seen_at: Timestamp,
}

impl KnownSourceState {
    /// When the source stops being known, unless a sensor reports it again.
    pub fn until(&self) -> Timestamp {
        self.phones_until
            .max(self.partner_until)
            .unwrap_or(self.seen_at)
    }
}

/// An administrator's removal of an address from the known sources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "StandingRemoval")]
pub struct KnownSourceRemoval {
    pub source: IpAddr,
    pub at: Timestamp,
    /// When the address can become a business partner again.
    pub until: Timestamp,
    pub by: Actor,
}

impl KnownSources {
    /// Every pair that is known at `now`, in order of source and system.
    pub fn pairs(&self, now: Timestamp) -> impl Iterator<Item = KnownSourceState> {
        self.pairs_of(FIRST_ADDRESS..=LAST_ADDRESS, now)
    }

    /// The pairs of one source that are known at `now`, in order of system.
    pub fn of(&self, source: IpAddr, now: Timestamp) -> impl Iterator<Item = KnownSourceState> {
        let source = canonical(source);
        self.pairs_of(source..=source, now)
    }

    /// Whether a source is known at any system at `now`.
    pub fn has(&self, source: IpAddr, now: Timestamp) -> bool {
        self.of(source, now).next().is_some()
    }

    /// The pairs of all addresses of a network that are known at `now`.
    pub(crate) fn within(
        &self,
        network: IpNet,
        now: Timestamp,
    ) -> impl Iterator<Item = KnownSourceState> {
        self.pairs_of(network.network()..=network.broadcast(), now)
    }

    /// The phones that a block of this source at a system lets through; `None` if the log has no
    /// such list.
    pub fn spared(&self, source: IpAddr, system: IpAddr) -> Option<&[SocketAddr]> {
        self.spared_report(source, system)
            .map(|report| report.what.as_slice())
    }

    /// When the log recorded the list that [`Self::spared`] returns.
    pub(super) fn spared_list_recorded_at(
        &self,
        source: IpAddr,
        system: IpAddr,
    ) -> Option<Timestamp> {
        self.spared_report(source, system).map(|report| report.at)
    }

    fn spared_report(&self, source: IpAddr, system: IpAddr) -> Option<&Report<Vec<SocketAddr>>> {
        self.spared
            .by_pair
            .get(&(PhonesSpared::source_of(source), system))
    }

    /// The removals in force at `now`, in order of address.
    pub fn removals(&self, now: Timestamp) -> impl Iterator<Item = &KnownSourceRemoval> {
        self.removals
            .values()
            .filter(move |removal| now < removal.until)
    }

    /// The removal of one address, if it is in force at `now`.
    pub fn removal(&self, source: IpAddr, now: Timestamp) -> Option<&KnownSourceRemoval> {
        self.removals
            .get(&canonical(source))
            .filter(|removal| now < removal.until)
    }

    /// The last entry that changed the known sources or erased attack data. A pair that merely
    /// expires changes nothing.
    pub fn revision(&self) -> LogIndex {
        self.revision
    }

    fn pairs_of(
        &self,
        sources: RangeInclusive<IpAddr>,
        now: Timestamp,
    ) -> impl Iterator<Item = KnownSourceState> {
        let mut phones = self
            .phones
            .live(&sources, KnownSource::VALID_FOR, now)
            .peekable();
        let mut partners = self.partners.live(&sources, PARTNER_LASTS, now).peekable();
        std::iter::from_fn(move || {
            let next = [
                phones.peek().map(|(pair, _)| *pair),
                partners.peek().map(|(pair, _)| *pair),
            ];
            let (source, system) = next.into_iter().flatten().min()?;
            let report = phones
                .next_if(|(pair, _)| *pair == (source, system))
                .map(|(_, report)| report);
            let noted_at = partners
                .next_if(|(pair, _)| *pair == (source, system))
                .map(|(_, note)| note.at);
            let reported_at = report.map(|report| report.at);
            let Phones {
                accounts,
                shared_port,
                is_trunk,
            } = report.map(|report| report.what).unwrap_or_default();
            Some(KnownSourceState {
                source,
                system,
                accounts,
                shared_port,
                is_trunk,
                is_partner: noted_at.is_some(),
                phones_until: reported_at.map(|at| at.after(KnownSource::VALID_FOR)),
                partner_until: noted_at.map(|at| at.after(PARTNER_LASTS)),
                seen_at: reported_at.max(noted_at)?,
            })
        })
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few events are about standing"
    )]
    pub(crate) fn evolve(&mut self, event: &Event, index: LogIndex, at: Timestamp) {
        let is_changed = match event {
            Event::Attack(AttackEvent::KnownSourcesSeen(KnownSourcesSeen { pairs })) => {
                self.phones
                    .forget_while(|report| report.at.after(KnownSource::VALID_FOR) <= at)
                    | pairs.iter().fold(false, |is_changed, pair| {
                        self.apply_report(pair, index, at) | is_changed
                    })
            }
            Event::Attack(AttackEvent::PhonesSpared(spared)) => {
                self.store_spared_phones(spared, index, at);
                false // Sensors do not read these lists.
            }
            Event::Attack(AttackEvent::Noted(noted))
                if noted.kind == NoteKind::BusinessPartner
                    && self.removal(noted.source, at).is_none() =>
            {
                self.partners
                    .forget_while(|note| note.at.after(PARTNER_LASTS) <= at);
                self.partners.insert(
                    (noted.source, noted.victim),
                    Report {
                        index,
                        at,
                        what: (),
                    },
                    MAX_PARTNERS,
                );
                true
            }
            Event::Settings(SettingsEvent::KnownSourceRemoved(KnownSourceRemoved {
                source,
                by,
            })) => {
                self.phones.remove_pairs_of_source(*source);
                self.partners.remove_pairs_of_source(*source);
                self.removals.retain(|_, removal| at < removal.until);
                let source = *source;
                let until = at.after(REMOVAL_LASTS);
                let by = by.clone();
                self.removals.insert(
                    source,
                    KnownSourceRemoval {
                        source,
                        at,
                        until,
                        by,
                    },
                );
                true
            }
            Event::Chapter(ChapterEvent::Erased(cut)) => {
                self.erase_upto(cut.last);
                true // A host that never saw the erased reports must get the same revision.
            }
            _ => false,
        };
        if is_changed {
            self.revision = index;
        }
    }

    /// Forgets the reports up to an entry.
    pub(crate) fn erase_upto(&mut self, last: LogIndex) {
        self.phones.forget_while(|report| report.index <= last);
        self.partners.forget_while(|note| note.index <= last);
        self.forget_spared_while(|list, _| list.index <= last);
    }

    /// Replaces the list of one source and system. Older lists are evicted if necessary; none is
    /// ever truncated.
    fn store_spared_phones(&mut self, spared: &PhonesSpared, index: LogIndex, at: Timestamp) {
        let pair = (spared.source, spared.system);
        let phones = Vec::from_iter(spared.addresses());
        self.forget_spared(pair);
        self.spared_count += slots_used(&phones);
        self.forget_spared_while(|list, count| {
            count > MAX_SPARED || list.at.after(SPARED_LASTS) <= at
        });
        self.spared.insert(
            pair,
            Report {
                index,
                at,
                what: phones,
            },
            usize::MAX,
        );
    }

    /// Drops the oldest list as long as `is_over` returns true for it and the total number of
    /// phones.
    fn forget_spared_while(&mut self, is_over: impl Fn(&Report<Vec<SocketAddr>>, usize) -> bool) {
        while let Some((_, pair)) = self.spared.by_age.first().copied()
            && self
                .spared
                .by_pair
                .get(&pair)
                .is_some_and(|list| is_over(list, self.spared_count))
        {
            self.forget_spared(pair);
        }
    }

    fn forget_spared(&mut self, pair: Pair) {
        let freed = self
            .spared
            .by_pair
            .get(&pair)
            .map_or(0, |list| slots_used(&list.what));
        self.spared_count = self.spared_count.saturating_sub(freed);
        self.spared.remove(pair);
    }

    /// Replaces the report of one pair, and returns whether that changed anything.
    fn apply_report(&mut self, reported: &KnownSource, index: LogIndex, at: Timestamp) -> bool {
        let KnownSource {
            source,
            system,
            accounts,
            shared_port,
            is_trunk,
        } = *reported;
        if accounts == 0 && !is_trunk {
            return self.phones.remove((source, system));
        }
        let phones = Phones {
            accounts,
            shared_port,
            is_trunk,
        };
        self.phones.insert(
            (source, system),
            Report {
                index,
                at,
                what: phones,
            },
            MAX_KNOWN_SOURCE_PAIRS,
        );
        true
    }
}

/// How much a list counts towards [`MAX_SPARED`]. An empty list counts as one.
fn slots_used(phones: &[SocketAddr]) -> usize {
    phones.len().max(1)
}

/// A sensor's list of spared phones as the log records it. A list that is too long is not
/// truncated: it becomes an empty report, which changes nothing.
pub(super) fn spared(list: &PhonesSpared) -> Event {
    let phones = Vec::from_iter(list.addresses());
    let spared = PhonesSpared::new(list.source, list.system, &phones);
    spared.map_or_else(
        || KnownSourcesSeen { pairs: Vec::new() }.into(),
        Event::from,
    )
}

/// A sensor's report as the log records it: canonical, and within its bounds.
pub(super) fn seen_event(KnownSourcesSeen { pairs }: KnownSourcesSeen) -> Event {
    let pairs = pairs
        .into_iter()
        .take(KnownSourcesSeen::MAX_PAIRS)
        .map(|pair| KnownSource {
            source: canonical(pair.source),
            system: canonical(pair.system),
            accounts: pair.accounts.min(KnownSource::MAX_ACCOUNTS),
            ..pair
        });
    KnownSourcesSeen {
        pairs: pairs.collect(),
    }
    .into()
}

/// Decides on removing an address from the known sources.
pub(crate) fn remove(
    known_sources: &KnownSources,
    KnownSourceRemoved { source, by }: KnownSourceRemoved,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let source = canonical(source);
    if known_sources.of(source, at).next().is_none() {
        return Err(Rejection::NotAKnownSource { address: source });
    }
    if known_sources.removal(source, at).is_none()
        && known_sources.removals(at).count() >= MAX_KNOWN_SOURCE_REMOVALS
    {
        return Err(Rejection::ListFull {
            list: "removed partners",
            limit: MAX_KNOWN_SOURCE_REMOVALS,
        });
    }
    Ok(vec![KnownSourceRemoved { source, by }.into()])
}

/// What a sensor reports of a pair.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Phones {
    accounts: u8,
    shared_port: Option<u16>,
    is_trunk: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Report<T> {
    index: LogIndex,
    at: Timestamp,
    what: T,
}

/// The last report of each pair. The oldest is always evicted first, so reports that are later
/// erased never displace one that is kept.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Reports<T> {
    by_pair: BTreeMap<Pair, Report<T>>,
    by_age: BTreeSet<(LogIndex, Pair)>,
}

impl<T> Reports<T> {
    fn insert(&mut self, pair: Pair, report: Report<T>, limit: usize) {
        self.remove(pair);
        if limit <= self.by_pair.len()
            && let Some((_, oldest)) = self.by_age.pop_first()
        {
            self.by_pair.remove(&oldest);
        }
        self.by_age.insert((report.index, pair));
        self.by_pair.insert(pair, report);
    }

    fn remove(&mut self, pair: Pair) -> bool {
        self.by_pair
            .remove(&pair)
            .is_some_and(|report| self.by_age.remove(&(report.index, pair)))
    }

    fn remove_pairs_of_source(&mut self, source: IpAddr) {
        let pairs = self
            .by_pair
            .range((source, FIRST_ADDRESS)..=(source, LAST_ADDRESS));
        for pair in pairs.map(|(pair, _)| *pair).collect::<Vec<_>>() {
            self.remove(pair);
        }
    }

    /// Drops the oldest reports as long as `is_over` returns true. Returns whether it dropped any.
    fn forget_while(&mut self, is_over: impl Fn(&Report<T>) -> bool) -> bool {
        let before = self.by_age.len();
        while let Some((_, pair)) = self.by_age.first()
            && self.by_pair.get(pair).is_none_or(&is_over)
        {
            self.by_pair.remove(pair);
            self.by_age.pop_first();
        }
        self.by_age.len() < before
    }

    fn live<'a>(
        &'a self,
        sources: &RangeInclusive<IpAddr>,
        lasts: Duration,
        now: Timestamp,
    ) -> impl Iterator<Item = (Pair, &'a Report<T>)> + use<'a, T> {
        let reports = self
            .by_pair
            .range((*sources.start(), FIRST_ADDRESS)..=(*sources.end(), LAST_ADDRESS));
        reports
            .filter(move |(_, report)| now < report.at.after(lasts))
            .map(|(pair, report)| (*pair, report))
    }
}
