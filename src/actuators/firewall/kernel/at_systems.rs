//! Blocks at one telephone system, and the exceptions for the phones that they let through. An
//! exception enters the kernel before its block, and leaves after it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::PhonesSpared;
use log_format::time::Timestamp;
use projections::protection::firewall::{AtSystem, SystemBlocks};

use super::super::ranges::{Single, number_to_address};
use super::super::sets::{Family, List, SetId};
use super::super::transaction::{Edit, TransactionError, Want};
use super::super::{Refusal, Refused};
use super::{Batch, Intent, Kernel, Tally, kernel_timeout};

/// How much longer an exception lasts than its block: more than a convergence tolerates for both
/// together.
const EXCEPTION_MARGIN: Duration = Duration::from_secs(10);

impl Kernel {
    /// Sends edits to the kernel: new exceptions first, ended ones last. If an exception does not
    /// fit into its set, now or according to `refused`, its source loses its blocks around phones.
    pub(super) fn commit_with_exceptions(
        &mut self,
        edits: &[Edit],
        refused: &[Refused],
        now: Timestamp,
    ) -> Result<Tally, TransactionError> {
        let is_exception = |edit: &Edit| edit.set.list == List::SparedPhones;
        let mut unspared_sources = BTreeSet::from_iter(sources_without_exception(refused));
        if unspared_sources.is_empty() && !edits.iter().any(is_exception) {
            return self.commit_edits(edits, now);
        }
        let (exceptions, mut other_edits): (Vec<Edit>, Vec<Edit>) =
            edits.iter().copied().partition(is_exception);
        let (ended, new): (Vec<Edit>, Vec<Edit>) = exceptions
            .into_iter()
            .partition(|edit| edit.want == Want::Gone);
        let exception_tally = self.commit_edits(&new, now)?;
        unspared_sources.extend(sources_without_exception(&exception_tally.full));
        other_edits.retain(|edit| {
            edit.set.list != List::AroundPhones
                || edit.want == Want::Gone
                || !unspared_sources.contains(&number_to_address(edit.set.family, edit.range.first))
        });
        for source in unspared_sources {
            let set = SetId::new(List::AroundPhones, Family::of(source));
            let lowest = Single::new(source, 0);
            let installed = self.mirror.between(
                set,
                lowest,
                Single {
                    to: u128::MAX,
                    ..lowest
                },
            );
            other_edits.extend(installed.map(|single| Edit {
                set,
                range: single.into(),
                want: Want::Gone,
            }));
        }
        other_edits.extend(ended);
        let mut tally = self.commit_edits(&other_edits, now)?;
        tally.added = tally.added.saturating_add(exception_tally.added);
        tally.renewed = tally.renewed.saturating_add(exception_tally.renewed);
        tally.full.extend(exception_tally.full);
        Ok(tally)
    }
}

impl Batch {
    /// Blocks a source at a system. A duration of zero removes the block.
    pub(super) fn block_at_system(&mut self, at: AtSystem, lasts: Duration) {
        self.set_intent(block_element(at), kernel_timeout(lasts));
    }

    /// Spares a phone from a block that lasts this long; `None` ends the exception.
    pub(super) fn spare(&mut self, phone: SocketAddr, system: IpAddr, lasts: Option<Duration>) {
        self.set_intent(
            exception_element(phone, system),
            lasts.and_then(|lasts| kernel_timeout(lasts.saturating_add(EXCEPTION_MARGIN))),
        );
    }

    fn set_intent(&mut self, element: Option<(SetId, Single)>, timeout: Option<Duration>) {
        let intent = if timeout.is_some() {
            Intent::Held { timeout }
        } else {
            Intent::Absent
        };
        self.wanted
            .extend(element.map(|(set, single)| ((set, single.into()), intent)));
    }
}

/// The elements that one of these sets shall hold, and for how long.
pub(super) fn wanted_elements(
    set: SetId,
    blocks: &SystemBlocks,
    now: Timestamp,
) -> BTreeMap<Single, Option<Duration>> {
    let mut wanted = BTreeMap::new();
    for (at, sparing) in blocks {
        let Some(lasts) = kernel_timeout(sparing.until.since(now)) else {
            continue;
        };
        let phones: &[_] = if set.list == List::SparedPhones {
            &sparing.phones
        } else {
            &[]
        };
        let exceptions = phones.iter().map(|phone| {
            (
                exception_element(*phone, at.system),
                lasts.saturating_add(EXCEPTION_MARGIN),
            )
        });
        for (element, lasts) in exceptions.chain([(block_element(*at), lasts)]) {
            wanted.extend(
                element
                    .filter(|(set_id, _)| *set_id == set)
                    .map(|(_, single)| (single, Some(lasts))),
            );
        }
    }
    wanted
}

/// The sources of the exceptions that did not fit into their set.
fn sources_without_exception(refused: &[Refused]) -> impl Iterator<Item = IpAddr> {
    let is_exception = |refused: &&Refused| {
        refused.cause
            == Refusal::Full(SetId::new(List::SparedPhones, Family::of(refused.address)).name())
    };
    refused
        .iter()
        .filter(is_exception)
        .map(|refused| PhonesSpared::source_of(refused.address))
}

fn block_element(
    AtSystem {
        source,
        system,
        port,
    }: AtSystem,
) -> Option<(SetId, Single)> {
    let list = if port.is_some() {
        List::SystemPorts
    } else {
        List::AroundPhones
    };
    element(list, SocketAddr::new(source, port.unwrap_or(0)), system)
}

fn exception_element(phone: SocketAddr, system: IpAddr) -> Option<(SetId, Single)> {
    element(List::SparedPhones, phone, system)
}

/// The set and the element for a source at a system; `None` if no packet can have both addresses.
fn element(list: List, source: SocketAddr, system: IpAddr) -> Option<(SetId, Single)> {
    let address = source.ip().to_canonical();
    let family = Family::of(system);
    let single = Single::new(address, source.port()).to(system);
    (family == Family::of(address)).then_some((SetId::new(list, family), single))
}
