//! Provisional blocks: sources that sensors found and the log has not decided about yet.
//!
//! Each block expires in the kernel by itself. Without a quorum the log decides nothing, so every
//! convergence (a full comparison of kernel and plan) renews the blocks until the sensor's verdict
//! ends.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use actuators::firewall::{Change, Desired, PROVISIONAL_SIZE};
use log_format::event::Sanction;
use log_format::time::Timestamp;
use node::wire::Warning;
use projections::protection::firewall::{AddressPlan, FirewallPlan};

/// How long the kernel keeps a provisional block that is not renewed. With a quorum the log decides
/// long before.
pub(super) const KERNEL_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum duration of a provisional block. It equals the first block of the default policy.
pub(crate) const LONGEST_VERDICT: Duration = Duration::from_secs(3_600);
/// The maximum number of provisional blocks, which is the size of the kernel's set. A flood of
/// spoofed sources must not fill the kernel before the log can decide.
const MAX_BLOCKS: usize = PROVISIONAL_SIZE as usize;

struct Provisional {
    /// When the sensor's verdict ends.
    until: Timestamp,
    sanction: Sanction,
}

/// The provisional blocks, together with the log's decisions, which a provisional block must never
/// shorten.
#[derive(Default)]
pub(crate) struct ProvisionalBlocks {
    addresses: BTreeMap<IpAddr, Provisional>,
    /// The blocks of single source ports, each with the end of the sensor's verdict.
    ports: BTreeMap<(IpAddr, u16), Timestamp>,
    decided: BTreeMap<IpAddr, AddressPlan>,
}

impl ProvisionalBlocks {
    /// Blocks a source. Returns `None` if it already has an equal or stronger block, or if the
    /// limit of blocks is reached.
    pub(crate) fn block(&mut self, warning: &Warning, now: Timestamp) -> Option<Change> {
        let Warning {
            source: (address, port),
            sanction,
            lasts,
        } = *warning;
        let until = now.after(lasts.min(LONGEST_VERDICT));
        let lasts = lasts.min(KERNEL_TIMEOUT);
        match port {
            None => {
                self.block_address(address, Provisional { until, sanction }, now)
                    .then_some(match sanction {
                        // The source may be spoofed, so only SIP ports are closed.
                        Sanction::Observe | Sanction::Shape | Sanction::SoftBlock => {
                            Change::SoftBlock { address, lasts }
                        }
                        Sanction::Block | Sanction::Permanent => {
                            Change::Provisional { address, lasts }
                        }
                    })
            }
            Some(port) => self
                .block_port(address, port, until, now)
                .then_some(Change::BlockPort {
                    address,
                    port,
                    lasts,
                }),
        }
    }

    fn block_address(&mut self, address: IpAddr, block: Provisional, now: Timestamp) -> bool {
        if self.addresses.len() >= MAX_BLOCKS {
            self.addresses.retain(|_, existing| now < existing.until);
        }
        let existing = self
            .addresses
            .get(&address)
            .filter(|existing| now < existing.until);
        let is_covered = existing.is_some_and(|existing| block.sanction <= existing.sanction)
            || self.is_covered_by_log(address, block.sanction, now);
        let is_new = !is_covered && self.addresses.len() < MAX_BLOCKS;
        if is_new {
            self.addresses.insert(address, block);
        }
        is_new
    }

    fn block_port(&mut self, address: IpAddr, port: u16, until: Timestamp, now: Timestamp) -> bool {
        if self.ports.len() >= MAX_BLOCKS {
            self.ports.retain(|_, until| now < *until);
        }
        let is_covered = self
            .ports
            .get(&(address, port))
            .is_some_and(|until| now < *until)
            || self.is_covered_by_log(address, Sanction::SoftBlock, now);
        let is_new = !is_covered && self.ports.len() < MAX_BLOCKS;
        if is_new {
            self.ports.insert((address, port), until);
        }
        is_new
    }

    fn is_covered_by_log(&self, address: IpAddr, sanction: Sanction, now: Timestamp) -> bool {
        self.decided
            .get(&address)
            .is_some_and(|plan| covers(*plan, sanction, now))
    }

    /// Replaces the provisional block of an address with the log's decision.
    pub(crate) fn record_decision(&mut self, address: IpAddr, plan: AddressPlan) {
        self.addresses.remove(&address);
        match plan {
            AddressPlan::Free => drop(self.decided.remove(&address)),
            AddressPlan::SoftBlocked { .. } | AddressPlan::Blocked { .. } => {
                self.decided.insert(address, plan);
            }
        }
    }

    /// Replaces the log's decisions about all addresses. Provisional blocks stay, except for an
    /// address whose block the log has ended early: a host that has fetched a state learns of an
    /// unblock only from the whole plan.
    pub(crate) fn decide_all(&mut self, plan: &FirewallPlan, now: Timestamp) {
        let soft = plan.soft_blocked.iter();
        let soft = soft.map(|(&address, &until)| (address, AddressPlan::SoftBlocked { until }));
        let hard = plan
            .blocked
            .iter()
            .map(|(&address, &until)| (address, AddressPlan::Blocked { until }));
        let earlier = std::mem::replace(&mut self.decided, soft.chain(hard).collect());
        for (address, decision) in earlier {
            let would_still_last = covers(decision, Sanction::SoftBlock, now);
            if would_still_last && !self.decided.contains_key(&address) {
                self.addresses.remove(&address);
            }
        }
    }

    /// Ends the provisional block of an address. Returns whether there was one.
    pub(crate) fn lift(&mut self, address: IpAddr) -> bool {
        self.addresses.remove(&address).is_some()
    }

    /// Ends the provisional blocks of an address's ports. Returns whether there were any.
    pub(crate) fn lift_ports(&mut self, address: IpAddr) -> bool {
        let before = self.ports.len();
        self.ports
            .retain(|(blocked_address, _), _| *blocked_address != address);
        self.ports.len() < before
    }

    /// Ends all provisional blocks.
    pub(crate) fn clear(&mut self) {
        self.addresses.clear();
        self.ports.clear();
    }

    /// The number of provisionally blocked addresses.
    pub(crate) fn count(&self) -> u64 {
        u64::try_from(self.addresses.len()).unwrap_or(u64::MAX)
    }

    /// Renews the provisional blocks by adding them to `desired`, except for sources about which
    /// the log has decided.
    pub(crate) fn renew(&mut self, desired: &mut Desired, now: Timestamp) {
        let renewed = now.after(KERNEL_TIMEOUT);
        self.addresses.retain(|_, block| now < block.until);
        for (&address, block) in &self.addresses {
            let set = if Sanction::Block <= block.sanction {
                &mut desired.provisional
            } else {
                &mut desired.soft_blocked
            };
            set.entry(address).or_insert(block.until.min(renewed));
        }
        self.ports.retain(|_, until| now < *until);
        for (&source, &until) in &self.ports {
            desired.narrow.entry(source).or_insert(until.min(renewed));
        }
    }
}

/// Whether the log's decision is at least as strong as the sanction, and still valid.
fn covers(plan: AddressPlan, sanction: Sanction, now: Timestamp) -> bool {
    match plan {
        AddressPlan::Free => false,
        AddressPlan::SoftBlocked { until } => sanction <= Sanction::SoftBlock && now < until,
        AddressPlan::Blocked { until } => now < until,
    }
}

#[cfg(test)]
mod tests {
    use log_format::ids::HostId;
    use projections::model::Model;
    use projections::protection::firewall::desired_plan;

    use super::*;

    const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const NOW: Timestamp = Timestamp::from_seconds(1_000);
    const MINUTE: Duration = Duration::from_secs(60);

    fn warning(sanction: Sanction, port: Option<u16>, seconds: u64) -> Warning {
        Warning {
            source: (ADDRESS, port),
            sanction,
            lasts: Duration::from_secs(seconds),
        }
    }

    #[test]
    fn a_sensor_adds_only_to_what_is_blocked_already() {
        let soft = Some(Change::SoftBlock {
            address: ADDRESS,
            lasts: MINUTE,
        });
        let hard = Some(Change::Provisional {
            address: ADDRESS,
            lasts: MINUTE,
        });
        let until = NOW.after(MINUTE);
        let soft_blocked = AddressPlan::SoftBlocked { until };
        let blocked = AddressPlan::Blocked { until };
        let over = AddressPlan::Blocked { until: NOW };
        for (decided, before, sanction, expected) in [
            (None, None, Sanction::SoftBlock, soft),
            (None, None, Sanction::Block, hard),
            (None, Some(Sanction::SoftBlock), Sanction::SoftBlock, None),
            (None, Some(Sanction::SoftBlock), Sanction::Permanent, hard),
            (None, Some(Sanction::Block), Sanction::SoftBlock, None),
            (Some(AddressPlan::Free), None, Sanction::SoftBlock, soft),
            (Some(soft_blocked), None, Sanction::SoftBlock, None),
            (Some(soft_blocked), None, Sanction::Block, hard),
            (Some(blocked), None, Sanction::Permanent, None),
            (Some(over), None, Sanction::SoftBlock, soft),
        ] {
            let mut blocks = ProvisionalBlocks::default();
            if let Some(plan) = decided {
                blocks.record_decision(ADDRESS, plan);
            }
            if let Some(sanction) = before {
                blocks.block(&warning(sanction, None, 600), NOW);
            }
            let change = blocks.block(&warning(sanction, None, 600), NOW);
            assert_eq!(change, expected, "{decided:?}, {before:?}, {sanction:?}");
        }
    }

    #[test]
    fn a_block_is_renewed_until_the_verdict_ends_or_the_log_decides() {
        let mut blocks = ProvisionalBlocks::default();
        let desired = |blocks: &mut ProvisionalBlocks, seconds| {
            let mut desired = Desired::default();
            let now = NOW.after(Duration::from_secs(seconds));
            blocks.renew(&mut desired, now);
            let provisional = desired
                .provisional
                .into_values()
                .map(|until| until.since(now).as_secs());
            let ports = desired
                .narrow
                .into_values()
                .map(|until| until.since(now).as_secs());
            (provisional.collect::<Vec<_>>(), ports.collect::<Vec<_>>())
        };
        assert!(
            blocks
                .block(&warning(Sanction::Block, None, 100), NOW)
                .is_some()
        );
        assert!(
            blocks
                .block(&warning(Sanction::SoftBlock, Some(5_071), 9_000), NOW)
                .is_some()
        );
        assert_eq!(desired(&mut blocks, 0), (vec![60], vec![60]));
        assert_eq!(desired(&mut blocks, 90), (vec![10], vec![60]));
        assert_eq!(
            desired(&mut blocks, 100),
            (vec![], vec![60]),
            "the verdict is over"
        );
        assert_eq!(
            desired(&mut blocks, 3_600),
            (vec![], vec![]),
            "no verdict lasts longer than an hour"
        );

        assert!(
            blocks
                .block(&warning(Sanction::Block, None, 100), NOW)
                .is_some()
        );
        assert_eq!((blocks.count(), blocks.lift_ports(ADDRESS)), (1, false));
        blocks.record_decision(ADDRESS, AddressPlan::Free);
        assert_eq!((blocks.count(), blocks.lift(ADDRESS)), (0, false));
    }

    #[test]
    fn a_whole_plan_ends_a_block_only_if_the_log_has_unblocked_the_address() {
        let until = NOW.after(MINUTE);
        let empty = desired_plan(&Model::default().protection(), HostId::new(1), NOW);
        let blocking = FirewallPlan {
            soft_blocked: [(ADDRESS, until)].into(),
            ..empty.clone()
        };
        for (case, first, second, now, left) in [
            ("unblocked", &blocking, &empty, NOW, 0),
            ("run out", &blocking, &empty, until, 1),
            ("still blocked", &blocking, &blocking, NOW, 1),
            ("never decided", &empty, &empty, NOW, 1),
        ] {
            let mut blocks = ProvisionalBlocks::default();
            blocks.decide_all(first, NOW);
            blocks.block(&warning(Sanction::Block, None, 600), NOW);
            blocks.decide_all(second, now);
            assert_eq!(blocks.count(), left, "{case}");
        }
    }

    #[test]
    fn a_flood_of_spoofed_sources_finds_no_room() {
        let mut blocks = ProvisionalBlocks::default();
        let from = |number: usize| IpAddr::from(u32::try_from(number).unwrap().to_be_bytes());
        let mut block = |number, port| {
            blocks.block(
                &Warning {
                    source: (from(number), port),
                    ..warning(Sanction::Block, None, 60)
                },
                NOW,
            )
        };
        for port in [None, Some(5_071)] {
            assert!((0..MAX_BLOCKS).all(|number| block(number, port).is_some()));
            assert_eq!(block(MAX_BLOCKS, port), None);
        }
    }
}
