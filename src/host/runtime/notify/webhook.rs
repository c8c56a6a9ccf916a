//! The HTTP request that reports an incident to the webhook.

use std::time::Duration;

use actuators::fetch::{Reason, Undelivered};
use api::incidents::Incident;
use config::SharedKey;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::{Request, StatusCode};
use log_format::event::WebhookForm;
use log_format::time::Timestamp;
use projections::lists::feeds::provider;
use projections::mail::ATTEMPTS_IN_ORDER;
use ring::hmac;
use serde_json::json;

/// The pause after a webhook has answered that it no longer exists. Discord bans clients that keep
/// posting.
const GONE_PAUSE: Duration = Duration::from_secs(3_600);

/// The URL to post to. Discord reports a failure to store a message only if the URL asks it to
/// wait.
pub(super) fn url_to_post_to(url: String, form: WebhookForm) -> String {
    if form != WebhookForm::Discord || url.contains("wait=") {
        return url;
    }
    format!(
        "{url}{}wait=true",
        if url.contains('?') { '&' } else { '?' }
    )
}

/// Decides what a failed attempt means for this message and for those queued behind it.
pub(super) fn classify_failure(reason: &Reason, attempt: u32, now: Timestamp) -> Undelivered {
    let (status, retry_after) = if let Reason::Status(status) = reason {
        (*status, None)
    } else if let Reason::Declined {
        status,
        retry_after,
        ..
    } = reason
    {
        (
            *status,
            retry_after
                .as_ref()
                .and_then(|header| provider::retry_after(header, now)),
        )
    } else {
        return Undelivered::by_server(reason);
    };
    let description = format!("the server says {status}");
    match (status, retry_after) {
        (_, Some(until)) => Undelivered {
            retry_after: Some(until.since(now)),
            ..Undelivered::by_server(description)
        },
        (
            StatusCode::BAD_REQUEST
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNPROCESSABLE_ENTITY,
            _,
        ) => Undelivered::permanent(format!("{description}; check the webhook's form")),
        (StatusCode::NOT_FOUND | StatusCode::GONE, _) => Undelivered {
            retry_after: (attempt >= ATTEMPTS_IN_ORDER).then_some(GONE_PAUSE),
            ..Undelivered::by_server(format!("{description}; check the webhook's URL"))
        },
        (StatusCode::INTERNAL_SERVER_ERROR, _) if attempt >= ATTEMPTS_IN_ORDER => {
            Undelivered::temporary(description)
        }
        _ => Undelivered::by_server(description),
    }
}

pub(super) fn build_request(
    incident: &Incident,
    form: WebhookForm,
    key: Option<&SharedKey>,
) -> anyhow::Result<Request<Full<Bytes>>> {
    let body = body(incident, form)?;
    let mut request = Request::post("/")
        .header("content-type", "application/json")
        .header("idempotency-key", &incident.id);
    if let Some(key) = key {
        request = request.header("x-palisade-signature", signature(key.as_bytes(), &body));
    }
    Ok(request.body(Full::new(Bytes::from(body)))?)
}

/// Builds the body in the form that the webhook expects. The text may quote an attacker, so for a
/// chat it is escaped: it must not produce mentions, links or formatting.
fn body(incident: &Incident, form: WebhookForm) -> serde_json::Result<Vec<u8>> {
    let text = format!("Palisade: {}", incident.text);
    match form {
        WebhookForm::Json => serde_json::to_vec(incident),
        WebhookForm::Slack => {
            let text = text
                .replace('&', "&amp;")
                .replace('<', "&lt;")
                .replace('>', "&gt;");
            serde_json::to_vec(&json!({ "text": text, "mrkdwn": false, "unfurl_links": false }))
        }
        WebhookForm::Discord => {
            let escaped = |letter| {
                "\\*_~`|[]<>@"
                    .contains(letter)
                    .then_some('\\')
                    .into_iter()
                    .chain([letter])
            };
            let content = String::from_iter(text.chars().flat_map(escaped)).replace("://", "\\://");
            serde_json::to_vec(&json!({ "content": content, "allowed_mentions": { "parse": [] } }))
        }
    }
}

/// Authenticates a body with the shared key: HMAC-SHA256 (RFC 2104).
pub fn signature(key: &[u8], body: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), body);
    let digits = data_encoding::HEXLOWER.encode(tag.as_ref());
    format!("sha256={digits}")
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn signatures_are_standard_hmac_sha256() {
        // RFC 4231, test case 2.
        let expected = "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        assert_eq!(
            signature(b"Jefe", b"what do ya want for nothing?"),
            expected
        );
    }

    #[test]
    fn a_refused_message_holds_up_no_other_and_a_pause_is_kept() {
        let classify = |status, retry_after: Option<&str>, attempt| {
            let status = StatusCode::from_u16(status).unwrap();
            let reason = Reason::Declined {
                status,
                retry_after: retry_after.map(str::to_owned),
                body: Vec::new(),
            };
            let Undelivered {
                failure_scope: setback,
                retry_after,
                ..
            } = classify_failure(&reason, attempt, Timestamp::ZERO);
            (setback.name(), retry_after.map(|pause| pause.as_secs()))
        };
        assert_eq!(classify(429, Some("600"), 1), ("server", Some(600)));
        assert_eq!(
            classify(503, Some("Thu, 01 Jan 1970 00:02:00 GMT"), 1),
            ("server", Some(120))
        );
        assert_eq!(classify(400, None, 1), ("final", None));
        assert_eq!(
            [2, 3].map(|attempt| classify(500, None, attempt).0),
            ["server", "message"]
        );
        assert_eq!(
            [2, 3].map(|attempt| classify(404, None, attempt).1),
            [None, Some(3_600)]
        );
        assert_eq!(classify(502, None, 9), ("server", None));
    }

    #[test]
    fn an_attackers_text_mentions_and_links_nothing_in_a_chat() {
        let [id, at, cluster] = [(); 3].map(|()| String::new());
        let text = "account <!channel> [a](b) @everyone".to_owned();
        let incident = Incident {
            id,
            kind: "account-fraud".to_owned(),
            at,
            cluster,
            host: None,
            address: None,
            text,
            alert: None,
        };
        let sent = |form| serde_json::from_slice::<Value>(&body(&incident, form).unwrap()).unwrap();
        assert_eq!(sent(WebhookForm::Json)["text"], incident.text);
        assert_eq!(
            sent(WebhookForm::Slack)["text"],
            "Palisade: account &lt;!channel&gt; [a](b) @everyone"
        );
        assert_eq!(
            sent(WebhookForm::Discord)["content"],
            r"Palisade: account \<!channel\> \[a\](b) \@everyone"
        );
    }
}
