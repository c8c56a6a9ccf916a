//! Certificates by ACME. The leader orders them, and each host gives them to its console and its
//! servers. See docs/internals/networks.md.

mod challenges;
pub(crate) mod console;
pub(crate) mod guests;
pub(crate) mod orders;
pub(crate) mod revocations;
pub(crate) mod windows;

use std::time::Duration;

use anyhow::{Context, bail};
use engine_protocol::session::{Exec, Frame, SessionRequest};
use log_format::event::CertificateIssued;
use log_format::ids::{HostId, ServerId};
use tokio::time::timeout;

use super::host::EngineHost;

/// The purpose under which a certificate and its key are encrypted.
const CERTIFICATE_PURPOSE: &str = "key of a certificate";
/// How long a session in a guest may take. A guest is not trusted, so its output is limited too.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_OUTPUT_BYTES: usize = 8 << 10;
/// The most characters of an error in the log.
const MAX_ERROR_CHARACTERS: usize = 600;

fn to_short_line(error: &str) -> String {
    Vec::from_iter(error.split_whitespace())
        .join(" ")
        .chars()
        .take(MAX_ERROR_CHARACTERS)
        .collect()
}

fn shell_request(server: ServerId, script: &str) -> SessionRequest {
    SessionRequest::Exec(
        server,
        Exec {
            command: ["/bin/sh", "-c", script].map(str::to_owned).into(),
            ..Exec::default()
        },
    )
}

impl EngineHost {
    async fn decrypt_certificate(&self, issued: &CertificateIssued) -> anyhow::Result<Vec<u8>> {
        Ok(self
            .secrets
            .open(issued.pem.clone(), CERTIFICATE_PURPOSE.to_owned())
            .await?)
    }

    /// Runs a session to its end, and returns its exit code and its output.
    async fn run_session(
        &self,
        host: HostId,
        request: SessionRequest,
        input: Vec<u8>,
    ) -> anyhow::Result<(u8, String)> {
        let running = async {
            let mut session = self.open_session_at(host, request).await?;
            let mut output = Vec::new();
            // If a send fails, the session's last frame says why.
            for frame in (!input.is_empty())
                .then_some([Frame::Data(input), Frame::End])
                .into_iter()
                .flatten()
            {
                let _ = session.input.send(frame).await;
            }
            loop {
                match session.output.recv().await.context("the session was cut")? {
                    Frame::Data(bytes) | Frame::Errors(bytes) => output.extend(bytes),
                    Frame::Exit(code) => {
                        return Ok((code, String::from_utf8_lossy(&output).into_owned()));
                    }
                    Frame::Failed(problem) => bail!(problem),
                    Frame::End | Frame::Resize(_) => {}
                }
                output.truncate(MAX_OUTPUT_BYTES);
            }
        };
        timeout(SESSION_TIMEOUT, running)
            .await
            .ok()
            .context("a command has not ended within a minute")?
    }
}
