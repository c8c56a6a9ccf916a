//! The commands about virtual servers as they travel between hosts. Some operations have several
//! forms here, and one command inside the rules. A host sends the newest form that holds the value.
//!
//! These forms are only read, since hosts of 0.3.0 send them: `Create`, `Clone`, `Change`,
//! `AddNetwork`, `AddNetworkWith`, `SetDecoys` and `ChangeNetwork`.

use std::net::IpAddr;

use log_format::event::{
    BackupExclusion, Dataset, FailoverPolicy, GuestAccess, ImageOffer, NetworkPolicy, NetworkServices,
    PoolChange, PoolRef, PoolSite, Resource, Schedule, StoreKind, ServerNetwork, ServerOption,
};
use log_format::ids::{HostId, TaskId, RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use super::{
    BatchCommand, CertificateCommand, ComputeCommand, DefaultsChange, IdleWork, NetworkChange, NetworkOffer,
    NewClone, NewImage, NewServer, NicRequest, CustomerCommand, PolicyChange, RecordedSystem, RemoteCommand,
    RemoteReport, Report, RetentionChange, Retired, RoutingCommand, ScheduleDefinition, SealedSetup,
    ServerChange,
};

/// A variant is encoded by its position. So variants are only added at the end, and their fields
/// never change.
#[derive(Serialize, Deserialize)]
pub(super) enum WireCommand {
    Report(Report),
    MakePool {
        host: HostId,
        name: String,
        kind: StoreKind,
        site: PoolSite,
    },
    AddNetwork(ServerNetwork),
    SetDecoys(String, bool),
    RemoveNetwork(String),
    Create(NewServer),
    Clone {
        original: ServerId,
        name: String,
        nic: NicRequest,
        replicate: Option<String>,
        exclusion: BackupExclusion,
    },
    Restore {
        point: RecoveryPointId,
        name: Option<String>,
        nic: Option<NicRequest>,
    },
    Change(ServerId, ServerChange),
    Start(ServerId),
    Stop(ServerId, Option<u32>),
    Delete(ServerId),
    Move(ServerId, Option<HostId>),
    Takeover {
        server: ServerId,
        to: HostId,
        point: Option<RecoveryPointId>,
        is_forced: bool,
        reason: String,
    },
    RestoreTestOnHost(ServerId, HostId),
    RestoreTest(RecoveryPointId),
    RemovePoint(RecoveryPointId),
    Cancel(TaskId),
    AddSchedule(Schedule),
    ChangeSchedule(Schedule),
    RemoveSchedule(String),
    Run(String),
    AddDataset(Dataset),
    RemoveDataset(String, bool),
    StartScheduleAt {
        schedule: Schedule,
        is_new: bool,
    },
    CreateWith(NewServer, Vec<ServerOption>),
    ChangeWith(ServerId, ServerChange, Vec<ServerOption>),
    AddAddress(ServerId, NicRequest),
    RemoveAddress(ServerId, IpAddr),
    ChangeAddress(ServerId, IpAddr, NicRequest),
    CreateWithSetup(NewServer, Vec<ServerOption>, SealedSetup),
    CloneWith(WireClone),
    Enter(ServerId, GuestAccess),
    Restart(ServerId),
    Snapshot(ServerId, String),
    RemoveSnapshot(ServerId, String),
    Rollback(RecoveryPointId),
    AddImage(NewImage),
    OfferImage(String, ImageOffer),
    RemoveImage(String),
    AddNetworkWith(ServerNetwork, NetworkServices),
    ChangeNetwork(String, NetworkChange),
    AddNetworkWithPolicy(ServerNetwork, NetworkServices, NetworkPolicy),
    ChangeNetworkWithPolicy(String, NetworkChange, PolicyChange),
    SetQuotas(String, Vec<(Resource, Option<u64>)>),
    SetOverbooking(u32),
    ChangePool(PoolRef, PoolChange),
    DefineReplication {
        schedule: Schedule,
        is_new: bool,
        awaits_start_time: bool,
        failover: FailoverPolicy,
    },
    WhenIdle(ServerId, IdleWork, u32),
    Drain(HostId, u32),
    Undrain(HostId, u32),
    Remote(RemoteCommand),
    RemoteReport(RemoteReport),
    Customer(String, CustomerCommand),
    OfferNetwork(NetworkOffer),
    MoveLive(ServerId, HostId),
    CloneWithTrunks(WireClone),
    RestoreWithTrunks {
        point: RecoveryPointId,
        name: Option<String>,
        nic: Option<NicRequest>,
    },
    SetBillingZone(String),
    CreateAnywhere(NewServer, Vec<ServerOption>, Option<SealedSetup>),
    SetDefaults(DefaultsChange),
    AddFollowingSchedule(Retired),
    Replicate(ServerId),
    BackUp(ServerId),
    Routing(RoutingCommand),
    KeepCalls(RetentionChange),
    ReadCalls(Vec<RecordedSystem>, bool),
    MoveToPool(ServerId, PoolRef, Option<u32>),
    Batch(BatchCommand),
    Certificate(CertificateCommand),
    Purge(ServerId),
    Undelete(ServerId, Option<String>),
    LeaveBehind(PoolRef, ServerId),
    SetTollFraudSettings(log_format::event::CustomerTollFraudSet),
    Probed(Box<super::Probed>),
    ChangeDataset(Dataset),
    TestCall(ServerId, super::TestCallCommand),
    SetHome(log_format::event::HomeCountrySet),
    AllowTollCalls(ServerId),
}

/// A [`NewClone`] without the choice of its trunks.
#[derive(Serialize, Deserialize)]
pub(super) struct WireClone {
    original: ServerId,
    name: String,
    nic: NicRequest,
    replicate: Option<String>,
    exclusion: BackupExclusion,
    is_on: bool,
}

impl WireClone {
    fn into_command(self, with_trunks: bool) -> ComputeCommand {
        let Self { original, name, nic, replicate, exclusion, is_on } = self;
        ComputeCommand::Clone(NewClone { original, name, nic, replicate, exclusion, is_on, with_trunks })
    }
}

impl From<NewClone> for WireCommand {
    fn from(NewClone { original, name, nic, replicate, exclusion, is_on, with_trunks }: NewClone) -> Self {
        let new = WireClone { original, name, nic, replicate, exclusion, is_on };
        if with_trunks { Self::CloneWithTrunks(new) } else { Self::CloneWith(new) }
    }
}

/// A `match` from one enum to the other: these arms, and one for each variant that both have alike.
macro_rules! convert {
    ($value:ident: $from:ident { $($arms:tt)* }) => {
        convert!($value: $from { $($arms)* } alike:
            Report(a), MakePool { host, name, kind, site }, RemoveNetwork(a),
            Start(a), Stop(a, b), Delete(a), Move(a, b),
            Takeover { server, to, point, is_forced, reason }, RestoreTestOnHost(a, b), RestoreTest(a), RemovePoint(a),
            Cancel(a), RemoveSchedule(a), Run(a), AddDataset(a), RemoveDataset(a, b), AddAddress(a, b),
            RemoveAddress(a, b), ChangeAddress(a, b, c), Enter(a, b), Restart(a), Snapshot(a, b),
            RemoveSnapshot(a, b), Rollback(a), AddImage(a), OfferImage(a, b), RemoveImage(a),
            SetQuotas(a, b), SetOverbooking(a), ChangePool(a, b), WhenIdle(a, b, c), Drain(a, b),
            Undrain(a, b), Remote(a), RemoteReport(a), Customer(a, b), OfferNetwork(a), MoveLive(a, b),
            SetBillingZone(a), CreateAnywhere(a, b, c), SetDefaults(a), Replicate(a),
            BackUp(a), Routing(a), KeepCalls(a), ReadCalls(a, b), MoveToPool(a, b, c), Batch(a),
            Certificate(a), Purge(a), Undelete(a, b), LeaveBehind(a, b), SetTollFraudSettings(a),
            Probed(a), ChangeDataset(a), TestCall(a, b), SetHome(a), AllowTollCalls(a),
        )
    };
    ($value:ident: $from:ident { $($arms:tt)* } alike: $($variant:ident $fields:tt,)+) => {
        match $value {
            $($arms)*
            $( $from::$variant $fields => Self::$variant $fields, )+
        }
    };
}

impl From<WireCommand> for ComputeCommand {
    fn from(sent: WireCommand) -> Self {
        use WireCommand as Wire;
        convert!(sent: Wire {
            Wire::Create(new) => Self::Create(new, Vec::new(), None),
            Wire::CreateWith(new, options) => Self::Create(new, options, None),
            Wire::CreateWithSetup(new, options, setup) => Self::Create(new, options, Some(setup)),
            Wire::Clone { original, name, nic, replicate, exclusion } => {
                WireClone { original, name, nic, replicate, exclusion, is_on: true }.into_command(false)
            }
            Wire::CloneWith(new) => new.into_command(false),
            Wire::CloneWithTrunks(new) => new.into_command(true),
            Wire::Restore { point, name, nic } => Self::Restore { point, name, nic, with_trunks: false },
            Wire::RestoreWithTrunks { point, name, nic } => {
                Self::Restore { point, name, nic, with_trunks: true }
            }
            Wire::Change(server, change) => Self::Change(server, change, Vec::new()),
            Wire::ChangeWith(server, change, options) => Self::Change(server, change, options),
            Wire::AddNetwork(network) => Self::add_plain_network(network),
            Wire::AddNetworkWith(network, services) => {
                Self::AddNetwork(network, services, NetworkPolicy::default())
            }
            Wire::AddNetworkWithPolicy(network, services, policy) => {
                Self::AddNetwork(network, services, policy)
            }
            Wire::SetDecoys(name, has_decoys) => {
                let change = NetworkChange { has_decoys: Some(has_decoys), ..NetworkChange::default() };
                Self::ChangeNetwork(name, change, PolicyChange::default())
            }
            Wire::ChangeNetwork(name, change) => Self::ChangeNetwork(name, change, PolicyChange::default()),
            Wire::ChangeNetworkWithPolicy(name, change, policy) => Self::ChangeNetwork(name, change, policy),
            Wire::AddFollowingSchedule(retired) => match retired {},
            Wire::AddSchedule(schedule) => Self::add_schedule(schedule),
            Wire::ChangeSchedule(schedule) => Self::change_schedule(schedule),
            Wire::StartScheduleAt { schedule, is_new } => {
                let (awaits_start_time, failover) = (true, None);
                Self::DefineSchedule(ScheduleDefinition { schedule, is_new, awaits_start_time, failover })
            }
            Wire::DefineReplication { schedule, is_new, awaits_start_time, failover } => {
                let failover = Some(failover);
                Self::DefineSchedule(ScheduleDefinition { schedule, is_new, awaits_start_time, failover })
            }
        })
    }
}

impl From<ComputeCommand> for WireCommand {
    fn from(asked: ComputeCommand) -> Self {
        use ComputeCommand as Asked;
        convert!(asked: Asked {
            Asked::Create(new, options, Some(setup)) => Self::CreateWithSetup(new, options, setup),
            Asked::Create(new, options, None) => Self::CreateWith(new, options),
            Asked::Clone(new) => new.into(),
            Asked::Restore { point, name, nic, with_trunks: false } => Self::Restore { point, name, nic },
            Asked::Restore { point, name, nic, with_trunks: true } => {
                Self::RestoreWithTrunks { point, name, nic }
            }
            Asked::Change(server, change, options) => Self::ChangeWith(server, change, options),
            Asked::AddNetwork(network, services, policy) => {
                Self::AddNetworkWithPolicy(network, services, policy)
            }
            Asked::ChangeNetwork(name, change, policy) => Self::ChangeNetworkWithPolicy(name, change, policy),
            Asked::DefineSchedule(ScheduleDefinition { schedule, is_new, awaits_start_time, failover }) => {
                match failover {
                    Some(failover) => {
                        Self::DefineReplication { schedule, is_new, awaits_start_time, failover }
                    }
                    None if awaits_start_time => Self::StartScheduleAt { schedule, is_new },
                    None if is_new => Self::AddSchedule(schedule),
                    None => Self::ChangeSchedule(schedule),
                }
            }
        })
    }
}
