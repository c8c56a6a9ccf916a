//! Switches for deliberate bugs that test the simulator (`simulation/bugs.txt`). Normal builds do
//! not contain this module.

use std::cell::Cell;

thread_local! {
    static ON: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Switches one defect on, and all others off, on this thread.
pub fn switch(name: Option<&'static str>) {
    ON.set(name);
}

/// Whether the named defect is switched on.
pub fn is_on(name: &str) -> bool {
    ON.get() == Some(name)
}
