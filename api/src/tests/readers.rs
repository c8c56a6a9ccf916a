//! A marker in every text of every kind of event reaches only the readers that it is marked for.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http::{Method, StatusCode};
use http_body_util::BodyExt;
use log_format::envelope::Envelope;
use log_format::event::{Event, Kind, QuotasSet, Topic};
use log_format::ids::LogIndex;
use log_format::readers::{Audience, Mark, TextLocation, rewrite_entry};
use projections::alerts::{RenderContext, Writer};
use projections::audit::{Filter, Query};
use projections::mail::Channel;
use serde_json::json;

use super::host::{Client, Host};
use crate::audit::{Format, syslog};
use crate::incidents;
use crate::ports::{AuditLog, Reads, Tail};

/// Encloses the name of the text's location in a marker.
const MARKER_DELIMITER: &str = "zq";
/// The customers in the samples.
const CUSTOMERS: [&[u8]; 3] = [b"bank", b"city-bank", b"acme"];
const REASON: &str = "CustomerSuspended.reason";

/// The locations of the planted markers, by name.
struct PlantedMarkers(BTreeMap<String, TextLocation>);

#[tokio::test]
async fn every_way_out_has_only_the_texts_that_are_marked_for_its_reader() {
    let host = Host::with_customers().await;
    super::mail::set_up(&host.local_client()).await;
    let mut readers = Vec::new();
    for (role, customer, audience) in [
        ("administrator", None, Audience::Administrator),
        ("operator", None, Audience::Viewer),
        ("auditor", None, Audience::Viewer),
        ("viewer", None, Audience::Viewer),
        ("partition-admin", Some("bank"), Audience::Customer),
        ("partition-operator", Some("bank"), Audience::Customer),
    ] {
        readers.push((
            role,
            host.user(&format!("{role}@a.net"), role, customer.as_slice())
                .await,
            audience,
        ));
    }
    host.local_client()
        .post("/api/v1/users/viewer@a.net/login-mail", &json!({}))
        .await
        .ok();
    let before = host.world.applied();
    let planted = PlantedMarkers::in_log_of(&host);
    let last = host.world.store(
        QuotasSet {
            customer: "bank".to_owned(),
            quotas: Vec::new(),
        }
        .into(),
    );

    for (role, client, audience) in readers {
        let mut outputs = vec![
            ("log", log(&client, "").await),
            ("history", log(&client, "&of=customer:bank").await),
            ("stream", stream(&client, audience, before, last).await),
        ];
        if ["administrator", "auditor", "partition-admin"].contains(&role) {
            outputs.push(("audit", get(&client, "audit?per=200").await));
            for format in ["jsonl", "csv", "cef", "ocsf"] {
                outputs.push((
                    format,
                    get(&client, &format!("audit/export?format={format}")).await,
                ));
            }
            let for_customer = get(&client, "audit/export?customer=bank").await;
            planted.check(
                Audience::Customer,
                "the records of one customer",
                &for_customer,
            );
        }
        for (output, text) in &outputs {
            planted.check(audience, &format!("{output} of {role}"), text);
            if ["jsonl", "log"].contains(output) && role != "viewer" && role != "operator" {
                assert_eq!(
                    text.contains(REASON),
                    audience != Audience::Customer,
                    "{output} of {role}"
                );
            }
        }
    }
    let found = host
        .world
        .records(Query::oldest_first_from(before, Filter::default()))
        .await
        .unwrap();
    let frames = found
        .records
        .iter()
        .map(|record| syslog::frames(record, last, Format::Jsonl, "a"));
    planted.check(Audience::Viewer, "syslog", &String::from_iter(frames));
    for audience in [Audience::Customer, Audience::Viewer] {
        planted.check(
            audience,
            "mails",
            &rendered_messages(&host, before, audience),
        );
    }

    // As a control, an output that hides nothing must show the markers.
    let views = host.world.views().clone();
    let unfiltered = entries_after(&host, before)
        .into_iter()
        .map(|(index, entry)| crate::entry(index, &entry, &views));
    let unfiltered = json!(Vec::from_iter(unfiltered)).to_string();
    assert!(
        planted
            .leaked(Audience::Customer, &unfiltered)
            .contains(REASON)
    );
    let leaked = planted.leaked(Audience::Administrator, &unfiltered);
    assert!(
        leaked.contains("SettingChange.Webhook") && leaked.contains("FeedSubscribed.url"),
        "{leaked:?}"
    );
}

#[test]
fn every_text_of_an_event_has_a_mark() {
    let locations = samples()
        .into_iter()
        .flat_map(|event| plant(event, false).1);
    let unmarked = locations
        .filter(|location| location.mark().is_none())
        .map(|location| location.to_string());
    let unmarked = BTreeSet::from_iter(unmarked);
    assert!(
        unmarked.is_empty(),
        "say in log-format/src/readers/marks.rs who may read {unmarked:?}"
    );
}

impl PlantedMarkers {
    /// Stores each sample twice: once it keeps its customer, so that the customer gets to see it.
    fn in_log_of(host: &Host) -> Self {
        let mut all = BTreeMap::new();
        let mut shapes = BTreeSet::new();
        for sample in samples() {
            let (marked, locations) = plant(sample.clone(), false);
            all.extend(
                locations
                    .iter()
                    .map(|location| (location.to_string(), *location)),
            );
            if !locations.is_empty() && shapes.insert((sample.kind(), locations)) {
                host.world.store(marked);
                host.world.store(plant(sample, true).0);
            }
        }
        Self(all)
    }

    fn found_in<'a>(&'a self, text: &'a str) -> impl Iterator<Item = TextLocation> + 'a {
        text.split(MARKER_DELIMITER)
            .filter_map(|name| self.0.get(name).copied())
    }

    /// The locations whose markers are in the text although the audience may not read them.
    fn leaked(&self, audience: Audience, text: &str) -> BTreeSet<String> {
        let may_read = |location: &TextLocation| matches!(location.mark(), Some(Mark::For(least)) if least <= audience);
        self.found_in(text)
            .filter(|location| !may_read(location))
            .map(|location| location.to_string())
            .collect()
    }

    #[track_caller]
    fn check(&self, audience: Audience, output: &str, text: &str) {
        assert!(
            self.found_in(text).next().is_some(),
            "{output} has no marker at all"
        );
        assert_eq!(self.leaked(audience, text), BTreeSet::new(), "{output}");
    }
}

/// The golden files of events, of all schemas.
#[expect(clippy::disallowed_methods, reason = "reads golden files")]
fn samples() -> Vec<Event> {
    let files =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../log-format/golden")).unwrap();
    let mut samples = Vec::new();
    for path in BTreeSet::from_iter(files.map(|file| file.unwrap().path())) {
        let Some(name) = path
            .file_name()
            .unwrap()
            .to_str()
            .unwrap()
            .strip_suffix(".bin")
        else {
            continue;
        };
        let mut parts = name.split('-');
        let name = parts.next().unwrap();
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.name() == name) else {
            continue;
        };
        let schema = parts.next().unwrap().parse().unwrap();
        samples
            .push(log_format::codec::decode(kind, schema, &std::fs::read(&path).unwrap()).unwrap());
    }
    assert_eq!(
        BTreeSet::from_iter(samples.iter().map(Event::kind)).len(),
        Kind::ALL.len()
    );
    samples
}

/// The event with a marker in each text, and their locations. A marker is the path of a quoted URL.
fn plant(mut event: Event, keeps_customer: bool) -> (Event, BTreeSet<TextLocation>) {
    let locations = RefCell::new(BTreeSet::new());
    rewrite_entry([&mut event].into_iter(), &|place, text| {
        locations.borrow_mut().insert(place);
        if keeps_customer && CUSTOMERS.contains(&text) {
            return Some("bank".to_owned());
        }
        Some(format!(
            "fetch https://a.example/{MARKER_DELIMITER}{place}{MARKER_DELIMITER}"
        ))
    });
    assert!(
        !matches!(event, Event::Erased(_)),
        "{event:?} takes no markers"
    );
    (event, locations.into_inner())
}

async fn get(client: &Client, path: &str) -> String {
    let answer = client.get(&format!("/api/v1/{path}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{path}: {}", answer.body);
    answer.body
}

async fn log(client: &Client, filter: &str) -> String {
    let mut pages = String::new();
    let mut next = Some(1);
    while let Some(since) = next {
        let page = get(
            client,
            &format!("log?sort=index&per=200&since={since}{filter}"),
        )
        .await;
        next = serde_json::from_str::<serde_json::Value>(&page).unwrap()["next"].as_u64();
        pages.push_str(&page);
    }
    pages
}

async fn stream(client: &Client, audience: Audience, after: LogIndex, last: LogIndex) -> String {
    let topics = match audience {
        Audience::Customer => "entry",
        Audience::Viewer | Audience::Administrator => {
            "entry,attack,block,release,denied,allowed,settings"
        }
    };
    let client = client
        .clone()
        .with_header("last-event-id", &after.to_string());
    let mut body = client
        .open(Method::GET, &format!("/api/v1/events?topics={topics}"), "")
        .await
        .into_body();
    let end = format!("id:{last}\n");
    let mut text = String::new();
    loop {
        let frame = body.frame().await.unwrap().unwrap();
        let search_from = text.floor_char_boundary(text.len().saturating_sub(end.len()));
        text.push_str(&String::from_utf8_lossy(frame.data_ref().unwrap()));
        if text[search_from..].contains(&end) {
            return text;
        }
    }
}

fn entries_after(host: &Host, after: LogIndex) -> Vec<(LogIndex, Arc<Envelope>)> {
    let Tail::Entries { entries, .. } = host.world.events_after(after, usize::MAX) else {
        panic!()
    };
    entries
}

/// The mails and the webhook's messages, also about alerts, that each entry could cause.
fn rendered_messages(host: &Host, after: LogIndex, audience: Audience) -> String {
    let cluster = host.world.cluster();
    let entries = entries_after(host, after);
    let views = host.world.views();
    let mut message = views
        .mail
        .outbox
        .queue(Channel::Mail)
        .waiting()
        .next()
        .unwrap()
        .clone();
    message.is_for_customer = audience == Audience::Customer;
    let mut all = String::new();
    for (_, entry) in entries {
        let context = RenderContext {
            entry: Some((*entry).clone()),
            ..RenderContext::default()
        };
        for topic in [
            Topic::Incident { ordinal: 0 },
            Topic::Security { ordinal: 0 },
            Topic::Alerts {
                ordinal: 0,
                place: Some(0),
            },
            Topic::CustomerAlerts {
                customer: "bank".to_owned(),
            },
        ] {
            message.topic = topic;
            all += &format!("{:?}", Writer::new(&views, "").render(&message, &context));
            if audience == Audience::Viewer {
                all += &format!(
                    "{:?}",
                    incidents::of_message(&message, Some(&*entry), &cluster)
                );
            }
        }
        if audience == Audience::Viewer {
            for ordinal in 0..entry.events.len() {
                message.topic = Topic::Incident {
                    ordinal: ordinal.try_into().unwrap(),
                };
                all += &format!(
                    "{:?}",
                    incidents::of_message(&message, Some(&*entry), &cluster)
                );
            }
        }
    }
    all
}
