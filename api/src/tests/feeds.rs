//! Feeds of others, and the published one.

use http::{Method, StatusCode};
use log_format::event::{
    AddressList, Evidence, FeedEvent, FeedFailed, FeedRefreshed, FileDigest, SharedFile, Text,
};
use projections::decide::{CommandBody, Expiry, ListItem};
use serde_json::json;

use super::host::Host;

/// Follows a feed that came once, and then did not.
pub(super) async fn follow(host: &Host) {
    let wanted = json!({ "name": "neighbours", "url": "https://a.example/list" });
    let answer = host.local().post("/api/v1/feeds", &wanted).await;
    assert_eq!(answer.status, StatusCode::CREATED, "{}", answer.body);
    let feed = Text::new(b"neighbours");
    let file = SharedFile { digest: FileDigest::new([7; 32]), size: 700 };
    let refreshed = FeedRefreshed { feed: feed.clone(), file, entries: 70, left_out: 2 };
    host.world.submit_command(CommandBody::Feed(FeedEvent::Refreshed(refreshed)));
    let reason = Text::new(b"the server says 404");
    host.world.submit_command(CommandBody::Feed(FeedEvent::Failed(FeedFailed { feed, reason })));
}

#[tokio::test]
async fn a_feed_can_be_followed_refreshed_and_removed() {
    let host = Host::start();
    follow(&host).await;
    let client = host.local();
    let feeds = client.get("/api/v1/feeds").await.json();
    let feed = &feeds["items"][0];
    assert_eq!((&feed["mode"], &feed["lasts_seconds"]), (&json!("enforce"), &json!(86_400)));
    assert_eq!((&feed["file"]["entries"], &feed["file"]["holds"]), (&json!(70), &json!(true)));
    assert_eq!(feed["failure"]["reason"], "the server says 404");
    let refreshed = client.post("/api/v1/feeds/neighbours/refresh", &json!({})).await;
    assert_eq!(refreshed.status, StatusCode::OK, "{}", refreshed.body);
    assert_eq!(client.get("/api/v1/feeds").await.json()["items"][0]["failure"], json!(null));
    for (path, code) in [("/api/v1/feeds/others", "unknown_feed"), ("/api/v1/feeds/a%2Fb", "unknown_feed")] {
        assert_eq!(client.send(Method::DELETE, path, "").await.code(), code);
    }
    assert_eq!(client.post("/api/v1/feeds/others/refresh", &json!({})).await.status, StatusCode::NOT_FOUND);
    assert_eq!(client.send(Method::DELETE, "/api/v1/feeds/neighbours", "").await.status, StatusCode::OK);
    assert_eq!(client.get("/api/v1/feeds").await.json()["total"], 0);
    for (wanted, field) in [
        (json!({ "name": "A b", "url": "https://a.example" }), "feed"),
        (json!({ "name": "a", "url": "ftp://a.example" }), "url"),
        (json!({ "name": "a", "url": "https://a.example", "lasts_seconds": 1 }), "lasts_seconds"),
        (json!({ "name": "a", "url": "https://a.example", "mode": "on" }), "mode"),
    ] {
        let refused = client.post("/api/v1/feeds", &wanted).await;
        assert!(refused.json()["detail"].as_str().unwrap().starts_with(field), "{}", refused.body);
    }
}

#[tokio::test]
async fn an_address_shows_the_feeds_that_list_it() {
    let host = Host::start();
    let answer = host.local().get("/api/v1/ip/198.18.7.7").await.json();
    assert_eq!((&answer["decision"], &answer["step"]), (&json!("denied"), &json!("feeds")));
    assert_eq!(
        answer["feeds"],
        json!([{ "feed": "neighbours", "network": "198.18.7.0/24", "mode": "enforce" }])
    );
    assert_eq!(answer["sentence"], "198.18.7.7 is blocked because blocklist feeds contain it.");
}

#[tokio::test]
async fn only_proven_attackers_are_published_and_only_to_subscribers() {
    let (host, closed) = (Host::start_public(), Host::start());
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
        host.world.submit_command(CommandBody::ListNetworks { list, items });
    };
    listed(AddressList::Allow, "198.51.100.0/24");
    listed(AddressList::Deny, "192.0.2.0/25");
    let published = host.client().get("/api/v1/feed.txt").await;
    assert_eq!((published.status, published.body.as_str()), (StatusCode::OK, "203.0.113.7\n203.0.113.9\n"));
    let tag = published.header("etag").to_owned();
    let again = host.client().with("if-none-match", &tag).get("/api/v1/feed.txt").await;
    assert_eq!((again.status, again.body.as_str()), (StatusCode::NOT_MODIFIED, ""));
    host.world.attack("203.0.113.10", b"x", Evidence::Proven);
    let more = host.client().with("if-none-match", &tag).get("/api/v1/feed.txt").await;
    assert_eq!((more.status, more.body.lines().count()), (StatusCode::OK, 3));

    assert_eq!(
        host.client().get("/api/v1/blocks").await.code(),
        "unauthenticated",
        "the door leads nowhere else"
    );
    assert_eq!(closed.client().get("/api/v1/feed.txt").await.code(), "unauthenticated");
    assert_eq!(closed.local().get("/api/v1/feed.txt").await.status, StatusCode::OK);
}
