//! API responses about each host's capabilities, its storage pools, and the server templates.

use api_types::compute::{
    Ability, HostStorage, Lack, Pool, Template, TemplateList, VirtualizationCode,
};
use engine_protocol::{PrerequisiteSentence, Space};
use log_format::event::{self, HostCapabilities, MissingPrerequisite, PoolRef, Virtualization};
use log_format::ids::HostId;

use super::{ComputeView, cause, escape_for_display, hosts_for_servers};

impl ComputeView<'_> {
    pub(crate) fn storage(self, host: HostId, spaces: &[Space]) -> HostStorage {
        let capabilities = self
            .compute
            .inventory()
            .host(host)
            .map(|known| &known.capabilities);
        let pools = capabilities
            .into_iter()
            .flat_map(|capabilities| &capabilities.pools)
            .map(|pool| {
                let space = spaces.iter().find(|space| space.pool == pool.name);
                Pool {
                    name: escape_for_display(&pool.name),
                    kind: pool.kind.name().into(),
                    location: escape_for_display(&pool.location),
                    total_bytes: space.map(|space| space.total_bytes),
                    free_bytes: space.map(|space| space.free_bytes),
                    nearly_full: self.compute.inventory().is_nearly_full(&PoolRef {
                        host,
                        pool: pool.name.clone(),
                    }),
                    missing: pool.missing_prerequisite.as_ref().map(shown_prerequisite),
                }
            });
        let engines = capabilities
            .into_iter()
            .flat_map(|capabilities| &capabilities.engines);
        let stores = capabilities
            .into_iter()
            .flat_map(|capabilities| &capabilities.stores);
        let ability = |name: &str, missing: &Option<MissingPrerequisite>| Ability {
            name: name.to_owned(),
            missing: missing.as_ref().map(shown_prerequisite),
        };
        HostStorage {
            host: self.host(host),
            active: self.is_active(host),
            missing: self
                .compute
                .inventory()
                .missing_for_containers(host)
                .as_ref()
                .map(shown_prerequisite),
            virtualization: capabilities
                .map(|capabilities| escape_for_display(&capabilities.virtualization.to_string())),
            virtualization_code: capabilities
                .map(|capabilities| virtualization_code(&capabilities.virtualization)),
            virtualization_warning: capabilities
                .and_then(|capabilities| self.virtualization_warning(host, capabilities)),
            engines: engines
                .map(|(kind, missing)| ability(kind.name(), missing))
                .collect(),
            stores: stores
                .map(|(kind, missing)| ability(kind.name(), missing))
                .collect(),
            pools: pools.collect(),
            awaited_pools: self
                .compute
                .inventory()
                .pools_to_adopt(host)
                .iter()
                .map(|pool| escape_for_display(&pool.name))
                .collect(),
            servers: self
                .compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == host)
                .count(),
        }
    }

    fn virtualization_warning(
        self,
        host: HostId,
        capabilities: &HostCapabilities,
    ) -> Option<String> {
        (!capabilities.virtualization.is_active()).then(|| {
            let name = self.host_name(host);
            let reason = escape_for_display(&capabilities.virtualization.to_string());
            format!(
                "Hardware-assisted virtualization is not active on host {name}: {reason}. The KVM engine is disabled \
                 for VPSs on this host."
            )
        })
    }

    /// Lists the templates of all hosts. `this_host` handles the request.
    pub(crate) fn templates(self, this_host: HostId) -> TemplateList {
        let host_capabilities = hosts_for_servers(self.views)
            .filter_map(|host| self.compute.inventory().capabilities_of(host).ok());
        let mut templates: Vec<_> = host_capabilities
            .flat_map(|capabilities| &capabilities.templates)
            .collect();
        // Report a missing prerequisite only if no host can use the template.
        templates.sort_by_key(|template| {
            (
                &template.name,
                template.engine,
                template.missing_prerequisite.is_some(),
            )
        });
        templates.dedup_by_key(|template| (template.name.clone(), template.engine));
        let is_ready = hosts_for_servers(self.views).any(|host| {
            self.compute
                .inventory()
                .missing_for_containers(host)
                .is_none()
        });
        TemplateList {
            total: templates.len(),
            items: templates.into_iter().map(template).collect(),
            as_of: self.views.applied().get(),
            now: self.now.into(),
            missing: if is_ready {
                None
            } else {
                self.compute
                    .inventory()
                    .missing_for_containers(this_host)
                    .as_ref()
                    .map(shown_prerequisite)
            },
        }
    }
}

fn template(template: &event::Template) -> Template {
    Template {
        name: escape_for_display(&template.name),
        engine: template.engine.name().into(),
        about: escape_for_display(&template.about),
        missing: template
            .missing_prerequisite
            .as_ref()
            .map(shown_prerequisite),
    }
}

fn shown_prerequisite(missing: &MissingPrerequisite) -> Lack {
    let what = escape_for_display(&missing.what);
    let cause = PrerequisiteSentence::recognise(&what).map(cause);
    Lack {
        what,
        remedy: escape_for_display(&missing.remedy),
        cause,
    }
}

const fn virtualization_code(state: &Virtualization) -> VirtualizationCode {
    match state {
        Virtualization::Active | Virtualization::ActiveUpTo(_) => VirtualizationCode::Active,
        Virtualization::CpuFlagMissing => VirtualizationCode::CpuFlagMissing,
        Virtualization::KvmDeviceMissing => VirtualizationCode::KvmDeviceMissing,
        Virtualization::KvmPermissionDenied => VirtualizationCode::KvmPermissionDenied,
        Virtualization::SoftwareKvm(_) => VirtualizationCode::SoftwareKvm,
        Virtualization::KvmRunFailed(_) => VirtualizationCode::KvmRunFailed,
    }
}
