//! What an event changed, field by field.

use log_format::event::{AccountEvent, Event, Field, Kind, MailEvent};
use log_format::readers::HIDDEN;

use super::action::{as_account_event, as_mail_event, display_texts};

/// The fields with which an event names its user.
const PERSON_FIELDS: [&str; 4] = ["user", "email", "name", "partitions"];

/// One field of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The target's name, if the record's targets changed in different ways.
    pub target_name: Option<String>,
    pub field: String,
    /// `None` if the field had no value, or the log does not record it.
    pub before: Option<String>,
    /// `None` if the value was removed.
    pub after: Option<String>,
}

impl Change {
    pub(super) fn set_to(field: &str, after: String) -> Self {
        Self {
            target_name: None,
            field: field.to_owned(),
            before: None,
            after: Some(after),
        }
    }

    fn of_field(Field { name, value }: &Field) -> Self {
        Self::set_to(name, display_texts(value).join(", "))
    }

    fn reversed(self) -> Self {
        Self {
            before: self.after,
            after: self.before,
            ..self
        }
    }
}

/// The changes that an event states by itself.
pub(super) fn changes(event: &Event) -> Vec<Change> {
    let kind = event.kind();
    if kind == Kind::ChangeRequested {
        return Vec::new();
    }
    let Some(audited) = kind.audit() else {
        return Vec::new();
    };
    let all_fields: Vec<Change> = event.fields().iter().map(Change::of_field).collect();
    let is_author_or_target =
        |field: &str| field == "by" || audited.targets.iter().any(|target| target.field == field);
    let fields = all_fields
        .iter()
        .filter(|change| !is_author_or_target(&change.field))
        .cloned();
    let non_user_fields = fields
        .clone()
        .filter(|change| !PERSON_FIELDS.contains(&change.field.as_str()));
    // An event with an old and a new state separates their fields by a field named `state`.
    let mut states = all_fields.split(|change| change.field == "state");
    let hidden = |field| Change::set_to(field, HIDDEN.to_owned());
    match as_account_event(event) {
        Some(AccountEvent::UserChanged(_)) => differences(states.nth(1), states.next()),
        Some(AccountEvent::RoleDefined(defined)) if defined.before.is_some() => {
            differences(states.next_back(), states.next())
        }
        Some(AccountEvent::UserCreated(_)) => fields.collect(),
        Some(AccountEvent::UserRemoved(_) | AccountEvent::RoleRemoved(_)) => {
            fields.map(Change::reversed).collect()
        }
        Some(AccountEvent::PasswordSet(_)) => non_user_fields.chain([hidden("password")]).collect(),
        Some(AccountEvent::TotpEnrolled(_)) => {
            non_user_fields.chain([hidden("second_factor")]).collect()
        }
        Some(AccountEvent::TotpRemoved(_)) => vec![hidden("second_factor").reversed()],
        Some(AccountEvent::AuditRetentionSet(_)) => {
            differences(all_fields.get(1..), all_fields.get(..1))
        }
        Some(AccountEvent::RequestNoted(_)) => Vec::new(),
        Some(_) => non_user_fields.collect(),
        None if matches!(kind, Kind::MailServerSet | Kind::NotificationsSet) => {
            let has_password = matches!(as_mail_event(event), Some(MailEvent::ServerSet(set)) if set.changes_password());
            let mut changes = differences(states.next_back(), states.next());
            if has_password {
                changes.push(hidden("password"));
            }
            changes
        }
        None if kind == Kind::ServerChanged => differences(states.next_back(), states.next()),
        None if matches!(event, Event::Compute(_)) => {
            fields.filter(|change| change.field != "id").collect()
        }
        None if as_mail_event(event).is_some() => non_user_fields.collect(),
        None if kind == Kind::SettingsChanged => fields.map(name_rule_as_field).collect(),
        None if kind == Kind::AddressReleased => {
            let state = Change {
                before: Some("true".to_owned()),
                ..Change::set_to("blocked", "false".to_owned())
            };
            [state].into_iter().chain(fields).collect()
        }
        None if kind == Kind::AddressDelisted => fields
            .map(|change| {
                if change.field == "list" {
                    change.reversed()
                } else {
                    change
                }
            })
            .collect(),
        None => fields.collect(),
    }
}

/// Compares the same fields of two states.
fn differences(before: Option<&[Change]>, after: Option<&[Change]>) -> Vec<Change> {
    let pairs = before
        .unwrap_or_default()
        .iter()
        .zip(after.unwrap_or_default());
    let changed = pairs.filter(|(old, new)| old.after != new.after);
    changed
        .map(|(old, new)| Change {
            before: old.after.clone(),
            ..new.clone()
        })
        .collect()
}

/// Each rule's mode is a setting of its own.
fn name_rule_as_field(change: Change) -> Change {
    match change
        .after
        .as_deref()
        .and_then(|value| value.split_once('/'))
    {
        Some((rule, mode)) if change.field == "rule" => {
            Change::set_to(&format!("rules.{rule}"), mode.to_owned())
        }
        Some(_) | None => change,
    }
}
