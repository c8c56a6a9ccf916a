//! Checks that each saved state is the fold of the log from the state before it.

use log_format::disk::Disk;
use log_format::envelope::Envelope;
use log_format::event::{Event, Feature};
use log_format::history::History;
use log_format::ids::LogIndex;
use log_format::state::{self, Header, Reader, SavedError};
use projections::model::ReadModels;

use super::{expired_at, fold, load};

/// The result of verifying a host's saved states.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verified {
    /// The number of states whose files are intact.
    pub states: u64,
    /// How many of the intact states were compared with a fold. The others cannot be, because the
    /// log before them has expired events.
    pub folded: u64,
    pub problems: Vec<String>,
}

/// Reads every saved state up to the committed entry, and folds from each to the next.
pub fn verify<D: Disk>(history: &History<D>, commit: LogIndex) -> anyhow::Result<Verified> {
    let (disk, data) = history.disk_and_data_dir();
    let mut verified = Verified::default();
    let mut whole_headers = Vec::new();
    let mut folded = ReadModels::default();
    let mut is_whole = true;
    for name in state::list(disk, data)? {
        let (header, saved) =
            match Reader::open(disk, data, name).and_then(|reader| load(reader, &[])) {
                Ok((header, _)) if commit < header.last => break,
                Ok(loaded) => loaded,
                // A running host has removed the file meanwhile, when it tidied its states.
                Err(SavedError::Disk(error)) if error.is_missing() => continue,
                Err(error) => {
                    verified
                        .problems
                        .push(format!("{:#}", anyhow::Error::new(error)));
                    continue;
                }
            };
        verified.states += 1;
        let mut note_erased_events = |envelope: &Envelope| {
            is_whole &= !envelope
                .events
                .iter()
                .any(|recorded| matches!(recorded.event, Event::Erased(_)));
        };
        match fold(history, &mut folded, header.last, &mut note_erased_events) {
            Ok(()) if is_same(folded, &saved, is_whole && has_all_attacks(&header)) => {
                verified.folded += 1
            }
            Ok(()) => verified
                .problems
                .push(format!("the saved state {name} is not the fold of the log")),
            Err(error) if expired_at(&error).is_some() => {}
            Err(error) => verified.problems.push(format!(
                "the saved state {name} cannot be checked: {error:#}"
            )),
        }
        folded = saved;
        is_whole = has_all_attacks(&header);
        whole_headers.extend(Some(header).filter(|header| !header.name.is_past));
    }
    if verified.states != 0
        && let Err(error) = fold(history, &mut folded, commit, &mut |_| {})
    {
        verified.problems.push(format!(
            "no host can start from the newest saved state: {error:#}"
        ));
    }
    for Header {
        name, form, hash, ..
    } in whole_headers
    {
        if folded
            .model
            .chapters()
            .states
            .agreed_hash(name.chapter, form, 1)
            .is_some_and(|agreed| agreed != hash)
        {
            verified.problems.push(format!(
                "the saved state {name} has another hash than the log names"
            ));
        }
    }
    Ok(verified)
}

/// Whether a state has all attack data that the log had not erased by then. Before hosts agreed on
/// states, one may have been folded from chapters that were erased later.
fn has_all_attacks(header: &Header) -> bool {
    !header.name.is_past && Feature::Expiry.is_enabled_at(header.level)
}

fn is_same(folded: ReadModels, saved: &ReadModels, with_attacks: bool) -> bool {
    if with_attacks {
        folded.whole_hash() == saved.whole_hash()
    } else {
        folded.lasting_hash() == saved.clone().lasting_hash()
    }
}
