//! One event of every kind about users and their rights, and of every variant inside.

use std::net::IpAddr;

use log_format::event::*;
use log_format::ids::{CredentialId, HostId, SecretId, UserId};
use log_format::time::Timestamp;

const AT: Timestamp = Timestamp::from_seconds(1_767_323_045);
const ID: UserId = UserId::new([0xa1; 16]);

pub(super) fn events() -> Vec<(String, Event)> {
    [users(), rights(), requests()]
        .concat()
        .into_iter()
        .map(|(case, event)| (case.to_owned(), event))
        .collect()
}

fn profile() -> Profile {
    let [email, role, first_name, last_name, phone, fax] = [
        "ana@example.net",
        "viewer",
        "Ana",
        "Žitná",
        "+1 555 0100",
        "",
    ]
    .map(str::to_owned);
    Profile {
        email,
        status: UserStatus::Active,
        role,
        customers: vec!["bank".to_owned()],
        first_name,
        last_name,
        phone,
        fax,
    }
}

fn user() -> Person {
    profile().person(ID)
}

fn by() -> Actor {
    Actor::Administrator(Text::new(b"ana@example.net"))
}

fn address() -> IpAddr {
    [192, 0, 2, 9].into()
}

fn users() -> Vec<(&'static str, Event)> {
    let key = SecretId::new([0xb2; 16]);
    let sealed = || Sealed {
        key,
        bytes: vec![0xc3; 40],
    };
    let link = || PasswordLink {
        hash: [4; 32],
        until: AT,
    };
    let after = Box::new(Profile {
        status: UserStatus::Suspended,
        ..profile()
    });
    let began = SignedIn {
        session: CredentialId::new([5; 16]),
        host: HostId::new(2),
        address: address(),
        at: AT,
        by: by(),
    };
    let set = |link, factor| {
        PasswordSet {
            user: user(),
            password: sealed(),
            link,
            factor,
        }
        .into()
    };
    vec![
        (
            "",
            UserCreated {
                user: ID,
                profile: profile(),
                password: Some(sealed()),
                link: None,
            }
            .into(),
        ),
        (
            "-invited",
            UserCreated {
                user: ID,
                profile: profile(),
                password: None,
                link: Some(link()),
            }
            .into(),
        ),
        (
            "",
            UserChanged {
                user: ID,
                before: Box::new(profile()),
                after,
            }
            .into(),
        ),
        ("", UserRemoved { user: user() }.into()),
        (
            "",
            PasswordLinkIssued {
                user: user(),
                link: link(),
            }
            .into(),
        ),
        ("", set(None, Factor::None)),
        ("-link", set(Some([4; 32]), Factor::RecoveryCode([6; 32]))),
        (
            "",
            TotpEnrolled {
                user: user(),
                seed: sealed(),
                step: 58_910_768,
                recovery_codes: vec![[6; 32]],
            }
            .into(),
        ),
        ("", TotpRemoved { user: user() }.into()),
        ("", TotpFailed { user: user() }.into()),
        (
            "",
            UserSignedIn {
                user: user(),
                began,
                password: key,
                factor: Factor::Step(58_910_769),
            }
            .into(),
        ),
    ]
}

fn rights() -> Vec<(&'static str, Event)> {
    let bank = || "bank".to_owned();
    let token = ApiTokenId::parse("Ab3dEf7h").expect("an id");
    let role = |needs_second_factor| Role {
        name: "desk".to_owned(),
        customer: bank(),
        privileges: vec!["user.read".to_owned()],
        needs_second_factor,
    };
    let restrictions = TokenRestrictions {
        is_read_only: true,
        customers: vec![bank()],
        networks: vec![address().into()],
        until: Some(AT),
    };
    let used = TokenUse {
        token,
        at: AT,
        address: address(),
        client: Text::new(b"curl"),
    };
    vec![
        ("", CustomerCreated { customer: bank() }.into()),
        ("", CustomerRemoved { customer: bank() }.into()),
        (
            "",
            RoleDefined {
                role: role(true),
                before: Some(role(false)),
            }
            .into(),
        ),
        ("", RoleRemoved { role: role(true) }.into()),
        (
            "",
            ApiTokenCreated {
                user: user(),
                token,
                name: "backup".to_owned(),
                hash: [7; 32],
                restrictions,
            }
            .into(),
        ),
        (
            "",
            ApiTokensRevoked {
                user: user(),
                tokens: vec![token],
            }
            .into(),
        ),
        ("", ApiTokensUsed { uses: vec![used] }.into()),
        (
            "",
            SessionsUsed {
                sessions: vec![token.credential()],
                at: Timestamp::from_seconds(1_767_323_045),
            }
            .into(),
        ),
    ]
}

fn requests() -> Vec<(&'static str, Event)> {
    let [id, method, route, path, user_agent, code] = [
        "0a1b2c3d-7",
        "DELETE",
        "/blocks/{address}",
        "/api/v1/blocks/192.0.2.1",
        "curl/8",
        "forbidden",
    ]
    .map(|text| Text::new(text.as_bytes()));
    let request = Some(Box::new(HttpRequest {
        id,
        method,
        route,
        path,
        user_agent,
    }));
    let caller = CallerIdentified {
        user: Some(user()),
        token_name: Some("backup".to_owned()),
        request,
    };
    let requested_with = |kind| ChangeRequested {
        by: by(),
        credential: Credential {
            kind,
            id: CredentialId::new([5; 16]),
            address: address(),
        },
    };
    let requested = Some(requested_with(CredentialKind::ApiToken));
    vec![
        (
            "-user-session",
            requested_with(CredentialKind::UserSession).into(),
        ),
        ("", caller.clone().into()),
        (
            "",
            RequestNoted {
                at: AT,
                address: address(),
                requested,
                caller,
                status: 403,
                code,
                left_out: 3,
            }
            .into(),
        ),
        (
            "",
            AuditRetentionSet {
                days: Some(365),
                before: None,
            }
            .into(),
        ),
        (
            "",
            log_format::event::OldEventsExpire {
                by: log_format::event::Actor::System,
            }
            .into(),
        ),
    ]
}
