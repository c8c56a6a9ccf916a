//! What users do at the hosts of a test: sign in, set up a second factor, run commands.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use ring::hmac;
use serde_json::{Value, json};

use super::Cluster;
use super::sessions::{headers_of, send};
use crate::wire_cluster::binary;

pub(crate) const ADA: &str = "ada+ops@example.com";
/// The spaces at both ends are part of the password.
pub(crate) const PASSWORD: &str = " canary 7f3a91c2 horse ";

impl Cluster {
    /// Runs a command as a host's local administrator; it must succeed. Returns its output.
    pub(super) fn run(&self, host: usize, line: &str) -> String {
        let output = self.palisade(host, &Vec::from_iter(line.split(' ')));
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Adds an operator who has [`PASSWORD`].
    pub(super) fn add_user(&self, host: usize, email: &str) {
        let mut add = Command::new(binary());
        add.args([
            "user",
            "add",
            email,
            "--role",
            "operator",
            "--password-stdin",
            "--config",
        ]);
        add.arg(&self.hosts[host].configuration);
        let mut add = add
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        writeln!(add.stdin.take().unwrap(), "{PASSWORD}").unwrap();
        let added = add.wait_with_output().unwrap();
        assert!(added.status.success(), "{added:?}");
    }

    /// Signs in with [`PASSWORD`]. The error is the problem's code.
    pub(super) fn sign_in(
        &self,
        host: usize,
        email: &str,
        code: Option<&str>,
    ) -> Result<Caller, String> {
        let mut body = json!({ "email": email, "password": PASSWORD });
        if let Some(code) = code {
            body["code"] = code.into();
        }
        let response = send(self, host, "POST /api/v1/session", "", &body.to_string());
        body_of(&response).map(|_| Caller {
            host,
            headers: headers_of(&response),
        })
    }
}

/// A browser or a script at one host.
#[derive(Debug, Default)]
pub(super) struct Caller {
    host: usize,
    headers: String,
}

impl Caller {
    pub(super) fn with_token(host: usize, token: &str) -> Self {
        Self {
            host,
            headers: format!("authorization: Bearer {token}\r\n"),
        }
    }

    /// Sends a request such as `GET /me`. The error is the problem's code.
    pub(super) fn ask(&self, cluster: &Cluster, line: &str, body: &Value) -> Result<Value, String> {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        body_of(&send(
            cluster,
            self.host,
            &line.replacen(' ', " /api/v1", 1),
            &self.headers,
            &body,
        ))
    }

    pub(super) fn is_authenticated(&self, cluster: &Cluster) -> bool {
        self.ask(cluster, "GET /me", &Value::Null).is_ok()
    }

    /// Turns the second factor on.
    pub(super) fn enrol_second_factor(&self, cluster: &Cluster) -> Authenticator {
        let offer = self.ask(cluster, "POST /me/totp", &Value::Null).unwrap();
        let secret = offer["secret"].as_str().unwrap().to_owned();
        let mut authenticator = Authenticator {
            secret,
            recovery_codes: Vec::new(),
        };
        let body = json!({ "password": PASSWORD, "secret": offer["secret"], "code": authenticator.code(0) });
        let codes = self.ask(cluster, "PUT /me/totp", &body).unwrap()["recovery_codes"].take();
        authenticator.recovery_codes = serde_json::from_value(codes).unwrap();
        authenticator
    }
}

pub(super) struct Authenticator {
    /// The seed in base 32.
    pub(super) secret: String,
    pub(super) recovery_codes: Vec<String>,
}

impl Authenticator {
    pub(super) fn seed(&self) -> Vec<u8> {
        let digits = self
            .secret
            .chars()
            .map(|digit| "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".find(digit).unwrap());
        let bits: Vec<bool> = digits
            .flat_map(|digit| (0..5).rev().map(move |bit| digit >> bit & 1 == 1))
            .collect();
        bits.chunks_exact(8)
            .map(|bits| bits.iter().fold(0, |byte, bit| byte << 1 | u8::from(*bit)))
            .collect()
    }

    /// The TOTP code `ahead` time steps from now (RFC 6238).
    pub(super) fn code(&self, ahead: u64) -> String {
        let step = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap()
            .as_secs()
            / 30
            + ahead;
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &self.seed());
        let tag = hmac::sign(&key, &step.to_be_bytes());
        let chosen = tag.as_ref()[usize::from(tag.as_ref()[19] & 15)..]
            .first_chunk()
            .unwrap();
        format!(
            "{:06}",
            (u32::from_be_bytes(*chosen) & 0x7fff_ffff) % 1_000_000
        )
    }
}

fn body_of(response: &str) -> Result<Value, String> {
    let body: Value = serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
    if response.starts_with("HTTP/1.1 2") {
        Ok(body)
    } else {
        Err(body["code"].as_str().unwrap().to_owned())
    }
}
