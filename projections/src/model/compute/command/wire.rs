//! The encoding of the commands about servers between hosts. One command may have several wire
//! forms. A host sends the newest form that can represent the command.
//!
//! These forms are never sent, but are still decoded, since hosts of version 0.3.0 send them:
//! `Create`, `Clone`, `Change`, `AddNetwork`, `AddNetworkWith`, `SetDecoys` and `ChangeNetwork`.

use std::net::IpAddr;

use log_format::event::{
    BackupExclusion, Dataset, FailoverPolicy, GuestAccess, ImageOffer, NetworkPolicy,
    NetworkServices, PoolChange, PoolRef, PoolSite, Resource, Schedule, ServerNetwork,
    ServerOption, StoreKind,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};
use serde::{Deserialize, Serialize};

use super::probed::Probed;
use super::remote::{RemoteCommand, RemoteReport};
use super::{ComputeCommand, Retired};
use crate::copies::{DefaultsChange, ScheduleDefinition};
use crate::customers::{CustomerCommand, NetworkOffer, RecordedSystem, RetentionChange};
use crate::inventory::Report;
use crate::networks::{
    CertificateCommand, NetworkChange, NicRequest, PolicyChange, RoutingCommand,
};
use crate::servers::{NewClone, NewImage, NewServer, SealedSetup, ServerChange, TestCallCommand};
use crate::tasks::{BatchCommand, IdleWork};

/// A variant is encoded by its position. So variants are only added at the end, and their fields
/// never change.
#[derive(Serialize, Deserialize)]
pub(crate) enum WireCommand {
    Report(Report),
    MakePool {
        host: HostId,
        name: String,
        kind: StoreKind,
        site: PoolSite,
    },
    AddNetwork(ServerNetwork),
    SetDecoys {
        network: String,
        has_decoys: bool,
    },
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
    Change {
        server: ServerId,
        change: ServerChange,
    },
    Start(ServerId),
    Stop {
        server: ServerId,
        grace_seconds: Option<u32>,
    },
    Delete(ServerId),
    Move {
        server: ServerId,
        to: Option<HostId>,
    },
    Takeover {
        server: ServerId,
        to: HostId,
        point: Option<RecoveryPointId>,
        is_forced: bool,
        reason: String,
    },
    RestoreTestOnHost {
        server: ServerId,
        host: HostId,
    },
    RestoreTest(RecoveryPointId),
    RemovePoint(RecoveryPointId),
    Cancel(TaskId),
    AddSchedule(Schedule),
    ChangeSchedule(Schedule),
    RemoveSchedule(String),
    Run(String),
    AddDataset(Dataset),
    RemoveDataset {
        name: String,
        with_backups: bool,
    },
    StartScheduleAt {
        schedule: Schedule,
        is_new: bool,
    },
    CreateWith {
        server: NewServer,
        options: Vec<ServerOption>,
    },
    ChangeWith {
        server: ServerId,
        change: ServerChange,
        options: Vec<ServerOption>,
    },
    AddAddress {
        server: ServerId,
        request: NicRequest,
    },
    RemoveAddress {
        server: ServerId,
        address: IpAddr,
    },
    ChangeAddress {
        server: ServerId,
        address: IpAddr,
        request: NicRequest,
    },
    CreateWithSetup {
        server: NewServer,
        options: Vec<ServerOption>,
        setup: SealedSetup,
    },
    CloneWith(WireClone),
    Enter {
        server: ServerId,
        access: GuestAccess,
    },
    Restart(ServerId),
    Snapshot {
        server: ServerId,
        label: String,
    },
    RemoveSnapshot {
        server: ServerId,
        label: String,
    },
    Rollback(RecoveryPointId),
    AddImage(NewImage),
    OfferImage {
        name: String,
        offer: ImageOffer,
    },
    RemoveImage(String),
    AddNetworkWith {
        network: ServerNetwork,
        services: NetworkServices,
    },
    ChangeNetwork {
        name: String,
        change: NetworkChange,
    },
    AddNetworkWithPolicy {
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
    },
    ChangeNetworkWithPolicy {
        name: String,
        change: NetworkChange,
        policy: PolicyChange,
    },
    SetQuotas {
        customer: String,
        quotas: Vec<(Resource, Option<u64>)>,
    },
    SetOverbooking {
        percent: u32,
    },
    ChangePool {
        pool: PoolRef,
        change: PoolChange,
    },
    DefineReplication {
        schedule: Schedule,
        is_new: bool,
        awaits_start_time: bool,
        failover: FailoverPolicy,
    },
    WhenIdle {
        server: ServerId,
        work: IdleWork,
        idle_seconds: u32,
    },
    Drain {
        host: HostId,
        idle_seconds: u32,
    },
    Undrain {
        host: HostId,
        idle_seconds: u32,
    },
    Remote(RemoteCommand),
    RemoteReport(RemoteReport),
    Customer {
        name: String,
        command: CustomerCommand,
    },
    OfferNetwork(NetworkOffer),
    MoveLive {
        server: ServerId,
        to: HostId,
    },
    CloneWithTrunks(WireClone),
    RestoreWithTrunks {
        point: RecoveryPointId,
        name: Option<String>,
        nic: Option<NicRequest>,
    },
    SetBillingZone(String),
    CreateAnywhere {
        server: NewServer,
        options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
    },
    SetDefaults(DefaultsChange),
    AddFollowingSchedule(Retired),
    Replicate(ServerId),
    BackUp(ServerId),
    Routing(RoutingCommand),
    KeepCalls(RetentionChange),
    ReadCalls {
        systems: Vec<RecordedSystem>,
        with_messages: bool,
    },
    MoveToPool {
        server: ServerId,
        to: PoolRef,
        idle_seconds: Option<u32>,
    },
    Batch(BatchCommand),
    Certificate(CertificateCommand),
    Purge(ServerId),
    Undelete {
        server: ServerId,
        new_name: Option<String>,
    },
    LeaveBehind {
        pool: PoolRef,
        server: ServerId,
    },
    SetTollFraudSettings(log_format::event::CustomerTollFraudSet),
    Probed(Box<Probed>),
    ChangeDataset(Dataset),
    TestCall {
        server: ServerId,
        command: TestCallCommand,
    },
    SetHome(log_format::event::HomeCountrySet),
    AllowTollCalls(ServerId),
}

/// A [`NewClone`] without the field `with_trunks`.
#[derive(Serialize, Deserialize)]
pub(crate) struct WireClone {
    pub(in crate::model::compute) original: ServerId,
    pub(in crate::model::compute) name: String,
    #[serde(rename = "card")]
    pub(in crate::model::compute) nic: NicRequest,
    replicate: Option<String>,
    exclusion: BackupExclusion,
    pub(in crate::model::compute) is_on: bool,
}

impl WireClone {
    fn into_command(self, with_trunks: bool) -> ComputeCommand {
        let Self {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
        } = self;
        ComputeCommand::Clone(NewClone {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
            with_trunks,
        })
    }
}

impl From<NewClone> for WireCommand {
    fn from(
        NewClone {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
            with_trunks,
        }: NewClone,
    ) -> Self {
        let clone = WireClone {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
        };
        if with_trunks {
            Self::CloneWithTrunks(clone)
        } else {
            Self::CloneWith(clone)
        }
    }
}

/// Converts one enum into the other with a `match`: the given arms, plus one for each variant that
/// is the same in both.
macro_rules! convert {
    ($value:ident: $from:ident { $($arms:tt)* }) => {
        convert!($value: $from { $($arms)* } alike:
            Report(a), MakePool { host, name, kind, site }, RemoveNetwork(a),
            Start(a), Stop { server, grace_seconds }, Delete(a), Move { server, to },
            Takeover { server, to, point, is_forced, reason }, RestoreTestOnHost { server, host }, RestoreTest(a), RemovePoint(a),
            Cancel(a), RemoveSchedule(a), Run(a), AddDataset(a), RemoveDataset { name, with_backups }, AddAddress { server, request },
            RemoveAddress { server, address }, ChangeAddress { server, address, request }, Enter { server, access }, Restart(a), Snapshot { server, label },
            RemoveSnapshot { server, label }, Rollback(a), AddImage(a), OfferImage { name, offer }, RemoveImage(a),
            SetQuotas { customer, quotas }, SetOverbooking { percent }, ChangePool { pool, change }, WhenIdle { server, work, idle_seconds }, Drain { host, idle_seconds },
            Undrain { host, idle_seconds }, Remote(a), RemoteReport(a), Customer { name, command }, OfferNetwork(a), MoveLive { server, to },
            SetBillingZone(a), CreateAnywhere { server, options, setup }, SetDefaults(a), Replicate(a),
            BackUp(a), Routing(a), KeepCalls(a), ReadCalls { systems, with_messages }, MoveToPool { server, to, idle_seconds }, Batch(a),
            Certificate(a), Purge(a), Undelete { server, new_name }, LeaveBehind { pool, server }, SetTollFraudSettings(a),
            Probed(a), ChangeDataset(a), TestCall { server, command }, SetHome(a), AllowTollCalls(a),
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
            Wire::Create(new) => Self::Create { server: new, options: Vec::new(), setup: None },
            Wire::CreateWith { server: new, options } => Self::Create { server: new, options, setup: None },
            Wire::CreateWithSetup { server: new, options, setup } => Self::Create { server: new, options, setup: Some(setup) },
            Wire::Clone { original, name, nic, replicate, exclusion } => {
                WireClone { original, name, nic, replicate, exclusion, is_on: true }.into_command(false)
            }
            Wire::CloneWith(new) => new.into_command(false),
            Wire::CloneWithTrunks(new) => new.into_command(true),
            Wire::Restore { point, name, nic } => Self::Restore { point, name, nic, with_trunks: false },
            Wire::RestoreWithTrunks { point, name, nic } => {
                Self::Restore { point, name, nic, with_trunks: true }
            }
            Wire::Change { server, change } => Self::Change { server, change, options: Vec::new() },
            Wire::ChangeWith { server, change, options } => Self::Change { server, change, options },
            Wire::AddNetwork(network) => Self::add_plain_network(network),
            Wire::AddNetworkWith { network, services } => {
                Self::AddNetwork { network, services, policy: NetworkPolicy::default() }
            }
            Wire::AddNetworkWithPolicy { network, services, policy } => {
                Self::AddNetwork { network, services, policy }
            }
            Wire::SetDecoys { network: name, has_decoys } => {
                let change = NetworkChange { has_decoys: Some(has_decoys), ..NetworkChange::default() };
                Self::ChangeNetwork { name, change, policy: PolicyChange::default() }
            }
            Wire::ChangeNetwork { name, change } => Self::ChangeNetwork { name, change, policy: PolicyChange::default() },
            Wire::ChangeNetworkWithPolicy { name, change, policy } => Self::ChangeNetwork { name, change, policy },
            Wire::AddFollowingSchedule(retired) => match retired {},
            Wire::AddSchedule(schedule) => Self::add_schedule(schedule),
            Wire::ChangeSchedule(schedule) => Self::change_schedule(schedule),
            Wire::StartScheduleAt { schedule, is_new } => {
                Self::DefineSchedule(ScheduleDefinition { schedule, is_new, awaits_start_time: true, failover: None })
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
        use super::ComputeCommand as Asked;
        convert!(asked: Asked {
            Asked::Create { server: new, options, setup: Some(setup) } => Self::CreateWithSetup { server: new, options, setup },
            Asked::Create { server: new, options, setup: None } => Self::CreateWith { server: new, options },
            Asked::Clone(new) => new.into(),
            Asked::Restore { point, name, nic, with_trunks: false } => Self::Restore { point, name, nic },
            Asked::Restore { point, name, nic, with_trunks: true } => {
                Self::RestoreWithTrunks { point, name, nic }
            }
            Asked::Change { server, change, options } => Self::ChangeWith { server, change, options },
            Asked::AddNetwork { network, services, policy } => {
                Self::AddNetworkWithPolicy { network, services, policy }
            }
            Asked::ChangeNetwork { name, change, policy } => Self::ChangeNetworkWithPolicy { name, change, policy },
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
