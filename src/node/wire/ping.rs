//! What a host reports about itself with every ping.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Country, FileDigest};
use log_format::ids::{HostId, Level, LogIndex};
use log_format::time::Timestamp;
use projections::cluster::host_status::{
    Danger, DiskState, DropDelay, FirewallMode, FirewallStatus, GeoStatus, HostStatus,
    ReportsStatus, SensorStatus,
};
use projections::common::AlertKind;
use protobuf::Message;

use super::{bytes_of, proto};

/// What a host reports about itself with every ping.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ping {
    /// The last entry that the host has applied.
    pub applied: LogIndex,
    /// The last entry that the host knows to be committed.
    pub commit: LogIndex,
    /// Whether the host lacks old chapters of the log, or has yet to check them.
    pub lacks_chapters: bool,
    pub status: HostStatus,
}

impl Ping {
    pub fn encode(self) -> Vec<u8> {
        let Self {
            applied,
            commit,
            lacks_chapters,
            status,
        } = self;
        let HostStatus {
            version,
            kernel,
            enforced,
            firewall:
                FirewallStatus {
                    mode,
                    reason,
                    provisional,
                },
            sensor:
                SensorStatus {
                    source,
                    packets,
                    sip_messages,
                    malformed,
                    dropped,
                },
            reports,
            drop_delay,
            geo:
                GeoStatus {
                    database,
                    problem,
                    registered,
                },
            disk,
            authority,
            level,
            is_disk_filling,
            misses_renewals,
            dangers,
        } = status;
        let mut message = proto::HostStatus::new();
        message.set_applied(applied.get());
        message.set_commit(commit.get());
        message.set_lacks_chapters(lacks_chapters);
        message.set_version(version);
        message.set_kernel(kernel);
        message.set_enforced(enforced.get());
        message.set_firewall(match mode {
            FirewallMode::Off => proto::HostStatus_Firewall::OFF,
            FirewallMode::Enforcing => proto::HostStatus_Firewall::ENFORCING,
            FirewallMode::WatchOnly => proto::HostStatus_Firewall::WATCH_ONLY,
            FirewallMode::Failing => proto::HostStatus_Firewall::FAILING,
        });
        message.set_firewall_detail(reason);
        message.set_provisional(provisional);
        message.set_sensor_source(source);
        message.set_packets(packets);
        message.set_sip_messages(sip_messages);
        message.set_malformed(malformed);
        message.set_dropped(dropped);
        if let Some(ReportsStatus {
            listen,
            received,
            last_at,
            systems,
        }) = reports
        {
            message.set_reports_listen(listen.to_string());
            message.set_reports_received(received);
            message.set_last_report_at(last_at.map_or(0, Timestamp::nanos));
            message.set_reported_systems(systems.into_iter().map(octets).collect());
        }
        if let Some(DropDelay { p50, p99 }) = drop_delay {
            message.set_drop_delay_p50(microseconds(p50));
            message.set_drop_delay_p99(microseconds(p99));
        }
        if let Some((digest, built_at)) = database {
            message.set_geo_database(digest.get().to_vec());
            message.set_geo_built_at(built_at.nanos());
        }
        message.set_geo_problem(problem);
        let registered = registered
            .into_iter()
            .map(|(country, count)| (country.to_string(), count));
        message.set_registered(registered.collect());
        message.set_is_disk_low(disk == DiskState::Low);
        message.set_authority(
            authority
                .map(|authority| authority.to_vec())
                .unwrap_or_default(),
        );
        message.set_level(level.get());
        message.set_is_disk_filling(is_disk_filling);
        message.set_misses_renewals(misses_renewals);
        message.set_alerts(dangers.into_iter().map(danger_message).collect());
        bytes_of(&message)
    }

    /// `None` if the bytes are not a valid message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut message = proto::HostStatus::parse_from_bytes(bytes).ok()?;
        let status = HostStatus {
            version: message.take_version(),
            kernel: message.take_kernel(),
            enforced: LogIndex::new(message.get_enforced()),
            firewall: FirewallStatus {
                mode: match message.get_firewall() {
                    proto::HostStatus_Firewall::OFF => FirewallMode::Off,
                    proto::HostStatus_Firewall::ENFORCING => FirewallMode::Enforcing,
                    proto::HostStatus_Firewall::WATCH_ONLY => FirewallMode::WatchOnly,
                    proto::HostStatus_Firewall::FAILING => FirewallMode::Failing,
                },
                reason: message.take_firewall_detail(),
                provisional: message.get_provisional(),
            },
            sensor: SensorStatus {
                source: message.take_sensor_source(),
                packets: message.get_packets(),
                sip_messages: message.get_sip_messages(),
                malformed: message.get_malformed(),
                dropped: message.get_dropped(),
            },
            reports: decode_reports(&message),
            drop_delay: decode_drop_delay(&message),
            geo: decode_geo(&mut message),
            disk: if message.get_is_disk_low() {
                DiskState::Low
            } else {
                DiskState::Ample
            },
            authority: message.get_authority().try_into().ok(),
            level: Level::new(message.get_level()),
            is_disk_filling: message.get_is_disk_filling(),
            misses_renewals: message.get_misses_renewals(),
            dangers: message
                .take_alerts()
                .into_iter()
                .take(Danger::MAX_PER_HOST)
                .filter_map(decode_danger)
                .collect(),
        };
        let applied = LogIndex::new(message.get_applied());
        let commit = LogIndex::new(message.get_commit());
        Some(Self {
            applied,
            commit,
            lacks_chapters: message.get_lacks_chapters(),
            status,
        })
    }
}

fn danger_message(danger: Danger) -> proto::Alert {
    let Danger {
        host,
        kind,
        trouble,
        remedy,
    } = danger;
    proto::Alert {
        host: host.get(),
        kind: kind.name().to_owned(),
        trouble,
        remedy,
        ..proto::Alert::new()
    }
}

/// Decodes an alert; `None` if this version does not know its kind. Another host's text reaches
/// terminals and logs, so it is truncated and cleared of control characters.
fn decode_danger(message: proto::Alert) -> Option<Danger> {
    const MAX_TEXT_CHARACTERS: usize = 1_000;
    let sanitise = |text: &str| {
        text.chars()
            .filter(|character| !character.is_control())
            .take(MAX_TEXT_CHARACTERS)
            .collect()
    };
    // A host of 0.3.0 appends the remedy to the description of the problem.
    let trouble = message
        .trouble
        .strip_suffix(&format!(". {}", message.remedy))
        .unwrap_or(&message.trouble);
    let host = HostId::new(message.host);
    let kind = AlertKind::from_name(&message.kind)?;
    Some(Danger {
        host,
        kind,
        trouble: sanitise(trouble),
        remedy: sanitise(&message.remedy),
    })
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    }
}

fn decode_reports(message: &proto::HostStatus) -> Option<ReportsStatus> {
    let address = |bytes: &Vec<u8>| {
        let v4 = <[u8; 4]>::try_from(bytes.as_slice()).map(IpAddr::from);
        v4.or_else(|_| <[u8; 16]>::try_from(bytes.as_slice()).map(IpAddr::from))
            .ok()
    };
    let systems = message
        .get_reported_systems()
        .iter()
        .take(ReportsStatus::MAX_SYSTEMS);
    Some(ReportsStatus {
        listen: message.get_reports_listen().parse().ok()?,
        received: message.get_reports_received(),
        last_at: Some(message.get_last_report_at())
            .filter(|nanos| *nanos != 0)
            .map(Timestamp::from_nanos),
        systems: systems.filter_map(address).collect(),
    })
}

fn decode_drop_delay(message: &proto::HostStatus) -> Option<DropDelay> {
    let [p50, p99] = [message.get_drop_delay_p50(), message.get_drop_delay_p99()];
    let is_known = (p50, p99) != (0, 0);
    is_known.then(|| DropDelay {
        p50: Duration::from_micros(p50),
        p99: Duration::from_micros(p99),
    })
}

fn decode_geo(message: &mut proto::HostStatus) -> GeoStatus {
    let digest: Option<[u8; 32]> = message.get_geo_database().try_into().ok();
    let built_at = Timestamp::from_nanos(message.get_geo_built_at());
    let registered = message.take_registered().into_iter();
    GeoStatus {
        database: digest.map(|digest| (FileDigest::new(digest), built_at)),
        problem: message.take_geo_problem(),
        registered: registered
            .filter_map(|(country, count)| Some((Country::read(&country)?, count)))
            .collect(),
    }
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_arrives_as_it_was_sent() {
        let status = HostStatus {
            version: "1.2".to_owned(),
            kernel: "5.10".to_owned(),
            enforced: LogIndex::new(6),
            firewall: FirewallStatus {
                mode: FirewallMode::Failing,
                reason: "why".to_owned(),
                provisional: 2,
            },
            sensor: SensorStatus {
                source: "eth0".to_owned(),
                packets: 9,
                sip_messages: 8,
                malformed: 7,
                dropped: 6,
            },
            reports: Some(ReportsStatus {
                listen: ([10, 0, 0, 2], 9060).into(),
                received: 4,
                last_at: Some(Timestamp::from_seconds(2)),
                systems: vec![[192, 0, 2, 1].into(), [1; 16].into()],
            }),
            drop_delay: Some(DropDelay {
                p50: Duration::from_micros(5),
                p99: Duration::from_micros(9),
            }),
            geo: GeoStatus {
                database: Some((FileDigest::new([4; 32]), Timestamp::from_seconds(3))),
                problem: "old".to_owned(),
                registered: Country::read("PL")
                    .map(|country| (country, 3))
                    .into_iter()
                    .collect(),
            },
            disk: DiskState::Low,
            authority: Some([7; 32]),
            level: Level::new(1),
            is_disk_filling: true,
            misses_renewals: true,
            dangers: vec![Danger {
                host: HostId::new(2),
                kind: AlertKind::Clock,
                trouble: "why".to_owned(),
                remedy: "Do".to_owned(),
            }],
        };
        let ping = Ping {
            applied: LogIndex::new(8),
            commit: LogIndex::new(9),
            lacks_chapters: true,
            status,
        };
        assert_eq!(Ping::decode(&ping.clone().encode()), Some(ping));
        assert_eq!(
            Ping::decode(&Ping::default().encode()),
            Some(Ping::default())
        );
    }

    #[test]
    fn a_remedy_that_an_older_host_repeats_behind_the_trouble_is_read_once() {
        let expected = Danger {
            host: HostId::new(2),
            kind: AlertKind::Clock,
            trouble: "why".to_owned(),
            remedy: "Do".to_owned(),
        };
        let message = proto::Alert {
            trouble: "why. Do".to_owned(),
            ..danger_message(expected.clone())
        };
        assert_eq!(decode_danger(message), Some(expected));
    }
}
