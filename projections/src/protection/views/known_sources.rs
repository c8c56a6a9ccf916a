//! The list of known sources: its rows, their search, and their reasons in plain words.

use std::net::IpAddr;

use log_format::event::KnownSource;
use log_format::time::Timestamp;

use super::state::ProtectionViews;
use crate::common::{Found, Page, TextFilter, actor_phrase};
use crate::protection::known_sources::{KnownSourceRemoval, KnownSourceState};

/// A row of the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KnownSourceRow<'a> {
    /// A source is known at a telephone system.
    Pair(KnownSourceState),
    /// An administrator has removed a known source.
    Removal(&'a KnownSourceRemoval),
}

/// The reason for a row. A pair can have several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KnownSourceKind {
    /// Accounts work from the source.
    Accounts,
    /// The source is a trunk.
    Trunk,
    /// The source is a business partner.
    Partner,
    /// An administrator has removed the source.
    Removed,
}

/// A query of the list.
#[derive(Debug, Clone, Copy)]
pub struct KnownSourceQuery<'a> {
    /// Part of the source, the system, or the system's name or customer.
    pub text: Option<&'a TextFilter>,
    /// Only rows with this reason.
    pub kind: Option<KnownSourceKind>,
    pub page: Page,
}

impl<'a> ProtectionViews<'a> {
    /// A page of the list at `now`, in order of source and system; a source's removal comes first.
    pub fn find_known_sources(
        self,
        query: KnownSourceQuery<'_>,
        now: Timestamp,
    ) -> Found<KnownSourceRow<'a>> {
        let KnownSourceQuery { text, kind, page } = query;
        let removals = self
            .protection
            .known_sources
            .removals(now)
            .map(KnownSourceRow::Removal);
        let mut rows: Vec<KnownSourceRow<'_>> = removals
            .chain(
                self.protection
                    .known_sources
                    .pairs(now)
                    .map(KnownSourceRow::Pair),
            )
            .filter(|row| kind.is_none_or(|kind| row.has_kind(kind)))
            .filter(|row| text.is_none_or(|text| self.known_source_matches(row, text)))
            .collect();
        rows.sort_by_key(KnownSourceRow::source);
        Found {
            total: rows.len(),
            items: rows.into_iter().skip(page.skip).take(page.take).collect(),
        }
    }

    /// The rows of one source at `now`.
    pub fn known_sources_of(
        self,
        source: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = KnownSourceRow<'a>> {
        let removal = self
            .protection
            .known_sources
            .removal(source, now)
            .map(KnownSourceRow::Removal);
        removal.into_iter().chain(
            self.protection
                .known_sources
                .of(source, now)
                .map(KnownSourceRow::Pair),
        )
    }

    fn known_source_matches(self, row: &KnownSourceRow<'_>, text: &TextFilter) -> bool {
        let system_fits = |system| {
            let endpoint = self.protection.endpoints.of(system);
            text.matches_address(system)
                || endpoint.is_some_and(|endpoint| {
                    text.matches_text(&endpoint.name) || text.matches_text(&endpoint.customer_label)
                })
        };
        text.matches_address(row.source())
            || matches!(row, KnownSourceRow::Pair(pair) if system_fits(pair.system))
    }
}

impl KnownSourceRow<'_> {
    pub const fn source(&self) -> IpAddr {
        match self {
            Self::Pair(pair) => pair.source,
            Self::Removal(removal) => removal.source,
        }
    }

    /// Why the row is in the list, such as `3 accounts work from it`.
    pub fn reason_text(&self) -> String {
        let KnownSourceState {
            accounts,
            shared_port,
            is_trunk,
            is_partner,
            ..
        } = match self {
            Self::Pair(pair) => *pair,
            Self::Removal(removal) => return format!("removed by {}", actor_phrase(&removal.by)),
        };
        let port = shared_port
            .map(|port| format!(", several from port {port}"))
            .unwrap_or_default();
        let reasons = [
            match accounts {
                0 => None,
                1 => Some("1 account works from it".to_owned()),
                KnownSource::MAX_ACCOUNTS.. => {
                    Some(format!("{accounts} or more accounts work from it{port}"))
                }
                _ => Some(format!("{accounts} accounts work from it{port}")),
            },
            is_trunk.then(|| "a trunk whose calls the system answers".to_owned()),
            is_partner.then(|| {
                "a business partner: the system registers there, calls it or sends it OPTIONS"
                    .to_owned()
            }),
        ];
        reasons.into_iter().flatten().collect::<Vec<_>>().join("; ")
    }

    const fn has_kind(&self, kind: KnownSourceKind) -> bool {
        match kind {
            KnownSourceKind::Accounts => {
                matches!(self, Self::Pair(KnownSourceState { accounts: 1.., .. }))
            }
            KnownSourceKind::Trunk => {
                matches!(self, Self::Pair(KnownSourceState { is_trunk: true, .. }))
            }
            KnownSourceKind::Partner => matches!(
                self,
                Self::Pair(KnownSourceState {
                    is_partner: true,
                    ..
                })
            ),
            KnownSourceKind::Removed => matches!(self, Self::Removal(_)),
        }
    }
}
