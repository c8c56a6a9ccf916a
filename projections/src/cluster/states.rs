//! The hashes that hosts have announced of their newest saved states.

use std::collections::BTreeMap;

use log_format::event::StateSaved;
use log_format::ids::{ChapterNumber, HostId};
use serde::{Deserialize, Serialize};

/// The maximum number of chapters whose hashes are kept. A host that is further behind saves a
/// later state.
const MAX_STATES: usize = 8;

/// The format version of a saved state, and its hash.
type Announced = (u32, [u8; 32]);

/// What each host has announced for each chapter.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct States(BTreeMap<ChapterNumber, BTreeMap<HostId, Announced>>);

impl States {
    pub(super) fn record(&mut self, saved: &StateSaved) {
        self.0
            .entry(saved.chapter)
            .or_default()
            .insert(saved.host, (saved.form, saved.hash));
        while self.0.len() > MAX_STATES {
            self.0.pop_first();
        }
    }

    /// Whether recording this announcement would change anything.
    pub fn is_unrecorded(&self, saved: &StateSaved) -> bool {
        match self.0.get(&saved.chapter) {
            Some(hosts) => hosts.get(&saved.host) != Some(&(saved.form, saved.hash)),
            None => {
                self.0.len() < MAX_STATES
                    || self
                        .0
                        .keys()
                        .next()
                        .is_some_and(|first| *first < saved.chapter)
            }
        }
    }

    /// The most often announced hash for this chapter and format version. It needs at least
    /// `at_least` hosts, and more hosts than any other hash.
    pub fn agreed_hash(
        &self,
        chapter: ChapterNumber,
        form: u32,
        at_least: usize,
    ) -> Option<[u8; 32]> {
        let mut votes = BTreeMap::<_, usize>::new();
        for (_, hash) in self
            .0
            .get(&chapter)?
            .values()
            .filter(|(announced_form, _)| *announced_form == form)
        {
            *votes.entry(*hash).or_default() += 1;
        }
        let max_votes = votes
            .values()
            .copied()
            .max()
            .filter(|max_votes| at_least <= *max_votes)?;
        votes.retain(|_, count| *count == max_votes);
        let (hash, _) = votes.pop_first()?;
        votes.is_empty().then_some(hash)
    }

    /// The newest chapter with a hash on which at least `at_least` hosts agree.
    pub(crate) fn agreed_upto(&self, at_least: usize) -> Option<ChapterNumber> {
        let newest = self.0.iter().rfind(|(chapter, hosts)| {
            hosts
                .values()
                .any(|(form, _)| self.agreed_hash(**chapter, *form, at_least).is_some())
        });
        newest.map(|(chapter, _)| *chapter)
    }

    /// The newest chapter that several hosts have saved, if this host's state differs from
    /// another's.
    pub fn disputed_chapter(&self, host: HostId) -> Option<ChapterNumber> {
        let (chapter, hosts) = self.0.iter().rfind(|(_, hosts)| hosts.len() > 1)?;
        let &(form, hash) = hosts.get(&host)?;
        (self.agreed_hash(*chapter, form, 1) != Some(hash)).then_some(*chapter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_agree_only_on_a_hash_that_more_of_them_have_than_any_other() {
        let mut states = States::default();
        let chapter = ChapterNumber::new(3);
        let mut announce = |host, form, hash| {
            states.record(&StateSaved {
                chapter,
                host: HostId::new(host),
                form,
                hash: [hash; 32],
            });
            (
                states.agreed_upto(2),
                [1, 2].map(|host| states.disputed_chapter(HostId::new(host)).is_some()),
            )
        };
        assert_eq!(announce(1, 1, 7), (None, [false, false]));
        assert_eq!(
            announce(2, 2, 8),
            (None, [false, false]),
            "another release has another form"
        );
        assert_eq!(announce(2, 1, 8), (None, [true, true]));
        assert_eq!(announce(3, 1, 8), (Some(chapter), [true, false]));
        assert_eq!(announce(1, 1, 8), (Some(chapter), [false, false]));
    }
}
