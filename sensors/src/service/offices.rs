//! Offices that have gone: addresses at which phones are usually registered, but none is left.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::outcomes::{OfficesGone, Outcome};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::ids::Id;
use super::phones::{Absence, Phones};

/// The maximum number of gone offices of one system. Further ones are found once an entry is free.
const MAX_GONE: usize = 1_024;
/// The maximum number of an office's phones that are kept to recognise it at a new address.
const MAX_DEVICES: usize = 32;
/// An office is reported as missing if it had this many phones that stayed for [`STEADY_AFTER`],
/// which includes a night.
const STEADY_PHONES: usize = 2;
const STEADY_AFTER: Duration = Duration::from_secs(16 * 3_600);
/// An office is also reported as missing if this many phones leave it within a short time.
const SUDDEN_PHONES: usize = 3;
const SUDDEN_WITHIN: Duration = Duration::from_secs(150);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Gone {
    size: OfficesGone,
    devices: Vec<Id>,
    /// When the office's last phone left.
    at: Timestamp,
}

impl Gone {
    /// Judges the phones of an office, all of which are absent. `are_all_phones`: the system has no
    /// others.
    fn judge(absences: &[Absence], are_all_phones: bool) -> Option<Self> {
        let relevant = || absences.iter().filter(|absence| !absence.is_exempted);
        let steady = relevant()
            .filter(|absence| absence.stayed >= STEADY_AFTER)
            .count();
        let mut times = Vec::from_iter(
            relevant()
                .filter(|absence| !absence.comes_and_goes)
                .map(|absence| absence.since),
        );
        times.sort_unstable();
        let needed = if are_all_phones && absences.len() == 2 {
            2
        } else {
            SUDDEN_PHONES
        };
        let is_sudden = (times.iter().zip(times.iter().skip(needed - 1)))
            .any(|(first, last)| last.since(*first) <= SUDDEN_WITHIN);
        if steady < STEADY_PHONES && !is_sudden {
            return None;
        }
        let offices = BTreeSet::from_iter(absences.iter().map(|absence| absence.address)).len();
        Some(Self {
            size: OfficesGone {
                offices: super::saturating_u32(offices),
                phones: super::saturating_u32(absences.len()),
            },
            devices: relevant()
                .map(|absence| absence.device)
                .take(MAX_DEVICES)
                .collect(),
            at: absences.iter().map(|absence| absence.since).max()?,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Offices {
    gone: BTreeMap<IpAddr, Gone>,
    /// Set if all of the system's phones are gone.
    all: Option<Gone>,
}

impl Offices {
    /// Finds the offices that have gone.
    pub(super) fn judge(&mut self, phones: &Phones, now: Timestamp) {
        let (absences, is_none_left) = phones.absences_at_empty_addresses(now);
        for office in absences.chunk_by(|one, other| one.address == other.address) {
            if let Some(first) = office.first()
                && self.gone.len() < MAX_GONE
                && !self.gone.contains_key(&first.address)
                && let Some(gone) =
                    Gone::judge(office, is_none_left && office.len() == absences.len())
            {
                self.gone.insert(first.address, gone);
            }
        }
        if is_none_left && self.all.is_none() {
            self.all = Gone::judge(&absences, true);
        }
    }

    /// Whether the phones of this address are missed.
    pub(super) fn is_missing(&self, address: IpAddr) -> bool {
        self.all.is_some() || self.gone.contains_key(&address)
    }

    /// Notes that a phone at this address has registered or answered.
    pub(super) fn mark_back(&mut self, address: IpAddr) {
        self.all = None;
        self.gone.remove(&address);
    }

    /// Notes that a phone has registered at a new address. Returns the gone offices where it was.
    pub(super) fn take_former_offices(&mut self, device: Id) -> Vec<IpAddr> {
        self.gone
            .extract_if(.., |_, gone| gone.devices.contains(&device))
            .map(|(address, _)| address)
            .collect()
    }

    pub(super) fn dismiss(&mut self, at: Timestamp) {
        self.gone.retain(|_, gone| at < gone.at);
        self.all.take_if(|gone| gone.at <= at);
    }

    pub(super) fn merge(&mut self, former: Self) {
        self.all = self.all.take().or(former.all);
        self.gone.extend(
            former
                .gone
                .into_iter()
                .take(MAX_GONE.saturating_sub(self.gone.len())),
        );
    }

    pub(super) fn outcome(&self, has_phones: bool) -> Outcome<OfficesGone> {
        let single = self.gone.values().map(|gone| gone.size).reduce(add_sizes);
        let sizes = single
            .into_iter()
            .chain(self.all.as_ref().map(|all| all.size));
        super::outcome_from(sizes.max_by_key(|size| size.phones), has_phones)
    }
}

pub(super) const fn add_sizes(one: OfficesGone, other: OfficesGone) -> OfficesGone {
    OfficesGone {
        offices: one.offices.saturating_add(other.offices),
        phones: one.phones.saturating_add(other.phones),
    }
}
