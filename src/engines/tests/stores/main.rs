//! The stores and the transfers between them, with real file systems and real services. Needs root.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: these start programs and use files"
)]

/// Runs each of these functions as a test of each store.
macro_rules! for_every_store {
    ($($test:ident),* $(,)?) => {
        $(mod $test {
            use log_format::event::StoreKind;

            #[test]
            fn btrfs() {
                crate::machine::isolated(super::$test(StoreKind::Btrfs));
            }

            #[test]
            fn zfs() {
                crate::machine::isolated_with_zfs(super::$test(StoreKind::Zfs));
            }

            #[test]
            fn qcow2() {
                crate::machine::isolated(super::$test(StoreKind::Qcow2));
            }
        })*
    };
}

/// Like `for_every_store`, and also in an image of a shared pool.
macro_rules! for_every_store_and_ceph {
    ($($test:ident),* $(,)?) => {
        for_every_store!($($test),*);

        mod rbd {
            $(#[test]
            #[ignore = "starts a Ceph"]
            fn $test() {
                crate::machine::isolated(super::$test(log_format::event::StoreKind::Rbd));
            })*
        }
    };
}

mod adoption;
mod btrfs;
mod disks;
mod fallbacks;
mod faults;
mod host;
mod machine;
#[path = "../../../../tests/not_run.rs"]
mod not_run;
mod pool_changes;
mod pools;
mod quotas;
mod rates;
mod rbd;
mod shares;
mod subvolumes;
mod transfers;
mod volumes;
mod zfs;
