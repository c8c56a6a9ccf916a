//! The shared pools among a host's pools. A server's image there counts as a pool of its own, with
//! the name `POOL@SERVER`.

use std::path::Path;
use std::sync::Arc;

use engine_protocol::{FailureSentence, Password, image_pool};
use log_format::event::{CephPool, PoolSite, Problem, StoreKind};
use log_format::ids::ServerId;

use super::{Pools, Record};
use crate::files;
use crate::problem::{invalid, missing, quoted};
use crate::records::held;
use crate::stores::SharedPool;

/// The shared pool and the server in the name of an image's pool.
pub(crate) fn split_image_pool(name: &str) -> Option<(&str, ServerId)> {
    name.split_once('@')
        .and_then(|(pool, server)| Some((pool, ServerId::parse(server)?)))
}

impl Pools {
    /// Creates a shared pool, or updates the Ceph monitors and the key of the existing pool with
    /// this name.
    pub fn make_shared(
        &self,
        name: &str,
        access: &CephPool,
        key: &Password,
    ) -> Result<(), Problem> {
        let _change_guard = held(&self.changing);
        let (same_name, others): (Vec<_>, Vec<_>) = held(&self.records)
            .iter()
            .cloned()
            .partition(|record| record.name == name);
        if same_name.iter().any(|record| record.kind != StoreKind::Rbd) {
            return Err(invalid(FailureSentence::PoolExists.with(&[&name])));
        }
        let record = Record {
            name: name.to_owned(),
            kind: StoreKind::Rbd,
            backing: PoolSite::Default,
            is_made: true,
            is_removed: false,
        };
        Self::check_name_and_kind(&record, &others)?;
        let backing = self.backing(&record);
        if !SharedPool::exists_in(&backing.own_folder) {
            backing.check_vacant()?;
        }
        let check_location = |location: &str| match others
            .iter()
            .find(|other| self.backing(other).location() == location)
        {
            Some(other) => Err(invalid(format!(
                "this host has that pool of Ceph already, as {}",
                other.name
            ))),
            None => Ok(()),
        };
        let backing = PoolSite::Existing(SharedPool::make(
            &backing.own_folder,
            access,
            key,
            check_location,
        )?);
        self.save([others, vec![Record { backing, ..record }]].concat())
    }

    pub(crate) fn is_shared(&self, name: &str) -> bool {
        held(&self.records)
            .iter()
            .any(|record| record.kind == StoreKind::Rbd && record.name == name)
    }

    pub fn shared(&self, name: &str) -> Result<Arc<SharedPool>, Problem> {
        if !self.is_shared(name) {
            return Err(missing(format!(
                "this host has no shared pool {}; run `palisade storage init`",
                quoted(name)
            )));
        }
        let mut open_pools = held(&self.shared);
        let open = || SharedPool::open(&self.folder.join("pools").join(name)).map(Arc::new);
        let pool = open_pools.get(name).cloned().map_or_else(open, Ok)?;
        open_pools.insert(name.to_owned(), Arc::clone(&pool));
        Ok(pool)
    }

    pub(crate) fn all_shared(&self) -> Vec<(String, Arc<SharedPool>)> {
        let names = self
            .kinds()
            .into_iter()
            .filter(|(_, kind)| *kind == StoreKind::Rbd);
        names
            .filter_map(|(name, _)| self.shared(&name).ok().map(|pool| (name, pool)))
            .collect()
    }

    /// Translates the cluster's name of a pool into the name of the local pool that has a server's
    /// data.
    pub(crate) fn local_pool_name(&self, pool: &str, server: ServerId) -> String {
        if self.is_shared(pool) {
            image_pool(pool, server)
        } else {
            pool.to_owned()
        }
    }

    /// The names of the images' pools that are open.
    pub(crate) fn open_image_pool_names(&self) -> Vec<String> {
        let names = |(name, pool): (String, Arc<SharedPool>)| {
            pool.open_servers()
                .into_iter()
                .map(move |server| image_pool(&name, server))
        };
        self.all_shared().into_iter().flat_map(names).collect()
    }

    /// Forgets a shared pool and its key. Nothing changes in Ceph.
    pub(super) fn remove_shared(&self, name: &str) -> Result<(), Problem> {
        let _change_guard = held(&self.changing);
        if let Some(server) = self.shared(name).ok().and_then(|pool| pool.servers().pop()) {
            return Err(invalid(format!(
                "this host has the image of the server {server} in the pool {name}"
            )));
        }
        files::remove(&self.folder.join("pools").join(name))?;
        held(&self.shared).remove(name);
        let others = held(&self.records)
            .iter()
            .filter(|record| record.name != name)
            .cloned()
            .collect();
        self.save(others)
    }

    /// Disconnects the images of the service in this folder, whose servers have stopped.
    pub fn disconnect_images(service: &Path) -> Result<(), Problem> {
        let folder = service.join("pools");
        let names = files::list_names(&folder).unwrap_or_default();
        names
            .iter()
            .filter_map(|name| SharedPool::open(&folder.join(name)).ok())
            .try_for_each(|pool| pool.disconnect_all())
    }
}
