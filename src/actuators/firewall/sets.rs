//! The names, kinds and bounds of the kernel's sets.

use log_format::event::Country;
use std::net::IpAddr;
use std::sync::LazyLock;

use projections::protection::MAX_SPARED;
use projections::protection::firewall::MAX_PAIRS;

/// The capacity of a set of dynamic blocks: about 24 MiB of kernel memory when full, and 4 MiB of
/// buckets when empty.
const BLOCKED_SIZE: u32 = 262_144;
/// The capacity of a set of blocked sources that some customer allows or has unblocked.
const PARTLY_BLOCKED_SIZE: u32 = 65_536;
/// The capacity of a set of unproven, soft-blocked sources. Forged sources can fill this set and no
/// other.
const SOFT_SIZE: u32 = 65_536;
/// The capacity of a set of provisional blocks. They last for minutes, and this host alone makes
/// them.
pub const PROVISIONAL_SIZE: u32 = 16_384;
/// The capacity of a set of single ports. Each is one phone behind an address, blocked for minutes.
const PORT_BLOCKS_SIZE: u32 = 65_536;
/// The capacity of a set of pairs of servers.
const PAIRS_SIZE: u32 = MAX_PAIRS as u32;
/// The capacity of a set of blocks at one system.
const AT_SYSTEM_SIZE: u32 = 16_384;
/// The capacity of a set of spared phones: those of the log, and as many for provisional blocks.
const SPARED_SIZE: u32 = 2 * MAX_SPARED as u32;
/// The capacity of a set of permanently denied addresses.
const DENIED_SIZE: u32 = 262_144;
/// The capacity of a set of networks, in interval ends: two for each of the 262,144 networks that
/// people may deny. Fewer may be allowed.
const NETS_SIZE: u32 = 524_288;

/// The capacity of a set of registered sources: as many as the sensors remember.
pub(super) const HOME_SIZE: u32 = 65_536;
/// The capacity of a set of countries, in interval ends. The largest country has 200,000, and no
/// choice of countries has more than twice that.
const COUNTRIES_SIZE: u32 = 524_288;

/// The maximum number of probes at once. A self-test of this host makes one or two, for seconds.
const PROBE_SIZE: u32 = 64;
/// The maximum number of telephone systems at which unknown sources are rate-limited at once.
pub(super) const FLOODED_SIZE: u32 = 1_024;

/// The maximum number of sources whose rate is tracked. A source is forgotten after ten silent
/// minutes.
const METER_SIZE: u32 = 65_536;

/// The purpose of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum List {
    /// Single source ports that a self-test of this host drops for seconds, whatever the other
    /// lists say.
    Probe,
    /// Networks that are never dropped.
    AllowedNets,
    /// Single addresses on the denylist.
    Denied,
    /// Networks on the denylist.
    DeniedNets,
    /// Networks of IPv6, dropped for a time; those of IPv4 have no set.
    BlockedNets,
    /// Single ports of addresses, dropped on SIP ports for a time.
    PortBlocks,
    /// Addresses that the cluster has blocked for a time.
    Blocked,
    /// Blocked or provisionally blocked addresses that some customer lets through to its systems.
    /// They have their own set, so that other blocked sources are dropped before the customers'
    /// rules are evaluated.
    PartlyBlocked,
    /// The networks of a country that a customer names; `None`: those of all countries. These sets
    /// exist only while they are needed.
    OfCountry(Option<Country>),
    /// Addresses that this host has blocked by itself, until the cluster has decided.
    Provisional,
    /// Addresses that are dropped on SIP ports only, for a time.
    Soft,
    /// Sources that are dropped at one destination, for a time.
    Pairs,
    /// Sources that are dropped on the SIP ports of one destination.
    SoftPairs,
    /// Single source ports that are dropped on the SIP ports of one destination.
    PairPorts,
    /// Single ports of sources, dropped at one system on SIP of every transport.
    SystemPorts,
    /// Sources whose SIP is dropped at one system, except from the ports in [`List::SparedPhones`].
    /// For IPv6 a source is a /64.
    AroundPhones,
    /// Address, system and port of the phones that [`List::AroundPhones`] lets through.
    SparedPhones,
    /// Single addresses from feeds, perhaps a million.
    Feeds,
    /// Networks from feeds.
    FeedNets,
    /// Registered sources, which are exempt from countries and feeds for a time.
    Home,
    /// Networks of blocked countries.
    Countries,
    /// Protected addresses at which unknown sources are rate-limited for a time.
    Flooded,
}

impl List {
    /// The list that must have elements (be *awake*) for this one to get rules; `None` if it always
    /// has rules.
    pub(super) const fn woken_with(self) -> Option<Self> {
        match self {
            Self::Probe | Self::Flooded | Self::PartlyBlocked => Some(self),
            Self::Pairs | Self::SoftPairs | Self::PairPorts => Some(Self::Pairs),
            Self::AllowedNets
            | Self::Denied
            | Self::DeniedNets
            | Self::BlockedNets
            | Self::PortBlocks => None,
            Self::Blocked | Self::Provisional | Self::Soft | Self::Feeds | Self::FeedNets => None,
            Self::Home | Self::Countries | Self::OfCountry(_) => None,
            Self::SystemPorts | Self::AroundPhones | Self::SparedPhones => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub(super) const ALL: [Self; 2] = [Self::V4, Self::V6];

    /// The family of an address.
    pub(super) const fn of(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(_) => Self::V4,
            IpAddr::V6(_) => Self::V6,
        }
    }

    pub(super) const fn address_bytes(self) -> u32 {
        match self {
            Self::V4 => 4,
            Self::V6 => 16,
        }
    }

    /// The highest address as a number.
    pub(super) const fn last(self) -> u128 {
        match self {
            Self::V4 => u32::MAX as u128,
            Self::V6 => u128::MAX,
        }
    }
}

/// The type of a set's elements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ElementType {
    /// Single addresses with a timeout.
    TimedAddresses,
    /// Addresses with a port, and with a timeout.
    TimedPorts,
    /// Pairs of source and destination, with a timeout.
    TimedPairs,
    /// Pairs of source and destination with a source port, and with a timeout.
    TimedPairPorts,
    /// Single addresses without a timeout.
    Addresses,
    /// Ranges of addresses without a timeout.
    Ranges,
}

impl ElementType {
    /// Whether a key has a destination behind its address.
    pub(super) const fn has_destination(self) -> bool {
        matches!(self, Self::TimedPairs | Self::TimedPairPorts)
    }

    /// Whether a key ends with a port.
    pub(super) const fn has_port(self) -> bool {
        matches!(self, Self::TimedPorts | Self::TimedPairPorts)
    }
}

/// One set in the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SetId {
    pub(super) list: List,
    pub(super) family: Family,
}

impl SetId {
    /// Every set, in rule order. Probes precede the allowlist, which contains this host's own
    /// addresses. Of the sets that drop, those with the cluster's blocks come first: floods come
    /// from blocked sources, and each earlier rule adds to the cost of every packet.
    pub(super) const ALL: [Self; 41] = [
        Self::new(List::Probe, Family::V4),
        Self::new(List::Probe, Family::V6),
        Self::new(List::AllowedNets, Family::V4),
        Self::new(List::AllowedNets, Family::V6),
        Self::new(List::Blocked, Family::V4),
        Self::new(List::Blocked, Family::V6),
        Self::new(List::Provisional, Family::V4),
        Self::new(List::Provisional, Family::V6),
        Self::new(List::Denied, Family::V4),
        Self::new(List::Denied, Family::V6),
        Self::new(List::DeniedNets, Family::V4),
        Self::new(List::DeniedNets, Family::V6),
        Self::new(List::PartlyBlocked, Family::V4),
        Self::new(List::PartlyBlocked, Family::V6),
        Self::new(List::BlockedNets, Family::V6),
        Self::new(List::PortBlocks, Family::V4),
        Self::new(List::PortBlocks, Family::V6),
        Self::new(List::Soft, Family::V4),
        Self::new(List::Soft, Family::V6),
        Self::new(List::Pairs, Family::V4),
        Self::new(List::Pairs, Family::V6),
        Self::new(List::SoftPairs, Family::V4),
        Self::new(List::SoftPairs, Family::V6),
        Self::new(List::PairPorts, Family::V4),
        Self::new(List::PairPorts, Family::V6),
        Self::new(List::SystemPorts, Family::V4),
        Self::new(List::SystemPorts, Family::V6),
        Self::new(List::SparedPhones, Family::V4),
        Self::new(List::SparedPhones, Family::V6),
        Self::new(List::AroundPhones, Family::V4),
        Self::new(List::AroundPhones, Family::V6),
        Self::new(List::Feeds, Family::V4),
        Self::new(List::Feeds, Family::V6),
        Self::new(List::FeedNets, Family::V4),
        Self::new(List::FeedNets, Family::V6),
        Self::new(List::Home, Family::V4),
        Self::new(List::Home, Family::V6),
        Self::new(List::Countries, Family::V4),
        Self::new(List::Countries, Family::V6),
        Self::new(List::Flooded, Family::V4),
        Self::new(List::Flooded, Family::V6),
    ];

    /// The set of a list and a family.
    pub(super) const fn new(list: List, family: Family) -> Self {
        Self { list, family }
    }

    /// The set's name in the kernel; its drop counter has the same name.
    pub(super) fn name(self) -> &'static str {
        match (self.list, self.family) {
            (List::OfCountry(country), family) => name_of_country(country, family),
            (List::PartlyBlocked, Family::V4) => "partly_blocked4",
            (List::PartlyBlocked, Family::V6) => "partly_blocked6",
            (List::Probe, Family::V4) => "probe4",
            (List::Probe, Family::V6) => "probe6",
            (List::AllowedNets, Family::V4) => "allowed_nets4",
            (List::AllowedNets, Family::V6) => "allowed_nets6",
            (List::Denied, Family::V4) => "denied4",
            (List::Denied, Family::V6) => "denied6",
            (List::DeniedNets, Family::V4) => "denied_nets4",
            (List::DeniedNets, Family::V6) => "denied_nets6",
            (List::BlockedNets, Family::V4) => "blocked_nets4",
            (List::BlockedNets, Family::V6) => "blocked_nets6",
            (List::PortBlocks, Family::V4) => "narrow4",
            (List::PortBlocks, Family::V6) => "narrow6",
            (List::Blocked, Family::V4) => "blocked4",
            (List::Blocked, Family::V6) => "blocked6",
            (List::Provisional, Family::V4) => "provisional4",
            (List::Provisional, Family::V6) => "provisional6",
            (List::Soft, Family::V4) => "soft4",
            (List::Soft, Family::V6) => "soft6",
            (List::Pairs, Family::V4) => "pairs4",
            (List::Pairs, Family::V6) => "pairs6",
            (List::SoftPairs, Family::V4) => "soft_pairs4",
            (List::SoftPairs, Family::V6) => "soft_pairs6",
            (List::PairPorts, Family::V4) => "narrow_pairs4",
            (List::PairPorts, Family::V6) => "narrow_pairs6",
            (List::SystemPorts, Family::V4) => "system_ports4",
            (List::SystemPorts, Family::V6) => "system_ports6",
            (List::AroundPhones, Family::V4) => "around_phones4",
            (List::AroundPhones, Family::V6) => "around_phones6",
            (List::SparedPhones, Family::V4) => "spared_phones4",
            (List::SparedPhones, Family::V6) => "spared_phones6",
            (List::Feeds, Family::V4) => "feeds4",
            (List::Feeds, Family::V6) => "feeds6",
            (List::FeedNets, Family::V4) => "feed_nets4",
            (List::FeedNets, Family::V6) => "feed_nets6",
            (List::Home, Family::V4) => "home4",
            (List::Home, Family::V6) => "home6",
            (List::Countries, Family::V4) => "countries4",
            (List::Countries, Family::V6) => "countries6",
            (List::Flooded, Family::V4) => "flooded4",
            (List::Flooded, Family::V6) => "flooded6",
        }
    }

    pub(super) const fn element_type(self) -> ElementType {
        match self.list {
            List::AllowedNets
            | List::DeniedNets
            | List::BlockedNets
            | List::FeedNets
            | List::Countries => ElementType::Ranges,
            List::OfCountry(_) => ElementType::Ranges,
            List::PartlyBlocked => ElementType::TimedAddresses,
            List::Denied | List::Feeds => ElementType::Addresses,
            List::Probe | List::PortBlocks => ElementType::TimedPorts,
            List::Pairs | List::SoftPairs | List::AroundPhones => ElementType::TimedPairs,
            List::PairPorts | List::SystemPorts | List::SparedPhones => ElementType::TimedPairPorts,
            List::Blocked | List::Provisional | List::Soft | List::Home | List::Flooded => {
                ElementType::TimedAddresses
            }
        }
    }

    /// Whether this process keeps a copy of the set's elements, and reads them back from the
    /// kernel. Feeds have too many.
    pub(super) const fn is_mirrored(self) -> bool {
        !matches!(self.list, List::Feeds) && !matches!(self.element_type(), ElementType::Ranges)
    }

    /// The length of a key in bytes. A port takes four, since the kernel pads each part of a key.
    pub(super) const fn key_bytes(self) -> u32 {
        let address = self.family.address_bytes();
        match self.element_type() {
            ElementType::TimedPorts => address + 4,
            ElementType::TimedPairs => 2 * address,
            ElementType::TimedPairPorts => 2 * address + 4,
            ElementType::TimedAddresses | ElementType::Addresses | ElementType::Ranges => address,
        }
    }

    /// The set's capacity, beyond which the kernel refuses elements. 0 means no limit, and no
    /// memory is taken in advance.
    pub(super) const fn size(self) -> u32 {
        match self.list {
            List::Feeds => 0,
            List::AllowedNets | List::DeniedNets | List::BlockedNets | List::FeedNets => NETS_SIZE,
            List::Denied => DENIED_SIZE,
            List::PortBlocks => PORT_BLOCKS_SIZE,
            List::Blocked => BLOCKED_SIZE,
            List::PartlyBlocked => PARTLY_BLOCKED_SIZE,
            List::Provisional => PROVISIONAL_SIZE,
            List::Soft => SOFT_SIZE,
            List::Pairs | List::SoftPairs | List::PairPorts => PAIRS_SIZE,
            List::SystemPorts | List::AroundPhones => AT_SYSTEM_SIZE,
            List::SparedPhones => SPARED_SIZE,
            List::Home => HOME_SIZE,
            List::Countries | List::OfCountry(_) => COUNTRIES_SIZE,
            List::Probe => PROBE_SIZE,
            List::Flooded => FLOODED_SIZE,
        }
    }
}

/// The name of a country's set, such as `partitions_de4`.
fn name_of_country(country: Option<Country>, family: Family) -> &'static str {
    static NAMES: LazyLock<Vec<[String; 2]>> = LazyLock::new(|| {
        let codes =
            ('a'..='z').flat_map(|first| ('a'..='z').map(move |second| format!("{first}{second}")));
        let codes = codes.chain(["known".to_owned()]);
        codes
            .map(|code| [4, 6].map(|version| format!("partitions_{code}{version}")))
            .collect()
    });
    let index = country.map(<[u8; 2]>::from).map(|letters| {
        letters.iter().fold(0, |index, letter| {
            index * 26 + usize::from(letter.saturating_sub(b'A'))
        })
    });
    let Some([v4, v6]) = index.and_then(|index| NAMES.get(index)).or(NAMES.last()) else {
        return "";
    };
    if family == Family::V4 { v4 } else { v6 }
}

/// The traffic that is rate-limited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MeterKind {
    Tftp,
    Dns,
    /// SIP over UDP that unknown sources send to a flooded address, all of them together.
    UnknownSources,
}

/// A set that a rule fills by itself, with the rate of each source or target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Meter {
    pub(super) meter_kind: MeterKind,
    pub(super) family: Family,
}

impl Meter {
    pub(super) const ALL: [Self; 6] = [
        Self {
            meter_kind: MeterKind::Tftp,
            family: Family::V4,
        },
        Self {
            meter_kind: MeterKind::Tftp,
            family: Family::V6,
        },
        Self {
            meter_kind: MeterKind::Dns,
            family: Family::V4,
        },
        Self {
            meter_kind: MeterKind::Dns,
            family: Family::V6,
        },
        Self {
            meter_kind: MeterKind::UnknownSources,
            family: Family::V4,
        },
        Self {
            meter_kind: MeterKind::UnknownSources,
            family: Family::V6,
        },
    ];

    /// The set's name in the kernel; its drop counter has the same name.
    pub(super) const fn name(self) -> &'static str {
        match (self.meter_kind, self.family) {
            (MeterKind::Tftp, Family::V4) => "tftp4",
            (MeterKind::Tftp, Family::V6) => "tftp6",
            (MeterKind::Dns, Family::V4) => "dns4",
            (MeterKind::Dns, Family::V6) => "dns6",
            (MeterKind::UnknownSources, Family::V4) => "strangers4",
            (MeterKind::UnknownSources, Family::V6) => "strangers6",
        }
    }

    /// The maximum number of rates in the set.
    pub(super) const fn size(self) -> u32 {
        match self.meter_kind {
            MeterKind::Tftp | MeterKind::Dns => METER_SIZE,
            MeterKind::UnknownSources => FLOODED_SIZE,
        }
    }
}
