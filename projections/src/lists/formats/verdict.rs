//! What a file does with an address: by the action of a rule, or by the name of a set.

/// What a file does with an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Allow,
    Deny,
    /// The rule logs, limits or passes the packet on.
    Neither,
    /// The rule matches packets to the address.
    Destination,
    /// The rule matches all other addresses.
    Excepted,
    /// The rule is disabled.
    Disabled,
}

const ALLOWS: &str = "allow allowed accept accepted permit permitted pass whitelist whitelisted allowlist \
    trusted ignoreip erlaubt erlauben zulassen zugelassen";
const DENIES: &str = "deny denied drop dropped reject rejected block blocked ban banned blacklist blacklisted \
    blocklist denylist blackhole tarpit gesperrt sperren blockiert blockieren verboten";
const NEITHER: &str = "captcha throttle challenge limit log return monitor observe";
const ENDED: &str = "unban unbanned unblock unblocked disabled inactive expired removed deleted released \
    entsperrt freigegeben aufgehoben inaktiv abgelaufen";

/// Beginnings of words in the names of sets, in the order in which they decide.
const ALLOW_NAME_PREFIXES: &str = "allow white trust permit accept ignore exempt unban unblock noban noblock never \
    erlaubt freigabe";
const DENY_NAME_PARTS: &str =
    "ban black block drop deny denied reject bad spam abus attack scan brute gesperrt sperr";
const OWN_NAME_PREFIXES: &str = "friend admin office mgmt manage good safe trunk carrier partner customer support \
    monitoring local internal vpn";

/// Whether `word` is in the space-separated list `words`.
pub(super) fn is_among(word: &str, words: &str) -> bool {
    words
        .split(' ')
        .any(|known| known.eq_ignore_ascii_case(word))
}

impl Verdict {
    /// The verdict of an action, such as `DROP`.
    pub(super) fn of_action(word: &str) -> Option<Self> {
        let word = word.trim().trim_end_matches(['.', ':']);
        if !word.starts_with(char::is_alphabetic) {
            return None;
        }
        let known = [
            (ALLOWS, Self::Allow),
            (DENIES, Self::Deny),
            (NEITHER, Self::Neither),
            (ENDED, Self::Disabled),
        ];
        known
            .into_iter()
            .find(|(words, _)| is_among(word, words))
            .map(|(_, verdict)| verdict)
    }

    /// What the name of a set suggests, such as `sip-whitelist`.
    pub(super) fn of_name(name: &str) -> Option<Self> {
        let name = super::words::head(name, 64).to_lowercase();
        let words = || name.split(|character: char| !character.is_alphabetic());
        let has_word_beginning_with = |known: &str| {
            known
                .split(' ')
                .any(|known| words().any(|word| word.starts_with(known)))
        };
        let denies =
            DENY_NAME_PARTS.split(' ').any(|known| name.contains(known)) || name.contains("f2b");
        let is_negated = words().any(|word| is_among(word, "no not dont"));
        let allows = has_word_beginning_with(ALLOW_NAME_PREFIXES)
            || name.contains("whitelist")
            || name.contains("allowlist");
        match (allows, denies) {
            (true, _) if is_negated => Some(Self::Deny),
            (true, _) => Some(Self::Allow),
            (false, true) if is_negated => Some(Self::Allow),
            (false, true) => Some(Self::Deny),
            (false, false) => (has_word_beginning_with(OWN_NAME_PREFIXES)
                || words().any(|word| word == "lan"))
            .then_some(Self::Allow),
        }
    }
}
