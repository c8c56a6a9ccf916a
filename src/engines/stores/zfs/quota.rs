//! Limits volumes with the property `refquota`, which does not count their snapshots.

use std::collections::BTreeMap;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::call::zfs;
use super::family::{ROLE, Role};
use super::{Zfs, numeric_properties};
use crate::stores::shares::Quota;

/// How far above a writing guest's current usage the limit is set, if ZFS refuses a limit equal to
/// that usage.
const LEAD_BYTES: u64 = 64 << 20;

impl Zfs {
    pub(super) fn read_quotas(&self, servers: &[ServerId]) -> Result<Vec<Quota>, Problem> {
        // `zfs get -r` would walk all snapshots too, and the `zfs list` of zfs-fuse rounds numbers.
        let roles = zfs(&[
            "list",
            "-Hr",
            "-t",
            "filesystem",
            "-o",
            &format!("name,{ROLE}"),
            &self.root,
        ])?;
        let owner = |name: &str| {
            self.owner_of(name)
                .filter(|server| servers.contains(server))
        };
        let volumes = roles.lines().filter_map(|row| row.strip_suffix("\tvolume"));
        let volumes: Vec<_> = volumes.filter(|name| owner(name).is_some()).collect();
        if volumes.is_empty() {
            return Ok(Vec::new());
        }
        let get = [
            "get",
            "-Hp",
            "-o",
            "name,property,value",
            "referenced,refquota",
        ];
        let table = zfs(&[get.as_slice(), &volumes].concat())?;
        let values: BTreeMap<_, _> = table
            .lines()
            .filter_map(|row| row.rsplit_once('\t'))
            .collect();
        let quota = |name: &&str| {
            let number_of = |property| {
                values
                    .get(format!("{name}\t{property}").as_str())?
                    .parse::<u64>()
                    .ok()
            };
            let used_bytes = number_of("referenced")?;
            let limit_bytes = number_of("refquota").filter(|bytes| *bytes > 0);
            Some(Quota {
                server: owner(name)?,
                used_bytes,
                unwritten_bytes: 0,
                limit_bytes,
                is_uneven: false,
            })
        };
        Ok(volumes.iter().filter_map(quota).collect())
    }

    pub(super) fn set_refquota(&self, server: ServerId, bytes: u64) -> Result<(), Problem> {
        self.with_datasets(server, |datasets| {
            let Some(dataset) = datasets.dataset_with_role(Role::Volume) else {
                return Ok(());
            };
            let set =
                |bytes: u64| zfs(&["set", &format!("refquota={bytes}"), &dataset.name]).map(drop);
            match set(bytes) {
                // The guest has written past the limit meanwhile, and might do so at every try.
                Err(problem) if problem.detail.contains("less than current") => {
                    let [used, current_limit] =
                        numeric_properties(&dataset.name, ["referenced", "refquota"])?;
                    let raised_limit = used + LEAD_BYTES;
                    if current_limit == 0 || raised_limit < current_limit {
                        set(raised_limit)
                    } else {
                        Ok(())
                    }
                }
                result => result,
            }
        })
    }
}
