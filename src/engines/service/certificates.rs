//! The parts of an order for a certificate that need root, or another program.

use std::time::{Duration, Instant};

use engine_protocol::is_hook_name;
use engine_protocol::session::{CertificateSession, Frame};
use log_format::event::{EngineKind, Problem};
use log_format::ids::VpsId;

use super::routing::hooks::Hooks;
use super::session::Session;
use super::{Service, folder};
use crate::context::CallContext;
use crate::network::challenges::Responder;
use crate::problem::{IoContext, failed, invalid, missing};
use crate::program;

/// A hook waits until the name servers have its record.
const HOOK_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a proof stays up for a host that never ends its session.
const MAX_PROOF_TIME: Duration = Duration::from_secs(1_800);

impl Service {
    pub(super) fn serve_certificate(
        &self,
        request: CertificateSession,
        session: &Session,
    ) -> Result<(), Problem> {
        match request {
            CertificateSession::Key => send_key(session),
            CertificateSession::Http(vps, answers) => self.prove_by_http(vps, &answers, session),
            CertificateSession::Dns { hook, name, value } => {
                session.accept()?;
                let set = self.run_dns_hook(&hook, "present", &name, &value);
                if set.is_ok() && session.send(Frame::End).is_ok() {
                    session.wait_for_cut(MAX_PROOF_TIME);
                }
                // A hook that has failed may have set the record all the same.
                if let Err(problem) = self.run_dns_hook(&hook, "cleanup", &name, &value)
                    && set.is_ok()
                {
                    tracing::warn!(?name, error = ?problem.detail, "a record for ACME stays in DNS");
                }
                set
            }
        }
    }

    fn prove_by_http(
        &self,
        vps: Option<VpsId>,
        answers: &[String],
        session: &Session,
    ) -> Result<(), Problem> {
        let container = |vps| {
            let run = self.runs.live().remove(&vps).ok_or_else(|| missing("the server does not run"))?;
            let advice = "a machine needs a web server for /var/www/html, or the cluster a hook for DNS";
            Some(run).filter(|run| run.engine == EngineKind::Lxc).ok_or_else(|| missing(advice))
        };
        let run = vps.map(container).transpose()?;
        let (mut responder, began) =
            (Responder::listen(run.as_ref().map(|run| &*run.pidfd))?, Instant::now());
        session.accept()?;
        // The socket would keep the network of a stopped container, with its address.
        let is_running = || vps.is_none_or(|vps| self.runs.live().contains_key(&vps));
        while !session.wait_for_cut(Responder::TICK) && began.elapsed() < MAX_PROOF_TIME && is_running() {
            responder.answer(answers);
        }
        Ok(())
    }

    fn run_dns_hook(&self, hook: &str, verb: &str, name: &str, value: &str) -> Result<(), Problem> {
        let is_plain =
            |word: &str| word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !(is_hook_name(hook) && is_plain(name) && is_plain(value)) {
            return Err(invalid("a hook for DNS takes only letters, digits, dots, - and _"));
        }
        let mut command = Hooks::new(self.places.directory.join(folder::HOOKS)).command(hook)?;
        command.args([verb, &format!("_acme-challenge.{name}."), value]);
        let (context, began) = (CallContext::default(), Instant::now());
        let watch = || _ = (HOOK_TIMEOUT < began.elapsed()).then(|| context.cancel());
        program::run_watched(&mut command, &context, watch).map(drop).map_err(|problem| {
            match context.check() {
                Ok(()) => failed(problem.detail.replacen("unshare", hook, 1)),
                Err(_) => failed(format!("{hook} has not ended within {} s", HOOK_TIMEOUT.as_secs())),
            }
        })
    }
}

/// Many desk phones accept only RSA, for which `ring` makes no keys.
fn send_key(session: &Session) -> Result<(), Problem> {
    if !program::is_installed("openssl") {
        return Err(missing("a host lacks openssl; run `apt-get install openssl` on each"));
    }
    let mut command = program::command("openssl");
    command.args(["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]);
    let key = session.cancelling(|context| program::run(&mut command, context))?;
    session.accept()?;
    session.send(Frame::Data(key.into_bytes())).doing("send the key")
}
