//! Schema 1 of the events that hold a [`ServerSpec`]: at most one NIC with one address, and no
//! options. It is only read.
//!
//! Never edit these structs: a test decodes golden files of every schema.

use std::net::IpAddr;

use serde::Deserialize;

use super::{
    BackupExclusion, EngineKind, Mac, Nic, NicAddress, OwnRules, PoolRef, RecoveryPoint,
    RecoveryPointKept, ServerAdded, ServerChanged, ServerSpec, SnapshotPurpose,
};
use crate::ids::{RecoveryPointId, ServerId};
use crate::time::Timestamp;

#[derive(Deserialize)]
struct Nic1 {
    network: String,
    address: IpAddr,
    mac: Mac,
}

#[derive(Deserialize)]
struct ServerSpec1 {
    name: String,
    #[serde(rename = "partition")]
    customer: String,
    engine: EngineKind,
    origin: String,
    memory_bytes: u64,
    may_emulate: bool,
    grace_seconds: u32,
    nic: Option<Nic1>,
    exclusion: BackupExclusion,
    rules: OwnRules,
}

#[derive(Deserialize)]
pub(crate) struct ServerAdded1 {
    #[serde(rename = "vps")]
    server: ServerId,
    profile: ServerSpec1,
    place: PoolRef,
    is_on: bool,
}

#[derive(Deserialize)]
pub(crate) struct ServerChanged1 {
    #[serde(rename = "vps")]
    server: ServerId,
    after: ServerSpec1,
    before: ServerSpec1,
    is_live: bool,
}

#[derive(Deserialize)]
pub(crate) struct RecoveryPointKept1 {
    #[serde(rename = "vps")]
    server: ServerId,
    id: RecoveryPointId,
    place: PoolRef,
    #[serde(rename = "keeper")]
    purpose: SnapshotPurpose,
    taken_at: Timestamp,
    profile: ServerSpec1,
}

impl From<ServerSpec1> for ServerSpec {
    fn from(old: ServerSpec1) -> Self {
        let ServerSpec1 {
            name,
            customer,
            engine,
            origin,
            memory_bytes,
            may_emulate,
            grace_seconds,
            nic,
            exclusion,
            rules,
        } = old;
        let nic = nic.map(
            |Nic1 {
                 network,
                 address,
                 mac,
             }| Nic {
                number: 0,
                mac,
                addresses: vec![NicAddress { network, address }],
            },
        );
        let nics = Vec::from_iter(nic);
        let options = Vec::new();
        Self {
            name,
            customer,
            engine,
            origin,
            memory_bytes,
            may_emulate,
            grace_seconds,
            nics,
            exclusion,
            rules,
            options,
        }
    }
}

impl From<ServerAdded1> for ServerAdded {
    fn from(
        ServerAdded1 {
            server,
            profile,
            place,
            is_on,
        }: ServerAdded1,
    ) -> Self {
        Self {
            server,
            profile: profile.into(),
            place,
            is_on,
        }
    }
}

impl From<ServerChanged1> for ServerChanged {
    fn from(
        ServerChanged1 {
            server,
            after,
            before,
            is_live,
        }: ServerChanged1,
    ) -> Self {
        Self {
            server,
            after: after.into(),
            before: before.into(),
            is_live,
        }
    }
}

impl From<RecoveryPointKept1> for RecoveryPointKept {
    fn from(
        RecoveryPointKept1 {
            server,
            id,
            place,
            purpose,
            taken_at,
            profile,
        }: RecoveryPointKept1,
    ) -> Self {
        Self {
            point: RecoveryPoint {
                server,
                id,
                place,
                purpose,
                taken_at,
                profile: profile.into(),
            },
        }
    }
}
