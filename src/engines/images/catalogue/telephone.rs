//! The templates that are telephone systems: `asterisk` and `kamailio`.
//!
//! Both keep their accounts in `/etc/NAME/accounts`. A script in the guest turns that file into the
//! program's own configuration, and another script makes the TLS key at the first start.
//! Both keep their registrations in SQLite, where a third script renews them at each start.

use std::collections::BTreeSet;

use engine_protocol::{ECHO_NUMBER, SipAccount};
use log_format::event::Problem;

use super::debian::{ConfigFile, System};
use crate::problem::{invalid, quoted};
use crate::volume::root::{Access, Root};

/// The account for test calls, which reaches no phone and no trunk.
pub(crate) const TEST_ACCOUNT: &str = "palisade-test";
/// The file in a running server that contains the password of [`TEST_ACCOUNT`].
pub(crate) const TEST_PASSWORD_FILE: &str = "/run/palisade-test-call";
/// The maximum number of accounts that a server can be created with.
const MAX_ACCOUNTS: usize = 1_000;
/// The maximum number of digits of an account's number.
const MAX_DIGITS: usize = 15;
/// The allowed lengths of a password, in characters.
const PASSWORD_LENGTHS: std::ops::RangeInclusive<usize> = 8..=128;

const LIST_ACCOUNTS: ConfigFile = (
    "usr/local/sbin/list-sip-accounts",
    0o755,
    include_str!("telephone/list-sip-accounts"),
);
const MAKE_CERTIFICATE: ConfigFile = (
    "usr/local/sbin/make-sip-certificate",
    0o755,
    include_str!("telephone/make-sip-certificate"),
);
const TEST_CALL_PASSWORD: ConfigFile = (
    "usr/local/sbin/test-call-password",
    0o755,
    include_str!("telephone/test-call-password"),
);
const READ_FORWARDS: ConfigFile = (
    "usr/local/sbin/forwards",
    0o755,
    include_str!("telephone/forwards"),
);
const WATCH_FORWARDS: ConfigFile = (
    "etc/systemd/system/follow-forwards.path",
    0o644,
    include_str!("telephone/follow-forwards.path"),
);
const FOLLOW_FORWARDS: ConfigFile = (
    "etc/systemd/system/follow-forwards.service",
    0o644,
    include_str!("telephone/follow-forwards.service"),
);

/// The template `asterisk`. Debian 12 and 13 have no Asterisk package, and Debian 11 no longer gets
/// security updates.
pub(super) static ASTERISK: System = System {
    name: "asterisk",
    release: Some("forky"),
    // Asterisk looks up its host name for IPv4 and IPv6. Without libnss-myhostname it asks a name
    // server, and starts 40 seconds late if that server does not answer.
    packages: &[
        "asterisk",
        "asterisk-core-sounds-en-gsm",
        "libnss-myhostname",
        "sqlite3",
    ],
    files: &[
        LIST_ACCOUNTS,
        MAKE_CERTIFICATE,
        TEST_CALL_PASSWORD,
        READ_FORWARDS,
        WATCH_FORWARDS,
        FOLLOW_FORWARDS,
        (
            "usr/local/sbin/apply-sip-accounts",
            0o755,
            include_str!("asterisk/apply-sip-accounts"),
        ),
        (
            "usr/local/sbin/apply-forwards",
            0o755,
            include_str!("asterisk/apply-forwards"),
        ),
        (
            "etc/palisade/trunk-hook",
            0o755,
            include_str!("asterisk/trunk-hook"),
        ),
        (
            "usr/local/sbin/renew-sip-registrations",
            0o755,
            include_str!("asterisk/renew-sip-registrations"),
        ),
        (
            "etc/systemd/system/asterisk.service.d/palisade.conf",
            0o644,
            include_str!("asterisk/service.conf"),
        ),
        (
            "etc/asterisk/extensions.conf",
            0o644,
            include_str!("asterisk/extensions.conf"),
        ),
        (
            "etc/asterisk/hep.conf",
            0o644,
            include_str!("asterisk/hep.conf"),
        ),
        (
            "etc/asterisk/manager.conf",
            0o644,
            include_str!("asterisk/manager.conf"),
        ),
        (
            "etc/asterisk/modules.conf",
            0o644,
            include_str!("asterisk/modules.conf"),
        ),
        (
            "etc/asterisk/pjsip.conf",
            0o644,
            include_str!("asterisk/pjsip.conf"),
        ),
        (
            "etc/asterisk/rtp.conf",
            0o644,
            include_str!("asterisk/rtp.conf"),
        ),
        (
            "etc/asterisk/voicemail.conf",
            0o644,
            include_str!("asterisk/voicemail.conf"),
        ),
    ],
    is_telephone_system: true,
};

/// The template `kamailio`. Its Debian release is pinned, since `kamailio.cfg` is written for that
/// release's version of Kamailio.
pub(super) static KAMAILIO: System = System {
    name: "kamailio",
    release: Some("trixie"),
    packages: &[
        "kamailio",
        "kamailio-sqlite-modules",
        "kamailio-tls-modules",
        "rtpengine-daemon",
        "sqlite3",
    ],
    files: &[
        LIST_ACCOUNTS,
        MAKE_CERTIFICATE,
        TEST_CALL_PASSWORD,
        READ_FORWARDS,
        WATCH_FORWARDS,
        FOLLOW_FORWARDS,
        (
            "usr/local/sbin/apply-sip-accounts",
            0o755,
            include_str!("kamailio/apply-sip-accounts"),
        ),
        (
            "usr/local/sbin/renew-sip-registrations",
            0o755,
            include_str!("kamailio/renew-sip-registrations"),
        ),
        (
            "usr/local/sbin/server-addresses",
            0o755,
            include_str!("kamailio/server-addresses"),
        ),
        (
            "etc/systemd/system/kamailio.service.d/palisade.conf",
            0o644,
            include_str!("kamailio/service.conf"),
        ),
        (
            "etc/systemd/system/rtpengine-daemon.service.d/palisade.conf",
            0o644,
            include_str!("kamailio/rtpengine-service.conf"),
        ),
        (
            "etc/systemd/system/follow-addresses.service",
            0o644,
            include_str!("kamailio/follow-addresses.service"),
        ),
        (
            "etc/kamailio/kamailio.cfg",
            0o644,
            include_str!("kamailio/kamailio.cfg"),
        ),
        (
            "etc/kamailio/tls.cfg",
            0o644,
            include_str!("kamailio/tls.cfg"),
        ),
        (
            "etc/rtpengine/rtpengine.conf",
            0o644,
            include_str!("kamailio/rtpengine.conf"),
        ),
    ],
    is_telephone_system: true,
};

/// Refuses accounts that are missing, or that could change the meaning of a configuration file.
pub(super) fn check_accounts(template: &str, accounts: &[SipAccount]) -> Result<(), Problem> {
    if !(1..=MAX_ACCOUNTS).contains(&accounts.len()) {
        return Err(invalid(format!(
            "a server from the template {} needs 1 to {MAX_ACCOUNTS} accounts, such as 100 and 101; it was given {}",
            quoted(template),
            accounts.len()
        )));
    }
    let mut numbers = BTreeSet::from([ECHO_NUMBER]);
    for SipAccount { number, password } in accounts {
        let quoted_number = quoted(number);
        if !(1..=MAX_DIGITS).contains(&number.len())
            || !number.bytes().all(|byte| byte.is_ascii_digit())
        {
            return Err(invalid(format!(
                "{quoted_number} is no account number; use 1 to {MAX_DIGITS} digits, such as 100"
            )));
        }
        if !numbers.insert(number) {
            return Err(invalid(format!(
                "the number {quoted_number} belongs to another account or to the echo"
            )));
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        if !PASSWORD_LENGTHS.contains(&password.0.len()) || !password.0.bytes().all(is_allowed) {
            let (min_length, max_length) = PASSWORD_LENGTHS.into_inner();
            return Err(invalid(format!(
                "the password of the account {quoted_number} must have {min_length} to {max_length} letters, digits and hyphens"
            )));
        }
    }
    Ok(())
}

/// Writes the file of accounts, which [`check_accounts`] has accepted.
pub(super) fn write_accounts(
    template: &str,
    root: &Root,
    accounts: &[SipAccount],
) -> Result<(), Problem> {
    let head = include_str!("telephone/accounts").replace("SERVICE", template);
    let lines = accounts
        .iter()
        .map(|account| format!("{} {}\n", account.number, account.password.0));
    let text: String = std::iter::once(head).chain(lines).collect();
    root.write_text(
        &format!("etc/{template}/accounts"),
        Access::root(0o600),
        &text,
    )
}

#[cfg(test)]
mod tests {
    use engine_protocol::{Password, TELEPHONE_TEMPLATES};

    use super::*;

    #[test]
    fn accounts_that_are_missing_or_could_inject_configuration_are_refused() {
        let check = |accounts: &[(&str, &str)]| {
            let account = |(number, password): &(&str, &str)| SipAccount {
                number: (*number).to_owned(),
                password: Password((*password).to_owned()),
            };
            check_accounts("asterisk", &Vec::from_iter(accounts.iter().map(account)))
                .map_err(|problem| problem.detail)
        };
        assert_eq!(
            check(&[("100", "Kx7-100-vQ"), ("101", "Kx7-101-vQ")]),
            Ok(())
        );
        for (accounts, expected) in [
            (&[][..], "needs 1 to 1000 accounts"),
            (&[("100]\n[x", "Kx7-100-vQ")], "is no account number"),
            (&[("", "Kx7-100-vQ")], "'' is no account number"),
            (&[("600", "Kx7-100-vQ")], "'600' belongs to"),
            (
                &[("100", "Kx7-100-vQ"), ("100", "Kx7-101-vQ")],
                "'100' belongs to",
            ),
            (&[("100", "Kx7-100\n102 vQ")], "letters, digits and hyphens"),
            (&[("100", "Kx7")], "8 to 128"),
        ] {
            let detail = check(accounts).unwrap_err();
            assert!(
                detail.contains(expected) && !detail.contains("Kx7"),
                "{detail}"
            );
        }
    }

    #[test]
    fn the_configurations_use_the_names_and_numbers_of_the_protocol() {
        assert_eq!([ASTERISK.name, KAMAILIO.name], TELEPHONE_TEMPLATES);
        let address = engine_protocol::session::SIP_REPORT_ADDRESS;
        for (system, lines) in [
            (
                &ASTERISK,
                [
                    format!("exten => {ECHO_NUMBER},1,"),
                    format!("capture_address = {address}"),
                ],
            ),
            (
                &KAMAILIO,
                [
                    format!("ECHO_NUMBER \"{ECHO_NUMBER}\""),
                    format!("\"sip:{address}\""),
                ],
            ),
        ] {
            for line in lines
                .into_iter()
                .chain([TEST_ACCOUNT, TEST_PASSWORD_FILE].map(str::to_owned))
            {
                assert!(
                    system.files.iter().any(|(_, _, text)| text.contains(&line)),
                    "{line}"
                );
            }
        }
    }
}
