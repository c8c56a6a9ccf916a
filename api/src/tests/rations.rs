//! A customer's users share the rations of their partition, and the provider keeps its own.

use http::Method;
use serde_json::json;

use super::host::Host;
use crate::{Limits, Transport};

#[tokio::test]
async fn more_users_give_a_customer_no_more_streams() {
    let limits = Limits { streams: 1, streams_per_partition: 2, ..Limits::default() };
    let host = Host::start_with(Transport::PlainOnLoopback, limits, vec![]).add_partitions().await;
    let mut clients = Vec::new();
    for (number, partition) in ["bank", "bank", "bank", "shop", "system"].into_iter().enumerate() {
        let email = format!("{number}@a.net");
        let form = json!({ "email": email, "role": "auditor", "partitions": [partition] });
        host.local().post("/api/v1/users", &form).await.ok();
        clients.push(host.token_of(&email).await);
    }
    clients.push(host.local());
    let mut held = Vec::new();
    for client in clients {
        held.push(client.open(Method::GET, "/api/v1/audit/export?follow=true", "").await);
    }
    assert_eq!(
        Vec::from_iter(held.iter().map(|answer| answer.status().as_u16())),
        [200, 200, 429, 200, 200, 200]
    );
}
