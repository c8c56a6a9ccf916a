//! The images that a host has in the shared pool. It follows the product's `stores/rbd.rs`.

use engine_protocol::{EngineResponse, EpochToken, OrphanedImage, SharedRequest};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{Epoch, ServerId};

use super::ceph::Client;
use super::{Ceph, Engine, SHARED, Store, problem};

/// A host's record of an image. It exists while the image is this host's, also across a reboot.
#[derive(Clone, Copy)]
pub(in crate::servers) struct Image {
    epoch: Epoch,
    stage: Stage,
    /// The epoch in which the present client was opened.
    pub(super) mounted_in: Option<Epoch>,
}

/// ```text
/// New ──connected──> Used ──volume removed──> Left ──last snapshot dropped──> (no record)
/// ```
///
/// An existing image is attached as `Used`, and an orphaned one is inherited as `Left`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The image may have to be made.
    New,
    Used,
    /// The volume was removed. The image is removed with its last snapshot.
    Left,
}

impl Engine {
    /// What a pool holds, whether or not this host could open it.
    pub(in crate::servers) fn peek_store<'a>(&'a self, ceph: &'a Ceph, pool: &str) -> &'a Store {
        if pool == SHARED {
            &ceph.store
        } else {
            &self.disk
        }
    }

    /// Opens the store with a server's data in a pool.
    pub(in crate::servers) fn open_store<'a>(
        &'a mut self,
        ceph: &'a mut Ceph,
        pool: &str,
        server: ServerId,
    ) -> Result<&'a mut Store, Problem> {
        match pool {
            SHARED => self.connect(ceph, server).map(|()| &mut ceph.store),
            _ if self.is_unmounted => Err(problem(ProblemCode::Missing)),
            _ => Ok(&mut self.disk),
        }
    }

    pub(super) fn finish_shared(
        &mut self,
        ceph: &mut Ceph,
        request: &SharedRequest,
    ) -> Result<EngineResponse, Problem> {
        match request {
            SharedRequest::MakePool(name, ..) => {
                ceph.check_reachable(self.host)?;
                self.pools.insert(name.clone());
            }
            SharedRequest::Fence(epoch_token, _) => {
                return ceph
                    .claim(self.host, *epoch_token)
                    .map(EngineResponse::Fenced);
            }
            SharedRequest::Attach(wanted) => {
                self.attach(ceph, wanted.epoch_token, wanted.is_new)?
            }
            SharedRequest::Detach(epoch_token, _) => {
                ceph.check_reachable(self.host)?;
                ceph.clients
                    .retain(|client| (client.0, client.1) != (epoch_token.server, self.host));
                self.images.remove(&epoch_token.server);
                self.forget_volumes(epoch_token.server);
            }
            SharedRequest::Inherit(wanted) => self.inherit(ceph, wanted)?,
            SharedRequest::Examine(_) => return Err(problem(ProblemCode::Invalid)),
        }
        Ok(EngineResponse::Done)
    }

    /// Records a server's image as this host's and mounts it. A fenced mount is dropped first.
    pub(super) fn attach(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        is_new: bool,
    ) -> Result<(), Problem> {
        let EpochToken { server, epoch } = epoch_token;
        if !is_new {
            self.record_use(epoch_token, SHARED);
        }
        let mounted_in = self.images.get(&server).and_then(|old| old.mounted_in);
        self.images.insert(
            server,
            Image {
                epoch,
                mounted_in,
                stage: if is_new { Stage::New } else { Stage::Used },
            },
        );
        if let Some(epoch) = mounted_in {
            ceph.check_not_fenced(self.host, epoch_token)?;
            if ceph.is_claimed_by_other(self.host, EpochToken { server, epoch })
                || self.is_mount_fenced(ceph, server)
            {
                self.disconnect(server);
            }
            ceph.claim(self.host, epoch_token)?;
        }
        self.connect(ceph, server)
    }

    fn inherit(&mut self, ceph: &mut Ceph, wanted: &OrphanedImage) -> Result<(), Problem> {
        let server = wanted.epoch_token.server;
        let epoch = ceph.inherit(self.host, wanted.epoch_token)?;
        let key = wanted
            .keep_as
            .map(|point| (SHARED.to_owned(), server, point));
        if wanted.engine.is_none() {
            ceph.store.forget(server);
        }
        if let Some((key, volume)) = key.clone().zip(ceph.store.volume(server, SHARED)) {
            ceph.store.snapshots.entry(key).or_insert(volume.writes);
        }
        ceph.store.wipe(server, SHARED);
        self.images.insert(
            server,
            Image {
                epoch,
                stage: Stage::Left,
                mounted_in: None,
            },
        );
        self.remove_if_empty(ceph, server, true)?;
        key.map_or(Ok(()), |(_, _, point)| {
            ceph.store.snapshot(SHARED, server, point).map(drop)
        })
    }

    fn connect(&mut self, ceph: &mut Ceph, server: ServerId) -> Result<(), Problem> {
        ceph.check_reachable(self.host)?;
        if self.is_mount_fenced(ceph, server) {
            return Err(problem(ProblemCode::EngineFailed));
        }
        let image = self
            .images
            .get_mut(&server)
            .filter(|image| image.stage == Stage::New || ceph.images.contains_key(&server));
        let image = image.ok_or_else(|| problem(ProblemCode::EngineFailed))?;
        if image.mounted_in.is_none() {
            ceph.claim(
                self.host,
                EpochToken {
                    server,
                    epoch: image.epoch,
                },
            )?;
            ceph.images.insert(server, self.host);
            ceph.clients.insert((server, self.host, Client::Mount));
            image.mounted_in = Some(image.epoch);
        }
        if image.stage == Stage::New {
            image.stage = Stage::Used;
        }
        Ok(())
    }

    fn is_mount_fenced(&self, ceph: &Ceph, server: ServerId) -> bool {
        self.images
            .get(&server)
            .is_some_and(|image| image.mounted_in.is_some())
            && !ceph.clients.contains(&(server, self.host, Client::Mount))
    }

    fn disconnect(&mut self, server: ServerId) {
        self.images
            .entry(server)
            .and_modify(|image| image.mounted_in = None);
        if self.pool_of(server) == Some(SHARED) {
            self.guests.remove(&server);
            self.handed_over.remove(&server);
        }
    }

    /// Ends the guests whose mounts are fenced. A host learns of that only from an answer of Ceph.
    pub(super) fn drop_fenced_mounts(&mut self, ceph: &Ceph) {
        if ceph.stalled.contains(&self.host) {
            return;
        }
        let fenced = self
            .images
            .keys()
            .copied()
            .filter(|server| self.is_mount_fenced(ceph, *server));
        for server in Vec::from_iter(fenced) {
            self.disconnect(server);
        }
    }

    /// Removes an image without volume and snapshot, if its server has left the pool now or before.
    pub(super) fn remove_if_empty(
        &mut self,
        ceph: &mut Ceph,
        server: ServerId,
        has_left: bool,
    ) -> Result<(), Problem> {
        if !self
            .images
            .get(&server)
            .is_some_and(|image| has_left || image.stage == Stage::Left)
        {
            return Ok(());
        }
        ceph.check_reachable(self.host)?;
        if ceph.images.contains_key(&server) {
            self.connect(ceph, server)?;
        }
        if ceph
            .store
            .holdings()
            .any(|(server_id, _)| server_id == server)
        {
            self.images
                .entry(server)
                .and_modify(|image| image.stage = Stage::Left);
        } else {
            self.images.remove(&server);
            ceph.remove(server);
        }
        Ok(())
    }
}
