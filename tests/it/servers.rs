//! Servers on real hosts: LXC, btrfs in a loop file and ZFS in a file, three hosts in
//! network namespaces, and phones on the wire. `src/engines/tests` has the engines alone.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

mod alerts;
mod archives;
mod copies;
mod customers;
mod defaults;
mod failover;
mod identity;
#[path = "../../src/engines/tests/conformance/init.rs"]
mod init;
mod inside;
mod kills;
mod lab;
mod life;
mod limits;
mod machines;
mod metrics;
mod moving_in;
mod restic;
mod safety;
mod sites;
#[path = "../small_machine.rs"]
mod small_machine;
mod telephone;
mod usage;

pub(crate) use self::lab::{ELSEWHERE, Lab};
