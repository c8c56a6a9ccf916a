//! The live stream: new entries of the log, as server-sent events.
//!
//! When the log grows, each stream reads the entries after its own index. So a resumed stream
//! misses nothing, and a slow one needs no memory beyond its channel.
//!
//! The `id:` of an entry's last message is the entry's number; earlier ones also name the event,
//! such as `17.0`. A client that resumes within an entry thus gets every message once.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell starts one task for each stream"
)]

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

use api_types::cluster::{Hello, Resync};
use api_types::routes::{self, EventsQuery, UrlQuery};
use futures_util::stream;
use log_format::envelope::Envelope;
use log_format::event::Privilege;
use log_format::ids::{LogIndex, Position};
use projections::access::Rights;
use projections::audit::EntryFilter;
use projections::inventory::Endpoints;
use projections::protection::{AttackContext, SortOrder};
use serde::Serialize;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};
use warp::reply::{Reply, Response};
use warp::sse;

use super::entry_filter;
use crate::app::{App, wait_for_stop};
use crate::authorize::VerifiedCredential;
use crate::dto::block::BlockContext;
use crate::dto::compute::ComputeView;
use crate::dto::host;
use crate::dto::live::{self, Message};
use crate::dto::page::List;
use crate::error::ApiError;
use crate::ports::{ClusterView, EntryQuery, IndexOrTime, Tail};
use crate::routes::call::Call;
use crate::routes::route::{Binding, bind};
use crate::visibility::Viewer;

/// Entries read from the log at once: few, so that a stream holds the host's locks only briefly.
const ENTRIES_PER_READ: usize = 64;
/// The number of entries read from the disk at once. It is larger, since each search has to unpack
/// a chapter of the log.
const STORED_ENTRIES_PER_READ: usize = 2_048;
const LAST_EVENT_ID: &str = "last-event-id";

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::FOLLOW_EVENTS, open)];

/// What a client can subscribe to, by the message's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Attack,
    Block,
    Release,
    Denied,
    Allowed,
    Delisted,
    Settings,
    Hosts,
    /// Whole entries, as `/log` has them. The other topics are older views of some of their events.
    Entry,
}

impl Topic {
    const ALL: [Self; 9] = [
        Self::Attack,
        Self::Block,
        Self::Release,
        Self::Denied,
        Self::Allowed,
        Self::Delisted,
        Self::Settings,
        Self::Hosts,
        Self::Entry,
    ];

    const fn of(message: &Message) -> Self {
        match message {
            Message::Attack(_) => Self::Attack,
            Message::Block(_) => Self::Block,
            Message::Release(_) => Self::Release,
            Message::Denied(_) => Self::Denied,
            Message::Allowed(_) => Self::Allowed,
            Message::Delisted(_) => Self::Delisted,
            Message::Settings(_) => Self::Settings,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Attack => "attack",
            Self::Block => "block",
            Self::Release => "release",
            Self::Denied => "denied",
            Self::Allowed => "allowed",
            Self::Delisted => "delisted",
            Self::Settings => "settings",
            Self::Hosts => "hosts",
            Self::Entry => "entry",
        }
    }
}

async fn open(mut call: Call, query: UrlQuery<EventsQuery>) -> Result<Response, ApiError> {
    let filter = entry_filter::take_from_call(&mut call)?;
    let EventsQuery { topics } = call.query(query)?;
    let app = Arc::clone(&call.app);
    let mut topics = parse_topics(topics.as_deref())?;
    if let Err(refusal) = call.rights()?.require(Privilege::SipRead) {
        topics.retain(|topic| *topic == Topic::Entry);
        topics.first().ok_or(refusal)?;
    }
    if topics == BTreeSet::from([Topic::Entry]) {
        call.rights()?
            .require_for_own_customers(Privilege::LogRead)?;
    }
    let verified_credential = call.verified_credential()?;
    let slot = call.acquire_stream_slot()?;
    let (sender, mut messages) = mpsc::channel(app.limits.stream_messages);
    let stream = EventStream {
        verified_credential,
        topics,
        filter,
        messages: sender,
        applied: app.ports.reads.subscribe(),
        last_seen: None,
        disconnect: Arc::clone(&call.request.connection.disconnect),
        app,
    };
    let resume = call.request.header(LAST_EVENT_ID).map(str::to_owned);
    tokio::spawn(async move {
        let _slot = slot;
        // The client left, reads too slowly or has signed out, or the host stops: each is an
        // ordinary end.
        let Err(StreamEnded) = stream.run(resume).await;
    });
    let messages = stream::poll_fn(move |context| {
        messages
            .poll_recv(context)
            .map(|next| next.map(Ok::<_, Infallible>))
    });
    Ok(sse::reply(messages).into_response())
}

fn parse_topics(text: Option<&str>) -> Result<BTreeSet<Topic>, ApiError> {
    let Some(text) = text else {
        return Ok(Topic::ALL.into());
    };
    let known = |name: &str| Topic::ALL.into_iter().find(|topic| topic.name() == name);
    let unknown = || {
        let names: Vec<&str> = Topic::ALL.into_iter().map(Topic::name).collect();
        ApiError::invalid_parameter(
            "topics",
            format!("name some of {}, separated by commas", names.join(", ")),
        )
    };
    text.split(',')
        .map(|name| known(name).ok_or_else(unknown))
        .collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct StreamEnded;

/// One client's stream, from the log to the channel that its connection reads.
struct EventStream {
    app: Arc<App>,
    verified_credential: VerifiedCredential,
    topics: BTreeSet<Topic>,
    /// Filters the messages of the topic `entry`.
    filter: EntryFilter,
    messages: mpsc::Sender<sse::Event>,
    applied: watch::Receiver<LogIndex>,
    /// The last event that the client saw, if it was not the last of its entry.
    last_seen: Option<Position>,
    disconnect: Arc<Notify>,
}

impl EventStream {
    async fn run(mut self, resume: Option<String>) -> Result<Infallible, StreamEnded> {
        let mut after = self.begin(resume).await?;
        let mut heartbeat = interval(self.app.limits.heartbeat);
        let mut hosts = interval(self.app.limits.hosts_interval);
        for timer in [&mut heartbeat, &mut hosts] {
            timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        }
        heartbeat.tick().await; // The first tick is due at once.
        let mut stop = self.app.stop.clone();
        let mut last_sent_view = None;
        loop {
            let shows_hosts = self.check_rights()?.has(Privilege::HostRead)
                && self.topics.contains(&Topic::Hosts);
            after = self.send_entries_after(after).await?;
            tokio::select! {
                changed = self.applied.changed() => changed.map_err(|_| StreamEnded)?,
                _ = hosts.tick(), if shows_hosts => self.send_hosts(&mut last_sent_view).await?,
                _ = heartbeat.tick() => self.send(sse::Event::default().comment("").id(after.to_string())).await?,
                () = self.messages.closed() => return Err(StreamEnded),
                () = wait_for_stop(&mut stop) => return Err(StreamEnded),
            }
        }
    }

    /// Sends `hello`, and finds where to begin: after the last message that the client saw, or now.
    async fn begin(&mut self, resume: Option<String>) -> Result<LogIndex, StreamEnded> {
        let applied = *self.applied.borrow_and_update();
        let now = self.app.ports.reads.now().into();
        let hello = Hello {
            build: self.app.build.to_owned(),
            as_of: applied.get(),
            now,
        };
        self.send(sse_event("hello", &hello)).await?;
        let Some(text) = resume else {
            return Ok(applied);
        };
        // An index that this cluster has not reached comes from another cluster.
        let last = self.app.ports.reads.cluster().commit.max(applied);
        match parse_event_id(&text).filter(|(index, _)| *index <= last) {
            Some((index, None)) => Ok(index),
            Some((index, Some(ordinal))) => {
                self.last_seen = Some(Position { index, ordinal });
                Ok(LogIndex::new(index.get().saturating_sub(1)))
            }
            None => self.resync().await,
        }
    }

    /// Sends everything after an index; returns where the log ended.
    async fn send_entries_after(&self, mut after: LogIndex) -> Result<LogIndex, StreamEnded> {
        loop {
            match self.app.ports.reads.events_after(after, ENTRIES_PER_READ) {
                Tail::TooOld if self.has_only_entries() => after = self.send_stored(after).await?,
                Tail::TooOld => after = self.resync().await?,
                Tail::Entries { entries, upto } => {
                    let rights = self.check_rights()?;
                    let view = self.app.ports.reads.cluster();
                    let (threshold, endpoints, attack_context) = {
                        let views = self.app.ports.reads.views();
                        (
                            views.settings.current().block_threshold,
                            views.endpoints.clone(),
                            views.attack_context.clone(),
                        )
                    };
                    let block_context = BlockContext {
                        threshold,
                        view: &view,
                    };
                    for (index, envelope) in entries {
                        let entry_message = self.entry_message(&rights, index, &envelope);
                        self.send_entry(
                            index,
                            &envelope,
                            entry_message,
                            block_context,
                            &endpoints,
                            &attack_context,
                        )
                        .await?;
                    }
                    if upto <= after {
                        return Ok(after);
                    }
                    after = upto;
                }
            }
        }
    }

    /// Tells the client to reload its lists.
    async fn resync(&self) -> Result<LogIndex, StreamEnded> {
        let applied = *self.applied.borrow();
        let message = sse_event(
            "resync",
            &Resync {
                as_of: applied.get(),
            },
        );
        self.send(message.id(applied.to_string())).await?;
        Ok(applied)
    }

    async fn send_entry(
        &self,
        index: LogIndex,
        envelope: &Envelope,
        entry_message: Option<sse::Event>,
        block_context: BlockContext<'_>,
        endpoints: &Endpoints,
        attack_context: &AttackContext,
    ) -> Result<(), StreamEnded> {
        let is_new = |position: &Position| self.last_seen.is_none_or(|seen| seen < *position);
        let mut wanted = live::messages(index, envelope, block_context, endpoints, attack_context)
            .filter(|(position, data)| is_new(position) && self.topics.contains(&Topic::of(data)))
            .peekable();
        while let Some((position, mut data)) = wanted.next() {
            data.locate(|address| self.app.ports.reads.country_of(address));
            let is_last = wanted.peek().is_none() && entry_message.is_none();
            let id = if is_last {
                index.to_string()
            } else {
                format!("{index}.{}", position.ordinal)
            };
            self.send(sse_event(Topic::of(&data).name(), &data).id(id))
                .await?;
        }
        match entry_message {
            Some(entry_message) => self.send(entry_message).await,
            None => Ok(()),
        }
    }

    fn has_only_entries(&self) -> bool {
        self.topics.iter().all(|topic| *topic == Topic::Entry)
    }

    /// The message of the topic `entry`, if the client wants it and may see something of it.
    fn entry_message(
        &self,
        rights: &Rights,
        index: LogIndex,
        envelope: &Envelope,
    ) -> Option<sse::Event> {
        let is_wanted = self.topics.contains(&Topic::Entry)
            && rights.require_for_own_customers(Privilege::LogRead).is_ok();
        let envelope = (is_wanted && self.filter.matches(envelope)).then(|| envelope.clone())?;
        let entry = Viewer {
            rights,
            views: &self.app.ports.reads.views(),
        }
        .visible_entry(index, envelope, &self.filter, false)?;
        Some(sse_event(Topic::Entry.name(), &entry).id(index.to_string()))
    }

    /// Sends some entries that only the disk still has; returns the last one that was read.
    async fn send_stored(&self, after: LogIndex) -> Result<LogIndex, StreamEnded> {
        let since = Some(IndexOrTime::Index(after.next()));
        let order = SortOrder::Ascending;
        let filter = self.filter.clone();
        let query = EntryQuery {
            since,
            until: None,
            at: None,
            order,
            limit: STORED_ENTRIES_PER_READ,
            filter,
        };
        let found = self
            .app
            .ports
            .reads
            .entries(query)
            .await
            .map_err(|_| StreamEnded)?;
        let rights = self.check_rights()?;
        for (index, envelope) in found.entries {
            if let Some(entry_message) = self.entry_message(&rights, index, &envelope) {
                self.send(entry_message).await?;
            }
        }
        let upto = found.next.map_or(found.as_of, |next| {
            LogIndex::new(next.get().saturating_sub(1))
        });
        // A search that finds nothing sends nothing, and would not notice that the client has left.
        self.send(sse::Event::default().comment("").id(upto.to_string()))
            .await?;
        Ok(upto)
    }

    async fn send_hosts(
        &self,
        last_sent_view: &mut Option<ClusterView>,
    ) -> Result<(), StreamEnded> {
        let view = self.app.ports.reads.cluster();
        if last_sent_view.as_ref() == Some(&view) {
            return Ok(());
        }
        *last_sent_view = Some(view.clone());
        let as_of = view.applied;
        let now = self.app.ports.reads.now();
        let hosts = host::hosts(view, ComputeView::new(&self.app.ports.reads.views(), now));
        let list = List::whole(hosts, as_of, now);
        self.send(sse_event(Topic::Hosts.name(), &list)).await
    }

    /// Ends the stream if its credential is no longer valid, or may no longer read.
    fn check_rights(&self) -> Result<Rights, StreamEnded> {
        let may_read = |rights: &Rights| match self.has_only_entries() {
            true => rights.require_for_own_customers(Privilege::LogRead).is_ok(),
            false => rights.has(Privilege::SipRead),
        };
        self.verified_credential
            .rights(&self.app)
            .filter(may_read)
            .ok_or(StreamEnded)
    }

    /// Sends a message, waiting for space in the channel. A client that reads too slowly is
    /// disconnected; it can resume by id.
    async fn send(&self, message: sse::Event) -> Result<(), StreamEnded> {
        match timeout(
            self.app.limits.stalled_write_time,
            self.messages.send(message),
        )
        .await
        {
            Ok(sent) => sent.map_err(|_| StreamEnded),
            Err(_) => {
                self.disconnect.notify_one();
                Err(StreamEnded)
            }
        }
    }
}

/// Parses an SSE id: an entry's index, and the event's position unless it was the entry's last.
fn parse_event_id(id: &str) -> Option<(LogIndex, Option<u16>)> {
    let (index, ordinal) = match id.split_once('.') {
        Some((index, ordinal)) => (index, Some(ordinal.parse().ok()?)),
        None => (id, None),
    };
    Some((LogIndex::new(index.parse().ok()?), ordinal))
}

fn sse_event<T: Serialize>(name: &str, data: &T) -> sse::Event {
    let data = serde_json::to_string(data).unwrap_or_else(|error| {
        tracing::error!(
            error = &error as &dyn std::error::Error,
            name,
            "write a message as json"
        );
        "null".to_owned()
    });
    sse::Event::default().event(name).data(data)
}
