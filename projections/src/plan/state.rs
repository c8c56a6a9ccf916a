//! Which events make up a cluster's own state, and what they become in a new cluster.
//!
//! The state has nothing that depends on the old hosts: no members, servers, images, sessions or
//! pairings. Of a server it has only the settings, against which a manifest is checked.

use std::collections::BTreeSet;

use ipnet::IpNet;
use log_format::event::{
    AccountEvent, ComputeEvent, DatasetDefined, DefaultsFollowed, DefaultsSet, Destination, Event, FeedEvent,
    Kind, Pool, PoolRef, RepositoryDefined, RepositoryRemovalSet, ScheduleDefined, SettingsEvent,
};
use log_format::ids::HostId;

use crate::decide::{Accounts, Compute, SITE_FEED_SCHEME};

/// What a state does not have, in words.
pub const LACKS: [&str; 8] = [
    "the servers' data, which only their backups have",
    "hosts and their palisade.toml",
    "images",
    "forwards",
    "pairings with sites",
    "recorded usage",
    "attacks and the blocks that end by themselves",
    "the audit log",
];

/// The kinds whose whole history is part of the state.
const KEPT: [Kind; 45] = [
    Kind::AddressDenied,
    Kind::AddressAllowed,
    Kind::AddressDelisted,
    Kind::SettingsChanged,
    Kind::GeoDatabaseChosen,
    Kind::EndpointNamed,
    Kind::EndpointUnnamed,
    Kind::FeedSubscribed,
    Kind::FeedUnsubscribed,
    Kind::PartitionCreated,
    Kind::PartitionRemoved,
    Kind::PartitionSuspended,
    Kind::PartitionResumed,
    Kind::PartitionListed,
    Kind::PartitionDelisted,
    Kind::PartitionCountriesSet,
    Kind::RoleDefined,
    Kind::RoleRemoved,
    Kind::UserCreated,
    Kind::UserChanged,
    Kind::UserRemoved,
    Kind::PasswordLinkIssued,
    Kind::PasswordSet,
    Kind::TotpEnrolled,
    Kind::TotpRemoved,
    Kind::ApiTokenCreated,
    Kind::ApiTokensRevoked,
    Kind::AuditRetentionSet,
    Kind::MailServerSet,
    Kind::NotificationsSet,
    Kind::MailChosen,
    Kind::AlertMailsChosen,
    Kind::LicenseApplied,
    Kind::LicenseRemoved,
    Kind::NetworkDefined,
    Kind::NetworkRemoved,
    Kind::NetworkServicesSet,
    Kind::NetworkPolicySet,
    Kind::NetworkRoutingSet,
    Kind::NetworkFenceSet,
    Kind::NetworkOffered,
    Kind::QuotasSet,
    Kind::OverbookingSet,
    Kind::LimitsImposed,
    Kind::BillingZoneSet,
];

/// What an event of the log adds to the state. `accounts`, and the addresses of `servers`, are
/// those at the end of that log.
pub fn kept(mut event: Event, accounts: &Accounts, servers: &BTreeSet<IpNet>) -> Option<Event> {
    // The name would keep the address from the server when that is restored.
    if matches!(&event, Event::Settings(SettingsEvent::EndpointNamed(named)) if servers.contains(&named.network))
    {
        return None;
    }
    if let Event::Feed(FeedEvent::Subscribed(feed)) = &event
        && feed.url.as_bytes().starts_with(SITE_FEED_SCHEME.as_bytes())
    {
        return None;
    }
    // A restored cluster must not go on to delete the backups that it is made for.
    if let Event::Account(account) = &mut event
        && let AccountEvent::PartitionSuspended(suspended) = &mut **account
    {
        suspended.is_removed = false;
    }
    // Sign-ins are left out, so the codes that they have spent must not come back.
    if let Event::Account(account) = &mut event
        && let AccountEvent::TotpEnrolled(enrolled) = &mut **account
        && let Some(now) = accounts.user(enrolled.user.id).and_then(|user| user.totp.as_ref())
        && now.seed == enrolled.seed
    {
        (enrolled.step, enrolled.recovery_codes) = (now.step, now.recovery_codes.clone());
    }
    // What expires in the log is taken from the state.
    (has_history(event.kind()) && !event.expires() && !event.is_lost()).then_some(event)
}

/// Whether events of this kind are part of the state.
pub fn has_history(kind: Kind) -> bool {
    KEPT.contains(&kind)
}

/// The events that define the datasets, jobs and descriptions as they are now, and what each server
/// was granted.
pub fn datasets_and_jobs(compute: &Compute) -> Vec<Event> {
    let datasets = compute.datasets().map(|dataset| DatasetDefined { dataset: dataset.clone() }.into());
    let repositories = compute.repositories().map(|(dataset, state)| {
        RepositoryDefined { dataset: dataset.clone(), repository: state.repository.clone() }.into()
    });
    let protected = compute.repositories().filter(|(_, state)| state.never_deletes);
    let protected = protected
        .map(|(dataset, _)| RepositoryRemovalSet { dataset: dataset.clone(), never_deletes: true }.into());
    let jobs = compute.plans().map(|plan| ScheduleDefined { schedule: plan.schedule.clone() }.into());
    let defaults = compute.defaults().map(|defaults| DefaultsSet { defaults: defaults.clone() }.into());
    let following = compute.plans().filter(|plan| plan.follows_defaults);
    let following = following
        .map(|plan| DefaultsFollowed { schedule: plan.schedule.name.clone(), is_following: true }.into());
    datasets
        .chain(repositories)
        .chain(protected)
        .chain(jobs)
        .chain(defaults)
        .chain(following)
        .chain(compute.call_choices().map(Event::from))
        .chain(compute.toll_choices().map(Event::from))
        .chain(compute.descriptions().cloned().map(Event::from))
        .chain(compute.grants())
        .chain(compute.certificate_choices())
        .collect()
}

/// Why an event of a state has no place in a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unfit {
    /// This dataset needs a pool, and the host has none.
    NoPool(String),
    /// This job copies to that site, whose pairing is not part of the state.
    ToSite(String, String),
}

/// Fits an event of a state to the only host of a new cluster. Jobs that name their target are
/// switched off: the old cluster may still run, and the new one has no other hosts yet.
pub fn fit(event: &mut Event, host: HostId, pools: &[Pool]) -> Result<(), Unfit> {
    let Event::Compute(event) = event else { return Ok(()) };
    if let ComputeEvent::DatasetDefined(DatasetDefined { dataset }) = &mut **event {
        let pool = pools.iter().find(|pool| pool.name == dataset.place.pool).or(pools.first());
        let pool = pool.ok_or_else(|| Unfit::NoPool(dataset.name.clone()))?;
        dataset.place = PoolRef { host, pool: pool.name.clone() };
    } else if let ComputeEvent::ScheduleDefined(ScheduleDefined { schedule }) = &mut **event {
        if let Destination::Site(site, _) = &schedule.destination {
            return Err(Unfit::ToSite(schedule.name.clone(), site.clone()));
        }
        schedule.is_enabled &= matches!(schedule.destination, Destination::AnyHost(_));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use log_format::event::{Factor, PasswordSet, Person, Profile, Sealed, TotpEnrolled, UserCreated};
    use log_format::ids::{SecretId, UserId};
    use log_format::time::Timestamp;

    use super::*;

    #[test]
    fn a_spent_recovery_code_does_not_come_back() {
        let (id, secret) = (UserId::default(), Sealed { key: SecretId::new([1; 16]), bytes: vec![2] });
        let user = Person { id, email: String::new(), name: String::new(), partitions: Vec::new() };
        let enrolled = |recovery_codes| TotpEnrolled {
            user: user.clone(),
            seed: secret.clone(),
            step: 0,
            recovery_codes,
        };
        let factor = Factor::RecoveryCode([3; 32]);
        let history: [AccountEvent; 3] = [
            UserCreated { user: id, profile: Profile::default(), password: None, link: None }.into(),
            enrolled(vec![[3; 32], [4; 32]]).into(),
            PasswordSet { user: user.clone(), password: secret.clone(), link: None, factor }.into(),
        ];
        let mut accounts = Accounts::default();
        history.iter().for_each(|event| accounts.evolve(event, Timestamp::ZERO));
        let saved = kept(enrolled(vec![[3; 32], [4; 32]]).into(), &accounts, &BTreeSet::new());
        assert_eq!(saved, Some(enrolled(vec![[4; 32]]).into()));
    }
}
