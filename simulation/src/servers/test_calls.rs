//! The test calls of updates. The id of the task decides which of them work.

use log_format::event::{Step, TestCall, TestCallFault, TestCallOccasion};
use log_format::ids::TaskId;
use projections::inventory::Inventory;
use projections::inventory::Report;

/// Every second server fails its call before the command.
pub(super) const fn call_works_before_update(task: TaskId) -> bool {
    let [first, ..] = task.get();
    first.is_multiple_of(2)
}

/// Every third server fails its call after the command.
const fn call_works_after_update(task: TaskId) -> bool {
    let [_, second, ..] = task.get();
    !second.is_multiple_of(3)
}

/// The call that a host reports before the end of this step.
pub(super) fn test_call_report(inventory: &Inventory, ended: &Report) -> Option<Report> {
    let Report::Step {
        task,
        step,
        result: Ok(_),
        ..
    } = *ended
    else {
        return None;
    };
    let (occasion, works) = if step == Step::AwaitIdleAgain {
        (
            TestCallOccasion::BeforeUpdate,
            call_works_before_update(task),
        )
    } else if step == Step::AwaitService {
        (TestCallOccasion::Update, call_works_after_update(task))
    } else {
        return None;
    };
    let call = TestCall {
        fault: (!works).then_some(TestCallFault::NoAudio),
        ..TestCall::default()
    };
    Some(Report::TestCall {
        server: inventory.task(task)?.server()?,
        occasion,
        task: Some(task),
        call,
    })
}
