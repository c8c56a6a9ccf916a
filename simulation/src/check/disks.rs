//! Checks the disks of hosts at rest: chapters are intact and identical, and no erased data is
//! left.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use log_format::chapter;
use log_format::event::AttackEvent;
use log_format::event::Event;
use log_format::ids::{ChapterNumber, HostId};
use log_format::merkle::Hash;
use log_format::state::{self, Reader};
use log_format::verify;
use node::witness;

use super::ledger::Ledger;
use super::{Checker, Violation, ensure};
use crate::host::Host;
use crate::workload::{CANARY, ObservationNumber};

/// A cache of signature checks, since every disk has the same signatures.
type SignatureCache = BTreeMap<(([u8; 32], Hash), Vec<u8>), bool>;

/// Reads every disk like `palisade log verify`, and compares the seals.
pub(super) fn check(hosts: &[(HostId, &Host)]) -> Result<(), Violation> {
    let signature_cache = std::cell::RefCell::new(SignatureCache::new());
    let is_signed = |key: &[u8; 32], hash: &Hash, signature: &[u8]| {
        let known = ((*key, *hash), signature.to_vec());
        *signature_cache
            .borrow_mut()
            .entry(known)
            .or_insert_with(|| witness::is_signed(key, hash, signature))
    };
    let mut chain: Vec<Hash> = Vec::new();
    for (id, host) in hosts {
        let (disk, data) = host.drive.disk_and_directory();
        let report = disk
            .without_defects(|| verify::verify(disk, data, &is_signed))
            .map_err(|error| {
                Violation::new(
                    Checker::Chapters,
                    format!("host {id}'s disk cannot be verified: {error}"),
                )
            })?;
        ensure(report.is_sound(), Checker::Chapters, || {
            format!("host {id}'s disk: {:?}", report.problems)
        })?;
        if let (Some(history), Some(node)) = (host.chapter_worker.history(), host.node()) {
            let states = disk.without_defects(|| node::state::verify(history, node.applied()));
            let problems =
                states.map_or_else(|error| vec![format!("{error:#}")], |states| states.problems);
            ensure(problems.is_empty(), Checker::State, || {
                format!("host {id}'s saved states: {problems:?}")
            })?;
        }
        let seals = disk
            .without_defects(|| chapter::read_seals(disk, data))
            .map_err(|error| {
                Violation::new(Checker::Chapters, format!("host {id}'s seals: {error}"))
            })?;
        for (index, seal) in seals.iter().enumerate() {
            let hash = seal.hash();
            match chain.get(index) {
                Some(known) => ensure(*known == hash, Checker::Chapters, || {
                    format!("host {id} sealed chapter {} differently", seal.chapter)
                })?,
                None => chain.push(hash),
            }
        }
    }
    Ok(())
}

/// Searches every byte of every disk for attacks that the log has erased.
pub(super) fn check_erased(ledger: &Ledger, hosts: &[(HostId, &Host)]) -> Result<u64, Violation> {
    let Some((upto, last)) = ledger.erased_upto() else {
        return Ok(0);
    };
    let mut erased = BTreeSet::new();
    for envelope in ledger.envelopes_upto(last) {
        for recorded in &envelope.events {
            if let Event::Attack(AttackEvent::Observed(attack)) = &recorded.event {
                erased.extend(ObservationNumber::of_attack(attack));
            }
            if let Event::Attack(AttackEvent::Noted(noted)) = &recorded.event {
                erased.extend(ObservationNumber::of_text(&noted.user_agent.visible()));
            }
        }
    }
    for (id, host) in hosts {
        let (disk, data) = host.drive.disk_and_directory();
        let mut found = None;
        disk.for_each_image(|path, bytes| {
            if is_erased_file(path, data, upto) {
                found.get_or_insert_with(|| format!("{} is still there", path.display()));
            }
            if let Some(number) = canaries_in(bytes).find(|number| erased.contains(number)) {
                found.get_or_insert_with(|| {
                    format!("attack {} is still in {}", number.0, path.display())
                });
            }
        });
        for name in state::list(disk, data).unwrap_or_default() {
            let mut frames = Reader::open(disk, data, name).ok();
            while let Some(Ok(frame)) = frames.as_mut().map(Reader::read_frame) {
                let number = canaries_in(&frame).find(|number| erased.contains(number));
                found = found.or(number
                    .map(|number| format!("attack {} is still in the state {name}", number.0)));
            }
        }
        ensure(found.is_none(), Checker::Erasure, || {
            format!(
                "erased up to chapter {upto}, but on host {id}'s disk {}",
                found.unwrap_or_default()
            )
        })?;
    }
    Ok(erased.len() as u64)
}

/// Whether a file holds attacks that should be erased. They are compressed there, so a search of
/// its bytes does not find them.
fn is_erased_file(path: &Path, data: &Path, upto: ChapterNumber) -> bool {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    let directory_of = |number: u64| chapter::directory_of(data, ChapterNumber::new(number));
    name.starts_with("attack.zst")
        && (1..=upto.get()).any(|number| path.parent() == Some(&directory_of(number)))
}

/// The attacks whose texts appear in these bytes.
fn canaries_in(bytes: &[u8]) -> impl Iterator<Item = ObservationNumber> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        loop {
            let index = rest
                .iter()
                .position(|byte| Some(byte) == CANARY.as_bytes().first())?;
            let candidate = rest.get(index..).unwrap_or_default();
            rest = candidate.get(1..).unwrap_or_default();
            let text = candidate
                .get(..CANARY.len() + 8)
                .and_then(|text| std::str::from_utf8(text).ok());
            if let Some(number) = text.and_then(ObservationNumber::of_text) {
                return Some(number);
            }
        }
    })
}
