//! The decision model: the state that [`super::decide()`] uses, folded from the log.

use std::net::IpAddr;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AttackEvent, AuthFailuresCounted, ChapterEvent, DenylistEvent, EnforcementMode, Event, Feature,
    HostEnrolled, HostEvent, HostRole, MembershipEvent,
};
use log_format::ids::{
    ChapterNumber, HostId, Incarnation, JoinTokenId, Level, LogIndex, OriginSequence,
};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::command::CommandBody;
use super::compute::state::Compute;
use super::dedupe::Dedupe;
use super::edits::Edits;
use crate::access::{Accounts, Sessions};
use crate::cluster::chapters::{ChapterLimits, Chapters, LogStats, is_cut_due};
use crate::cluster::{
    Authorities, Authority, EventContext, Exclusion, HostState, Hosts, JoinToken, JoinTokens,
    Licensing, LogTime, Member, Settings, Times,
};
use crate::common::Erasure;
use crate::inventory::Endpoints;
use crate::lists::Feeds;
use crate::mail::{Mail, Recipients};
use crate::protection::precedence::{AddressRules, Verdict};
use crate::protection::{Addresses, AuthFailures, KnownSources, Owners, Protection, denylist};

/// The state against which commands are decided. Every host keeps one of the committed log, which
/// its readers share. The leader keeps a private one that includes its proposals.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Model {
    pub(crate) addresses: Addresses,
    #[serde(rename = "strikes")]
    pub(crate) auth_failures: AuthFailures,
    pub(crate) settings: Settings,
    pub(crate) hosts: Hosts,
    /// The join tokens that are not forgotten yet.
    pub join_tokens: JoinTokens,
    pub(crate) authorities: Authorities,
    pub(crate) chapters: Chapters,
    pub(super) dedupe: Dedupe,
    pub(super) edits: Edits,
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
    /// Earlier saved states have this under `compute`, in one map: see `Compute::from_flat_form`.
    #[serde(default, rename = "subjects")]
    pub compute: Compute,
    pub(super) log_time: LogTime,
    level: Level,
    applied: LogIndex,
    last_accepted_at: Timestamp,
}

/// Counts of the entries that were dropped because a limit was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Overflows {
    /// Blocks that were evicted to make space for others.
    pub blocks_evicted: u64,
    /// Sources whose failed authentications were dropped or not recorded, since attack data was
    /// last erased.
    pub sources_evicted: u64,
}

impl Model {
    /// The version of the model and the views. Raise it when a field or a fold of either changes.
    pub(crate) const STATE_VERSION: u32 = 51;

    /// Folds one committed entry. Entries come in log order, each once.
    pub fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        let at = envelope.accepted_at;
        self.chapters.count_entry(at);
        for Recorded {
            observed_at,
            salt: _,
            event,
        } in &envelope.events
        {
            self.mail.evolve(event, &self.accounts, index, at);
            self.known_sources.evolve(event, index, at);
            self.compute.evolve(event, envelope.command, at);
            self.compute
                .servers_mut()
                .update_owners(event, &mut self.accounts, at);
            match event {
                Event::Mail(_)
                | Event::Attack(AttackEvent::KnownSourcesSeen(_) | AttackEvent::PhonesSpared(_)) => {
                }
                Event::Compute(event) => {
                    // Otherwise the next failed authentication would end the unblock.
                    if let log_format::event::ComputeEvent::CustomerUnblocked(unblocked) = &**event
                    {
                        self.auth_failures.forget(unblocked.source);
                    }
                }
                // A note blocks no address, and the block for an attack is an event of its own.
                Event::Attack(AttackEvent::Noted(_) | AttackEvent::Observed(_))
                | Event::Erased(_) => {}
                Event::Attack(AttackEvent::AuthFailuresCounted(AuthFailuresCounted { deltas })) => {
                    let sums = denylist::countable_failures(
                        &self.addresses,
                        deltas,
                        envelope.origin.host,
                        *observed_at,
                        at,
                    );
                    self.auth_failures.add(sums, at);
                }
                Event::Denylist(event) => self.evolve_denylist(event, envelope.origin.host, at),
                Event::Settings(event) => {
                    self.settings
                        .evolve(&Settings::interpret_at_level(event, self.level));
                    self.feeds.apply_sealed_url(event);
                    self.endpoints.evolve(event, index, at);
                }
                Event::Host(event) => {
                    let speaker = envelope.origin.incarnation;
                    let observed_at = *observed_at;
                    self.evolve_host(
                        event,
                        EventContext {
                            sender_incarnation: speaker,
                            observed_at,
                            accepted_at: at,
                        },
                    );
                }
                Event::Membership(event) => self.evolve_membership(event, at),
                Event::Chapter(event) => self.evolve_chapter(event, at),
                Event::Feed(event) => self.feeds.evolve(event, at),
                Event::License(event) => self.license.evolve(event, at),
                Event::Access(event) => self.sessions.evolve(event, index),
                Event::Account(event) => {
                    self.accounts.evolve(event, at);
                    self.sessions.evolve_account(event, index);
                }
            }
        }
        self.dedupe.evolve(index, envelope);
        self.edits.evolve(index, envelope, self.level());
        self.applied = index;
        self.last_accepted_at = self.last_accepted_at.max(at);
    }

    fn evolve_denylist(&mut self, event: &DenylistEvent, host: HostId, at: Timestamp) {
        match event {
            DenylistEvent::AddressBlocked(event) => {
                self.addresses.block(event, host, at);
                if self
                    .compute
                    .networks()
                    .server_sending_from(event.source)
                    .is_some()
                {
                    self.addresses.block_pair(event, at);
                }
            }
            DenylistEvent::AddressReleased(event) => {
                self.addresses.release(event, at);
                self.auth_failures.forget(event.source); // Else the next strike would block it again.
            }
            DenylistEvent::AddressDenied(event) => self.addresses.deny(event, at),
            DenylistEvent::AddressAllowed(event) => self.addresses.allow(event),
            DenylistEvent::AddressDelisted(event) => {
                let freed_source = self.addresses.delist(event, at);
                if let Some(source) = freed_source {
                    self.auth_failures.forget(source);
                }
            }
        }
    }

    fn evolve_host(&mut self, event: &HostEvent, context: EventContext) {
        self.hosts.evolve(event, context);
        self.sessions.evolve_host(event);
        if let HostEvent::Enrolled(HostEnrolled {
            host,
            token: Some(token),
            ..
        }) = event
        {
            self.join_tokens.consume(*token, *host);
        }
    }

    fn evolve_chapter(&mut self, event: &ChapterEvent, at: Timestamp) {
        self.chapters.evolve(event, at);
        let ChapterEvent::Erased(cut) = event else {
            return;
        };
        // A host that folds the log without the erased failed authentications must get the same
        // state.
        self.auth_failures.forget_old(at);
        if Feature::Expiry.is_enabled_at(self.level) {
            let until = self
                .chapters
                .get(cut.chapter)
                .map(|chapter| chapter.cut_at)
                .unwrap_or_default();
            self.forget_attackers(Erasure {
                last: cut.last,
                until,
            });
        }
    }

    /// Removes erased attack data from a state that dates from before the erasure.
    pub(crate) fn erase(&mut self, erasure: Erasure) {
        self.auth_failures = AuthFailures::default();
        self.known_sources.erase_upto(erasure.last);
        self.forget_attackers(erasure);
    }

    /// Forgets the addresses of ended blocks, and the addresses that mails were about.
    fn forget_attackers(&mut self, erasure: Erasure) {
        self.addresses
            .forget_upto(erasure.until, self.last_accepted_at);
        self.mail.forget_attackers(erasure);
    }

    pub(crate) fn evolve_membership(&mut self, event: &MembershipEvent, at: Timestamp) {
        match event {
            MembershipEvent::JoinTokenIssued(event) => self.join_tokens.issue(event, at),
            MembershipEvent::JoinTokenRevoked(event) => self.join_tokens.revoke(event),
            MembershipEvent::AuthorityAdded(event) => self.authorities.add(event),
            MembershipEvent::AuthorityRetired(event) => self.authorities.retire(event),
            // The new cluster has a CA of its own, which is in no event.
            MembershipEvent::ClusterForced(forced) => {
                self.authorities = Authorities::default();
                self.hosts.promote(forced.host);
            }
            MembershipEvent::LevelRaised(raised) => self.level = raised.level,
            MembershipEvent::LogRanAhead(_) => self.log_time.evolve(event, at),
            // The loss only concerns read models.
            MembershipEvent::TailLossAccepted(_) => {}
        }
    }

    /// The parts of the state from which the protection decides and plans.
    pub fn protection(&self) -> Protection<'_> {
        Protection {
            addresses: &self.addresses,
            auth_failures: &self.auth_failures,
            settings: &self.settings,
            known_sources: &self.known_sources,
            feeds: &self.feeds,
            hosts: &self.hosts,
            endpoints: &self.endpoints,
            accounts: &self.accounts,
            customers: self.compute.customers(),
        }
    }

    /// What applies to an address now. A block of a single port does not count.
    pub fn verdict(&self, address: IpAddr, now: Timestamp) -> Verdict {
        self.protection().verdict(address, now)
    }

    /// All rules about an address, and about one of its ports if `port` is set.
    pub fn address_rules(
        &self,
        address: IpAddr,
        port: Option<u16>,
        now: Timestamp,
    ) -> AddressRules {
        self.protection().address_rules(address, port, now)
    }

    /// The time of the next entry: later than all earlier ones, even if the clock went back.
    pub fn next_accepted_at(&self, now: Timestamp) -> Timestamp {
        #[cfg(bug = "time_not_monotonic")]
        if log_format::planted::is_on("time_not_monotonic") {
            return now;
        }
        now.max(Timestamp::from_nanos(
            self.last_accepted_at.nanos().saturating_add(1),
        ))
    }

    /// When the next block or list entry ends: the leader submits
    /// [`super::CommandBody::ExpireBlocks`] then.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.addresses.next_end()
    }

    /// The cluster's level: which kinds of events may be written.
    pub fn level(&self) -> Level {
        self.level
    }

    /// Finds the addresses that get mails.
    pub fn recipients(&self) -> Recipients<'_> {
        Recipients {
            mail: &self.mail,
            accounts: &self.accounts,
            has_defaults: self.compute.copies().defaults().is_some(),
        }
    }

    /// The log's time when a host's clock shows `clock`. The two are equal unless the log is ahead.
    pub fn log_time(&self, clock: Timestamp) -> Timestamp {
        self.log_time.now(Times {
            log: self.last_accepted_at,
            clock,
        })
    }

    /// Whether a host may only report on itself, and change nothing.
    pub fn is_sensor_only(&self, host: HostId) -> bool {
        self.hosts.is_sensor_only(host)
    }

    /// Whether a host only votes, and runs nothing.
    pub fn is_witness(&self, host: HostId) -> bool {
        self.hosts.is_witness(host)
    }

    /// The users, roles and customers.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    pub fn compute(&self) -> &Compute {
        &self.compute
    }

    /// The known sources of each telephone system.
    pub fn known_sources(&self) -> &KnownSources {
        &self.known_sources
    }

    /// The customer that owns each telephone system.
    pub fn owners(&self) -> Owners<'_> {
        self.protection().owners()
    }

    /// The settings in force.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether an address is blocked, at least on SIP ports, at the time of the last entry.
    pub fn drops(&self, address: IpAddr) -> bool {
        self.verdict(address, self.last_accepted_at).drops()
    }

    /// Whether the host is or was in the cluster.
    pub fn knows_host(&self, host: HostId) -> bool {
        self.hosts.state(host).is_some()
    }

    /// Whether the host is active according to the log; `None` if it is not in the cluster.
    pub fn host_is_active(&self, host: HostId) -> Option<bool> {
        self.hosts.is_active(host)
    }

    /// Every host that belongs to the cluster, in order of id.
    pub fn members(&self) -> impl Iterator<Item = Member> {
        self.hosts.members()
    }

    /// The key with which a host signs; `None` if it has announced none.
    pub fn host_key(&self, host: HostId) -> Option<[u8; 32]> {
        self.hosts.key(host)
    }

    /// Whether an operator stopped blocking at a host's own console.
    pub fn enforcement_mode_of_host(&self, host: HostId) -> EnforcementMode {
        self.hosts.switch(host)
    }

    /// The time of the newest console order of a host in the log, by that host's clock.
    pub fn host_switched_at(&self, host: HostId) -> Timestamp {
        self.hosts.switched_at(host)
    }

    /// The order that excludes a host from protection.
    pub fn host_exclusion(&self, host: HostId) -> Option<&Exclusion> {
        self.hosts.exclusion(host)
    }

    /// Looks up a join token, even a used, revoked or expired one.
    pub fn join_token(&self, token: JoinTokenId) -> Option<JoinToken> {
        self.join_tokens.get(token)
    }

    /// Every join token, in order of its name.
    pub fn join_tokens(&self) -> impl Iterator<Item = (JoinTokenId, JoinToken)> {
        self.join_tokens.iter()
    }

    /// The trusted CAs in the log, in the order in which they were added. The cluster's first CA is
    /// not among them.
    pub fn authorities(&self) -> impl Iterator<Item = Authority<'_>> {
        self.authorities.trusted()
    }

    /// The key hashes of all retired CAs.
    pub fn retired_authorities(&self) -> impl Iterator<Item = [u8; 32]> {
        self.authorities.retired()
    }

    /// A counter that grows with every change of the CAs. It restarts with another cluster.
    pub fn authority_changes(&self) -> usize {
        self.authorities.change_count()
    }

    /// Whether a CA was retired. This also works for the cluster's first CA.
    pub fn is_authority_retired(&self, key_hash: &[u8; 32]) -> bool {
        self.authorities.is_retired(key_hash)
    }

    pub fn chapters(&self) -> &Chapters {
        &self.chapters
    }

    /// The command that cuts a chapter, if the leader should do that now.
    pub fn due_cut(
        &self,
        now: Timestamp,
        limits: &ChapterLimits,
        stats: &LogStats,
    ) -> Option<CommandBody> {
        let last = self.applied;
        let is_due = is_cut_due(&self.chapters, last, now, limits, stats);
        is_due.then_some(CommandBody::CutChapter { last })
    }

    /// The newest chapter on whose saved state the hosts agree. Two hosts must agree, unless only
    /// one is active.
    pub fn newest_agreed_chapter(&self) -> Option<ChapterNumber> {
        let voting_hosts = self
            .members()
            .filter(|member| member.is_active && member.role != HostRole::SensorOnly);
        self.chapters
            .states
            .agreed_upto(voting_hosts.count().clamp(1, 2))
    }

    /// The state of a host; `None` if it never was in the cluster.
    pub fn host_state(&self, host: HostId) -> Option<HostState> {
        self.hosts.state(host)
    }

    /// The last applied observation of a host incarnation. Its spool may delete records up to
    /// there.
    pub fn acknowledged_sequence(&self, host: HostId, incarnation: Incarnation) -> OriginSequence {
        self.dedupe.acknowledged(host, incarnation)
    }

    /// How often a host incarnation's observations skipped numbers. A restarted host may skip some;
    /// any other gap means lost observations.
    pub fn gaps(&self, host: HostId, incarnation: Incarnation) -> u64 {
        self.dedupe.gaps(host, incarnation)
    }

    /// The last entry folded.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// The time of the last entry folded.
    pub fn last_accepted_at(&self) -> Timestamp {
        self.last_accepted_at
    }

    /// Counts of the entries that were dropped because a limit was reached.
    pub fn overflows(&self) -> Overflows {
        Overflows {
            blocks_evicted: self.addresses.blocks.evicted(),
            sources_evicted: self.auth_failures.evicted(),
        }
    }
}
