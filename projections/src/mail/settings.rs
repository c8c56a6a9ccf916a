//! The rules for the mail server and the notifications.

use std::net::IpAddr;

use log_format::event::{
    CredentialKind, Encryption, MailOauth, MailServer, Notifications, OauthProvider, Text,
};

use crate::access::Caller;
use crate::common::url::WebUrl;
use crate::common::{Calendar, Refused, check_email, check_text};

/// The maximum number of recipients. A mailing list can reach more.
const MAX_RECIPIENTS: usize = 32;
/// The longest DNS name, in bytes.
const MAX_HOST_NAME_BYTES: usize = 253;
const MINUTES_A_DAY: u16 = 24 * 60;

/// Refuses a text that is not an e-mail address.
pub fn check_address(field: &'static str, address: &str) -> Result<(), Refused> {
    let advice = "is not an e-mail address such as ana@example.net";
    check_email(&address.to_lowercase()).map_err(|_| Refused::invalid(field, address, advice))
}

/// Validates a mail server, and returns it in the form in which the log stores it.
pub(super) fn checked_server(
    mut server: MailServer,
    before: Option<&MailServer>,
    by: &Caller,
) -> Result<MailServer, Refused> {
    let MailServer {
        host,
        port,
        encryption,
        user,
        password,
        from,
        may_be_inside: _,
        ehlo_name,
        oauth,
    } = &server;
    if !is_host_name_or_address(host) {
        return Err(Refused::invalid(
            "host",
            host,
            "is not a name or address such as mail.example.net",
        ));
    }
    if *port == 0 {
        return Err(Refused::invalid(
            "port",
            "0",
            "is not a port; use 465 for tls or 587 for starttls",
        ));
    }
    check_text("user", user)?;
    check_address("from", from)?;
    if user.is_empty() != password.is_none() {
        return Err(Refused::invalid(
            "password",
            user,
            "is half a sign-in; give user and password, or neither",
        ));
    }
    if !(ehlo_name.is_empty()
        || is_host_name_or_address(ehlo_name) && ehlo_name.parse::<IpAddr>().is_err())
    {
        return Err(Refused::invalid(
            "ehlo_name",
            ehlo_name,
            "is not a name such as pbx.example.net",
        ));
    }
    oauth
        .iter()
        .try_for_each(|oauth| check_oauth(oauth, user))?;
    let before_if_same_server =
        before.filter(|before| (&before.host, before.port, &before.oauth) == (host, *port, oauth));
    let is_plain = |encryption| encryption == Encryption::None;
    let is_as_safe =
        |old: &MailServer| old.user == *user && is_plain(*encryption) <= is_plain(old.encryption);
    // Otherwise a caller could have the stored password sent to a server of their own, and read it
    // there.
    if password.is_some()
        && before.is_some_and(|old| old.password == *password)
        && !before_if_same_server.is_some_and(is_as_safe)
    {
        let advice =
            "would get the stored password in another way than before; give the password again";
        return Err(Refused::invalid("password", host, advice));
    }
    let is_at_shell = by
        .credential
        .is_none_or(|credential| credential.kind == CredentialKind::LocalToken);
    server.may_be_inside = is_at_shell
        || before_if_same_server
            .is_some_and(|before_if_same_server| before_if_same_server.may_be_inside);
    Ok(server)
}

fn check_oauth(
    MailOauth {
        provider,
        token_url,
        client_id,
    }: &MailOauth,
    user: &str,
) -> Result<(), Refused> {
    check_address("user", user)?;
    check_text("client_id", client_id)?;
    if *provider == OauthProvider::Microsoft && client_id.is_empty() {
        let advice = "is empty; give the application (client) ID of the app registration";
        return Err(Refused::invalid("client_id", client_id, advice));
    }
    if !is_plain_url(token_url) {
        let advice = "is not a token endpoint such as https://oauth2.googleapis.com/token";
        return Err(Refused::invalid("token_url", token_url, advice));
    }
    Ok(())
}

/// Whether a text is a URL without a query, which could hold a secret.
fn is_plain_url(url: &str) -> bool {
    let is_plain = url.len() <= Text::MAX_LENGTH && url.is_ascii() && !url.contains(['?', '#']);
    is_plain && WebUrl::parse(url.as_bytes()).is_ok()
}

/// Validates the notification settings, and returns them in the form in which the log stores them.
pub(super) fn checked_notifications(mut wanted: Notifications) -> Result<Notifications, Refused> {
    wanted.recipients.sort();
    wanted.recipients.dedup();
    wanted
        .recipients
        .iter()
        .try_for_each(|address| check_address("recipients", address))?;
    if let Some(extra) = wanted.recipients.get(MAX_RECIPIENTS) {
        let advice = format!("is too many; name {MAX_RECIPIENTS} at most, or a mailing list");
        return Err(Refused::invalid("recipients", extra, advice));
    }
    if wanted.daily_minute >= MINUTES_A_DAY {
        return Err(Refused::invalid(
            "daily_at",
            &wanted.daily_at(),
            "is not a time of day such as 07:00",
        ));
    }
    let advice = "is not a time zone; use a name such as Europe/Sarajevo or UTC";
    let zone = Calendar::named(&wanted.time_zone);
    zone.ok_or_else(|| Refused::invalid("time_zone", &wanted.time_zone, advice))?
        .name()
        .clone_into(&mut wanted.time_zone);
    let url = wanted.console_url.trim_end_matches('/').to_owned();
    if !(url.is_empty() || is_plain_url(&url)) {
        let advice = "is not the address of a console, such as https://pbx.example.net:8443";
        return Err(Refused::invalid("console_url", &url, advice));
    }
    Ok(Notifications {
        console_url: url,
        ..wanted
    })
}

fn is_host_name_or_address(host: &str) -> bool {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    let is_label = |label: &str| !label.is_empty() && label.chars().all(is_letter);
    host.parse::<IpAddr>().is_ok()
        || (host.len() <= MAX_HOST_NAME_BYTES && host.split('.').all(is_label))
}
