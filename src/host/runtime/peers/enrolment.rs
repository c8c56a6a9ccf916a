//! The join handler on the cluster port. It admits hosts that present a join token, and renews the
//! certificates of members. Only the leader signs; any other host redirects to the leader.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell waits for the authority's key"
)]
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::ports::SubmitError;
use bytes::Bytes;
use config::provision::{self, Authority, Subject};
use config::{ClusterConfig, is_name};
use consensus::rt::join::{Answer, Certified, JoinHandler, JoinRequest};
use log_format::event::{OLDEST_LEVEL, TOO_OLD, Text};
use log_format::ids::{CommandId, HostId, JoinTokenId};
use log_format::wal::ConfState;
use node::Trust;
use node::wire::{JoinAnswer, JoinDetails};
use projections::access::Caller;
use projections::cluster::{HostRow, HostState, MAX_ADDRESSES_OF_HOST};
use projections::model::CommandBody;
use sha2::{Digest, Sha256};

use super::authority::{self, KeyFile};
use crate::runtime::handle::HostHandle;

pub(crate) struct EnrolmentService {
    host: Arc<HostHandle>,
    ca: PathBuf,
    ca_key: KeyFile,
    first_members: ConfState,
    /// Locked while a new CA is created.
    rotating: tokio::sync::Mutex<()>,
    /// The addresses from which the holders of tokens have connected, the oldest first.
    sources: Mutex<VecDeque<([u8; 16], IpAddr)>>,
}

/// How many times a join request checks whether a new leader has fetched the CA's key from the
/// other hosts. A client's timeout is longer than all pauses between these checks together.
const KEY_POLLS: u32 = 40;
const KEY_PAUSE: Duration = Duration::from_millis(250);
/// The maximum number of remembered source addresses: all those of a few hosts that join at once.
const MAX_SOURCES: usize = 4 * MAX_ADDRESSES_OF_HOST;
/// The refusal for a founding host that asks before its announcement is in the log.
pub(super) const NOT_RECORDED: &str = "the host is not in the log yet";

/// A refusal with its reason, or a redirect to another host.
type Declined = Certified;

impl JoinHandler for EnrolmentService {
    fn join(&self, request: JoinRequest) -> Answer<'_> {
        Box::pin(async move {
            self.admit(request)
                .await
                .unwrap_or_else(|declined| declined)
        })
    }

    fn renew(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        Box::pin(async move {
            self.renew_certificate(host, &public_key)
                .await
                .unwrap_or_else(|declined| declined)
        })
    }

    fn was_removed(&self, host: HostId) -> bool {
        self.find_host_row(|row| row.host == host && row.state == HostState::Removed)
            .is_some()
    }

    /// Whether a host may have joined in an entry that this host has not applied yet. That is so if
    /// its id is above all known ids: ids rise and are never reused, and the leader signs
    /// certificates only for hosts in the log.
    fn may_be_new(&self, host: HostId) -> bool {
        let views = self.host.views();
        self.host.identity.host < host
            && self.host.addresses.names.keys().all(|known| *known < host)
            && views.hosts.rows().all(|row| row.host < host)
    }
}

impl EnrolmentService {
    pub(crate) fn new(cluster: &ClusterConfig, host: Arc<HostHandle>) -> Self {
        Self {
            host,
            ca: cluster.ca.clone(),
            ca_key: KeyFile(cluster.ca_key.clone()),
            first_members: cluster.first_members(),
            rotating: tokio::sync::Mutex::default(),
            sources: Mutex::default(),
        }
    }

    async fn admit(&self, request: JoinRequest) -> Result<Certified, Declined> {
        self.require_leader()?;
        let verifier = self.verifier(JoinTokenId::new(request.token));
        verifier
            .filter(|verifier| request.is_proven_by(verifier))
            .ok_or_else(|| {
                refused("token: it is unknown, or its secret is another; issue a new one")
            })?;
        self.record_source_address(&request);
        let details = JoinDetails::decode(&request.details);
        let details = details
            .filter(|details| is_name(&details.name))
            .ok_or_else(|| {
                refused(
                    "name: use 1 to 31 small letters, digits and hyphens, a letter or digit first",
                )
            })?;
        if details.level < OLDEST_LEVEL {
            return Err(refused(TOO_OLD));
        }
        if details.level < self.host.views().level() {
            return Err(refused(
                "this version of palisade cannot read the cluster's log; upgrade it and join again",
            ));
        }
        // Load the CA before anything is written to the log, since an admitted host without a
        // certificate would be useless.
        let authority = self.load_authority().await?;
        let token = JoinTokenId::new(request.token);
        self.check_address(&details, token)?;
        let claimed = details
            .own_addresses
            .iter()
            .copied()
            .chain([details.address.ip()]);
        let (addresses, unproven) =
            claimed.partition(|address| self.has_connected_from(&request, &details, *address));
        let name = Text::new(details.name.as_bytes());
        let peer = details.address;
        let join = CommandBody::JoinHost {
            token,
            name,
            addresses,
            peer,
            is_witness: details.is_witness,
        };
        self.submit(command_id(&request), Caller::SYSTEM, join)
            .await?;
        let row = self.find_host_row(|row| row.token == Some(token));
        let row = row.ok_or_else(|| refused("the host was admitted and removed again"))?;
        tracing::info!(host = %row.host, name = details.name, "a host joins");
        self.issue_certificate(&authority, &row, &request.public_key, unproven)
    }

    fn record_source_address(&self, request: &JoinRequest) {
        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        if sources.len() >= MAX_SOURCES {
            sources.pop_front();
        }
        sources.push_back((request.token, request.source));
    }

    /// Whether the joining host has connected from an address. Only such an address is certified
    /// and exempted from blocks. Any process can use any loopback address, so among those only the
    /// host's main address counts.
    fn has_connected_from(
        &self,
        request: &JoinRequest,
        details: &JoinDetails,
        address: IpAddr,
    ) -> bool {
        let sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        let source = address.to_canonical();
        sources.contains(&(request.token, source))
            && (!source.is_loopback() || address == details.address.ip())
    }

    /// Refuses an address at which the host could not be reached. This is checked here, because a
    /// founder's address is in no entry of the log.
    fn check_address(&self, details: &JoinDetails, token: JoinTokenId) -> Result<(), Declined> {
        let address = details.address;
        if !provision::is_usable_host_address(address) {
            return Err(refused(&format!(
                "address: {address} cannot be reached; give the host's own and a port"
            )));
        }
        // A joining host that repeats its request is already recorded with this address, which is
        // no conflict.
        let joiner = self
            .find_host_row(|row| row.token == Some(token))
            .map(|row| row.host);
        let occupant = self
            .members()
            .into_iter()
            .find(|(host, _, member_address)| *member_address == address && Some(*host) != joiner);
        // Ignore a host with the same name: the cluster's rule decides whether the machine may
        // replace it.
        occupant.filter(|(_, name, _)| *name != details.name).map_or(Ok(()), |(host, name, _)| {
            let advice = format!(
                "choose another address or port, or add `--name {name}` if this machine was that host"
            );
            Err(refused(&format!("address: at {address} peers reach host {host} ({name}); {advice}")))
        })
    }

    async fn renew_certificate(
        &self,
        host: HostId,
        public_key: &[u8],
    ) -> Result<Certified, Declined> {
        self.require_leader()?;
        let authority = self.load_authority().await?;
        let row = self
            .find_host_row(|row| row.host == host)
            .ok_or_else(|| refused(NOT_RECORDED))?;
        if row.state == HostState::Removed {
            return Err(refused("the host does not belong to the cluster any more"));
        }
        self.issue_certificate(&authority, &row, public_key, Vec::new())
    }

    /// Creates the next CA, and returns the hash of its key. Only the leader does this.
    pub(crate) async fn rotate(&self, by: Caller) -> Result<[u8; 32], String> {
        // Allow one rotation at a time: two would each change the state that the other has checked.
        let Ok(_rotation_guard) = self.rotating.try_lock() else {
            return Err(
                "an authority is being made just now; look at `palisade cluster authority list`"
                    .to_owned(),
            );
        };
        self.add_next_authority(by)
            .await
            .map_err(|declined| match declined {
                Certified::Refused { reason } => reason,
                Certified::Elsewhere { .. } | Certified::Issued { .. } => {
                    "another host leads by now; try again".to_owned()
                }
            })
    }

    async fn add_next_authority(&self, by: Caller) -> Result<[u8; 32], Declined> {
        self.require_leader()?;
        let trust = self.host.state.trust.borrow().clone();
        let trusted = self.trusted(&trust)?;
        let trusted = authority::ca_key_hashes(&trusted)
            .map_err(|error| log_and_refuse("read its authorities", &*error))?;
        if trusted.len() > 1 {
            let advice = "the last rotation is not finished: retire the old authority first (`palisade cluster authority retire`)";
            return Err(refused(advice));
        }
        let next = self.load_authority().await?.make_successor(
            self.host.identity.cluster,
            self.host.clocks.earlier_and_later_now().0,
        );
        let next = next.map_err(|error| log_and_refuse("make an authority", &error))?;
        let key_hash = provision::key_hash(&next.key_pem)
            .map_err(|error| log_and_refuse("make an authority", &error))?;
        self.ca_key
            .prepare(&next.key_pem)
            .map_err(|error| log_and_refuse("keep the new key", &*error))?;
        let mut id = [0; 16];
        getrandom::fill(&mut id)
            .map_err(|_| refused("the leader has no random numbers now; try again"))?;
        let add = CommandBody::AddAuthority {
            certificate: next.certificate,
        };
        self.submit(CommandId::new(id), by, add).await?;
        let trust = self.host.state.trust.borrow().clone();
        self.ca_key
            .activate_prepared_key(&trust)
            .map_err(|error| log_and_refuse("use the new key", &*error))?;
        tracing::info!("a new authority signs certificates");
        Ok(key_hash)
    }

    /// The CAs that this host trusts, in PEM.
    fn trusted(&self, trust: &Trust) -> Result<Vec<u8>, Declined> {
        let merged = authority::trusted_cas_pem(read_pem_file(&self.ca)?.as_bytes(), trust);
        merged.map_err(|error| log_and_refuse("read its authorities", &*error))
    }

    fn issue_certificate(
        &self,
        authority: &Authority,
        row: &HostRow,
        public_key: &[u8],
        unproven: Vec<IpAddr>,
    ) -> Result<Certified, Declined> {
        // An administrator configured a founding host's address. A joining host's address counts
        // only if the host has connected from it.
        let address = if row.token.is_none() {
            self.host.addresses.of(row.host, row.peer)
        } else {
            None
        };
        let address = address.map(|address| address.ip());
        let addresses: Vec<IpAddr> = row.addresses.iter().copied().chain(address).collect();
        let cluster = self.host.identity.cluster;
        let host = row.host;
        let name = row.name.visible();
        let subject = Subject {
            cluster,
            host,
            name,
            addresses,
        };
        let (earliest, latest) = self.host.clocks.earlier_and_later_now();
        let certificate = authority.sign(&subject, public_key, earliest, latest);
        let mut certificate =
            certificate.map_err(|error| log_and_refuse("sign the certificate", &error))?;
        let trust = self.host.state.trust.borrow().clone();
        if let Some(link) = self
            .ca_key
            .hash()
            .and_then(|signer| authority::cross_signed_certificate(&trust, signer))
        {
            certificate.push_str(&link);
        }
        let answer = JoinAnswer {
            cluster,
            host,
            members: self.members(),
            first_members: self.first_members.clone(),
            unproven,
        };
        Ok(Certified::Issued {
            certificate_pem: certificate.into_bytes(),
            ca_pem: self.trusted(&trust)?,
            details: answer.encode().into(),
        })
    }

    /// Succeeds if this host is the leader, and otherwise redirects to the leader.
    fn require_leader(&self) -> Result<(), Declined> {
        let leader = self
            .host
            .leader()
            .ok_or_else(|| refused("the cluster has no leader just now; try again"))?;
        if leader == self.host.identity.host {
            return Ok(());
        }
        let logged_address = self
            .find_host_row(|row| row.host == leader)
            .and_then(|row| row.peer);
        Err(self.host.addresses.of(leader, logged_address).map_or_else(
            || refused("this host does not lead, and does not know where the leader is"),
            |address| Certified::Elsewhere { address },
        ))
    }

    async fn submit(&self, id: CommandId, by: Caller, body: CommandBody) -> Result<(), Declined> {
        match self.host.submit(id, by, body).await {
            Ok(_) => Ok(()),
            Err(SubmitError::Rejected(refusal)) => Err(refused(&refusal.detail)),
            Err(SubmitError::Busy | SubmitError::NoLeader { .. }) => {
                Err(refused("this host is busy; try again"))
            }
            Err(SubmitError::Unknown) => Err(refused(
                "nobody decided in time; issue a new token and try again",
            )),
        }
    }

    async fn load_authority(&self) -> Result<Authority, Declined> {
        if self.host.views().hosts.is_witness(self.host.identity.host) {
            return Err(self.refer_to_next_leader().await);
        }
        for _ in 0..KEY_POLLS {
            if self.ca_key.hash().is_some() {
                break;
            }
            tokio::time::sleep(KEY_PAUSE).await;
        }
        let load = Authority::load(
            self.host.identity.cluster,
            read_pem_file(&self.ca)?,
            read_pem_file(&self.ca_key.0)?,
        );
        load.map_err(|error| log_and_refuse("use the authority's key", &error))
    }

    /// Waits for the next leader and redirects to it. A witness has no CA key, and hands over the
    /// leadership within moments.
    async fn refer_to_next_leader(&self) -> Declined {
        for _ in 0..KEY_POLLS {
            if let Err(elsewhere @ Certified::Elsewhere { .. }) = self.require_leader() {
                return elsewhere;
            }
            tokio::time::sleep(KEY_PAUSE).await;
        }
        refused(
            "only the witness can lead just now, and it signs no certificates; see `palisade cluster status`",
        )
    }

    fn verifier(&self, token: JoinTokenId) -> Option<[u8; 32]> {
        let views = self.host.views();
        views
            .join_tokens
            .get(token)
            .map(|join_token| join_token.verifier)
    }

    fn find_host_row(&self, matches: impl Fn(&HostRow) -> bool) -> Option<HostRow> {
        let views = self.host.views();
        views.hosts.rows().find(|row| matches(row)).cloned()
    }

    /// All hosts of the cluster that have an address: the one in the log, or else the configured
    /// one.
    fn members(&self) -> Vec<(HostId, String, SocketAddr)> {
        let views = self.host.views();
        let in_log = views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed);
        let in_log = in_log.map(|row| (row.host, row.name.visible(), row.peer));
        let only_configured = self
            .host
            .addresses
            .names
            .iter()
            .filter(|(host, _)| views.hosts.get(**host).is_none());
        let members = in_log.chain(only_configured.map(|(host, name)| (*host, name.clone(), None)));
        members
            .filter_map(|(host, name, logged_address)| {
                Some((host, name, self.host.addresses.of(host, logged_address)?))
            })
            .collect()
    }
}

/// Derives the command's id from the request and its key, so that a repeated request is the same
/// command.
fn command_id(request: &JoinRequest) -> CommandId {
    let digest = Sha256::new()
        .chain_update(b"join")
        .chain_update(request.token)
        .chain_update(&request.public_key)
        .finalize();
    let mut id = [0; 16];
    for (to, from) in id.iter_mut().zip(digest) {
        *to = from;
    }
    CommandId::new(id)
}

fn read_pem_file(path: &Path) -> Result<String, Declined> {
    config::text_file::read_pem(path).map_err(|error| {
        tracing::error!(path = %path.display(), %error, "read what certificates are made with");
        refused(&format!("the leader cannot read its {}", path.display()))
    })
}

fn refused(reason: &str) -> Certified {
    Certified::Refused {
        reason: reason.to_owned(),
    }
}

fn log_and_refuse(operation: &str, error: &(dyn std::error::Error + 'static)) -> Certified {
    tracing::error!(error, doing = operation, "a certificate was asked for");
    refused(&format!("the leader could not {operation}"))
}
