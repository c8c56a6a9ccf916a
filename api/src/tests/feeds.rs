//! Feeds of others, and the published one.

use std::collections::BTreeSet;

use http::{Method, StatusCode};
use log_format::event::{
    Actor, AddressList, Evidence, FeedEvent, FeedFailed, FeedRefreshed, FeedSubscribed, FileDigest,
    RuleMode, Sealed, SharedFile, Text, UrlSealed,
};
use log_format::ids::SecretId;
use projections::model::CommandBody;
use projections::protection::{Expiry, ListItem, first_unsealed_url, keys_of_urls};
use serde_json::json;

use super::host::{Answer, Host};
use crate::ports::Reads;

/// Subscribes to a feed whose first download succeeds and whose next one fails.
pub(super) async fn subscribe_to_failing_feed(host: &Host) {
    let wanted = json!({ "name": "neighbours", "url": "https://a.example/list" });
    let answer = host.local_client().post("/api/v1/feeds", &wanted).await;
    assert_eq!(answer.status, StatusCode::CREATED, "{}", answer.body);
    let feed = Text::new(b"neighbours");
    let file = SharedFile {
        digest: FileDigest::new([7; 32]),
        size: 700,
    };
    let refreshed = FeedRefreshed {
        feed: feed.clone(),
        file,
        entries: 70,
        left_out: 2,
    };
    host.world
        .submit_command(CommandBody::Feed(FeedEvent::Refreshed(refreshed)));
    let reason = Text::new(b"the server says 404");
    host.world
        .submit_command(CommandBody::Feed(FeedEvent::Failed(FeedFailed {
            feed,
            reason,
        })));
}

#[tokio::test]
async fn a_feed_can_be_followed_refreshed_and_removed() {
    let host = Host::start();
    subscribe_to_failing_feed(&host).await;
    let client = host.local_client();
    let feeds = client.get("/api/v1/feeds").await.json();
    let feed = &feeds["items"][0];
    assert_eq!(
        (&feed["mode"], &feed["lasts_seconds"]),
        (&json!("enforce"), &json!(86_400))
    );
    assert_eq!(
        (&feed["file"]["entries"], &feed["file"]["holds"]),
        (&json!(70), &json!(true))
    );
    assert_eq!(feed["failure"]["reason"], "the server says 404");
    let refreshed = client
        .post("/api/v1/feeds/neighbours/refresh", &json!({}))
        .await;
    assert_eq!(refreshed.status, StatusCode::OK, "{}", refreshed.body);
    assert_eq!(
        client.get("/api/v1/feeds").await.json()["items"][0]["failure"],
        json!(null)
    );
    for (path, code) in [
        ("/api/v1/feeds/others", "unknown_feed"),
        ("/api/v1/feeds/a%2Fb", "unknown_feed"),
    ] {
        assert_eq!(client.send(Method::DELETE, path, "").await.code(), code);
    }
    assert_eq!(
        client
            .post("/api/v1/feeds/others/refresh", &json!({}))
            .await
            .status,
        StatusCode::NOT_FOUND
    );
    assert_eq!(
        client
            .send(Method::DELETE, "/api/v1/feeds/neighbours", "")
            .await
            .status,
        StatusCode::OK
    );
    assert_eq!(client.get("/api/v1/feeds").await.json()["total"], 0);
    for (wanted, field) in [
        (json!({ "name": "A b", "url": "https://a.example" }), "feed"),
        (json!({ "name": "a", "url": "ftp://a.example" }), "url"),
        (
            json!({ "name": "a", "url": "https://a.example", "lasts_seconds": 1 }),
            "lasts_seconds",
        ),
        (
            json!({ "name": "a", "url": "https://a.example", "mode": "on" }),
            "mode",
        ),
    ] {
        let refused = client.post("/api/v1/feeds", &wanted).await;
        assert!(
            refused.json()["detail"]
                .as_str()
                .unwrap()
                .starts_with(field),
            "{}",
            refused.body
        );
    }
}

const CHAT: &str = "https://chat.example.net/hooks/T0KEN";
const SHORTENED: &str = "https://chat.example.net/***";

async fn set_webhook(host: &Host, url: &str) -> Answer {
    host.local_client()
        .patch("/api/v1/settings/firewall", &json!({ "webhook": url }))
        .await
}

fn sealed_url_keys(host: &Host) -> BTreeSet<SecretId> {
    let views = host.world.views();
    keys_of_urls(views.settings.current(), &views.feeds)
}

#[tokio::test]
async fn a_new_url_is_sealed_and_stays_until_another_is_given() {
    let host = Host::start();
    let client = host.local_client();
    let feed = |url: &str| json!({ "name": "drop", "url": url });
    set_webhook(&host, CHAT).await.ok();
    let webhook_entry = host.world.last_entry();
    client.post("/api/v1/feeds", &feed(CHAT)).await.ok();
    for entry in [webhook_entry, host.world.last_entry()] {
        let bytes = entry.encode().unwrap();
        let text = String::from_utf8_lossy(&bytes);
        assert!(
            text.contains(SHORTENED) && !text.contains("T0KEN"),
            "{text}"
        );
    }
    let first = sealed_url_keys(&host);
    assert_eq!(first.len(), 2);

    for same in [CHAT, SHORTENED] {
        assert_eq!(set_webhook(&host, same).await.ok()["version"], 1, "{same}");
        client.post("/api/v1/feeds", &feed(same)).await.ok();
    }
    client
        .post("/api/v1/feeds/drop/refresh", &json!({}))
        .await
        .ok();
    assert_eq!(sealed_url_keys(&host), first);
    assert_eq!(
        client.get("/api/v1/settings/firewall").await.ok()["webhook"],
        SHORTENED
    );

    set_webhook(&host, "https://chat.example.net/hooks/OTHER")
        .await
        .ok();
    assert_eq!(sealed_url_keys(&host).difference(&first).count(), 1);
    set_webhook(&host, "").await.ok();
    client
        .send(Method::DELETE, "/api/v1/feeds/drop", "")
        .await
        .ok();
    assert_eq!(sealed_url_keys(&host), BTreeSet::new());
    for refused in [
        set_webhook(&host, SHORTENED).await,
        client.post("/api/v1/feeds", &feed(SHORTENED)).await,
    ] {
        assert!(
            refused.body.contains("give the whole URL"),
            "{}",
            refused.body
        );
    }
}

#[tokio::test]
async fn an_older_url_is_hidden_at_once_and_its_sealing_changes_nothing_else() {
    let host = Host::start();
    let name = Text::new(b"drop");
    let url = Text::new(CHAT.as_bytes());
    host.world
        .submit_command(CommandBody::Feed(FeedEvent::Subscribed(FeedSubscribed {
            feed: name.clone(),
            url: url.clone(),
            lasts_seconds: 3_600,
            mode: RuleMode::Enforce,
            by: Actor::System,
        })));
    let file = SharedFile {
        digest: FileDigest::new([7; 32]),
        size: 700,
    };
    let refreshed = FeedRefreshed {
        feed: name.clone(),
        file,
        entries: 70,
        left_out: 0,
    };
    host.world
        .submit_command(CommandBody::Feed(FeedEvent::Refreshed(refreshed)));
    let before = host.local_client().get("/api/v1/feeds").await.ok();
    assert_eq!(before["items"][0]["url"], SHORTENED);

    let still_clear = || {
        let views = host.world.views();
        first_unsealed_url(views.settings.current(), &views.feeds)
    };
    let seal = |shortened: &str, key: u8| {
        host.world.submit_command(CommandBody::SealUrl(UrlSealed {
            feed: Some(name.clone()),
            shortened: Text::new(shortened.as_bytes()),
            url: Sealed {
                key: SecretId::new([key; 16]),
                bytes: Vec::new(),
            },
            by: Actor::System,
        }))
    };
    seal("https://former.example.net/***", 1);
    assert_eq!(
        still_clear(),
        Some((Some(name.clone()), url)),
        "that was another URL"
    );
    seal(SHORTENED, 2);
    seal(SHORTENED, 3);
    assert_eq!(still_clear(), None);
    assert_eq!(sealed_url_keys(&host), [SecretId::new([2; 16])].into());
    assert_eq!(
        host.local_client().get("/api/v1/feeds").await.ok()["items"],
        before["items"]
    );
}

#[tokio::test]
async fn an_address_shows_the_feeds_that_list_it() {
    let host = Host::start();
    let answer = host
        .local_client()
        .get("/api/v1/ip/198.18.7.7")
        .await
        .json();
    assert_eq!(
        (&answer["decision"], &answer["step"]),
        (&json!("denied"), &json!("feeds"))
    );
    assert_eq!(
        answer["feeds"],
        json!([{ "feed": "neighbours", "network": "198.18.7.0/24", "mode": "enforce" }])
    );
    assert_eq!(
        answer["sentence"],
        "198.18.7.7 is blocked because blocklist feeds contain it."
    );
}

#[tokio::test]
async fn only_proven_attackers_are_published_and_only_to_subscribers() {
    let host = Host::start_public();
    let closed = Host::start();
    for (source, evidence) in [
        ("203.0.113.9", Evidence::Proven),
        ("203.0.113.7", Evidence::Corroborated),
        ("203.0.113.8", Evidence::Unproven),
        ("198.51.100.7", Evidence::Proven),
        ("10.9.9.9", Evidence::Proven),
    ] {
        host.world.attack(source, b"x", evidence);
    }
    let listed = |list, network: &str| {
        let items = vec![ListItem {
            network: network.parse().unwrap(),
            expiry: Expiry::Never,
            note: Text::default(),
        }];
        host.world
            .submit_command(CommandBody::ListNetworks { list, items });
    };
    listed(AddressList::Allow, "198.51.100.0/24");
    listed(AddressList::Deny, "192.0.2.0/25");
    let published = host.client().get("/api/v1/feed.txt").await;
    assert_eq!(
        (published.status, published.body.as_str()),
        (StatusCode::OK, "203.0.113.7\n203.0.113.9\n")
    );
    let tag = published.header("etag").to_owned();
    let again = host
        .client()
        .with_header("if-none-match", &tag)
        .get("/api/v1/feed.txt")
        .await;
    assert_eq!(
        (again.status, again.body.as_str()),
        (StatusCode::NOT_MODIFIED, "")
    );
    host.world.attack("203.0.113.10", b"x", Evidence::Proven);
    let more = host
        .client()
        .with_header("if-none-match", &tag)
        .get("/api/v1/feed.txt")
        .await;
    assert_eq!(
        (more.status, more.body.lines().count()),
        (StatusCode::OK, 3)
    );

    assert_eq!(
        host.client().get("/api/v1/blocks").await.code(),
        "unauthenticated",
        "the door leads nowhere else"
    );
    assert_eq!(
        closed.client().get("/api/v1/feed.txt").await.code(),
        "unauthenticated"
    );
    assert_eq!(
        closed.local_client().get("/api/v1/feed.txt").await.status,
        StatusCode::OK
    );
}
