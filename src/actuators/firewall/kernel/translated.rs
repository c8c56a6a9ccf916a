//! Blocks at a system that lies behind the host's own NAT, as under Docker. Such a block names the
//! system's inner address, which a packet has only when it leaves through the system's bridge.
//!
//! So a second chain repeats these blocks there, while there are any. Its hook needs Linux 5.16. An
//! older kernel refuses the chain alone, and the sensor then reports that the block has no effect.

use log_format::time::Timestamp;

use super::super::layout::DeviceName;
use super::super::ranges::number_to_address;
use super::super::script::{NAT_CHAIN, Script};
use super::super::sets::{Family, List, SetId};
use super::super::wire::Verb;
use super::super::{FirewallError, inspect, nft, parse};
use super::Kernel;

impl Kernel {
    /// Writes the chain if new blocks need it.
    pub(super) fn update_nat_chain(&mut self, now: Timestamp) {
        let bridges = self.nat_bridges(now);
        if !bridges.is_empty() || !self.translated_script.is_empty() {
            self.write_nat_chain(&bridges);
        }
    }

    /// Removes a chain that is no longer needed, and restores one that is missing.
    pub(super) fn converge_nat_chain(&mut self, now: Timestamp) -> Result<(), FirewallError> {
        let table_ref = inspect::table_ref(&self.layout);
        let chains = self.netlink.list(Verb::GetChain, table_ref, |chain| {
            parse::chain(table_ref.table, chain)
        });
        let chains = chains.map_err(FirewallError::netlink("read the firewall's table"))?;
        let hooked_devices = chains
            .into_iter()
            .find(|chain| chain.name == NAT_CHAIN)
            .map(|chain| chain.devices);
        let bridges = self.nat_bridges(now);
        let wanted = || bridges.iter().map(DeviceName::get);
        if hooked_devices
            .as_ref()
            .is_none_or(|devices| !devices.iter().map(String::as_str).eq(wanted()))
        {
            self.translated_script.clear();
        }
        if hooked_devices.is_some() || !bridges.is_empty() {
            self.write_nat_chain(&bridges);
        }
        Ok(())
    }

    /// The bridges that need the chain; none while nothing is blocked at a system. The chain
    /// ignores the rules of customers, so it is also left out while one of them lets such a source
    /// through.
    fn nat_bridges(&self, now: Timestamp) -> Vec<DeviceName> {
        if self.coverage.routed_bridges.is_empty() {
            return Vec::new();
        }
        let sets = [List::SystemPorts, List::AroundPhones].map(|list| SetId::new(list, Family::V4));
        let blocks = sets.into_iter().flat_map(|set| self.mirror.singles(set));
        let live = blocks.filter(|(_, until)| now < *until);
        let sources =
            Vec::from_iter(live.map(|(single, _)| number_to_address(Family::V4, single.at)));
        if sources.is_empty()
            || sources
                .iter()
                .any(|source| self.customers.passing.contains(*source))
        {
            return Vec::new();
        }
        self.coverage.routed_bridges.clone()
    }

    fn write_nat_chain(&mut self, bridges: &[DeviceName]) {
        let mut script = Script::new();
        script.translated(&self.layout, bridges);
        if self.translated_script == script.text() {
            return;
        }
        script.text().clone_into(&mut self.translated_script);
        if nft::run(script.text()).is_ok() {
            self.netlink.count_change_as_own();
        }
    }
}
