//! A customer's users share that customer's rate limits, and the provider has separate ones.

use http::Method;
use serde_json::json;

use super::host::Host;
use crate::{Limits, Transport};

#[tokio::test]
async fn more_users_give_a_customer_no_more_streams() {
    let limits = Limits {
        streams: 1,
        streams_per_customer: 2,
        ..Limits::default()
    };
    let host = Host::start_with(Transport::PlainOnLoopback, limits, vec![])
        .add_customers()
        .await;
    let mut clients = Vec::new();
    for (number, customer) in ["bank", "bank", "bank", "shop", "system"]
        .into_iter()
        .enumerate()
    {
        let email = format!("{number}@a.net");
        let form = json!({ "email": email, "role": "auditor", "partitions": [customer] });
        host.local_client().post("/api/v1/users", &form).await.ok();
        clients.push(host.token_of(&email).await);
    }
    clients.push(host.local_client());
    let mut streams = Vec::new();
    for client in clients {
        streams.push(
            client
                .open(Method::GET, "/api/v1/audit/export?follow=true", "")
                .await,
        );
    }
    assert_eq!(
        Vec::from_iter(streams.iter().map(|answer| answer.status().as_u16())),
        [200, 200, 429, 200, 200, 200]
    );
}

#[tokio::test]
async fn a_customer_mails_a_stranger_five_times_and_the_provider_is_not_held_up() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "partition-admin", &["bank"]).await;
    host.user("ben@a.net", "viewer", &["bank"]).await;
    super::mail::set_up(&host.local_client()).await;
    let mails_until_refused = async |email: &str| {
        for count in 0..100 {
            let answer = ana
                .post(&format!("/api/v1/users/{email}/login-mail"), &json!({}))
                .await;
            if answer.status != 200 {
                assert_eq!(answer.code(), "too_many_attempts");
                return count;
            }
        }
        100
    };
    assert_eq!(mails_until_refused("ben@a.net").await, 30);
    ana.put(
        "/api/v1/users/ben@a.net",
        &json!({ "email": "stranger@b.net" }),
    )
    .await
    .ok();
    assert_eq!(
        mails_until_refused("stranger@b.net").await,
        4,
        "the change of address was the first"
    );
    host.local_client()
        .post("/api/v1/users/stranger@b.net/login-mail", &json!({}))
        .await
        .ok();
}
