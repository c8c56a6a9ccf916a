//! Describes an event about users and their rights in one plain sentence.

use log_format::event::{
    AccountEvent, CallerIdentified, Factor, Person, RequestNoted, Text, UserChanged, UserSignedIn,
    UserStatus,
};

use crate::common::{counted, moment, quoted_name, quoted_text};

pub(crate) fn describe(event: &AccountEvent) -> String {
    match event {
        AccountEvent::CustomerCreated(new) => {
            format!("The customer {} was added.", quoted_name(&new.customer))
        }
        AccountEvent::CustomerRemoved(old) => {
            format!("The customer {} was removed.", quoted_name(&old.customer))
        }
        AccountEvent::CustomerSuspended(suspended) => {
            let what = if suspended.is_removed {
                "is being removed with all that it has"
            } else {
                "was suspended"
            };
            format!("The customer {} {what}.", quoted_name(&suspended.customer))
        }
        AccountEvent::CustomerResumed(resumed) => {
            format!(
                "The customer {} was resumed.",
                quoted_name(&resumed.customer)
            )
        }
        AccountEvent::RoleDefined(new) => {
            format!(
                "The role {} was {}.",
                quoted_name(&new.role.name),
                if new.before.is_some() {
                    "changed"
                } else {
                    "added"
                }
            )
        }
        AccountEvent::RoleRemoved(old) => {
            format!("The role {} was removed.", quoted_name(&old.role.name))
        }
        AccountEvent::UserCreated(new) => {
            format!(
                "The user {} was added with the role {}.",
                quoted_name(&new.profile.email),
                quoted_name(&new.profile.role)
            )
        }
        AccountEvent::UserChanged(event) => user_change_sentence(event),
        AccountEvent::UserRemoved(old) => user_sentence(&old.user, "was removed"),
        AccountEvent::PasswordLinkIssued(new) => user_sentence(
            &new.user,
            &format!(
                "may set a password through a link until {}",
                moment(new.link.until)
            ),
        ),
        AccountEvent::PasswordSet(set) if set.link.is_some() => {
            user_sentence(&set.user, "set a password through a link")
        }
        AccountEvent::PasswordSet(set) => user_sentence(&set.user, "changed the password"),
        AccountEvent::TotpEnrolled(new) => user_sentence(&new.user, "set up a second factor"),
        AccountEvent::TotpRemoved(old) => user_sentence(&old.user, "has no second factor any more"),
        AccountEvent::TotpFailed(failed) => {
            user_sentence(&failed.user, "gave a wrong second factor")
        }
        AccountEvent::UserSignedIn(event) => signed_in(event),
        AccountEvent::ApiTokenCreated(new) => user_sentence(
            &new.user,
            &format!("got the API token {}", quoted_name(&new.name)),
        ),
        AccountEvent::ApiTokensRevoked(old) => {
            format!(
                "Revoked {} of {}.",
                counted(old.tokens.len() as u64, "API token"),
                quoted_name(&old.user.email)
            )
        }
        AccountEvent::ApiTokensUsed(used) => {
            format!(
                "A host accepted {}.",
                counted(used.uses.len() as u64, "API token")
            )
        }
        AccountEvent::SessionsUsed(used) => {
            format!(
                "A host accepted {}.",
                counted(used.sessions.len() as u64, "session")
            )
        }
        AccountEvent::CallerIdentified(caller) => {
            let from = caller.user.as_ref().map(|user| quoted_name(&user.email));
            format!(
                "{} came from {}.",
                request_phrase(caller),
                from.as_deref().unwrap_or("a host's own administrator")
            )
        }
        AccountEvent::RequestNoted(RequestNoted {
            address,
            caller,
            code,
            ..
        }) => {
            let outcome = if code.is_empty() {
                "succeeded".to_owned()
            } else {
                format!("failed: {}", quoted_text(code))
            };
            format!("{} from {address} {outcome}.", request_phrase(caller))
        }
        AccountEvent::OldEventsExpire(_) => {
            "The routine and the automatic blocks that earlier versions wrote now expire, too."
                .to_owned()
        }
        AccountEvent::AuditRetentionSet(set) => {
            format!(
                "Audit records are kept for {}.",
                set.days
                    .map_or("ever".to_owned(), |days| format!("{days} days"))
            )
        }
    }
}

fn user_change_sentence(UserChanged { before, after, .. }: &UserChanged) -> String {
    let what = match after.status {
        status if status == before.status => "changed",
        UserStatus::Active => "activated",
        UserStatus::Suspended => "suspended",
    };
    format!("The user {} was {what}.", quoted_name(&after.email))
}

fn signed_in(event: &UserSignedIn) -> String {
    let factor_phrase = match event.factor {
        Factor::None => "",
        Factor::Step(_) => " with a second factor",
        Factor::RecoveryCode(_) => " with a recovery code",
    };
    user_sentence(
        &event.user,
        &format!("signed in from {}{factor_phrase}", event.began.address),
    )
}

fn user_sentence(person: &Person, what: &str) -> String {
    format!("The user {} {what}.", quoted_name(&person.email))
}

fn request_phrase(caller: &CallerIdentified) -> String {
    let line = caller
        .request
        .as_ref()
        .map(|request| [request.method.as_bytes(), request.path.as_bytes()].join(&b' '));
    line.map_or("The request".to_owned(), |line| {
        format!("The request {}", quoted_text(&Text::new(&line)))
    })
}
