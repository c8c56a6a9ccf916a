//! Incidents: events of the log that need an administrator's attention, and failing firewalls.
//!
//! Webhooks get them as JSON, so members and kinds keep their meaning.

use api_types::cluster::{ClusterAlert, HostName};
use log_format::envelope::Envelope;
use log_format::event::{Event, MailEvent, SubjectKind, Topic};
use log_format::ids::{HostId, LogIndex};
use log_format::readers::Audience;
use log_format::time::Timestamp;
use projections::alerts::DirectMessage;
use projections::common::AlertKind;
use projections::mail::Message;
use projections::protection::incidents;
use projections::protection::incidents::{IncidentKind, incident};
use serde::Serialize;

use crate::dto::alert::for_reader;
use crate::dto::block::address_text;
use crate::ports::ClusterView;

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Incident {
    /// Stays the same if the incident is reported again, even by another host.
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    /// When the incident was noticed.
    pub at: String,
    pub cluster: String,
    /// The affected host.
    pub host: Option<String>,
    /// The affected address or network.
    pub address: Option<String>,
    /// A human-readable sentence.
    pub text: String,
    /// The alert that has begun or ended, if the incident is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alert: Option<ClusterAlert>,
}

impl Incident {
    /// The incident of an alert that is not in the log, in the same form as for a recorded alert.
    pub fn from_direct_message(message: &DirectMessage, cluster: &ClusterView) -> Self {
        let DirectMessage {
            alert, is_end, at, ..
        } = message;
        let host = alert.host.map(|id| HostName {
            id: id.to_string(),
            name: alert.subject.name.clone(),
        });
        let alert = for_reader(alert, host, is_end.then_some(*at), |_| true);
        Self::from_alert(
            alert,
            &format!("{}-{}", message.alert.id, at.nanos()),
            *at,
            cluster,
        )
    }

    /// The incident of an alert's beginning, or of its end if it has one.
    fn from_alert(alert: ClusterAlert, id: &str, at: Timestamp, cluster: &ClusterView) -> Self {
        let (kind, text) = match alert.ended_at {
            None => (alert.kind.clone(), alert.text.clone()),
            Some(_) => (
                "alert-ended".to_owned(),
                format!("This is over: {}", alert.text),
            ),
        };
        Self {
            id: format!("{}-{id}", cluster.cluster),
            kind,
            at: at.to_string(),
            cluster: cluster.cluster.to_string(),
            host: alert.host.as_ref().map(|host| host.name.clone()),
            address: None,
            text,
            alert: Some(alert),
        }
    }
}

/// The incident of the outbox message that `entry` queued; `None` if its cause was erased.
pub fn of_message(
    message: &Message,
    entry: Option<&Envelope>,
    cluster: &ClusterView,
) -> Option<Incident> {
    let redacted = entry.map(|entry| Audience::Viewer.redacted_copy(entry));
    let entry = redacted.as_ref();
    if let Topic::Incident { ordinal } = message.topic {
        return of_event(message.index, ordinal.into(), entry?, cluster);
    }
    if let Topic::Alerts {
        ordinal,
        place: position,
    } = message.topic
    {
        return of_alert(message.index, ordinal, position?, entry?, cluster);
    }
    of_failure(&message.topic, message.queued_at, cluster)
}

/// The incident of a failing firewall, if the topic is one.
pub fn of_failure(topic: &Topic, at: Timestamp, cluster: &ClusterView) -> Option<Incident> {
    let Topic::FirewallFailing {
        host,
        enforced,
        reason,
    } = topic
    else {
        return None;
    };
    let name = host_name(*host, cluster);
    Some(Incident {
        // The enforced index does not advance until the firewall works again, so one failure keeps
        // one id.
        id: format!("{}-firewall-{host}-{enforced}", cluster.cluster),
        kind: IncidentKind::FirewallFailing.name().to_owned(),
        alert: None,
        at: at.to_string(),
        cluster: cluster.cluster.to_string(),
        address: None,
        text: format!("the firewall of {name} fails: {}", reason.visible()),
        host: Some(name),
    })
}

/// The message that tests the webhook.
pub fn webhook_test(cluster: &ClusterView, now: Timestamp) -> Incident {
    let name = host_name(cluster.this_host, cluster);
    Incident {
        id: format!("{}-test-{}", cluster.cluster, now.nanos()),
        kind: "test".to_owned(),
        alert: None,
        at: now.to_string(),
        cluster: cluster.cluster.to_string(),
        address: None,
        text: format!("{name} tests this webhook"),
        host: Some(name),
    }
}

/// The incident of the event at this index and ordinal, if it is one.
pub(crate) fn of_event(
    index: LogIndex,
    ordinal: usize,
    envelope: &Envelope,
    cluster: &ClusterView,
) -> Option<Incident> {
    let found = incident(&envelope.events.get(ordinal)?.event, &|host| {
        host_name(host, cluster)
    });
    let incidents::Incident {
        kind,
        host,
        address,
        text,
    } = found?;
    Some(Incident {
        id: format!("{}-{index}-{ordinal}", cluster.cluster),
        kind: kind.name().to_owned(),
        alert: None,
        at: envelope.accepted_at.to_string(),
        cluster: cluster.cluster.to_string(),
        host,
        address: address.map(address_text),
        text,
    })
}

/// The incident of an alert event. When an alert begins, the incident's type is the alert's kind.
fn of_alert(
    index: LogIndex,
    ordinal: u16,
    position: u16,
    envelope: &Envelope,
    cluster: &ClusterView,
) -> Option<Incident> {
    let at = envelope.accepted_at;
    let Event::Mail(event) = &envelope.events.get(usize::from(ordinal))?.event else {
        return None;
    };
    let (alerts, ended_at) = if let MailEvent::AlertsRaised(raised) = &**event {
        (&raised.alerts, None)
    } else if let MailEvent::AlertsEnded(ended) = &**event {
        (&ended.alerts, Some(at))
    } else {
        return None;
    };
    let logged_alert = alerts.get(usize::from(position))?;
    let host = logged_alert.host.map(|host| HostName {
        id: host.to_string(),
        name: host_name(host, cluster),
    });
    let alert = for_reader(logged_alert, host, ended_at, |_| true);
    let address =
        (logged_alert.subject.kind == SubjectKind::System).then(|| alert.subject.id.clone());
    let is_back =
        ended_at.is_some() && AlertKind::of(logged_alert) == Some(AlertKind::HostInactive);
    let recovery_text = is_back.then(|| format!("{} answers again", alert.subject.name));
    let incident = Incident {
        address,
        ..Incident::from_alert(alert, &format!("{index}-{ordinal}-{position}"), at, cluster)
    };
    Some(match recovery_text {
        Some(text) => Incident {
            kind: IncidentKind::HostActive.name().to_owned(),
            text,
            ..incident
        },
        None => incident,
    })
}

fn host_name(host: HostId, cluster: &ClusterView) -> String {
    let known = cluster.hosts.iter().find(|known| known.id == host);
    known.map_or_else(|| format!("host {host}"), |known| known.name.clone())
}
