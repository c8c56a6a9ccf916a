//! Which notifications the cluster sends, and which of them a user wants.

use serde::{Deserialize, Serialize};

words! {
    WebhookForm { Json = "json", Slack = "slack", Discord = "discord" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Notifications {
    /// Off: only mails about a user's own account are sent.
    pub enabled: bool,
    #[cfg_attr(feature = "schemas", schemars(length(max = 32)))]
    pub recipients: Vec<String>,
    pub each_attack: bool,
    pub daily_summary: bool,
    /// When the summary of the day before is sent, such as 07:00.
    pub daily_at: String,
    /// An IANA name, such as Europe/Sarajevo.
    pub time_zone: String,
    /// Where links lead; empty: to the host that sends. Changing it needs mail.edit.
    pub console_url: String,
    pub webhook_form: WebhookForm,
    /// Without one no mail is sent. It is ignored in a request.
    pub has_mail_server: bool,
}

/// Fields that are left out stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(default))]
#[serde(deny_unknown_fields)]
pub struct PutNotifications {
    /// Off: only mails about a user's own account are sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub enabled: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "Vec<String>", length(max = 32)))]
    pub recipients: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub each_attack: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub daily_summary: Option<bool>,
    /// When the summary of the day before is sent, such as 07:00.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub daily_at: Option<String>,
    /// An IANA name, such as Europe/Sarajevo.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub time_zone: Option<String>,
    /// Where links lead; empty: to the host that sends. Changing it needs mail.edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub console_url: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "WebhookForm"))]
    pub webhook_form: Option<WebhookForm>,
    /// Without one no mail is sent. It is ignored in a request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub has_mail_server: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MailChoice {
    pub each_attack: bool,
    pub daily_summary: bool,
    /// Whether the user gets mails about alerts; a customer gets those of his own servers. If it is
    /// left out, it stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alerts: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MailChoiceShown {
    pub each_attack: bool,
    pub daily_summary: bool,
    pub has_mail_server: bool,
    /// Whether the user may know of attacks.
    pub may_choose: bool,
    /// Whether the user gets mails about alerts.
    pub alerts: bool,
    /// Whether the user may know of alerts.
    pub may_choose_alerts: bool,
    #[cfg_attr(feature = "schemas", schemars(with = "MailChoice"))]
    pub cluster_sends: ClusterSends,
}

/// A [`MailChoice`] within an answer, where unknown members are ignored.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterSends {
    pub each_attack: bool,
    pub daily_summary: bool,
    pub alerts: bool,
}
