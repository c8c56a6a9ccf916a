//! Compares the kernel's chains and queues with the rules of the ports, and changes what differs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use engine_protocol::Isolation;
use log_format::event::Problem;

use super::bandwidth;
use super::rules::{self, ISOLATION_CHAIN, NicId, PortRules, Table};
use crate::network::netlink::{self, Link};
use crate::network::nftables::{self, Chain};
use crate::network::ports;
use crate::problem::IoContext;

/// The first version of Linux with the netfilter hook `egress`.
const EGRESS_SINCE: [u32; 2] = [5, 16];

/// The service's table. `tag` distinguishes it from those of other services on the machine.
pub(crate) fn table(tag: &str) -> Table {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let version = release
        .split(|character: char| !character.is_ascii_digit())
        .map_while(|part| part.parse::<u32>().ok());
    Table {
        name: format!("palisade_ports_{tag}"),
        has_egress: version.ge(EGRESS_SINCE),
    }
}

/// The chains of the service's table, and the host's interfaces, at one moment.
pub(crate) struct Kernel {
    table: String,
    chains: BTreeMap<String, Chain>,
    pub(crate) links: Vec<Link>,
}

impl Kernel {
    pub(crate) fn read(table: &Table) -> Result<Self, Problem> {
        let chains = nftables::chains(&table.name).failed_to("list the filters of the ports")?;
        let links = netlink::links().failed_to("list the host's interfaces")?;
        Ok(Self {
            table: table.name.clone(),
            chains,
            links,
        })
    }

    /// Whether no chain has changed and no interface has come or gone since an earlier moment.
    pub(crate) fn is_unchanged_since(&self, earlier: &Self) -> bool {
        let number = |link: &Link| link.number;
        self.chains == earlier.chains
            && self
                .links
                .iter()
                .map(number)
                .eq(earlier.links.iter().map(number))
    }

    /// Loads the isolation and the rules of these ports in one transaction, unless they are already
    /// installed.
    pub(crate) fn provide(
        &self,
        isolation: &Isolation,
        wanted: &[(&PortRules, &Link)],
    ) -> Result<(), Problem> {
        let (shared, stamp) = rules::isolation_commands(&self.table, isolation);
        let has_shared = self
            .chains
            .get(ISOLATION_CHAIN)
            .is_some_and(|chain| chain.has_comment(&stamp));
        let mut script = if has_shared { String::new() } else { shared };
        for (rules, port) in wanted {
            // A rule refers to its queue by interface index, so reload the rule if the queue may be
            // new.
            if bandwidth::apply(rules, &port.name, &self.links)? || !self.is_installed(rules, port)
            {
                script.extend([rules.detach_commands(), rules.load_commands(&port.name)]);
            }
        }
        nftables::run(&script)?;
        wanted.iter().try_for_each(|(rules, port)| {
            bandwidth::remove_former_limit(rules, &port.name, &self.links)
        })
    }

    /// Whether the kernel already has these rules on this port.
    fn is_installed(&self, rules: &PortRules, port: &Link) -> bool {
        let is_current = |chain: &Chain| {
            chain.rules > 0 && chain.device == port.name && chain.has_comment(&rules.stamp)
        };
        rules
            .hooked_chains
            .iter()
            .all(|name| self.chains.get(name).is_some_and(is_current))
    }

    /// Removes the chains, sets and queues of all other NICs whose ports have gone. A port that
    /// still exists keeps its rules, whatever has become of its server.
    pub(crate) fn remove_stale_nics(&self, wanted: &BTreeSet<NicId>) -> Result<(), Problem> {
        let exists = |port: &str| ports::find_by_name(&self.links, port).is_some();
        let mut stale_chains: BTreeMap<NicId, Vec<String>> = BTreeMap::new();
        for name in self.chains.keys() {
            if let Some(id) = NicId::of_chain(name).filter(|id| !wanted.contains(id)) {
                stale_chains.entry(id).or_default().push(name.clone());
            }
        }
        stale_chains.retain(|id, _| {
            self.chains
                .get(&id.name("sent"))
                .is_none_or(|chain| !exists(&chain.device))
        });
        nftables::run(&String::from_iter(
            stale_chains
                .iter()
                .map(|(id, chains)| rules::removal_commands(&self.table, id, chains)),
        ))?;
        let queues: BTreeSet<_> = wanted.iter().map(NicId::queue).collect();
        let is_stale_queue = |link: &&Link| {
            bandwidth::port_of(link, &self.table).is_some_and(|port| !exists(port))
                && !queues.contains(&link.name)
        };
        self.links
            .iter()
            .filter(is_stale_queue)
            .try_for_each(ports::remove)
    }

    /// Removes the table and all queues.
    pub(crate) fn remove_all(&self) -> Result<(), Problem> {
        if !self.chains.is_empty() {
            nftables::run(&format!("delete table netdev {}\n", self.table))?;
        }
        let mut queues = self
            .links
            .iter()
            .filter(|link| bandwidth::port_of(link, &self.table).is_some());
        queues.try_for_each(ports::remove)
    }
}
