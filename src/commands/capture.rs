//! `palisade capture`: plays captures through the live detection engine and prints its verdicts.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it measures the time that a capture takes"
)]

mod calls;
mod json;
mod recording;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Instant;

use actuators::geo::Database;
use clap::Args;
use cli::{Failure, Format, output};
use log_format::event::{Rule, Sanction, Scope};
use recording::Recording;
use sensors::{Countries, Engine, Finding, Frame, LinkType, Note, Policy, Statistics, Verdict};

use super::policy;

#[derive(Args)]
pub(super) struct Arguments {
    /// Capture files in pcap or pcapng format, also compressed with gzip
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Policy file with other settings than the defaults (TOML)
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Second policy file: show only the sources that the two policies treat differently
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
    /// Country database (.mmdb), to show the country of each source
    #[arg(long, value_name = "FILE")]
    countries: Option<PathBuf>,
    /// List the calls and their quality, instead of attacks
    #[arg(long, conflicts_with_all = ["policy", "against", "countries"])]
    calls: bool,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let read = |path: &Option<PathBuf>| {
        path.as_deref()
            .map_or_else(|| Ok(Policy::default()), policy::read)
    };
    let first = read(&arguments.policy)?;
    let countries = arguments
        .countries
        .as_deref()
        .map(read_countries)
        .transpose()?;
    let second = arguments
        .against
        .is_some()
        .then(|| read(&arguments.against))
        .transpose()?;
    let format = arguments.format;
    let mut overall_result = Ok(());
    for path in &arguments.files {
        let file_result = match &second {
            None if arguments.calls => calls::list(path, format),
            None => play(path, first.clone(), |finding| {
                print(finding, countries.as_ref(), format)
            })
            .and_then(|file_result| print_summary(path, format, file_result)),
            Some(second) => compare(path, &first, second, format),
        };
        // Continue with the next file after a damaged one. The last failure is returned, and the
        // others are printed here.
        if file_result.is_err()
            && let Err(earlier) = std::mem::replace(&mut overall_result, file_result)
        {
            earlier.print();
        }
    }
    overall_result
}

/// The seed of the sensor's filter that proves source addresses. It need not be secret, since a
/// finished file cannot attack the filter.
const FILTER_SEED: [u8; 16] = *b"palisade capture";

/// The result of playing a capture.
struct CaptureResult {
    attacks: u64,
    statistics: Statistics,
    skipped_packets: SkippedPackets,
    elapsed_seconds: f64,
    /// Why the file could not be read to its end.
    damage: Option<anyhow::Error>,
}

/// Packets that could not be judged: truncated, or of an unsupported link type.
#[derive(Default, Clone, Copy)]
struct SkippedPackets {
    truncated: u64,
    of_unknown_link: u64,
    /// The number of the unsupported link type.
    link: i32,
}

impl SkippedPackets {
    fn count(&mut self, frame: &Frame<'_>) {
        self.truncated += u64::from(frame.bytes.len() < frame.original_length as usize);
        if let LinkType::Other(link) = frame.link {
            self.of_unknown_link += 1;
            self.link = link;
        }
    }

    /// Prints how many packets were skipped, if any, and how to record better.
    fn print(self, path: &Path, packets: u64) {
        let Self {
            truncated: cut,
            of_unknown_link,
            link,
        } = self;
        let path = path.display();
        if cut > 0 {
            println!(
                "{path}: {cut} of {packets} packets were cut when they were recorded, so attacks may be missing; \
                 record whole packets, as with 'tcpdump -s 0'"
            );
        }
        if of_unknown_link > 0 {
            println!(
                "{path}: {of_unknown_link} of {packets} packets were not read, as link type {link} is not supported; \
                 record on another device, as with 'tcpdump -i any'"
            );
        }
    }
}

fn play(
    path: &Path,
    policy: Policy,
    mut report: impl FnMut(&Finding),
) -> Result<CaptureResult, Failure> {
    let started = Instant::now();
    let unreadable = |error| Failure::Usage(format!("{error:#}; give a pcap or pcapng file"));
    let mut file = Recording::open(path).map_err(unreadable)?;
    let mut skipped_packets = SkippedPackets::default();
    let mut damage = None;
    let mut engine = Engine::new(policy, FILTER_SEED);
    let mut findings = Vec::new();
    let mut attacks: u64 = 0;
    let mut report_all = |findings: &mut Vec<Finding>| {
        for finding in findings.drain(..) {
            attacks += u64::from(matches!(finding, Finding::Attack(_)));
            report(&finding);
        }
    };
    while let Some(frame) = file.next() {
        let frame = match frame {
            Ok(frame) => frame,
            Err(error) => {
                damage = Some(error);
                break;
            }
        };
        skipped_packets.count(&frame);
        engine.process_frame(&frame, &mut findings);
        report_all(&mut findings);
    }
    engine.finish_recording(&mut findings);
    report_all(&mut findings);
    let elapsed = started.elapsed().as_secs_f64();
    Ok(CaptureResult {
        attacks,
        statistics: engine.statistics(),
        skipped_packets,
        elapsed_seconds: elapsed,
        damage,
    })
}

fn read_countries(path: &Path) -> Result<Countries, Failure> {
    let refuse = |error: anyhow::Error| Failure::Usage(format!("--countries: {error:#}"));
    Database::open(path)
        .map(|database| database.countries)
        .map_err(refuse)
}

fn print(finding: &Finding, countries: Option<&Countries>, format: Format) {
    let source = match finding {
        Finding::Attack(verdict) => verdict.observed.source,
        Finding::Note(note) => note.observed.source,
    };
    let country =
        countries.map(|countries| countries.of(source).map(|country| country.to_string()));
    match format {
        Format::Json => {
            let line = match finding {
                Finding::Attack(verdict) => json::Line::attack(verdict),
                Finding::Note(note) => json::Line::note(note),
            };
            output::print_item(&json::Located { line, country });
        }
        Format::Text => {
            let text = match finding {
                Finding::Attack(verdict) => verdict_text(verdict),
                Finding::Note(note) => note_text(note),
            };
            match country {
                Some(country) => println!("{}  {text}", country.as_deref().unwrap_or("--")),
                None => println!("{text}"),
            }
        }
    }
}

/// The strongest sanction of each source, and by which rule.
type Sanctioned = BTreeMap<IpAddr, (Sanction, Rule)>;

/// Prints the sources that two policies treat differently.
fn compare(path: &Path, first: &Policy, second: &Policy, format: Format) -> Result<(), Failure> {
    let sanctions_under = |policy: &Policy| -> Result<(Sanctioned, CaptureResult), Failure> {
        let mut sanctioned = Sanctioned::new();
        let played = play(path, policy.clone(), |finding| {
            if let Finding::Attack(Verdict { observed, .. }) = finding {
                let new = (observed.sanction, observed.rule);
                let strongest = sanctioned.entry(observed.source).or_insert(new);
                if strongest.0 < new.0 {
                    *strongest = new;
                }
            }
        })?;
        Ok((sanctioned, played))
    };
    let (before, played) = sanctions_under(first)?;
    let (after, _) = sanctions_under(second)?;
    let sources: BTreeSet<&IpAddr> = before.keys().chain(after.keys()).collect();
    let mut differences = 0;
    for source in sources {
        let old = before.get(source);
        let new = after.get(source);
        if old.map(|(sanction, _)| sanction) != new.map(|(sanction, _)| sanction) {
            differences += 1;
            print_difference(*source, old, new, format);
        }
    }
    let CaptureResult {
        skipped_packets,
        statistics,
        damage,
        ..
    } = played;
    match format {
        Format::Json => output::print_item(&json::Line::Compared {
            file: path,
            differences,
            cut: skipped_packets.truncated,
            of_unknown_link: skipped_packets.of_unknown_link,
        }),
        Format::Text => {
            println!(
                "{}: sources treated differently: {differences}",
                path.display()
            );
            skipped_packets.print(path, statistics.packets);
        }
    }
    damage.map_or(Ok(()), |error| Err(error.into()))
}

fn print_difference(
    source: IpAddr,
    before: Option<&(Sanction, Rule)>,
    after: Option<&(Sanction, Rule)>,
    format: Format,
) {
    let sanction =
        |outcome: Option<&(Sanction, Rule)>| outcome.map(|(sanction, _)| sanction.name());
    let rule = |outcome: Option<&(Sanction, Rule)>| outcome.map(|(_, rule)| rule.name());
    match format {
        Format::Json => output::print_item(&json::Line::Difference {
            source,
            before: sanction(before),
            before_rule: rule(before),
            after: sanction(after),
            after_rule: rule(after),
        }),
        Format::Text => {
            let text = |outcome| match (sanction(outcome), rule(outcome)) {
                (Some(sanction), Some(rule)) => format!("{sanction} ({rule})"),
                _ => "nothing".to_owned(),
            };
            println!("{source:<39} {} -> {}", text(before), text(after));
        }
    }
}

fn note_text(note: &Note) -> String {
    let observed = &note.observed;
    format!(
        "{}  {:<39} {:<8} note: {}  packet {}  {} {}",
        note.at,
        observed.source.to_string(),
        observed.attack.name(),
        observed.kind.name(),
        note.packet,
        observed.account.visible(),
        observed.user_agent.visible(),
    )
}

fn verdict_text(verdict: &Verdict) -> String {
    let observed = &verdict.observed;
    let agent = observed.user_agent.visible();
    let mark = if observed.known_user_agent {
        " (known)"
    } else {
        ""
    };
    let scope_text = match observed.scope {
        Scope::PortAtSystem(port) => format!("port {port} at {} only  ", observed.victim),
        Scope::AroundPhones => {
            format!(
                "at {} only, phones spared: {}  ",
                observed.victim,
                verdict.spared.len()
            )
        }
        Scope::Address | Scope::AddressPort(_) | Scope::Prefix(_) => String::new(),
    };
    format!(
        "{}  {:<39} {:<8} {:<18} {:<10} {:<10} {:>6} s  packet {}  {scope_text}{agent}{mark}",
        verdict.at,
        observed.source.to_string(),
        observed.attack.name(),
        observed.rule.name(),
        observed.evidence.name(),
        observed.sanction.name(),
        verdict.seconds,
        verdict.packet,
    )
}

/// Prints the last line of a file; fails if the file could not be read to its end.
fn print_summary(path: &Path, format: Format, result: CaptureResult) -> Result<(), Failure> {
    let CaptureResult {
        attacks,
        statistics,
        skipped_packets,
        elapsed_seconds: elapsed,
        damage,
    } = result;
    let Statistics {
        packets,
        sip_messages,
        malformed,
        fragments,
        reassembled,
        sources,
        notes,
        ..
    } = statistics;
    match format {
        Format::Json => output::print_item(&json::Line::Summary {
            file: path,
            packets,
            sip_messages,
            malformed,
            fragments,
            reassembled,
            sources,
            attacks,
            notes,
            elapsed_seconds: elapsed,
            cut: skipped_packets.truncated,
            of_unknown_link: skipped_packets.of_unknown_link,
        }),
        Format::Text => {
            println!(
                "{}: {packets} packets, {sip_messages} SIP messages ({malformed} malformed), {fragments} fragments ({reassembled} packets reassembled), {sources} sources, {attacks} attacks, {notes} notes, {elapsed:.3} s",
                path.display()
            );
            skipped_packets.print(path, packets);
        }
    }
    damage.map_or(Ok(()), |error| Err(error.into()))
}
