//! Classifies a mail server's refusal: whether it affects other mails too, and what the
//! administrator can do.

use log_format::event::FailureScope;

/// Enhanced status codes (RFC 3463) with which providers refuse the account, and not one mail.
const ACCOUNT_REFUSAL_CODES: [&str; 10] = [
    "5.4.5",   // Google: the limit of the day
    "5.1.8",   // Microsoft: the sender is blocked
    "5.1.90",  // Microsoft: the recipients of the day
    "5.2.252", // Microsoft: the account may not send under this address
    "5.7.30",  // Microsoft: no sign-in by password
    "5.7.57",  // Microsoft: not signed in
    "5.7.139", // Microsoft: the sign-in is switched off
    "5.7.232", // Microsoft: a trial tenant's limit of the day
    "5.7.233", // Microsoft: the tenant's limit of the day
    "5.7.708", // Microsoft: no mail is taken from this address
];
/// Words that reveal a sender's rate limit or quota when the status code is generic.
const LIMIT_WORDS: [&str; 5] = [
    "daily",
    "sending limit",
    "sending quota",
    "relay limit",
    "submissionquotaexceeded",
];
/// Words with which servers refuse the name in EHLO, often only at the first recipient.
const GREETING_WORDS: [&str; 3] = ["helo", "ehlo", "greet"];
/// Status codes with which providers say that password authentication is disabled.
const PASSWORD_DISABLED_CODES: [&str; 3] = ["5.7.30", "5.7.139", "5.7.9"];

/// Which mails must wait after a server has refused the recipient or the text of one.
pub(super) fn failure_scope(code: u16, text: &str) -> FailureScope {
    match code {
        // The server is closing the connection, or requires authentication.
        421 | 530 => FailureScope::Server,
        _ if has_code(text, &ACCOUNT_REFUSAL_CODES)
            || has_word(text, &LIMIT_WORDS)
            || has_word(text, &GREETING_WORDS) =>
        {
            FailureScope::Server
        }
        500.. => FailureScope::Final,
        _ => FailureScope::Message,
    }
}

/// Advice on a refusal, if its text suggests any. It is shown before the text, whose end may be cut
/// off.
pub(super) fn advice(text: &str) -> Option<&'static str> {
    if has_code(text, &PASSWORD_DISABLED_CODES) {
        Some("the provider takes no such sign-in: use OAuth 2, and allow SMTP AUTH for the mailbox")
    } else if has_word(text, &GREETING_WORDS) {
        Some("set a name for EHLO that the server takes")
    } else {
        None
    }
}

fn has_code(text: &str, codes: &[&str]) -> bool {
    text.split_whitespace()
        .next()
        .is_some_and(|code| codes.contains(&code))
}

/// Whether the text has one of these words. Mail addresses are ignored: the mailbox `daily@…` may
/// simply not exist.
fn has_word(text: &str, words: &[&str]) -> bool {
    let text = Vec::from_iter(text.split_whitespace().filter(|word| !word.contains('@')))
        .join(" ")
        .to_lowercase();
    words.iter().any(|word| text.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_of_the_account_waits_and_one_of_the_mail_is_final() {
        for (code, text, expected) in [
            (550, "5.4.5 the limit is used up", FailureScope::Server),
            (
                550,
                "5.7.0 Daily SMTP relay limit exceeded for user.",
                FailureScope::Server,
            ),
            (
                554,
                "5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException",
                FailureScope::Server,
            ),
            (
                504,
                "5.5.2 <pbx>: Helo command rejected",
                FailureScope::Server,
            ),
            (
                550,
                "5.1.1 <daily@example.net>: no such mailbox",
                FailureScope::Final,
            ),
            (
                552,
                "5.2.2 the mailbox is over its quota",
                FailureScope::Final,
            ),
            (452, "4.2.2 the mailbox is full", FailureScope::Message),
        ] {
            assert_eq!(failure_scope(code, text), expected, "{text}");
        }
    }
}
