//! Normalisation and validation of names, e-mail addresses and free text.

use log_format::event::Text;
use log_format::seal::hex;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use super::digest::{Canonical, CanonicalHasher};
use super::refused::Refused;

/// The maximum bytes of a role's or customer's name, as for a DNS label.
const MAX_NAME_BYTES: usize = 63;
/// The maximum bytes of free text. A first and a last name together fit into a [`Text`].
const MAX_TEXT_BYTES: usize = 127;
/// The maximum bytes of an e-mail address (RFC 5321).
const MAX_EMAIL_BYTES: usize = 254;

/// ASCII spellings of the Latin letters that Unicode does not decompose.
const SPELLINGS: [(char, &str); 9] = [
    ('ß', "ss"),
    ('æ', "ae"),
    ('œ', "oe"),
    ('ø', "o"),
    ('ł', "l"),
    ('đ', "d"),
    ('ð', "d"),
    ('þ', "th"),
    ('ı', "i"),
];

/// A role's or customer's name as it is stored: `Partition Admin` is `partition-admin`.
pub fn normalise_name(input: &str) -> String {
    input
        .trim()
        .to_ascii_lowercase()
        .replace(char::is_whitespace, "-")
}

/// The short name for a company's name: `Bäckerei Süd` gets `backerei-sud`. A text that is already
/// a valid name only goes through [`normalise_name`]. A name without Latin letters gets a short
/// name from its hash.
pub fn short_name(input: &str) -> String {
    let plain = normalise_name(input);
    if check_name(&plain).is_ok()
        || !input.contains(char::is_alphanumeric)
        || !is_visible_line(input.trim())
    {
        return plain;
    }
    let mut ascii_spelling = String::new();
    for letter in input
        .to_lowercase()
        .nfkd()
        .filter(|letter| !is_combining_mark(*letter) && !"'’.".contains(*letter))
    {
        match SPELLINGS
            .iter()
            .find(|(special_letter, _)| *special_letter == letter)
        {
            Some((_, latin)) => ascii_spelling.push_str(latin),
            None => ascii_spelling.push(if letter.is_ascii_alphanumeric() {
                letter
            } else {
                ' '
            }),
        }
    }
    let mut name = Vec::from_iter(ascii_spelling.split_whitespace()).join("-");
    name.truncate(MAX_NAME_BYTES);
    if name.is_empty() {
        let hash =
            CanonicalHasher::of(|out| to_nfc(&input.trim().to_lowercase()).into_bytes().put(out));
        return format!("customer-{:.8}", hex(&hash));
    }
    name.trim_end_matches('-').to_owned()
}

/// An e-mail address as it is stored.
pub fn normalise_email(input: &str) -> String {
    to_nfc(&input.trim().to_lowercase())
}

/// A text in Unicode's composed form (NFC). Keyboards type `ö` as one character or as two.
pub fn to_nfc(text: &str) -> String {
    if text.is_ascii() {
        text.to_owned()
    } else {
        text.nfc().collect()
    }
}

/// The forms in which a text may be stored, each once: as it is typed, composed and decomposed.
/// Earlier versions stored what was typed.
pub fn unicode_forms(input: &str) -> Vec<String> {
    let mut forms = vec![input.to_owned()];
    if !input.is_ascii() {
        for form in [to_nfc(input), input.nfd().collect()] {
            if !forms.contains(&form) {
                forms.push(form);
            }
        }
    }
    forms
}

pub(crate) fn check_name(name: &str) -> Result<(), Refused> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let has_form = name.starts_with(is_plain)
        && name
            .chars()
            .all(|letter| is_plain(letter) || "-_.".contains(letter));
    if has_form && name.len() <= MAX_NAME_BYTES {
        return Ok(());
    }
    let advice = format!(
        "is not a name; use up to {MAX_NAME_BYTES} of a-z, 0-9 and hyphens, as in city-bank"
    );
    Err(Refused::invalid("name", name, advice))
}

pub(crate) fn check_email(email: &str) -> Result<(), Refused> {
    let is_special = |letter: char| letter.is_whitespace() || "@<>()[],;:\\\"".contains(letter);
    let is_part =
        |part: &str| !part.contains(is_special) && part.split('.').all(|label| !label.is_empty());
    let has_form = email
        .split_once('@')
        .is_some_and(|(local, domain)| is_part(local) && is_part(domain));
    if has_form
        && email.len() <= MAX_EMAIL_BYTES
        && is_visible(email)
        && email == email.to_lowercase()
    {
        return Ok(());
    }
    Err(Refused::invalid(
        "email",
        email,
        "is not an e-mail address such as ana@example.net",
    ))
}

pub(crate) fn check_text(field: &'static str, text: &str) -> Result<(), Refused> {
    if text.len() <= MAX_TEXT_BYTES && is_visible_except_joiners(text) {
        return Ok(());
    }
    Err(Refused::invalid(
        field,
        text,
        format!("is not one line of up to {MAX_TEXT_BYTES} bytes of visible text"),
    ))
}

/// Whether a text has only visible characters, apart from the joiners that shape Persian and Indic
/// words and emoji. After an ASCII letter a joiner has no effect, and would only make two names
/// look the same.
fn is_visible_except_joiners(text: &str) -> bool {
    // Splits into runs of non-ASCII characters; the first character of each must be visible.
    let mut words = text
        .split(|letter: char| letter.is_ascii())
        .filter(|word| !word.is_empty());
    Text::new(text.as_bytes()).as_note() == text
        && words.all(|word| word.split_inclusive(|_| true).take(1).all(is_visible))
}

/// Whether a text of any length has only visible characters, apart from joiners.
pub(crate) fn is_visible_line(text: &str) -> bool {
    text.split_inclusive(|_| true)
        .all(|letter| Text::new(letter.as_bytes()).as_note() == letter)
}

fn is_visible(text: &str) -> bool {
    Text::new(text.as_bytes()).visible() == text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_company_gets_a_short_name() {
        for (input, short) in [
            ("City Bank", "city-bank"),
            ("a_b.c", "a_b.c"),
            ("Acme, Inc.", "acme-inc"),
            (" Law & Tax ", "law-tax"),
            ("Captain's Table", "captains-table"),
            ("Bäckerei Süd", "backerei-sud"),
            ("Ørsted Straße", "orsted-strasse"),
        ] {
            assert_eq!(short_name(input), short);
        }
        let others = ["株式会社", "Рога и копыта", &"Long & ".repeat(30)].map(short_name);
        assert!(
            others.iter().all(|name| check_name(name).is_ok()) && others[0] != others[1],
            "{others:?}"
        );
        assert!(
            ["", "?!", "a\u{202e}b"]
                .iter()
                .all(|input| check_name(&short_name(input)).is_err())
        );
    }

    #[test]
    fn joiners_are_taken_only_where_they_shape_a_word() {
        assert_eq!(
            check_text(
                "first_name",
                "Dr. \u{645}\u{62d}\u{645}\u{62f}\u{200c}\u{631}\u{636}\u{627}"
            ),
            Ok(())
        );
        for name in [
            "ad\u{200c}min",
            "\u{200d}",
            "\u{645}\u{202e}\u{631}",
            "a\nb",
        ] {
            assert!(check_text("first_name", name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn addresses_of_people_pass_and_those_that_could_break_a_header_do_not() {
        for email in [
            "ana@example.net",
            "o'neil+pbx@mail.example.ie",
            "žofia@príklad.sk",
            "root@localhost",
        ] {
            assert_eq!(check_email(email), Ok(()));
        }
        for email in [
            "",
            "ana",
            "@b",
            "a@",
            "a@b@c",
            "a@b..c",
            "a b@c",
            "a@b\r\nbcc",
            "<a@b>",
            "a\u{202e}@b",
        ] {
            assert!(check_email(email).is_err(), "{email:?}");
        }
    }
}
