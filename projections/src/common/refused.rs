//! Why a caller may not do something, or a change of users, roles and tokens is refused.

use std::net::IpAddr;

use log_format::event::Text;
use log_format::ids::HostId;
use thiserror::Error;

use super::limits::MAX_API_TOKENS;
use super::refusal_text::RefusalText;

/// No client sees this code, so the API's document leaves it out.
const UNPROBED_CODE: &str = "address_unprobed";

const SET_MAIL_SERVER: &str = "set one with `palisade mail set`";

/// A refusal by the rules of access.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refused {
    /// The caller reaches the object, but may not do this with it.
    #[error("{0}")]
    Forbidden(String),
    /// The object does not exist, or is outside the caller's partitions.
    #[error("there is no {0} {name} that you can see", name = quoted(.1))]
    NotFound(&'static str, String),
    /// The object is in the partition `system`, which the caller does not reach.
    #[error(
        "hosts and the cluster's protection are the provider's; name a customer of yours for its blocks and lists"
    )]
    OutsideSystem,
    /// The caller's token opens nothing.
    #[error(
        "this API token is unknown, revoked, expired, or not for this address; create a new one"
    )]
    TokenEnded,
    /// A value is not allowed.
    #[error("{field}: {} {advice}", quoted(.value))]
    Invalid {
        field: &'static str,
        value: String,
        /// What is wrong with it, and a right form.
        advice: RefusalText,
    },
    /// The name is taken.
    #[error("the {0} {name} exists already", name = quoted(.1))]
    Exists(&'static str, String),
    /// The cluster has as many as it can hold.
    #[error("the cluster has {1} {0}, which is the limit; remove some first")]
    Full(&'static str, usize),
    /// Other objects name it.
    #[error("{name} still has {1}; move or remove them first", name = quoted(.0))]
    InUse(String, &'static str),
    /// It comes with Palisade.
    #[error("{} is built in and cannot be changed; add one of your own", quoted(.0))]
    BuiltIn(String),
    /// The cluster would have no administrator.
    #[error("{} is the last active administrator; add another one first", quoted(.0))]
    LastAdministrator(String),
    /// The user is suspended.
    #[error("{} is suspended; activate the user first", quoted(.0))]
    Suspended(String),
    /// The user's partition is suspended.
    #[error("the customer {} is suspended; ask your provider", quoted(.0))]
    CustomerSuspended(String),
    /// Another change of the user came first.
    #[error("{} was changed in the meantime; try again", quoted(.0))]
    Changed(String),
    /// The user has all tokens that one may have.
    #[error("a user may have {MAX_API_TOKENS} API tokens; revoke a token first")]
    TokenLimit,
    /// The same for an unknown user, a suspended one and a wrong password.
    #[error("the e-mail address or the password is wrong")]
    WrongPassword,
    /// The second factor is not accepted.
    #[error(
        "this code is wrong or was used; wait for the next one. After 8 wrong codes, use a recovery code"
    )]
    WrongCode,
    /// The link sets no password.
    #[error("this link is unknown, used or expired; ask an administrator for a new one")]
    LinkVoid,
    /// The state of a host or a virtual server is against it: a code, and what helps.
    #[error("{1}")]
    Conflict(&'static str, RefusalText),
    /// A mail cannot be sent.
    #[error("the cluster has no mail server; {SET_MAIL_SERVER}")]
    NoMailServer,
    /// The API probes the address and sends the command again, so no client sees this.
    #[error("{} has yet to be probed", .0.address)]
    Unprobed(Unprobed),
}

/// An address that a command would take, and that has yet to be probed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unprobed {
    /// The server's host.
    pub host: HostId,
    pub address: IpAddr,
    /// The name of its network.
    pub network: String,
}

impl Refused {
    /// The stable code for programs.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Forbidden(_) => "forbidden",
            Self::NotFound(..) | Self::OutsideSystem => "not_found",
            Self::TokenEnded => "token_ended",
            Self::Invalid { .. } => "invalid_value",
            Self::Exists(..) => "already_exists",
            Self::Full(..) => "list_full",
            Self::InUse(..) => "still_in_use",
            Self::BuiltIn(_) => "built_in",
            Self::LastAdministrator(_) => "last_administrator",
            Self::Suspended(_) => "user_suspended",
            Self::CustomerSuspended(_) => "partition_suspended",
            Self::Changed(_) => "user_changed",
            Self::TokenLimit => "token_limit_reached",
            Self::WrongPassword => "wrong_password",
            Self::WrongCode => "wrong_code",
            Self::LinkVoid => "link_void",
            Self::Conflict(code, _) => code,
            Self::NoMailServer => "no_mail_server",
            Self::Unprobed(_) => UNPROBED_CODE,
        }
    }

    /// The part of the text that advises a command or an option.
    pub(crate) fn remedy(&self) -> Option<&str> {
        if let Self::Invalid { advice: text, .. } | Self::Conflict(_, text) = self {
            return text.remedy();
        }
        matches!(self, Self::NoMailServer).then_some(SET_MAIL_SERVER)
    }

    /// A refusal because of the state of a host or a server.
    pub fn conflict(code: &'static str, text: impl Into<RefusalText>) -> Self {
        Self::Conflict(code, text.into())
    }

    pub(crate) const fn field(&self) -> Option<&'static str> {
        if let Self::Invalid { field, .. } = self {
            Some(*field)
        } else {
            None
        }
    }

    pub(crate) fn invalid(
        field: &'static str,
        value: &str,
        advice: impl Into<RefusalText>,
    ) -> Self {
        Self::Invalid {
            field,
            value: value.to_owned(),
            advice: advice.into(),
        }
    }
}

/// A typed text in quotes, safe to show in an error.
pub fn quoted(text: &str) -> String {
    format!("'{}'", Text::new(text.as_bytes()).visible())
}
