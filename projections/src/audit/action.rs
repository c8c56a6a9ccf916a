//! Which events are audited, under what name, and what they are about.

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    AccessEvent, AccountEvent, AddressList, DenylistEvent, Event, Kind, MailEvent, SessionEnd, UserStatus,
    Value,
};

use crate::address::shown;
use crate::block_table::network_of;

/// What an action is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// Such as `address`, `user` or `settings`.
    pub kind: &'static str,
    /// Its name, safe to show.
    pub name: String,
}

/// How a kind of event is audited.
#[derive(Debug, Clone, Copy)]
pub(super) struct Audited {
    /// `resource.verb`. Exports hold these names, so they never change.
    action: &'static str,
    /// The fields that name targets, each with the target's kind.
    pub(super) targets: &'static [(&'static str, &'static str)],
}

const HOST: &[(&str, &str)] = &[("host", "host")];
const USER: &[(&str, &str)] = &[("email", "user")];
const FEED: &[(&str, &str)] = &[("feed", "feed")];
const ADDRESS: &[(&str, &str)] = &[("source", "address"), ("network", "address")];
const TOKENS: &[(&str, &str)] = &[("token", "token"), ("tokens", "token"), ("email", "user")];

/// `None`: the kind is an observation or bookkeeping, and no action.
pub(super) const fn audited(kind: Kind) -> Option<Audited> {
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
        Kind::FeedSubscribed => ("feed.subscribe", FEED),
        Kind::FeedUnsubscribed => ("feed.unsubscribe", FEED),
        Kind::FeedRefreshed | Kind::FeedFailed => ("feed.refresh", FEED),
        Kind::PartitionCreated => ("partition.add", &[("partition", "partition")]),
        Kind::PartitionRemoved => ("partition.remove", &[("partition", "partition")]),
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
        Kind::MailServerSet => ("mail.set-server", &[]),
        Kind::NotificationsSet => ("notifications.change", &[]),
        Kind::MailChosen => ("notifications.choose", USER),
        Kind::LoginMailOrdered => ("mail.send-login", USER),
        Kind::MessagesRetried => ("outbox.retry", &[]),
        Kind::RequestNoted => ("request.run", &[]),
        Kind::ChangeRequested => ("request.no-change", &[]),
        Kind::AttackObserved | Kind::StrikesCounted | Kind::NoteObserved => return None,
        Kind::ChapterCut | Kind::ChapterSealed | Kind::SealWitnessed | Kind::AttackRolledUp => return None,
        Kind::MessagesQueued | Kind::MessageClaimed | Kind::MessageSent | Kind::MessageFailed => return None,
        Kind::LogRanAhead | Kind::ApiTokensUsed | Kind::CallerIdentified => return None,
    };
    Some(Audited { action, targets })
}

/// The events of an entry.
pub(super) fn events(envelope: &Envelope) -> impl Iterator<Item = &Event> {
    envelope.events.iter().map(|recorded| &recorded.event)
}

/// The event that names an entry's record; `None` if it has no record. Some events also follow from
/// others, as a suspension revokes tokens and ends sessions.
pub(super) fn main_event(envelope: &Envelope) -> Option<&Event> {
    const FOLLOWING: [Kind; 6] = [
        Kind::AddressReleased,
        Kind::AddressDelisted,
        Kind::AddressAllowed,
        Kind::ApiTokensRevoked,
        Kind::SessionsEnded,
        Kind::ChangeRequested,
    ];
    let audited = events(envelope).filter(|event| audited(event.kind()).is_some());
    audited.min_by_key(|event| FOLLOWING.iter().position(|kind| *kind == event.kind()))
}

/// The event, if it is about users and their rights.
pub(super) fn account(event: &Event) -> Option<&AccountEvent> {
    if let Event::Account(event) = event { Some(event) } else { None }
}

/// The event, if it is about mail.
pub(super) fn mail(event: &Event) -> Option<&MailEvent> {
    if let Event::Mail(event) = event { Some(event) } else { None }
}

/// The name of an audited event's action.
pub(super) fn action(event: &Event) -> &'static str {
    let usual = audited(event.kind()).map_or("", |audited| audited.action);
    match (event, account(event)) {
        (Event::Access(AccessEvent::SessionsEnded(ended)), _) if ended.cause == SessionEnd::SignedOut => {
            "session.sign-out"
        }
        (Event::Denylist(DenylistEvent::AddressDelisted(gone)), _) if gone.list == AddressList::Deny => {
            "address.unblock"
        }
        (_, Some(AccountEvent::RoleDefined(defined))) if defined.before.is_some() => "role.change",
        (_, Some(AccountEvent::UserChanged(changed))) if changed.before.status != changed.after.status => {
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
                // No requests to the API: no route has these paths.
                Some((b"SSH", b"support/open")) => "support.open",
                Some((b"SSH", b"support/sign-in")) => "support.sign-in",
                Some((b"SSH", b"support/close")) => "support.close",
                _ if 400 <= noted.status => "request.refuse",
                _ => usual,
            }
        }
        _ => usual,
    }
}

/// The address or network that an event blocks or lists.
pub(super) fn network(event: &Event) -> Option<IpNet> {
    let Event::Denylist(event) = event else { return None };
    Some(match event {
        DenylistEvent::AddressBlocked(event) => network_of(event.source, event.scope),
        DenylistEvent::AddressReleased(event) => event.source.into(),
        DenylistEvent::AddressDenied(event) => event.network,
        DenylistEvent::AddressAllowed(event) => event.network,
        DenylistEvent::AddressDelisted(event) => event.network,
    })
}

/// What an event is about, the main target first.
pub(super) fn targets(event: &Event) -> Vec<Target> {
    if let Some(network) = network(event) {
        return vec![Target { kind: "address", name: shown(&network) }];
    }
    for (kind, name) in [
        (Kind::SettingsChanged, "firewall"),
        (Kind::AuditRetentionSet, "audit"),
        (Kind::MailServerSet, "mail"),
        (Kind::NotificationsSet, "notifications"),
    ] {
        if event.kind() == kind {
            return vec![Target { kind: "settings", name: name.to_owned() }];
        }
    }
    let (fields, mut targets) = (event.fields(), Vec::new());
    for (name, kind) in audited(event.kind()).into_iter().flat_map(|audited| audited.targets) {
        let values = fields.iter().filter(|field| field.name == *name);
        targets.extend(values.flat_map(|field| texts(&field.value)).map(|name| Target { kind, name }));
    }
    targets
}

/// A value as texts that are safe to show: one, or those of a list.
pub(super) fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::Word(word) => vec![word.clone()],
        Value::Text(text) => vec![text.visible()],
        Value::List(items) => items.iter().flat_map(texts).collect(),
    }
}
