//! A number pattern of libphonenumber that can also test whether some digits are the beginning of a
//! match.
//!
//! The library's own matching accepts a number that only begins like a valid one, and recompiles
//! its patterns as soon as more than a hundred are in use.

use std::sync::{Mutex, PoisonError};

use regex_automata::Anchored;
use regex_automata::hybrid::LazyStateID;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::util::{start, syntax};

/// A compiled pattern. `None` matches nothing.
pub(crate) struct Pattern(Option<(DFA, Mutex<Cache>)>);

impl Pattern {
    /// Compiles a pattern that matches if any of these regular expressions does.
    pub(crate) fn any_of<'a>(sources: impl IntoIterator<Item = &'a str>) -> Self {
        let sources = Vec::from_iter(sources);
        let syntax = syntax::Config::new().unicode(false).ignore_whitespace(true);
        let whole = format!("(?:{})$", sources.join("|"));
        let automaton = if sources.is_empty() {
            None
        } else {
            DFA::builder().syntax(syntax).build(&whole).ok()
        };
        Self(automaton.map(|automaton| {
            let cache = Mutex::new(automaton.create_cache());
            (automaton, cache)
        }))
    }

    pub(crate) fn matches(&self, digits: &str) -> bool {
        self.run_over(digits, |automaton, cache, state| {
            automaton
                .next_eoi_state(cache, state)
                .is_ok_and(|end| end.is_match())
        })
    }

    pub(crate) fn can_begin(&self, digits: &str) -> bool {
        self.run_over(digits, |_, _, _| true)
    }

    /// Runs the automaton over these digits, and passes its state to `judge`. Returns false if no
    /// match begins with them.
    fn run_over(
        &self,
        digits: &str,
        judge: impl Fn(&DFA, &mut Cache, LazyStateID) -> bool,
    ) -> bool {
        let Some((automaton, cache)) = &self.0 else {
            return false;
        };
        let cache = &mut *cache.lock().unwrap_or_else(PoisonError::into_inner);
        let first = automaton
            .start_state(cache, &start::Config::new().anchored(Anchored::Yes))
            .ok();
        let step = |state, digit| {
            automaton
                .next_state(cache, state, digit)
                .ok()
                .filter(|next| !next.is_dead())
        };
        let last = first.and_then(|first| digits.bytes().try_fold(first, step));
        last.is_some_and(|state| judge(automaton, cache, state))
    }
}
