//! The author of a log entry, as recorded in that entry.

use std::net::IpAddr;

use log_format::envelope::Envelope;
use log_format::event::{
    AccessEvent, AccountEvent, Actor, AddressBlocked, AddressReleased, ApiTokenId, BlockReason,
    CallerIdentified, ChangeRequested, CredentialKind, DenylistEvent, Event, Kind, Person,
    ReleaseCause, Text, Value,
};

use super::action::{as_account_event, events};

/// How the author was identified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhoKind {
    /// A user, by password or session.
    User,
    /// A user's API token.
    Token,
    /// The command line of a host.
    Local,
    /// A session that a one-time password opened.
    OneTimePassword,
    /// The event has only a name.
    Named,
    /// The cluster itself.
    System,
    /// A client without valid credentials. If a user is named, it is the account that the client
    /// tried.
    Unauthenticated,
}

impl WhoKind {
    /// The name in API and exports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Token => "token",
            Self::Local => "local",
            Self::OneTimePassword => "one-time-password",
            Self::Named => "named",
            Self::System => "system",
            Self::Unauthenticated => "unauthenticated",
        }
    }
}

/// The author, as of the time of the entry. All texts are safe to show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Who {
    pub kind: WhoKind,
    pub user_id: Option<String>,
    /// The author's name, or the e-mail address of a user without a name.
    pub name: String,
    pub email: Option<String>,
    /// The public name of the API token.
    pub token_id: Option<String>,
    /// The token's name, as chosen by its owner.
    pub token_name: Option<String>,
}

/// What an entry says about its author.
pub(super) struct Author<'a> {
    pub(super) kind: WhoKind,
    pub(super) user: Option<&'a Person>,
    pub(super) source: Option<IpAddr>,
    pub(super) caller: Option<&'a CallerIdentified>,
    name: Option<Text>,
    token: Option<ApiTokenId>,
}

impl<'a> Author<'a> {
    /// Determines the author from an entry and its main event.
    pub(super) fn of(envelope: &'a Envelope, main: &'a Event) -> Self {
        let mut author = Self::of_event(main);
        for event in events(envelope) {
            match (event, as_account_event(event)) {
                (Event::Access(AccessEvent::ChangeRequested(requested)), _) => {
                    author.apply_credential(requested)
                }
                (_, Some(AccountEvent::CallerIdentified(caller))) => author.apply_caller(caller),
                (_, Some(AccountEvent::RequestNoted(noted))) => {
                    noted
                        .requested
                        .iter()
                        .for_each(|requested| author.apply_credential(requested));
                    author.apply_caller(&noted.caller);
                }
                // The leader writes the entry on behalf of the user who requested the batch.
                _ if event.kind() == Kind::BatchAdvanced => author = Self::of_event(event),
                _ => {}
            }
        }
        author
    }

    fn of_event(event: &'a Event) -> Self {
        let name = named_author(event);
        let (kind, user, source) = match (event, as_account_event(event)) {
            (Event::Access(AccessEvent::SignedIn(began)), _) => {
                (WhoKind::OneTimePassword, None, Some(began.address))
            }
            (Event::Access(AccessEvent::SignInsFailed(failed)), _) => (
                WhoKind::Unauthenticated,
                None,
                failed.addresses.first().copied(),
            ),
            (_, Some(AccountEvent::UserSignedIn(event))) => {
                (WhoKind::User, Some(&event.user), Some(event.began.address))
            }
            (_, Some(AccountEvent::PasswordSet(set))) if set.link.is_some() => {
                (WhoKind::User, Some(&set.user), None)
            }
            (_, Some(AccountEvent::TotpFailed(failed))) => {
                (WhoKind::Unauthenticated, Some(&failed.user), None)
            }
            (_, Some(AccountEvent::RequestNoted(noted))) => {
                (WhoKind::Unauthenticated, None, Some(noted.address))
            }
            _ if name.is_some() => (WhoKind::Named, None, None),
            _ => (WhoKind::System, None, None),
        };
        Self {
            kind,
            user,
            source,
            caller: None,
            name,
            token: None,
        }
    }

    fn apply_credential(&mut self, ChangeRequested { by, credential }: &ChangeRequested) {
        self.kind = match credential.kind {
            CredentialKind::Session => WhoKind::OneTimePassword,
            CredentialKind::LocalToken => WhoKind::Local,
            CredentialKind::UserSession => WhoKind::User,
            CredentialKind::ApiToken => WhoKind::Token,
        };
        self.source = Some(credential.address);
        self.token =
            (self.kind == WhoKind::Token).then(|| ApiTokenId::from_credential(credential.id));
        if let Actor::Administrator(name) = by {
            self.name = Some(name.clone());
        }
    }

    fn apply_caller(&mut self, caller: &'a CallerIdentified) {
        self.caller = Some(caller);
        self.user = caller.user.as_ref().or(self.user);
    }

    /// The author as text.
    pub(super) fn to_who(&self) -> Who {
        let visible = |text: &String| Text::new(text.as_bytes()).visible();
        let email = self.user.map(|user| visible(&user.email));
        let name = self
            .user
            .map(|user| Text::new(user.name.as_bytes()).as_note())
            .filter(|name| !name.is_empty());
        let name = name
            .or_else(|| email.clone())
            .or_else(|| self.name.as_ref().map(Text::visible));
        Who {
            kind: self.kind,
            user_id: self.user.map(|user| user.id.to_string()),
            name: name.unwrap_or_else(|| self.kind.name().to_owned()),
            email,
            token_id: self.token.map(|token| token.to_string()),
            token_name: self
                .caller
                .and_then(|caller| caller.token_name.as_ref())
                .map(visible),
        }
    }
}

/// The user that an event names as its author.
fn named_author(event: &Event) -> Option<Text> {
    // A search reads millions of these two events, and formatting their fields would dominate its
    // time.
    if let Event::Denylist(
        DenylistEvent::AddressBlocked(AddressBlocked {
            reason: BlockReason::Attack { .. },
            ..
        })
        | DenylistEvent::AddressReleased(AddressReleased {
            cause: ReleaseCause::Expired,
            ..
        }),
    ) = event
    {
        return None;
    }
    let by = event
        .fields()
        .into_iter()
        .find(|field| field.name == "by")?;
    if let Value::Text(name) = by.value {
        Some(name)
    } else {
        None
    }
}
