//! The sources that a customer lets through to its own systems, even if they are blocked elsewhere.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The first and the last address of a range.
type Range = (IpAddr, IpAddr);

/// The exemptions of all customers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerPasses {
    /// Sorted ranges of systems, each with its customer's index in `sources`.
    systems: Vec<(Range, usize)>,
    /// Sorted ranges of sources for each customer. The flag is true if a range is allowlisted, and
    /// false if it is only unblocked.
    sources: Vec<Vec<(Range, bool)>>,
}

impl CustomerPasses {
    /// Takes the systems, the allowed sources and the unblocked sources of each customer. Neither
    /// systems nor the sources of one customer overlap.
    pub fn new(customers: impl Iterator<Item = (Vec<Range>, Vec<Range>, Vec<IpAddr>)>) -> Self {
        let mut exemptions = Self::default();
        for (systems, allowed, unblocked) in customers {
            let unblocked = unblocked
                .into_iter()
                .map(|address| ((address, address), false));
            let mut sources = Vec::from_iter(
                allowed
                    .into_iter()
                    .map(|range| (range, true))
                    .chain(unblocked),
            );
            if !sources.is_empty() {
                sources.sort_unstable();
                exemptions.systems.extend(
                    systems
                        .into_iter()
                        .map(|range| (range, exemptions.sources.len())),
                );
                exemptions.sources.push(sources);
            }
        }
        exemptions.systems.sort_unstable();
        exemptions
    }

    /// Whether the kernel lets the source through to this system although it is blocked.
    pub(crate) fn lets_through(&self, source: IpAddr, system: IpAddr) -> bool {
        self.exemption_of(source, system).is_some()
    }

    /// Whether the source is on the allowlist of the system's customer.
    pub(crate) fn is_allowlisted(&self, source: IpAddr, system: IpAddr) -> bool {
        self.exemption_of(source, system) == Some(true)
    }

    /// `Some(true)` if the source is allowlisted at the system, `Some(false)` if it is only
    /// unblocked.
    fn exemption_of(&self, source: IpAddr, system: IpAddr) -> Option<bool> {
        value_of(self.sources.get(value_of(&self.systems, system)?)?, source)
    }
}

fn value_of<T: Copy>(ranges: &[(Range, T)], address: IpAddr) -> Option<T> {
    let next_index = ranges.partition_point(|((first, _), _)| *first <= address);
    let ((_, last), value) = ranges.get(next_index.checked_sub(1)?)?;
    (address <= *last).then_some(*value)
}
