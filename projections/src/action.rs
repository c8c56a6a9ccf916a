//! Which events are audited, under what name, and what they are about.

use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AccessEvent, AccountEvent, AddressList, ComputeEvent, DenylistEvent, Event, Kind, MailEvent,
    PoolChange, ServerLocation, SessionEnd, TaskKind, UserStatus, Value, network_of,
};

use crate::address::format_network;

/// The object that an audited action applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// Such as `address`, `user` or `settings`.
    pub kind: &'static str,
    /// The target's name, safe to show.
    pub name: String,
}

/// How a kind of event is audited.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AuditSpec {
    /// The action's name, as `resource.verb`. Exports contain these names, so they never change.
    action: &'static str,
    /// Pairs of the name of an event's field and the kind of the target that this field names.
    pub(crate) targets: &'static [(&'static str, &'static str)],
}

/// The action of a request for a one-time password.
pub(crate) const ONE_TIME_PASSWORD: &str = "password.issue-one-time";

const HOST: &[(&str, &str)] = &[("host", "host")];
const USER: &[(&str, &str)] = &[("email", "user")];
const FEED: &[(&str, &str)] = &[("feed", "feed")];
const SERVER: &[(&str, &str)] = &[("vps", "vps")];
const IMAGE: &[(&str, &str)] = &[("image", "image")];
const TASK: &[(&str, &str)] = &[("vps", "vps"), ("image", "image"), ("job", "task")];
const SCHEDULE: &[(&str, &str)] = &[("schedule", "schedule")];
const ADDRESS: &[(&str, &str)] = &[("source", "address"), ("network", "address")];
const TOKENS: &[(&str, &str)] = &[("token", "token"), ("tokens", "token"), ("email", "user")];

/// Returns `None` for observations and bookkeeping, which are not audited.
pub(crate) const fn audit_spec(kind: Kind) -> Option<AuditSpec> {
    let (action, targets): (_, &[_]) = match kind {
        Kind::AddressBlocked => ("address.block", ADDRESS),
        Kind::AddressReleased => ("address.unblock", ADDRESS),
        Kind::AddressDenied => ("address.deny", ADDRESS),
        Kind::AddressAllowed => ("address.allow", ADDRESS),
        Kind::AddressDelisted => ("address.delist", ADDRESS),
        Kind::SettingsChanged => ("settings.change", &[]),
        Kind::GeoDatabaseChosen => ("geo-database.choose", &[("digest", "geo-database")]),
        Kind::EndpointNamed => ("endpoint.name", &[("network", "endpoint")]),
        Kind::EndpointUnnamed => ("endpoint.unname", &[("network", "endpoint")]),
        Kind::KnownSourceRemoved => ("partner.remove", ADDRESS),
        Kind::HostEnrolled => ("host.add", HOST),
        Kind::HostActive => ("host.mark-active", HOST),
        Kind::HostInactive => ("host.mark-inactive", HOST),
        Kind::HostRemoved => ("host.remove", HOST),
        Kind::HostKeyAnnounced => ("host.announce-key", HOST),
        Kind::SpoolDropped => ("host.drop-observations", HOST),
        Kind::HostSwitched => ("host.switch", HOST),
        Kind::ProtectionTested => ("host.test", HOST),
        Kind::HostModeSet => ("host.set-mode", HOST),
        Kind::LicenseApplied => ("license.apply", &[("license", "license")]),
        Kind::LicenseRemoved => ("license.remove", &[("license", "license")]),
        Kind::JoinTokenIssued => ("join-token.create", &[("token", "join-token")]),
        Kind::JoinTokenRevoked => ("join-token.revoke", &[("token", "join-token")]),
        Kind::AuthorityAdded => ("authority.add", &[]),
        Kind::AuthorityRetired => ("authority.retire", &[("key_hash", "authority")]),
        Kind::ClusterForced => ("cluster.force", HOST),
        Kind::TailLossAccepted => ("log.accept-loss", HOST),
        Kind::LevelRaised => ("cluster.raise-level", &[]),
        Kind::RetentionCut => ("attacks.erase", &[("chapter", "chapter")]),
        Kind::SignedIn => ("session.sign-in", &[("session", "session")]),
        Kind::SignInsFailed => ("session.sign-in", HOST),
        Kind::SessionsEnded => ("session.end", &[("sessions", "session")]),
        Kind::UrlSealed => ("url.seal", FEED),
        Kind::FeedSubscribed => ("feed.subscribe", FEED),
        Kind::FeedUnsubscribed => ("feed.unsubscribe", FEED),
        Kind::FeedRefreshed | Kind::FeedFailed => ("feed.refresh", FEED),
        Kind::CustomerCreated => ("partition.add", &[("partition", "partition")]),
        Kind::CustomerRemoved => ("partition.remove", &[("partition", "partition")]),
        Kind::RoleDefined => ("role.add", &[("role", "role")]),
        Kind::RoleRemoved => ("role.remove", &[("role", "role")]),
        Kind::UserCreated => ("user.add", USER),
        Kind::UserChanged => ("user.change", USER),
        Kind::UserRemoved => ("user.remove", USER),
        Kind::PasswordLinkIssued => ("password.issue-link", USER),
        Kind::PasswordSet => ("password.set", USER),
        Kind::TotpEnrolled => ("second-factor.add", USER),
        Kind::TotpRemoved => ("second-factor.remove", USER),
        Kind::TotpFailed | Kind::UserSignedIn => ("session.sign-in", USER),
        Kind::ApiTokenCreated => ("token.create", TOKENS),
        Kind::ApiTokensRevoked => ("token.revoke", TOKENS),
        Kind::AuditRetentionSet => ("audit.set-retention", &[]),
        Kind::OldEventsExpire => ("audit.expire-old", &[]),
        Kind::StateSaved => return None,
        Kind::MailServerSet => ("mail.set-server", &[]),
        Kind::NotificationsSet => ("notifications.change", &[]),
        Kind::MailChosen | Kind::AlertMailsChosen => ("notifications.choose", USER),
        Kind::LoginMailOrdered => ("mail.send-login", USER),
        Kind::MessagesRetried => ("outbox.retry", &[]),
        Kind::AlertDismissed => ("alert.dismiss", &[("alert", "alert")]),
        Kind::AlertSilenced => ("alert.silence", &[("alert", "alert")]),
        Kind::AlertsRaised | Kind::AlertsEnded | Kind::SipAnswered => return None,
        Kind::NetworkDefined => ("network.define", &[("name", "network")]),
        Kind::NetworkRemoved => ("network.remove", &[("name", "network")]),
        Kind::NetworkServicesSet => ("network.set-services", &[("name", "network")]),
        Kind::NetworkPolicySet => ("network.set-policy", &[("name", "network")]),
        Kind::NetworkReachSet => ("network.set-reach", &[("name", "network")]),
        Kind::CustomerSuspended => ("partition.suspend", &[("partition", "partition")]),
        Kind::CustomerResumed => ("partition.resume", &[("partition", "partition")]),
        Kind::CustomerListed => ("partition.list-add", &[("network", "address")]),
        Kind::CustomerDelisted => ("partition.list-remove", &[("network", "address")]),
        Kind::CustomerUnblocked => ("partition.unblock", &[("source", "address")]),
        Kind::CustomerCountriesSet => ("partition.set-countries", &[("partition", "partition")]),
        Kind::NetworkOffered => ("network.offer", &[("network", "network")]),
        Kind::NetworkFenceSet => ("network.fence", &[("network", "name")]),
        Kind::ServerRanAlone => ("vps.run-alone", SERVER),
        Kind::ServerUndeleted => ("vps.undelete", SERVER),
        Kind::ServerPurged => ("vps.purge", SERVER),
        Kind::CustomerUndeleted => ("partition.undelete", &[("partition", "partition")]),
        Kind::CustomerPurged => ("partition.purge", &[("former", "partition")]),
        Kind::HostReplaced => ("host.replace", HOST),
        Kind::HostRenumbered => ("host.renumber", HOST),
        Kind::ServerKept | Kind::CustomerKept => return None,
        Kind::NetworkRoutingSet => ("network.route", &[("network", "name")]),
        Kind::ForwardSet => ("vps.forward", &[("vps", "vps")]),
        Kind::UnblockEnded | Kind::UsageRecorded => return None,
        Kind::QuotasSet => ("partition.set-quotas", &[("partition", "partition")]),
        Kind::OverbookingSet => ("capacity.set-overbooking", &[]),
        Kind::EncryptionSet => ("network.set-encryption", &[]),
        Kind::EncryptionObserved => return None,
        Kind::LimitsImposed => ("partition.set-limits", &[("partition", "partition")]),
        Kind::ChoicesFound => ("cluster.keep-choices", &[]),
        Kind::DefaultsSet => ("readiness.set-defaults", &[]),
        Kind::CallRecordsSet => ("calls.set", &[("partition", "partition")]),
        Kind::CustomerDescribed => ("partition.describe", &[("partition", "partition")]),
        Kind::BatchOrdered => ("batch.order", &[("batch", "batch")]),
        Kind::BatchCancelled => ("batch.cancel", &[("batch", "batch")]),
        Kind::AcmeSet => ("certificate.set-acme", &[]),
        Kind::CertificateNamesGiven => ("certificate.give-names", &[("partition", "partition")]),
        Kind::CertificateChanged => (
            "certificate.change",
            &[("dns_name", "certificate"), ("vps", "vps")],
        ),
        Kind::CertificateIssued | Kind::CertificateFailed | Kind::CertificateInstalled => {
            return None;
        }
        Kind::CertificateNoted | Kind::KeysExposed => return None,
        Kind::CertificateRevoked => ("certificate.revoke", &[("serial", "certificate")]),
        Kind::BatchAdvanced => return None,
        Kind::ReachabilityLost | Kind::RenewalRescheduled | Kind::HookLimitFound => return None,
        Kind::CallBaselineLearned | Kind::DiallingLearned => return None,
        Kind::HomeCountrySet => ("calls.set-home", &[("partition", "partition")]),
        Kind::TollCallsAllowed => ("vps.allow-calls", SERVER),
        Kind::UpdateDefined => return None,
        Kind::CustomerTollFraudSet => ("partition.tolls", &[("partition", "partition")]),
        Kind::CallsRead => ("calls.read", &[("system", "system")]),
        Kind::DefaultsFollowed | Kind::RoundClaimed | Kind::MailTested | Kind::MailTestRefused => {
            return None;
        }
        Kind::OutageEnded
        | Kind::RepositoryLocated
        | Kind::PublicAddressesFound
        | Kind::WebhookTested => {
            return None;
        }
        Kind::RoutinesBegun | Kind::RoutinesAdvanced | Kind::SpentPointsRemoved => return None,
        Kind::BillingZoneSet => ("usage.set-time-zone", &[]),
        Kind::CapacityMeasured | Kind::PoolJudged | Kind::PacketsFiltered => return None,
        Kind::ImageDefined => ("image.define", IMAGE),
        Kind::ImageRemoved => ("image.remove", IMAGE),
        Kind::ServerEntered => ("vps.enter", SERVER),
        Kind::TestCallSet => ("vps.set-test-call", SERVER),
        Kind::TestCallMade => ("vps.test-call", SERVER),
        Kind::ServerAdded => ("vps.add", SERVER),
        Kind::ServerChanged => ("vps.change", SERVER),
        Kind::ServerPowerSet => ("vps.start", SERVER),
        Kind::ServerMoved => ("vps.switch-host", SERVER),
        Kind::ServerRemoved => ("vps.remove", SERVER),
        Kind::TaskStarted => ("task.start", TASK),
        Kind::TaskEnded => ("task.end", TASK),
        Kind::LeftoversNoted => ("point.remove", &[("point", "point")]),
        Kind::SnapshotRemoved => ("point.remove", &[("vps", "vps"), ("point", "point")]),
        Kind::RecoveryPointLost => ("point.lose", &[("vps", "vps"), ("point", "point")]),
        Kind::DatasetDefined => ("dataset.add", &[("name", "dataset")]),
        Kind::DatasetRemoved => ("dataset.remove", &[("name", "dataset")]),
        Kind::ScheduleDefined => ("schedule.define", SCHEDULE),
        Kind::FailoverSet => ("schedule.set-failover", SCHEDULE),
        Kind::DrainSet => ("host.drain", HOST),
        Kind::RepositoryDefined => ("dataset.set-repository", &[("name", "dataset")]),
        Kind::RepositoryRemovalSet => ("dataset.set-removal", &[("name", "dataset")]),
        Kind::RepositoryCheckBegun | Kind::RepositoryExamined => return None,
        // The audit record is made from the entry that this event carries.
        Kind::RecordCarried => return None,
        Kind::StateRestored => ("cluster.restore", &[]),
        Kind::ServerAdopted => ("vps.adopt", &[("vps", "vps")]),
        Kind::SiteDefined => ("site.define", &[("site", "site")]),
        Kind::SiteRemoved => ("site.remove", &[("site", "site")]),
        Kind::ServerLocationSet => ("site.takeover", &[("vps", "vps"), ("site", "site")]),
        Kind::StateBackedUp | Kind::SiteJudged | Kind::SiteAllowlistSet => return None,
        Kind::SitePointExpected | Kind::SitePointReceived => return None,
        Kind::SourceServerSet | Kind::PowerAtSiteSet | Kind::ServerImported => return None,
        Kind::TaskCharged | Kind::PhonesCounted | Kind::VolumeMeasured | Kind::ServerRemembered => {
            return None;
        }
        Kind::LeasePolicySet | Kind::LeasesWaived | Kind::TaskDeadlineSet => return None,
        Kind::ScheduleRemoved => ("schedule.remove", SCHEDULE),
        Kind::RunClaimed => ("schedule.run", SCHEDULE),
        Kind::HostCapabilitiesReported
        | Kind::ServerObserved
        | Kind::RecoveryPointKept
        | Kind::LinkJudged => return None,
        Kind::TaskStepDone
        | Kind::TaskStepFailed
        | Kind::TaskHandedOver
        | Kind::LeftoverRemoved => return None,
        Kind::TaskPlanned
        | Kind::BridgeObserved
        | Kind::FaultObserved
        | Kind::AddressRouted
        | Kind::FenceKeySet
        | Kind::PathProbed
        | Kind::FenceStageSet
        | Kind::ServersAsked
        | Kind::NetworkClassified
        | Kind::SlotsReset => return None,
        Kind::RecoveryPointMeasured
        | Kind::RecoveryPointTested
        | Kind::GuestSetupSealed
        | Kind::ImageUnpacked => {
            return None;
        }
        Kind::RequestNoted => ("request.run", &[]),
        Kind::ChangeRequested => ("request.no-change", &[]),
        Kind::AttackObserved
        | Kind::AuthFailuresCounted
        | Kind::NoteObserved
        | Kind::KnownSourcesSeen
        | Kind::PhonesSpared => return None,
        Kind::ChapterCut | Kind::ChapterSealed | Kind::SealWitnessed | Kind::AttackRolledUp => {
            return None;
        }
        Kind::MessagesQueued
        | Kind::MessageClaimed
        | Kind::MessageSent
        | Kind::MessageFailed
        | Kind::MessageDeferred => return None,
        Kind::LogRanAhead
        | Kind::ApiTokensUsed
        | Kind::SessionsUsed
        | Kind::HostVersionsReported
        | Kind::CallerIdentified => return None,
    };
    Some(AuditSpec { action, targets })
}

/// The events of an entry, without those of which the entry also has a permanent copy.
pub(crate) fn events(envelope: &Envelope) -> impl Iterator<Item = &Event> {
    // If a description's texts expire, the entry also has a permanent copy of that event.
    let is_copied = |recorded: &&Recorded| {
        recorded.event.kind() == Kind::CustomerDescribed && recorded.class().is_erasable()
    };
    envelope
        .events
        .iter()
        .filter(move |recorded| !is_copied(recorded))
        .map(|recorded| &recorded.event)
}

/// Whether an event is an audited action. The side effects of a task are bookkeeping.
pub(crate) fn is_audited(event: &Event) -> bool {
    let is_task_side_effect = matches!(event, Event::Compute(event)
        if matches!(&**event, ComputeEvent::LeftoversNoted(noted) if noted.task.is_some()));
    !is_task_side_effect && !matches!(event, Event::Erased(_)) && audit_spec(event.kind()).is_some()
}

/// The event that gives an entry's audit record its action; `None` if the entry has no record. An
/// entry can have several audited events: a suspension also revokes tokens and ends sessions.
pub(crate) fn main_event(envelope: &Envelope) -> Option<&Event> {
    const SECONDARY_KINDS: [Kind; 8] = [
        Kind::TaskEnded,
        Kind::LeftoversNoted,
        Kind::AddressReleased,
        Kind::AddressDelisted,
        Kind::AddressAllowed,
        Kind::ApiTokensRevoked,
        Kind::SessionsEnded,
        Kind::ChangeRequested,
    ];
    let audited = events(envelope).filter(|event| is_audited(event));
    // The name of a server's address is a side effect of the task that created the server.
    let ends_task = events(envelope).any(|event| event.kind() == Kind::TaskEnded);
    let audited = audited.filter(|event| !ends_task || !matches!(event, Event::Settings(_)));
    audited.min_by_key(|event| {
        SECONDARY_KINDS
            .iter()
            .position(|kind| *kind == event.kind())
    })
}

pub(crate) fn as_account_event(event: &Event) -> Option<&AccountEvent> {
    if let Event::Account(event) = event {
        Some(event)
    } else {
        None
    }
}

pub(crate) fn as_mail_event(event: &Event) -> Option<&MailEvent> {
    if let Event::Mail(event) = event {
        Some(event)
    } else {
        None
    }
}

/// The customer of the server or the quota that an event is about.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the others belong to the partition system"
)]
pub(crate) fn customer_of_server(event: &Event) -> Option<&String> {
    let Event::Compute(event) = event else {
        return None;
    };
    match &**event {
        ComputeEvent::ServerAdded(added) => Some(&added.profile.customer),
        // The record of a move to another customer names both, so it is the provider's.
        ComputeEvent::ServerChanged(changed) => {
            Some(&changed.after.customer).filter(|after| **after == changed.before.customer)
        }
        ComputeEvent::CustomerListed(listed) => Some(&listed.customer),
        ComputeEvent::CustomerDelisted(delisted) => Some(&delisted.customer),
        ComputeEvent::CustomerUnblocked(unblocked) => Some(&unblocked.customer),
        ComputeEvent::CustomerCountriesSet(set) => Some(&set.customer),
        ComputeEvent::ServerPowerSet(set) => Some(&set.subject.customer),
        ComputeEvent::ServerMoved(moved) => Some(&moved.subject.customer),
        ComputeEvent::ServerRemoved(removed) => Some(&removed.subject.customer),
        ComputeEvent::ServerEntered(entered) => Some(&entered.subject.customer),
        ComputeEvent::ForwardSet(set) => Some(&set.subject.customer),
        ComputeEvent::PacketsFiltered(filtered) => Some(&filtered.subject.customer),
        ComputeEvent::SnapshotRemoved(removed) => Some(&removed.subject.customer),
        ComputeEvent::QuotasSet(set) => Some(&set.customer),
        ComputeEvent::CallRecordsSet(set) => set.customer.as_ref(),
        ComputeEvent::HomeCountrySet(set) => set.customer.as_ref(),
        ComputeEvent::TollCallsAllowed(allowed) => Some(&allowed.subject.customer),
        ComputeEvent::CustomerTollFraudSet(set) => Some(&set.customer),
        ComputeEvent::CertificateNamesGiven(given) => Some(&given.customer),
        ComputeEvent::CertificateChanged(changed) => Some(&changed.server.as_ref()?.customer),
        ComputeEvent::CallsRead(read) => Some(&read.customer),
        ComputeEvent::LimitsImposed(imposed) => Some(&imposed.customer),
        ComputeEvent::ServerLocationSet(set) => Some(&set.subject.customer),
        ComputeEvent::RecoveryPointLost(lost) => Some(&lost.subject.customer),
        ComputeEvent::TaskStarted(started) => Some(&started.subject.as_ref()?.customer),
        ComputeEvent::TaskEnded(ended) => Some(&ended.subject.as_ref()?.customer),
        _ => None,
    }
}

fn compute_action(event: &ComputeEvent) -> Option<&'static str> {
    if let ComputeEvent::TaskStarted(started) = event {
        return Some(match started.work {
            TaskKind::MakePool { .. } => "pool.add",
            TaskKind::ChangePool(PoolChange::Grow(_)) => "pool.grow",
            TaskKind::ChangePool(PoolChange::Remove) => "pool.remove",
            TaskKind::ChangePool(PoolChange::Scrub) => "pool.scrub",
            TaskKind::ChangePool(PoolChange::Replace { .. }) => "pool.replace-disk",
            TaskKind::Create { .. } | TaskKind::Clone { .. } | TaskKind::Restore { .. } => {
                "vps.add"
            }
            TaskKind::Delete => "vps.delete",
            TaskKind::Copy { .. } => "vps.copy",
            TaskKind::Move { .. } => "vps.move",
            TaskKind::Takeover { .. } => "vps.takeover",
            TaskKind::RestoreTest { .. } => "vps.drill",
            TaskKind::AddImage { .. } => "image.add",
            TaskKind::Snapshot { .. } => "vps.snapshot",
            TaskKind::Rollback { .. } => "vps.rollback",
            TaskKind::Restart => "vps.restart",
            TaskKind::Update { .. } => "vps.update",
            TaskKind::Stop { .. } => "vps.stop",
            TaskKind::Import => "vps.import",
            TaskKind::AdoptPool(_) => "pool.adopt",
            TaskKind::Tidy(_) => "dataset.tidy",
        });
    }
    if matches!(event, ComputeEvent::ServerLocationSet(set) if set.location != ServerLocation::AtSite)
    {
        return Some("site.failback");
    }
    if matches!(event, ComputeEvent::DrainSet(set) if !set.is_draining) {
        return Some("host.undrain");
    }
    matches!(event, ComputeEvent::ServerPowerSet(set) if !set.is_on).then_some("vps.stop")
}

/// The name of an audited event's action.
pub(crate) fn action_name(event: &Event) -> &'static str {
    let default_action = audit_spec(event.kind()).map_or("", |audited| audited.action);
    match (event, as_account_event(event)) {
        (Event::Compute(event), _) => compute_action(event).unwrap_or(default_action),
        (Event::Access(AccessEvent::SessionsEnded(ended)), _)
            if ended.cause == SessionEnd::SignedOut =>
        {
            "session.sign-out"
        }
        (Event::Denylist(DenylistEvent::AddressDelisted(delisted)), _)
            if delisted.list == AddressList::Deny =>
        {
            "address.unblock"
        }
        (_, Some(AccountEvent::RoleDefined(defined))) if defined.before.is_some() => "role.change",
        (_, Some(AccountEvent::UserChanged(changed)))
            if changed.before.status != changed.after.status =>
        {
            match changed.after.status {
                UserStatus::Active => "user.activate",
                UserStatus::Suspended => "user.suspend",
            }
        }
        (_, Some(AccountEvent::RequestNoted(noted))) => {
            let request = noted.caller.request.as_deref();
            match request.map(|request| (request.method.as_bytes(), request.route.as_bytes())) {
                Some((b"POST", b"/session")) => "session.sign-in",
                Some((b"GET", b"/audit/export")) => "audit.export",
                // These actions do not come through the API: no route has these paths.
                Some((b"SSH", b"support/open")) => "support.open",
                Some((b"SSH", b"support/sign-in")) => "support.sign-in",
                Some((b"SSH", b"support/close")) => "support.close",
                _ if noted.status >= 400 => "request.refuse",
                Some((b"POST", b"/one-time-passwords")) => ONE_TIME_PASSWORD,
                _ => default_action,
            }
        }
        _ => default_action,
    }
}

/// The address or network that an event blocks or lists.
pub(crate) fn affected_network(event: &Event) -> Option<IpNet> {
    let Event::Denylist(event) = event else {
        return None;
    };
    Some(match event {
        DenylistEvent::AddressBlocked(event) => network_of(event.source, event.scope),
        DenylistEvent::AddressReleased(event) => event.source.into(),
        DenylistEvent::AddressDenied(event) => event.network,
        DenylistEvent::AddressAllowed(event) => event.network,
        DenylistEvent::AddressDelisted(event) => event.network,
    })
}

/// What an event is about, the main target first.
pub(crate) fn targets(event: &Event) -> Vec<Target> {
    if let Some(network) = affected_network(event) {
        return vec![Target {
            kind: "address",
            name: format_network(&network),
        }];
    }
    for (kind, name) in [
        (Kind::SettingsChanged, "firewall"),
        (Kind::AuditRetentionSet, "audit"),
        (Kind::OldEventsExpire, "audit"),
        (Kind::MailServerSet, "mail"),
        (Kind::NotificationsSet, "notifications"),
    ] {
        if event.kind() == kind {
            return vec![Target {
                kind: "settings",
                name: name.to_owned(),
            }];
        }
    }
    let fields = event.fields();
    let mut targets = Vec::new();
    for (name, kind) in audit_spec(event.kind())
        .into_iter()
        .flat_map(|audited| audited.targets)
    {
        let values = fields.iter().filter(|field| field.name == *name);
        targets.extend(
            values
                .flat_map(|field| display_texts(&field.value))
                .map(|name| Target { kind, name }),
        );
    }
    targets
}

/// An action's first target, or the event's kind if it has none; `None` if the event is not
/// audited.
pub(crate) fn main_target(event: &Event) -> Option<Target> {
    let by_kind = || Target {
        kind: "settings",
        name: event.kind().name().to_owned(),
    };
    is_audited(event).then(|| targets(event).into_iter().next().unwrap_or_else(by_kind))
}

/// A value as texts that are safe to show: one text for a single value, or one per item of a list.
pub(crate) fn display_texts(value: &Value) -> Vec<String> {
    match value {
        Value::Word(word) => vec![word.clone()],
        Value::Text(text) => vec![text.visible()],
        Value::List(items) => items.iter().flat_map(display_texts).collect(),
    }
}
