//! The prefix-walk rule: one foreign number behind changing prefixes. Attackers try `00`, `900`,
//! `9011`, `+` and so on before the same number to find the PBX's outside line. People do not.
//! But a person who sets up a trunk tries a few usual forms of one number, minutes apart.

use std::net::IpAddr;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::{Key, Purpose};
use crate::policy::Limit;
use crate::table::{Fill, Table};

/// The number of trailing digits that stay the same in a walk, about the length of a national
/// number.
const SUFFIX_DIGITS: usize = 9;
/// Digits of the shortest whole number. Extensions have fewer.
const MIN_NUMBER_DIGITS: usize = 8;
/// Maximum number of digits with prefixes. E.164 allows fifteen without them.
const MAX_NUMBER_DIGITS: usize = 32;
/// Maximum number of pairs of source network and number.
const CAPACITY: usize = 32_768;
/// The maximum number of prefixes remembered for each number.
const MAX_PREFIXES: usize = 8;
/// The number of forms of a number that a person tries by hand, and the minimum seconds for each.
const MANUAL_DIALLING_LIMITS: (u8, u64) = (5, 60);

#[derive(Debug, Clone, Copy, Default)]
struct Walk {
    began: Timestamp,
    prefixes: [u32; MAX_PREFIXES],
    count: u8,
    proven_prefix_mask: u8,
    /// When the last new prefix came.
    last: Timestamp,
    /// The calls do not look like a person's attempts to set up a trunk.
    is_by_tool: bool,
}

/// The prefixes that a source tried before a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Walked {
    pub(crate) prefixes: u32,
    pub(crate) is_proven: bool,
}

/// Maximum number of networks with an unblocked source.
const MAX_RELEASED: usize = 1_024;

pub(crate) struct PrefixWalk {
    key: Key,
    walks: Table<u64, Walk>,
    /// When a source of each network was unblocked. Older walks do not count.
    released: Table<u64, Timestamp>,
}

impl PrefixWalk {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            walks: Table::new(CAPACITY, key),
            released: Table::new(MAX_RELEASED, key),
        }
    }

    /// Forgets the walks from the network of an unblocked source.
    pub(crate) fn forget(&mut self, source: IpAddr, now: Timestamp) {
        self.released.insert(network_of(source), now);
    }

    /// Records a refused call, and returns the prefixes if they reach the limit. `is_proven` means
    /// that the source received the refusal; refusals that other addresses of its network received
    /// prove nothing about it. `is_forbidden` means that the call was refused for another reason
    /// than an unknown number.
    pub(crate) fn record_refused_call(
        &mut self,
        source: IpAddr,
        user: &[u8],
        is_proven: bool,
        is_forbidden: bool,
        limit: Limit,
        now: Timestamp,
    ) -> Option<Walked> {
        let number = Number::read(user)?;
        let (prefix, suffix) = number.split()?;
        let hash = self
            .key
            .hash(Purpose::Name)
            .add_u64(network_of(source))
            .bytes(suffix)
            .finish();
        let prefix = (self.key.hash(Purpose::Name).bytes(prefix).finish() as u32).max(1);
        let walk = self.walks.entry(hash)?;
        let released = self.released.get(&network_of(source));
        let is_forgiven = released.is_some_and(|released| walk.began <= *released);
        if walk.count == 0 || is_forgiven || limit.within <= now.since(walk.began) {
            *walk = Walk {
                began: now,
                ..Walk::default()
            };
        }
        let known = walk
            .prefixes
            .iter()
            .take(usize::from(walk.count))
            .position(|known| *known == prefix);
        let index = known.or_else(|| {
            let index = usize::from(walk.count);
            *walk.prefixes.get_mut(index)? = prefix;
            walk.count += 1;
            let is_quick = now.since(std::mem::replace(&mut walk.last, now)).as_secs()
                < MANUAL_DIALLING_LIMITS.1;
            walk.is_by_tool |=
                is_quick || MANUAL_DIALLING_LIMITS.0 < walk.count || !number.has_usual_form();
            Some(index)
        });
        if let (true, Some(index)) = (is_proven, index) {
            walk.proven_prefix_mask |= 1 << index;
        }
        walk.is_by_tool |= is_forbidden;
        let limit = limit.count.clamp(1, MAX_PREFIXES as u32);
        let prefixes = u32::from(walk.count);
        (limit <= prefixes && walk.is_by_tool).then(|| Walked {
            prefixes,
            is_proven: is_proven && limit <= walk.proven_prefix_mask.count_ones(),
        })
    }

    pub(crate) fn fill(&self) -> Fill {
        self.walks.fill()
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.walks.evicted()
    }
}

/// The /24 or /64 of a source. Callers may use another address of their network for each call.
fn network_of(source: IpAddr) -> u64 {
    match source {
        IpAddr::V4(v4) => u64::from(v4.to_bits() & 0xffff_ff00),
        IpAddr::V6(_) => Subject::of(source).number(),
    }
}

/// A user part that is a telephone number, without separators, parameters (RFC 3966, 3) and escapes
/// (RFC 3261, 19.1.2).
struct Number {
    digits: [u8; MAX_NUMBER_DIGITS],
    length: usize,
}

impl Number {
    fn read(user: &[u8]) -> Option<Self> {
        let mut number = Self {
            digits: [0; MAX_NUMBER_DIGITS],
            length: 0,
        };
        let mut rest = user;
        while let [first, after @ ..] = rest {
            let byte = match (first, after) {
                (b'%', [high, low, after @ ..]) => {
                    rest = after;
                    hex_digit_value(*high)? << 4 | hex_digit_value(*low)?
                }
                _ => {
                    rest = after;
                    *first
                }
            };
            match byte {
                b'0'..=b'9' | b'+' | b'#' | b'*' => {
                    *number.digits.get_mut(number.length)? = byte;
                    number.length += 1;
                }
                b'-' | b'.' | b'(' | b')' => {}
                b';' if number.length > 0 => break,
                _ => return None,
            }
        }
        Some(number)
    }

    /// Whether this is a national or international number with at most one exit code or trunk
    /// prefix.
    fn has_usual_form(&self) -> bool {
        let digits = self.digits.get(..self.length).unwrap_or_default();
        let exit_codes = [&b"+"[..], b"00", b"011", b"0"];
        let rest = exit_codes
            .into_iter()
            .find_map(|exit| digits.strip_prefix(exit))
            .unwrap_or(digits);
        let has_exit_code_after_digit = matches!(
            digits,
            [b'1'..=b'9', b'0', b'0', ..] | [b'1'..=b'9', b'0', b'1', b'1', ..]
        );
        rest.len() <= 13
            && rest.first() != Some(&b'0')
            && rest.iter().all(u8::is_ascii_digit)
            && !has_exit_code_after_digit
    }

    /// Prefix and suffix, if the number is long enough for both.
    fn split(&self) -> Option<(&[u8], &[u8])> {
        let digits = self.digits.get(..self.length)?;
        let (prefix, suffix) = digits.split_at_checked(self.length.checked_sub(SUFFIX_DIGITS)?)?;
        suffix
            .iter()
            .all(u8::is_ascii_digit)
            .then_some((prefix, suffix))
    }
}

fn hex_digit_value(digit: u8) -> Option<u8> {
    char::from(digit)
        .to_digit(16)
        .and_then(|digit| u8::try_from(digit).ok())
}

/// Whether a user part is an international number: behind `+`, or behind the exit codes `00` or
/// `011`, with or without the PBX's own prefix before them.
pub(crate) fn is_foreign(user: &[u8]) -> bool {
    country_called(user).is_some()
}

/// Whether a user part is a whole telephone number, in a form that carriers use.
pub(crate) fn is_whole_number(user: &[u8]) -> bool {
    Number::read(user)
        .is_some_and(|number| number.length >= MIN_NUMBER_DIGITS && number.has_usual_form())
}

/// The country code of an international number (ITU-T E.164). Countries that share +1 or +7 get
/// three digits more.
pub(crate) fn country_called(user: &[u8]) -> Option<u32> {
    let number = Number::read(user)?;
    let digits = number.digits.get(..number.length)?;
    if digits.len() < 11 {
        return None;
    }
    let after_exit = |exit: &[u8]| {
        // A PBX's own prefix has at most three digits.
        (0..=3).find_map(|skipped| digits.get(skipped..)?.strip_prefix(exit))
    };
    let national = after_exit(b"+")
        .or_else(|| after_exit(b"00"))
        .or_else(|| after_exit(b"011"))?;
    let length = match national {
        [b'1' | b'7', ..] => 4,
        [b'2', b'0' | b'7', ..] | [b'3', b'0'..=b'4' | b'6' | b'9', ..] => 2,
        [b'4', b'0' | b'1' | b'3'..=b'9', ..]
        | [b'5', b'1'..=b'8', ..]
        | [b'6', b'0'..=b'6', ..] => 2,
        [b'8', b'1' | b'2' | b'4' | b'6', ..] | [b'9', b'0'..=b'5' | b'8', ..] => 2,
        _ => 3,
    };
    let code = national
        .iter()
        .take(length)
        .filter(|digit| digit.is_ascii_digit());
    Some(code.fold(0, |code, digit| code * 10 + u32::from(digit - b'0')))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const LIMIT: Limit = Limit {
        count: 3,
        within: Duration::from_secs(3_600),
    };

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn countries_are_read_behind_any_way_out() {
        let country = |user: &str| country_called(user.as_bytes());
        assert_eq!(country("+442079460000"), Some(44));
        assert_eq!(country("00442079460000"), Some(44));
        assert_eq!(country("9011252900123456"), Some(252));
        assert_eq!(country("0018765550100"), Some(1_876));
        assert_eq!(
            (country("442079460000"), country("0301234567")),
            (None, None)
        );
    }

    #[test]
    fn refusals_received_by_neighbours_prove_nothing() {
        let mut rule = PrefixWalk::new(Key::new([1; 16]));
        let mut call = |source: &str, prefix: &str, is_proven| {
            let user = format!("{prefix}442039967796");
            rule.record_refused_call(
                source.parse().unwrap(),
                user.as_bytes(),
                is_proven,
                true,
                LIMIT,
                at(0),
            )
        };
        for prefix in ["0", "00", "000"] {
            call("192.0.2.102", prefix, true);
        }
        let forged = call("192.0.2.200", "0", false);
        assert_eq!(
            forged,
            Some(Walked {
                prefixes: 3,
                is_proven: false
            })
        );
        assert_eq!(
            call("192.0.2.102", "9", true),
            Some(Walked {
                prefixes: 4,
                is_proven: true
            })
        );
    }

    #[test]
    fn parameters_and_escapes_hide_no_number() {
        for user in [
            "00442079460958",
            "%30%30442079460958",
            "00442079460958;phone-context=x",
            "+44 20",
        ] {
            assert_eq!(is_foreign(user.as_bytes()), user != "+44 20", "{user}");
        }
        assert!(!is_foreign(b"%zz0442079460958"));
        assert!(!is_foreign(b";x=00442079460958"));
    }

    #[test]
    fn three_prefixes_before_one_number_are_a_walk_however_slow() {
        let mut rule = PrefixWalk::new(Key::new([1; 16]));
        let source: IpAddr = "20.77.253.72".parse().unwrap();
        let mut call = |user: &str, second| {
            rule.record_refused_call(source, user.as_bytes(), true, true, LIMIT, at(second))
        };
        assert_eq!(call("824810441519471629", 0), None);
        assert_eq!(call("824810441519471629", 20), None, "the same again");
        assert_eq!(call("825810441519471629", 35), None);
        let walked = call("826810441519471629", 70);
        assert_eq!(
            walked,
            Some(Walked {
                prefixes: 3,
                is_proven: true
            })
        );
        assert_eq!(call("826810441519471620", 71), None, "another number");
        assert_eq!(
            call("827810441519471629", 3_700),
            None,
            "an hour later the count restarts"
        );
    }

    #[test]
    fn a_prefix_walk_is_proven_only_when_its_refusals_are_acknowledged() {
        let mut rule = PrefixWalk::new(Key::new([1; 16]));
        let source: IpAddr = "20.77.253.72".parse().unwrap();
        for prefix in ["0", "00", "000"] {
            rule.record_refused_call(
                source,
                format!("{prefix}44203996779").as_bytes(),
                false,
                true,
                LIMIT,
                at(0),
            );
        }
        let seen: Vec<bool> = ["0", "00", "000"]
            .iter()
            .filter_map(|prefix| {
                rule.record_refused_call(
                    source,
                    format!("{prefix}44203996779").as_bytes(),
                    true,
                    true,
                    LIMIT,
                    at(1),
                )
            })
            .map(|walked| walked.is_proven)
            .collect();
        assert_eq!(seen, [false, false, true]);
    }

    #[test]
    fn foreign_numbers_differ_from_extensions_and_names() {
        for foreign in [
            "+442039967796",
            "00442039967796",
            "9011442039967796",
            "000442039967796",
            "+44(20)3996-7796",
        ] {
            assert!(is_foreign(foreign.as_bytes()), "{foreign}");
        }
        for local in [
            "1001",
            "alice",
            "2039967796",
            "",
            "00",
            "sip-trunk-0044",
            "1234567890123",
        ] {
            assert!(!is_foreign(local.as_bytes()), "{local}");
        }
    }
}
