//! Users at several hosts: what one host decides applies on all of them.

use std::thread;

use super::people::{ADA, Caller};
use super::{Cluster, block_body};
use crate::support::wait_until;

#[test]
fn a_new_user_signs_in_at_any_host_until_suspended() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_for_leader(0);
    let first = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.add_user(first, ADA);
    let session = cluster.sign_in(other, ADA, None).unwrap();
    cluster.add_user(first, "bob@example.com");
    cluster.kill9(first);
    let bob = cluster.sign_in(other, "bob@example.com", None).unwrap();

    let token = Caller::with_token(
        other,
        &cluster.run(leader, &format!("token create script --user {ADA}")),
    );
    token.ask(&cluster, "POST /blocks", &block_body(1)).unwrap();
    cluster.run(leader, &format!("user suspend {ADA}"));
    for caller in [&session, &token] {
        caller
            .ask(&cluster, "POST /blocks", &block_body(2))
            .unwrap_err();
        wait_until("reads end, too", || !caller.is_authenticated(&cluster));
    }
    assert_eq!(
        cluster.sign_in(other, ADA, None).unwrap_err(),
        "wrong_password"
    );
    assert!(bob.is_authenticated(&cluster));

    cluster.run(leader, &format!("user activate {ADA}"));
    cluster.sign_in(other, ADA, None).unwrap();
    assert!(!session.is_authenticated(&cluster) && !token.is_authenticated(&cluster));
    assert_eq!(
        cluster.run(leader, "blocks --format jsonl").lines().count(),
        1
    );
}

#[test]
fn a_code_that_is_sent_to_all_hosts_at_once_works_once() {
    let cluster = &Cluster::start(3);
    // Two users and one round each: more failures would start the back-off.
    for (email, is_recovery) in [(ADA, false), ("bob@example.com", true)] {
        cluster.add_user(0, email);
        let authenticator = cluster
            .sign_in(0, email, None)
            .unwrap()
            .enrol_second_factor(cluster);
        let code = &if is_recovery {
            authenticator.recovery_codes[0].clone()
        } else {
            authenticator.code(1)
        };
        let mut refusals = thread::scope(|scope| {
            let racers =
                [0, 1, 2].map(|host| scope.spawn(move || cluster.sign_in(host, email, Some(code))));
            racers.map(|racer| racer.join().unwrap().err().unwrap_or_default())
        });
        refusals.sort();
        assert_eq!(refusals, ["", "wrong_code", "wrong_code"]);
    }
    cluster.wait_for_one_state();
}
