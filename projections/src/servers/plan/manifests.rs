//! The manifests that describe a server and its snapshots to another cluster.

use engine_protocol::{Manifest, ManifestAddress, ManifestNic};
use ipnet::IpNet;
use log_format::event::{
    Nic, NicAddress, RecoveryPoint, ServerOption, ServerSpec, SnapshotPurpose, Step, TaskKind,
};
use log_format::ids::{ClusterId, Epoch, HostId, ServerId};
use log_format::time::Timestamp;

use crate::access::SYSTEM;
use crate::inventory::{Server, Task};
use crate::servers::Servers;
use crate::servers::command::FoundRecoveryPoint;

/// Writes the manifests of one cluster.
#[derive(Debug, Clone, Copy)]
pub struct Manifests<'a> {
    /// The cluster's servers and networks.
    pub servers: Servers<'a>,
    pub cluster: ClusterId,
}

impl Manifests<'_> {
    /// The manifest of a server's volume.
    pub fn of_server(self, server: &Server) -> Manifest {
        self.of_spec(server.id, &server.profile, server.created_at)
    }

    /// The manifest of a snapshot, a recovery point or a backup.
    pub fn of_point(self, point: &RecoveryPoint) -> Manifest {
        Manifest {
            point: Some(point.id),
            label: if let SnapshotPurpose::Labelled(label) = &point.purpose {
                Some(label.clone())
            } else {
                None
            },
            answers_sip: self
                .servers
                .copies()
                .facts(point)
                .is_some_and(|facts| facts.answered_sip),
            ..self.of_spec(point.server, &point.profile, point.taken_at)
        }
    }

    /// The manifest of the snapshot that a task has taken and is copying.
    pub fn of_copy(self, task: &Task) -> Option<Manifest> {
        let server = self.servers.inventory().server(task.server()?)?;
        let snapshot_result = task.result_of(Step::Snapshot)?;
        Some(Manifest {
            point: Some(task.point()),
            answers_sip: snapshot_result.output.has_answered(),
            ..self.of_spec(server.id, &server.profile, snapshot_result.at)
        })
    }

    /// The settings in a manifest that was found in a pool or a repository. The name of a customer
    /// means nothing outside its own cluster.
    pub fn spec_in(self, manifest: &Manifest) -> ServerSpec {
        let spec = manifest.to_server_spec();
        if manifest.cluster == self.cluster {
            spec
        } else {
            ServerSpec {
                customer: SYSTEM.to_owned(),
                ..spec
            }
        }
    }

    /// The manifests of the volumes on a host, each with its pool and its server's epoch.
    pub fn of_volumes_on(self, host: HostId) -> impl Iterator<Item = (String, Epoch, Manifest)> {
        let described = self
            .servers
            .inventory()
            .servers()
            .filter(move |server| server.place.host == host);
        described.map(move |server| {
            (
                server.place.pool.clone(),
                server.epoch,
                self.of_server(server),
            )
        })
    }

    /// The manifests of the copies that are being transferred to a host, each with its pool. A copy
    /// thus has its manifest before it counts as complete.
    pub fn of_copies_to(self, host: HostId) -> impl Iterator<Item = (String, Manifest)> {
        self.servers
            .inventory()
            .open_tasks()
            .filter_map(move |task| {
                let TaskKind::Copy { to, .. } = &task.work else {
                    return None;
                };
                let is_here = to.host == host && task.repository.is_none();
                Some((to.pool.clone(), is_here.then(|| self.of_copy(task))??))
            })
    }

    fn of_spec(self, id: ServerId, spec: &ServerSpec, taken_at: Timestamp) -> Manifest {
        let address = |nic_address: &NicAddress| {
            let network = self
                .servers
                .networks()
                .network(&nic_address.network)
                .filter(|network| network.range.contains(&nic_address.address));
            let with_prefix = network.and_then(|network| {
                IpNet::new(nic_address.address, network.range.prefix_len()).ok()
            });
            ManifestAddress {
                network: nic_address.network.clone(),
                address: with_prefix.unwrap_or_else(|| nic_address.address.into()),
                gateway: network.map(|network| network.gateway),
            }
        };
        let nic = |nic: &Nic| ManifestNic {
            number: nic.number,
            mac: nic.mac,
            addresses: nic.addresses.iter().map(address).collect(),
        };
        let mut spec = spec.clone();
        let reachability = spec.reachability().clone();
        spec.drop_reachability();
        let ports = ServerOption::ports(&spec.options).cloned();
        let trunk_prefixes = spec.trunk_prefixes().to_vec();
        spec.options.retain(|option| {
            !matches!(
                option,
                ServerOption::Ports(_) | ServerOption::TrunkPrefixes(_)
            )
        });
        // A call restriction because of toll fraud belongs to an alert of this cluster, so it is
        // not exported.
        spec.options
            .retain(|option| !matches!(option, ServerOption::TollStop(_)));
        Manifest {
            format: Manifest::FORMAT,
            name: spec.name.clone(),
            id,
            point: None,
            taken_at,
            cluster: self.cluster,
            label: None,
            answers_sip: false,
            customer: spec.customer.clone(),
            engine: spec.engine,
            origin: spec.origin.clone(),
            memory_bytes: spec.memory_bytes,
            may_emulate: spec.may_emulate,
            grace_seconds: spec.grace_seconds,
            nics: spec.nics.iter().map(nic).collect(),
            exclusion: spec.exclusion,
            rules: spec.rules.clone(),
            toll_options: spec
                .options
                .extract_if(.., |option| option.is_about_toll_fraud())
                .collect(),
            options: spec.options,
            outside: reachability.outside().cloned(),
            certificate_names: reachability.names,
            ports,
            trunk_prefixes,
        }
    }
}

/// The copy that a manifest describes; `None` if it describes a volume.
pub fn found_copy(manifest: &Manifest, bytes: Option<u64>) -> Option<FoundRecoveryPoint> {
    Some(FoundRecoveryPoint {
        server: manifest.id,
        point: manifest.point?,
        taken_at: manifest.taken_at,
        label: manifest.label.clone(),
        spec: manifest.to_server_spec(),
        bytes,
    })
}
