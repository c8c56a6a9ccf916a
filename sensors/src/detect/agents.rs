//! User agents, each stored once and referred to by number.

use std::collections::HashMap;

use log_format::event::Text;

use crate::keyed::{AlreadyHashed, Key, Purpose};
use crate::table::Fill;

/// Maximum number of names; further ones are not stored. Invented names can fill this list, but
/// detection does not depend on it.
const MAX_AGENTS: usize = 4_096;

/// The id of a user agent's name; 0 means no name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct AgentId(u16);

pub(crate) struct Agents {
    key: Key,
    names: Vec<Text>,
    ids: HashMap<u64, AgentId, AlreadyHashed>,
}

impl Agents {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            names: Vec::new(),
            ids: HashMap::with_hasher(AlreadyHashed),
        }
    }

    pub(crate) fn fill(&self) -> Fill {
        Fill {
            held: self.names.len(),
            capacity: MAX_AGENTS,
        }
    }

    pub(crate) fn intern(&mut self, agent: Option<&[u8]>) -> AgentId {
        let Some(agent) = agent.filter(|agent| !agent.is_empty()) else {
            return AgentId::default();
        };
        let hash = self.key.hash(Purpose::Name).bytes(agent).finish();
        if let Some(known) = self.ids.get(&hash) {
            return *known;
        }
        if self.names.len() >= MAX_AGENTS {
            return AgentId::default();
        }
        self.names.push(Text::new(agent));
        let id = AgentId(u16::try_from(self.names.len()).unwrap_or(0));
        self.ids.insert(hash, id);
        id
    }

    pub(crate) fn name(&self, id: AgentId) -> Text {
        let index = usize::from(id.0).checked_sub(1);
        index
            .and_then(|index| self.names.get(index))
            .cloned()
            .unwrap_or_default()
    }
}

impl AgentId {
    pub(crate) const fn is_none(self) -> bool {
        self.0 == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_held_once_and_found_by_its_number() {
        let mut agents = Agents::new(Key::new([1; 16]));
        let first = agents.intern(Some(b"Yealink"));
        let second = agents.intern(Some(b"snom"));
        assert_eq!(agents.intern(Some(b"Yealink")), first);
        assert_eq!(
            (
                agents.name(first).as_bytes(),
                agents.name(second).as_bytes()
            ),
            (&b"Yealink"[..], &b"snom"[..])
        );
        assert!(agents.intern(None).is_none() && agents.intern(Some(b"")).is_none());
        assert!(agents.name(AgentId::default()).is_empty());
    }

    #[test]
    fn invented_names_fill_the_list_only() {
        let mut agents = Agents::new(Key::new([1; 16]));
        let numbered = (0..10_000)
            .filter(|number: &u32| !agents.intern(Some(&number.to_le_bytes())).is_none())
            .count();
        assert_eq!(numbered, MAX_AGENTS);
    }
}
