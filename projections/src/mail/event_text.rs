//! Describes an event about alerts, mail or the outbox in one plain sentence.

use log_format::event::{Addressees, Alert, Attempt, MailEvent, MessagesQueued};

use crate::common::{counted, quoted_name, quoted_text};

/// Describes the event in one sentence. `host_name` returns the name of the host that made an
/// attempt.
pub(crate) fn describe(event: &MailEvent, host_name: impl Fn(Attempt) -> String) -> String {
    match event {
        MailEvent::ServerSet(set) => match &set.after {
            Some(server) => format!(
                "Mail goes through {}, port {}.",
                quoted_name(&server.host),
                server.port
            ),
            None => "The cluster has no mail server any more.".to_owned(),
        },
        MailEvent::NotificationsSet(_) => "The notifications were changed.".to_owned(),
        MailEvent::Chosen(chosen) => format!(
            "The user {} chose notifications.",
            quoted_name(&chosen.user.email)
        ),
        MailEvent::LoginOrdered(ordered) => {
            format!(
                "The user {} gets log-in details by mail.",
                quoted_name(&ordered.user.email)
            )
        }
        MailEvent::Queued(MessagesQueued {
            topics,
            to: Addressees::Mail(addresses),
        }) => {
            format!(
                "Queued {}.",
                counted((topics.len() * addresses.len()) as u64, "mail")
            )
        }
        MailEvent::Queued(MessagesQueued {
            topics,
            to: Addressees::Webhook,
        }) => {
            format!(
                "Queued {} for the webhook.",
                counted(topics.len() as u64, "message")
            )
        }
        MailEvent::Claimed(claimed) => {
            format!(
                "Message {} is being sent by {}.",
                claimed.attempt.message,
                host_name(claimed.attempt)
            )
        }
        MailEvent::Sent(sent) => {
            format!(
                "Message {} was sent by {}.",
                sent.attempt.message,
                host_name(sent.attempt)
            )
        }
        MailEvent::Failed(failed) => {
            format!(
                "Message {} was not sent: {}.",
                failed.attempt.message,
                quoted_text(&failed.reason)
            )
        }
        MailEvent::Deferred(deferred) => {
            let message = deferred.attempt.message;
            let seconds = deferred.seconds;
            format!(
                "Message {message} waits for {seconds} s: {}.",
                quoted_text(&deferred.reason)
            )
        }
        MailEvent::AlertMailsChosen(chosen) => format!(
            "{} gets {}mails about alerts.",
            quoted_name(&chosen.user.email),
            if chosen.is_wanted { "" } else { "no " }
        ),
        MailEvent::Tested(tested) => {
            format!(
                "The mail server {} accepted a test mail.",
                quoted_name(&tested.server)
            )
        }
        MailEvent::TestRefused(refused) => {
            format!(
                "The mail server {} did not accept a test mail.",
                quoted_name(&refused.server)
            )
        }
        MailEvent::WebhookTested(tested) if tested.is_accepted => {
            "The webhook took a test message.".to_owned()
        }
        MailEvent::WebhookTested(_) => "The webhook did not take a test message.".to_owned(),
        MailEvent::AlertsRaised(raised) => describe_alerts(&raised.alerts, "begun"),
        MailEvent::AlertsEnded(ended) => describe_alerts(&ended.alerts, "ended"),
        MailEvent::AlertDismissed(dismissed) => {
            format!("The alert {} was dismissed.", quoted_name(&dismissed.alert))
        }
        MailEvent::AlertSilenced(silenced) => match silenced.seconds {
            0 => format!(
                "The alert {} is no longer silenced.",
                quoted_name(&silenced.alert)
            ),
            seconds => {
                let minutes = counted(seconds.div_ceil(60).into(), "minute");
                format!(
                    "The alert {} is silenced for {minutes}.",
                    quoted_name(&silenced.alert)
                )
            }
        },
        MailEvent::Retried(retried) => {
            format!(
                "The outbox tries {} again.",
                counted(retried.count, "message")
            )
        }
    }
}

fn describe_alerts(alerts: &[Alert], verb: &str) -> String {
    match alerts {
        [alert] => {
            format!(
                "The alert {} about {} has {verb}.",
                quoted_name(&alert.kind),
                quoted_name(&alert.subject.name)
            )
        }
        _ => format!("{} have {verb}.", counted(alerts.len() as u64, "alert")),
    }
}
