//! `palisade doctor`: checks this machine, and gives the remedy for each problem.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it examines the machine"
)]

mod limits;
mod privileges;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use actuators::firewall::{self, Capability, DeviceName, Enforcement, Preview, UseFastPath};
use actuators::system;
use actuators::xdp::{FastPath, FastPathState};
use anyhow::Context;
use api_types::List;
use api_types::cluster::{
    BackgroundTaskStatus, Cluster, ClusterAlert, Host, MailSettings, Outbox, OutboxQueue,
};
use api_types::protection::{FirewallSettings, TestOutcome};
use clap::Args;
use cli::cluster::{check, format_duration};
use cli::finding::{Finding, Health, print_findings};
use cli::print::counted;
use cli::protection::selftest;
use cli::{Answer, Client, Failure, Format, block_on, requests};
use config::secret_files::SecretFiles;
use config::{Config, FirewallConfig};
use log_format::time::Timestamp;
use palisade::runtime::{adapt_to_bridges, firewall_layout, no_report_text};
use serde::de::DeserializeOwned;

/// The start of 2026: no correct clock is before it.
const EARLIEST_CLOCK: u64 = 1_767_225_600;
/// The free space below which the log may fill the disk within a day of attacks.
const LOW_SPACE: u64 = 2 << 30;
/// A sync that takes longer is reported as slow, since it delays every block on the other hosts.
const SLOW_SYNC_MS: u128 = 50;
/// Number of measured syncs.
const SYNCS: usize = 20;
/// The findings about protecting telephone systems, which a witness does not do.
const NOT_FOR_A_WITNESS: [&str; 7] = [
    "firewall",
    "fast-path",
    "capture",
    "protection",
    "countries",
    "devices",
    "reports",
];
/// The message of a build without the console.
pub(super) const NO_CONSOLE: &str = "this program was built without the console; install the package, or Node 20 or \
    newer and then run `make build` or `cargo install --force`";

#[derive(Args)]
pub(super) struct Arguments {
    /// Check this configuration too: its data directory, firewall devices and telephone systems
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let config = arguments.config.as_deref().map(config::load).transpose()?;
    let data = config.as_ref().map_or_else(std::env::temp_dir, |config| {
        check::nearest_folder(&config.data).to_owned()
    });
    let firewall_preview = config
        .as_ref()
        .filter(|config| config.firewall.enabled)
        .map(preview_firewall)
        .transpose()?;
    let hosts = config.as_ref().and_then(fetch_hosts).unwrap_or_default();
    let this_host = hosts.iter().find(|host| host.this);
    let mut findings = vec![
        firewall_finding(firewall_preview.as_ref()),
        fast_path_finding(
            config.as_ref().map(|config| &config.firewall),
            firewall_preview.as_ref(),
        ),
        capture_finding(),
        kernel_finding(),
        clock_finding(this_host),
        space_finding(&data),
        sync_finding(&data),
        console_finding(),
    ];
    findings.extend(privileges::findings(config.as_ref()));
    if config
        .as_ref()
        .is_some_and(|config| config.engines.exists())
    {
        findings.push(limits::finding(|name| {
            fs::read_to_string(Path::new("/proc/sys").join(name)).ok()
        }));
    }
    findings.extend(this_host.map(protection_finding));
    findings.extend(config.as_ref().map(secrets_finding));
    findings.extend(config.as_ref().and_then(keys_finding));
    for kind in ["tls", "ports", "twin", "version", "webhook"] {
        findings.extend(hosts.iter().filter_map(|host| alert_finding(host, kind)));
    }
    findings.extend(config.iter().flat_map(host_fault_findings));
    findings.extend(config.iter().flat_map(cli::servers::ceph::findings));
    findings.extend(config.as_ref().and_then(webhook_finding));
    findings.extend(config.as_ref().and_then(mail_finding));
    let listen = config
        .as_ref()
        .and_then(|config| Some(config.hep.as_ref()?.listen));
    // `check` only knows that reports can be received.
    findings.extend(config.iter().flat_map(check::findings).map(|finding| {
        match (&finding, listen) {
            (
                Finding {
                    subject: "reports",
                    health: Health::Good,
                    ..
                },
                Some(listen),
            ) => reports_finding(listen, this_host, system::now()),
            _ => finding,
        }
    }));
    if this_host.is_some_and(|host| host.witness) {
        findings.retain(|finding| !NOT_FOR_A_WITNESS.contains(&finding.subject));
        let detail = "this host votes, and needs no pool, sensor or firewall".to_owned();
        findings.push(Finding {
            subject: "witness",
            health: Health::Good,
            detail,
        });
    }
    print_findings(&findings, arguments.format)
}

/// The devices that the firewall of a configuration would cover on this machine.
fn preview_firewall(config: &Config) -> anyhow::Result<Preview> {
    let layout = firewall_layout(&config.firewall).context("firewall configuration")?;
    Ok(firewall::preview(&adapt_to_bridges(layout, config))?)
}

/// The cluster's hosts as this one sees them; `None` if it does not run.
fn fetch_hosts(config: &Config) -> Option<Vec<Host>> {
    requests::parse_response::<Cluster>(get(config, &api_path!(SHOW_CLUSTER))?)
        .ok()
        .map(|cluster| cluster.hosts)
}

fn get(config: &Config, path: &str) -> Option<Answer> {
    block_on(Client::new(config).ok()?.get(path)).ok()
}

/// Fetches an answer from the running host, without warning that the host is behind, since `hosts`
/// has already done so.
fn read<T: DeserializeOwned>(config: &Config, path: &str) -> Option<T> {
    requests::parse_response(Answer {
        behind: None,
        ..get(config, path)?
    })
    .ok()
}

/// The open alerts about hosts that answer, but cannot serve or fence their servers.
fn host_fault_findings(config: &Config) -> Vec<Finding> {
    let open_alerts = read::<List<ClusterAlert>>(config, &api_path!(LIST_ALERTS))
        .map(|list| list.items)
        .unwrap_or_default();
    let finding = |alert: &ClusterAlert| {
        let subject = ["uplink-down", "host-stalled", "fence-unheard"]
            .into_iter()
            .find(|kind| *kind == alert.kind)?;
        Some(Finding {
            subject,
            health: Health::Limited,
            detail: format!("{}; {}", alert.headline, alert.remedy),
        })
    };
    open_alerts.iter().filter_map(finding).collect()
}

/// A host's alert of this kind.
fn alert_finding(host: &Host, subject: &'static str) -> Option<Finding> {
    let alert = host.alerts.iter().find(|alert| alert.kind == subject)?;
    let detail = format!("{}: {}", host.name, alert.detail);
    Some(Finding {
        subject,
        health: Health::Limited,
        detail,
    })
}

/// Whether reports of telephone systems reach the running host.
fn reports_finding(listen: SocketAddr, this_host: Option<&Host>, now: Timestamp) -> Finding {
    let subject = "reports";
    let limited = |detail| Finding {
        subject,
        health: Health::Limited,
        detail,
    };
    let Some((host, reports)) = this_host.and_then(|host| Some((host, host.reports.as_ref()?)))
    else {
        return limited(format!(
            "no report has come on {listen} that is known: start or restart the host"
        ));
    };
    let listen = &reports.listen;
    match reports
        .last_at
        .as_ref()
        .and_then(|at| Timestamp::parse(&at.0))
    {
        Some(last) if alert_finding(host, "no-reports").is_none() => {
            let count = counted(reports.received, "report", "reports");
            let detail = format!(
                "{count} received on {listen}, the last {} ago",
                format_duration(now.since(last))
            );
            Finding {
                subject,
                health: Health::Good,
                detail,
            }
        }
        last => limited(no_report_text(listen, last)),
    }
}

fn console_finding() -> Finding {
    let (health, detail) = if console::is_built() {
        (Health::Good, "built in")
    } else {
        (Health::Limited, NO_CONSOLE)
    };
    Finding {
        subject: "console",
        health,
        detail: detail.to_owned(),
    }
}

/// A finding if the running host's cluster has no webhook.
fn webhook_finding(config: &Config) -> Option<Finding> {
    let is_off = read::<FirewallSettings>(config, &api_path!(SHOW_FIREWALL_SETTINGS))?
        .webhook
        .is_empty();
    let detail = "incidents are not posted: the setting webhook has no URL".to_owned();
    is_off.then_some(Finding {
        subject: "webhook",
        health: Health::Off,
        detail,
    })
}

/// Whether the running host's cluster has a mail server that takes its mail.
fn mail_finding(config: &Config) -> Option<Finding> {
    let OutboxQueue { failed, error, .. } =
        read::<Outbox>(config, &format!("{}?per=1", api_path!(LIST_OUTBOX)))?.mail;
    let (health, detail) = match error {
        _ if read::<MailSettings>(config, &api_path!(SHOW_MAIL_SERVER))?
            .server
            .is_none() =>
        {
            (
                Health::Off,
                "no mail is sent until `palisade mail set` names a server".to_owned(),
            )
        }
        Some(error) => (
            Health::Limited,
            format!("mails wait (`palisade mail queue`): {error}"),
        ),
        None if failed > 0 => (
            Health::Limited,
            format!(
                "{} failed (`palisade mail queue`)",
                counted(failed as u64, "mail has", "mails have")
            ),
        ),
        None => (Health::Good, "a mail server is set".to_owned()),
    };
    Some(Finding {
        subject: "mail",
        health,
        detail,
    })
}

fn secrets_finding(config: &Config) -> Finding {
    let (health, detail) = match SecretFiles::of(config).exposure_warning() {
        Some(detail) => (Health::Limited, detail),
        None => (
            Health::Good,
            "only their owner can read keys, tokens and data".to_owned(),
        ),
    };
    Finding {
        subject: "secrets",
        health,
        detail,
    }
}

/// Why the running host lacks keys of secrets, or cannot delete them.
fn keys_finding(config: &Config) -> Option<Finding> {
    let background_tasks: List<BackgroundTaskStatus> =
        read(config, &api_path!(LIST_BACKGROUND_TASKS))?;
    let task = background_tasks
        .items
        .into_iter()
        .find(|task| task.name == "secret_keys")?;
    Some(Finding {
        subject: "keys",
        health: Health::Bad,
        detail: task.problem?,
    })
}

fn protection_finding(host: &Host) -> Finding {
    let outcomes = Vec::from_iter(host.protection.iter().map(|test| &test.outcome));
    let health = if outcomes.contains(&&TestOutcome::Unprotected) {
        Health::Bad
    } else if outcomes.is_empty()
        || outcomes
            .iter()
            .any(|outcome| **outcome != TestOutcome::Passed)
    {
        Health::Limited
    } else {
        Health::Good
    };
    let detail = match outcomes.is_empty() {
        true => "no telephone system has been tested yet; run `palisade selftest`".to_owned(),
        false => selftest::protection_lines(&host.protection).join("; "),
    };
    Finding {
        subject: "protection",
        health,
        detail,
    }
}

fn firewall_finding(preview: Option<&Preview>) -> Finding {
    let subject = "firewall";
    match firewall::check_capability() {
        Ok(Capability::Enforces { nft }) => {
            let detail = format!("attackers can be dropped ({nft})");
            let Some(Preview { mode, .. }) = preview else {
                return Finding {
                    subject,
                    health: Health::Good,
                    detail,
                };
            };
            let health = match mode {
                Enforcement::Enforcing { .. } => Health::Good,
                Enforcement::Partial { .. } | Enforcement::WatchOnly { .. } => Health::Limited,
            };
            Finding {
                subject,
                health,
                detail: format!("{detail}; {mode}"),
            }
        }
        Ok(Capability::Watches(reason)) => {
            let detail = format!(
                "watch-only: {reason}; run as root or grant CAP_NET_ADMIN to drop attackers"
            );
            Finding {
                subject,
                health: Health::Limited,
                detail,
            }
        }
        Err(error) => Finding {
            subject,
            health: Health::Bad,
            detail: format!(
                "{:#}; install the package nftables",
                anyhow::Error::from(error)
            ),
        },
    }
}

/// Whether the XDP program can drop, or only nftables, and why. Loads the program for the test and
/// unloads it, without attaching it to a device.
fn fast_path_finding(firewall: Option<&FirewallConfig>, preview: Option<&Preview>) -> Finding {
    let subject = "fast-path";
    if let Some(reason) = firewall.and_then(why_nftables_alone) {
        return Finding {
            subject,
            health: Health::Limited,
            detail: reason.to_owned(),
        };
    }
    let names = |devices: &[DeviceName]| {
        devices
            .iter()
            .map(DeviceName::get)
            .collect::<Vec<_>>()
            .join(", ")
    };
    match (FastPath::open().state(), preview) {
        (
            FastPathState::Loaded { .. },
            Some(Preview {
                without_ethernet,
                fast_path,
                ..
            }),
        ) if !without_ethernet.is_empty() => {
            let nftables_only_devices = names(without_ethernet);
            let detail = format!(
                "only nftables drops on {nftables_only_devices}: frames there have no Ethernet header"
            );
            let xdp_devices = if fast_path.is_empty() {
                String::new()
            } else {
                format!("; XDP drops on {}", names(fast_path))
            };
            Finding {
                subject,
                health: Health::Limited,
                detail: detail + &xdp_devices,
            }
        }
        (FastPathState::Loaded { .. }, Some(Preview { fast_path, .. })) if fast_path.is_empty() => {
            let detail = "XDP drops nowhere: this machine has none of firewall.devices".to_owned();
            Finding {
                subject,
                health: Health::Limited,
                detail,
            }
        }
        (FastPathState::Loaded { .. }, preview) => {
            let xdp_devices = preview.map_or_else(
                || "firewall.devices".to_owned(),
                |preview| names(&preview.fast_path),
            );
            let detail = format!("XDP drops before nftables and the sensors, on {xdp_devices}");
            Finding {
                subject,
                health: Health::Good,
                detail,
            }
        }
        (state @ (FastPathState::Off | FastPathState::Unavailable { .. }), _) => {
            let advice =
                "only nftables drops; XDP needs root, or CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN";
            Finding {
                subject,
                health: Health::Limited,
                detail: format!("{state}; {advice}"),
            }
        }
    }
}

/// Why a configuration does not use the fast path; `None` if it does.
fn why_nftables_alone(firewall: &FirewallConfig) -> Option<&'static str> {
    match firewall {
        FirewallConfig { enabled: false, .. } => {
            Some("nothing is dropped: firewall.enabled is false")
        }
        FirewallConfig {
            fast_path: UseFastPath::Off,
            ..
        } => Some("only nftables drops: firewall.fast_path is \"off\""),
        FirewallConfig { devices, .. } if devices.is_empty() => {
            Some("only nftables drops: XDP needs devices in firewall.devices")
        }
        FirewallConfig { .. } => None,
    }
}

fn capture_finding() -> Finding {
    let subject = "capture";
    match sensors::LiveCapture::open("any", &sensors::Policy::default().sip_ports) {
        Ok(capture) => {
            let detail = format!(
                "packets can be captured, with a buffer of {} MiB",
                capture.buffer_mib()
            );
            Finding {
                subject,
                health: Health::Good,
                detail,
            }
        }
        Err(error) => {
            let detail = format!(
                "{:#}; run as root or grant CAP_NET_RAW",
                anyhow::Error::from(error)
            );
            Finding {
                subject,
                health: Health::Limited,
                detail,
            }
        }
    }
}

fn kernel_finding() -> Finding {
    let subject = "kernel";
    let release = system::kernel_release();
    let mut numbers = release
        .split(|c: char| !c.is_ascii_digit())
        .map(|part| part.parse::<u32>().unwrap_or(0));
    // The release begins with the major and the minor version, as in `6.1.0-18-amd64`.
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    if version < (5, 10) {
        let detail = format!(
            "{release} is older than 5.10, the oldest supported kernel; upgrade the distribution"
        );
        return Finding {
            subject,
            health: Health::Bad,
            detail,
        };
    }
    Finding {
        subject,
        health: Health::Good,
        detail: release,
    }
}

fn clock_finding(this_host: Option<&Host>) -> Finding {
    let subject = "clock";
    let seconds = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs();
    if seconds < EARLIEST_CLOCK {
        let detail = "the time is before 2026; set it, and keep it right with NTP".to_owned();
        return Finding {
            subject,
            health: Health::Bad,
            detail,
        };
    }
    if let Some(behind_the_log) = this_host.and_then(|host| alert_finding(host, subject)) {
        return behind_the_log;
    }
    Finding {
        subject,
        health: Health::Good,
        detail: Timestamp::from_seconds(seconds).to_string(),
    }
}

fn space_finding(data: &Path) -> Finding {
    let subject = "space";
    match palisade::runtime::storage::data_dir::free_space(data) {
        Ok(free) if free < LOW_SPACE => Finding {
            subject,
            health: Health::Bad,
            detail: format!(
                "{} MiB free at {}; the log needs {} MiB",
                free >> 20,
                data.display(),
                LOW_SPACE >> 20
            ),
        },
        Ok(free) => Finding {
            subject,
            health: Health::Good,
            detail: format!("{} GiB free at {}", free >> 30, data.display()),
        },
        Err(error) => Finding {
            subject,
            health: Health::Bad,
            detail: format!("{:#}", anyhow::Error::from(error)),
        },
    }
}

fn sync_finding(data: &Path) -> Finding {
    let subject = "disk";
    match measure_sync_micros(data) {
        Ok(times) => {
            let slowest = times.last().copied().unwrap_or_default();
            let median = times.get(times.len() / 2).copied().unwrap_or_default();
            let detail = format!(
                "a 4 KiB write and sync takes {median} µs, at worst {slowest} µs of {SYNCS}"
            );
            let health = if median > SLOW_SYNC_MS * 1_000 {
                Health::Limited
            } else {
                Health::Good
            };
            Finding {
                subject,
                health,
                detail,
            }
        }
        Err(error) => Finding {
            subject,
            health: Health::Bad,
            detail: format!("{error:#}"),
        },
    }
}

/// Microseconds of single syncs, sorted.
fn measure_sync_micros(data: &Path) -> anyhow::Result<Vec<u128>> {
    use std::os::unix::fs::FileExt;
    let path = data.join(format!(".palisade-doctor-{}", std::process::id()));
    let file = fs::File::create(&path).with_context(|| format!("write into {}", data.display()))?;
    file.write_all_at(&[0; 4096], 0)?;
    file.sync_all()?;
    let measured: std::io::Result<Vec<u128>> = (0..SYNCS)
        .map(|number| {
            let started = Instant::now();
            file.write_all_at(&[u8::try_from(number).unwrap_or(0); 4096], 0)?;
            file.sync_data()?;
            Ok(started.elapsed().as_micros())
        })
        .collect();
    fs::remove_file(&path)?;
    let mut times = measured?;
    times.sort_unstable();
    Ok(times)
}

#[cfg(test)]
mod tests {
    use api_types::Time;
    use api_types::cluster::{Alert, Reports};
    use api_types::protection::Protection;

    use super::*;

    #[test]
    fn the_reason_for_no_fast_path_names_the_key() {
        let config = FirewallConfig {
            on_stop: config::OnStop::Keep,
            devices: vec!["eth0".to_owned()],
            table: "palisade".to_owned(),
            enabled: true,
            fast_path: UseFastPath::Auto,
            never_block: std::collections::BTreeSet::new(),
            never_block_names: std::collections::BTreeSet::new(),
        };
        let check = |config: FirewallConfig, expected: Option<&str>| {
            let why = why_nftables_alone(&config);
            assert_eq!(why.is_some(), expected.is_some(), "{why:?}");
            assert!(
                why.unwrap_or_default()
                    .contains(expected.unwrap_or_default()),
                "{why:?}"
            );
        };
        check(config.clone(), None);
        check(
            FirewallConfig {
                fast_path: UseFastPath::Off,
                ..config.clone()
            },
            Some("firewall.fast_path"),
        );
        check(
            FirewallConfig {
                devices: Vec::new(),
                ..config.clone()
            },
            Some("firewall.devices"),
        );
        check(
            FirewallConfig {
                enabled: false,
                ..config
            },
            Some("firewall.enabled"),
        );
    }

    #[test]
    fn reports_are_good_only_while_they_come() {
        let line = |host: Option<Host>| {
            let now = Timestamp::parse("2026-01-02T10:02:00Z").unwrap();
            let finding = reports_finding(([127, 0, 0, 1], 9060).into(), host.as_ref(), now);
            (finding.health, finding.detail)
        };
        let host = |last: Option<&str>, kind: &str| {
            let last_at = last.map(|at| Time(at.to_owned()));
            let reports = Some(Reports {
                listen: "127.0.0.1:9060".to_owned(),
                received: 7,
                last_at,
            });
            let alerts = vec![Alert {
                kind: kind.to_owned(),
                detail: String::new(),
            }];
            Some(Host {
                reports,
                alerts,
                ..Host::default()
            })
        };
        let last = Some("2026-01-02T10:00:00Z");
        let good = "7 reports received on 127.0.0.1:9060, the last 2 min ago".to_owned();
        assert_eq!(line(host(last, "clock")), (Health::Good, good));
        for host in [
            None,
            Some(Host::default()),
            host(None, "clock"),
            host(last, "no-reports"),
        ] {
            let (health, detail) = line(host);
            assert!(
                health == Health::Limited && detail.starts_with("no report has come on 127"),
                "{detail}"
            );
        }
    }

    #[test]
    fn only_passed_tests_prove_protection() {
        let finding = |outcomes: &[&str]| {
            let test = |outcome: &&str| Protection {
                outcome: (*outcome).into(),
                ..Protection::default()
            };
            protection_finding(&Host {
                protection: outcomes.iter().map(test).collect(),
                ..Host::default()
            })
        };
        assert_eq!(finding(&["passed", "passed"]).health, Health::Good);
        assert_eq!(finding(&["passed", "unanswered"]).health, Health::Limited);
        assert_eq!(finding(&["unanswered", "unprotected"]).health, Health::Bad);
        let none = finding(&[]);
        assert!(
            none.health == Health::Limited && none.detail.contains("`palisade selftest`"),
            "{}",
            none.detail
        );
    }
}
