//! Creates or repairs the table to match the layout and the existing devices, and preserves its
//! elements.

use super::super::coverage::Coverage;
use super::super::inspect::{self, Comparison, Owner};
use super::super::links::links;
use super::super::netlink::Netlink;
use super::super::script::{Element, Script};
use super::super::sets::{ElementType, List, SetId};
use super::super::wire::TableRef;
use super::super::{FirewallError, NetlinkError, TableState, nft};
use super::{Kernel, MIN_TIMEOUT};

/// How often setting up the table is retried because devices vanished meanwhile.
const MAX_TRIES: u32 = 4;

impl Kernel {
    /// Makes the table match the layout. What already matches is kept, including elements and
    /// counters.
    pub(super) fn ensure_table(&mut self) -> Result<TableState, FirewallError> {
        for _ in 1..MAX_TRIES {
            let former_coverage = self.coverage.clone();
            match self.try_ensure_table() {
                // A device may have vanished between listing and hooking it.
                Err(FirewallError::Nft(_)) if former_coverage != self.coverage => {}
                ensured => return ensured,
            }
        }
        self.try_ensure_table()
    }

    /// Hooks into devices that have appeared since the last call, such as the port of a guest that
    /// was started, and leaves those that are no longer ports. Returns whether there were any.
    pub(in super::super) fn follow_devices(&mut self) -> Result<bool, FirewallError> {
        if !self.layout.is_on_devices() {
            return Ok(false);
        }
        let links = links().map_err(FirewallError::Devices)?;
        if Coverage::of(&self.layout, &links) == self.coverage {
            return Ok(false);
        }
        self.ensure_table()?;
        self.fast_path.attach(&self.coverage.fast_path_devices);
        Ok(true)
    }

    /// Whether the table is what the layout asked for when the devices were last listed.
    pub(in super::super) fn is_intact(&mut self) -> Result<bool, FirewallError> {
        let links = links().map_err(FirewallError::Devices)?;
        let read_error = FirewallError::netlink("read the firewall's table");
        if inspect::table_owner(&mut self.netlink, inspect::table_ref(&self.layout))
            .map_err(read_error)?
            != Owner::Ours
        {
            return Ok(false);
        }
        let installed = inspect::compare(&mut self.netlink, &self.layout, &self.coverage, &links);
        Ok(installed.map_err(read_error)? == Comparison::Intact)
    }

    fn try_ensure_table(&mut self) -> Result<TableState, FirewallError> {
        let links = links().map_err(FirewallError::Devices)?;
        self.coverage = Coverage::of(&self.layout, &links);
        let table_ref = inspect::table_ref(&self.layout);
        let other_family_table = TableRef {
            family: table_ref.family.other(),
            table: table_ref.table,
        };
        let read_error = FirewallError::netlink("read the firewall's table");
        let owner = inspect::table_owner(&mut self.netlink, table_ref).map_err(read_error)?;
        let other_family_owner =
            inspect::table_owner(&mut self.netlink, other_family_table).map_err(read_error)?;
        let installed = match owner {
            Owner::Foreign => return Err(FirewallError::not_ours(table_ref)),
            Owner::Nobody => None,
            Owner::Ours => Some(
                inspect::compare(&mut self.netlink, &self.layout, &self.coverage, &links)
                    .map_err(read_error)?,
            ),
        };
        if installed == Some(Comparison::Intact) && other_family_owner != Owner::Ours {
            return Ok(TableState::Intact);
        }
        let script = self
            .rebuild_script(installed, other_family_owner)
            .map_err(read_error)?;
        let keeps_sets =
            installed == Some(Comparison::RulesDiffer) && other_family_owner != Owner::Ours;
        if !keeps_sets {
            self.mirror.invalidate();
            self.countries.invalidate();
        }
        nft::run(script.text())?;
        if keeps_sets {
            // The mirror of the sets stays valid, which matters because large sets take seconds to
            // read.
            self.netlink.count_change_as_own();
        }
        Ok(TableState::Rebuilt)
    }

    /// Builds one transaction that repairs the table, and copies elements over where sets have to
    /// be rebuilt.
    fn rebuild_script(
        &mut self,
        installed: Option<Comparison>,
        other_family_owner: Owner,
    ) -> Result<Script, NetlinkError> {
        let Self {
            netlink, layout, ..
        } = self;
        let table_ref = inspect::table_ref(layout);
        let other_family_table = TableRef {
            family: table_ref.family.other(),
            table: table_ref.table,
        };
        let mut script = Script::new();
        let mut copy_from = None;
        if other_family_owner == Owner::Ours {
            script.delete_table(other_family_table);
            copy_from = Some(other_family_table);
        }
        match installed {
            None => {}
            Some(Comparison::Intact | Comparison::RulesDiffer) => copy_from = None,
            Some(Comparison::TableDiffers) => {
                script.delete_table(table_ref);
                copy_from = Some(table_ref);
            }
        }
        script.build(layout, &self.coverage);
        if let Some(copy_from) = copy_from {
            // The elements of countries are not carried over: they are many, and are loaded again
            // in steps.
            for set in SetId::ALL
                .into_iter()
                .filter(|set| set.list != List::Countries)
            {
                script.add_elements(layout, set, &read_elements(netlink, copy_from, set)?);
            }
        }
        Ok(script)
    }
}

/// Reads the elements of a set, so that they can be copied into the rebuilt one.
fn read_elements(
    netlink: &mut Netlink,
    from: TableRef<'_>,
    set: SetId,
) -> Result<Vec<Element>, NetlinkError> {
    if set.element_type() == ElementType::Ranges {
        let ranges = inspect::list_ranges(netlink, from, set)?;
        return Ok(ranges
            .into_iter()
            .map(|range| Element {
                range,
                timeout: None,
            })
            .collect());
    }
    if !set.is_mirrored() {
        return Ok(Vec::new()); // They are loaded again.
    }
    let installed = inspect::list_singles(netlink, from, set)?;
    Ok(installed
        .into_iter()
        .filter(|(_, remaining)| remaining.is_none_or(|remaining| remaining >= MIN_TIMEOUT))
        .map(|(single, timeout)| Element {
            range: single.into(),
            timeout,
        })
        .collect())
}
