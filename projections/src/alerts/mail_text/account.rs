//! Mails about a user's own account.

use log_format::envelope::Envelope;
use log_format::event::{
    AccessEvent, AccountEvent, Actor, ApiTokenCreated, ApiTokenId, Event, MailEvent, Person,
    Profile, Text, UserChanged,
};
use log_format::time::Timestamp;

use super::layout::RenderedMail;
use super::{Writer, visible};

const IF_NOT_YOU_NOTE: &str = "If this was not you or your administrator, change your password at once and tell an administrator.";

impl Writer<'_> {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "most events about accounts are not mailed"
    )]
    pub(super) fn account_mail(&self, entry: &Envelope, cause: &Event) -> Option<RenderedMail> {
        let Event::Account(event) = cause else {
            return None;
        };
        let (change_text, email) = match &**event {
            AccountEvent::ApiTokenCreated(created) => {
                return Some(self.token_created_mail(entry, created));
            }
            AccountEvent::PasswordSet(set) => ("your password was changed", &set.user.email),
            AccountEvent::PasswordLinkIssued(new) => {
                ("a link to set a new password was made", &new.user.email)
            }
            AccountEvent::TotpEnrolled(new) => ("a second factor was set up", &new.user.email),
            AccountEvent::TotpRemoved(old) => ("your second factor was removed", &old.user.email),
            AccountEvent::UserSignedIn(signed) => {
                ("a recovery code was used to sign in", &signed.user.email)
            }
            AccountEvent::ApiTokensRevoked(old) => {
                ("all your API tokens were revoked", &old.user.email)
            }
            AccountEvent::UserChanged(changed) => {
                ("your access was changed", &changed.before.email)
            }
            _ => return None,
        };
        let lead = format!(
            "In your Palisade account {}, {change_text}.",
            visible(email)
        );
        let mut mail = self
            .new_mail("Security Notification", entry.accepted_at, lead)
            .with_subject_detail(change_text);
        match &**event {
            AccountEvent::UserChanged(changed) => mail = with_changes(mail, changed),
            AccountEvent::UserSignedIn(signed) => {
                mail = mail.fact("IP Address", signed.began.address.to_string())
            }
            _ => {}
        }
        Some(
            self.with_caller(mail, entry)
                .note(IF_NOT_YOU_NOTE)
                .link("Open your account", self.url("/account")),
        )
    }

    fn token_created_mail(&self, entry: &Envelope, created: &ApiTokenCreated) -> RenderedMail {
        let lead = format!(
            "An API token was created for your Palisade account {}.",
            visible(&created.user.email)
        );
        let mail = self.token_mail(
            "API Token Created",
            created.token,
            &created.name,
            lead,
            entry.accepted_at,
        );
        let until = created
            .restrictions
            .until
            .map_or_else(|| "never".to_owned(), |at| self.calendar.describe(at));
        let rights = if created.restrictions.is_read_only {
            "read only"
        } else {
            "read and write"
        };
        self.with_caller(mail.fact("Rights", rights).fact("Expires", until), entry).note(
            "If this was not you, revoke the token now, change your password, and tell an administrator.",
        )
    }

    pub(super) fn token_expiry_mail(
        &self,
        id: ApiTokenId,
        name: &str,
        until: Timestamp,
        at: Timestamp,
    ) -> RenderedMail {
        let lead = format!(
            "One of your API tokens stops working on {}.",
            self.calendar.describe(until)
        );
        self.token_mail("API Token Expires Soon", id, name, lead, at)
            .note("If a script still uses it, create a new token and replace this one.")
    }

    fn token_mail(
        &self,
        title: &str,
        id: ApiTokenId,
        name: &str,
        lead: String,
        at: Timestamp,
    ) -> RenderedMail {
        let id = id.to_string();
        self.new_mail(title, at, lead)
            .fact("Name", visible(name))
            .fact(
                "Token ID",
                format!("ends in {}", id.get(4..).unwrap_or_default()),
            )
            .link("Open your API tokens", self.url("/account/tokens"))
    }

    pub(super) fn login_mail_for_event(
        &self,
        event: &MailEvent,
        link: Option<&str>,
        at: Timestamp,
    ) -> Option<RenderedMail> {
        let MailEvent::LoginOrdered(ordered) = event else {
            return None;
        };
        Some(self.login_mail(&ordered.user, link, at))
    }

    pub(super) fn login_mail(
        &self,
        person: &Person,
        link: Option<&str>,
        at: Timestamp,
    ) -> RenderedMail {
        let user = self.views.accounts.user(person.id);
        let greeting = if person.name.is_empty() {
            String::new()
        } else {
            format!(" {}", Text::new(person.name.as_bytes()).as_note())
        };
        let mail = self
            .new_mail(
                "Your Log-in Details",
                at,
                format!("Hello{greeting}, you have an account at Palisade."),
            )
            .fact("Console", self.console)
            .fact("E-mail", visible(&person.email))
            .fact(
                "Role",
                user.map(|user| user.profile.role.clone())
                    .unwrap_or_default(),
            )
            .fact("Customers", customers_text(&person.customers));
        let Some(secret) = link else {
            let note = "Your administrator gives you the password. It is never sent by mail.";
            return mail.note(note).link("Sign in", self.url("/"));
        };
        let until = user
            .and_then(|user| user.link.as_ref())
            .map(|link| self.calendar.describe(link.until));
        let until = until
            .map(|until| format!(", until {until}"))
            .unwrap_or_default();
        mail.note(format!("The link works once{until}. Do not pass it on."))
            .link(
                "Set your password",
                self.url(&format!("/set-password#{secret}")),
            )
    }

    /// Adds to a mail who requested the change in this log entry, from which address and at which
    /// host.
    fn with_caller(&self, mut mail: RenderedMail, entry: &Envelope) -> RenderedMail {
        for recorded in &entry.events {
            if let Event::Access(AccessEvent::ChangeRequested(request)) = &recorded.event {
                if let Actor::Administrator(name) = &request.by {
                    let is_user = name.as_bytes().contains(&b'@');
                    let by = if is_user {
                        name.visible()
                    } else {
                        "an administrator of the host".to_owned()
                    };
                    mail = mail.fact("By", by);
                }
                mail = mail.fact("IP Address", request.credential.address.to_string());
            }
        }
        mail.fact("Host", self.host_of(entry))
    }
}

fn with_changes(
    mail: RenderedMail,
    UserChanged { before, after, .. }: &UserChanged,
) -> RenderedMail {
    let changed = |field: fn(&Profile) -> String| match (field(before), field(after)) {
        (old, new) if old == new => String::new(),
        (old, new) => format!("{new} instead of {old}"),
    };
    mail.fact("E-mail", changed(|profile| visible(&profile.email)))
        .fact(
            "Status",
            changed(|profile| profile.status.name().to_owned()),
        )
        .fact("Role", changed(|profile| profile.role.clone()))
        .fact(
            "Customers",
            changed(|profile| customers_text(&profile.customers)),
        )
}

fn customers_text(names: &[String]) -> String {
    if names.is_empty() {
        "all".to_owned()
    } else {
        names.join(", ")
    }
}
