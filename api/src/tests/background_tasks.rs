//! The background tasks of a host.

use serde_json::json;

use super::host::Host;

#[tokio::test]
async fn background_tasks_show_their_last_run() {
    let host = Host::start();
    let client = host.signed_in().await;
    let list = client.get("/api/v1/tasks").await.json();
    let [downloads, webhook] = [&list["items"][0], &list["items"][1]];
    assert_eq!(list["total"], 2);
    let expected = json!({
        "name": "feed_downloads", "runs_on": "leader", "activity": "standby",
        "runs": 0, "last_run": null, "problem": null, "progress": null,
    });
    assert_eq!(*downloads, expected);
    assert_eq!(
        (&webhook["activity"], &webhook["runs"]),
        (&json!("waiting"), &json!(1))
    );
    assert!(
        webhook["last_run"].is_string() && webhook["problem"].is_string(),
        "{webhook}"
    );
}
