//! Starts servers without the cluster. Servers that no other host could be running start
//! automatically, and the others only on an administrator's command.
//!
//! A server is *borrowed* if it was started here from a recovery point, and the cluster's log has
//! no record of that.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{
    AloneRequest, AloneResult, Contents, EngineRequest, EngineResponse, Exclusivity, GuestSetup,
    Startable,
};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{HostId, ServerId};
use serde::{Deserialize, Serialize};

use super::{Service, find_guest};
use crate::context::CallContext;
use crate::problem::invalid;
use crate::process::since_boot;
use crate::records::{self, held};

const FILE: &str = "alone.json";
/// How long a new service waits for the host process before it starts servers by itself.
const HOST_WAIT: Duration = Duration::from_secs(20);
/// The pause between two attempts to start servers. A pool or a bridge may appear late.
const RETRY_DELAY: Duration = Duration::from_secs(15);
/// How long the host's report that another host answers stays valid.
const PEER_REPORT_VALIDITY: Duration = Duration::from_secs(10);
/// The maximum number of servers in the list, which is as many as a cluster can have.
const MAX_SERVERS: usize = 4_096;
/// The maximum number of servers that start at once.
const MAX_STARTS: usize = 8;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Saved {
    startable: Vec<Startable>,
    /// The servers that were started from a recovery point. The log has no record of their volumes.
    borrowed: Vec<Startable>,
}

pub(super) struct Alone {
    path: PathBuf,
    /// Mirrors the file on disk. The lock is held during a write.
    saved: Mutex<Saved>,
    /// When the host process was last seen running, and which other hosts it could reach then.
    host: Mutex<Option<(Duration, Vec<HostId>)>>,
}

impl Alone {
    pub(super) fn open(directory: &Path) -> Self {
        let path = directory.join(FILE);
        let saved = records::read(&path).inspect_err(|problem| tracing::warn!("{problem}"));
        Self {
            path,
            saved: Mutex::new(saved.ok().flatten().unwrap_or_default()),
            host: Mutex::default(),
        }
    }

    /// Records that the host is up. A host of any version asks for the capabilities once it follows
    /// its log.
    pub(super) fn record_host_up(&self) {
        held(&self.host).get_or_insert_default();
    }

    fn update_saved(&self, change: impl FnOnce(&mut Saved)) -> Result<(), Problem> {
        let mut saved = held(&self.saved);
        let mut new = saved.clone();
        change(&mut new);
        if new != *saved {
            records::write(&self.path, &new)?;
            *saved = new;
        }
        Ok(())
    }

    fn is_borrowed(&self, server: ServerId) -> bool {
        held(&self.saved)
            .borrowed
            .iter()
            .any(|startable| startable.epoch_token.server == server)
    }

    /// Refuses to wipe a volume that has the only copy of what a server wrote on a lone host.
    pub(super) fn check_wipe_allowed(&self, server: ServerId) -> Result<(), Problem> {
        match self.is_borrowed(server) {
            true => Err(invalid(format!(
                "{server} was started here by `palisade host run-alone`, and its data stays"
            ))),
            false => Ok(()),
        }
    }
}

impl Service {
    pub(super) fn execute_alone_request(
        self: &Arc<Self>,
        request: AloneRequest,
    ) -> Result<EngineResponse, Problem> {
        match request {
            AloneRequest::Prepare {
                changed,
                all: all_ids,
                heard: reachable_hosts,
                settled,
            } => {
                *held(&self.alone.host) = Some((since_boot(), reachable_hosts));
                self.alone.update_saved(|saved| {
                    let known = saved.startable.drain(..).chain(changed);
                    let mut by_id = BTreeMap::from_iter(
                        known.map(|startable| (startable.epoch_token.server, startable)),
                    );
                    by_id.retain(|id, _| {
                        all_ids.as_ref().is_none_or(|all_ids| all_ids.contains(id))
                    });
                    saved.startable = by_id.into_values().take(MAX_SERVERS).collect();
                    saved
                        .borrowed
                        .retain(|startable| !settled.contains(&startable.epoch_token.server));
                })?;
                Ok(EngineResponse::Borrowed(
                    held(&self.alone.saved).borrowed.clone(),
                ))
            }
            AloneRequest::Borrowed => Ok(EngineResponse::Borrowed(
                held(&self.alone.saved).borrowed.clone(),
            )),
            AloneRequest::Run {
                with_copies,
                is_trial,
            } => {
                let Saved {
                    mut startable,
                    borrowed,
                } = held(&self.alone.saved).clone();
                // A server that was borrowed before keeps using its existing volume here.
                startable.retain(|candidate| {
                    borrowed.iter().all(|borrowed_server| {
                        borrowed_server.epoch_token.server != candidate.epoch_token.server
                    })
                });
                startable.retain(|candidate| {
                    with_copies || !matches!(candidate.exclusivity, Exclusivity::Standby(..))
                });
                startable.extend(borrowed);
                Ok(EngineResponse::Alone(self.start_all(&startable, is_trial)))
            }
        }
    }

    fn start_all(self: &Arc<Self>, servers: &[Startable], is_trial: bool) -> Vec<AloneResult> {
        let start = |server: &Startable| {
            let result = self.refuse_if_holder_answers(server).and_then(|()| {
                if is_trial {
                    Ok(())
                } else {
                    self.start_alone(server)
                }
            });
            AloneResult {
                name: server.definition.name.clone(),
                exclusivity: server.exclusivity,
                problem: result.err(),
            }
        };
        let batches = servers.chunks(servers.len().div_ceil(MAX_STARTS).max(1));
        thread::scope(|scope| {
            let starts = Vec::from_iter(
                batches.map(|batch| scope.spawn(|| Vec::from_iter(batch.iter().map(start)))),
            );
            starts
                .into_iter()
                .filter_map(|batch| batch.join().ok())
                .flatten()
                .collect()
        })
    }

    fn refuse_if_holder_answers(&self, server: &Startable) -> Result<(), Problem> {
        let Exclusivity::Standby(holder, _) = server.exclusivity else {
            return Ok(());
        };
        let host = held(&self.alone.host)
            .clone()
            .filter(|(at, _)| since_boot() < *at + PEER_REPORT_VALIDITY);
        if host.is_some_and(|(_, reachable_hosts)| reachable_hosts.contains(&holder))
            && !self.alone.is_borrowed(server.epoch_token.server)
        {
            return Err(Problem::new(ProblemCode::Fenced, "its own host answers"));
        }
        Ok(())
    }

    fn start_alone(self: &Arc<Self>, server: &Startable) -> Result<(), Problem> {
        let Startable {
            epoch_token,
            definition,
            exclusivity,
        } = server.clone();
        let execute = |request| {
            self.execute_request(request, &CallContext::default())
                .map(drop)
        };
        if let Exclusivity::Standby(_, point) = exclusivity {
            // An existing volume dates from an earlier time on this host, and must not be started.
            if !self.alone.is_borrowed(epoch_token.server)
                && self.find_volume(epoch_token.server)?.is_some()
            {
                return Err(invalid("this host still has an earlier volume of it"));
            }
            let pool = definition.pool.clone();
            let contents = Contents::Point {
                of: epoch_token.server,
                point,
            };
            if self.find_volume(epoch_token.server)?.is_none() {
                let setup = GuestSetup::default();
                execute(EngineRequest::MakeVolume {
                    epoch_token,
                    pool,
                    contents,
                    password: None,
                    setup,
                })?;
            }
            self.alone.update_saved(|saved| {
                saved
                    .borrowed
                    .retain(|startable| startable.epoch_token.server != epoch_token.server);
                saved.borrowed.push(server.clone());
            })?;
        }
        if exclusivity != Exclusivity::Sole {
            self.release_leases(&[epoch_token.server])?;
        }
        execute(EngineRequest::Start(epoch_token, definition))
    }

    /// Starts the servers that no other host could be running, while the host process stays down.
    pub(super) fn start_without_host(self: &Arc<Self>) {
        thread::sleep(HOST_WAIT);
        while held(&self.alone.host).is_none() {
            let mut due = held(&self.alone.saved).startable.clone();
            due.retain(
                |Startable {
                     epoch_token,
                     exclusivity,
                     ..
                 }| {
                    let is_sole = *exclusivity == Exclusivity::Sole
                        && self.leases.expires_at(epoch_token.server).is_none();
                    is_sole && find_guest(&self.server_dirs.of(epoch_token.server)).is_none()
                },
            );
            for AloneResult { name, problem, .. } in self.start_all(&due, false) {
                match problem {
                    None => tracing::warn!(
                        "has started {name} by itself, since `palisade serve` does not come up"
                    ),
                    Some(problem) => tracing::warn!(
                        "`palisade serve` does not come up, and {name} does not start: {problem}"
                    ),
                }
            }
            thread::sleep(RETRY_DELAY);
        }
    }
}
