//! Reports this host's capacity for servers, and changes its pools.

use std::net::IpAddr;
use std::thread;

use engine_protocol::{Priority, Space};
use log_format::event::{Capacity, PoolChange, PoolRoom, Problem};

use super::Service;
use crate::background;
use crate::context::CallContext;
use crate::network::macs;
use crate::problem::IoContext;

impl Service {
    pub(super) fn capacity(&self, gateways: &[IpAddr]) -> Result<Capacity, Problem> {
        let memory = plumbing::proc::memory().failed_to("read the host's memory")?;
        let processors =
            thread::available_parallelism().failed_to("count the host's processors")?;
        let to_pool_room = |Space {
                                pool,
                                total_bytes,
                                free_bytes,
                            }| PoolRoom {
            pool,
            total_bytes,
            free_bytes,
        };
        Ok(Capacity {
            memory_bytes: memory.total_bytes,
            processors: processors.get().try_into().unwrap_or(u32::MAX),
            pools: self.pools.space().into_iter().map(to_pool_room).collect(),
            taken_macs: macs::in_use(gateways).failed_to("list the host's MAC addresses")?,
        })
    }

    pub(super) fn change_pool(
        &self,
        name: &str,
        change: PoolChange,
        context: &CallContext,
    ) -> Result<(), Problem> {
        match change {
            PoolChange::Grow(bytes) => {
                self.pools.grow(name, bytes, context)?;
                self.update_quotas(name);
                Ok(())
            }
            PoolChange::Remove => {
                // The name becomes part of a path, so accept only the name of an existing pool.
                if self.pools.get(name).is_ok() {
                    self.evict_cached_images(name, 0);
                }
                self.pools.cancel_maintenance();
                self.pools.remove(name)
            }
            PoolChange::Scrub => {
                let result =
                    background::run(Priority::Background, || self.pools.scrub(name, context));
                self.check_disks_soon(name);
                result
            }
            PoolChange::Replace { old, new } => {
                let result = self.pools.replace_disk(name, &old, &new, context);
                self.check_disks_soon(name);
                result
            }
        }
    }
}
