//! Generated attacks: the same seed gives the same attacks. As in real logs, a few sources, user
//! agents and victims have most of them.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AttackEvent, AttackKind, AttackObserved, Country, Event, Evidence, Rule, Sanction, Scope, Text,
};
use log_format::ids::{CommandId, HostId, Incarnation, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;

/// Time from the first to the last attack, a little less than the retention.
pub(super) const SPAN: Duration = Duration::from_secs(90 * 86_400 - 3_600);
const SOURCES: u32 = 200_000;
const AGENTS: u32 = 2_000;
/// Country codes of two letters each. Most attacks come from the first countries.
const COUNTRIES: &str = "USNLDEFRRUCNPLGBSGHKINVNBRIDIRTRUABGROCALTSEITESMDJPKRZAEGPKBDTHMYARMXCLCOPECZHUATCHBEFINODKIELVEEGRRSHRMKALGEAMAZKZUZMANGKETZ";
const ACCOUNTS: u32 = 2_000;
const TOOLS: [&str; 12] = [
    "friendly-scanner",
    "sipvicious",
    "pplsip",
    "VaxSIPUserAgent/3.5",
    "FPBX",
    "Cisco UCM 12.0.1",
    "sipsak",
    "Elite",
    "PBX",
    "eyeBeam release 3006o",
    "Avaya one-X",
    "Asterisk PBX 13",
];

/// Creates log entries with one attack each, spread evenly over [`SPAN`].
pub(super) struct Rows {
    random: Random,
    agents: Vec<Text>,
    made: u64,
    rows: u64,
    first: Timestamp,
}

impl Rows {
    /// This many attacks, the last one at this time.
    pub(super) fn new(rows: u64, seed: u64, end: Timestamp) -> Self {
        let agents = (0..AGENTS).map(agent).collect();
        Self {
            random: Random(seed),
            agents,
            made: 0,
            rows,
            first: end.before(SPAN),
        }
    }

    fn random_attack(&mut self) -> AttackObserved {
        let random = &mut self.random;
        let source = random.skewed(SOURCES).wrapping_mul(0x9e37_79b1);
        let [first, rest @ ..] = source.to_be_bytes();
        let source_address = Ipv4Addr::from([1 + first % 223, rest[0], rest[1], rest[2]]);
        let victim = Ipv4Addr::new(
            45,
            141,
            164 + random.skewed_byte(4),
            96 + random.skewed_byte(100),
        );
        let attack = match random.below(100) {
            0..60 => AttackKind::Register,
            60..97 => AttackKind::Options,
            97..99 => AttackKind::Tftp,
            _ => AttackKind::Dns,
        };
        let account = 100 + random.skewed(ACCOUNTS);
        let agent = usize::try_from(random.skewed(AGENTS)).unwrap_or_default();
        AttackObserved {
            source: IpAddr::V4(source_address),
            source_port: u16::try_from(1_024 + random.below(60_000)).unwrap_or(u16::MAX),
            victim: IpAddr::V4(victim),
            victim_port: 5_060,
            attack,
            rule: Rule::BadRegistrations,
            evidence: Evidence::Proven,
            sanction: Sanction::Block,
            user_agent: self.agents.get(agent).cloned().unwrap_or_default(),
            known_user_agent: true,
            count: 10,
            scope: Scope::Address,
            account: Text::new(account.to_string().as_bytes()),
            line: Text::new(format!("{} sip:{account}@{victim} SIP/2.0", attack.name()).as_bytes()),
            country: country(source),
        }
    }
}

impl Iterator for Rows {
    type Item = Envelope;

    fn next(&mut self) -> Option<Envelope> {
        if self.rows <= self.made {
            return None;
        }
        let span = u64::try_from(SPAN.as_nanos()).unwrap_or(u64::MAX);
        let passed = u128::from(span) * u128::from(self.made) / u128::from(self.rows);
        self.made += 1;
        let accepted_at = self
            .first
            .after(Duration::from_nanos(u64::try_from(passed).unwrap_or(span)));
        let attack = self.random_attack();
        let observed_at = accepted_at.before(Duration::from_nanos(self.random.below(50_000_000)));
        let event = Event::Attack(AttackEvent::Observed(attack));
        let mut id = [0; 16];
        for (to, from) in id.iter_mut().zip(self.made.to_be_bytes()) {
            *to = from;
        }
        Some(Envelope {
            command: CommandId::new(id),
            origin: Origin {
                host: HostId::new(1 + self.random.below(4)),
                incarnation: Incarnation::new(1),
                sequence: OriginSequence::new(0),
            },
            accepted_at,
            events: vec![Recorded {
                observed_at,
                salt: Salt::new([0x5a; 16]),
                event,
            }],
        })
    }
}

fn agent(number: u32) -> Text {
    let tool = TOOLS
        .get(number as usize % TOOLS.len())
        .copied()
        .unwrap_or_default();
    let mut agent = tool.to_owned();
    if number as usize >= TOOLS.len() {
        agent.truncate(tool.find(' ').unwrap_or(tool.len()));
        let _ = write!(
            agent,
            "-{:x}/{}.{}",
            number.wrapping_mul(0x9e37_79b1),
            number % 17,
            number % 9
        );
    }
    Text::new(agent.as_bytes())
}

/// A made-up country, which is always the same for an address.
fn country(source: u32) -> Option<Country> {
    let countries = u32::try_from(COUNTRIES.len()).ok()? / 2;
    let number = usize::try_from(source.wrapping_mul(31) % countries * (source % 7) / 7).ok()?;
    Country::read(COUNTRIES.get(2 * number..2 * number + 2)?)
}

/// Pseudo-random numbers (SplitMix64).
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }

    /// A number below the limit; low numbers are far more frequent.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it is between zero and the limit"
    )]
    fn skewed(&mut self, limit: u32) -> u32 {
        let uniform = f64::from((self.next() >> 32) as u32) / f64::from(u32::MAX);
        let skewed = (f64::from(limit) + 1.0).powf(uniform * uniform) - 1.0;
        (skewed as u32).min(limit - 1)
    }

    fn skewed_byte(&mut self, limit: u8) -> u8 {
        u8::try_from(self.skewed(limit.into())).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_attacks_in_the_order_of_time() {
        let end = Timestamp::from_seconds(1_700_000_000);
        let rows = |seed| Rows::new(1_000, seed, end).collect::<Vec<_>>();
        let made = rows(1);
        assert_eq!(made, rows(1));
        assert_ne!(made, rows(2));
        assert!(
            made.windows(2)
                .all(|pair| pair[0].accepted_at < pair[1].accepted_at)
        );
        assert!(made[999].accepted_at < end && made[0].accepted_at == end.before(SPAN));
    }
}
