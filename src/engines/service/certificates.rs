//! The parts of an ACME order that need root, or another program.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use engine_protocol::is_hook_name;
use engine_protocol::session::{CertificateSession, Frame};
use ipnet::IpNet;
use log_format::event::{Problem, Reachability};
use log_format::ids::ServerId;

use super::routing::hooks::Hooks;
use super::session::Session;
use super::{Service, folder};
use crate::context::CallContext;
use crate::network::challenges::{self, Responder};
use crate::network::filter::PortFiles;
use crate::problem::{IoContext, failed, invalid, missing};
use crate::program;
use crate::records::held;

/// The timeout for a DNS hook: long enough to wait until the name servers have its record.
const HOOK_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a challenge is answered if the host never ends its session.
const MAX_CHALLENGE_TIME: Duration = Responder::RULES_TIMEOUT;
const MAX_ANSWERS: usize = Reachability::MAX_NAMES;
const MAX_ANSWER_BYTES: usize = 512;

/// For each of the two nftables tables, the start time of the ACME order that owns it.
static ORDERS: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

impl Service {
    pub(super) fn serve_certificate(
        &self,
        request: CertificateSession,
        session: &Session,
    ) -> Result<(), Problem> {
        match request {
            CertificateSession::Key => send_key(session),
            CertificateSession::Http(server, answers) => {
                self.answer_http_challenges(server, answers, session)
            }
            CertificateSession::Dns { hook, name, value } => {
                session.accept()?;
                let hook_result = self.run_dns_hook(&hook, "present", &name, &value);
                if hook_result.is_ok() && session.send(Frame::End).is_ok() {
                    session.wait_for_disconnect(MAX_CHALLENGE_TIME);
                }
                // Clean up even after a failed hook, which may still have set the record.
                if let Err(problem) = self.run_dns_hook(&hook, "cleanup", &name, &value)
                    && hook_result.is_ok()
                {
                    tracing::warn!(?name, error = ?problem.detail, "a record for ACME stays in DNS");
                }
                hook_result
            }
        }
    }

    fn answer_http_challenges(
        &self,
        server: Option<ServerId>,
        answers: Vec<String>,
        session: &Session,
    ) -> Result<(), Problem> {
        if answers.len() > MAX_ANSWERS
            || !answers
                .iter()
                .all(|answer| answer.len() <= MAX_ANSWER_BYTES && is_token_text(answer))
        {
            return Err(invalid(
                "an order has up to 20 answers of letters, digits, dots, - and _",
            ));
        }
        // Only the host that runs the guest may send frames with the guest's MAC address.
        let is_running = || server.is_none_or(|server| self.runs.is_live(server));
        let (addresses, bridges) = match server {
            Some(server) => {
                let nics = match PortFiles(&self.server_dirs.of(server).folder).settings() {
                    Some(settings) if is_running() => settings.nics,
                    _ => return Err(missing("the server does not run")),
                };
                let addresses = nics
                    .iter()
                    .flat_map(|nic| &nic.addresses)
                    .map(|network| network.addr().into());
                (
                    addresses.collect(),
                    Vec::from_iter(nics.iter().map(|nic| nic.bridge.clone())),
                )
            }
            None => {
                let host_addresses = challenges::own_addresses()?.into_iter().map(IpNet::from);
                (
                    host_addresses
                        .chain(self.router.transit_addresses())
                        .collect(),
                    Vec::new(),
                )
            }
        };
        // A new order takes the table over from one whose leader has died.
        let table = format!(
            "palisade_acme{}_{}",
            u8::from(server.is_some()),
            self.server_dirs.tag
        );
        let began = Instant::now();
        let mut responder = {
            let mut orders = held(&ORDERS);
            orders.insert(table.clone(), began);
            Responder::begin(&table, addresses, &bridges, answers)?
        };
        let outcome = session.accept();
        while outcome.is_ok()
            && !session.wait_for_disconnect(Responder::TICK)
            && began.elapsed() < MAX_CHALLENGE_TIME
            && is_running()
        {
            responder.answer_pending();
        }
        let orders = held(&ORDERS);
        if orders.get(&table) == Some(&began) {
            outcome.and(challenges::remove_rules(&table))
        } else {
            outcome
        }
    }

    fn run_dns_hook(&self, hook: &str, verb: &str, name: &str, value: &str) -> Result<(), Problem> {
        if !(is_hook_name(hook) && is_token_text(name) && is_token_text(value)) {
            return Err(invalid(
                "a hook for DNS takes only letters, digits, dots, - and _",
            ));
        }
        let mut command =
            Hooks::new(self.server_dirs.directory.join(folder::HOOKS)).command(hook)?;
        command.args([verb, &format!("_acme-challenge.{name}."), value]);
        let context = CallContext::default();
        let began = Instant::now();
        let watch = || {
            if began.elapsed() > HOOK_TIMEOUT {
                context.cancel();
            }
        };
        program::run_watched(&mut command, &context, watch)
            .map(drop)
            .map_err(|problem| match context.check_cancelled() {
                Ok(()) => failed(problem.detail.replacen("unshare", hook, 1)),
                Err(_) => failed(format!(
                    "{hook} has not ended within {} s",
                    HOOK_TIMEOUT.as_secs()
                )),
            })
    }
}

fn is_token_text(word: &str) -> bool {
    word.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// Generates and sends an RSA key. Many desk phones accept only RSA, for which `ring` makes no
/// keys.
fn send_key(session: &Session) -> Result<(), Problem> {
    if !program::is_installed("openssl") {
        return Err(missing(
            "a host lacks openssl; run `apt-get install openssl` on each",
        ));
    }
    let mut command = program::command("openssl");
    command.args([
        "genpkey",
        "-algorithm",
        "RSA",
        "-pkeyopt",
        "rsa_keygen_bits:2048",
    ]);
    let key = session.cancel_on_disconnect(|context| program::run(&mut command, context))?;
    session.accept()?;
    session
        .send(Frame::Data(key.into_bytes()))
        .failed_to("send the key")
}
