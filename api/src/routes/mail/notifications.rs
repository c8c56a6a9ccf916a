//! Which notifications the cluster sends, and which of them a user wants.

use api_types::access::Written;
use api_types::cluster::{self, ClusterSends, MailChoiceShown, PutNotifications};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{
    AlertMailsChosen, MailChoice, MailChosen, Notifications, NotificationsSet, Privilege,
    WebhookForm,
};
use projections::access::User;
use projections::common::normalise_email;
use projections::mail::may_get_alerts;
use projections::model::CommandBody;

use crate::authorize::no_leader_error;
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_NOTIFICATIONS, show),
    bind!(routes::CHANGE_NOTIFICATIONS, change),
    bind!(routes::SHOW_OWN_NOTIFICATIONS, |call| show_choice(
        call,
        Call::own_user
    )),
    bind!(routes::CHOOSE_OWN_NOTIFICATIONS, |call, body| set_choice(
        call,
        body,
        Call::own_user
    )),
    bind!(routes::SHOW_USER_NOTIFICATIONS, |call| show_choice(
        call,
        Call::path_user
    )),
    bind!(routes::CHOOSE_USER_NOTIFICATIONS, |call, body| set_choice(
        call,
        body,
        Call::path_user
    )),
];

async fn show(mut call: Call) -> Result<Reply<cluster::Notifications>, ApiError> {
    let context = read_present(&mut call).await?;
    let (settings, has_server) = context.view(|views| {
        (
            views.mail.notifications.clone(),
            views.mail.server.is_some(),
        )
    });
    context.json(&cluster::Notifications {
        daily_at: settings.daily_at(),
        enabled: settings.is_enabled,
        recipients: settings.recipients,
        each_attack: settings.each_attack,
        daily_summary: settings.daily_summary,
        time_zone: settings.time_zone,
        console_url: settings.console_url,
        webhook_form: settings.webhook_form.name().into(),
        has_mail_server: has_server,
    })
}

async fn change(
    mut call: Call,
    body: JsonBody<PutNotifications>,
) -> Result<Reply<Written>, ApiError> {
    let form: PutNotifications = call.json(body).await?;
    // Catch up first, so that the unchanged fields are not taken from a stale state.
    call.app
        .ports
        .reads
        .confirm()
        .await
        .ok_or_else(no_leader_error)?;
    let before = call.app.ports.reads.views().mail.notifications.clone();
    let old = before.clone();
    let text = |new: Option<String>, old| new.map_or(old, |new| new.trim().to_owned());
    let after = Notifications {
        is_enabled: form.enabled.unwrap_or(old.is_enabled),
        recipients: form.recipients.map_or(old.recipients, |new| {
            new.iter().map(|address| normalise_email(address)).collect()
        }),
        each_attack: form.each_attack.unwrap_or(old.each_attack),
        daily_summary: form.daily_summary.unwrap_or(old.daily_summary),
        daily_minute: form
            .daily_at
            .as_deref()
            .map_or(Ok(old.daily_minute), parse_minute_of_day)?,
        time_zone: text(form.time_zone, old.time_zone),
        console_url: text(form.console_url, old.console_url),
        webhook_form: form
            .webhook_form
            .map_or(Ok(old.webhook_form), |new| parse_webhook_form(new.as_str()))?,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(NotificationsSet { after, before }))
            .await?,
    )
}

fn parse_minute_of_day(text: &str) -> Result<u16, ApiError> {
    let below = |digits: &str, end: u16| digits.parse::<u16>().ok().filter(|number| *number < end);
    let parts = text
        .trim()
        .split_once(':')
        .filter(|(_, minute)| minute.len() == 2);
    parts
        .and_then(|(hour, minute)| Some(below(hour, 24)? * 60 + below(minute, 60)?))
        .ok_or_else(|| {
            ApiError::invalid_field(
                "daily_at",
                format!(
                    "'{}' is not a time of day such as 07:00",
                    text.escape_debug()
                ),
            )
        })
}

fn parse_webhook_form(name: &str) -> Result<WebhookForm, ApiError> {
    WebhookForm::from_name(name).ok_or_else(|| {
        ApiError::invalid_field(
            "webhook_form",
            format!("'{}' is not json, slack or discord", name.escape_debug()),
        )
    })
}

/// Finds the user that a request is about.
type FindUser = fn(&Call) -> Result<User, ApiError>;

async fn show_choice(
    mut call: Call,
    find_user: FindUser,
) -> Result<Reply<MailChoiceShown>, ApiError> {
    let context = read_present(&mut call).await?;
    let user = find_user(&call)?;
    context.json(&context.view(|views| {
        let choice = views.mail.choice_of(&user);
        let settings = &views.mail.notifications;
        let is_on = settings.is_enabled && views.mail.server.is_some();
        let may_choose_alerts = may_get_alerts(&views.accounts, &user);
        MailChoiceShown {
            each_attack: choice.each_attack,
            daily_summary: choice.daily_summary,
            has_mail_server: views.mail.server.is_some(),
            may_choose: views
                .accounts
                .rights_of(&user, None)
                .require_for_own_customers(Privilege::SipRead)
                .is_ok(),
            alerts: may_choose_alerts && views.recipients().wants_alerts(&user),
            may_choose_alerts,
            cluster_sends: ClusterSends {
                alerts: is_on,
                each_attack: is_on && settings.each_attack,
                daily_summary: is_on && settings.daily_summary,
            },
        }
    }))
}

async fn set_choice(
    mut call: Call,
    body: JsonBody<cluster::MailChoice>,
    find_user: FindUser,
) -> Result<Reply<Written>, ApiError> {
    let user = find_user(&call)?.person();
    let cluster::MailChoice {
        each_attack,
        daily_summary,
        alerts,
    } = call.json(body).await?;
    let alerts = alerts.map(|is_wanted| {
        CommandBody::mail(AlertMailsChosen {
            user: user.clone(),
            is_wanted,
        })
    });
    let attacks = CommandBody::mail(MailChosen {
        user,
        choice: MailChoice {
            each_attack,
            daily_summary,
        },
    });
    let command = CommandBody::together(alerts.into_iter().chain([attacks]));
    respond::written(StatusCode::OK, call.submit(command).await?)
}
