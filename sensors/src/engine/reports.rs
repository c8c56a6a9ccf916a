//! What the host fetches from the engine between frames, and the known sources that it restores.

use std::net::{IpAddr, SocketAddr};

use log_format::event::{KnownSource, Rule};
use log_format::time::Timestamp;

use super::Engine;
use crate::detect::deltas::Rejection;
use crate::policy::Mode;
use crate::service::Registered;
use crate::statistics::Statistics;
use crate::transaction::Path;

/// Maximum number of telephone systems that [`Engine::systems`] returns.
const MAX_SYSTEMS: usize = 256;

impl Engine {
    /// The protected systems that are flooded by sources with unproven addresses.
    pub fn flooded(&mut self, at: Timestamp) -> Vec<IpAddr> {
        let now = self.timeline.engine_time_at(at);
        let is_enforced =
            |system: &IpAddr| self.prepared.policy.mode_for(Rule::Flood, *system) == Mode::Enforce;
        self.targets
            .flooded_systems(now)
            .filter(is_enforced)
            .collect()
    }

    /// Telephone systems that answer many clients, with the port they answer from. Protected
    /// systems come first.
    pub fn systems(&self, at: Timestamp) -> Vec<SocketAddr> {
        let now = self.timeline.clone().engine_time_at(at);
        let mut systems: Vec<SocketAddr> =
            self.visibility.systems(now).map(SocketAddr::from).collect();
        systems.sort_unstable_by_key(|system| (!self.prepared.is_protected(system.ip()), *system));
        systems.truncate(MAX_SYSTEMS);
        systems
    }

    /// Sources with a success since the last call, such as a good registration, and new business
    /// partners. Each one is returned about once an hour.
    pub fn drain_registered(&mut self) -> Vec<IpAddr> {
        self.protected.drain_unreported()
    }

    /// New failed authentications since the last call that count towards the sum of all hosts. That
    /// sum blocks a whole address, so those of a known source at any system are left out.
    pub fn drain_auth_failures(&mut self, at: Timestamp) -> Vec<Rejection> {
        let now = self.timeline.engine_time_at(at);
        let counts_for_cluster = |engine: &Self, source, victim| {
            let path = Path {
                source,
                victim,
                victim_port: 0,
            };
            !engine.is_unsanctioned(path) && !engine.has_phones(path, now)
        };
        let auth_failures = self.bad_registrations.drain(now).into_iter();
        auth_failures
            .filter(|(auth_failure, victim)| counts_for_cluster(self, auth_failure.source, *victim))
            .map(|(auth_failure, _)| auth_failure)
            .collect()
    }

    /// The known sources that have gained accounts since the last call. Unchanged ones are returned
    /// twice a day.
    pub fn drain_known_sources(&mut self, at: Timestamp) -> Vec<KnownSource> {
        let mut known_sources = self
            .protected
            .drain_known_sources(self.timeline.engine_time_at(at));
        known_sources.extend(self.drain_known_neighbours(at));
        known_sources
    }

    /// Restores a known source that another sensor has seen, or this one before a restart. It
    /// expires at `until`; `at` is the current time by the same clock.
    pub fn restore_known_sources(
        &mut self,
        known_source: &KnownSource,
        at: Timestamp,
        until: Timestamp,
    ) {
        self.protected.restore(
            known_source,
            until.since(at),
            self.timeline.engine_time_at(at),
        );
        self.restore_known_neighbours(known_source, at, until);
    }

    /// Restores phones that the host knows to be registered, so that no block hits them.
    pub fn restore_phones(&mut self, phones: &[Registered], at: Timestamp) {
        let now = self.timeline.engine_time_at(at);
        for Registered {
            system,
            address,
            account,
        } in phones
        {
            self.protected.restore_phone(
                *address,
                *system,
                self.user_name_hash(account.as_bytes()),
                now,
            );
        }
    }

    /// Forgets the working accounts and answered calls of a source.
    pub fn withdraw_known_sources(&mut self, source: IpAddr) {
        self.protected.withdraw(source.to_canonical());
        self.withdraw_known_neighbours(source.to_canonical());
    }

    /// Whether a source came near the limit of wrong passwords since the last call.
    pub fn take_near_limit_flag(&mut self) -> bool {
        std::mem::take(&mut self.has_source_near_limit)
    }

    /// Counters since the start.
    pub fn statistics(&self) -> Statistics {
        let evicted = self.transactions.evicted()
            + self.bad_registrations.evicted()
            + self.bad_registrations.unreported()
            + self.proofs.lost()
            + self.fragments.lost()
            + self.streams.lost()
            + self.sources.lost()
            + self.protected.lost()
            + self.partners.lost()
            + self.targets.lost()
            + self.accounts.evicted()
            + self.prefix_walk.lost()
            + self.tftp.lost()
            + self.dns.lost()
            + self.one_way.lost();
        Statistics {
            sources: self.counted_sources.len() as u64,
            unanswered: self.transactions.unanswered(),
            suppressed: self.reports.suppressed(),
            passed_over: self.blocked.skipped(),
            evicted,
            ..self.statistics
        }
    }

    /// Number of sources that have failed authentications.
    pub fn failing_sources(&self) -> usize {
        self.bad_registrations.source_count()
    }
}
