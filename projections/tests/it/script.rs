//! The language of the scenarios: each line is a command for a [`World`], followed by its results.

use std::fmt::Write as _;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    AddressList, AttackEvent, BlockReason, ChapterSealed, DenyReason, DenylistEvent,
    EnforcementMode, Event, Evidence, HostEvent, HostKeyAnnounced, HostModeSet, HostRole,
    PortRange, ReleaseCause, Rule, RuleMode, Sanction, Scope, SealWitnessed, SettingChange,
    SettingsEvent, SpoolDropped, Text,
};
use log_format::ids::{ChapterNumber, HostId, JoinTokenId, LogIndex, OriginSequence};
use log_format::time::Timestamp;
use projections::cluster::Member;
use projections::cluster::chapters::{Chapter, ChapterLimits, LogStats};
use projections::common::Rejection;
use projections::model::CommandBody;
use projections::protection::firewall::{
    AddressPlan, FirewallChange, FirewallPlan, desired_plan, difference,
};
use projections::protection::{Expiry, ListItem, Reason, precedence};

use crate::world::{THIS_HOST, World, administrator, attack, auth_failures};

/// A chapter's number and the chapter.
type ChapterEntry<'a> = (ChapterNumber, &'a Chapter);

/// Runs a scenario: keeps comments and commands, and writes the actual results.
pub(crate) fn run_scenario(scenario: &str) -> String {
    let mut world = World::new();
    let mut output = String::new();
    for line in scenario.lines().filter(|line| !line.starts_with("  ")) {
        writeln!(output, "{line}").unwrap();
        if let Some(command) = line.strip_prefix("> ") {
            for result in run_line(&mut world, command) {
                writeln!(output, "  {result}").unwrap();
            }
        }
    }
    output
}

fn run_line(world: &mut World, line: &str) -> Vec<String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words.as_slice() {
        ["start", "again"] => {
            *world = World::new();
            Vec::new()
        }
        ["pass", seconds] => {
            world.advance_seconds(seconds.parse().unwrap());
            Vec::new()
        }
        ["attack", source, evidence, sanction, options @ ..] => {
            let body = attack(
                source.parse().unwrap(),
                evidence_of(evidence),
                sanction_of(sanction),
            );
            run_step(world, &attack_with(body, options))
        }
        ["ruling", source, port @ ..] => {
            let port = port.first().map(|port| port.parse().unwrap());
            ruling_lines(world, address(source), port)
        }
        ["strikes", host, source, proven, unproven] => {
            let body = auth_failures(
                source.parse().unwrap(),
                proven.parse().unwrap(),
                unproven.parse().unwrap(),
            );
            run_step(world, &observation_step(host.parse().unwrap(), body))
        }
        ["late-strikes", host, source, proven, late] => {
            let body = auth_failures(source.parse().unwrap(), proven.parse().unwrap(), 0);
            let mut step = observation_step(host.parse().unwrap(), body);
            step.late_seconds = late.parse().unwrap();
            run_step(world, &step)
        }
        ["members"] => world
            .model
            .members()
            .map(|member| member_text(world, &member))
            .collect(),
        ["chapters"] => world.model.chapters().iter().map(chapter_text).collect(),
        ["due", words @ ..] => {
            let limits = ChapterLimits {
                entries: 8,
                bytes: 1_000,
            };
            let stats = LogStats {
                bytes: first_number(words).unwrap_or_default(),
            };
            vec![format!(
                "{:?}",
                world.model.due_cut(world.now, &limits, &stats)
            )]
        }
        // Reports of a host about itself; by default the first host.
        ["as", host, words @ ..] => {
            let command = world.command(host.parse().unwrap(), 0, parse_command(words));
            describe_outcome(world.carry_out(command), world.now)
        }
        ["plan"] => plan_lines(
            &desired_plan(&world.model.protection(), THIS_HOST, world.now),
            world.now,
        ),
        ["behind"] => pending_change_lines(
            &difference(
                &world.plan,
                &desired_plan(&world.model.protection(), THIS_HOST, world.now),
            ),
            world.now,
        ),
        ["rows"] => denylist_lines(world),
        ["allowed"] => {
            let allowed = world.views.denylist.allowed(world.now);
            allowed
                .map(|(network, row)| format!("{network} {}", duration_text(row.until, world.now)))
                .collect()
        }
        words => run_step(
            world,
            &Step {
                host: None,
                late_seconds: 0,
                body: parse_command(words),
            },
        ),
    }
}

/// Options of an attack: `port=5071`, `prefix=64`, `victim=10.0.0.9`, `rule=sweep`, `host=2`,
/// `late=60`.
fn attack_with(body: CommandBody, options: &[&str]) -> Step {
    let CommandBody::Observe(AttackEvent::Observed(mut observed)) = body else {
        panic!("{body:?} is no attack")
    };
    let mut host = 1;
    let mut late_seconds = 0;
    for option in options {
        match option.split_once('=').unwrap() {
            ("port", port) => observed.scope = Scope::AddressPort(port.parse().unwrap()),
            ("prefix", length) => observed.scope = Scope::Prefix(length.parse().unwrap()),
            ("victim", victim) => observed.victim = address(victim),
            ("rule", name) => observed.rule = Rule::from_name(name).unwrap(),
            ("host", number) => host = number.parse().unwrap(),
            ("late", seconds) => late_seconds = seconds.parse().unwrap(),
            unknown => panic!("no such option: {unknown:?}"),
        }
    }
    Step {
        late_seconds,
        ..observation_step(host, CommandBody::Observe(AttackEvent::Observed(observed)))
    }
}

/// The step that decides, and the skipped ones before it.
fn ruling_lines(world: &World, address: IpAddr, port: Option<u16>) -> Vec<String> {
    let rules = world.model.address_rules(address, port, world.now);
    assert_eq!(rules, world.views.rules_for(address, port, world.now));
    let ruling = precedence::ruling(&rules);
    let passed = ruling
        .passed
        .iter()
        .map(|(step, why)| format!("not {}: {why}", step.name()));
    passed
        .chain(std::iter::once(format!("{} decides", ruling.step.name())))
        .collect()
}

struct Step {
    host: Option<u64>,
    late_seconds: u64,
    body: CommandBody,
}

fn observation_step(host: u64, body: CommandBody) -> Step {
    Step {
        host: Some(host),
        late_seconds: 0,
        body,
    }
}

fn parse_command(words: &[&str]) -> CommandBody {
    let note = Text::new(b"by hand");
    match words {
        ["block", source, seconds @ ..] => CommandBody::BlockAddress {
            source: address(source),
            seconds: first_number(seconds),
            note,
        },
        ["deny", networks, seconds @ ..] => {
            list_command(AddressList::Deny, networks, first_number(seconds))
        }
        ["allow", networks, seconds @ ..] => {
            list_command(AddressList::Allow, networks, first_number(seconds))
        }
        ["delist", list, networks] => CommandBody::DelistNetworks {
            list: AddressList::from_name(list).unwrap(),
            networks: networks.split(',').map(net).collect(),
        },
        ["unblock", source, seconds @ ..] => CommandBody::UnblockAddress {
            source: address(source),
            allow_seconds: first_number(seconds),
        },
        ["expire"] => CommandBody::ExpireBlocks,
        ["set", version, changes @ ..] => CommandBody::ChangeSettings {
            expected_version: version.parse().unwrap(),
            changes: changes.iter().map(|change| parse_setting(change)).collect(),
        },
        ["enrol", host, addresses @ ..] => CommandBody::EnrolHost {
            host: host_of(host),
            name: Text::new(b"alpha"),
            addresses: addresses.iter().map(|text| address(text)).collect(),
            peer: None,
        },
        ["active", host] => CommandBody::MarkHostActive {
            host: host_of(host),
        },
        ["inactive", host] => CommandBody::MarkHostInactive {
            host: host_of(host),
            last_heard: Timestamp::from_seconds(1),
        },
        ["remove", host] => CommandBody::RemoveHost {
            host: host_of(host),
        },
        words => cluster_command(words),
    }
}

/// Several networks are separated by commas.
fn list_command(list: AddressList, networks: &str, seconds: Option<u64>) -> CommandBody {
    let expiry = seconds.map_or(Expiry::Never, Expiry::After);
    let item = |text| ListItem {
        network: net(text),
        expiry,
        note: Text::new(b"by hand"),
    };
    CommandBody::ListNetworks {
        list,
        items: networks.split(',').map(item).collect(),
    }
}

/// Names of tokens, keys and seals are one byte, repeated.
fn cluster_command(words: &[&str]) -> CommandBody {
    match words {
        ["token", id, role, seconds @ ..] => CommandBody::IssueJoinToken {
            token: token(id),
            verifier: [byte(id); 32],
            role: if *role == "sensor" {
                HostRole::SensorOnly
            } else {
                HostRole::VoterCapable
            },
            seconds: first_number(seconds),
        },
        ["revoke", id] => CommandBody::RevokeJoinToken { token: token(id) },
        ["join", id, name, peer, addresses @ ..] => CommandBody::JoinHost {
            token: token(id),
            name: Text::new(name.replace('_', " ").as_bytes()),
            addresses: addresses.iter().map(|text| address(text)).collect(),
            peer: peer.parse().unwrap(),
            is_witness: false,
        },
        ["key", host, key] => CommandBody::AnnounceKey(HostKeyAnnounced {
            host: host_of(host),
            key: [byte(key); 32],
        }),
        ["cut", last] => CommandBody::CutChapter {
            last: LogIndex::new(last.parse().unwrap()),
        },
        ["seal", number, seal] => CommandBody::SealChapter(ChapterSealed {
            chapter: chapter(number),
            seal: [byte(seal); 32],
        }),
        ["witness", number, host, length] => CommandBody::WitnessSeal(SealWitnessed {
            chapter: chapter(number),
            host: host_of(host),
            signature: vec![1; length.parse().unwrap()],
        }),
        ["roll-up", number] => CommandBody::RollUpAttacks {
            chapter: chapter(number),
            counts: Vec::new(),
        },
        ["erase", number] => CommandBody::CutRetention {
            chapter: chapter(number),
        },
        ["dropped", host, from, to, count] => CommandBody::DropSpool(SpoolDropped {
            host: host_of(host),
            from: OriginSequence::new(from.parse().unwrap()),
            to: OriginSequence::new(to.parse().unwrap()),
            count: count.parse().unwrap(),
        }),
        ["exclude", host, note] => set_mode(host, EnforcementMode::Watch, note),
        ["include", host] => set_mode(host, EnforcementMode::Block, ""),
        unknown => panic!("no such command: {unknown:?}"),
    }
}

fn set_mode(host: &str, mode: EnforcementMode, note: &str) -> CommandBody {
    let host = host_of(host);
    let note = Text::new(note.as_bytes());
    CommandBody::SetHostMode(HostModeSet {
        host,
        mode,
        by: administrator(),
        note,
    })
}

fn chapter(text: &str) -> ChapterNumber {
    ChapterNumber::new(text.parse().unwrap())
}

fn token(text: &str) -> JoinTokenId {
    JoinTokenId::new([byte(text); 16])
}

fn byte(text: &str) -> u8 {
    text.parse().unwrap()
}

fn parse_setting(change: &str) -> SettingChange {
    let (name, value) = change.split_once('=').unwrap();
    let values: Vec<&str> = value.split(',').filter(|value| !value.is_empty()).collect();
    match name {
        "ports" => SettingChange::SipPorts(values.iter().map(|range| ports(range)).collect()),
        "limit" => SettingChange::BadRegistrationsPerMinute(value.parse().unwrap()),
        "seconds" => {
            SettingChange::BlockSeconds(values.iter().map(|step| step.parse().unwrap()).collect())
        }
        "threshold" => SettingChange::BlockThreshold(value.parse().unwrap()),
        "agents" => SettingChange::BlockedUserAgents(
            values
                .iter()
                .map(|agent| Text::new(agent.replace('_', " ").as_bytes()))
                .collect(),
        ),
        "rule" => {
            let (rule, mode) = value.split_once(':').unwrap();
            SettingChange::RuleMode {
                rule: Rule::from_name(rule).unwrap(),
                mode: RuleMode::from_name(mode).unwrap(),
            }
        }
        "mode" if value == "watch" => SettingChange::Mode(EnforcementMode::Watch),
        "mode" => SettingChange::Mode(EnforcementMode::Block),
        unknown => panic!("no such setting: {unknown}"),
    }
}

fn ports(range: &str) -> PortRange {
    let (first, last) = range.split_once('-').unwrap();
    PortRange {
        first: first.parse().unwrap(),
        last: last.parse().unwrap(),
    }
}

fn run_step(world: &mut World, step: &Step) -> Vec<String> {
    let outcome = match step.host {
        None => world.submit(step.body.clone()),
        Some(host) => {
            let now = world.now;
            let last_sequence = world
                .model
                .acknowledged_sequence(HostId::new(host), log_format::ids::Incarnation::new(1))
                .get();
            let mut command = world.command(host, last_sequence + 1, step.body.clone());
            command.observed_at = now.before(std::time::Duration::from_secs(step.late_seconds));
            world.carry_out(command)
        }
    };
    describe_outcome(outcome, world.now)
}

fn describe_outcome(outcome: Result<Vec<Event>, Rejection>, now: Timestamp) -> Vec<String> {
    match outcome {
        Ok(events) if events.is_empty() => vec!["nothing".to_owned()],
        Ok(events) => events
            .iter()
            .map(|fact| describe_event(fact, now))
            .collect(),
        Err(rejection) => vec![format!("refused {}: {rejection}", rejection.code())],
    }
}

fn member_text(world: &World, member: &Member) -> String {
    let Member {
        host,
        peer,
        incarnation: _,
        role,
        is_active,
    } = member;
    let peer = peer.map(|peer| peer.to_string());
    let activity = if *is_active { "active" } else { "inactive" };
    let key = world.model.host_key(*host).map(|[first, ..]| first);
    format!(
        "{host} at {} {} {activity} key {key:?}",
        peer.as_deref().unwrap_or("-"),
        role.name()
    )
}

fn chapter_text(entry: ChapterEntry<'_>) -> String {
    let (number, chapter) = entry;
    let Chapter {
        last,
        cut_at: _,
        seal,
        witnesses,
        is_rolled_up,
    } = chapter;
    let seal = seal.map(|[first, ..]| first);
    let witnesses = witnesses.iter().map(|host| host.get());
    let witnesses: Vec<u64> = witnesses.collect();
    format!("{number} up to {last} seal {seal:?} witnesses {witnesses:?} rolled up {is_rolled_up}")
}

fn describe_event(fact: &Event, now: Timestamp) -> String {
    match fact {
        Event::Attack(AttackEvent::Observed(observed)) => {
            format!("observed {} {}", observed.source, observed.evidence.name())
        }
        Event::Attack(AttackEvent::AuthFailuresCounted(counted)) => {
            let deltas = counted.deltas.iter();
            let deltas: Vec<String> = deltas
                .map(|delta| format!("{} {}+{}", delta.source, delta.proven, delta.unproven))
                .collect();
            format!("counted {}", deltas.join(", "))
        }
        Event::Attack(AttackEvent::KnownSourcesSeen(observed)) => {
            format!("standing {:?}", observed.pairs)
        }
        Event::Attack(AttackEvent::PhonesSpared(spared)) => format!("spared {:?}", spared.phones),
        Event::Attack(AttackEvent::Noted(noted)) => {
            format!("noted {} {}", noted.source, noted.kind.name())
        }
        Event::Denylist(fact) => describe_denylist_event(fact, now),
        Event::Settings(SettingsEvent::Changed(changed)) => {
            format!("changed {:?}", changed.changes)
        }
        Event::Host(HostEvent::Enrolled(host)) => {
            format!("enrolled {} {:?}", host.host, host.addresses)
        }
        Event::Host(HostEvent::Active(host)) => format!("active {}", host.host),
        Event::Host(HostEvent::Inactive(host)) => format!("inactive {}", host.host),
        Event::Host(HostEvent::Removed(host)) => format!("removed {}", host.host),
        Event::Host(
            HostEvent::KeyAnnounced(_)
            | HostEvent::VersionsReported(_)
            | HostEvent::Renumbered(_)
            | HostEvent::SpoolDropped(_)
            | HostEvent::Switched(_)
            | HostEvent::ModeSet(_)
            | HostEvent::ProtectionTested(_),
        )
        | Event::Settings(_)
        | Event::Membership(_)
        | Event::Chapter(_)
        | Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => log_format::render::event_text(fact),
    }
}

fn describe_denylist_event(fact: &DenylistEvent, now: Timestamp) -> String {
    match fact {
        DenylistEvent::AddressBlocked(fact) => {
            let why = match &fact.reason {
                BlockReason::Attack {
                    evidence, count, ..
                } => format!("{} count {count}", evidence.name()),
                BlockReason::Manual { .. } => "by hand".to_owned(),
            };
            let until = duration_text(Some(fact.until), now);
            format!(
                "blocked {}{} {} strike {} {until} ({why})",
                fact.source,
                match fact.scope {
                    Scope::Address => String::new(),
                    Scope::AddressPort(port) => format!(" port {port}"),
                    Scope::Prefix(length) => format!("/{length}"),
                    Scope::PortAtSystem(_) | Scope::AroundPhones => " at its victim".to_owned(),
                },
                fact.sanction.name(),
                fact.block_count
            )
        }
        DenylistEvent::AddressReleased(fact) => match fact.cause {
            ReleaseCause::Expired => format!("released {} (expired)", fact.source),
            ReleaseCause::Manual { .. } => format!("released {} (by hand)", fact.source),
        },
        DenylistEvent::AddressDenied(fact) => match fact.reason {
            DenyReason::Threshold { blocks, .. } => {
                format!("denied {} (after {blocks} blocks)", fact.network)
            }
            DenyReason::Manual { .. } if fact.until.is_none() => {
                format!("denied {} (by hand)", fact.network)
            }
            DenyReason::Manual { .. } => {
                format!(
                    "denied {} {} (by hand)",
                    fact.network,
                    duration_text(fact.until, now)
                )
            }
        },
        DenylistEvent::AddressAllowed(fact) => {
            format!(
                "allowed {} {}",
                fact.network,
                duration_text(fact.until, now)
            )
        }
        DenylistEvent::AddressDelisted(fact) => {
            let why = match fact.cause {
                ReleaseCause::Expired => "its time was over",
                ReleaseCause::Manual { .. } => "by hand",
            };
            format!("{} off the {}list ({why})", fact.network, fact.list.name())
        }
    }
}

fn plan_lines(plan: &FirewallPlan, now: Timestamp) -> Vec<String> {
    let FirewallPlan {
        blocked,
        soft_blocked,
        port_blocks,
        at_systems: _,
        pairs,
        blocked_nets,
        denied,
        spared: _,
        allowed,
        never_block,
        settings,
        customers,
    } = plan;
    assert!(
        pairs.is_empty() && customers.is_empty(),
        "scripts have no virtual servers"
    );
    let timed = |name: &str, (address, until): (&IpAddr, &Timestamp)| {
        format!("{name} {address} {}", duration_text(Some(*until), now))
    };
    let ports: Vec<String> = settings
        .sip_ports
        .iter()
        .map(|range| format!("{}-{}", range.first, range.last))
        .collect();
    std::iter::once(format!("{:?} on {}", settings.mode, ports.join(",")))
        .chain(
            never_block
                .iter()
                .map(|network| format!("never-block {network}")),
        )
        .chain(allowed.iter().map(|network| format!("allow {network}")))
        .chain(denied.iter().map(|network| format!("deny {network}")))
        .chain(
            blocked_nets
                .iter()
                .map(|network| format!("block {network}")),
        )
        .chain(blocked.iter().map(|entry| timed("block", entry)))
        .chain(soft_blocked.iter().map(|entry| timed("soft-block", entry)))
        .chain(port_blocks.iter().flat_map(|(address, ports)| {
            let port = move |(port, until): (&u16, &Timestamp)| {
                format!(
                    "block {address} port {port} {}",
                    duration_text(Some(*until), now)
                )
            };
            ports.iter().map(port)
        }))
        .collect()
}

/// Entries that the incrementally updated plan still lacks.
fn pending_change_lines(change: &FirewallChange, now: Timestamp) -> Vec<String> {
    let FirewallChange {
        addresses,
        port_blocks,
        at_systems: _,
        overruled: _,
        pairs,
        blocked_nets,
        denied,
        spared: _,
        allowed,
        never_block,
        settings,
        customers,
    } = change;
    assert_eq!(
        (pairs, never_block, settings, customers),
        (&None, &None, &None, &Default::default())
    );
    let addresses = addresses.iter().map(|(address, plan)| match plan {
        AddressPlan::Free => format!("{address} free"),
        AddressPlan::SoftBlocked { until } => {
            format!("{address} soft-block {}", duration_text(Some(*until), now))
        }
        AddressPlan::Blocked { until } => {
            format!("{address} block {}", duration_text(Some(*until), now))
        }
    });
    let blocked = blocked_nets
        .iter()
        .map(|(network, membership)| format!("block {network} {membership:?}"));
    let denied = denied
        .iter()
        .map(|(network, membership)| format!("deny {network} {membership:?}"));
    let allowed = allowed
        .iter()
        .map(|(network, membership)| format!("allow {network} {membership:?}"));
    let port_blocks = port_blocks
        .iter()
        .map(|(address, ports)| format!("{address} ports {:?}", ports.keys()));
    addresses
        .chain(port_blocks)
        .chain(blocked)
        .chain(denied)
        .chain(allowed)
        .collect()
}

fn denylist_lines(world: &World) -> Vec<String> {
    let rows = world.views.denylist.rows(world.now).map(|row| {
        let why = match row.reason {
            Reason::Attack(reason) => reason.user_agent.visible(),
            Reason::Manual { note } => note.visible(),
        };
        let until = duration_text(row.until, world.now);
        format!(
            "#{} {} {} strike {} {until} \"{why}\"",
            row.log_index,
            row.network(),
            row.sanction.name(),
            row.block_count
        )
    });
    rows.collect()
}

/// Whole seconds, so that the strictly increasing nanoseconds of the log do not show.
fn duration_text(until: Option<Timestamp>, now: Timestamp) -> String {
    until.map_or("for good".to_owned(), |until| {
        format!("for {} s", until.since(now).as_secs())
    })
}

fn evidence_of(name: &str) -> Evidence {
    let all = [Evidence::Unproven, Evidence::Proven, Evidence::Corroborated];
    all.into_iter()
        .find(|evidence| evidence.name() == name)
        .unwrap()
}

fn sanction_of(name: &str) -> Sanction {
    let all = [
        Sanction::Observe,
        Sanction::Shape,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Permanent,
    ];
    all.into_iter()
        .find(|sanction| sanction.name() == name)
        .unwrap()
}

fn first_number(words: &[&str]) -> Option<u64> {
    words.first().map(|word| word.parse().unwrap())
}

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn net(text: &str) -> IpNet {
    text.parse().unwrap_or_else(|_| IpNet::from(address(text)))
}

fn host_of(text: &str) -> HostId {
    HostId::new(text.parse().unwrap())
}
