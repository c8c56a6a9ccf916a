//! Routes for the outbox: pending, failed and recently sent messages.

use std::cmp::Reverse;

use api_types::Time;
use api_types::access::Written;
use api_types::cluster::{Letter, MessageState, Outbox, OutboxMessage, OutboxQueue};
use api_types::routes::{self, PageQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{MessagesRetried, Text};
use projections::common::RefusalText;
use projections::mail::{Channel, Message, Queue};
use projections::model::{CommandBody, ReadModels};

use super as mail;
use crate::dto::page;
use crate::error::{ApiError, Code};
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::visibility::Viewer;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_OUTBOX, list),
    bind!(routes::RETRY_OUTBOX, retry),
    bind!(routes::SHOW_OUTBOX_MAIL, preview_mail),
];

/// The variants are in the order in which the list shows them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Waiting,
    Failed,
    Sent,
}

fn messages(queue: &Queue) -> impl Iterator<Item = (State, &Message)> {
    let waiting = queue.waiting().map(|message| (State::Waiting, message));
    let failed = queue.failed().map(|message| (State::Failed, message));
    waiting
        .chain(failed)
        .chain(queue.sent().map(|message| (State::Sent, message)))
}

async fn list(mut call: Call, query: UrlQuery<PageQuery>) -> Result<Reply<Outbox>, ApiError> {
    let context = read_present(&mut call).await?;
    let PageQuery { page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let queue = |channel| views.mail.outbox.queue(channel);
        let channel_messages = |channel| {
            messages(queue(channel)).map(move |(state, message)| (channel, state, message))
        };
        let mut rows: Vec<_> = Channel::ALL
            .into_iter()
            .flat_map(channel_messages)
            .collect();
        rows.retain(|(.., message)| Viewer { rights, views }.sees_message(message));
        rows.sort_by_key(|(_, state, message)| (*state, Reverse(message.number)));
        let list = call
            .pages
            .page(views, now, rows, page, |(.., message)| message.number);
        let api_types::List {
            items,
            total,
            as_of,
            ..
        } = list.map(|(channel, state, message)| row(views, channel, state, message));
        let [mail, webhook] = Channel::ALL.map(queue).map(|queue| {
            let error = queue.error().map(Text::visible);
            OutboxQueue {
                waiting: queue.waiting().len(),
                failed: queue.failed().len(),
                error,
            }
        });
        Outbox {
            items,
            total,
            mail,
            webhook,
            as_of,
            now: now.into(),
        }
    }))
}

fn row(views: &ReadModels, channel: Channel, state: State, message: &Message) -> OutboxMessage {
    let next = message
        .due
        .max(views.mail.outbox.queue(channel).paused_until());
    let (state, next, ended) = match state {
        State::Waiting if message.claim.is_some() => (MessageState::Sending, None, None),
        State::Waiting => (MessageState::Waiting, Some(next), None),
        State::Failed => (MessageState::Failed, None, Some(message.due)),
        State::Sent => (MessageState::Sent, None, Some(message.due)),
    };
    OutboxMessage {
        id: message.number.get(),
        channel: channel.name().into(),
        kind: message.topic.name().to_owned(),
        to: message.to.clone(),
        state,
        queued_at: message.queued_at.into(),
        attempts: message.attempts,
        host: message
            .claim
            .and_then(|claim| views.hosts.get(claim.host))
            .map(|host| host.name.visible()),
        next_attempt_at: next.map(Time::from),
        ended_at: ended.map(Time::from),
        error: message.error.as_ref().map(Text::visible),
        log_index: message.index.get(),
    }
}

async fn preview_mail(call: Call) -> Result<Reply<Letter>, ApiError> {
    let ports = call.app.ports.clone();
    let message_id = call.path_value("message").to_owned();
    let found = {
        let views = ports.reads.views();
        let viewer = Viewer {
            rights: call.rights()?,
            views: &views,
        };
        let mut mails =
            messages(views.mail.outbox.queue(Channel::Mail)).map(|(_, message)| message);
        mails
            .find(|message| {
                message_id.parse() == Ok(message.number.get()) && viewer.sees_message(message)
            })
            .cloned()
    };
    let unknown = || {
        RefusalText::advised(
            format!("the outbox has no mail '{}'", message_id.escape_debug()),
            "`palisade mail queue` lists them",
        )
    };
    let message = found.ok_or_else(|| ApiError::new(Code::NotFound, unknown()))?;
    mail::mail_preview_response(
        &ports
            .delivery
            .letter(message)
            .await
            .map_err(|why| ApiError::new(Code::NotFound, RefusalText::from_plain_text(why)))?,
    )
}

async fn retry(call: Call) -> Result<Reply<Written>, ApiError> {
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::mail(MessagesRetried { count: 0 }))
            .await?,
    )
}
