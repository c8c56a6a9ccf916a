//! Decides what a panic ends. A thread or Tokio task that dies unnoticed would leave a host that
//! only seems to work, so a panic aborts the process, and the service manager restarts it. Only
//! work on one piece of input fails alone: a packet, a connection to the API, or blocking work such
//! as reading a feed.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};

/// The name of Tokio's blocking threads. The task that waits for their work gets its panic as an
/// error.
pub(crate) const BLOCKING_THREAD: &str = "job";
/// The most characters that are kept of a panic's message, which may quote its input.
const MAX_MESSAGE: usize = 300;

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
    static MESSAGE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Makes every panic abort the process, except panics that affect only one piece of input.
pub fn abort_on_panic() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if IS_CONTAINED.get() {
            return MESSAGE.set(message(panic));
        }
        print(panic);
        if std::thread::current().name() != Some(BLOCKING_THREAD) && !api::is_serving_a_connection()
        {
            std::process::abort();
        }
    }));
}

/// Runs `work`, and returns the location and message of its panic instead of printing them.
pub(crate) fn contain<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    let was_contained = IS_CONTAINED.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CONTAINED.set(was_contained);
    result.map_err(|_| MESSAGE.take())
}

fn message(panic: &PanicHookInfo<'_>) -> String {
    let location = panic
        .location()
        .map(ToString::to_string)
        .unwrap_or_default();
    let text: String = panic
        .payload_as_str()
        .unwrap_or_default()
        .chars()
        .take(MAX_MESSAGE)
        .collect();
    format!("{location}: {text}")
}
