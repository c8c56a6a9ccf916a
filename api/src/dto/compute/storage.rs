//! API responses about each host's capabilities, its storage pools, and the server templates.

use engine_protocol::Space;
use log_format::event::{self, HostCapabilities, MissingPrerequisite, PoolRef, Virtualization};
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, Time, escape_for_display, hosts_for_servers};

/// A host's support for virtual servers: its engines, kinds of storage and pools.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostStorage {
    pub host: HostName,
    pub active: bool,
    /// The prerequisite that the host lacks to run a container, if any.
    pub missing: Option<Lack>,
    /// `active` if hardware-assisted virtualization works on the host; otherwise the reason why
    /// not.
    pub virtualization: Option<String>,
    pub virtualization_warning: Option<String>,
    pub engines: Vec<Ability>,
    pub stores: Vec<Ability>,
    pub pools: Vec<Pool>,
    pub servers: usize,
}

/// A host's storage pool, which holds the volumes of virtual servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Pool {
    pub name: String,
    #[cfg_attr(test, schemars(extend("enum" = event::StoreKind::ALL.map(event::StoreKind::name))))]
    pub kind: String,
    pub location: String,
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// Whether less than 15 % of the pool are free. That ends once 20 % are.
    pub nearly_full: bool,
    pub missing: Option<Lack>,
}

/// An engine (such as lxc) or a kind of pool (such as zfs), and what a host lacks to use it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Ability {
    pub name: String,
    pub missing: Option<Lack>,
}

/// A prerequisite that a host lacks, such as a package, and how to get it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Lack {
    /// A description of the missing prerequisite.
    pub what: String,
    /// The shell command that installs or sets up the prerequisite.
    pub remedy: String,
}

/// The templates of all hosts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TemplateList {
    pub items: Vec<Template>,
    /// The total number of items on all pages.
    pub total: usize,
    /// The index of the last log entry that this response reflects.
    pub as_of: u64,
    /// The responding host's current time, for countdowns in a client. RFC 3339 in UTC.
    pub now: Time,
    /// The prerequisite that the responding host lacks. Set only if no host can run virtual
    /// servers.
    pub missing: Option<Lack>,
}

/// An operating system template from which virtual servers are created.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Template {
    pub name: String,
    #[cfg_attr(test, schemars(extend("enum" = event::EngineKind::ALL.map(event::EngineKind::name))))]
    pub engine: String,
    pub about: String,
    pub missing: Option<Lack>,
}

impl ComputeView<'_> {
    pub(crate) fn storage(self, host: HostId, spaces: &[Space]) -> HostStorage {
        let survey = self.compute.host(host).map(|known| &known.survey);
        let pools = survey.into_iter().flat_map(|survey| &survey.pools).map(|pool| {
            let space = spaces.iter().find(|space| space.pool == pool.name);
            Pool {
                name: escape_for_display(&pool.name),
                kind: pool.kind.name().to_owned(),
                location: escape_for_display(&pool.location),
                total_bytes: space.map(|space| space.total_bytes),
                free_bytes: space.map(|space| space.free_bytes),
                nearly_full: self.compute.is_nearly_full(&PoolRef { host, pool: pool.name.clone() }),
                missing: pool.lack.as_ref().map(Lack::from),
            }
        });
        let engines = survey.into_iter().flat_map(|survey| &survey.engines);
        let stores = survey.into_iter().flat_map(|survey| &survey.stores);
        let ability = |name: &str, lack: &Option<MissingPrerequisite>| Ability {
            name: name.to_owned(),
            missing: lack.as_ref().map(Lack::from),
        };
        HostStorage {
            host: self.host(host),
            active: self.is_active(host),
            missing: self.compute.missing_for_containers(host).as_ref().map(Lack::from),
            virtualization: survey.map(|survey| escape_for_display(&survey.virtualization.to_string())),
            virtualization_warning: survey.and_then(|survey| self.virtualization_warning(host, survey)),
            engines: engines.map(|(kind, lack)| ability(kind.name(), lack)).collect(),
            stores: stores.map(|(kind, lack)| ability(kind.name(), lack)).collect(),
            pools: pools.collect(),
            servers: self.compute.servers().filter(|vps| vps.place.host == host).count(),
        }
    }

    fn virtualization_warning(self, host: HostId, survey: &HostCapabilities) -> Option<String> {
        (survey.virtualization != Virtualization::Active).then(|| {
            let (name, reason) = (self.host_name(host), escape_for_display(&survey.virtualization.to_string()));
            format!(
                "Hardware-assisted virtualization is not active on host {name}: {reason}. The KVM engine is disabled \
                 for VPSs on this host."
            )
        })
    }

    /// Lists the templates of all hosts. `this` is the host that handles the request.
    pub(crate) fn templates(self, this: HostId) -> TemplateList {
        let surveys = hosts_for_servers(self.views).filter_map(|host| self.compute.survey_of(host).ok());
        let mut all: Vec<_> = surveys.flat_map(|survey| &survey.templates).collect();
        // Report a missing prerequisite only if no host can use the template.
        all.sort_by_key(|template| (&template.name, template.engine, template.lack.is_some()));
        all.dedup_by_key(|template| (template.name.clone(), template.engine));
        let is_ready =
            hosts_for_servers(self.views).any(|host| self.compute.missing_for_containers(host).is_none());
        TemplateList {
            total: all.len(),
            items: all.into_iter().map(Template::from).collect(),
            as_of: self.views.applied().get(),
            now: self.now.into(),
            missing: self.compute.missing_for_containers(this).filter(|_| !is_ready).as_ref().map(Lack::from),
        }
    }
}

impl From<&event::Template> for Template {
    fn from(template: &event::Template) -> Self {
        Self {
            name: escape_for_display(&template.name),
            engine: template.engine.name().to_owned(),
            about: escape_for_display(&template.about),
            missing: template.lack.as_ref().map(Lack::from),
        }
    }
}

impl From<&MissingPrerequisite> for Lack {
    fn from(lack: &MissingPrerequisite) -> Self {
        Self { what: escape_for_display(&lack.what), remedy: escape_for_display(&lack.remedy) }
    }
}
