//! Which host and pool can take a server, and what the others lack.

use std::cmp::Reverse;

use engine_protocol::PrerequisiteSentence;
use log_format::event::{
    CpuModel, EngineKind, HostCapabilities, MissingPrerequisite, Nic, Pool, PoolRef, ServerNetwork,
    ServerOption, ServerSpec, Source, StoreKind,
};
use log_format::ids::HostId;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::Compute;
use crate::decide::{RefusalText, Refused};

/// What a server needs of a host.
#[derive(Debug, Clone, Copy)]
pub(in crate::decide::compute) struct Requirements<'a> {
    pub(in crate::decide::compute) engine: EngineKind,
    pub(in crate::decide::compute) may_emulate: bool,
    pub(in crate::decide::compute) cpu_model: CpuModel,
    pub(in crate::decide::compute) pool: Option<&'a str>,
    /// The kind of store that holds the server's snapshots; the pool must be of the same kind.
    pub(in crate::decide::compute) store: Option<StoreKind>,
    /// The location of the shared pool that the server is to stay in.
    pub(in crate::decide::compute) location: Option<&'a str>,
    pub(in crate::decide::compute) source: Option<&'a Source>,
    /// The server's NICs, each of which needs a bridge on the host.
    pub(in crate::decide::compute) nics: &'a [Nic],
    /// The server whose memory and data must fit; `None` if there is no better choice than a host
    /// that is too full, as for a takeover.
    pub(in crate::decide::compute) must_fit: Option<&'a ServerSpec>,
}

impl<'a> Requirements<'a> {
    /// What any container needs, whatever its source and its networks.
    pub(super) const CONTAINER: Self = Self {
        engine: EngineKind::Lxc,
        may_emulate: false,
        cpu_model: CpuModel::Kept,
        pool: None,
        store: None,
        location: None,
        source: None,
        nics: &[],
        must_fit: None,
    };

    pub(in crate::decide::compute) fn of(profile: &'a ServerSpec) -> Self {
        Self {
            engine: profile.engine,
            may_emulate: profile.may_emulate,
            cpu_model: ServerOption::cpu_model(&profile.options)
                .copied()
                .unwrap_or_default(),
            pool: None,
            store: None,
            location: None,
            source: None,
            nics: &profile.nics,
            must_fit: None,
        }
    }

    fn lacks_virtualization(&self, capabilities: &HostCapabilities) -> bool {
        self.engine == EngineKind::Qemu
            && !self.may_emulate
            && !capabilities.virtualization.is_active()
    }

    fn suits_processor(&self, capabilities: &HostCapabilities) -> bool {
        !self.lacks_virtualization(capabilities)
            && capabilities
                .virtualization
                .newest_model_below(self.cpu_model)
                .is_none()
    }

    /// The requirements of a server that is new on a host, including memory and disk space.
    pub(in crate::decide::compute) fn with_capacity(profile: &'a ServerSpec) -> Self {
        Self {
            must_fit: Some(profile),
            ..Self::of(profile)
        }
    }
}

fn missing_prerequisite(what: &str, remedy: &str) -> MissingPrerequisite {
    MissingPrerequisite {
        what: what.to_owned(),
        remedy: remedy.to_owned(),
    }
}

fn missing_pool(kind: StoreKind) -> MissingPrerequisite {
    let options = match kind {
        StoreKind::Btrfs => "--path FOLDER_ON_BTRFS",
        StoreKind::Zfs => "--kind zfs --path DATASET",
        StoreKind::Qcow2 => "--kind qcow2",
        StoreKind::Rbd => "--kind rbd --path CEPH_POOL --ceph-config FILE --ceph-keyring FILE",
    };
    missing_prerequisite(
        &PrerequisiteSentence::NoPool.with(&[&kind.name()]),
        &format!("sudo palisade storage init {options}"),
    )
}

impl Compute {
    /// What a host's engine service can do, or what is missing for the service to run there.
    pub fn capabilities_of(&self, host: HostId) -> Result<&HostCapabilities, MissingPrerequisite> {
        match self.host(host) {
            Some(known) if known.is_answering => Ok(&known.capabilities),
            Some(_) => Err(missing_prerequisite(
                PrerequisiteSentence::ServiceSilent.text(),
                "sudo palisade storage init",
            )),
            None => Err(missing_prerequisite(
                PrerequisiteSentence::NoService.text(),
                "sudo palisade setup",
            )),
        }
    }

    /// Whether a host answers, and has no KVM for this machine or lacks its processor model.
    pub(crate) fn lacks_processor_for(&self, host: HostId, server: &ServerSpec) -> bool {
        self.capabilities_of(host)
            .is_ok_and(|capabilities| !Requirements::of(server).suits_processor(capabilities))
    }

    /// What a host lacks to run a container.
    pub fn missing_for_containers(&self, host: HostId) -> Option<MissingPrerequisite> {
        self.pool_for(host, Requirements::CONTAINER).err()
    }

    /// A host's pool for snapshots of this kind of store.
    pub(in crate::decide::compute) fn pool_of(
        &self,
        host: HostId,
        kind: StoreKind,
    ) -> Result<&Pool, MissingPrerequisite> {
        first_usable_pool(
            self.capabilities_of(host)?
                .pools
                .iter()
                .filter(|pool| pool.kind == kind),
            || missing_pool(kind),
        )
    }

    /// The pool in which a host that answers could run a server now.
    pub(in crate::decide::compute) fn usable_pool(
        &self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Option<PoolRef> {
        let can_run = needs.suits_processor(self.capabilities_of(host).ok()?);
        let addresses = needs.nics.iter().flat_map(|nic| &nic.addresses);
        let mut networks = addresses.filter_map(|address| self.network(&address.network));
        let has_bridges = networks.all(|network| self.bridge_trouble(network, host).is_none());
        let place = PoolRef {
            host,
            pool: self.pool_for(host, needs).ok()?.name.clone(),
        };
        let fits = needs
            .must_fit
            .is_none_or(|spec| self.has_room(&place, spec) && !self.is_draining(host));
        let can_serve = !self.is_away(host) && self.why_cannot_serve(&place, needs.nics).is_none();
        let is_exposed = needs.must_fit.is_some() && self.exposed_peer(host, needs.nics).is_some();
        (can_run && has_bridges && fits && can_serve && !is_exposed).then_some(place)
    }

    /// Whether one of these NICs' networks is local to each host, and has servers only on other
    /// hosts.
    pub(super) fn would_be_isolated_on(&self, nics: &[Nic], host: HostId) -> bool {
        let networks = nics
            .iter()
            .flat_map(|nic| &nic.addresses)
            .filter_map(|nic| self.network(&nic.network));
        networks
            .filter(|network| self.is_host_local(network))
            .any(|network| {
                self.servers_on(network)
                    .map(|server| server.place.host == host)
                    .max()
                    == Some(false)
            })
    }

    /// The host's best pool for these needs: a local one first, then one that is not broken, then
    /// one that is not nearly full.
    fn pool_for(
        &self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Result<&Pool, MissingPrerequisite> {
        let capabilities = self.capabilities_of(host)?;
        let engine = capabilities
            .engines
            .iter()
            .find(|(engine, _)| *engine == needs.engine);
        if let Some(missing) = engine.and_then(|(_, missing)| missing.clone()) {
            return Err(missing);
        }
        if let Some(Source::Template(name)) = needs.source {
            let found = capabilities
                .templates
                .iter()
                .find(|known| known.name == *name && known.engine == needs.engine);
            let unknown = format!("it has no template {name} for {}", needs.engine.name());
            found
                .ok_or_else(|| missing_prerequisite(&unknown, "palisade template list"))?
                .missing_prerequisite
                .clone()
                .map_or(Ok(()), Err)?;
        }
        let suits = |pool: &&Pool| {
            pool.kind.snapshot_store(needs.engine).engine() == needs.engine
                && needs
                    .location
                    .is_none_or(|location| pool.location == location)
                && needs.store.is_none_or(|store| pool.kind == store)
                && needs.pool.is_none_or(|name| pool.name == name)
        };
        let default_store = if needs.engine == EngineKind::Qemu {
            StoreKind::Qcow2
        } else {
            StoreKind::Btrfs
        };
        let no_pool_error = || match needs.pool {
            Some(name) => missing_prerequisite(
                &format!("it has no pool {name} for {}", needs.engine.name()),
                "palisade storage list",
            ),
            None => missing_pool(needs.store.unwrap_or(default_store)),
        };
        let place = |pool: &Pool| PoolRef {
            host,
            pool: pool.name.clone(),
        };
        let mut pools = Vec::from_iter(capabilities.pools.iter().filter(suits));
        pools.retain(|pool| !self.is_being_removed(&place(pool)));
        pools.sort_by_key(|pool| {
            (
                pool.kind == StoreKind::Rbd,
                self.pool_broken_since(&place(pool)).is_some(),
                self.is_nearly_full(&place(pool)),
            )
        });
        first_usable_pool(pools.into_iter(), no_pool_error)
    }
}

/// The first pool that works. If none does, the error says what the first one lacks.
fn first_usable_pool<'a>(
    pools: impl Iterator<Item = &'a Pool>,
    no_pool_error: impl FnOnce() -> MissingPrerequisite,
) -> Result<&'a Pool, MissingPrerequisite> {
    let pool = pools
        .min_by_key(|pool| pool.missing_prerequisite.is_some())
        .ok_or_else(no_pool_error)?;
    pool.missing_prerequisite.clone().map_or(Ok(pool), Err)
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn host_not_ready_error(
        &self,
        host: HostId,
        missing: &MissingPrerequisite,
    ) -> Refused {
        let why = match self.model.is_witness(host) {
            true => {
                "is a witness, which has no pools and no servers; choose another host".to_owned()
            }
            false => format!("is not ready: {missing} there"),
        };
        // The log keeps the error of a pool that does not open, which may have advice of its own.
        let detail = RefusalText::from_plain_text(format!("host {} {why}", self.host_name(host)));
        Refused::conflict("host_not_ready", detail)
    }

    pub(in crate::decide::compute) fn require_active_host(
        &self,
        host: HostId,
    ) -> Result<(), Refused> {
        match self.model.host_is_active(host) {
            None => Err(Refused::NotFound("host", host.to_string())),
            Some(true) => Ok(()),
            Some(false) => Err(Refused::conflict(
                "host_inactive",
                RefusalText::advised(
                    format!("host {} does not answer", self.host_name(host)),
                    "see `palisade cluster status`",
                ),
            )),
        }
    }

    pub(in crate::decide::compute) fn capabilities_of_active_host(
        &self,
        host: HostId,
    ) -> Result<&HostCapabilities, Refused> {
        self.require_active_host(host)?;
        self.compute
            .capabilities_of(host)
            .map_err(|missing| self.host_not_ready_error(host, &missing))
    }

    /// Chooses the pool for a server on this host, or says why the host cannot take it.
    pub(in crate::decide::compute) fn place_on(
        &self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let capabilities = self.capabilities_of_active_host(host)?;
        if needs.must_fit.is_some() && self.compute.is_draining(host) {
            let name = self.host_name(host);
            let detail = format!(
                "host {name} is drained and takes no server; run `palisade host undrain {name}`"
            );
            return Err(Refused::conflict("host_draining", detail));
        }
        if needs.lacks_virtualization(capabilities) {
            let name = self.host_name(host);
            let reason = &capabilities.virtualization;
            return Err(Refused::conflict(
                "no_virtualization",
                RefusalText::advised(
                    format!(
                        "Hardware-assisted virtualization is not active on host {name}: {reason}. \
                         The KVM engine is disabled for VPSs on this host."
                    ),
                    "--allow-emulation runs one without it, many times slower",
                ),
            ));
        }
        self.require_cpu_model(host, needs.cpu_model)?;
        let pool = self
            .compute
            .pool_for(host, needs)
            .map_err(|missing| self.host_not_ready_error(host, &missing))?;
        let addresses = needs.nics.iter().flat_map(|nic| &nic.addresses);
        let mut networks = addresses.filter_map(|address| self.compute.network(&address.network));
        networks.try_for_each(|network| self.require_bridge(network, host))?;
        // For a takeover, calls in clear text are better than none.
        if needs.must_fit.is_some() {
            self.require_encrypted_tunnels(host, needs.nics)?;
        }
        let place = PoolRef {
            host,
            pool: pool.name.clone(),
        };
        if let Some(obstacle) = self.compute.why_cannot_serve(&place, needs.nics) {
            return Err(Refused::conflict(
                "host_not_ready",
                obstacle.map_text(|obstacle| format!("host {} {obstacle}", self.host_name(host))),
            ));
        }
        needs
            .must_fit
            .map_or(Ok(()), |spec| self.require_capacity(&place, spec))
            .map(|()| place)
    }

    pub(super) fn require_cpu_model(&self, host: HostId, model: CpuModel) -> Result<(), Refused> {
        let newest = self
            .compute
            .host(host)
            .and_then(|known| known.capabilities.virtualization.newest_model_below(model));
        newest.map_or(Ok(()), |newest| {
            let detail = RefusalText::advised(
                format!(
                    "the processor of host {} lacks features of {model}",
                    self.host_name(host)
                ),
                format!("choose another host, or use --cpu-model {newest}"),
            );
            Err(Refused::conflict("host_not_ready", detail))
        })
    }

    pub(in crate::decide::compute) fn require_bridge(
        &self,
        network: &ServerNetwork,
        host: HostId,
    ) -> Result<(), Refused> {
        self.compute
            .bridge_trouble(network, host)
            .map_or(Ok(()), |trouble| {
                let detail =
                    trouble.map_text(|trouble| format!("host {} {trouble}", self.host_name(host)));
                Err(Refused::conflict("bridge_missing", detail))
            })
    }

    /// Chooses a pool on `host` while that has memory and space to spare, or else on the best host.
    pub(in crate::decide::compute) fn place_near(
        &self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let memory = needs
            .must_fit
            .map_or(0, |spec| i128::from(spec.memory_bytes));
        let has_spare = |place: &PoolRef| {
            !self.compute.is_nearly_full(place)
                && !self.compute.would_be_isolated_on(needs.nics, host)
                && self
                    .compute
                    .unbooked_memory(host)
                    .is_none_or(|unbooked| memory <= unbooked)
        };
        match self.place_on(host, needs) {
            Ok(place) if has_spare(&place) => Ok(place),
            near_result => self.place_anywhere(needs, |_| true).map_or(near_result, Ok),
        }
    }

    /// Chooses among the suitable hosts: first by free space in the pool, then by unbooked memory,
    /// then by the fewest servers.
    pub(in crate::decide::compute) fn place_anywhere(
        &self,
        needs: Requirements<'_>,
        suits: impl Fn(HostId) -> bool,
    ) -> Option<PoolRef> {
        let hosts = self.compute.hosts.keys().filter(|host| suits(**host));
        let places = hosts.filter_map(|host| self.place_on(*host, needs).ok());
        places.min_by_key(|place| {
            let servers = self
                .compute
                .servers()
                .filter(|server| server.place.host == place.host)
                .count();
            (
                self.compute.would_be_isolated_on(needs.nics, place.host),
                self.compute.is_nearly_full(place),
                Reverse(self.compute.unbooked_memory(place.host)),
                servers,
            )
        })
    }
}
