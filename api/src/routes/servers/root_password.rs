//! Sets a new root password in a running server. The audit log records that, without the password.

use std::time::Duration;

use api_types::compute::PutServerRootPassword;
use api_types::routes::{self, JsonBody};
use engine_protocol::Password;
use engine_protocol::session::{Exec, Frame, SessionRequest};
use http::StatusCode;
use log_format::event::{EngineKind, GuestAccess};
use tokio::time::timeout;
use warp::reply::{Reply, Response};

use super::server_access::{ServerAccess, api_error};
use super::setup::check_root_password;
use crate::error::{ApiError, Code};
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] =
    &[bind!(routes::SET_SERVER_ROOT_PASSWORD, set_password)];

/// Sets the password in a container. Debian's busybox has no `chpasswd`.
const SCRIPT: &str = r#"IFS= read -r word; if command -v chpasswd; then printf 'root:%s\n' "$word" | chpasswd
    else printf '%s\n' "$word" "$word" | passwd -a sha512 root; fi"#;
/// The timeout for setting the password.
const TIMEOUT: Duration = Duration::from_secs(60);

async fn set_password(
    mut call: Call,
    body: JsonBody<PutServerRootPassword>,
) -> Result<Response, ApiError> {
    call.server().await?;
    let PutServerRootPassword { root_password } = call.secret_json(body).await?;
    check_root_password(&root_password)?;
    let server_access = ServerAccess::of_server(&mut call).await?;
    let server = server_access.server();
    let line = format!("{root_password}\n");
    let engine = call
        .app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .server(server)
        .map(|server| server.profile.engine);
    let request = match engine {
        Some(EngineKind::Qemu) => SessionRequest::SetPassword(server, Password(root_password)),
        Some(EngineKind::Lxc) | None => SessionRequest::Exec(
            server,
            Exec {
                command: ["sh", "-c", SCRIPT].map(str::to_owned).into(),
                ..Exec::default()
            },
        ),
    };
    let session = server_access
        .record_and_open(GuestAccess::Password, request)
        .await?;
    let timeout_error = |_| {
        ApiError::new(
            Code::GuestUnreachable,
            "the server takes too long to set the password",
        )
    };
    timeout(TIMEOUT, send_password_and_wait(session, line))
        .await
        .map_err(timeout_error)??;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn send_password_and_wait(
    GuestSession { input, mut output }: GuestSession,
    line: String,
) -> Result<(), ApiError> {
    for frame in [Frame::Data(line.into()), Frame::End] {
        // Fails if the session takes no input, as with a VM.
        let _ = input.send(frame).await;
    }
    loop {
        match output.recv().await {
            Some(Frame::Exit(0)) => return Ok(()),
            Some(Frame::Failed(problem)) => return Err(api_error(problem)),
            Some(Frame::Exit(_)) | None => {
                return Err(ApiError::new(
                    Code::Refused,
                    "the server has not set the password; run `passwd` in its shell",
                ));
            }
            Some(_) => {}
        }
    }
}
