//! Who gets a certificate for which name. `tests/labs/certificates` has a real CA.

use serde_json::json;

use super::remotes::host;

const ALL: &str = "/api/v1/certificates";
const ALLOWED_NAMES_PATH: &str = "/api/v1/partitions/bank/certificate-names";

#[tokio::test]
async fn a_customer_gets_only_given_names_and_only_ten_orders_a_week() {
    let host = host().await;
    let provider = host.local_client();
    let customer = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    provider
        .put(
            "/api/v1/acme",
            &json!({ "directory": "https://ca.example.com", "email": "a@example.com" }),
        )
        .await
        .ok();
    provider
        .post(ALL, &json!({ "name": "console.example.com" }))
        .await
        .ok();
    provider
        .put(
            ALLOWED_NAMES_PATH,
            &json!({ "names": ["*.Bank.example.com"] }),
        )
        .await
        .ok();
    for name in [
        "bank.example.com",
        "citybank.example.com",
        "a.bank.example.com.example.net",
    ] {
        assert_eq!(
            customer
                .post(ALL, &json!({ "name": name, "vps": "bank1" }))
                .await
                .status,
            403,
            "{name}"
        );
    }
    assert_eq!(
        customer
            .post(ALL, &json!({ "name": "a.bank.example.com" }))
            .await
            .status,
        404
    );
    assert_eq!(
        customer
            .get(&format!("{ALL}/console.example.com"))
            .await
            .status,
        404
    );
    for number in 1..=11 {
        let answer = customer
            .post(
                ALL,
                &json!({ "name": format!("{number}.bank.example.com"), "vps": "bank1" }),
            )
            .await;
        assert_eq!(answer.status.is_success(), number <= 10);
    }

    provider
        .post(ALL, &json!({ "name": "pbx.example.com", "vps": "bank1" }))
        .await
        .ok();
    provider
        .put(
            ALLOWED_NAMES_PATH,
            &json!({ "names": ["2.bank.example.com"] }),
        )
        .await
        .ok();
    let list = customer.get(ALL).await.ok();
    assert_eq!(
        (&list["total"], &list["items"][0]["names"]),
        (&json!(1), &json!(["2.bank.example.com", "pbx.example.com"]))
    );
}
