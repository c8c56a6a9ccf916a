//! Which host and pool can take a virtual server, and what the others lack.

use log_format::event::{
    EngineKind, HostCapabilities, JobKind, MissingPrerequisite, Nic, Pool, PoolRef, PoolSite, Privilege,
    Source, StoreKind, Virtualization, VpsNetwork, VpsSpec,
};
use log_format::ids::HostId;

use super::rules::{Decided, Rules};
use super::state::Compute;
use super::values::{check_name, check_path};
use crate::decide::Refused;
use engine_protocol::bytes_in_words;

/// The most pools that one host can have.
const MAX_POOLS: usize = 32;
/// The smallest and the largest size of a loop file, in bytes. btrfs needs the minimum, and the
/// maximum is beyond what file systems can hold.
const LOOP_FILE_BYTES_RANGE: (u64, u64) = (256 << 20, 1 << 50);

/// What a virtual server needs of a host.
#[derive(Debug, Clone, Copy)]
pub(super) struct Needs<'a> {
    pub(super) engine: EngineKind,
    pub(super) may_emulate: bool,
    pub(super) pool: Option<&'a str>,
    /// The kind of store that holds the server's snapshots; the pool must be of the same kind.
    pub(super) store: Option<StoreKind>,
    pub(super) source: Option<&'a Source>,
    /// The server's network cards, each of which needs a bridge on the host.
    pub(super) nics: &'a [Nic],
}

impl<'a> Needs<'a> {
    /// What any container needs, whatever its source and its networks.
    pub(super) const CONTAINER: Self = Self {
        engine: EngineKind::Lxc,
        may_emulate: false,
        pool: None,
        store: None,
        source: None,
        nics: &[],
    };

    pub(super) fn of(profile: &'a VpsSpec) -> Self {
        Self {
            engine: profile.engine,
            may_emulate: profile.may_emulate,
            pool: None,
            store: None,
            source: None,
            nics: &profile.nics,
        }
    }
}

fn missing_prerequisite(what: &str, remedy: &str) -> MissingPrerequisite {
    MissingPrerequisite { what: what.to_owned(), remedy: remedy.to_owned() }
}

fn missing_pool(kind: StoreKind) -> MissingPrerequisite {
    let options = match kind {
        StoreKind::Btrfs => "--loop 8G",
        StoreKind::Zfs => "--loop 8G --kind zfs",
        StoreKind::Qcow2 => "--kind qcow2",
    };
    missing_prerequisite(
        &format!("it has no pool of {}", kind.name()),
        &format!("sudo palisade storage init {options}"),
    )
}

impl Compute {
    /// What a host's engine service can do, or what is missing for the service to run there.
    pub fn survey_of(&self, host: HostId) -> Result<&HostCapabilities, MissingPrerequisite> {
        match self.host(host) {
            Some(known) if known.is_answering => Ok(&known.survey),
            Some(_) => {
                Err(missing_prerequisite("its engine service does not answer", "sudo palisade storage init"))
            }
            None => Err(missing_prerequisite(
                "its engine service, which needs root, does not run",
                "sudo palisade storage init --loop 8G",
            )),
        }
    }

    /// What a host lacks to run a container.
    pub fn missing_for_containers(&self, host: HostId) -> Option<MissingPrerequisite> {
        self.pool_for(host, Needs::CONTAINER).err()
    }

    /// A host's pool for snapshots of this kind of store.
    pub(super) fn pool_of(&self, host: HostId, kind: StoreKind) -> Result<&Pool, MissingPrerequisite> {
        first_usable_pool(
            self.survey_of(host)?.pools.iter().filter(|pool| pool.kind == kind),
            missing_pool(kind),
        )
    }

    fn pool_for(&self, host: HostId, needs: Needs<'_>) -> Result<&Pool, MissingPrerequisite> {
        let survey = self.survey_of(host)?;
        let engine = survey.engines.iter().find(|(engine, _)| *engine == needs.engine);
        if let Some(lack) = engine.and_then(|(_, lack)| lack.clone()) {
            return Err(lack);
        }
        if let Some(Source::Template(name)) = needs.source {
            let found =
                survey.templates.iter().find(|known| known.name == *name && known.engine == needs.engine);
            let unknown = format!("it has no template {name} for {}", needs.engine.name());
            found
                .ok_or_else(|| missing_prerequisite(&unknown, "palisade template list"))?
                .lack
                .clone()
                .map_or(Ok(()), Err)?;
        }
        let suits = |pool: &&Pool| {
            pool.kind.engine() == needs.engine
                && needs.store.is_none_or(|store| pool.kind == store)
                && needs.pool.is_none_or(|name| pool.name == name)
        };
        let usual = if needs.engine == EngineKind::Qemu { StoreKind::Qcow2 } else { StoreKind::Btrfs };
        let none = match needs.pool {
            Some(name) => missing_prerequisite(
                &format!("it has no pool {name} for {}", needs.engine.name()),
                "palisade storage list",
            ),
            None => missing_pool(needs.store.unwrap_or(usual)),
        };
        first_usable_pool(survey.pools.iter().filter(suits), none)
    }
}

/// The first pool that works. If none does, the error says what the first one lacks.
fn first_usable_pool<'a>(
    pools: impl Iterator<Item = &'a Pool>,
    none: MissingPrerequisite,
) -> Result<&'a Pool, MissingPrerequisite> {
    let pool = pools.min_by_key(|pool| pool.lack.is_some()).ok_or(none)?;
    pool.lack.clone().map_or(Ok(pool), Err)
}

impl Rules<'_> {
    pub(super) fn host_not_ready_error(&self, host: HostId, lack: &MissingPrerequisite) -> Refused {
        Refused::Conflict(
            "host_not_ready",
            format!("host {} is not ready: {lack} there", self.host_name(host)),
        )
    }

    pub(super) fn need_active_host(&self, host: HostId) -> Result<(), Refused> {
        match self.model.host_is_active(host) {
            None => Err(Refused::NotFound("host", host.to_string())),
            Some(true) => Ok(()),
            Some(false) => Err(Refused::Conflict(
                "host_inactive",
                format!("host {} does not answer; see `palisade cluster status`", self.host_name(host)),
            )),
        }
    }

    /// Chooses the pool for a virtual server on this host, or says why the host cannot take it.
    pub(super) fn place_on(&self, host: HostId, needs: Needs<'_>) -> Result<PoolRef, Refused> {
        self.need_active_host(host)?;
        let survey = self.compute.survey_of(host).map_err(|lack| self.host_not_ready_error(host, &lack))?;
        if needs.engine == EngineKind::Qemu
            && !needs.may_emulate
            && survey.virtualization != Virtualization::Active
        {
            let (name, reason) = (self.host_name(host), &survey.virtualization);
            return Err(Refused::Conflict(
                "no_virtualization",
                format!(
                    "Hardware-assisted virtualization is not active on host {name}: {reason}. The KVM engine is \
                     disabled for VPSs on this host. --allow-emulation runs one without it, many times slower"
                ),
            ));
        }
        let pool =
            self.compute.pool_for(host, needs).map_err(|lack| self.host_not_ready_error(host, &lack))?;
        let addresses = needs.nics.iter().flat_map(|card| &card.addresses);
        let mut networks = addresses.filter_map(|own| self.compute.network(&own.network));
        networks.try_for_each(|network| self.need_bridge(network, host))?;
        Ok(PoolRef { host, pool: pool.name.clone() })
    }

    pub(super) fn need_bridge(&self, network: &VpsNetwork, host: HostId) -> Result<(), Refused> {
        self.compute.bridge_trouble(network, host).map_or(Ok(()), |trouble| {
            Err(Refused::Conflict("bridge_missing", format!("host {} {trouble}", self.host_name(host))))
        })
    }

    /// Chooses a pool on the suitable host that has the fewest virtual servers.
    pub(super) fn place_anywhere(&self, needs: Needs<'_>, suits: impl Fn(HostId) -> bool) -> Option<PoolRef> {
        let hosts = self.compute.hosts.keys().filter(|host| suits(**host));
        let places = hosts.filter_map(|host| self.place_on(*host, needs).ok());
        places.min_by_key(|place| self.compute.servers().filter(|vps| vps.place.host == place.host).count())
    }

    pub(super) fn make_pool(&self, place: PoolRef, kind: StoreKind, site: PoolSite) -> Decided {
        self.rights.need(Privilege::StorageEdit)?;
        check_name("name", &place.pool)?;
        match &site {
            PoolSite::Loop(bytes) if !(LOOP_FILE_BYTES_RANGE.0..=LOOP_FILE_BYTES_RANGE.1).contains(bytes) => {
                let advice = "is no size for a pool; use 256M or more, as in 8G";
                return Err(Refused::invalid("loop", &bytes_in_words(*bytes), advice));
            }
            PoolSite::Existing(path) => check_path("path", path)?,
            PoolSite::Default | PoolSite::Loop(_) => {}
        }
        self.need_active_host(place.host)?;
        let survey = self
            .compute
            .survey_of(place.host)
            .map_err(|lack| self.host_not_ready_error(place.host, &lack))?;
        if let Some((_, Some(lack))) = survey.stores.iter().find(|(store, _)| *store == kind) {
            return Err(self.host_not_ready_error(place.host, lack));
        }
        if self.compute.pool(&place).is_some() || self.compute.open_jobs().any(|job| job.at == place) {
            return Err(Refused::Exists("pool", place.pool));
        }
        if MAX_POOLS <= survey.pools.len() {
            return Err(Refused::Full("pools on this host", MAX_POOLS));
        }
        self.start(None, place, JobKind::MakePool { kind, site })
    }
}
