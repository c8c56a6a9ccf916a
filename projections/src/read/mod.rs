//! Read models: state folded from the log for queries. They answer for any `now`, so expired rows
//! disappear before their end is in the log.
//!
//! [`ReadModels`] holds all of them. Every host folds its own copy, and the copies have the same
//! [`state_hash`] at the same entry.

mod account_text;
mod causes;
mod cluster;
mod compute_text;
mod entries;
mod event_text;
mod filter;
mod hosting;
mod license_text;
mod mail_text;
mod protection;

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::codec::{self, StateError};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AttackEvent, DenylistEvent, Event, Feature, FileDigest, HostEnrolled, HostEvent,
    MembershipEvent, Text,
};
use log_format::ids::{BlockId, Level, LogIndex, Position};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use crate::erasure::Erasure;
pub use crate::moment::moment;
pub use causes::Causes;
pub use cluster::hosts::{HostRow, HostsView, MAX_TESTED_SYSTEMS, SystemTest};
pub use cluster::join_tokens::JoinTokensView;
pub use entries::EntryFilter;
pub use filter::{Found, Page, TextFilter};
pub use hosting::{
    Hosting, MajorityReason, actor_name, escape_for_display, filtered_text, hosts_for_servers,
    is_former_host, site_of,
};
pub use protection::attack_context::AttackContext;
pub use protection::attacks::{
    ATTACKS_KEPT_FOR, AttackFilter, AttackLog, AttackOrder, AttackRow, Bucket, Dimension,
    FilterError, GroupValue, KnownNames, MAX_ATTACKS, MAX_BUCKETS, MAX_TERMS, Part, PartName,
    SourceRow,
};
pub use protection::customer::{
    Cause, CustomerBlock, CustomerView, Outcome, Ruling as CustomerRuling,
};
pub use protection::denylist::{
    AllowedRow, AttackReason, DenylistCounts, DenylistQuery, DenylistRow, DenylistSort,
    DenylistView, Reason, SortOrder,
};
pub use protection::endpoints::{EndpointQuery, EndpointSort};
pub use protection::explain::{Explanation, LocalFacts, MAX_SHOWN, PanicOpened};
pub use protection::history::{AttackHistory, MAX_ATTACK_COUNTS};
pub use protection::known_sources::{KnownSourceKind, KnownSourceQuery, KnownSourceRow};
pub use protection::lists::{Extent, ListQuery, ListRow, ListSort, ListSource, Shadow};
pub use protection::notes::{MAX_NOTES, NoteLog, NoteRow};
pub use protection::order::BlockKey;
pub use protection::search::{BlockSearch, Hits, ListSearch, page_of};
pub use protection::settings::{LastChange, SettingsView};
pub use protection::stale_devices::StaleDevice;
pub use protection::summary::{KindCount, MAX_LATEST_BLOCKS, RECENT_MINUTES, Summary, SummaryView};

pub(crate) use event_text::counted;
#[cfg(test)]
pub(crate) use protection::attacks::Outline;
pub(crate) use protection::sentence::describe_attack;

use self::protection::{attacks, denylist};
use crate::address::{NeverBlocked, canonical, special_meaning};
use crate::decide::precedence::AddressRules;
use crate::decide::{
    Accounts, Compute, Endpoints, Feeds, KnownSources, Licensing, LogTime, Mail, Model, Sessions,
    Times,
};
use crate::digest::hash_of_encoding;
use crate::projection::Projection;

/// The read models of the log.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReadModels {
    /// Blocked and allowed addresses.
    pub denylist: DenylistView,
    /// The attack log, which is saved separately.
    #[serde(skip)]
    pub attacks: AttackLog,
    /// The sensors' notes.
    pub notes: NoteLog,
    pub hosts: HostsView,
    pub settings: SettingsView,
    /// The counts that remain after attacks are erased.
    pub history: AttackHistory,
    /// The versions and the geo protection at the time of each attack.
    #[serde(rename = "circumstances")]
    pub attack_context: AttackContext,
    /// The join tokens that are open.
    pub join_tokens: JoinTokensView,
    /// The blocklist feeds to which the cluster subscribes.
    pub feeds: Feeds,
    pub license: Licensing,
    /// The names of telephone systems.
    pub endpoints: Endpoints,
    /// The known sources of each telephone system.
    #[serde(rename = "standing")]
    pub known_sources: KnownSources,
    /// The sessions of all hosts.
    pub sessions: Sessions,
    /// Users, roles, customers and API tokens.
    pub accounts: Accounts,
    /// The settings of mail, and the outbox.
    pub mail: Mail,
    pub compute: Compute,
    /// Why the cluster has acted by itself.
    pub causes: Causes,
    log_time: LogTime,
    level: Level,
    summary: SummaryView,
    applied: LogIndex,
    last_accepted_at: Timestamp,
}

impl ReadModels {
    /// The version of fold and state: raise it when either changes.
    pub(crate) const STATE_VERSION: u32 = 48;

    /// Folds one committed entry. Entries come in log order, each once.
    pub fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        let at = envelope.accepted_at;
        self.causes.evolve(index, envelope, &self.compute);
        #[cfg(bug = "hash_order")]
        if log_format::planted::is_on("hash_order") {
            let unordered: std::collections::HashMap<u16, &Recorded> =
                (0..=u16::MAX).zip(&envelope.events).collect();
            for (ordinal, recorded) in unordered {
                self.evolve_event(Position { index, ordinal }, envelope, recorded);
            }
            self.applied = index;
            self.last_accepted_at = self.last_accepted_at.max(at);
            return;
        }
        for (ordinal, recorded) in (0..=u16::MAX).zip(&envelope.events) {
            self.evolve_event(Position { index, ordinal }, envelope, recorded);
        }
        self.attacks.forget_before(at);
        self.notes.forget_before(at);
        self.denylist.forget_ended_rows(at);
        self.applied = index;
        self.last_accepted_at = self.last_accepted_at.max(at);
    }

    fn raise_level(&mut self, level: Level) {
        self.level = level;
        if Feature::ChosenSettings.is_enabled_at(level) {
            self.settings.begin_to_record_choices();
        }
    }

    fn evolve_event(&mut self, position: Position, envelope: &Envelope, recorded: &Recorded) {
        let index = position.index;
        let at = envelope.accepted_at;
        let Recorded {
            observed_at,
            salt: _,
            event,
        } = recorded;
        self.mail.evolve(event, &self.accounts, index, at);
        self.known_sources.evolve(event, index, at);
        self.compute.evolve(event, envelope.command, at);
        self.compute.update_owners(event, &mut self.accounts, at);
        match event {
            Event::Attack(AttackEvent::Observed(observed)) => {
                self.attacks.push(AttackRow::new(
                    position,
                    at,
                    *observed_at,
                    envelope.origin.host,
                    observed,
                ));
                self.summary.count_attack(observed.attack, at);
            }
            Event::Attack(AttackEvent::Noted(noted)) => {
                let host = envelope.origin.host;
                let observed_at = *observed_at;
                self.notes.add(NoteRow {
                    id: position,
                    at,
                    observed_at,
                    host,
                    noted: noted.clone(),
                });
            }
            Event::Attack(AttackEvent::AuthFailuresCounted(_)) => {} // Not yet an attack.
            Event::Attack(AttackEvent::KnownSourcesSeen(_) | AttackEvent::PhonesSpared(_)) => {}
            Event::Denylist(event) => {
                let command = BlockId::new(envelope.command.get());
                self.record_latest_block(command, event);
                self.denylist.evolve(
                    denylist::Entry {
                        index,
                        command,
                        at,
                        envelope,
                    },
                    event,
                );
            }
            Event::Settings(event) => {
                self.settings.evolve(
                    index,
                    at,
                    &crate::decide::Settings::interpret_at_level(event, self.level),
                );
                self.feeds.apply_sealed_url(event);
                self.attack_context
                    .set_geo_protection(index, self.settings.current().geo.is_on);
                self.endpoints.evolve(event, index, at);
            }
            Event::Host(event) => {
                self.hosts.evolve(index, at, event);
                self.sessions.evolve_host(event);
                if let HostEvent::VersionsReported(reported) = event {
                    self.attack_context.set_versions(index, reported);
                }
                if let HostEvent::Enrolled(HostEnrolled {
                    host,
                    token: Some(token),
                    ..
                }) = event
                {
                    self.join_tokens.mark_used(*token, *host);
                }
            }
            Event::Chapter(event) => {
                if let Some(erasure) = self.history.evolve(event, at) {
                    self.erase(erasure);
                    if Feature::Expiry.is_enabled_at(self.level) {
                        self.forget_attackers(erasure);
                    }
                }
            }
            Event::Membership(event) => {
                self.join_tokens.evolve(event, at);
                self.log_time.evolve(event, at);
                if let MembershipEvent::LevelRaised(raised) = event {
                    self.raise_level(raised.level);
                }
                if let MembershipEvent::ClusterForced(forced) = event {
                    self.hosts.promote(forced.host);
                }
            }
            Event::Feed(event) => self.feeds.evolve(event, at),
            Event::License(event) => self.license.evolve(event, at),
            Event::Access(event) => self.sessions.evolve(event, index),
            Event::Account(event) => {
                self.accounts.evolve(event, at);
                self.sessions.evolve_account(event, index);
            }
            Event::Mail(_) | Event::Compute(_) | Event::Erased(_) => {}
        }
    }

    /// Removes erased attack data, even from a state that dates from before the erasure.
    pub fn erase(&mut self, Erasure { last, until }: Erasure) {
        self.attacks.erase_upto(last);
        self.notes.erase_upto(last);
        self.denylist.erase_upto(last);
        self.known_sources.erase_upto(last);
        self.summary.erase_upto(until);
    }

    /// Forgets the addresses of ended blocks, and the addresses that mails were about.
    pub(crate) fn forget_attackers(&mut self, erasure: Erasure) {
        self.summary
            .forget_ended(&self.denylist, self.last_accepted_at);
        self.mail.forget_attackers(erasure);
    }

    pub(crate) fn drop_summary(&mut self) {
        self.summary = SummaryView::default();
    }

    /// Takes the attack log out, and stops recording attacks. The rest is small, and quick to fold.
    pub fn take_attacks(&mut self) -> AttackLog {
        std::mem::replace(&mut self.attacks, AttackLog::disabled())
    }

    /// Fills in the attacks of a past state from the attack log of a later state.
    pub fn fill_attacks_from(&mut self, later: &AttackLog) {
        self.attacks = later.copy_until(self.applied);
        self.attacks.forget_before(self.last_accepted_at);
    }

    fn record_latest_block(&mut self, command: BlockId, event: &DenylistEvent) {
        match event {
            DenylistEvent::AddressBlocked(event) => {
                self.summary.record_block(event.source, event.block)
            }
            DenylistEvent::AddressDenied(event) => {
                self.summary.record_block(event.network.addr(), command)
            }
            DenylistEvent::AddressReleased(_)
            | DenylistEvent::AddressAllowed(_)
            | DenylistEvent::AddressDelisted(_) => {}
        }
    }

    /// All rules about an address, and about one of its ports if `port` is set. The [decision
    /// model](crate::decide::Model) of the same log gives the same answer.
    pub fn rules_for(&self, address: IpAddr, port: Option<u16>, now: Timestamp) -> AddressRules {
        let address = canonical(address);
        let never_blocked = special_meaning(address).or_else(|| {
            self.hosts
                .host_with_address(address)
                .map(NeverBlocked::Host)
        });
        match never_blocked {
            Some(_) => AddressRules {
                never: never_blocked,
                ..AddressRules::default()
            },
            None => AddressRules {
                is_known_source: self.known_sources.has(address, now),
                ..self.denylist.held(address, port, now)
            },
        }
    }

    /// The customer that owns each telephone system.
    pub const fn owners(&self) -> crate::decide::Owners<'_> {
        crate::decide::Owners {
            compute: &self.compute,
            endpoints: &self.endpoints,
            accounts: &self.accounts,
        }
    }

    /// The files beside the log that every host keeps, with their sizes.
    pub fn named_files(&self) -> BTreeMap<FileDigest, u64> {
        let geo_database = self
            .settings
            .current()
            .geo_database
            .as_ref()
            .map(|chosen| &chosen.file);
        geo_database
            .into_iter()
            .chain(self.feeds.files())
            .map(|file| (file.digest, file.size))
            .collect()
    }

    /// The statistics at `now`, with at most `latest` of the newest blocks.
    pub fn summary(&self, now: Timestamp, latest: usize) -> Summary<'_> {
        self.summary
            .totals(&self.denylist, &self.attacks, now, latest)
    }

    /// The cluster's level: which kinds of events may be written.
    pub fn level(&self) -> Level {
        self.level
    }

    /// The log's time when a host's clock shows `clock`. The two are equal unless the log is ahead.
    pub fn log_time(&self, clock: Timestamp) -> Timestamp {
        self.log_time.now(Times {
            log: self.last_accepted_at,
            clock,
        })
    }

    /// The last entry folded.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// The time of the last entry folded.
    pub fn last_accepted_at(&self) -> Timestamp {
        self.last_accepted_at
    }

    /// The state as bytes, without the parts that are saved separately.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, StateError> {
        codec::encode_state(&(self, self.attacks.outline()))
    }

    /// Decodes the output of [`ReadModels::encode`]; the inner error names a missing part.
    pub(crate) fn decode(
        bytes: &[u8],
        find: &mut dyn FnMut(PartName) -> Option<Part>,
    ) -> Result<Result<Self, PartName>, StateError> {
        let (mut views, outline): (Self, attacks::Outline) = codec::decode_state(bytes)?;
        views.rebuild_order();
        Ok(outline
            .into_attack_log(|name| find(name).ok_or(name))
            .map(|attacks| Self { attacks, ..views }))
    }

    /// Rebuilds the derived data that saved states and checkpoints omit.
    pub(crate) fn rebuild_order(&mut self) {
        self.denylist
            .rebuild_order(self.applied, self.last_accepted_at);
    }
}

/// The attacker's User-Agent, from the attack event in the same entry as a block. The block does
/// not repeat it, so that it disappears when the attack's data is erased.
pub fn attacker_user_agent<'a>(envelope: &'a Envelope, blocked: &IpNet) -> Option<&'a Text> {
    let mut attacks = envelope
        .events
        .iter()
        .filter_map(|recorded| match &recorded.event {
            Event::Attack(AttackEvent::Observed(observed))
                if blocked.contains(&observed.source) =>
            {
                Some(observed)
            }
            Event::Attack(_) | Event::Denylist(_) | Event::Settings(_) | Event::Host(_) => None,
            Event::Membership(_)
            | Event::Chapter(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_)
            | Event::Erased(_) => None,
        });
    attacks.next().map(|observed| &observed.user_agent)
}

/// The fingerprint of both projections: equal on all hosts at equal index.
pub fn state_hash(model: &Model, views: &ReadModels) -> [u8; 32] {
    hash_of_encoding(&[model.state_hash(), views.state_hash()])
}
