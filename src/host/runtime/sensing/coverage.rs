//! Collects the sensors' hints about traffic that this host does not protect, and builds the
//! warnings from them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::PortRange;
use log_format::time::Timestamp;
use projections::cluster::host_status::ReportsStatus;
use sensors::{BlockChange, Coverage, Policy};

/// Maximum number of hints held. A new one replaces the oldest.
const MAX_COVERAGE_HINTS: usize = 2_048;
/// Maximum number of systems that a warning names.
const MAX_NAMED: usize = 5;
/// How long a hint about TLS traffic stays valid. Phones register at least once an hour.
const TLS_HINT_LIFETIME: Duration = Duration::from_secs(3_600);
/// How long a hint about a HEP report, or about a response on an unwatched port, stays valid. It
/// must outlast a hint about TLS traffic, since keep-alives between two registrations are not
/// reported.
const HINT_LIFETIME: Duration = Duration::from_secs(2 * 3_600);
/// How long the HEP report of a TLS message may take to become known here, even if it comes through
/// another host's ping.
const REPORT_DELAY: Duration = Duration::from_secs(10);
/// How long after its start a host waits for the first report before it warns.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(300);

/// When a hint was first and last seen.
#[derive(Clone, Copy)]
struct SeenTimes {
    first: Timestamp,
    last: Timestamp,
}

/// The recent hints of all sensors of this host.
#[derive(Default)]
pub(crate) struct CoverageHints {
    hints: BTreeMap<Coverage, SeenTimes>,
    /// The addresses of servers that send HEP reports to this host, and when that was last known.
    reporting_servers: BTreeMap<IpAddr, Timestamp>,
    /// For each running sensor without a capture filter, why the kernel has refused the filter.
    unfiltered: BTreeMap<usize, String>,
    reports: u64,
    last_report: Option<Timestamp>,
}

impl CoverageHints {
    pub(crate) fn record(&mut self, coverage_hints: &[Coverage], now: Timestamp) {
        self.hints
            .retain(|coverage_hint, seen| is_recent(*coverage_hint, *seen, now));
        for coverage_hint in coverage_hints.iter().take(Coverage::MAX_PER_DRAIN) {
            self.hints
                .entry(*coverage_hint)
                .or_insert(SeenTimes {
                    first: now,
                    last: now,
                })
                .last = now;
            if self.hints.len() > MAX_COVERAGE_HINTS
                && let Some((&oldest, _)) = self.hints.iter().min_by_key(|(_, seen)| seen.last)
            {
                self.hints.remove(&oldest);
            }
        }
    }

    /// Notes that the engine service listens for the reports of the server with these addresses.
    pub(crate) fn record_reporting_server(&mut self, addresses: &[IpAddr], now: Timestamp) {
        self.reporting_servers
            .retain(|_, last| now.since(*last) < HINT_LIFETIME);
        self.reporting_servers
            .extend(addresses.iter().map(|address| (*address, now)));
    }

    /// Whether the engine service listens for the reports of the server with this address.
    pub(super) fn is_reporting_server(&self, address: IpAddr, now: Timestamp) -> bool {
        self.reporting_servers
            .get(&address)
            .is_some_and(|last| now.since(*last) < HINT_LIFETIME)
    }

    /// Records whether the kernel has accepted the filter of this sensor. Returns whether that has
    /// changed.
    pub(super) fn record_filter_result(
        &mut self,
        sensor: usize,
        result: Result<(), String>,
    ) -> bool {
        match result {
            Ok(()) => self.unfiltered.remove(&sensor).is_some(),
            Err(why) => self.unfiltered.insert(sensor, why).is_none(),
        }
    }

    /// The warning about a sensor without its filter, and its remedy.
    pub(crate) fn filter_warning(&self) -> Option<(String, String)> {
        let why = self.unfiltered.values().next()?;
        let remedy = "Run `sysctl -w net.core.optmem_max=131072`, and keep that in /etc/sysctl.d";
        Some((
            format!("a sensor must read all traffic, and may miss attacks: {why}"),
            remedy.to_owned(),
        ))
    }

    /// Counts reports that were accepted.
    pub(crate) const fn count_reports(&mut self, count: u64, now: Timestamp) {
        if count > 0 {
            self.reports = self.reports.saturating_add(count);
            self.last_report = Some(now);
        }
    }

    /// The status of the HEP reports that arrive at the address `listen`.
    pub(crate) fn reports(&self, listen: SocketAddr, now: Timestamp) -> ReportsStatus {
        let system = |(coverage_hint, _)| {
            if let Coverage::Reported(system) = coverage_hint {
                Some(system)
            } else {
                None
            }
        };
        let systems = self
            .recent(now)
            .filter_map(system)
            .take(ReportsStatus::MAX_SYSTEMS)
            .collect();
        ReportsStatus {
            listen,
            received: self.reports,
            last_at: self.last_report,
            systems,
        }
    }

    /// The warning about TLS ports of systems that report to none of these hosts, and its remedy.
    pub(crate) fn tls_warning(
        &self,
        reports: &[&ReportsStatus],
        now: Timestamp,
    ) -> Option<(String, String)> {
        let delay = if reports.is_empty() {
            Duration::ZERO
        } else {
            REPORT_DELAY
        };
        let port = |(coverage_hint, seen)| {
            if let Coverage::Encrypted(port) = coverage_hint {
                Some((port, seen))
            } else {
                None
            }
        };
        let ports: Vec<(SocketAddr, SeenTimes)> = self.recent(now).filter_map(port).collect();
        let reported: BTreeSet<IpAddr> = reports
            .iter()
            .flat_map(|host| &host.systems)
            .copied()
            .collect();
        // A system behind address translation, or bound to 0.0.0.0, does not report the address
        // that the wire shows. Such a report may be about any system.
        let is_on_wire = |address: IpAddr| ports.iter().any(|(port, _)| port.ip() == address);
        let has_alias = reported.iter().any(|address| {
            address.is_unspecified() || (is_private(*address) && !is_on_wire(*address))
        });
        let is_reported = |system: IpAddr| {
            reported.contains(&system)
                || self.is_reporting_server(system, now)
                || (has_alias
                    && (!is_private(system) || reported.iter().any(IpAddr::is_unspecified)))
        };
        let unseen = ports
            .iter()
            .filter(|(port, seen)| delay <= now.since(seen.first) && !is_reported(port.ip()));
        let unseen = join_names(unseen.map(|(port, _)| port.to_string()).collect())?;
        let advice = match reports.first() {
            None => "Set sensor.hep in palisade.toml, and let the system report there over HEP"
                .to_owned(),
            Some(host) => format!(
                "Let the system report over HEP to {} (sensor.hep)",
                host.listen
            ),
        };
        Some((
            format!("password guessing over TLS is not seen at {unseen}: no report about it comes"),
            advice,
        ))
    }

    /// The warning about systems that answer blocked sources, and its remedy.
    pub(crate) fn blocks_warning(&self, now: Timestamp) -> Option<(String, String)> {
        let system = |(coverage_hint, _)| {
            if let Coverage::AnswersBlocked(system) = coverage_hint {
                Some(system)
            } else {
                None
            }
        };
        let systems = join_names(
            self.recent(now)
                .filter_map(system)
                .map(|system| system.to_string())
                .collect(),
        )?;
        let remedy = "Put the device on which its packets arrive into firewall.devices, and restart the host. \
                      A host on a mirror port cannot drop them, so keep the system's own protection on";
        Some((
            format!("blocks have no effect at {systems}: blocked addresses are still answered"),
            remedy.to_owned(),
        ))
    }

    /// The warning about SIP on ports that this policy does not watch.
    pub(crate) fn ports_warning(&self, policy: &Policy, now: Timestamp) -> Option<String> {
        let contains_port = |ranges: &[PortRange], port| {
            ranges
                .iter()
                .any(|range| (range.first..=range.last).contains(&port))
        };
        let tcp = [
            &policy.sip_tcp_ports[..],
            &policy.websocket_ports,
            &policy.tls_ports,
        ]
        .concat();
        let unwatched = self
            .recent(now)
            .filter_map(|(coverage_hint, _)| match coverage_hint {
                Coverage::UnwatchedUdp(system) => Some(system),
                Coverage::UnwatchedTcp(system) => {
                    if contains_port(&tcp, system.port()) {
                        None
                    } else {
                        Some(system)
                    }
                }
                Coverage::Encrypted(_) | Coverage::Reported(_) | Coverage::AnswersBlocked(_) => {
                    None
                }
            });
        let systems: BTreeSet<SocketAddr> = unwatched
            .filter(|system| !contains_port(&policy.sip_ports, system.port()))
            .collect();
        let names = join_names(systems.iter().map(SocketAddr::to_string).collect())?;
        let new_ports: BTreeSet<u16> = systems
            .iter()
            .take(MAX_NAMED)
            .map(SocketAddr::port)
            .collect();
        let watched = policy.sip_ports.iter().map(PortRange::to_string);
        let ports = watched
            .chain(new_ports.iter().map(u16::to_string))
            .collect::<Vec<_>>()
            .join(",");
        Some(format!(
            "attacks are not seen at {names}: SIP is answered there, and the port is not watched \
             (`palisade settings set sip_ports {ports}`)"
        ))
    }

    fn recent(&self, now: Timestamp) -> impl Iterator<Item = (Coverage, SeenTimes)> {
        let hints = self
            .hints
            .iter()
            .map(|(coverage_hint, seen)| (*coverage_hint, *seen));
        hints.filter(move |(coverage_hint, seen)| is_recent(*coverage_hint, *seen, now))
    }
}

/// The warning about reports that never came or have stopped. `running` is the host's uptime.
pub(crate) fn silence_warning(
    reports: &ReportsStatus,
    running: Duration,
    now: Timestamp,
) -> Option<String> {
    let is_silent = reports
        .last_at
        .map_or(running >= FIRST_REPORT_TIMEOUT, |last| {
            now.since(last) >= HINT_LIFETIME
        });
    is_silent.then(|| no_report_text(reports.listen, reports.last_at))
}

/// Builds the text which says that no report has come since `last`, and what to check.
pub fn no_report_text(listen: impl std::fmt::Display, last: Option<Timestamp>) -> String {
    let since = last.map_or_else(
        || "since the host started".to_owned(),
        |_| "for over 2 hours".to_owned(),
    );
    format!(
        "no report has come on {listen} {since}; check that the telephone system sends HEP version 3 \
         there, with the key in sensor.hep_key"
    )
}

fn is_recent(coverage_hint: Coverage, seen: SeenTimes, now: Timestamp) -> bool {
    let lifetime = match coverage_hint {
        Coverage::Encrypted(_) => TLS_HINT_LIFETIME,
        Coverage::AnswersBlocked(_) => BlockChange::PROOF_LASTS,
        Coverage::UnwatchedUdp(_) | Coverage::UnwatchedTcp(_) | Coverage::Reported(_) => {
            HINT_LIFETIME
        }
    };
    now.since(seen.last) < lifetime
}

const fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => v4.is_private(),
        IpAddr::V6(v6) => v6.is_unique_local(),
    }
}

/// Joins the first few names; `None` if there are none.
fn join_names(mut names: Vec<String>) -> Option<String> {
    let more = names.len().saturating_sub(MAX_NAMED);
    names.truncate(MAX_NAMED);
    let list = Some(names.join(", ")).filter(|list| !list.is_empty())?;
    Some(if more == 0 {
        list
    } else {
        format!("{list} and {more} more")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    fn socket(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    fn reports_about(systems: &[&str]) -> ReportsStatus {
        let mut coverage_hints = CoverageHints::default();
        let systems: Vec<_> = systems
            .iter()
            .map(|system| Coverage::Reported(system.parse().unwrap()))
            .collect();
        coverage_hints.record(&systems, at(0));
        coverage_hints.reports(socket("10.0.0.2:9060"), at(0))
    }

    #[test]
    fn tls_is_named_until_its_system_reports_or_its_sessions_end() {
        let mut coverage_hints = CoverageHints::default();
        coverage_hints.record(&[Coverage::Encrypted(socket("192.0.2.1:5061"))], at(0));
        let (warning, remedy) = coverage_hints.tls_warning(&[], at(0)).unwrap();
        assert!(
            warning.contains("at 192.0.2.1:5061:") && remedy.contains("Set sensor.hep"),
            "{warning}"
        );
        assert_eq!(coverage_hints.tls_warning(&[], at(3_600)), None);

        let other = reports_about(&["192.0.2.2"]);
        assert_eq!(
            coverage_hints.tls_warning(&[&other], at(9)),
            None,
            "the report may be on its way"
        );
        assert!(
            coverage_hints
                .tls_warning(&[&other], at(10))
                .unwrap()
                .1
                .contains("to 10.0.0.2:9060")
        );
        for address in ["192.0.2.1", "0.0.0.0", "172.17.0.2"] {
            assert_eq!(
                coverage_hints.tls_warning(&[&other, &reports_about(&[address])], at(10)),
                None,
                "{address}"
            );
        }
        // This private address is a system of its own.
        coverage_hints.record(&[Coverage::Encrypted(socket("172.17.0.2:5061"))], at(0));
        let warning = coverage_hints
            .tls_warning(&[&reports_about(&["172.17.0.2"])], at(10))
            .unwrap()
            .0;
        assert!(warning.contains("at 192.0.2.1:5061:"), "{warning}");
    }

    #[test]
    fn tls_of_a_virtual_server_that_reports_is_not_named() {
        let mut coverage_hints = CoverageHints::default();
        let ports =
            ["192.0.2.1:5061", "192.0.2.2:5061"].map(|port| Coverage::Encrypted(socket(port)));
        coverage_hints.record_reporting_server(&[[192, 0, 2, 1].into()], at(0));
        coverage_hints.record(&ports, at(0));
        assert!(
            coverage_hints
                .tls_warning(&[], at(0))
                .unwrap()
                .0
                .contains("at 192.0.2.2:5061:")
        );
        coverage_hints.record(&ports, at(7_200));
        assert!(
            coverage_hints
                .tls_warning(&[], at(7_200))
                .unwrap()
                .0
                .contains("at 192.0.2.1:5061, 192.0.2.2:5061:")
        );
    }

    #[test]
    fn a_port_is_named_until_it_is_watched_or_silent() {
        let mut coverage_hints = CoverageHints::default();
        let mut policy = Policy::default();
        let system = socket("192.0.2.1:5160");
        coverage_hints.record(
            &[
                Coverage::UnwatchedUdp(system),
                Coverage::UnwatchedTcp(system),
            ],
            at(0),
        );
        let warning = coverage_hints.ports_warning(&policy, at(7_199)).unwrap();
        assert!(
            warning.contains("at 192.0.2.1:5160:") && warning.contains("sip_ports 5060,5160`"),
            "{warning}"
        );
        assert_eq!(coverage_hints.ports_warning(&policy, at(7_200)), None);
        policy.sip_ports.push(PortRange {
            first: 5100,
            last: 5199,
        });
        assert_eq!(coverage_hints.ports_warning(&policy, at(1)), None);
    }

    #[test]
    fn a_system_that_answers_blocked_sources_is_named_for_an_hour() {
        let mut coverage_hints = CoverageHints::default();
        coverage_hints.record(&[Coverage::Encrypted(socket("192.0.2.2:5061"))], at(0));
        assert_eq!(coverage_hints.blocks_warning(at(0)), None);
        coverage_hints.record(&[Coverage::AnswersBlocked(socket("192.0.2.1:5060"))], at(0));
        assert!(
            coverage_hints
                .blocks_warning(at(3_599))
                .unwrap()
                .0
                .contains("no effect at 192.0.2.1:5060:")
        );
        assert_eq!(coverage_hints.blocks_warning(at(3_600)), None);
    }

    #[test]
    fn coverage_hints_and_warnings_are_bounded() {
        let mut coverage_hints = CoverageHints::default();
        for port in 10_000..12_100 {
            coverage_hints.record(
                &[Coverage::UnwatchedUdp(([192, 0, 2, 1], port).into())],
                at(u64::from(port)),
            );
        }
        let warning = coverage_hints
            .ports_warning(&Policy::default(), at(12_100))
            .unwrap();
        assert!(
            warning.contains("at 192.0.2.1:10052,") && warning.contains("and 2043 more:"),
            "{warning}"
        );
    }

    #[test]
    fn reports_that_never_came_or_stopped_bring_a_warning() {
        let mut coverage_hints = CoverageHints::default();
        let warning = |coverage_hints: &CoverageHints, seconds| {
            let reports = coverage_hints.reports(socket("10.0.0.2:9060"), at(seconds));
            silence_warning(&reports, Duration::from_secs(seconds), at(seconds))
        };
        coverage_hints.count_reports(0, at(1));
        assert_eq!(warning(&coverage_hints, 299), None);
        assert!(
            warning(&coverage_hints, 300)
                .unwrap()
                .contains("on 10.0.0.2:9060 since the host started")
        );
        coverage_hints.count_reports(3, at(400));
        coverage_hints.record(&[Coverage::Reported([192, 0, 2, 1].into())], at(400));
        assert_eq!(warning(&coverage_hints, 7_599), None);
        assert!(
            warning(&coverage_hints, 7_600)
                .unwrap()
                .contains("for over 2 hours")
        );
        assert!(
            coverage_hints
                .reports(socket("10.0.0.2:9060"), at(7_600))
                .systems
                .is_empty()
        );
    }
}
