//! The properties that must hold for any manifest, and for any message of another cluster. Each
//! input goes through the rules of a small cluster. The fuzzer and the tests call this module.

use std::sync::LazyLock;

use engine_protocol::Manifest;
use log_format::event::{
    AddressFilter, CustomerCreated, DEFAULT_PROCESSES, EngineKind, HostCapabilities, LEVEL,
    LevelRaised, OwnRules, Pool, Sealed, ServerNetwork, ServerOption, StoreKind, Text,
    Virtualization,
};
use log_format::ids::{
    CommandId, HostId, Incarnation, Origin, OriginSequence, PairingId, SecretId,
};
use log_format::time::Timestamp;

use super::command::{Command, CommandBody};
use super::compute::command::ComputeCommand;
use super::compute::command::remote::{RemoteCommand, RemoteReport};
use super::decide::{Decision, decide};
use super::state::Model;
use crate::access::{Caller, SYSTEM};
use crate::inventory::Report;
use crate::networks::NicRequest;
use crate::servers::plan::manifests::found_copy;
use crate::servers::{IncomingServer, NewImport};
use crate::sites::request::SiteRequest;
use crate::sites::{NewInvitation, SourceChange};

const HOST: HostId = HostId::new(1);
const SOURCE: &str = "main";
const CUSTOMER: &str = "acme";

/// One host with two pools, a network, a customer, and a paired source.
static CLUSTER: LazyLock<Model> = LazyLock::new(|| {
    let pool = |kind: StoreKind| Pool {
        name: kind.name().to_owned(),
        kind,
        location: "/srv".to_owned(),
        missing_prerequisite: None,
    };
    let capabilities = HostCapabilities {
        engines: vec![(EngineKind::Lxc, None), (EngineKind::Qemu, None)],
        stores: vec![(StoreKind::Btrfs, None), (StoreKind::Qcow2, None)],
        virtualization: Virtualization::CpuFlagMissing,
        templates: Vec::new(),
        pools: [StoreKind::Btrfs, StoreKind::Qcow2].map(pool).into(),
    };
    let [name, customer, bridge] = ["lan", SYSTEM, "br0"].map(str::to_owned);
    let range = "10.1.0.0/24".parse().unwrap_or_default();
    let gateway = [10, 1, 0, 1].into();
    let key = Sealed {
        key: SecretId::new([1; 16]),
        bytes: Vec::new(),
    };
    let secret_hash = [2; 32];
    let id = PairingId::new([3; 16]);
    let policy = SourceChange::default();
    let invitation = NewInvitation {
        name: SOURCE.to_owned(),
        id,
        key,
        secret_hash,
        host: HOST,
        customer: None,
        policy,
    };
    let mut model = Model::default();
    for body in [
        CommandBody::EnrolHost {
            host: HOST,
            name: Text::new(b"h1"),
            addresses: vec![[10, 9, 0, 1].into()],
            peer: None,
        },
        CommandBody::RaiseLevel(LevelRaised { level: LEVEL }),
        CommandBody::account(CustomerCreated {
            customer: CUSTOMER.to_owned(),
        }),
        CommandBody::compute(ComputeCommand::Report(Report::Capabilities {
            capabilities: Some(capabilities),
            lease_seconds: 20,
        })),
        CommandBody::compute(ComputeCommand::add_plain_network(ServerNetwork {
            name,
            customer,
            range,
            bridge,
            gateway,
            has_decoys: false,
        })),
        CommandBody::compute(ComputeCommand::Remote(RemoteCommand::Invite(invitation))),
        CommandBody::compute(ComputeCommand::RemoteReport(RemoteReport::Paired {
            site: SOURCE.to_owned(),
            secret_hash,
            pin: [4; 32],
        })),
    ] {
        assert!(submit(&mut model, body), "the cluster cannot be set up");
    }
    model
});

/// Returns whether the command was accepted.
fn submit(model: &mut Model, body: CommandBody) -> bool {
    let index = model.applied().next();
    let now = Timestamp::from_seconds(1_800_000_000);
    let id = CommandId::new(u128::from(index.get()).to_le_bytes());
    let origin = Origin {
        host: HOST,
        incarnation: Incarnation::new(1),
        sequence: OriginSequence::new(0),
    };
    let command = Command {
        id,
        origin,
        observed_at: now,
        by: Caller::SYSTEM,
        body,
    };
    let Ok(Decision::Events(events)) = decide(model, &command, now) else {
        return false;
    };
    let envelope = command.envelope(events, model, now, &mut Default::default);
    model.evolve(index, &envelope);
    true
}

/// Returns the number of servers and snapshots, and asserts that none has a loosened guard.
fn count_guarded(model: &Model) -> usize {
    let compute = model.compute();
    let specs = compute
        .inventory()
        .servers()
        .map(|server| &server.profile)
        .chain(compute.inventory().points().map(|point| &point.profile));
    specs
        .inspect(|spec| {
            assert!(
                spec.address_filter() == AddressFilter::On && spec.allowed_addresses().is_empty(),
                "{spec:?}"
            );
            assert!(
                spec.priority() == 0 && spec.rules == OwnRules::default(),
                "{spec:?}"
            );
            assert!(
                ServerOption::process_limit(&spec.options) <= DEFAULT_PROCESSES,
                "{spec:?}"
            );
            assert!(
                ServerOption::swap_limit(&spec.options, spec.memory_bytes) <= spec.memory_bytes / 2,
                "{spec:?}"
            );
            assert_eq!(spec.customer, SYSTEM);
        })
        .count()
}

/// Lets the provider import a manifest. Returns the number of new servers.
///
/// # Panics
///
/// If the manifest has loosened a guard, or has chosen its owner.
pub fn manifest(bytes: &[u8]) -> usize {
    let Ok(manifest) = serde_json::from_slice::<Manifest>(bytes) else {
        return 0;
    };
    let nic = (!manifest.nics.is_empty()).then(NicRequest::default);
    let new = IncomingServer {
        spec: manifest.to_server_spec(),
        name: None,
        customer: None,
        nic,
        is_on: true,
    };
    let import = NewImport {
        new,
        host: None,
        pool: None,
        original: Some(manifest.id),
        with_trunks: false,
    };
    let mut model = CLUSTER.clone();
    submit(
        &mut model,
        CommandBody::compute(ComputeCommand::Remote(RemoteCommand::ImportCopy(Box::new(
            import,
        )))),
    );
    count_guarded(&model)
}

/// Submits each line as a request of the source cluster, and takes over its servers. Returns the
/// number of new servers and recovery points.
///
/// # Panics
///
/// If a request has loosened a guard, or has chosen an owner.
pub fn site(bytes: &[u8]) -> usize {
    let mut model = CLUSTER.clone();
    for request in bytes
        .split(|byte| *byte == b'\n')
        .filter_map(|line| serde_json::from_slice(line).ok())
    {
        for report in reports_for(&model, request) {
            submit(
                &mut model,
                CommandBody::compute(ComputeCommand::RemoteReport(report)),
            );
        }
    }
    for server in Vec::from_iter(
        model
            .compute()
            .inventory()
            .points()
            .map(|point| point.server),
    ) {
        submit(
            &mut model,
            CommandBody::compute(ComputeCommand::Remote(RemoteCommand::TakeOver {
                server,
                point: None,
            })),
        );
    }
    count_guarded(&model)
}

fn reports_for(model: &Model, request: SiteRequest) -> Vec<RemoteReport> {
    let site = || SOURCE.to_owned();
    match request {
        SiteRequest::Copy {
            manifest,
            store,
            keep,
        } => {
            let Some(copy) = found_copy(&manifest, Some(1)).map(Box::new) else {
                return Vec::new();
            };
            let offered = RemoteReport::Offered {
                site: site(),
                copy: copy.clone(),
                store,
                keep,
            };
            vec![
                offered,
                RemoteReport::Received {
                    site: site(),
                    copy,
                    answers_sip: manifest.answers_sip,
                    keep,
                },
            ]
        }
        SiteRequest::Servers(reported) => {
            let parts = model
                .compute()
                .sites()
                .unrecorded_from_source(SOURCE, reported)
                .into_iter();
            parts
                .map(|part| RemoteReport::ServersReported {
                    source: site(),
                    servers: part,
                })
                .collect()
        }
        SiteRequest::Status { open, done } => vec![RemoteReport::Failbacks {
            site: site(),
            open,
            done,
        }],
        SiteRequest::Return {
            server,
            point,
            is_last,
        } => {
            vec![RemoteReport::SnapshotWanted {
                site: site(),
                server,
                point,
                is_last,
            }]
        }
        // The list of blocks is parsed by the reader of feeds, which has its own fuzz target.
        SiteRequest::Pair(_)
        | SiteRequest::Points
        | SiteRequest::Lists { .. }
        | SiteRequest::Measure => Vec::new(),
    }
}
