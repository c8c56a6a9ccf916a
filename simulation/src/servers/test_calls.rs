//! The test calls of updates. The id of the job says which of them work.

use log_format::event::{Step, TestCall, TestCallFault, TestCallOccasion};
use log_format::ids::JobId;
use projections::decide::{Compute, Report};

/// Every second server fails its call before the command.
pub(super) const fn works_before(job: JobId) -> bool {
    let [first, ..] = job.get();
    first.is_multiple_of(2)
}

/// Every third fails it afterwards.
const fn works_after(job: JobId) -> bool {
    let [_, second, ..] = job.get();
    !second.is_multiple_of(3)
}

/// The call that a host reports before the end of this step.
pub(super) fn before_step(compute: &Compute, ended: &Report) -> Option<Report> {
    let Report::Step { job, step, result: Ok(_), .. } = *ended else { return None };
    let (occasion, works) = if step == Step::AwaitIdleAgain {
        (TestCallOccasion::BeforeUpdate, works_before(job))
    } else if step == Step::AwaitService {
        (TestCallOccasion::Update, works_after(job))
    } else {
        return None;
    };
    let call = TestCall { fault: (!works).then_some(TestCallFault::NoAudio), ..TestCall::default() };
    Some(Report::TestCall { server: compute.job(job)?.server()?, occasion, job: Some(job), call })
}
