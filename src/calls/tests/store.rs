//! The files: what is found, what is dropped, and what damage costs.

#![expect(clippy::disallowed_methods, reason = "a test is a shell: it has files")]

use std::fs;
use std::path::PathBuf;

use log_format::event::CallRetention;
use log_format::ids::HostId;

use super::*;
use crate::{Folder, MissingCalls, PendingRecords, Search, Store, Trend};

const DAY: u64 = 86_400_000;

struct Scratch(PathBuf);

impl Scratch {
    fn new(name: &str) -> (Self, Store) {
        let path =
            std::env::temp_dir().join(format!("palisade-calls-{name}-{}", std::process::id()));
        (Self(path.clone()), Store::open(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.0));
    }
}

fn folder(customer: &str) -> Folder {
    Folder {
        customer: customer.to_owned(),
        system: "pbx".to_owned(),
    }
}

fn search(store: &Store, customer: &str, millis: u64) -> Search {
    Search::new(store, &folder(customer), CallRetention::USUAL, at(millis))
}

fn all() -> CallFilter {
    CallFilter {
        limit: 1_000,
        ..CallFilter::default()
    }
}

fn refused() -> PendingRecords {
    ledger_after("INVITE", &["401", "404"]).pending_records(at(60_000))
}

#[test]
fn the_last_hour_goes_on_from_the_calls_that_a_former_host_has_stored() {
    let (_scratch, mut store) = Scratch::new("hour");
    let mut pending_records = refused();
    pending_records
        .ended
        .push(bridged_call("sendrecv", [LOSSY; 2], [CLEAN; 2]));
    store
        .add(&folder("acme"), &pending_records, at(60_000))
        .unwrap();
    let mut trend = Trend::default();
    let stats = |trend: &mut Trend, millis| {
        trend.catch_up(
            Trend::read_stored(&search(&store, "acme", millis), at(millis)),
            at(millis),
        );
        let whole = trend
            .last_hour(at(millis))
            .into_iter()
            .find(|series| series.side.is_none());
        whole
            .map(|series| series.total())
            .map(|total| [total.calls, total.failed, total.bad])
    };
    assert_eq!(stats(&mut trend, 120_000), Some([2, 1, 1]));
    trend.add(&refused().ended[0], at(130_000));
    assert_eq!(
        stats(&mut trend, 140_000),
        Some([3, 2, 1]),
        "no call counts twice, and none is lost"
    );
    assert_eq!(stats(&mut Trend::default(), 3_700_000), None);
}

#[test]
fn a_call_is_found_in_its_last_form_after_a_restart() {
    let (scratch, mut store) = Scratch::new("found");
    let call = bridged_call("sendrecv", [LOSSY; 2], [CLEAN; 2]);
    let announced = vec![CallRecord {
        seconds: 10,
        ..call.clone()
    }];
    store
        .add(
            &folder("acme"),
            &PendingRecords {
                announced,
                ..refused()
            },
            at(10_000),
        )
        .unwrap();
    let mut store = Store::open(scratch.0.clone());
    store
        .add(
            &folder("acme"),
            &PendingRecords {
                ended: vec![call.clone()],
                ..PendingRecords::default()
            },
            at(30_000),
        )
        .unwrap();
    let search = search(&store, "acme", DAY);
    let some = |text: &str| Some(text.to_owned());
    let both = [vec![call.clone()], refused().ended].concat();
    for (filter, found) in [
        (
            CallFilter {
                number: some("+49 (0)30 123-4567"),
                ..all()
            },
            &both[..],
        ),
        (
            CallFilter {
                account: some("101"),
                limit: 1,
                ..all()
            },
            &both[..1],
        ),
        (
            CallFilter {
                account: some("01"),
                ..all()
            },
            &[],
        ),
        (CallFilter { bad: true, ..all() }, &both[..1]),
        (
            CallFilter {
                failed: true,
                ..all()
            },
            &both[1..],
        ),
        (
            CallFilter {
                before: some(&call.id),
                ..all()
            },
            &both[1..],
        ),
        (
            CallFilter {
                call: some(&call.id),
                ..all()
            },
            &both[..1],
        ),
        (
            CallFilter {
                call: some("1"),
                ..all()
            },
            &both[1..],
        ),
    ] {
        assert_eq!(search.calls(&filter, Vec::new()), found, "{filter:?}");
    }
    assert_eq!(
        search.messages_of_call(&both[1], 0),
        (refused().of_calls, false)
    );
    let totals = search
        .quality(0, 1_000_000)
        .into_iter()
        .map(|series| (series.total().calls, series.total().bad));
    assert_eq!(Vec::from_iter(totals), [(2, 1), (2, 1), (1, 0)]);
}

#[test]
fn messages_go_after_7_days_and_summaries_after_30() {
    let (scratch, mut store) = Scratch::new("days");
    store.add(&folder("acme"), &refused(), at(60_000)).unwrap();
    let mut kept_after = |days| {
        store
            .expire(&folder("acme"), CallRetention::USUAL, at(days * DAY))
            .unwrap();
        let search = search(&Store::open(scratch.0.clone()), "acme", 0);
        (
            search.messages_of_account("101", 0).0.len(),
            search.calls(&all(), Vec::new()).len(),
        )
    };
    assert_eq!([6, 8, 31].map(&mut kept_after), [(4, 1), (0, 1), (0, 0)]);
    store
        .expire(&folder("acme"), CallRetention::default(), at(0))
        .unwrap();
    assert_eq!(fs::read_dir(&scratch.0).unwrap().count(), 0);
}

#[test]
fn a_full_store_drops_only_what_the_largest_customer_has_and_says_so() {
    let (scratch, mut store) = Scratch::new("full");
    let mut pending_records = refused();
    store.max_bytes = 64 << 10;
    store
        .add(&folder("modest"), &pending_records, at(0))
        .unwrap();
    for millis in 1..500 {
        pending_records.ended[0].id = index::call_id(at(millis), "");
        store
            .add(&folder("greedy"), &pending_records, at(millis))
            .unwrap();
        store.shrink_to_limit(at(millis)).unwrap();
    }
    let store = Store::open(scratch.0.clone());
    let [modest, greedy] = ["modest", "greedy"].map(|name| search(&store, name, DAY));
    assert!(store.bytes() <= 64 << 10 && greedy.losses(0).calls_until > 0);
    assert_eq!(
        greedy.calls(&all(), Vec::new())[0],
        pending_records.ended[0]
    );
    assert_eq!(
        (modest.calls(&all(), Vec::new()).len(), modest.losses(0)),
        (1, Default::default())
    );
}

#[test]
fn a_write_that_is_larger_than_the_store_keeps_its_newest_part() {
    let (_scratch, mut store) = Scratch::new("large");
    store.max_bytes = 8 << 10;
    let of_calls = refused().of_calls.into_iter().cycle().take(5_000).collect();
    store
        .add(
            &folder("acme"),
            &PendingRecords {
                of_calls,
                ..PendingRecords::default()
            },
            at(5_000),
        )
        .unwrap();
    store.shrink_to_limit(at(5_000)).unwrap();
    assert!(
        (4 << 10..=8 << 10).contains(&store.bytes()),
        "{}",
        store.bytes()
    );
}

#[test]
fn a_damaged_block_costs_only_its_calls_and_is_told() {
    let (scratch, mut store) = Scratch::new("damage");
    let mut pending_records = refused();
    store.add(&folder("acme"), &pending_records, at(0)).unwrap();
    pending_records.ended[0].id = index::call_id(at(5), "");
    store.add(&folder("acme"), &pending_records, at(5)).unwrap();
    let path = scratch
        .0
        .join(format!("pbx@acme/{}.calls", crate::micros(at(0))));
    let mut bytes = fs::read(&path).unwrap();
    bytes[100] ^= 1;
    fs::write(&path, bytes).unwrap();
    let search = search(&store, "acme", DAY);
    assert_eq!(
        (
            search.calls(&all(), Vec::new()),
            search.has_met_damage.get()
        ),
        (pending_records.ended, true)
    );
}

#[test]
fn a_copy_in_small_parts_has_all_calls_and_cuts_those_that_went_on() {
    let (_first, mut source) = Scratch::new("source");
    let (_second, mut copy) = Scratch::new("copy");
    let acme = folder("acme");
    let mut wire = Wire::default();
    wire.leg(10, "sendrecv", [CLEAN; 2]).0.remove(2);
    source
        .add(
            &acme,
            &PendingRecords {
                announced: wire.calls(),
                ..refused()
            },
            at(30_000),
        )
        .unwrap();
    while copy.revision(&acme) != source.revision(&acme) {
        let parts = source
            .missing_parts(
                &acme,
                &copy.held_summaries(&acme, CallRetention::USUAL, at(40_000)),
                &mut 100,
            )
            .unwrap();
        assert!(!parts.is_empty());
        for _ in 0..2 {
            copy.append_parts(&acme, &parts).unwrap();
        }
    }
    let host = HostId::new(1);
    let since = crate::micros(at(40_000));
    let gap = MissingCalls {
        host,
        since,
        until: since + 9,
        open_since: crate::micros(at(0)),
    };
    copy.change_gaps(&acme, |gaps| gaps.push(gap)).unwrap();
    copy.cut(&acme, host, CallRetention::USUAL, at(60_000))
        .unwrap();
    let calls = search(&copy, "acme", 60_000).calls(&all(), Vec::new());
    assert_eq!(
        Vec::from_iter(calls.iter().map(|call| call.state.as_str())),
        ["dropped", "failed"]
    );
    assert_eq!(calls[0].legs[0].outcome, Some(LegOutcome::Cut));
}
