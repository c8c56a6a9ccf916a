//! Summaries of what a chapter may hold, so that a search can skip it without reading it.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::time::Timestamp;

use super::action::main_event;
use super::carried::original_entry;
use super::filter::{Filter, SearchTerm, mentioned_networks, search_names};
use super::record::{Outcome, record_customers};
use super::who::{Author, WhoKind};

/// These two parameters give a false positive for about one chapter in a hundred.
const BITS_PER_KEY: usize = 10;
const PROBES: u64 = 5;
/// The minimum and maximum size of a summary in 64-bit words. A chapter that needs more than 32 KiB
/// gives more false positives.
const WORDS: (usize, usize) = (8, 4_096);

/// What a search can ask a summary for.
#[derive(Hash)]
enum Key<'a> {
    Record,
    NotAutomatic,
    Result(&'a str),
    User(&'a str),
    Customer(&'a str),
    Network(IpNet),
}

/// A Bloom filter of a chapter's records: it has false positives, but no false negatives.
#[derive(Debug)]
pub(super) struct Summary {
    words: Vec<u64>,
    /// The prefix lengths of the networks in the filter.
    prefix_lengths: BTreeSet<u8>,
    /// The times of the chapter's first and last record.
    first: Timestamp,
    last: Timestamp,
}

impl Summary {
    pub(super) fn of<'a>(entries: impl Iterator<Item = &'a Envelope>) -> Self {
        let mut hashes = BTreeSet::new();
        let mut lengths = BTreeSet::new();
        let mut first = Timestamp::MAX;
        let mut last = Timestamp::ZERO;
        for entry in entries {
            let envelope = &*original_entry(entry);
            let Some(main) = main_event(envelope) else {
                continue;
            };
            first = first.min(envelope.accepted_at);
            last = last.max(envelope.accepted_at);
            let author = Author::of(envelope, main);
            hashes.extend([Key::Record, Key::Result(Outcome::of(main).name())].map(hash));
            if author.kind != WhoKind::System {
                hashes.insert(hash(Key::NotAutomatic));
            }
            hashes.extend(search_names(author.to_who()).map(|name| hash(Key::User(&name))));
            // A reader needs all customers of a record, so the first one is enough.
            hashes.extend(
                record_customers(envelope, main, &author)
                    .first()
                    .map(|name| hash(Key::Customer(name))),
            );
            for network in mentioned_networks(envelope, &author) {
                lengths.insert(network.prefix_len());
                hashes.insert(hash(Key::Network(network.trunc())));
            }
        }
        let word_count = (hashes.len() * BITS_PER_KEY / 64).clamp(WORDS.0, WORDS.1);
        let mut words = vec![0; word_count];
        for (word_index, bit) in hashes
            .into_iter()
            .flat_map(|hash| bit_positions(hash, word_count))
        {
            if let Some(word) = words.get_mut(word_index) {
                *word |= bit;
            }
        }
        Self {
            words,
            prefix_lengths: lengths,
            first,
            last,
        }
    }

    /// Whether a record of the chapter may match.
    pub(super) fn may_fit(&self, filter: &Filter) -> bool {
        let is_mentioned = match &filter.search_term {
            Some(SearchTerm::Network(searched_network))
                if searched_network.prefix_len() == searched_network.max_prefix_len() =>
            {
                let mut enclosing_networks = self
                    .prefix_lengths
                    .iter()
                    .filter_map(|length| IpNet::new(searched_network.addr(), *length).ok());
                enclosing_networks.any(|network| self.may_have(Key::Network(network.trunc())))
            }
            Some(_) | None => true,
        };
        is_mentioned
            && filter.overlaps_times(self.first, self.last)
            && self.may_have(if filter.wants_automatic() {
                Key::Record
            } else {
                Key::NotAutomatic
            })
            && filter.reader.as_ref().is_none_or(|reader| {
                reader
                    .customers()
                    .any(|name| self.may_have(Key::Customer(name)))
            })
            && filter
                .result
                .is_none_or(|result| self.may_have(Key::Result(result.name())))
            && filter
                .user
                .as_ref()
                .is_none_or(|user| self.may_have(Key::User(user)))
    }

    fn may_have(&self, key: Key<'_>) -> bool {
        let mut probes = bit_positions(hash(key), self.words.len());
        probes.all(|(word_index, bit)| {
            self.words
                .get(word_index)
                .is_some_and(|word| word & bit != 0)
        })
    }
}

fn hash(key: Key<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

/// The filter positions of a hash, each as a word and a bit in that word.
fn bit_positions(hash: u64, word_count: usize) -> impl Iterator<Item = (usize, u64)> {
    let bits = (0..PROBES).map(move |probe| hash.wrapping_add(probe * (hash >> 32 | 1)));
    bits.map(move |bit| ((bit / 64) as usize % word_count, 1 << (bit % 64)))
}
