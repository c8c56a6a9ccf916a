//! The firewall actuator: nftables sets that drop blocked addresses, kept in step with the log. The
//! main type is [`Firewall`].
//!
//! The firewall owns one table and touches nothing else. The table and its rules are set up once
//! through `nft`; every address goes through one persistent netlink socket, without starting a
//! process. Blocks carry their timeout in the kernel, so they end on time on a host that is cut off
//! or whose process has died. To *converge* is to read the kernel back and repair what differs from
//! [`Desired`]. [`Notices`] signals when another program has changed the table, such as with `nft
//! flush ruleset`.
//!
//! A *provisional* block is one that this host has decided alone, until the cluster decides. A
//! *spared* phone passes a block of its address. The *fast path* is an XDP program that drops
//! before nftables does. A list that is nearly always empty has a rule only while it is *awake*.
//!
//! The firewall knows nothing of detection rules and reasons. It reads no clock (time is an
//! argument), starts no thread, and belongs to the network namespace of the thread that opened it.

mod contents;
mod coverage;
mod customer_script;
mod flows;
mod inspect;
mod kernel;
mod layout;
mod links;
mod mirror;
mod netlink;
mod nft;
mod notices;
mod parse;
mod privilege;
mod ranges;
mod script;
mod sets;
mod transaction;
mod wire;

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

pub use contents::{Change, CountryNetworks, Desired};
pub use coverage::Covered;
pub use customer_script::needed_country_sets as sets_of_countries;
pub use flows::Flows;
pub use layout::{
    DeviceName, Layout, LayoutError, MAX_DEVICES, RateLimited, TableName, Traffic, UseFastPath,
};
pub use netlink::NetlinkError;
pub use nft::NftError;
pub use notices::Notices;
pub use sets::PROVISIONAL_SIZE;
pub use transaction::TransactionError;

use super::xdp::FastPathState;
use coverage::{Coverage, DevicePorts, Names};
use kernel::Kernel;
pub use links::{Device, devices, tunnelled_bridges};
pub(super) use links::{Link, links};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

/// The maximum duration of a provisional block. By then the cluster has decided, or the sensor
/// decides again.
pub const MAX_PROVISIONAL_DURATION: Duration = Duration::from_secs(600);

/// The maximum duration of a self-test's probe. It is short, so that nothing is left when a test is
/// killed halfway.
pub const MAX_PROBE_DURATION: Duration = Duration::from_secs(30);

/// The name of a set in the kernel.
pub type SetName = &'static str;

/// Decodes the name of one of the table's sets.
fn set_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SetName, D::Error> {
    let name = String::deserialize(deserializer)?;
    let known = script::definitions()
        .map(|(known, _)| known)
        .chain(script::counters())
        .find(|known| *known == name);
    known.ok_or_else(|| D::Error::custom("no set has this name"))
}

/// Whether and where the firewall drops packets, in a form for the log, the command line and the
/// console.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Enforcement {
    /// Blocked addresses are dropped.
    Enforcing {
        /// The covered devices; empty if everything that the host receives is covered.
        devices: Vec<Covered>,
    },
    /// Blocked addresses are dropped on some devices only, perhaps on none.
    Partial {
        /// The covered devices.
        devices: Vec<Covered>,
        /// The configured devices that do not exist.
        missing: Vec<DeviceName>,
        /// The devices that exist, but exceed the kernel's limit or have a name that is not safe in
        /// a script.
        left_out: Vec<String>,
    },
    /// Nothing is dropped.
    WatchOnly { reason: WatchReason },
}

/// Why nothing is dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchReason {
    /// The process lacks `CAP_NET_ADMIN`.
    NoCapability,
    /// The process has the capability, but in another namespace: the kernel refuses.
    Forbidden,
}

impl fmt::Display for Enforcement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Enforcing { devices } if devices.is_empty() => {
                f.write_str("enforcing on all received packets")
            }
            Self::Enforcing { devices } => write!(f, "enforcing on {}", DevicePorts(devices)),
            Self::Partial {
                devices,
                missing,
                left_out,
            } => {
                if devices.is_empty() {
                    f.write_str("not enforcing")?;
                } else {
                    write!(f, "enforcing on {}", DevicePorts(devices))?;
                }
                let separator = if devices.is_empty() { ": " } else { "; " };
                if !missing.is_empty() {
                    write!(f, "{separator}no such device: {}", Names(missing))?;
                }
                if !left_out.is_empty() {
                    let separator = if missing.is_empty() { separator } else { "; " };
                    write!(
                        f,
                        "{separator}not on {}: the kernel takes {MAX_DEVICES} devices",
                        Names(left_out)
                    )?;
                }
                Ok(())
            }
            Self::WatchOnly { reason } => write!(f, "watch-only, nothing is dropped: {reason}"),
        }
    }
}

impl fmt::Display for WatchReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoCapability => "this process lacks CAP_NET_ADMIN",
            Self::Forbidden => "the kernel refuses this process in this network namespace",
        })
    }
}

impl Enforcement {
    fn of(coverage: &Coverage) -> Self {
        let Coverage {
            covered,
            missing,
            left_out,
            ..
        } = coverage.clone();
        if missing.is_empty() && left_out.is_empty() {
            Self::Enforcing { devices: covered }
        } else {
            Self::Partial {
                devices: covered,
                missing,
                left_out,
            }
        }
    }
}

/// Why an operation of the firewall failed.
#[derive(Debug, thiserror::Error)]
pub enum FirewallError {
    /// The capabilities of this process cannot be read.
    #[error("read the capabilities of this process")]
    Capabilities(#[source] std::io::Error),
    /// The network devices cannot be listed.
    #[error("read the network devices")]
    Devices(#[source] std::io::Error),
    /// Reading or opening failed.
    #[error("{operation}")]
    Netlink {
        /// The operation that failed.
        operation: &'static str,
        #[source]
        source: NetlinkError,
    },
    /// The table could not be set up.
    #[error("set up the firewall's table")]
    Nft(#[from] NftError),
    /// Sets could not be changed.
    #[error("change the firewall's sets")]
    Transaction(#[source] TransactionError),
    /// Another program has a table of this name.
    #[error("table {family} {table} is not palisade's: it lacks the comment; rename one of them")]
    NotOurs { family: &'static str, table: String },
}

impl FirewallError {
    /// Wraps a netlink error with the operation that failed.
    const fn netlink(operation: &'static str) -> impl Fn(NetlinkError) -> Self + Copy {
        move |source| Self::Netlink { operation, source }
    }

    fn not_ours(table_ref: wire::TableRef<'_>) -> Self {
        Self::NotOurs {
            family: table_ref.family.name(),
            table: table_ref.table.to_owned(),
        }
    }

    /// Whether the kernel refused for lack of permission.
    fn is_forbidden(&self) -> bool {
        matches!(self, Self::Netlink { source, .. } if source.is_forbidden())
    }
}

/// Whether the table was as it should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableState {
    Intact,
    /// The table was missing or different, and is repaired. After [`Firewall::apply`] its sets may
    /// lack elements until [`Firewall::converge`].
    Rebuilt,
}

/// An address that was not added to the requested set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// The address, or the lowest address of a network.
    pub address: IpAddr,
    pub cause: Refusal,
}

/// Why an address is not in a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The address is on the allowlist, or is never blocked.
    Allowed,
    /// The set of this name is full.
    Full(#[serde(deserialize_with = "set_name")] SetName),
}

/// What [`Firewall::apply`] did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The number of added elements.
    pub added: usize,
    /// The number of elements with a new expiry.
    pub renewed: usize,
    /// The number of removed elements. Before the first convergence, it includes some that were
    /// never in the kernel.
    pub removed: usize,
    /// The requested elements that were refused. The list is never longer than the request.
    pub refused: Vec<Refused>,
    /// The state of the table. After [`TableState::Rebuilt`], the caller must converge at once.
    pub table: TableState,
}

/// What [`Firewall::converge`] found different and repaired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// The number of elements that were missing.
    pub added: usize,
    /// The number of elements that had a wrong expiry.
    pub renewed: usize,
    /// The number of surplus elements.
    pub removed: usize,
    /// The elements that do not fit into their set. The list is never longer than the request.
    pub refused: Vec<Refused>,
    /// The state in which the table was found.
    pub table: TableState,
}

impl Drift {
    /// Whether the kernel held exactly what was wanted.
    pub const fn is_none(&self) -> bool {
        let Self {
            added,
            renewed,
            removed,
            refused,
            table,
        } = self;
        *added == 0
            && *renewed == 0
            && *removed == 0
            && refused.is_empty()
            && matches!(table, TableState::Intact)
    }
}

/// The drops caused by one set. They include those of nftables since the table was created, and
/// those of the fast path since it was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DropCount {
    /// The set's name in the kernel.
    #[serde(deserialize_with = "set_name")]
    pub set: SetName,
    pub packets: u64,
    pub bytes: u64,
}

/// How full a set of single addresses is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetFill {
    /// The set's name in the kernel.
    #[serde(deserialize_with = "set_name")]
    pub set: SetName,
    /// The number of elements.
    pub held: usize,
    /// The maximum number of elements.
    pub size: u32,
}

/// The firewall of this host.
#[derive(Debug)]
pub struct Firewall {
    state: State,
}

/// Whether the kernel can be changed.
#[derive(Debug)]
enum State {
    Watching(WatchReason),
    Acting(Box<Kernel>),
}

impl Firewall {
    /// Takes over the table of an earlier run, with its elements, or makes one. Missing privileges
    /// are no error: the firewall then only watches, and [`Firewall::mode`] reports it. Follow with
    /// [`Firewall::converge`].
    pub fn open(layout: Layout) -> Result<Self, FirewallError> {
        if !privilege::has_net_admin().map_err(FirewallError::Capabilities)? {
            return Ok(Self::watching(WatchReason::NoCapability));
        }
        match Kernel::open(layout) {
            Ok(kernel) => Ok(Self {
                state: State::Acting(Box::new(kernel)),
            }),
            Err(error) if error.is_forbidden() => Ok(Self::watching(WatchReason::Forbidden)),
            Err(error) => Err(error),
        }
    }

    const fn watching(reason: WatchReason) -> Self {
        Self {
            state: State::Watching(reason),
        }
    }

    /// Whether and where the firewall drops packets.
    pub fn mode(&self) -> Enforcement {
        let kernel = match &self.state {
            State::Watching(reason) => return Enforcement::WatchOnly { reason: *reason },
            State::Acting(kernel) => kernel,
        };
        Enforcement::of(kernel.coverage())
    }

    /// Hooks into devices that have appeared since the last call, such as the port of a guest that
    /// was started. Returns whether there were any; the call is cheap if there are none.
    pub fn hook_new_devices(&mut self) -> Result<bool, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(false),
            State::Acting(kernel) => kernel.follow_devices(),
        }
    }

    /// Whether the table with its chain, rules and sets is as it should be. Reads no elements, and
    /// changes nothing.
    pub fn is_intact(&mut self) -> Result<bool, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(true),
            State::Acting(kernel) => kernel.is_intact(),
        }
    }

    /// The state of the fast path as of the last convergence.
    pub fn fast_path(&self) -> FastPathState {
        match &self.state {
            State::Watching(_) => FastPathState::Off,
            State::Acting(kernel) => kernel.fast_path(),
        }
    }

    /// Packets that the fast path has dropped since it was opened.
    pub fn fast_path_drops(&self) -> u64 {
        match &self.state {
            State::Watching(_) => 0,
            State::Acting(kernel) => kernel.fast_path_drops(),
        }
    }

    /// Applies changes to the kernel, batched into transactions. This is the hot path: each change
    /// takes a few microseconds.
    pub fn apply(&mut self, changes: &[Change], now: Timestamp) -> Result<Applied, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(Applied {
                added: 0,
                renewed: 0,
                removed: 0,
                refused: Vec::new(),
                table: TableState::Intact,
            }),
            State::Acting(kernel) => kernel.apply(changes, now),
        }
    }

    /// Compares the kernel with the desired contents and repairs differences: on start, every 30 s,
    /// and whenever [`Firewall::apply`] found the table gone. A provisional block stays until it
    /// ends or is lifted.
    pub fn converge(&mut self, desired: &Desired, now: Timestamp) -> Result<Drift, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(Drift {
                added: 0,
                renewed: 0,
                removed: 0,
                refused: Vec::new(),
                table: TableState::Intact,
            }),
            State::Acting(kernel) => kernel.converge(desired, now),
        }
    }

    /// Loads the next chunk of [`Desired::feeds`] into the kernel: about two milliseconds of work,
    /// so that blocks can come in between. Returns whether there is more. Nothing is loaded before
    /// [`Firewall::converge`].
    pub fn load_feeds(&mut self) -> Result<bool, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(false),
            State::Acting(kernel) => kernel.load_feeds(),
        }
    }

    /// Applies a new layout to the same table, and keeps its elements and counters.
    pub fn relayout(&mut self, layout: Layout) -> Result<TableState, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(TableState::Intact),
            State::Acting(kernel) => kernel.relayout(layout),
        }
    }

    /// Sets the address ranges that are blocked by country. They must neither overlap nor touch,
    /// and are loaded by [`Firewall::load_more_countries`]. Allowlisted and registered addresses
    /// pass.
    pub fn set_countries(&mut self, ranges: impl Iterator<Item = (IpAddr, IpAddr)>) {
        match &mut self.state {
            State::Watching(_) => {}
            State::Acting(kernel) => kernel.set_countries(ranges),
        }
    }

    /// Sets the networks of the countries that customers' rules name. They are loaded by
    /// [`Firewall::load_more_countries`]; a customer's countries apply once all of them are loaded.
    pub fn set_customer_countries(
        &mut self,
        networks: CountryNetworks,
    ) -> Result<(), FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(()),
            State::Acting(kernel) => kernel.set_customer_countries(networks),
        }
    }

    /// Loads a few more ranges of countries into the kernel, a few milliseconds' worth; returns how
    /// many are left.
    pub fn load_more_countries(&mut self) -> Result<usize, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(0),
            State::Acting(kernel) => kernel.step_countries(),
        }
    }

    /// The counters of the drop rules, in rule order; empty in watch-only mode.
    pub fn drop_counts(&mut self) -> Result<Vec<DropCount>, FirewallError> {
        match &mut self.state {
            State::Watching(_) => Ok(Vec::new()),
            State::Acting(kernel) => kernel.drops(),
        }
    }

    /// Removes this layout's table from the kernel, whichever process made it, without building it
    /// first.
    pub fn remove_table(layout: &Layout) -> Result<(), FirewallError> {
        Kernel::remove_table(layout)
    }

    /// The fill levels of the sets of single addresses, as far as this process knows; empty in
    /// watch-only mode.
    pub fn fill_levels(&mut self, now: Timestamp) -> Vec<SetFill> {
        match &mut self.state {
            State::Watching(_) => Vec::new(),
            State::Acting(kernel) => kernel.fills(now),
        }
    }

    /// Removes the table from the kernel, and every block with it. Without this call blocks outlive
    /// the process and end by themselves.
    pub fn remove(self) -> Result<(), FirewallError> {
        match self.state {
            State::Watching(_) => Ok(()),
            State::Acting(kernel) => kernel.remove(),
        }
    }
}

/// What a layout would do on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preview {
    pub mode: Enforcement,
    /// Devices on which a fast path would drop.
    pub fast_path: Vec<DeviceName>,
    /// Devices whose frames the fast path cannot read, so that only nftables drops there.
    pub without_ethernet: Vec<DeviceName>,
}

/// Previews a layout with the present devices, and changes nothing.
pub fn preview(layout: &Layout) -> Result<Preview, FirewallError> {
    let links = links().map_err(FirewallError::Devices)?;
    let coverage = Coverage::of(layout, &links);
    let has_ethernet = |name: &DeviceName| {
        links
            .iter()
            .any(|link| link.name == name.get() && link.has_ethernet)
    };
    let (fast_path, without_ethernet) = coverage
        .fast_path_devices
        .iter()
        .cloned()
        .partition(has_ethernet);
    Ok(Preview {
        mode: Enforcement::of(&coverage),
        fast_path,
        without_ethernet,
    })
}

/// Adapts a layout that names no device to this machine. If guests are behind a bridge, filtering
/// only what the host itself receives is not enough. A bridge is assumed to have guests if it has
/// an uplink, or is one of the `watched` devices.
pub fn adapt_layout(layout: Layout, watched: &[String]) -> Result<Layout, FirewallError> {
    let links = links().map_err(FirewallError::Devices)?;
    Ok(if coverage::has_guests(&links, watched) {
        layout.on_all_devices()
    } else {
        layout
    })
}

/// What a firewall of this process could do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Capability {
    /// The firewall could enforce blocks.
    Enforces {
        /// The version of `nft`.
        nft: String,
    },
    /// The firewall could only watch.
    Watches(WatchReason),
}

/// Checks what this process could do, and changes nothing.
pub fn check_capability() -> Result<Capability, FirewallError> {
    if !privilege::has_net_admin().map_err(FirewallError::Capabilities)? {
        return Ok(Capability::Watches(WatchReason::NoCapability));
    }
    Ok(Capability::Enforces {
        nft: nft::version()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<DeviceName> {
        text.split_whitespace()
            .map(|name| DeviceName::try_new(name).unwrap())
            .collect()
    }

    fn covered(text: &str) -> Vec<Covered> {
        names(text)
            .into_iter()
            .map(|device| Covered {
                device,
                ports: Vec::new(),
            })
            .collect()
    }

    #[test]
    fn the_mode_says_plainly_what_happens() {
        let check = |mode: Enforcement, expected: &str| assert_eq!(mode.to_string(), expected);
        check(
            Enforcement::Enforcing {
                devices: Vec::new(),
            },
            "enforcing on all received packets",
        );
        check(
            Enforcement::Enforcing {
                devices: covered("wan0 wan1"),
            },
            "enforcing on wan0, wan1",
        );
        check(
            Enforcement::Partial {
                devices: covered("wan0"),
                missing: names("wan1"),
                left_out: vec!["tap9".to_owned()],
            },
            "enforcing on wan0; no such device: wan1; not on tap9: the kernel takes 256 devices",
        );
        check(
            Enforcement::Partial {
                devices: Vec::new(),
                missing: names("wan1"),
                left_out: Vec::new(),
            },
            "not enforcing: no such device: wan1",
        );
        check(
            Enforcement::WatchOnly {
                reason: WatchReason::NoCapability,
            },
            "watch-only, nothing is dropped: this process lacks CAP_NET_ADMIN",
        );
    }
}
