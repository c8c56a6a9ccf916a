//! One event of every kind about mail and the outbox, and of every variant inside.

use log_format::event::*;
use log_format::ids::{HostId, LogIndex, MessageNumber, SecretId, ServerId, UserId};
use log_format::time::Timestamp;

const KEY: SecretId = SecretId::new([0xb2; 16]);

pub(super) fn events() -> Vec<(String, Event)> {
    [settings(), outbox(), alerts()]
        .concat()
        .into_iter()
        .map(|(case, event)| (case.to_owned(), event))
        .collect()
}

fn settings() -> Vec<(&'static str, Event)> {
    let sealed = || {
        Some(Sealed {
            key: KEY,
            bytes: vec![0xc3; 40],
        })
    };
    let [host, user, from] = ["mail.example.net", "pbx", "palisade@example.net"].map(str::to_owned);
    let encryption = Encryption::Tls;
    let password = sealed();
    let ehlo_name = String::new();
    let oauth = None;
    let server = MailServer {
        host,
        port: 465,
        encryption,
        user,
        password,
        from,
        may_be_inside: true,
        ehlo_name,
        oauth,
    };
    let with_oauth = |provider, client_id: &str| {
        let token_url = "https://login.example.net/token".to_owned();
        let client_id = client_id.to_owned();
        let oauth = Some(
            MailOauth {
                provider,
                token_url,
                client_id,
            }
            .into(),
        );
        Some(MailServer {
            ehlo_name: "pbx.example.net".to_owned(),
            oauth,
            ..server.clone()
        })
    };
    let after = with_oauth(OauthProvider::Microsoft, "app");
    let before = with_oauth(OauthProvider::Google, "");
    let notifications = |webhook_form| Notifications {
        is_enabled: true,
        recipients: vec!["noc@example.net".to_owned()],
        each_attack: false,
        daily_summary: true,
        daily_minute: 390,
        time_zone: "Europe/Sarajevo".to_owned(),
        console_url: "https://pbx.example.net:8443".to_owned(),
        webhook_form,
    };
    let set = |after, before| NotificationsSet {
        after: notifications(after),
        before: notifications(before),
    };
    let user = Person {
        id: UserId::new([0xa1; 16]),
        email: "ana@example.net".to_owned(),
        name: "Ana".to_owned(),
        customers: Vec::new(),
    };
    let choice = MailChoice {
        each_attack: false,
        daily_summary: true,
    };
    vec![
        ("", MailServerSet { after, before }.into()),
        ("", set(WebhookForm::Slack, WebhookForm::Json).into()),
        (
            "-discord",
            set(WebhookForm::Discord, WebhookForm::Slack).into(),
        ),
        (
            "",
            MailChosen {
                user: user.clone(),
                choice,
            }
            .into(),
        ),
        (
            "",
            AlertMailsChosen {
                user: user.clone(),
                is_wanted: true,
            }
            .into(),
        ),
        (
            "",
            MailTested {
                server: "mail.example.net".to_owned(),
            }
            .into(),
        ),
        (
            "",
            MailTestRefused {
                server: "mail.example.net".to_owned(),
            }
            .into(),
        ),
        (
            "",
            LoginMailOrdered {
                user,
                link: sealed(),
            }
            .into(),
        ),
    ]
}

fn outbox() -> Vec<(&'static str, Event)> {
    let host = HostId::new(2);
    let until = Timestamp::from_seconds(1_767_323_045);
    let [server, target, reason] =
        ["pbx1", "offsite", "451 try again"].map(|text| Text::new(text.as_bytes()));
    let token = ApiTokenId::from_credential(log_format::ids::CredentialId::new(
        *b"Ab3dEf7h\0\0\0\0\0\0\0\0",
    ));
    let mails = vec![
        Topic::Attack {
            ordinal: 1,
            group: [203, 0, 113, 9].into(),
            is_last: true,
        },
        Topic::Summary { day: 20_454 },
        Topic::TokenCreated { ordinal: 0 },
        Topic::TokenEnds {
            token,
            name: "monitoring".to_owned(),
            until,
            days: 3,
        },
        Topic::Login {
            ordinal: 0,
            key: Some(KEY),
        },
        Topic::Security { ordinal: 0 },
        Topic::ReplicationFailed {
            server: server.clone(),
            target: target.clone(),
            reason: reason.clone(),
        },
        Topic::ReplicationRecovered { server, target },
    ];
    let incidents = vec![
        Topic::Incident { ordinal: 0 },
        Topic::FirewallFailing {
            host,
            enforced: LogIndex::new(70),
            reason: reason.clone(),
        },
    ];
    let attempt = Attempt {
        message: MessageNumber::new(300),
        number: 2,
        host,
    };
    let failed = |scope| {
        MessageFailed {
            attempt,
            scope,
            reason: reason.clone(),
        }
        .into()
    };
    let to = Addressees::Mail(vec!["noc@example.net".to_owned()]);
    vec![
        ("", MessagesQueued { topics: mails, to }.into()),
        (
            "-webhook",
            MessagesQueued {
                topics: incidents,
                to: Addressees::Webhook,
            }
            .into(),
        ),
        ("", MessageClaimed { attempt }.into()),
        ("", MessageSent { attempt }.into()),
        ("", failed(FailureScope::Server)),
        ("-message", failed(FailureScope::Message)),
        (
            "",
            MessageDeferred {
                attempt,
                seconds: 600,
                reason: reason.clone(),
            }
            .into(),
        ),
        ("-final", failed(FailureScope::Final)),
        ("", MessagesRetried { count: 12 }.into()),
    ]
}

fn alerts() -> Vec<(&'static str, Event)> {
    let text = str::to_owned;
    let server = Subject {
        id: ServerId::new([0xd4; 16]),
        name: text("pbx1"),
        customer: text("city-bank"),
    };
    let alert = |(kind, severity)| Alert {
        id: text("0123456789"),
        kind: text("server-silent"),
        severity,
        subject: AlertSubject {
            kind,
            id: server.id.to_string(),
            name: text("pbx1"),
        },
        host: Some(HostId::new(2)),
        reporter: None,
        servers: vec![server.clone()],
        since: Timestamp::from_seconds(1_767_323_045),
        text: text("pbx1 does not answer"),
        error: text("no answer"),
        remedy: text("restart it"),
    };
    let alerts = Vec::from_iter(
        SubjectKind::ALL
            .into_iter()
            .zip(Severity::ALL.into_iter().cycle())
            .map(alert),
    );
    let topics = [None, Some(1)]
        .map(|place| Topic::Alerts { ordinal: 0, place })
        .to_vec();
    vec![
        (
            "",
            AlertsEnded {
                alerts: alerts.iter().take(1).cloned().collect(),
                is_silenced: true,
            }
            .into(),
        ),
        (
            "",
            AlertsRaised {
                alerts,
                is_silenced: false,
            }
            .into(),
        ),
        (
            "",
            AlertSilenced {
                alert: text("0123456789"),
                kind: text("clock"),
                seconds: 7_200,
            }
            .into(),
        ),
        (
            "",
            AlertDismissed {
                alert: text("0123456789"),
                kind: text("phones-gone"),
            }
            .into(),
        ),
        (
            "-alerts",
            MessagesQueued {
                topics,
                to: Addressees::Webhook,
            }
            .into(),
        ),
    ]
}
