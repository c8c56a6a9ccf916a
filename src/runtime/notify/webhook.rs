//! The HTTP request that reports an incident to the webhook.

use api::incidents::Incident;
use http_body_util::Full;
use hyper::Request;
use hyper::body::Bytes;
use log_format::event::WebhookForm;
use ring::hmac;
use serde_json::json;

use crate::config::SharedKey;

pub(super) fn request(
    incident: &Incident,
    form: WebhookForm,
    key: Option<&SharedKey>,
) -> anyhow::Result<Request<Full<Bytes>>> {
    let body = body(incident, form)?;
    let mut request =
        Request::post("/").header("content-type", "application/json").header("idempotency-key", &incident.id);
    if let Some(key) = key {
        request = request.header("x-palisade-signature", signature(key.as_bytes(), &body));
    }
    Ok(request.body(Full::new(Bytes::from(body)))?)
}

/// The body in the form that the webhook expects. The text may quote an attacker, so for a chat it
/// is escaped: it must not mention users, link or format.
fn body(incident: &Incident, form: WebhookForm) -> serde_json::Result<Vec<u8>> {
    let text = format!("Palisade: {}", incident.text);
    match form {
        WebhookForm::Json => serde_json::to_vec(incident),
        WebhookForm::Slack => {
            let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            serde_json::to_vec(&json!({ "text": text, "mrkdwn": false, "unfurl_links": false }))
        }
        WebhookForm::Discord => {
            let escaped =
                |letter| "\\*_~`|[]<>@".contains(letter).then_some('\\').into_iter().chain([letter]);
            let content: String = text.chars().flat_map(escaped).collect();
            serde_json::to_vec(&json!({ "content": content, "allowed_mentions": { "parse": [] } }))
        }
    }
}

/// Authenticates a body with the shared key: HMAC-SHA256 (RFC 2104).
pub fn signature(key: &[u8], body: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), body);
    let digits: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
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
        assert_eq!(signature(b"Jefe", b"what do ya want for nothing?"), expected);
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
        assert_eq!(sent(WebhookForm::Slack)["text"], "Palisade: account &lt;!channel&gt; [a](b) @everyone");
        assert_eq!(
            sent(WebhookForm::Discord)["content"],
            r"Palisade: account \<!channel\> \[a\](b) \@everyone"
        );
    }
}
