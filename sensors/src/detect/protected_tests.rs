use std::net::Ipv4Addr;

use super::*;
use crate::detect::agents::AgentId;
use crate::detect::{Masking, Realms};

/// The numbers of the user and of the owner in an attempt.
type Names = (u32, u32);

const VICTIM: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
const OFFICE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 7));
const PATH: Path = Path {
    source: OFFICE,
    victim: VICTIM,
    victim_port: 5060,
};

fn at(hours: u64) -> Timestamp {
    Timestamp::from_seconds(1_000_000 + hours * 3_600)
}

fn empty_protected() -> Protected {
    Protected::new(Key::new([1; 16]))
}

fn attempt(port: u16, names: Names) -> Attempt {
    let (user, owner) = names;
    Attempt {
        kind: AttackKind::Register,
        credentials: CredentialState::Echoed,
        realms: Realms::Many,
        account: u64::from(user * 100 + owner) << 16,
        name: AccountName {
            user,
            owner,
            login: 1,
        },
        users_hash: 1,
        nonce: 0,
        fingerprint: 1,
        source_port: port,
        is_proven: false,
        is_tunnelled: false,
        is_nonce_reused: false,
        may_have_valid_nonce: true,
        is_challenged: true,
        is_presumed_rejected: true,
        masking: Masking::None,
        calls_abroad: false,
        agent: AgentId::default(),
    }
}

fn succeed(protected: &mut Protected, port: u16, names: Names, hour: u64) {
    protected.record_success(PATH, &attempt(port, names), at(hour));
}

fn accounts_and_port_use(protected: &Protected, port: u16, hour: u64) -> (u8, PortUsage) {
    let Neighbours { accounts, port, .. } = protected.neighbours(PATH, port, at(hour));
    (accounts, port)
}

#[test]
fn accounts_count_once_and_for_a_day_and_those_of_a_proxy_share_its_port() {
    let mut protected = empty_protected();
    for names in [(1, 1), (1, 2), (3, 1), (0, 9)] {
        succeed(&mut protected, 20_000, names, 0);
    }
    assert_eq!(
        accounts_and_port_use(&protected, 20_000, 0),
        (1, PortUsage::Phone),
        "one account under other names"
    );
    succeed(&mut protected, 20_001, (4, 4), 10);
    assert_eq!(
        accounts_and_port_use(&protected, 20_001, 10),
        (2, PortUsage::Phone)
    );
    succeed(&mut protected, 20_001, (5, 5), 10);
    assert_eq!(
        [20_000, 20_001].map(|port| accounts_and_port_use(&protected, port, 10)),
        [(3, PortUsage::Phone), (3, PortUsage::Shared)]
    );
    assert_eq!(
        [25, 35].map(|hour| accounts_and_port_use(&protected, 20_001, hour)),
        [(2, PortUsage::Shared), (0, PortUsage::Idle)]
    );
}

#[test]
fn a_known_source_is_recorded_when_it_grows_and_twice_a_day() {
    let mut protected = empty_protected();
    let recorded = (0..30).filter_map(|hour| {
        let user = 1 + u32::from(hour == 3);
        succeed(&mut protected, 5060, (user, user), hour);
        protected
            .drain_known_sources(at(hour))
            .pop()
            .map(|known_source| (hour, known_source.accounts))
    });
    assert_eq!(
        recorded.collect::<Vec<_>>(),
        [(0, 1), (3, 2), (15, 2), (27, 1)]
    );
}

#[test]
fn a_restored_known_source_holds_until_its_end_and_is_not_recorded_again() {
    let mut protected = empty_protected();
    let proxy = KnownSource {
        source: OFFICE,
        system: VICTIM,
        accounts: 8,
        shared_port: Some(5060),
        is_trunk: false,
    };
    protected.restore(&proxy, Duration::from_secs(20 * 3_600), at(0));
    succeed(&mut protected, 5060, (1, 1), 1);
    assert_eq!(
        [1, 2].map(|hour| protected.neighbours(PATH, 1, at(hour)).is_unsure),
        [true, false]
    );
    assert_eq!(protected.drain_known_sources(at(1)), []);
    assert_eq!(
        [1, 21].map(|hour| accounts_and_port_use(&protected, 5060, hour)),
        [(8, PortUsage::Shared), (1, PortUsage::Phone)]
    );
    protected.withdraw(OFFICE);
    assert!(
        !protected.is_known_source(OFFICE, VICTIM, at(2))
            && !protected.has_phones_within(OFFICE, Subject::PREFIX_LENGTH, at(2))
    );
}

#[test]
fn an_app_that_connects_again_and_again_does_not_push_out_the_desk_phone() {
    let mut protected = empty_protected();
    succeed(&mut protected, 5060, (1, 1), 0);
    for port in 30_000..30_100 {
        protected.record_success(
            PATH,
            &Attempt {
                is_proven: true,
                ..attempt(port, (1, 1))
            },
            at(1),
        );
    }
    let spared = protected.phones_to_spare(PATH, at(1)).unwrap();
    assert_eq!(
        (spared.len(), spared[0].port(), spared[15].port()),
        (16, 5060, 30_099)
    );
}

#[test]
fn phones_of_one_64_share_no_port() {
    let mut protected = empty_protected();
    let paths = ["2001:db8::1", "2001:db8::2"].map(|address| Path {
        source: address.parse().unwrap(),
        ..PATH
    });
    for (path, user) in paths.into_iter().zip(1..) {
        protected.record_success(path, &attempt(5060, (user, user)), at(0));
    }
    assert_eq!(
        protected.neighbours(paths[0], 5060, at(0)).port,
        PortUsage::Phone
    );
    assert_eq!(
        protected.phones_to_spare(paths[0], at(0)).unwrap(),
        paths.map(|path| SocketAddr::new(path.source, 5060))
    );
}

#[test]
fn in_a_full_list_only_the_system_that_holds_most_of_it_loses_phones() {
    let mut protected = empty_protected();
    let crowded = IpAddr::from([192, 0, 2, 3]);
    succeed(&mut protected, 5060, (1, 1), 0);
    for number in 0..2 * CAPACITY as u32 {
        let source = Ipv4Addr::from_bits(0x0a00_0000 + number).into();
        protected.record_success(
            Path {
                source,
                victim: crowded,
                ..PATH
            },
            &attempt(5060, (1, 1)),
            at(0),
        );
    }
    assert_eq!(protected.take_evicted_system(), Some(crowded));
    assert_eq!(
        protected.neighbours(PATH, 5060, at(0)),
        Neighbours {
            port: PortUsage::Phone,
            accounts: 1,
            is_unsure: false
        }
    );
    assert!(protected.has_phones_within(OFFICE, Subject::PREFIX_LENGTH, at(0)));
    assert!(
        protected
            .neighbours(
                Path {
                    victim: crowded,
                    ..PATH
                },
                5060,
                at(0)
            )
            .is_unsure
    );
}
