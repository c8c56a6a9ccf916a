//! Keeps this host's sessions and the cluster's log in agreement.

use std::sync::Arc;

use log_format::event::{AccountEvent, Actor, SessionEnd, SessionsEnded, SessionsUsed};
use log_format::ids::HostId;
use projections::access::Caller;
use projections::model::CommandBody;

use crate::app::App;
use crate::auth::resume::resume;
use crate::ports::SubmitError;
use crate::sign_ins::Report;

/// The maximum number of reports that are submitted in one run.
const MAX_REPORTS_PER_RUN: usize = 64;

/// The handle for a background task of the host.
#[derive(Clone)]
pub struct SignInReporter {
    pub(crate) app: Arc<App>,
}

impl SignInReporter {
    /// Closes the sessions that the log has ended, and submits what the log lacks. After an error
    /// the rest waits for the next run.
    pub async fn run_once(&self, host: HostId) -> Result<(), SubmitError> {
        let app = &self.app;
        {
            let views = app.ports.reads.views();
            app.auth.close_sessions(|id| views.sessions.has_ended(id));
        }
        for _ in 0..MAX_REPORTS_PER_RUN {
            let Some(Report { number, by, body }) = self.next_report(host) else {
                break;
            };
            let submitted = app
                .ports
                .submit
                .submit(app.keys.own_command_id(number), by, body.clone())
                .await;
            match submitted {
                Ok(_) => app.sign_ins().remove_report(number),
                // The log cannot accept the note yet. Requeue it where it delays no sign-in.
                Err(SubmitError::Rejected(refusal))
                    if refusal.code == "disk_low" && matches!(body, CommandBody::Account(_)) =>
                {
                    app.sign_ins().remove_report(number);
                    if let CommandBody::Account(event) = body
                        && let AccountEvent::RequestNoted(note) = *event
                    {
                        app.audit_queue().requeue(note);
                    }
                    return Err(SubmitError::Rejected(refusal));
                }
                // Drop the report: it would be refused again, and block the others.
                Err(SubmitError::Rejected(refusal)) => {
                    tracing::warn!(
                        ?body,
                        reason = refusal.detail,
                        "the cluster refused a report of sign-ins"
                    );
                    app.sign_ins().remove_report(number);
                    return Err(SubmitError::Rejected(refusal));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// The next report, by priority: a queued one, the end of this host's expired sessions, the use
    /// of sessions, an audit note.
    fn next_report(&self, host: HostId) -> Option<Report> {
        let app = &self.app;
        let now = self.app.clock();
        let mut sessions: Vec<_> = app
            .ports
            .reads
            .views()
            .sessions
            .open_sessions()
            .filter(|open| open.host == host)
            .map(|open| open.session)
            .collect();
        let drop_live = |ids: &mut Vec<_>| {
            let local_sessions = app.auth.sessions();
            ids.retain(|id| !local_sessions.is_live(*id, now));
        };
        drop_live(&mut sessions);
        resume(app, sessions.iter().copied(), host);
        drop_live(&mut sessions);
        let at = app.ports.reads.now();
        let mut sign_ins = app.sign_ins();
        if sign_ins.peek_report(now).is_none() && !sessions.is_empty() {
            let ended = SessionsEnded {
                sessions,
                cause: SessionEnd::Expired,
                by: Actor::System,
            };
            sign_ins.push(Caller::SYSTEM, CommandBody::EndSessions(ended));
        }
        if sign_ins.peek_report(now).is_none() {
            let sessions = app.auth.sessions().take_used();
            if !sessions.is_empty() {
                sign_ins.push(
                    Caller::SYSTEM,
                    CommandBody::account(SessionsUsed { sessions, at }),
                );
            }
        }
        if sign_ins.peek_report(now).is_none()
            && let Some(note) = app.audit_queue().take_due_command(now)
        {
            sign_ins.push(Caller::SYSTEM, note);
        }
        sign_ins.peek_report(now)
    }
}
