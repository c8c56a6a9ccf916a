//! The routes of mail, notifications and the outbox.

use log_format::event::Privilege;

use super::{
    Audit, ErrorCase, JsonBody, NoBody, NoQuery, PageQuery, Parameter, Permission, Route, UrlQuery,
};
use crate::access::Written;
use crate::cluster::{
    Letter, MailChoice, MailChoiceShown, MailSettings, Notifications, Outbox, PostLoginMail,
    PostMailTest, PutMailServer, PutNotifications, Trial,
};

routes! {
    /// The mail server, without its password.
    pub const SHOW_MAIL_SERVER: Route<NoQuery, NoBody, MailSettings> = Route::get("/mail/server")
        .may(Privilege::SipRead)
        .reads_present();

    /// Sets the mail server.
    pub const SET_MAIL_SERVER: Route<NoQuery, JsonBody<PutMailServer>, Written> =
        Route::put("/mail/server")
        .may(Privilege::MailEdit)
        .merges();

    /// Removes the mail server and erases its password.
    pub const REMOVE_MAIL_SERVER: Route<NoQuery, NoBody, Written> = Route::delete("/mail/server")
        .may(Privilege::MailEdit);

    /// Sends a test mail from this host, and returns the dialogue with the server.
    pub const TEST_MAIL: Route<NoQuery, JsonBody<PostMailTest>, Trial> = Route::post("/mail/test")
        .may(Privilege::SettingsEdit)
        .audited(Audit::HostLog)
        .parameters(&[Parameter::Shared("IdempotencyKey")])
        .errors(&[ErrorCase::Shared(507, "DiskLow")]);

    /// A mail of one kind, with invented facts.
    pub const SHOW_MAIL_EXAMPLE: Route<NoQuery, NoBody, Letter> =
        Route::get("/mail/examples/{example}")
        .may(Privilege::SipRead)
        .parameters(&[
            Parameter::PathWithSchema(
                "example",
                "The kind.",
                r##"{"$ref": "#/components/schemas/MailExample"}"##,
            ),
        ])
        .errors(&[ErrorCase::Shared(503, "NotConfirmed")]);

    /// A day's summary as it would be mailed.
    pub const SHOW_SUMMARY_MAIL: Route<NoQuery, NoBody, Letter> =
        Route::get("/mail/summaries/{day}")
        .may(Privilege::SipRead)
        .parameters(&[Parameter::Path("day", "today, yesterday, or a date such as 2026-03-29.")])
        .errors(&[ErrorCase::Shared(503, "NotConfirmed")]);

    /// Mails log-in details to a user, never a password.
    pub const MAIL_LOGIN_DETAILS: Route<NoQuery, JsonBody<PostLoginMail>, Written> =
        Route::post("/users/{user}/login-mail")
        .may(Privilege::UserEdit);

    /// Posts a test message to the webhook from this host.
    pub const TEST_WEBHOOK: Route<NoQuery, NoBody, Trial> = Route::post("/webhook/test")
        .may(Privilege::SettingsEdit)
        .audited(Audit::HostLog)
        .parameters(&[Parameter::Shared("IdempotencyKey")])
        .errors(&[ErrorCase::Shared(507, "DiskLow")]);

    /// Which notifications are sent, and where.
    pub const SHOW_NOTIFICATIONS: Route<NoQuery, NoBody, Notifications> =
        Route::get("/notifications")
        .may(Privilege::SipRead)
        .reads_present();

    /// Changes the notifications.
    pub const CHANGE_NOTIFICATIONS: Route<NoQuery, JsonBody<PutNotifications>, Written> =
        Route::put("/notifications")
        .may(Privilege::SettingsEdit)
        .merges();

    /// The notifications that the caller gets.
    pub const SHOW_OWN_NOTIFICATIONS: Route<NoQuery, NoBody, MailChoiceShown> =
        Route::get("/me/notifications")
        .needs(Permission::SignedIn)
        .reads_present();

    /// Chooses the caller's notifications.
    pub const CHOOSE_OWN_NOTIFICATIONS: Route<NoQuery, JsonBody<MailChoice>, Written> =
        Route::put("/me/notifications")
        .needs(Permission::SignedIn);

    /// The notifications that a user gets.
    pub const SHOW_USER_NOTIFICATIONS: Route<NoQuery, NoBody, MailChoiceShown> =
        Route::get("/users/{user}/notifications")
        .may(Privilege::UserRead)
        .reads_present();

    /// Chooses a user's notifications.
    pub const CHOOSE_USER_NOTIFICATIONS: Route<NoQuery, JsonBody<MailChoice>, Written> =
        Route::put("/users/{user}/notifications")
        .may(Privilege::UserEdit);

    /// Mails and webhook messages that wait, have failed, or were sent last.
    pub const LIST_OUTBOX: Route<UrlQuery<PageQuery>, NoBody, Outbox> = Route::get("/outbox")
        .paged()
        .may(Privilege::LogRead)
        .reads_present();

    /// Tries all waiting and failed messages now.
    pub const RETRY_OUTBOX: Route<NoQuery, NoBody, Written> = Route::post("/outbox/retry")
        .may(Privilege::SettingsEdit);

    /// A mail of the outbox, without the secret of its link.
    pub const SHOW_OUTBOX_MAIL: Route<NoQuery, NoBody, Letter> = Route::get("/outbox/{message}")
        .may(Privilege::LogRead)
        .parameters(&[Parameter::Path("message", "Its id.")])
        .errors(&[ErrorCase::Shared(503, "NotConfirmed")]);
}
