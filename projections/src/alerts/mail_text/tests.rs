//! What mails say, and what an attacker cannot make them say.

use log_format::event::{AttackKind, AttackObserved, Evidence, Rule, Sanction};

use super::*;
use crate::protection::{attack_from, fraud};

const NOW: Timestamp = Timestamp::from_seconds(1_695_114_564);

fn views() -> ReadModels {
    let mut views = ReadModels::default();
    "Europe/Sarajevo".clone_into(&mut views.model.mail.notifications.time_zone);
    views
}

#[test]
fn an_attack_is_told_in_the_words_that_users_know() {
    let text = Writer::new(&views(), "https://pbx.example.net")
        .example("sip-attack", NOW)
        .unwrap()
        .text();
    for line in [
        "SIP Attack Notification\nTue, 19 Sep 2023 11:09:24 CEST\n",
        "has detected an attack from 203.0.113.66 to 192.0.2.10!\n",
        "- Method: SIP REGISTER\n- Action: IP address 203.0.113.66 is dynamically blocked for 3600 seconds\n",
        "- Action Note: IP address will be blocked permanently after 4 and more successive attacks",
        "- Country: Australia\n",
        "/attacks?since=2023-09-19T00:00:00%2B02:00&until=2023-09-20T00:00:00%2B02:00\n",
    ] {
        assert!(text.contains(line), "no {line:?} in {text}");
    }
    assert!(!text.contains("watch-only"));
    let watching = Writer::new(&views(), "")
        .only_watching()
        .example("sip-attack", NOW)
        .unwrap();
    assert!(watching.text().contains("no host drops packets"));
}

#[test]
fn abuse_is_mailed_with_its_accounts_and_what_to_do() {
    let views = views();
    let writer = Writer::new(&views, "https://pbx.example.net");
    let forged = AttackObserved {
        evidence: Evidence::Unproven,
        ..examples::guessing()
    };
    for (event, lines) in [
        (
            Event::from(fraud()),
            [
                "- Account: 1001@pbx.example.net\n",
                "change the account's password",
            ],
        ),
        (
            examples::guessing().into(),
            ["- Accounts: 1001, 1002, 1003\n", "a proxy or an office"],
        ),
        (
            forged.into(),
            ["- Accounts: 1001, 1002, 1003\n", "may be spoofed"],
        ),
    ] {
        let mail = writer
            .abuse_mail(
                &writer.example_entry(&[], NOW),
                &event,
                [192, 0, 2, 10].into(),
            )
            .unwrap();
        let text = mail.text();
        let common = [
            "- Telephone system: 192.0.2.10\n- Source: 203.0.113.66\n",
            "Nothing was blocked",
        ];
        for line in lines.into_iter().chain(common) {
            assert!(text.contains(line), "no {line:?} in {text}");
        }
        assert!(
            !mail.subject.contains("1001"),
            "an attacker chooses the account's name"
        );
    }
}

#[test]
fn a_hostile_user_agent_adds_no_tag_and_no_line() {
    let views = views();
    let writer = Writer::new(&views, "https://pbx.example.net");
    let mail = |agent: &[u8]| {
        let attack = attack_from(
            [203, 0, 113, 1].into(),
            AttackKind::Options,
            Rule::Sweep,
            Sanction::Observe,
        );
        let events = [Event::from(AttackObserved {
            user_agent: Text::new(agent),
            ..attack
        })];
        writer
            .attack_mail(&writer.example_entry(&events, NOW), &events[0])
            .unwrap()
    };
    let shape = |mail: &RenderedMail| {
        let marks: String = mail
            .html()
            .chars()
            .filter(|mark| "<>\"\n".contains(*mark))
            .collect();
        (mail.subject.clone(), marks, mail.text().lines().count())
    };
    for agent in [
        &b"</li><script>alert(1)</script>"[..],
        b"\" onclick=\"x",
        b"a\r\nBcc: b@c\r\n\r\n.\r\n",
        b"\0\x1b[2J\xff\xe2\x80\xae",
    ] {
        let hostile = mail(agent);
        assert_eq!(shape(&hostile), shape(&mail(b"plain")));
        assert!(
            !hostile.text().contains(
                |letter: char| letter == '\u{202e}' || letter.is_control() && letter != '\n'
            )
        );
    }
}

#[test]
fn a_summary_counts_its_own_day_and_stays_small() {
    let mut views = views();
    let calendar = Calendar::of(&views.mail.notifications);
    let day = Day::parse("2026-10-25").unwrap();
    let start = calendar.start_of(day);
    let end = calendar.start_of(day.next());
    let moment = std::time::Duration::from_nanos(1);
    let during = (0..3_000).map(|number| (start.after(moment * number), number.max(4)));
    for (at, number) in [(start.before(moment), 1)]
        .into_iter()
        .chain(during)
        .chain([(end.before(moment), 4), (end, 2)])
    {
        let source =
            std::net::Ipv6Addr::from_bits((0x2001_0db8 << 96) + (u128::from(number) << 64)).into();
        let attack = attack_from(
            source,
            AttackKind::Register,
            Rule::BadRegistrations,
            Sanction::Block,
        );
        let entry = Writer::new(&views, "").example_entry(&[attack.into()], at);
        views.evolve(views.applied().next(), &entry);
    }
    let attacks_of_day = DayOfAttacks::count(views.attacks.clone(), calendar, day);
    let mail =
        Writer::new(&views, "https://pbx.example.net").summary_mail(day, &attacks_of_day, end);
    assert_eq!(
        mail.subject,
        "Daily Attack Summary: 3001 attacks on 2026-10-25"
    );
    let text = mail.text();
    let first_row = text
        .lines()
        .skip_while(|line| !line.starts_with("Attacker IP"))
        .nth(1)
        .unwrap();
    assert_eq!(
        Vec::from_iter(first_row.split_whitespace()).join(" "),
        "2001:db8:0:4:: Australia SIP REGISTER 192.0.2.10 6"
    );
    assert!(
        text.contains("The attack log has 2896 rows more.") && mail.html().len() < 100_000,
        "{text}"
    );
}
