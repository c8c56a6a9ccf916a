//! The rules for partitions.

use log_format::event::{PartitionCreated, PartitionRemoved, Privilege};

use super::refused::Refused;
use super::roles::SYSTEM;
use super::rules::{Decided, Rules};
use super::values::check_name;

/// Maximum partitions: one for each customer of a large provider.
const MAX_PARTITIONS: usize = 10_000;
/// Maximum partitions that one user or token names.
const MAX_NAMED: usize = 256;

impl Rules<'_> {
    pub(super) fn create_partition(&self, partition: String) -> Decided {
        self.rights.require(Privilege::PartitionEdit)?;
        check_name(&partition)?;
        if self.accounts.has_partition(&partition) {
            return Err(Refused::Exists("customer", partition));
        }
        if MAX_PARTITIONS <= self.accounts.partitions.len() {
            return Err(Refused::Full("customers", MAX_PARTITIONS));
        }
        Ok(vec![PartitionCreated { partition }.into()])
    }

    pub(super) fn remove_partition(&self, partition: String) -> Decided {
        self.rights.require(Privilege::PartitionEdit)?;
        if partition == SYSTEM {
            return Err(Refused::BuiltIn(partition));
        }
        if self.check_partition("partition", &partition).is_err() {
            return Err(Refused::NotFound("customer", partition));
        }
        let uses = [
            ("users", self.accounts.users().any(|user| user.profile.partitions.contains(&partition))),
            ("roles", self.accounts.roles().any(|role| role.partition == partition)),
            ("API tokens", self.accounts.tokens_naming(&partition, self.now).next().is_some()),
        ];
        match uses.into_iter().find(|(_, is_used)| *is_used) {
            Some((what, _)) => Err(Refused::InUse(partition, what)),
            None => Ok(vec![PartitionRemoved { partition }.into()]),
        }
    }

    /// Sorts a list of partitions, which must all be the caller's.
    pub(super) fn check_partitions(&self, partitions: &mut Vec<String>) -> Result<(), Refused> {
        partitions.sort();
        partitions.dedup();
        if let Some(extra) = partitions.get(MAX_NAMED) {
            return Err(Refused::invalid(
                "partitions",
                extra,
                format!("is too many; name {MAX_NAMED} at most"),
            ));
        }
        partitions.iter().try_for_each(|name| self.check_partition("partitions", name))
    }

    pub(super) fn check_partition(&self, field: &'static str, name: &str) -> Result<(), Refused> {
        if self.accounts.has_partition(name) && self.rights.reaches(name) {
            return Ok(());
        }
        Err(Refused::invalid(
            field,
            name,
            "is not one of your customers; `palisade customer list` shows them",
        ))
    }
}
