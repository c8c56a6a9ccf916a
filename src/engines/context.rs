//! Progress reports and cancellation for long, blocking calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine_protocol::Progress;
use log_format::event::{Problem, ProblemCode};

/// The error text of a cancelled call. Other hosts match this text, so it must not change.
pub(crate) const CANCELLED: &str = "the order was cancelled";

/// Carries progress out of a blocking call, and cancellation into it. Clones share both.
#[derive(Clone, Default)]
pub struct CallContext {
    is_cancelled: Arc<AtomicBool>,
    report: Option<Arc<dyn Fn(Progress) + Send + Sync>>,
}

impl CallContext {
    /// A context that passes progress to `report`, which must not block.
    pub fn new(report: impl Fn(Progress) + Send + Sync + 'static) -> Self {
        Self {
            is_cancelled: Arc::default(),
            report: Some(Arc::new(report)),
        }
    }

    /// Makes the call fail soon, and kills the program that it waits for.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Fails once the call is cancelled.
    pub fn check_cancelled(&self) -> Result<(), Problem> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(Problem::new(ProblemCode::EngineFailed, CANCELLED));
        }
        Ok(())
    }

    pub fn report_progress(&self, done_bytes: u64, total_bytes: Option<u64>) {
        if let Some(report) = &self.report {
            report(Progress {
                done_bytes,
                total_bytes,
                ..Progress::default()
            });
        }
    }
}
