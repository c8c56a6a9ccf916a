//! The life of a customer: added, suspended, resumed and removed.

use serde_json::{Value, json};

use super::compute::{run_due_steps, set_up};
use super::host::Host;
use super::people::PASSWORD;

async fn start() -> Host {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host
}

async fn read(host: &Host, path: &str) -> Value {
    host.local_client()
        .get(&format!("/api/v1/{path}"))
        .await
        .ok()
}

#[tokio::test]
async fn a_new_customer_is_made_whole_or_not_at_all_and_once() {
    let host = start().await;
    let order = |template: &str| {
        let admin = json!({ "email": "Ana@acme.net" });
        let server = json!({ "template": template });
        json!({ "name": "Acme", "quota": { "servers": 2 }, "admin": admin, "server": server })
    };
    let refused = host
        .local_client()
        .post("/api/v1/partitions", &order("astrisk"))
        .await;
    assert!(
        refused.status.is_client_error() && refused.body.contains("astrisk"),
        "{}",
        refused.body
    );
    assert!(
        !format!(
            "{}{}",
            read(&host, "partitions").await,
            read(&host, "users").await
        )
        .contains("acme")
    );

    let script = host
        .local_client()
        .with_header("idempotency-key", "order-1042");
    let answer = script.post("/api/v1/partitions", &order("asterisk")).await;
    assert_eq!(answer.header("location"), "/api/v1/partitions/acme");
    let added = answer.ok();
    assert!(
        added["admin"]["link"].is_string() && added["server"]["accounts"][0].is_object(),
        "{added}"
    );
    assert_eq!(
        (&added["jobs"], &added["notes"]),
        (
            &json!(["nightly"]),
            &json!(["no replication job: there is no other host with a pool"])
        )
    );
    let again = script
        .post("/api/v1/partitions", &order("asterisk"))
        .await
        .ok();
    assert_eq!(
        (&again["server"]["vps"], &again["server"]["accounts"]),
        (&added["server"]["vps"], &json!([]))
    );
    assert!(again["admin"]["link"].is_null());
    assert_eq!(read(&host, "vps?partition=acme").await["total"], 1);
    assert_eq!(read(&host, "partitions/acme").await["quota"]["servers"], 2);

    run_due_steps(&host);
    host.local_client()
        .delete("/api/v1/partitions/acme?contents=true")
        .await
        .ok();
    for _ in 0..12 {
        run_due_steps(&host);
    }
    script.post("/api/v1/partitions", &order("asterisk")).await;
    assert!(
        !read(&host, "partitions").await.to_string().contains("acme"),
        "an order takes effect once"
    );
}

#[tokio::test]
async fn a_customer_uses_only_a_network_that_is_offered() {
    let host = start().await;
    let customer = host.user("al@shop.net", "partition-admin", &["shop"]).await;
    let form = json!({ "name": "own", "network": "LAN" });
    assert!(
        customer
            .post("/api/v1/vps", &form)
            .await
            .status
            .is_client_error()
    );
    host.local_client()
        .patch("/api/v1/networks/LAN", &json!({ "offered_to": ["all"] }))
        .await
        .ok();
    assert_eq!(
        customer.get("/api/v1/networks").await.ok()["items"][0]["servers"],
        0
    );
    let chosen = json!({ "name": "own", "network": "LAN", "address": "10.1.0.77" });
    assert!(
        customer
            .post("/api/v1/vps", &chosen)
            .await
            .status
            .is_client_error()
    );
    let answer = customer.post("/api/v1/vps", &form).await;
    assert_eq!(answer.ok()["state"], "running");
    run_due_steps(&host);
    assert_eq!(
        customer.get(answer.header("location")).await.ok()["state"],
        "completed"
    );
    assert_eq!(customer.get("/api/v1/vps/own").await.ok()["network"], "LAN");
}

#[tokio::test]
async fn a_suspension_shuts_out_users_and_tokens_and_resuming_starts_what_ran() {
    let host = start().await;
    let local = host.local_client();
    local
        .post(
            "/api/v1/vps",
            &json!({ "name": "spare", "partition": "bank", "start": false }),
        )
        .await
        .ok();
    run_due_steps(&host);
    let customer = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    let user_of_both = host.user("it@a.net", "viewer", &["bank", "shop"]).await;
    let token = host.token(&customer, json!({})).await;
    let are_on = || {
        ["bank1", "spare"].map(|name| {
            crate::ports::Reads::views(&*host.world)
                .compute
                .inventory()
                .server_named(name)
                .unwrap()
                .is_on
        })
    };

    local
        .post(
            "/api/v1/partitions/bank/suspend",
            &json!({ "reason": "unpaid" }),
        )
        .await
        .ok();
    assert_eq!(are_on(), [false, false]);
    assert_eq!(customer.get("/api/v1/vps").await.status, 401);
    for refused in [
        token.get("/api/v1/vps").await,
        host.sign_in("bo@bank.net", PASSWORD, None).await,
        local.post("/api/v1/vps/bank1/start", &json!({})).await,
    ] {
        assert!(
            refused.code() == "partition_suspended" && !refused.body.contains("unpaid"),
            "{}",
            refused.body
        );
    }
    assert_eq!(user_of_both.get("/api/v1/vps").await.ok()["total"], 0);
    assert_eq!(read(&host, "partitions/bank").await["reason"], "unpaid");

    local
        .post("/api/v1/partitions/bank/resume", &json!({}))
        .await
        .ok();
    assert_eq!(are_on(), [true, false]);
    assert_eq!(token.get("/api/v1/vps").await.ok()["total"], 2);
    assert_eq!(
        local
            .post("/api/v1/partitions/system/suspend", &json!({}))
            .await
            .status,
        422
    );
}

#[tokio::test]
async fn a_removal_takes_what_it_has_named_and_can_be_undone_unless_it_purges() {
    let host = start().await;
    let local = host.local_client();
    host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    host.user("it@a.net", "viewer", &["bank", "shop"]).await;
    let network = json!({ "name": "own", "range": "10.2.0.0/24", "partition": "bank" });
    local.post("/api/v1/networks", &network).await.ok();
    let contents = read(&host, "partitions/bank").await["contents"].take();
    assert_eq!(
        [
            &contents["servers"],
            &contents["copies"],
            &contents["networks"]
        ],
        [&json!(["bank1"]), &json!(1), &json!(["own"])]
    );
    assert_eq!(local.delete("/api/v1/partitions/bank").await.status, 409);

    assert_eq!(
        local
            .delete("/api/v1/partitions/bank?contents=true")
            .await
            .ok()["state"],
        "removing"
    );
    // Each report of a host moves the removal on by one step.
    for _ in 0..12 {
        run_due_steps(&host);
    }
    assert_eq!(local.get("/api/v1/partitions/bank").await.status, 404);
    assert_eq!(
        read(&host, "removed-partitions").await["items"][0]["servers"],
        json!(["bank1"])
    );

    local
        .post("/api/v1/removed-partitions/bank/undelete", &json!({}))
        .await
        .ok();
    for _ in 0..12 {
        run_due_steps(&host);
    }
    assert_eq!(read(&host, "partitions/bank").await["contents"], contents);

    local
        .delete("/api/v1/partitions/bank?contents=true&purge=true")
        .await
        .ok();
    for _ in 0..12 {
        run_due_steps(&host);
    }
    for list in ["deleted-vps", "removed-partitions"] {
        assert_eq!(read(&host, list).await["total"], 0, "{list}");
    }
    for list in ["vps", "backups", "networks", "users"] {
        let remaining = read(&host, list).await;
        assert!(
            remaining["total"] == 1 && !remaining.to_string().contains("bank"),
            "{list}: {remaining}"
        );
    }
}

#[tokio::test]
async fn a_customer_sees_and_brings_back_only_his_own_deleted_servers() {
    let host = start().await;
    let owner = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    let other = host.user("al@shop.net", "partition-admin", &["shop"]).await;
    let started = owner.delete("/api/v1/vps/bank1").await;
    run_due_steps(&host);
    let deleted_server = owner.get("/api/v1/deleted-vps").await.ok()["items"][0].take();
    assert_eq!(
        owner.get(started.header("location")).await.ok()["kept_until"],
        deleted_server["until"]
    );
    assert_eq!(other.get("/api/v1/deleted-vps").await.ok()["total"], 0);
    assert_eq!(
        other
            .post("/api/v1/deleted-vps/bank1/undelete", &json!({}))
            .await
            .status,
        404
    );
    assert_eq!(other.delete("/api/v1/deleted-vps/bank1").await.status, 404);

    let set_quota = async |servers: u32| {
        host.local_client()
            .patch("/api/v1/partitions/bank", &json!({ "servers": servers }))
            .await
            .ok();
    };
    set_quota(0).await;
    assert_eq!(
        owner
            .post("/api/v1/deleted-vps/bank1/undelete", &json!({}))
            .await
            .code(),
        "quota_exceeded"
    );
    set_quota(1).await;
    owner
        .post(
            "/api/v1/deleted-vps/bank1/undelete",
            &json!({ "name": "back" }),
        )
        .await
        .ok();
    run_due_steps(&host);
    assert_eq!(
        owner.get("/api/v1/vps/back").await.ok()["id"],
        deleted_server["id"]
    );
}
