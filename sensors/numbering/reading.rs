//! Classifies a dialled number. Any number that can be a valid domestic one counts as domestic.

use log_format::event::TrunkPrefixes;

use crate::region::{Region, SPLIT_CODES};
use crate::spelling::{E164_DIGITS, Number, Spelling, is_digits, normalise_dialled};
use crate::{Classification, Costly, MIN_DIGITS, Plan, UNASSIGNED_DIGITS, WrittenForm};

/// How many digits after the calling code determine whether a number is premium-rate, or which
/// country of [`SPLIT_CODES`] it belongs to.
const DECIDING_DIGITS: usize = 4;

/// A number with its offset in the dialled text.
type NumberAt = (usize, Number);

impl Plan {
    /// Classifies a dialled number.
    pub fn classify(&self, dialled: &str) -> Classification {
        self.classify_with_form(dialled).0
    }

    /// Classifies a number, and also returns how it is written if it is a valid domestic one. A
    /// prefix that the plan does not have yet is only a guess.
    pub fn classify_with_form(&self, dialled: &str) -> (Classification, Option<WrittenForm>) {
        let text = normalise_dialled(dialled);
        let starts = self.starts_in(&text);
        let numbers_from = |start: usize| self.numbers_at(&text, start);
        let at_known_starts = Vec::from_iter(starts.iter().flat_map(|start| numbers_from(*start)));
        if let Some(candidate) = at_known_starts
            .iter()
            .find(|(_, number)| self.is_domestic(number))
        {
            return (Classification::AtHome, written_form(&text, candidate));
        }
        let start = starts.first().copied().unwrap_or_default();
        let rest = text.get(start..).unwrap_or_default();
        if rest.bytes().filter(u8::is_ascii_digit).count() < MIN_DIGITS {
            return (Classification::AtHome, None);
        }
        let later_numbers = Vec::from_iter(
            (1..=TrunkPrefixes::MAX_LENGTH)
                .filter(|at| start < *at)
                .flat_map(numbers_from),
        );
        let first_numbers =
            Vec::from_iter(at_known_starts.into_iter().filter(|(at, _)| *at == start));
        let foreign = self.likeliest_foreign_number(&text, &first_numbers, &later_numbers);
        let may_be_prefixed =
            |candidate: &&NumberAt| self.may_be_prefixed(&text, candidate, foreign);
        let guesses = Vec::from_iter(later_numbers.iter().filter(may_be_prefixed));
        let guess = guesses
            .iter()
            .find(|guess| foreign.is_none_or(|foreign| self.outweighs(guess, foreign)));
        let foreign = if guess.is_none() { foreign } else { None };
        match foreign {
            Some(candidate) => (
                self.classify_foreign(&text, candidate, guesses.is_empty()),
                None,
            ),
            None => {
                let is_local = self.home.is_some() && is_local(rest, &first_numbers);
                let reading = if is_local {
                    Classification::AtHome
                } else {
                    Classification::Unreadable
                };
                (reading, guess.and_then(|guess| written_form(&text, guess)))
            }
        }
    }

    /// The offsets at which the number may begin: after each known prefix, the longest first, and
    /// at the start.
    fn starts_in(&self, text: &str) -> Vec<usize> {
        let fitting = self
            .format
            .prefixes
            .iter()
            .filter(|prefix| text.starts_with(prefix.as_str()));
        let mut starts = Vec::from_iter(fitting.map(String::len).chain([0]));
        starts.sort_by_key(|start| std::cmp::Reverse(*start));
        starts.dedup();
        starts
    }

    fn numbers_at(&self, text: &str, start: usize) -> Vec<NumberAt> {
        let numbers = self.numbers_in(text.get(start..).unwrap_or_default());
        numbers.into_iter().map(|number| (start, number)).collect()
    }

    /// Whether this is a valid domestic number without a premium rate.
    fn is_domestic(&self, number: &Number) -> bool {
        self.home_regions().any(|region| {
            region.code() == number.region.code() && region.ordinary().matches(&number.national)
        })
    }

    /// The likeliest reading of a text that is not a domestic number. `first` are the candidates at
    /// its start, and `later` those after a service code, an outside-line prefix or a carrier
    /// selection code.
    fn likeliest_foreign_number<'a>(
        &self,
        text: &str,
        first: &'a [NumberAt],
        later: &'a [NumberAt],
    ) -> Option<&'a NumberAt> {
        let has_sign_before = |at: usize| text.get(..at).is_some_and(|lead| !is_digits(lead));
        // The end of any string of digits can be read as some number, so a later candidate needs a
        // sign of where it begins.
        let is_marked = |(at, number): &&NumberAt| {
            let follows_code = has_sign_before(*at) && number.spelling != Spelling::E164;
            let follows_sign = text
                .get(..*at)
                .is_some_and(|lead| lead.ends_with(['*', '#']));
            let is_abroad = number.exit_length().is_some() && number.national.len() >= MIN_DIGITS;
            !self.is_domestic(number)
                && (is_abroad
                    || follows_sign
                    || (follows_code && self.is_full_national_number(number)))
        };
        let is_assigned = |(_, number): &&NumberAt| number.is_assigned();
        let is_plausible = |(_, number): &&NumberAt| self.is_plausible(number);
        (first.iter().find(is_assigned))
            .or_else(|| {
                first
                    .iter()
                    .filter(is_plausible)
                    .find(|(_, number)| number.has_possible_length())
            })
            .or_else(|| later.iter().filter(is_marked).find(is_assigned))
            .or_else(|| first.iter().find(is_plausible))
            .or_else(|| {
                let mut marked = later.iter().filter(is_marked).filter(is_plausible);
                marked.find(|(_, number)| number.has_possible_length())
            })
    }

    /// Whether a number that no plan lists may still be reachable.
    fn is_plausible(&self, number: &Number) -> bool {
        let digits = number.region.code().to_string().len() + number.national.len();
        match number.spelling {
            Spelling::International(_) => digits >= UNASSIGNED_DIGITS,
            Spelling::E164 => self.format.is_e164 && number.has_possible_length(),
            Spelling::National | Spelling::Bare => {
                !self.is_free(number.region) && self.is_full_national_number(number)
            }
        }
    }

    /// Whether a number with the home country's calling code includes its area code, and is written
    /// in the usual way.
    fn is_full_national_number(&self, number: &Number) -> bool {
        self.home.is_some_and(|home| {
            let is_usual =
                number.spelling != Spelling::Bare || home.usually_omits_national_prefix();
            is_usual && home.usual_length() <= number.national.len() && number.has_possible_length()
        })
    }

    /// Whether this may be a domestic number behind a prefix that is not known yet.
    fn may_be_prefixed(&self, text: &str, placed: &NumberAt, foreign: Option<&NumberAt>) -> bool {
        let (at, number) = placed;
        let is_foreign_after_all = foreign.is_some_and(|foreign| {
            foreign.1.has_possible_length() && is_in_exit_code(*at, foreign)
        });
        // Carriers ignore digits after a complete number, so a fraudster may append a domestic
        // number to a foreign one.
        let follows_whole_number = || {
            let mut heads = (E164_DIGITS..=*at)
                .flat_map(|end| self.numbers_in(text.get(..end).unwrap_or_default()));
            heads.any(|head| head.exit_length().is_some() && head.is_assigned())
        };
        !is_foreign_after_all
            && self.is_domestic(number)
            && self.is_full_national_number(number)
            && !follows_whole_number()
    }

    /// Whether the guess of a domestic number behind an unknown prefix is likelier than the foreign
    /// number.
    fn outweighs(&self, guessed: &NumberAt, placed: &NumberAt) -> bool {
        let (guess_at, guess) = guessed;
        let (at, foreign) = placed;
        let is_confirmed = self.format.is_confirmed;
        if foreign.is_assigned() {
            let has_code = matches!(guess.spelling, Spelling::International(_) | Spelling::E164);
            return if *at == 0 {
                foreign.exit_length().is_none() && !is_confirmed
            } else {
                has_code
            };
        }
        let is_weak = is_in_exit_code(*guess_at, placed)
            || (guess.spelling == Spelling::Bare && foreign.has_possible_length());
        !(is_confirmed && is_weak)
    }

    fn classify_foreign(
        &self,
        text: &str,
        placed: &NumberAt,
        has_no_other_reading: bool,
    ) -> Classification {
        let (at, number) = placed;
        let is_premium = number.is_premium();
        if self.is_free(number.region) && !is_premium {
            return Classification::AtHome;
        }
        let emergency = self
            .emergency
            .iter()
            .find(|emergency| text.ends_with(**emergency));
        let is_added_to_whole = |emergency: &&str| {
            let national = number
                .national
                .strip_suffix(emergency)
                .unwrap_or_default()
                .to_owned();
            Number {
                national,
                ..number.clone()
            }
            .is_assigned()
        };
        if emergency.is_some_and(|emergency| !number.is_assigned() && !is_added_to_whole(emergency))
        {
            return Classification::Unreadable;
        }
        let is_split = SPLIT_CODES.contains(&number.region.code());
        let needs_digits = is_premium || is_split || number.exit_length().is_none();
        let lead = text.get(..*at).unwrap_or_default().to_owned();
        Classification::Costly(Costly {
            toll: number.region.toll(is_premium),
            rest: number.national.len().saturating_sub(if needs_digits {
                DECIDING_DIGITS
            } else {
                0
            }),
            lead: Some(lead)
                .filter(|lead| !lead.is_empty() && !self.format.prefixes.contains(lead)),
            is_certain: has_no_other_reading && number.has_possible_length(),
            is_doubtful: !has_no_other_reading && !number.is_assigned(),
            may_be_emergency: emergency.is_some(),
        })
    }

    /// The home, and the regions that share its calling code and its rates.
    pub(crate) fn home_regions(&self) -> impl Iterator<Item = &'static Region> {
        let sharing = self
            .home
            .into_iter()
            .flat_map(|home| Region::with_code(home.code()));
        let others =
            sharing.filter(|region| self.home.is_some_and(|home| has_rates_of(home, region)));
        // The home comes first, so that the patterns of the others are seldom needed.
        self.home.into_iter().chain(others)
    }

    pub(crate) fn is_free(&self, region: &Region) -> bool {
        self.free_regions
            .iter()
            .any(|free| has_rates_of(free, region))
    }
}

fn has_rates_of(one: &Region, other: &Region) -> bool {
    /// These countries call one another at domestic rates.
    const NORTH_AMERICA: [&str; 3] = ["US", "CA", "PR"];
    let is_american = |region: &Region| NORTH_AMERICA.contains(&region.data.id());
    let is_alike = one.country == other.country || (is_american(one) && is_american(other));
    one.code() == other.code() && (is_alike || !SPLIT_CODES.contains(&one.code()))
}

/// Whether the offset `at` is within the exit code of a foreign number. The second zero of 00 looks
/// like a national prefix.
fn is_in_exit_code(at: usize, placed: &NumberAt) -> bool {
    let (start, foreign) = placed;
    (*start..=start + foreign.exit_length().unwrap_or_default()).contains(&at)
}

/// Whether digits that no plan lists are a local number without its area code, or a number in a
/// newly assigned range.
fn is_local(text: &str, numbers: &[NumberAt]) -> bool {
    let is_in_new_range = |(_, number): &NumberAt| {
        let is_national = matches!(number.spelling, Spelling::National | Spelling::Bare);
        let is_usual =
            number.spelling != Spelling::Bare || number.region.usually_omits_national_prefix();
        let has_usual_length = number.national.len() == number.region.usual_length();
        is_national && is_usual && has_usual_length
    };
    (is_digits(text) && text.len() < E164_DIGITS) || numbers.iter().any(is_in_new_range)
}

fn written_form(text: &str, placed: &NumberAt) -> Option<WrittenForm> {
    let (at, number) = placed;
    let prefix = text.get(..*at)?.to_owned();
    let is_valid_prefix = TrunkPrefixes::are_valid(std::slice::from_ref(&prefix));
    is_valid_prefix.then_some(WrittenForm {
        prefix,
        is_e164: number.spelling == Spelling::E164,
    })
}
