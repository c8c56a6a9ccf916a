//! Schema 1 of the events that hold a [`VpsSpec`]: at most one card with one address, and no
//! options. It is only read.
//!
//! Never edit these structs: a test decodes golden files of every schema.

use std::net::IpAddr;

use serde::Deserialize;

use super::{
    BackupExclusion, EngineKind, Mac, Nic, NicAddress, OwnRules, RecoveryPoint, RecoveryPointKept, PoolRef, SnapshotPurpose,
    VpsAdded, VpsChanged, VpsSpec,
};
use crate::ids::{RecoveryPointId, VpsId};
use crate::time::Timestamp;

#[derive(Deserialize)]
struct Nic1 {
    network: String,
    address: IpAddr,
    mac: Mac,
}

#[derive(Deserialize)]
struct VpsSpec1 {
    name: String,
    partition: String,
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
pub(crate) struct VpsAdded1 {
    vps: VpsId,
    profile: VpsSpec1,
    place: PoolRef,
    is_on: bool,
}

#[derive(Deserialize)]
pub(crate) struct VpsChanged1 {
    vps: VpsId,
    after: VpsSpec1,
    before: VpsSpec1,
    is_live: bool,
}

#[derive(Deserialize)]
pub(crate) struct RecoveryPointKept1 {
    vps: VpsId,
    id: RecoveryPointId,
    place: PoolRef,
    #[serde(rename = "keeper")]
    purpose: SnapshotPurpose,
    taken_at: Timestamp,
    profile: VpsSpec1,
}

impl From<VpsSpec1> for VpsSpec {
    fn from(old: VpsSpec1) -> Self {
        let VpsSpec1 {
            name,
            partition,
            engine,
            origin,
            memory_bytes,
            may_emulate,
            grace_seconds,
            nic,
            exclusion,
            rules,
        } = old;
        let nic = nic.map(|Nic1 { network, address, mac }| Nic {
            number: 0,
            mac,
            addresses: vec![NicAddress { network, address }],
        });
        let (nics, options) = (Vec::from_iter(nic), Vec::new());
        Self {
            name,
            partition,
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

impl From<VpsAdded1> for VpsAdded {
    fn from(VpsAdded1 { vps, profile, place, is_on }: VpsAdded1) -> Self {
        Self { vps, profile: profile.into(), place, is_on }
    }
}

impl From<VpsChanged1> for VpsChanged {
    fn from(VpsChanged1 { vps, after, before, is_live }: VpsChanged1) -> Self {
        Self { vps, after: after.into(), before: before.into(), is_live }
    }
}

impl From<RecoveryPointKept1> for RecoveryPointKept {
    fn from(RecoveryPointKept1 { vps, id, place, purpose, taken_at, profile }: RecoveryPointKept1) -> Self {
        Self { point: RecoveryPoint { vps, id, place, purpose, taken_at, profile: profile.into() } }
    }
}
