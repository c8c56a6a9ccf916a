//! Routes that configure the mail server, test it and the webhook, and preview mails.

pub(super) mod notifications;
pub(super) mod outbox;

use api_types::access::Written;
use api_types::cluster::{
    self, Letter, MailSettings, PostLoginMail, PostMailTest, PutMailServer, PutOauth, Trial,
};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{
    Encryption, Feature, LoginMailOrdered, MailOauth, MailServer, MailServerSet, MailTestRefused,
    MailTested, OauthProvider,
};
use projections::alerts::{DayOfAttacks, EXAMPLES, RenderedMail, Writer};
use projections::common::{Calendar, Day, Refused};
use projections::mail::check_address;
use projections::mail::google_secret::GoogleSecret;
use projections::model::CommandBody;

use super::access::users::read_present;
use super::call::Call;
use super::respond::{self, Reply};
use super::route::{Binding, Unsuccessful, bind};
use crate::credentials;
use crate::error::{ApiError, Code};
use crate::ports::{DeliveryTest, MAIL_PASSWORD, MAILED_LINK};

/// The longest secret of an account in bytes. Google's file with a key of 4,096 bits has 4,000.
const MAX_PASSWORD_BYTES: usize = 8_192;
/// The prefix and the suffix of the URL of a tenant's token endpoint at Microsoft.
const MICROSOFT_TOKEN_URL_PARTS: (&str, &str) =
    ("https://login.microsoftonline.com/", "/oauth2/v2.0/token");
const GOOGLE_TOKEN_URL: &str = "https://oauth2.googleapis.com/token";

pub(super) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_MAIL_SERVER, show_mail_server),
    bind!(routes::SET_MAIL_SERVER, set_mail_server),
    bind!(routes::REMOVE_MAIL_SERVER, remove_mail_server),
    bind!(routes::TEST_MAIL, send_test_mail),
    bind!(routes::SHOW_MAIL_EXAMPLE, preview_example),
    bind!(routes::SHOW_SUMMARY_MAIL, preview_summary),
    bind!(routes::MAIL_LOGIN_DETAILS, send_login_mail),
    bind!(routes::TEST_WEBHOOK, test_webhook),
];

async fn show_mail_server(mut call: Call) -> Result<Reply<MailSettings>, ApiError> {
    let context = read_present(&mut call).await?;
    let server = context.view(|views| views.mail.server.clone());
    context.json(&MailSettings {
        server: server.map(without_password),
    })
}

fn without_password(server: MailServer) -> cluster::MailServer {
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
    } = server;
    let oauth = oauth.map(|oauth| {
        let MailOauth {
            provider,
            token_url,
            client_id,
        } = *oauth;
        let tenant = token_url
            .strip_prefix(MICROSOFT_TOKEN_URL_PARTS.0)
            .and_then(|rest| rest.strip_suffix(MICROSOFT_TOKEN_URL_PARTS.1));
        let tenant = tenant.unwrap_or_default().to_owned();
        cluster::MailOauth {
            provider: provider.name().into(),
            tenant,
            client_id,
            token_url,
        }
    });
    let encryption = encryption.name().into();
    let has_password = password.is_some();
    cluster::MailServer {
        host,
        port,
        encryption,
        user,
        has_password,
        from,
        ehlo_name,
        oauth,
    }
}

fn parse_oauth(
    PutOauth {
        provider,
        tenant,
        client_id,
        token_url,
    }: PutOauth,
) -> Result<MailOauth, ApiError> {
    let refuse = |field, value: &str, form| {
        ApiError::invalid_field(field, format!("'{}' is not {form}", value.escape_debug()))
    };
    let provider = OauthProvider::from_name(provider.as_str())
        .ok_or_else(|| refuse("provider", provider.as_str(), "microsoft or google"))?;
    let [tenant, client_id, token_url] =
        [tenant, client_id, token_url].map(|text| text.unwrap_or_default().trim().to_owned());
    let is_tenant = !tenant.is_empty()
        && tenant
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    let token_url = match provider {
        _ if !token_url.is_empty() => token_url,
        OauthProvider::Google => GOOGLE_TOKEN_URL.to_owned(),
        OauthProvider::Microsoft if is_tenant => {
            format!(
                "{}{tenant}{}",
                MICROSOFT_TOKEN_URL_PARTS.0, MICROSOFT_TOKEN_URL_PARTS.1
            )
        }
        OauthProvider::Microsoft => {
            return Err(refuse(
                "tenant",
                &tenant,
                "a tenant's ID or domain, such as example.onmicrosoft.com",
            ));
        }
    };
    Ok(MailOauth {
        provider,
        token_url,
        client_id,
    })
}

async fn set_mail_server(
    mut call: Call,
    body: JsonBody<PutMailServer>,
) -> Result<Reply<Written>, ApiError> {
    let PutMailServer {
        host,
        port,
        encryption,
        user,
        password,
        from,
        ehlo_name,
        oauth,
    } = call.secret_json(body).await?;
    let oauth = oauth.map(parse_oauth).transpose()?.map(Box::new);
    if let Some(secret) = &password
        && oauth
            .as_ref()
            .is_some_and(|oauth| oauth.provider == OauthProvider::Google)
    {
        GoogleSecret::read(secret).map_err(|advice| ApiError::invalid_field("password", advice))?;
    }
    let encryption = Encryption::from_name(encryption.as_str()).ok_or_else(|| {
        ApiError::invalid_field(
            "encryption",
            format!(
                "'{}' is not tls, starttls or none",
                encryption.as_str().escape_debug()
            ),
        )
    })?;
    let password = match password {
        Some(secret)
            if !(1..=MAX_PASSWORD_BYTES).contains(&secret.len()) || secret.contains('\0') =>
        {
            let advice = format!(
                "give 1 to {MAX_PASSWORD_BYTES} bytes, or leave it out to keep the stored one"
            );
            return Err(ApiError::invalid_field("password", advice));
        }
        Some(secret) => Some(
            call.app
                .ports
                .secrets
                .seal(secret.into_bytes(), MAIL_PASSWORD.to_owned())
                .await?,
        ),
        None => {
            let stored = stored_mail_server(&call)
                .await
                .ok()
                .and_then(|old| old.password);
            if user.is_empty() { None } else { stored }
        }
    };
    let host = host
        .trim()
        .trim_matches(['[', ']'])
        .trim_end_matches('.')
        .to_ascii_lowercase();
    let [user, from] = [user, from].map(|text| text.trim().to_owned());
    let ehlo_name = ehlo_name
        .unwrap_or_default()
        .trim()
        .trim_end_matches('.')
        .to_ascii_lowercase();
    let after = Some(MailServer {
        host,
        port,
        encryption,
        user,
        password,
        from,
        may_be_inside: false,
        ehlo_name,
        oauth,
    });
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(MailServerSet {
            after,
            before: None,
        }))
        .await?,
    )
}

async fn remove_mail_server(call: Call) -> Result<Reply<Written>, ApiError> {
    let removed = MailServerSet {
        after: None,
        before: None,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(removed)).await?,
    )
}

/// The mail server's settings, read after catching up with changes made through other hosts.
fn stored_mail_server(
    call: &Call,
) -> impl Future<Output = Result<MailServer, Refused>> + Send + use<> {
    let reads = call.app.ports.reads.clone();
    async move {
        reads.confirm().await;
        reads
            .views()
            .mail
            .server
            .clone()
            .ok_or(Refused::NoMailServer)
    }
}

async fn send_test_mail(
    mut call: Call,
    body: JsonBody<PostMailTest>,
) -> Result<Reply<Trial>, ApiError> {
    let PostMailTest { to, example } = call.json(body).await?;
    call.revalidate_caller().await?;
    let server = stored_mail_server(&call).await?;
    let letter = render_example_mail(&call, example.as_deref().unwrap_or("test"))
        .map_err(|advice| ApiError::invalid_field("example", advice))?;
    let first_recipient = {
        let views = call.app.ports.reads.views();
        let others = views.recipients().alert_addresses();
        views
            .mail
            .notifications
            .recipients
            .first()
            .or(others.first())
            .cloned()
    };
    let callers_email = call.own_user().ok().map(|user| user.profile.email);
    let to = to
        .or(callers_email)
        .or(first_recipient)
        .unwrap_or_else(|| server.from.clone())
        .trim()
        .to_owned();
    check_address("to", &to)?;
    let name = server.host.clone();
    let app = call.app.clone();
    let trial = app
        .ports
        .delivery
        .try_mail(server, to.clone(), letter)
        .await;
    if trial.error.is_none() {
        // The mail was sent, whether or not the log records that.
        drop(
            credentials::submit_as_system(&app, CommandBody::mail(MailTested { server: name }))
                .await,
        );
    } else if Feature::RefusedTestMails.is_enabled_at(app.ports.reads.views().level()) {
        drop(
            credentials::submit_as_system(
                &app,
                CommandBody::mail(MailTestRefused { server: name }),
            )
            .await,
        );
    }
    delivery_test_response(&to, &call.app.host_name, trial)
}

async fn test_webhook(mut call: Call) -> Result<Reply<Trial>, ApiError> {
    call.revalidate_caller().await?;
    let app = call.app.clone();
    let trial = app.ports.delivery.try_webhook().await;
    let tested = log_format::event::WebhookTested {
        is_accepted: trial.error.is_none(),
    };
    drop(credentials::submit_as_system(&app, CommandBody::mail(tested)).await);
    delivery_test_response("the webhook", &call.app.host_name, trial)
}

fn delivery_test_response(
    to: &str,
    host: &str,
    DeliveryTest { dialogue, error }: DeliveryTest,
) -> Result<Reply<Trial>, ApiError> {
    let answer = Trial {
        accepted: error.is_none(),
        to: to.to_owned(),
        host: host.to_owned(),
        error,
        dialogue,
    };
    let mut response = respond::json(StatusCode::OK, &answer)?;
    if !answer.accepted {
        response
            .extensions_mut()
            .insert(Unsuccessful("not_delivered"));
    }
    Ok(response)
}

fn render_example_mail(call: &Call, example: &str) -> Result<RenderedMail, String> {
    let now = call.app.ports.reads.now();
    let console = call.app.ports.delivery.own_console();
    let letter = Writer::new(&call.app.ports.reads.views(), &console).example(example, now);
    letter.ok_or_else(|| {
        format!(
            "'{}' is no example; use one of {}",
            example.escape_debug(),
            EXAMPLES.join(", ")
        )
    })
}

async fn preview_example(call: Call) -> Result<Reply<Letter>, ApiError> {
    let letter = render_example_mail(&call, call.path_value("example"));
    mail_preview_response(&letter.map_err(|advice| ApiError::invalid_parameter("example", advice))?)
}

async fn preview_summary(call: Call) -> Result<Reply<Letter>, ApiError> {
    let ports = call.app.ports.clone();
    let day_text = call.path_value("day").to_owned();
    let now = ports.reads.now();
    let calendar = Calendar::of(&ports.reads.views().mail.notifications);
    let day = match day_text.as_str() {
        "today" => calendar.day_of(now),
        "yesterday" => calendar.day_of(now).before(1),
        date => Day::parse(date).ok_or_else(|| {
            let advice = format!(
                "'{}' is not today, yesterday or a date such as 2026-03-29",
                date.escape_debug()
            );
            ApiError::invalid_parameter("day", advice)
        })?,
    };
    let log = ports.reads.views().attacks.clone();
    let found = tokio::task::spawn_blocking(move || DayOfAttacks::count(log, calendar, day)).await;
    let found =
        found.map_err(|_| ApiError::new(Code::Internal, "the attacks could not be counted"))?;
    let console = ports.delivery.own_console();
    mail_preview_response(
        &Writer::new(&ports.reads.views(), &console).summary_mail(day, &found, now),
    )
}

/// Responds with a mail's subject, text and HTML as JSON.
pub(super) fn mail_preview_response(letter: &RenderedMail) -> Result<Reply<Letter>, ApiError> {
    let answer = Letter {
        subject: letter.subject.clone(),
        text: letter.text(),
        html: letter.html(),
    };
    respond::json(StatusCode::OK, &answer)
}

async fn send_login_mail(
    mut call: Call,
    body: JsonBody<PostLoginMail>,
) -> Result<Reply<Written>, ApiError> {
    let PostLoginMail { link } = call.secret_json(body).await?;
    let user = call.path_user()?;
    stored_mail_server(&call).await?;
    let mut ordered = LoginMailOrdered {
        user: user.person(),
        link: None,
    };
    if let Some(path) = link {
        let secret = path.rsplit('#').next().unwrap_or_default();
        if user
            .link
            .is_none_or(|link| link.hash != credentials::link_hash(secret))
        {
            return Err(ApiError::invalid_field(
                "link",
                "it is not this user's newest link; make a new one",
            ));
        }
        ordered.link = Some(
            call.app
                .ports
                .secrets
                .seal(secret.into(), MAILED_LINK.to_owned())
                .await?,
        );
    }
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(ordered)).await?,
    )
}
