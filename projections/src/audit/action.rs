//! The audited action of an entry, and its targets. The table of events has the default for each
//! kind; here are the rules that depend on an event's values.

use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AccessEvent, AccountEvent, AddressList, ComputeEvent, DenylistEvent, Event, Kind, MailEvent,
    PoolChange, ServerLocation, SessionEnd, TargetField, TaskKind, UserStatus, Value, network_of,
};

use crate::common::format_network;

/// The object that an audited action applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// Such as `address`, `user` or `settings`.
    pub kind: &'static str,
    /// The target's name, safe to show.
    pub name: String,
}

/// The action of a request for a one-time password.
pub(crate) const ONE_TIME_PASSWORD: &str = "password.issue-one-time";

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
    !is_task_side_effect && !matches!(event, Event::Erased(_)) && event.kind().audit().is_some()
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
    let default_action = event.kind().audit().map_or("", |audited| audited.action);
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
    for TargetField { kind, field: name } in event
        .kind()
        .audit()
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
