//! A host with customers, and clients that are users.

use std::pin::Pin;
use std::sync::Mutex;

use log_format::event::{LEVEL, LevelRaised, Sealed};
use log_format::ids::SecretId;
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::host::{Answer, Client, Host};
use crate::ports::{SecretError, Secrets};

pub(super) const PASSWORD: &str = "four plain words here";

/// Secrets in memory; `tests/it` has the real store.
#[derive(Default)]
pub(super) struct FakeSecrets(Mutex<Vec<(Vec<u8>, String)>>);

type SecretFuture<T> = Pin<Box<dyn Future<Output = Result<T, SecretError>> + Send>>;

impl Secrets for FakeSecrets {
    fn seal(&self, secret: Vec<u8>, purpose: String) -> SecretFuture<Sealed> {
        let mut secrets = self.0.lock().unwrap();
        let key = SecretId::new([u8::try_from(secrets.len()).unwrap(); 16]);
        secrets.push((secret, purpose));
        Box::pin(async move {
            Ok(Sealed {
                key,
                bytes: Vec::new(),
            })
        })
    }

    fn open(&self, sealed: Sealed, purpose: String) -> SecretFuture<Vec<u8>> {
        let (secret, sealed_for) = self.0.lock().unwrap()[usize::from(sealed.key.get()[0])].clone();
        assert_eq!(purpose, sealed_for);
        Box::pin(async move { Ok(secret) })
    }
}

impl Answer {
    /// The JSON of a success.
    #[track_caller]
    pub(super) fn ok(&self) -> Value {
        assert!(self.status.is_success(), "{}", self.body);
        self.json()
    }
}

impl Host {
    /// A host of the newest level with the customers `bank` and `shop`.
    pub(super) async fn with_customers() -> Self {
        Self::start().add_customers().await
    }

    pub(super) async fn add_customers(self) -> Self {
        self.world
            .submit_command(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
        for name in ["bank", "shop"] {
            self.local_client()
                .post("/api/v1/partitions", &json!({ "name": name }))
                .await
                .ok();
        }
        self
    }

    /// Adds a user and signs in.
    pub(super) async fn user(&self, email: &str, role: &str, customers: &[&str]) -> Client {
        let form =
            json!({ "email": email, "role": role, "partitions": customers, "password": PASSWORD });
        self.local_client().post("/api/v1/users", &form).await.ok();
        self.session_of(&self.sign_in(email, PASSWORD, None).await)
    }

    pub(super) async fn sign_in(&self, email: &str, password: &str, code: Option<&str>) -> Answer {
        self.client()
            .post(
                "/api/v1/session",
                &json!({ "email": email, "password": password, "code": code }),
            )
            .await
    }

    pub(super) fn session_of(&self, answer: &Answer) -> Client {
        let client = self
            .client()
            .with_header("x-csrf-token", answer.ok()["csrf_token"].as_str().unwrap());
        client.with_header(
            "cookie",
            answer.header("set-cookie").split(';').next().unwrap(),
        )
    }

    /// A client with a token that the command line made for a user, who need not sign in.
    pub(super) async fn token_of(&self, email: &str) -> Client {
        let created = self
            .local_client()
            .post(
                &format!("/api/v1/users/{email}/tokens"),
                &json!({ "name": "script" }),
            )
            .await
            .ok();
        self.client().with_header(
            "authorization",
            &format!("Bearer {}", created["token"].as_str().unwrap()),
        )
    }

    /// A client with a new token of this user.
    pub(super) async fn token(&self, owner: &Client, mut restrictions: Value) -> Client {
        restrictions["name"] = json!("script");
        let created = owner.post("/api/v1/me/tokens", &restrictions).await.ok();
        self.client().with_header(
            "authorization",
            &format!("Bearer {}", created["token"].as_str().unwrap()),
        )
    }
}
