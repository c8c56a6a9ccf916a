//! The mail server, tests of it and of the webhook, and previews of mails.

use serde::{Deserialize, Serialize};

words! {
    Encryption { Tls = "tls", StartTls = "starttls", None = "none" }
}

words! {
    OauthProvider { Microsoft = "microsoft", Google = "google" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MailSettings {
    pub server: Option<MailServer>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MailServer {
    pub host: String,
    pub port: u16,
    pub encryption: Encryption,
    /// Empty: the server asks for no sign-in.
    pub user: String,
    pub has_password: bool,
    /// The sender's e-mail address.
    pub from: String,
    /// Empty: each host greets with its full name, or else its address.
    pub ehlo_name: String,
    pub oauth: Option<MailOauth>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct MailOauth {
    pub provider: OauthProvider,
    /// Empty for Google, and for another token endpoint.
    pub tenant: String,
    pub client_id: String,
    pub token_url: String,
}

// No `Debug`: it would print the password.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutMailServer {
    /// A name or an address. A private one needs outside.allow, unless it is set at the shell of a
    /// host.
    pub host: String,
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u32", range(min = 1, max = 65_535))
    )]
    pub port: u16,
    pub encryption: Encryption,
    /// Left out or empty: no sign-in.
    #[serde(default)]
    pub user: String,
    /// With oauth, Microsoft's client secret or the text of Google's JSON file. Left out: the
    /// stored one, if host, port, user and oauth stay and encryption is not turned off. It is never
    /// shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    pub from: String,
    /// The name with which hosts greet the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ehlo_name: Option<String>,
    /// Sign in with OAuth 2; user is then the mailbox's address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oauth: Option<PutOauth>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(deny_unknown_fields)]
pub struct PutOauth {
    pub provider: OauthProvider,
    /// The tenant's ID or domain at Microsoft.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
    /// The ID of the app registration at Microsoft.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Left out: the provider's token endpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_url: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostMailTest {
    /// Left out: the caller, or the first recipient, or the sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The name of an example; left out: test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub example: Option<String>,
}

/// How a test of the mail server or the webhook went.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Trial {
    /// Whether the server took the message.
    pub accepted: bool,
    pub to: String,
    /// The host that sent it.
    pub host: String,
    pub error: Option<String>,
    /// SMTP lines: > sent, < received, * remarks. Password and body are left out.
    pub dialogue: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Letter {
    pub subject: String,
    pub text: String,
    pub html: String,
}

// No `Debug`: it would print the link's secret.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostLoginMail {
    /// The path of the user's newest link. Left out: the mail has no link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}
