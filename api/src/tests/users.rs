//! Users, roles and customers, and that no caller gains a right through them.

use log_format::event::{Profile, UserCreated};
use log_format::ids::UserId;
use projections::model::CommandBody;
use serde_json::json;

use super::host::Host;
use super::people::PASSWORD;

#[tokio::test]
async fn a_customers_administrator_grants_and_takes_over_nothing_beyond_its_own_rights() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "Partition Admin", &["bank"]).await;
    let strong = json!({ "name": "strong", "privileges": ["host.members"], "partition": "bank" });
    assert_eq!(ana.post("/api/v1/roles", &strong).await.code(), "forbidden");
    host.local_client()
        .post("/api/v1/roles", &strong)
        .await
        .ok();
    for (role, customers, code) in [
        ("administrator", json!(["bank"]), "forbidden"),
        ("strong", json!(["bank"]), "forbidden"),
        ("viewer", json!([]), "forbidden"),
        ("viewer", json!(["bank", "system"]), "invalid_field"),
    ] {
        let form = json!({ "email": "new@a.net", "role": role, "partitions": customers });
        assert_eq!(
            ana.post("/api/v1/users", &form).await.code(),
            code,
            "{form}"
        );
        assert_eq!(
            ana.put("/api/v1/users/ana@a.net", &form).await.code(),
            code,
            "{form}"
        );
    }
    host.user("both@a.net", "viewer", &["bank", "shop"]).await;
    host.user("strong@a.net", "strong", &["bank"]).await;
    host.user("other@a.net", "viewer", &["shop"]).await;
    for (user, code) in [
        ("both", "forbidden"),
        ("strong", "forbidden"),
        ("other", "not_found"),
    ] {
        let path = format!("/api/v1/users/{user}@a.net");
        for subpath in ["password-link", "tokens"] {
            assert_eq!(
                ana.post(&format!("{path}/{subpath}"), &json!({ "name": "a" }))
                    .await
                    .code(),
                code
            );
        }
        assert_eq!(ana.delete(&path).await.code(), code);
    }
    for list in [
        "users",
        "partitions",
        "roles",
        "sessions",
        "tokens",
        "audit",
        "audit/export",
        "me",
    ] {
        let answer = ana.get(&format!("/api/v1/{list}")).await;
        assert!(
            answer.status == 200
                && !answer.body.contains("shop")
                && !answer.body.contains("other@"),
            "{list}: {}",
            answer.body
        );
    }
    assert_eq!(ana.delete("/api/v1/sessions").await.ok()["ended"], 0);
}

#[tokio::test]
async fn suspension_ends_sessions_and_tokens_in_its_own_entry_and_for_good() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "operator", &[]).await;
    let token = host.token(&ana, json!({})).await;
    let stream = token.open(http::Method::GET, "/api/v1/events", "").await;
    assert_eq!(stream.status(), 200);
    for (status, signs_in) in [("suspended", 401), ("active", 200)] {
        let before = host.world.applied();
        host.local_client()
            .put("/api/v1/users/ANA@a.net", &json!({ "status": status }))
            .await
            .ok();
        assert_eq!(host.world.applied(), before.next());
        for client in [&ana, &token] {
            assert_eq!(client.get("/api/v1/blocks").await.code(), "unauthenticated");
        }
        assert_eq!(
            host.sign_in("ana@a.net", PASSWORD, None).await.status,
            signs_in
        );
    }
    host.world.until_no_reader().await;
}

#[tokio::test]
async fn the_last_active_administrator_stays() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "administrator", &[]).await;
    let path = "/api/v1/users/ana@a.net";
    for change in [
        json!({ "status": "suspended" }),
        json!({ "role": "viewer" }),
    ] {
        assert_eq!(
            host.local_client().put(path, &change).await.code(),
            "last_administrator"
        );
    }
    assert_eq!(ana.delete(path).await.code(), "last_administrator");
    host.user("ben@a.net", "administrator", &[])
        .await
        .delete(path)
        .await
        .ok();
}

#[tokio::test]
async fn a_changed_role_applies_at_once_and_nothing_in_use_is_removed() {
    let host = Host::with_customers().await;
    let local = host.local_client();
    let block = json!({ "address": "192.0.2.1" });
    local
        .post(
            "/api/v1/roles",
            &json!({ "name": "desk", "privileges": ["log.read"] }),
        )
        .await
        .ok();
    let ana = host.user("ana@a.net", "desk", &["system", "bank"]).await;
    assert_eq!(ana.post("/api/v1/blocks", &block).await.code(), "forbidden");
    assert!(
        !ana.get("/api/v1/log")
            .await
            .ok()
            .to_string()
            .contains("shop")
    );
    assert!(
        host.http_server.session_sources().addresses().is_empty(),
        "the firewall does not spare this user"
    );
    local
        .put(
            "/api/v1/roles/desk",
            &json!({ "privileges": ["sip.block"] }),
        )
        .await
        .ok();
    ana.post("/api/v1/blocks", &block).await.ok();
    assert_eq!(
        ana.delete("/api/v1/blocks/192.0.2.1?allow_seconds=60")
            .await
            .code(),
        "forbidden",
        "by the leader"
    );
    for (path, code) in [
        ("roles/desk", "still_in_use"),
        ("partitions/bank", "still_in_use"),
        ("roles/viewer", "built_in"),
    ] {
        assert_eq!(local.delete(&format!("/api/v1/{path}")).await.code(), code);
    }
    for path in ["users/ana@a.net", "roles/desk", "partitions/bank"] {
        local.delete(&format!("/api/v1/{path}")).await.ok();
    }
}

#[tokio::test]
async fn a_user_is_added_once_and_wrong_fields_are_named() {
    let host = Host::with_customers().await;
    let form = json!({ "email": "Ana@a.net", "role": "partition-admin", "partitions": ["bank"], "password": PASSWORD });
    for (field, value) in [
        ("email", json!("ana")),
        ("role", json!("boss")),
        ("partitions", json!([])),
        ("status", json!("away")),
        ("first_name", json!("a\nb")),
        ("password", json!("short")),
    ] {
        let mut invalid_form = form.clone();
        invalid_form[field] = value;
        assert_eq!(
            host.local_client()
                .post("/api/v1/users", &invalid_form)
                .await
                .json()["field"],
            field
        );
    }
    let repeating = host.local_client().with_header("idempotency-key", "1");
    let first = repeating.post("/api/v1/users", &form).await.ok();
    assert_eq!(repeating.post("/api/v1/users", &form).await.ok(), first);
    assert_eq!(
        host.local_client()
            .post("/api/v1/users", &form)
            .await
            .code(),
        "already_exists"
    );
}

#[tokio::test]
async fn an_address_is_one_user_in_either_unicode_form_also_if_it_was_stored_decomposed() {
    let host = Host::with_customers().await;
    let local = host.local_client();
    let stored = "jo\u{308}rg@a.net";
    let profile = Profile {
        email: stored.to_owned(),
        role: "viewer".to_owned(),
        ..Profile::default()
    };
    let created = UserCreated {
        user: UserId::new([1; 16]),
        profile,
        password: None,
        link: None,
    };
    host.world.submit_command(CommandBody::account(created));
    for (email, escaped) in [("J\u{d6}rg@a.net", "j%C3%B6rg"), (stored, "jo%CC%88rg")] {
        let form = json!({ "email": email, "role": "viewer" });
        assert_eq!(
            local.post("/api/v1/users", &form).await.code(),
            "already_exists"
        );
        assert_eq!(
            local.get(&format!("/api/v1/users?q={escaped}")).await.ok()["total"],
            1
        );
        assert_eq!(
            local
                .put(&format!("/api/v1/users/{escaped}@a.net"), &form)
                .await
                .ok()["user"]["email"],
            stored
        );
    }
    host.user("zoe\u{308}@a.net", "viewer", &[]).await;
    host.sign_in("zo\u{eb}@a.net", PASSWORD, None).await.ok();
}

#[tokio::test]
async fn a_customer_is_found_by_the_name_with_which_it_was_added() {
    let host = Host::with_customers().await;
    super::compute::set_up(&host).await;
    let local = host.local_client();
    local
        .post("/api/v1/partitions", &json!({ "name": "City Bank" }))
        .await
        .ok();
    local
        .patch(
            "/api/v1/schedules/nightly",
            &json!({ "partition": "City Bank" }),
        )
        .await
        .ok();
    assert_eq!(
        local.get("/api/v1/schedules/nightly").await.ok()["partition"],
        "city-bank"
    );
    let image = json!({ "name": "pbx", "source": "/srv/pbx.tar", "offered_to": ["CITY BANK"] });
    local.post("/api/v1/images", &image).await.ok();
}

#[tokio::test]
async fn each_step_of_an_explanation_has_a_code_and_the_values_of_its_sentence() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "viewer", &["bank"]).await;
    let form = json!({ "name": "script", "read_only": true, "networks": ["192.0.2.0/24"] });
    let created = ana.post("/api/v1/me/tokens", &form).await.ok();
    let id = created["id"].as_str().unwrap();
    let path =
        format!("/api/v1/access/explain?user=ana@a.net&action=host.edit&target=bank&token={id}");
    let answer = host.local_client().get(&path).await.ok();
    super::contract::check_answer("AccessExplained", &answer);
    let steps = answer["steps"].as_array().unwrap().iter();
    let actual =
        steps.map(|step| json!([step["step"], step["code"], step["passed"], step["sentence"]]));
    let expected = [
        json!(["status", "user_active", true, "ana@a.net is active."]),
        json!([
            "partition",
            "only_in_system",
            false,
            "host.edit applies only to the provider, system."
        ]),
        json!([
            "partition",
            "in_partition",
            true,
            "ana@a.net has access to bank."
        ]),
        json!([
            "role",
            "role_lacks",
            false,
            "The role viewer lacks host.edit."
        ]),
        json!([
            "token",
            "token_read_only",
            false,
            format!("The token {id} is read-only.")
        ]),
        json!([
            "token",
            "token_network",
            true,
            "It works from 192.0.2.0/24."
        ]),
    ];
    assert_eq!(actual.collect::<Vec<_>>(), expected);
    let values = json!({
        "user": "ana@a.net", "role": "viewer", "action": "host.edit", "partition": "bank",
        "token": id, "network": "192.0.2.0/24",
    });
    assert_eq!(answer["steps"][5]["values"], values);
}
