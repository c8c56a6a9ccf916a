//! The options of a server, declared in one macro table. Events, commands and the engine service
//! carry the same list, so a new option needs no new schema and no new command.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::named::named;
use super::{
    AddressFilter, AllowedAddresses, AlwaysCalled, BackupTarget, Country, HealthCheckSetting,
    HomeCountry, InboundPorts, OtherServers, OwnFailover, Reachability, ReplicationInterval,
    ServerSpec, Swap, TollStop, TrunkPrefixes, Trunks,
};
use crate::ids::{Level, ServerId};

macro_rules! server_options {
    ($( $(#[$about:meta])* $variant:ident($value:ty) = $name:ident, level $level:literal; )+) => {
        /// An option of a server, with its value.
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename = "VpsOption")]
        pub enum ServerOption {
            $( $(#[$about])* $variant($value), )+
        }

        impl ServerOption {
            /// The name in API, console and command line.
            pub const fn name(&self) -> &'static str {
                match self { $( Self::$variant(_) => stringify!($name), )+ }
            }

            /// The log format level that the cluster must reach before this option can be used.
            pub const fn level(&self) -> Level {
                match self { $( Self::$variant(_) => Level::new($level), )+ }
            }

            /// Whether the option has its default value. Setting the default removes the option
            /// from a server's list.
            pub fn is_default(&self) -> bool {
                match self { $( Self::$variant(value) => *value == <$value>::default(), )+ }
            }

            $(
                /// The value of this option in a list, if it is set.
                pub fn $name(options: &[Self]) -> Option<&$value> {
                    match options.iter().find(|option| option.name() == stringify!($name)) {
                        Some(Self::$variant(value)) => Some(value),
                        _ => None,
                    }
                }
            )+
        }

        impl Display for ServerOption {
            fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
                match self { $( Self::$variant(value) => value.fmt(out), )+ }
            }
        }
    };
}

// Add new options only at the end: the log encodes an option by its position.
server_options! {
    /// The server's CPU limit, as a number of processors.
    Cpus(Cpus) = cpus, level 7;
    /// The guest's time zone, such as `Europe/Berlin`.
    TimeZone(String) = time_zone, level 8;
    /// The size limit of a container's files; 0: as much as its pool can spare. For a virtual
    /// machine, the size of its disk; 0: that of its image.
    Disk(u64) = disk_bytes, level 9;
    /// The limit on a container's processes and threads; 0: the default.
    Processes(u32) = processes, level 9;
    /// The swap that the server may use.
    Swap(Swap) = swap_bytes, level 9;
    /// The limit in MB/s on the server's reads, and separately on its writes; 0: no limit.
    Io(u32) = io_mbps, level 9;
    /// The limit in Mbit/s for each NIC, in each direction; 0: no limit.
    Bandwidth(u32) = bandwidth_mbps, level 9;
    /// What happens to packets that the server sends with a foreign address.
    AddressFilter(AddressFilter) = address_filter, level 9;
    /// Additional source addresses that the server may use.
    AllowedAddresses(AllowedAddresses) = allowed_addresses, level 9;
    /// How the server's host checks that it serves.
    Check(HealthCheckSetting) = check, level 10;
    /// Whether the server is restarted when it stays silent.
    RestartWhenSilent(bool) = restart_when_silent, level 10;
    /// The server's rank in a failover and at a boot of its host: a higher one comes first.
    Priority(u32) = priority, level 11;
    /// Whether a virtual machine boots by UEFI, and not by a BIOS.
    Uefi(bool) = uefi, level 13;
    /// The name or the path of the ISO in the drive of a virtual machine; empty: it has none.
    Iso(String) = iso, level 14;
    /// Whether the server may send SIP requests to others than its own phones, such as carriers.
    Trunks(Trunks) = trunks, level 16;
    /// How often the server is copied to another host.
    CopyEvery(ReplicationInterval) = copy_every, level 16;
    /// Whether the server fails over.
    Failover(OwnFailover) = failover, level 16;
    /// Where the server is backed up.
    Backup(BackupTarget) = backup, level 16;
    /// The servers that must not run on the same host as this one.
    ApartFrom(OtherServers) = apart_from, level 16;
    /// The servers that must run on the same host as this one.
    TogetherWith(OtherServers) = together_with, level 16;
    /// The processor that a virtual machine sees.
    CpuModel(CpuModel) = cpu_model, level 16;
    /// The server's forwards and the names of its certificate.
    Reachability(Reachability) = reachability, level 17;
    /// Whether the server's calls to foreign and premium numbers are stopped.
    HomeOnly(bool) = home_only, level 17;
    /// The country in which the server's calls are domestic.
    HomeCountry(HomeCountry) = home_country, level 17;
    /// The countries that the server may always call.
    AlwaysCall(AlwaysCalled) = always_call, level 17;
    /// Who may reach which of the server's ports.
    Ports(InboundPorts) = ports, level 18;
    /// The prefixes that the server puts before the numbers that it sends to its carriers.
    TrunkPrefixes(TrunkPrefixes) = trunk_prefixes, level 18;
    /// The destinations that are barred for the server after a burst of calls.
    TollStop(TollStop) = toll_stop, level 18;
}

impl ServerOption {
    /// Whether the option concerns which numbers the server may call.
    pub const fn is_about_toll_fraud(&self) -> bool {
        matches!(
            self,
            Self::HomeOnly(_) | Self::HomeCountry(_) | Self::AlwaysCall(_)
        ) || matches!(self, Self::TrunkPrefixes(_) | Self::TollStop(_))
    }

    /// Whether the option concerns the server's replication, backups, failover or placement.
    pub const fn is_about_safety(&self) -> bool {
        matches!(
            self,
            Self::CopyEvery(_)
                | Self::Failover(_)
                | Self::Backup(_)
                | Self::ApartFrom(_)
                | Self::TogetherWith(_)
        )
    }
}

impl ServerSpec {
    /// Sets an option, replacing its former value.
    pub fn set(&mut self, option: ServerOption) {
        self.options.retain(|other| other.name() != option.name());
        if !option.is_default() {
            self.options.push(option);
        }
        self.options.sort();
    }

    /// The server's rank in a failover and at a boot of its host: a higher one comes first.
    pub fn priority(&self) -> u32 {
        ServerOption::priority(&self.options)
            .copied()
            .unwrap_or_default()
    }

    /// Whether the server may send SIP requests to others than its own phones, such as carriers.
    pub fn trunks(&self) -> Trunks {
        ServerOption::trunks(&self.options)
            .copied()
            .unwrap_or_default()
    }

    /// Whether the server's calls to foreign and premium numbers are stopped.
    pub fn is_home_only(&self) -> bool {
        ServerOption::home_only(&self.options).is_some()
    }

    /// The destinations that are barred for the server after a burst of calls.
    pub fn toll_stop(&self) -> Option<&TollStop> {
        ServerOption::toll_stop(&self.options)
    }

    /// Whether any of the server's calls are stopped because of their destination.
    pub fn stops_toll_fraud(&self) -> bool {
        self.is_home_only() || self.toll_stop().is_some()
    }

    /// The dialling prefixes that a user has set for the server's trunks.
    pub fn trunk_prefixes(&self) -> &[String] {
        ServerOption::trunk_prefixes(&self.options).map_or(&[], |prefixes| &prefixes.0)
    }

    /// The home country that a user has set for the server.
    pub fn home_country(&self) -> Option<Country> {
        ServerOption::home_country(&self.options)?.0
    }

    /// The countries that the server may always call, not counting its customer's.
    pub fn always_call(&self) -> &[Country] {
        ServerOption::always_call(&self.options).map_or(&[], |countries| &countries.0)
    }

    /// How often the server is copied to another host.
    pub fn copy_every(&self) -> ReplicationInterval {
        ServerOption::copy_every(&self.options)
            .copied()
            .unwrap_or_default()
    }

    /// Whether the server fails over.
    pub fn failover(&self) -> OwnFailover {
        ServerOption::failover(&self.options)
            .copied()
            .unwrap_or_default()
    }

    /// Where the server is backed up.
    pub fn backup(&self) -> &BackupTarget {
        ServerOption::backup(&self.options).unwrap_or(&BackupTarget::Default)
    }

    /// The servers that this server's own option names as those that must not share its host.
    pub fn apart_from(&self) -> &[ServerId] {
        ServerOption::apart_from(&self.options).map_or(&[], |others| &others.0)
    }

    /// The servers that this server's own option names as those that must share its host.
    pub fn together_with(&self) -> &[ServerId] {
        ServerOption::together_with(&self.options).map_or(&[], |others| &others.0)
    }

    /// The options that the engine service applies. The others are not passed to it.
    pub fn engine_options(&self) -> impl Iterator<Item = &ServerOption> {
        let is_applied_by_host = |option: &ServerOption| {
            matches!(
                option,
                ServerOption::Check(_)
                    | ServerOption::RestartWhenSilent(_)
                    | ServerOption::Priority(_)
            ) || matches!(option, ServerOption::Reachability(_))
                || option.is_about_safety()
                || (option.is_about_toll_fraud() && !self.stops_toll_fraud())
        };
        self.options
            .iter()
            .filter(move |option| !is_applied_by_host(option))
    }
}

named! {
    /// The processor that a virtual machine sees. The named models are in the order of their age.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
    pub enum CpuModel {
        /// The model that the machine's volume names.
        #[default]
        Kept = "kept",
        /// The host's processor, with all features.
        Host = "host",
        /// QEMU's basic model.
        Qemu64 = "qemu64",
        /// Level 2 of the x86-64 architecture, with AES.
        V2 = "x86-64-v2",
        /// Level 3, which has AVX2.
        V3 = "x86-64-v3",
    }
}

impl Display for CpuModel {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

/// A number of processors, in hundredths; 0 is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Cpus(pub u32);

impl Cpus {
    /// The upper limit, 1,024 processors, which is more than any host has.
    pub const MAX: Self = Self(1_024 * 100);

    /// The number of processors, if it has no fraction.
    pub const fn whole(self) -> Option<u32> {
        if self.0.is_multiple_of(100) {
            Some(self.0 / 100)
        } else {
            None
        }
    }

    /// The number of processors as a decimal number, such as 1.5, for JSON.
    pub fn to_decimal(self) -> f64 {
        f64::from(self.0) / 100.0
    }
}

impl Display for Cpus {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        self.to_decimal().fmt(out)
    }
}

/// The error for text that is not a valid number of processors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("use a number of processors from 0.01 to 1024, such as 2 or 1.5, or 0 for no limit")]
pub struct ParseCpusError;

impl FromStr for Cpus {
    type Err = ParseCpusError;

    fn from_str(text: &str) -> Result<Self, ParseCpusError> {
        let (whole, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
        let is_number = [whole, fraction]
            .concat()
            .bytes()
            .map(|byte| byte.is_ascii_digit())
            .min()
            == Some(true);
        let fraction = fraction.trim_end_matches('0');
        let hundredths = format!("{whole}{fraction:0<2}").parse().ok().map(Self);
        hundredths
            .filter(|cpus| is_number && fraction.len() <= 2 && *cpus <= Self::MAX)
            .ok_or(ParseCpusError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processors_are_read_to_a_hundredth_and_written_without_noughts() {
        let valid_cases = [
            ("1.5", "1.5"),
            (" 2 ", "2"),
            ("2.000", "2"),
            (".07", "0.07"),
            ("0", "0"),
            ("1024", "1024"),
        ];
        for (input, expected) in valid_cases {
            assert_eq!(input.parse::<Cpus>().unwrap().to_string(), expected);
        }
        for invalid in [
            "",
            ".",
            "-1",
            "+1",
            "1,5",
            "0.001",
            "1024.01",
            "1e3",
            "1.2.3",
            "NaN",
            "99999999999",
            "٣",
        ] {
            assert_eq!(invalid.parse::<Cpus>(), Err(ParseCpusError), "{invalid}");
        }
    }
}
