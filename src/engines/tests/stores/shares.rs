//! How a pool's free space is divided, with servers that write in any order.

use engines::stores::Capacity;
use engines::stores::shares::{Claim, Quota, promised_bytes, quota_changes};
use log_format::ids::ServerId;
use proptest::prelude::*;

const MIB: u64 = 1 << 20;

struct Pool {
    total_bytes: u64,
    /// What is written and not on the disk yet.
    cached_bytes: u64,
    claims: Vec<Claim>,
}

impl Pool {
    fn new(total_mib: u64, disks_mib: &[Option<u64>]) -> Self {
        let claim = |(number, disk): (u8, &Option<u64>)| {
            let server = ServerId::new([number; 16]);
            let quota = Quota {
                server,
                used_bytes: 0,
                unwritten_bytes: 0,
                limit_bytes: None,
                is_uneven: false,
            };
            Claim {
                quota,
                disk_bytes: disk.map(|mib| mib * MIB),
            }
        };
        let claims = (0..).zip(disks_mib).map(claim).collect();
        let mut pool = Self {
            total_bytes: total_mib * MIB,
            cached_bytes: 0,
            claims,
        };
        pool.redistribute();
        pool
    }

    fn capacity(&self) -> Capacity {
        let used: u64 = self.claims.iter().map(|claim| claim.quota.used_bytes).sum();
        Capacity {
            total_bytes: self.total_bytes,
            free_bytes: self.total_bytes - used,
        }
    }

    fn headroom(&self, server: usize) -> u64 {
        self.claims[server].quota.headroom().unwrap()
    }

    /// Returns how many quotas have changed.
    fn redistribute(&mut self) -> usize {
        let capacity = self.capacity();
        let reported = Capacity {
            free_bytes: capacity.free_bytes + self.cached_bytes,
            ..capacity
        };
        let changed = quota_changes(reported, &self.claims);
        for (server, bytes) in &changed {
            self.claims[usize::from(server.get()[0])].quota.limit_bytes = Some(*bytes);
        }
        changed.len()
    }

    fn write(&mut self, server: usize, percent: u64) {
        let bytes = self.headroom(server) * percent / 100;
        self.claims[server].quota.used_bytes += bytes;
        self.claims[server].quota.unwritten_bytes += bytes;
        self.cached_bytes += bytes;
    }

    /// The pool counts the data from now on, and the quotas still call it unwritten.
    fn write_back(&mut self) {
        self.cached_bytes = 0;
    }

    fn commit(&mut self) {
        self.write_back();
        for claim in self.claims.iter_mut() {
            claim.quota.unwritten_bytes = 0;
        }
    }
}

#[test]
fn a_server_that_grows_alone_gets_most_of_the_pool_and_its_neighbours_keep_their_cushions() {
    let mut pool = Pool::new(100_000, &[None; 10]);
    for _ in 0..200 {
        pool.write(0, 100);
        pool.redistribute();
    }
    assert!(
        pool.claims[0].quota.used_bytes > 86_000 * MIB,
        "{:?}",
        pool.claims[0]
    );
    assert!((1..10).all(|server| pool.headroom(server) >= 1_000 * MIB));
    assert_eq!(pool.redistribute(), 0);
}

#[test]
fn a_neighbour_keeps_its_cushion_while_written_data_waits_for_its_commit() {
    let mut pool = Pool::new(1_500, &[None; 2]);
    for _ in 0..20 {
        pool.write(0, 100);
        pool.redistribute();
    }
    pool.write_back();
    pool.redistribute();
    assert!(pool.headroom(1) >= 75 * MIB, "{:?}", pool.claims[1]);
}

#[test]
fn a_disk_of_a_fixed_size_is_granted_whole_before_the_rest_is_shared() {
    assert_eq!(
        Pool::new(1_000, &[None, Some(500), None]).headroom(1),
        500 * MIB
    );
}

proptest! {
    #[test]
    fn all_headrooms_together_never_reach_the_end_of_the_pool(
        total_mib in 300..1_000_000_u64,
        disks in prop::collection::vec(prop::option::of(1..100_000_u64), 2..8),
        writes in prop::collection::vec((1..8_usize, 0..=100_u64, 0..4_u8), 0..200),
    ) {
        let mut pool = Pool::new(total_mib, &disks);
        let idle = pool.headroom(0).min(30 * MIB);
        for (server, percent, then) in writes {
            pool.write(server.min(disks.len() - 1), percent);
            match then {
                0 => pool.write_back(),
                1 => pool.commit(),
                _ => {}
            }
            pool.redistribute();
            let capacity = pool.capacity();
            let promised = (0..disks.len()).map(|server| pool.headroom(server)).sum::<u64>();
            prop_assert!(promised + capacity.reserve_bytes() / 4 <= capacity.free_bytes, "{promised} of {capacity:?}");
            prop_assert!(idle <= pool.headroom(0), "the idle server lost room: {:?}", pool.claims);
            let is_within = |claim: &Claim| claim.disk_bytes.is_none() || claim.quota.limit_bytes <= claim.disk_bytes;
            prop_assert!(pool.claims.iter().all(is_within));
        }
    }
}

#[test]
fn disks_are_promised_their_size_unless_the_pool_is_overbooked() {
    let promised = |disks: &[Option<u64>]| {
        let pool = Pool::new(1_000, disks);
        promised_bytes(pool.capacity(), &pool.claims) / MIB
    };
    assert_eq!(promised(&[]), 0);
    assert_eq!(promised(&[None, None]), 100);
    assert_eq!(promised(&[Some(600), None]), 650);
    assert_eq!(promised(&[Some(600), Some(600)]), 100);
}
