//! Which host and pool can take a server, and what the others lack.

use engine_protocol::PrerequisiteSentence;
use log_format::event::{
    CpuModel, EngineKind, HostCapabilities, MissingPrerequisite, Nic, Pool, PoolRef, ServerOption,
    ServerSpec, Source, StoreKind,
};
use log_format::ids::HostId;

use super::Inventory;
use super::rules::Rules;
use crate::common::{RefusalText, Refused};

/// What a server needs of a host.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Requirements<'a> {
    pub(crate) engine: EngineKind,
    pub(crate) may_emulate: bool,
    pub(crate) cpu_model: CpuModel,
    pub(crate) pool: Option<&'a str>,
    /// The kind of store that holds the server's snapshots; the pool must be of the same kind.
    pub(crate) store: Option<StoreKind>,
    /// The location of the shared pool that the server is to stay in.
    pub(crate) location: Option<&'a str>,
    pub(crate) source: Option<&'a Source>,
    /// The server's NICs, each of which needs a bridge on the host.
    pub(crate) nics: &'a [Nic],
    /// The server whose memory and data must fit; `None` if there is no better choice than a host
    /// that is too full, as for a takeover.
    pub(crate) must_fit: Option<&'a ServerSpec>,
}

impl<'a> Requirements<'a> {
    /// What any container needs, whatever its source and its networks.
    pub(crate) const CONTAINER: Self = Self {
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

    pub(crate) fn of(profile: &'a ServerSpec) -> Self {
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

    pub(crate) fn lacks_virtualization(&self, capabilities: &HostCapabilities) -> bool {
        self.engine == EngineKind::Qemu
            && !self.may_emulate
            && !capabilities.virtualization.is_active()
    }

    pub(crate) fn suits_processor(&self, capabilities: &HostCapabilities) -> bool {
        !self.lacks_virtualization(capabilities)
            && capabilities
                .virtualization
                .newest_model_below(self.cpu_model)
                .is_none()
    }

    /// The requirements of a server that is new on a host, including memory and disk space.
    pub(crate) fn with_capacity(profile: &'a ServerSpec) -> Self {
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

impl Inventory {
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
    pub(crate) fn pool_of(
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

    /// The host's best pool for these needs: a local one first, then one that is not broken, then
    /// one that is not nearly full.
    pub(crate) fn pool_for(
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
    pub(crate) fn host_not_ready_error(
        &self,
        host: HostId,
        missing: &MissingPrerequisite,
    ) -> Refused {
        let why = match self.hosts.is_witness(host) {
            true => {
                "is a witness, which has no pools and no servers; choose another host".to_owned()
            }
            false => format!("is not ready: {missing} there"),
        };
        // The log keeps the error of a pool that does not open, which may have advice of its own.
        let detail = RefusalText::from_plain_text(format!("host {} {why}", self.host_name(host)));
        Refused::conflict("host_not_ready", detail)
    }

    pub(crate) fn require_active_host(&self, host: HostId) -> Result<(), Refused> {
        match self.hosts.is_active(host) {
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

    pub(crate) fn capabilities_of_active_host(
        &self,
        host: HostId,
    ) -> Result<&HostCapabilities, Refused> {
        self.require_active_host(host)?;
        self.inventory
            .capabilities_of(host)
            .map_err(|missing| self.host_not_ready_error(host, &missing))
    }

    pub(crate) fn require_cpu_model(&self, host: HostId, model: CpuModel) -> Result<(), Refused> {
        let newest = self
            .inventory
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
}
