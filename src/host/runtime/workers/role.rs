//! The roles of workers, and the capabilities that each needs.

use std::fmt;

use config::{Config, SensorConfig};
use rustix::thread::CapabilitySet as Set;

/// What a worker does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WorkerRole {
    /// Finds attacks in the packets of this device.
    Sensor(String),
    /// Finds attacks on a bridge with a tunnel, which the host names later. The number
    /// distinguishes these workers.
    Bridge(usize),
    /// Finds attacks in a capture that the host has opened.
    Playback,
    /// Finds attacks in the reports of telephone systems, on a socket that the host has bound.
    Reports,
    /// Looks for the requests of a self-test on this device.
    Selftest(String),
    /// Changes the table of this name in nftables, and the XDP program.
    Firewall(String),
    /// Ends the open connections of blocked sources.
    Flows,
    /// Names the programs that listen on SIP ports.
    Survey,
}

impl WorkerRole {
    /// The most bridges with a tunnel that one host watches.
    pub(crate) const MAX_BRIDGES: usize = 256;

    /// The number by which a launcher that was started with `roles` identifies this role.
    pub(super) fn number_among(&self, roles: &[Self]) -> Option<usize> {
        let (listed, offset) = if let Self::Bridge(offset) = self {
            (&Self::Bridge(0), *offset)
        } else {
            (self, 0)
        };
        Some(roles.iter().position(|role| role == listed)? + offset)
    }

    /// The role with this number.
    pub(super) fn from_number(roles: &[Self], number: usize) -> Option<&Self> {
        roles.get(number).or(roles
            .last()
            .filter(|last| **last == Self::Bridge(0) && number < roles.len() + Self::MAX_BRIDGES))
    }

    /// The roles that a host with this configuration may need.
    pub(super) fn all_needed_by(config: &Config) -> Vec<Self> {
        let mut roles = vec![Self::Survey];
        match &config.sensor {
            SensorConfig::Devices(devices) => {
                roles.extend(devices.iter().cloned().map(Self::Sensor))
            }
            SensorConfig::Playback(_) => roles.push(Self::Playback),
            SensorConfig::Off => {}
        }
        roles.extend(config.hep.as_ref().map(|_| Self::Reports));
        if config.firewall.enabled {
            roles.extend([Self::Firewall(config.firewall.table.clone()), Self::Flows]);
        }
        roles.extend(tested_devices(config).iter().cloned().map(Self::Selftest));
        // This role must come last, since all higher numbers also mean a bridge.
        if matches!(config.sensor, SensorConfig::Devices(_)) {
            roles.push(Self::Bridge(0));
        }
        roles
    }

    /// The capabilities with which the worker starts. It uses them to raise its priority and to
    /// open its capture, and then keeps only those of [`Self::kept_capabilities`].
    pub(super) fn start_capabilities(&self) -> Set {
        self.kept_capabilities()
            | match self {
                Self::Sensor(_) | Self::Bridge(_) => Set::NET_RAW | Set::SYS_NICE,
                Self::Selftest(_) => Set::NET_RAW,
                Self::Firewall(_) => Set::SYS_NICE,
                Self::Playback | Self::Reports | Self::Flows | Self::Survey => Set::empty(),
            }
    }

    pub(super) fn kept_capabilities(&self) -> Set {
        match self {
            Self::Sensor(_)
            | Self::Bridge(_)
            | Self::Playback
            | Self::Reports
            | Self::Selftest(_) => Set::empty(),
            Self::Firewall(_) => Set::NET_ADMIN | Set::BPF | Set::PERFMON,
            Self::Flows => Set::NET_ADMIN,
            // Root needs these to see the open files of other users' programs.
            Self::Survey => Set::SYS_PTRACE | Set::DAC_READ_SEARCH,
        }
    }

    /// The role as one argument, such as `sensor=eth0`.
    pub(super) fn argument(&self) -> String {
        self.to_string().replacen(' ', "=", 1)
    }

    pub(crate) fn from_argument(argument: &str) -> Option<Self> {
        let (name, subject) = argument.split_once('=').unwrap_or((argument, ""));
        let subject = || subject.to_owned();
        let named = [
            Self::Sensor(subject()),
            Self::Selftest(subject()),
            Self::Firewall(subject()),
        ];
        let plain = [
            Self::Bridge(0),
            Self::Playback,
            Self::Reports,
            Self::Flows,
            Self::Survey,
        ];
        named
            .into_iter()
            .chain(plain)
            .find(|role| role.name() == name && role.argument() == argument)
    }

    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Sensor(_) => "sensor",
            Self::Bridge(_) => "bridge",
            Self::Playback => "playback",
            Self::Reports => "hep",
            Self::Selftest(_) => "selftest",
            Self::Firewall(_) => "firewall",
            Self::Flows => "flows",
            Self::Survey => "survey",
        }
    }
}

impl fmt::Display for WorkerRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sensor(subject) | Self::Selftest(subject) | Self::Firewall(subject) => {
                write!(f, "{} {subject}", self.name())
            }
            Self::Bridge(_) | Self::Playback | Self::Reports | Self::Flows | Self::Survey => {
                f.write_str(self.name())
            }
        }
    }
}

/// The devices through which the requests of a self-test pass.
pub(crate) fn tested_devices(config: &Config) -> &[String] {
    match &config.sensor {
        SensorConfig::Devices(devices) => devices,
        SensorConfig::Playback(_) | SensorConfig::Off if config.firewall.enabled => {
            &config.firewall.devices
        }
        SensorConfig::Playback(_) | SensorConfig::Off => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_is_read_back_from_its_argument() {
        for role in [
            WorkerRole::Sensor("eth0.7".to_owned()),
            WorkerRole::Firewall("palisade".to_owned()),
            WorkerRole::Reports,
        ] {
            assert_eq!(WorkerRole::from_argument(&role.argument()), Some(role));
        }
        for bad in ["", "sensor", "flows=eth0", "shell=sh"] {
            assert_eq!(WorkerRole::from_argument(bad), None, "{bad}");
        }
    }
}
