//! Forty everyday situations of telephone systems, each with its truth: which sources are honest
//! and must get through, which attacks must be found, and what the administrator must learn.
//!
//! The truth is model-labelled, written before the code was changed. It is what an experienced
//! administrator would say, without regard to rules, limits and windows.
//!
//! - Blocked: a verdict of a soft block or more, for any part of the address.
//! - Found: blocked by the end, or reported if a block of the address would also hit honest users.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;

use ipnet::{IpNet, Ipv4Net};
use log_format::event::{NoteKind, Sanction, Scope};
use sensors::{Policy, Verdict};

use crate::wire::Wire;

mod accounts;
mod calls;
mod down;
mod floods;
mod guessers;
mod monitoring;
mod offices;
mod packets;
mod partners;
mod phones;
mod released;
mod reported;
pub(crate) mod talk;
mod together;

type Address = [u8; 4];

/// The telephone system of most situations.
const SYSTEM: Address = [198, 51, 100, 10];

struct Situation {
    name: &'static str,
    /// What happens, in an administrator's words.
    about: &'static str,
    /// Sources whose calls and registrations must get through. So must those of all sources that
    /// are not named here.
    honest: &'static [Address],
    /// The attacks that must be found by the end.
    attacks: &'static [Attack],
    /// Ports of honest addresses that may be blocked, each with one phone or computer behind it.
    ports: &'static [(Address, RangeInclusive<u16>)],
    /// Sources that may or may not be blocked: unknown sources who have not done enough yet.
    suspects: &'static [Address],
    /// Addresses of the sensor's host. Empty if the telephone system runs on a guest.
    own: &'static [Address],
    /// Addresses of protected guests.
    guests: &'static [Address],
    /// Other countries are blocked, except for addresses that registered or do business here.
    blocks_countries: bool,
    play: fn(&mut Wire),
}

/// The defaults of a situation.
const DEFAULT_SITUATION: Situation = Situation {
    name: "",
    about: "",
    honest: &[],
    attacks: &[],
    ports: &[],
    suspects: &[],
    own: &[],
    guests: &[],
    blocks_countries: false,
    play: |_| (),
};

enum Attack {
    /// This address must be blocked.
    By(Address),
    /// These addresses act together, and at least `enough` of them must be blocked. The first ones
    /// give the others away.
    Crowd {
        addresses: &'static [Address],
        enough: usize,
    },
    /// The administrator must get a message about it.
    Reported { about: About, what: &'static str },
}

/// What a message must name to be about an attack.
enum About {
    /// The system that many sources attack, as the victim, in a few messages instead of hundreds.
    Victim(Address),
    /// The system that is itself at fault. A message that blames a client does not count.
    Faulty(Address),
    /// The attacking address, which honest phones share.
    Source(Address),
}

/// The most messages about one incident that an administrator can be expected to read.
const MAX_MESSAGES: usize = 10;

/// The result of a situation.
struct Judged {
    /// Blocked honest sources, with the rules.
    blocked: Vec<String>,
    /// Other blocked sources that the truth does not name.
    others: BTreeSet<IpAddr>,
    /// Descriptions of the attacks that were not found.
    missed: Vec<String>,
}

impl Judged {
    fn is_right(&self) -> bool {
        self.blocked.is_empty() && self.others.is_empty() && self.missed.is_empty()
    }
}

impl Situation {
    fn policy(&self) -> Policy {
        let protected = self
            .guests
            .iter()
            .map(|guest| IpNet::from(IpAddr::from(*guest)))
            .collect();
        let never = self
            .own
            .iter()
            .map(|address| IpAddr::from(*address))
            .collect();
        Policy {
            never,
            protected,
            ..Policy::default()
        }
    }

    fn judge(&self) -> Judged {
        let mut wire = Wire::new(self.policy());
        (self.play)(&mut wire);
        talk::rest(&mut wire, 10);
        let known = wire.engine.drain_registered();
        let blocked = |address: &Address| {
            let rules = wire
                .verdicts
                .iter()
                .filter(|verdict| self.is_blocked(verdict, *address));
            let mut rules: BTreeSet<&str> =
                rules.map(|verdict| verdict.observed.rule.name()).collect();
            if self.blocks_countries && !known.contains(&IpAddr::from(*address)) {
                rules.insert("the country block");
            }
            (!rules.is_empty()).then(|| format!("{} by {rules:?}", Ipv4Addr::from(*address)))
        };
        let named = self.named_addresses();
        Judged {
            blocked: self.honest.iter().filter_map(blocked).collect(),
            others: talk::blocks(&wire)
                .map(|verdict| verdict.observed.source)
                .filter(|source| !named.contains(source))
                .collect(),
            missed: self
                .attacks
                .iter()
                .filter_map(|attack| self.describe_if_missed(attack, &wire))
                .collect(),
        }
    }

    /// Whether a verdict drops packets of this address, apart from the ports that may be blocked.
    fn is_blocked(&self, verdict: &Verdict, address: Address) -> bool {
        let observed = &verdict.observed;
        let is_spared = |port| {
            self.ports
                .iter()
                .any(|(at, ports)| IpAddr::from(*at) == observed.source && ports.contains(&port))
        };
        let address = IpAddr::from(address);
        let is_hit = match observed.scope {
            Scope::Address | Scope::AroundPhones => observed.source == address,
            Scope::AddressPort(port) | Scope::PortAtSystem(port) => {
                observed.source == address && !is_spared(port)
            }
            Scope::Prefix(length) => {
                IpNet::new(observed.source, length).is_ok_and(|network| network.contains(&address))
            }
        };
        is_hit && Sanction::SoftBlock <= observed.sanction
    }

    /// All addresses that the truth names.
    fn named_addresses(&self) -> BTreeSet<IpAddr> {
        let attackers = self.attacks.iter().flat_map(Attack::addresses);
        let named = attackers.chain(self.honest).chain(self.suspects);
        named.map(|address| IpAddr::from(*address)).collect()
    }

    /// Describes an attack that was not found.
    fn describe_if_missed(&self, attack: &Attack, wire: &Wire) -> Option<String> {
        let is_blocked = |address: &Address| {
            wire.verdicts
                .iter()
                .any(|verdict| self.is_blocked(verdict, *address))
        };
        match attack {
            Attack::By(address) => (!is_blocked(address))
                .then(|| format!("{} is not blocked", Ipv4Addr::from(*address))),
            Attack::Crowd { addresses, enough } => {
                let blocked = addresses
                    .iter()
                    .filter(|address| is_blocked(address))
                    .count();
                let count = addresses.len();
                (blocked < *enough).then(|| format!("{blocked} of a crowd of {count} are blocked"))
            }
            Attack::Reported { about, what } => {
                let count = about.message_count(wire);
                let is_reported = if matches!(about, About::Victim(_)) {
                    (1..=MAX_MESSAGES).contains(&count)
                } else {
                    count > 0
                };
                (!is_reported).then(|| format!("{count} messages say that {what}"))
            }
        }
    }
}

impl Attack {
    fn addresses(&self) -> &[Address] {
        match self {
            Self::By(address) => std::slice::from_ref(address),
            Self::Crowd { addresses, .. } => addresses,
            Self::Reported { .. } => &[],
        }
    }
}

impl About {
    /// Number of messages about it.
    fn message_count(&self, wire: &Wire) -> usize {
        let is_named = |source: IpAddr, victim: IpAddr| match self {
            Self::Victim(address) | Self::Faulty(address) => victim == IpAddr::from(*address),
            Self::Source(address) => source == IpAddr::from(*address),
        };
        let notes = wire.notes.iter().map(|note| &note.observed).filter(|note| {
            let is_about_it = match self {
                Self::Victim(_) => !NOTES_ABOUT_ONE_CLIENT.contains(&note.kind),
                Self::Faulty(_) => {
                    !NOTES_ABOUT_ONE_CLIENT.contains(&note.kind)
                        && note.kind != NoteKind::RuleObserved
                }
                Self::Source(_) => !HARMLESS_NOTES.contains(&note.kind),
            };
            is_about_it && is_named(note.source, note.victim)
        });
        let verdicts = wire
            .verdicts
            .iter()
            .map(|verdict| &verdict.observed)
            .filter(|verdict| {
                let is_about_it = match self {
                    // Each block of a crowd names the victim, but does not say that there is a
                    // crowd.
                    Self::Victim(_) => verdict.sanction < Sanction::SoftBlock,
                    Self::Faulty(_) => false,
                    Self::Source(_) => true,
                };
                is_about_it && is_named(verdict.source, verdict.victim)
            });
        notes.count() + verdicts.count()
    }
}

/// Notes about failures and wrong passwords, which are no attacks.
const HARMLESS_NOTES: [NoteKind; 2] = [NoteKind::VictimSilent, NoteKind::StaleCredential];
/// Notes about one client, one call or one forged address, which do not show an attack on a system.
const NOTES_ABOUT_ONE_CLIENT: [NoteKind; 4] = [
    HARMLESS_NOTES[0],
    HARMLESS_NOTES[1],
    NoteKind::CallFromUnknown,
    NoteKind::SpoofSuspected,
];

fn situations() -> Vec<&'static Situation> {
    let topics: [&[Situation]; 12] = [
        &partners::SITUATIONS,
        &down::SITUATIONS,
        &monitoring::SITUATIONS,
        &reported::SITUATIONS,
        &accounts::SITUATIONS,
        &guessers::SITUATIONS,
        &released::SITUATIONS,
        &calls::SITUATIONS,
        &together::SITUATIONS,
        &floods::SITUATIONS,
        &offices::SITUATIONS,
        &phones::SITUATIONS,
    ];
    topics.into_iter().flatten().collect()
}

#[test]
fn forty_situations_are_judged_correctly() {
    let mut honest = 0;
    let mut blocked = 0;
    let mut attacks = 0;
    let mut found = 0;
    let mut wrong = Vec::new();
    eprintln!(
        "{:45} {:>15} {:>13}",
        "situation", "honest blocked", "attacks found"
    );
    for situation in situations() {
        let judged = situation.judge();
        let hit = judged.blocked.len();
        let seen = situation.attacks.len() - judged.missed.len();
        let others = match judged.others.len() {
            0 => String::new(),
            count => format!("  and {count} others blocked"),
        };
        let of_honest = situation.honest.len();
        let of_attacks = situation.attacks.len();
        eprintln!(
            "{:45} {hit:>9} of {of_honest:>2} {seen:>8} of {of_attacks:>2}{others}",
            situation.name
        );
        honest += of_honest;
        blocked += hit;
        attacks += of_attacks;
        found += seen;
        if !judged.is_right() {
            let Judged {
                blocked, missed, ..
            } = judged;
            let name = situation.name;
            let about = situation.about;
            wrong.push(format!(
                "{name}: blocked {blocked:?}{others}; missed {missed:?}. {about}"
            ));
        }
    }
    eprintln!(
        "{:45} {blocked:>9} of {honest:>2} {found:>8} of {attacks:>2}",
        "all"
    );
    assert!(
        wrong.is_empty(),
        "{} situations are judged wrong: {wrong:#?}",
        wrong.len()
    );
}

#[test]
fn the_truth_does_not_contradict_itself() {
    let situations = situations();
    assert_eq!(situations.len(), 40);
    let names: BTreeSet<&str> = situations.iter().map(|situation| situation.name).collect();
    assert_eq!(names.len(), 40, "each has a name of its own");
    let documentation = ["192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24"];
    let networks = documentation.map(|network| network.parse::<Ipv4Net>().unwrap());
    for situation in situations {
        let name = situation.name;
        let about = situation.about;
        assert!(about.ends_with('.'), "{name} has a description");
        let guilty: BTreeSet<&Address> = situation
            .attacks
            .iter()
            .flat_map(Attack::addresses)
            .collect();
        let innocent: BTreeSet<&Address> = situation.honest.iter().collect();
        assert_eq!(
            guilty.intersection(&innocent).count(),
            0,
            "{name}: honest and an attacker"
        );
        assert!(
            !(guilty.is_empty() && innocent.is_empty()),
            "{name} has neither honest nor attacking sources"
        );
        for address in guilty.union(&innocent) {
            let address = Ipv4Addr::from(**address);
            assert!(
                networks.iter().any(|network| network.contains(&address)),
                "{name}: {address}"
            );
        }
    }
}
