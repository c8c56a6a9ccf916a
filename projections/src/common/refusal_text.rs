//! The text of a refusal, with its advice for the command line as a member.
//!
//! The CLI prints the whole text. A client with forms and buttons shows the brief text, which has
//! no advice about commands and options. Work that only a shell can do, such as "run `apt install
//! ovmf` there", is no remedy in this sense: every client has to show it.

use std::fmt;

/// What is wrong and what to do.
#[derive(Clone, PartialEq, Eq)]
pub struct RefusalText {
    text: String,
    advice: Option<Box<Advice>>,
}

#[derive(Clone, PartialEq, Eq)]
struct Advice {
    remedy: String,
    /// The text without the remedy.
    brief: String,
}

impl RefusalText {
    /// A fault, and the command or option that helps. The remedy follows a semicolon, unless the
    /// fault ends with a full stop.
    pub fn advised(fault: impl Into<String>, remedy: impl Into<String>) -> Self {
        let brief = fault.into();
        let remedy = remedy.into();
        let text = format!("{brief}{}{remedy}", separator_after(&brief));
        Self {
            text,
            advice: Some(Box::new(Advice { remedy, brief })),
        }
    }

    /// A whole text, and the part of it that is the remedy, as hosts send them to each other.
    pub fn containing(text: String, remedy: Option<&str>) -> Self {
        let advice = remedy.and_then(|remedy| {
            let (before, after) = text.rsplit_once(remedy)?;
            let brief = format!("{}{after}", before.trim_end_matches([';', ' ']));
            Some(Box::new(Advice {
                remedy: remedy.to_owned(),
                brief,
            }))
        });
        Self { text, advice }
    }

    /// Finds the remedy in a text whose format has no member for it: a task's problem or a batch's
    /// refusal in the log, or an error of the engine service or of a host's runtime.
    ///
    /// This is the only code that looks for advice in a sentence. Use [`Self::advised`] wherever
    /// the parts are known.
    pub fn from_plain_text(text: String) -> Self {
        let mut clauses = text
            .split("; ")
            .flat_map(|part| part.split_inclusive(". "))
            .map(str::trim_end);
        // The first clause says what is wrong, even if it names an option.
        let fault = clauses.next().unwrap_or_default();
        let (remedies, others): (Vec<_>, Vec<_>) = clauses.partition(|clause| is_remedy(clause));
        let advice = remedies.split_first().map(|(first, further)| {
            Box::new(Advice {
                remedy: join(first, further),
                brief: join(fault, &others),
            })
        });
        Self { text, advice }
    }

    /// Changes the words around the remedy, for example to put a field's name in front.
    #[must_use]
    pub fn map_text(mut self, change: impl Fn(&str) -> String) -> Self {
        self.text = change(&self.text);
        if let Some(advice) = &mut self.advice {
            advice.brief = change(&advice.brief);
        }
        self
    }

    /// The whole text, with the remedy.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The advice for the command line.
    pub fn remedy(&self) -> Option<&str> {
        self.advice.as_ref().map(|advice| advice.remedy.as_str())
    }

    /// The text without the remedy; `None` if it has none.
    pub fn brief(&self) -> Option<&str> {
        self.advice.as_ref().map(|advice| advice.brief.as_str())
    }
}

impl From<String> for RefusalText {
    fn from(text: String) -> Self {
        Self { text, advice: None }
    }
}

impl From<&str> for RefusalText {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for RefusalText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// Shows the text alone, since it contains the other members.
impl fmt::Debug for RefusalText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.text, out)
    }
}

fn separator_after(clause: &str) -> &'static str {
    if clause.ends_with('.') { " " } else { "; " }
}

fn join(first: &str, further: &[&str]) -> String {
    let mut text = first.to_owned();
    for clause in further {
        text.push_str(separator_after(&text));
        text.push_str(clause);
    }
    text
}

/// A clause that begins with "run" is about what only a shell can do.
fn is_remedy(clause: &str) -> bool {
    let is_option = |word: &str| {
        word.strip_prefix("--")
            .is_some_and(|name| name.starts_with(char::is_lowercase))
    };
    let has_command = clause.contains("`palisade ") || clause.contains("`sudo palisade ");
    !clause.starts_with("run ") && (has_command || clause.split([' ', '`']).any(is_option))
}

#[cfg(test)]
mod tests {
    use log_format::time::Timestamp;

    use super::*;
    use crate::common::license_refused::LicenseRefused;
    use crate::common::refused::Refused;
    use crate::common::rejection::{Refusal, Rejection};

    #[test]
    fn a_refusal_carries_the_remedy_that_its_text_shows() {
        let network = "192.0.2.0/24".parse().unwrap();
        let no_pool = RefusalText::advised("is no pool", "`palisade storage list` shows them");
        let full = RefusalText::advised("The quota is used up.", "Raise it with --disk");
        let rejections: [Rejection; 10] = [
            Rejection::NotNamed { network },
            Rejection::NotAKnownSource {
                address: [192, 0, 2, 1].into(),
            },
            Rejection::InBatch {
                place: 1,
                why: Box::new(Rejection::NotNamed { network }),
            },
            Refused::NoMailServer.into(),
            Refused::invalid("pool", "fast", no_pool).into(),
            Refused::conflict("quota_exceeded", full).into(),
            LicenseRefused::OtherAuthority {
                found: [1; 32],
                trusted: [2; 32],
            }
            .into(),
            LicenseRefused::Older {
                issued_at: Timestamp::ZERO,
                current: Timestamp::ZERO,
            }
            .into(),
            LicenseRefused::NoLicense.into(),
            LicenseRefused::GraceOver(Timestamp::ZERO).into(),
        ];
        for rejection in rejections {
            let carried = Refusal::from(&rejection).text();
            let found = RefusalText::from_plain_text(rejection.to_string());
            assert!(carried.remedy().is_some(), "{rejection}");
            assert_eq!(carried.remedy(), found.remedy());
            assert_eq!(carried.brief(), found.brief());
        }
    }

    #[test]
    fn a_typed_value_is_never_taken_for_advice() {
        let rejection = Rejection::from(Refused::invalid("name", "a; b --force", "is not a name"));
        assert_eq!(Refusal::from(&rejection).text().brief(), None);
    }

    #[test]
    fn the_remedy_is_not_in_the_simulators_trace() {
        let refusal = Refusal::new("busy", RefusalText::advised("it runs", "add --force"));
        let traced = r#"Refusal { code: "busy", field: None, detail: "it runs; add --force", unprobed: None }"#;
        assert_eq!(format!("{refusal:?}"), traced);
    }

    #[test]
    fn the_remedy_of_a_plain_text_is_found() {
        for (text, brief, remedy) in [
            (
                "it is not on btrfs; add `--loop 8G`",
                "it is not on btrfs",
                "add `--loop 8G`",
            ),
            (
                "It stays. Use `sudo palisade storage adopt`",
                "It stays.",
                "Use `sudo palisade storage adopt`",
            ),
            (
                "it runs; add --force; or stop it. That ends calls",
                "it runs; or stop it. That ends calls",
                "add --force",
            ),
            (
                "it stays; use --point. The cause: full; use --disk",
                "it stays; The cause: full",
                "use --point. use --disk",
            ),
        ] {
            let found = RefusalText::from_plain_text(text.to_owned());
            assert_eq!(found.as_str(), text);
            assert_eq!(found.brief(), Some(brief));
            assert_eq!(found.remedy(), Some(remedy));
        }
    }

    #[test]
    fn the_fault_and_what_only_a_shell_can_do_are_no_remedy() {
        for text in [
            "",
            "--live needs a machine",
            "it has no engine service; run `palisade storage init` there",
            "no UEFI; install it with `apt-get install ovmf`",
        ] {
            assert_eq!(RefusalText::from_plain_text(text.to_owned()).brief(), None);
        }
    }
}
