use super::*;

const THIS_HOST: HostId = HostId::new(1);
const START_TIME: Timestamp = Timestamp::ZERO;
const SECOND: Duration = Duration::from_secs(1);

fn id(number: usize) -> CredentialId {
    SessionKey::of(&number.to_string()).id
}

fn sign_in_record(number: usize, host: HostId) -> SignedIn {
    SignedIn {
        session: id(number),
        host,
        address: [192, 0, 2, 1].into(),
        at: START_TIME,
        by: crate::auth::actor("ana"),
    }
}

fn session(number: usize, now: Instant) -> LoginSession {
    LoginSession::new(
        CredentialKind::Session,
        sign_in_record(number, THIS_HOST),
        now,
    )
}

fn with_one_session() -> (Sessions, Instant) {
    let mut sessions = Sessions::default();
    let start = Instant::now();
    sessions.open(session(0, start), &[], start);
    (sessions, start)
}

#[test]
fn a_session_has_a_source_as_long_as_it_lives() {
    let (mut sessions, start) = with_one_session();
    assert_eq!(
        sessions.sources(start),
        BTreeSet::new(),
        "the session was not used yet"
    );
    let one = IpAddr::from([192, 0, 2, 1]);
    let two = IpAddr::from([192, 0, 2, 2]);
    sessions.used_from(id(0), Some(one));
    sessions.used_from(id(0), Some(two));
    assert_eq!(sessions.sources(start), BTreeSet::from([two]));
    assert_eq!(sessions.sources(start + MAX_IDLE_TIME), BTreeSet::new());
}

#[test]
fn a_session_ends_after_an_hour_without_use() {
    let (mut sessions, start) = with_one_session();
    let used = start + MAX_IDLE_TIME - SECOND;
    assert!(sessions.touch(id(0), START_TIME, used).is_some());
    assert!(
        sessions
            .touch(id(0), START_TIME, used + MAX_IDLE_TIME - SECOND)
            .is_some()
    );
    assert!(
        sessions
            .touch(id(0), START_TIME, used + MAX_IDLE_TIME * 2)
            .is_none()
    );
}

#[test]
fn a_session_ends_after_twelve_hours_of_use_which_is_reported_every_five_minutes() {
    let (mut sessions, start) = with_one_session();
    let mut reports = 0;
    for elapsed in (1..720).map(|minutes| SECOND * 60 * minutes) {
        assert!(
            sessions
                .touch(id(0), START_TIME.after(elapsed), start + elapsed)
                .is_some(),
            "{elapsed:?}"
        );
        reports += sessions.take_used().len();
    }
    assert!(
        sessions
            .touch(
                id(0),
                START_TIME.after(MAX_SESSION_AGE),
                start + MAX_SESSION_AGE
            )
            .is_none()
    );
    assert_eq!(reports, 143);
}

#[test]
fn a_session_of_the_log_has_the_time_that_is_left_of_it_and_stays_ended() {
    let now = Instant::now();
    let resumes = |sessions: &mut Sessions, [used, elapsed]: [u32; 2]| {
        let [used_at, clock] =
            [used, elapsed].map(|minutes| START_TIME.after(SECOND * 60 * minutes));
        let logged = LoginSession::from_log(
            CredentialKind::Session,
            sign_in_record(0, HostId::new(2)),
            used_at,
            clock,
            now,
        );
        sessions.resume(logged, &[], THIS_HOST, now);
        sessions.is_live(id(0), now)
    };
    for (minutes, is_live) in [
        ([0, 59], true),
        ([0, 60], false),
        ([700, 719], true),
        ([700, 720], false),
    ] {
        assert_eq!(
            resumes(&mut Sessions::default(), minutes),
            is_live,
            "{minutes:?}"
        );
    }
    let mut sessions = Sessions::default();
    assert!(resumes(&mut sessions, [0, 1]));
    sessions.close(|_| true);
    assert!(
        !resumes(&mut sessions, [2, 3]),
        "the log does not have its end yet"
    );
}

#[test]
fn the_session_unused_for_longest_makes_room() {
    let mut sessions = Sessions::default();
    let mut now = Instant::now();
    for number in 0..=MAX_PROVIDER_SESSIONS {
        now += SECOND;
        sessions.open(session(number, now), &[], now);
    }
    sessions.resume(session(0, now), &[], THIS_HOST, now);
    assert_eq!(sessions.by_id.len(), MAX_PROVIDER_SESSIONS);
    assert!(!sessions.is_live(id(0), now) && sessions.is_live(id(1), now));
}

#[test]
fn customers_displace_neither_the_provider_nor_a_quieter_customer() {
    let mut sessions = Sessions::default();
    let mut now = Instant::now();
    let mut opened = 0;
    let mut open = |customers: &[String]| {
        opened += 1;
        now += Duration::from_millis(1);
        sessions.open(session(opened, now), customers, now);
        id(opened)
    };
    let oldest = [open(&[]), open(&["quiet".to_owned()])];
    for number in 0..MAX_SESSIONS {
        open(&[format!("loud-{}", number % 50), "loud-0".to_owned()]);
    }
    assert!(oldest.iter().all(|id| sessions.is_live(*id, now)));
    assert_eq!(sessions.by_id.len(), MAX_CUSTOMER_SESSIONS + 1);
}
