//! Edits of single elements, applied whatever the kernel holds already.
//!
//! A transaction is applied as a whole or not at all, and the kernel names every step that it
//! refused. A failed transaction costs about 20 ms, because the kernel waits for its readers before
//! it discards it: a thousand times a success. So the forms for elements that may exist cannot
//! fail: an element that was touched first (added if it is missing) can be removed. If the kernel
//! refuses all the same, the form changes and the transaction is sent again:
//!
//! ```text
//!   Add  (add)                ── exists ──> Put
//!   Put  (touch, remove, add) ── full ────> Left
//!   Gone (touch, remove)      ── full ────> Remove ── not there ──> Done
//! ```

use std::time::Duration;

use super::netlink::{Netlink, NetlinkError, Reply, errno};
use super::ranges::Range;
use super::sets::{ElementType, SetId};
use super::wire::{ElementStep, Step, TableRef};

/// The maximum number of edits in one transaction. With three steps of 128 bytes each, they stay
/// below the 208 KiB that a socket usually sends at once. A transaction with more bytes than the
/// socket takes is halved.
pub(super) const MAX_EDITS: usize = 500;
/// Replaces [`MAX_EDITS`] if all edits are of ranges, which take a single step each. The kernel
/// sorts all of a set's ranges after each transaction, so a large set loads faster in few.
pub(super) const MAX_RANGES: usize = 3 * MAX_EDITS;
/// The maximum number of times that a transaction is sent: once for each form, and again for
/// elements that expire in between.
const MAX_ROUNDS: u32 = 6;

/// What one element of a set shall be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Edit {
    pub(super) set: SetId,
    /// The range; in sets of single addresses one address.
    pub(super) range: Range,
    pub(super) want: Want,
}

/// What is wanted of an element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Want {
    /// The element shall be present, and is not known to be present already.
    Added {
        /// The element's timeout; `None` if it is permanent.
        timeout: Option<Duration>,
    },
    /// The element shall be present with this timeout from now on, and may be present already.
    Put {
        /// The element's timeout; `None` if it is permanent.
        timeout: Option<Duration>,
    },
    /// The element shall be absent.
    Gone,
}

/// The outcome of an edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The element is new.
    Added,
    /// The element has a new expiry.
    Renewed,
    /// The element is gone.
    Removed,
    /// There was nothing to do.
    Nothing,
    /// The set is full.
    Full,
}

/// Why edits could not be applied.
#[derive(Debug, thiserror::Error)]
pub enum TransactionError {
    /// The set does not exist.
    #[error("no set {0}")]
    NoSet(&'static str),
    /// A step was refused for a reason that no other form gets around.
    #[error("change set {set}")]
    Refused {
        set: &'static str,
        #[source]
        source: std::io::Error,
    },
    /// The kernel kept refusing different steps for [`MAX_ROUNDS`] rounds.
    #[error("elements change faster than they can be set")]
    Unsettled,
    /// The kernel cannot be reached.
    #[error(transparent)]
    Netlink(#[from] NetlinkError),
}

/// How an edit is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Add { timeout: Option<Duration> },
    Put { timeout: Option<Duration> },
    Gone,
    Remove,
    Done,
    Left,
}

/// Sends edits to the kernel; returns the outcome of each, in their order.
pub(super) fn apply_edits(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
    edits: &[Edit],
) -> Result<Vec<Outcome>, TransactionError> {
    let mut outcomes = Vec::with_capacity(edits.len());
    let are_ranges = edits
        .iter()
        .all(|edit| edit.set.element_type() == ElementType::Ranges);
    for chunk in edits.chunks(if are_ranges { MAX_RANGES } else { MAX_EDITS }) {
        apply_chunk(netlink, table_ref, chunk, &mut outcomes)?;
    }
    Ok(outcomes)
}

fn apply_chunk(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
    edits: &[Edit],
    outcomes: &mut Vec<Outcome>,
) -> Result<(), TransactionError> {
    let mut forms: Vec<Form> = edits.iter().map(|edit| first_form(edit.want)).collect();
    for _ in 0..MAX_ROUNDS {
        let (steps, edit_indexes) = steps_with_edit_indexes(edits, &forms);
        match netlink.transact(table_ref, &steps)? {
            Reply::Committed => {
                outcomes.extend(forms.iter().map(|form| outcome(*form)));
                return Ok(());
            }
            Reply::Refused(reasons) => {
                for (step, errno_value) in reasons {
                    let Some(&edit_index) = edit_indexes.get(step) else {
                        continue;
                    };
                    let (Some(edit), Some(form)) =
                        (edits.get(edit_index), forms.get_mut(edit_index))
                    else {
                        continue;
                    };
                    *form = next_form(edit.set, *form, errno_value)?;
                }
            }
            Reply::Overflow => {
                let (left, right) = edits.split_at(edits.len() / 2);
                if left.is_empty() {
                    return Err(TransactionError::Unsettled);
                }
                apply_chunk(netlink, table_ref, left, outcomes)?;
                return apply_chunk(netlink, table_ref, right, outcomes);
            }
        }
    }
    Err(TransactionError::Unsettled)
}

const fn first_form(want: Want) -> Form {
    match want {
        Want::Added { timeout } => Form::Add { timeout },
        Want::Put { timeout } => Form::Put { timeout },
        Want::Gone => Form::Gone,
    }
}

const fn outcome(form: Form) -> Outcome {
    match form {
        Form::Add { .. } => Outcome::Added,
        Form::Put { .. } => Outcome::Renewed,
        Form::Gone | Form::Remove => Outcome::Removed,
        Form::Done => Outcome::Nothing,
        Form::Left => Outcome::Full,
    }
}

/// The form after a refusal. An edit that is decided may be refused again, for its other steps.
fn next_form(set: SetId, form: Form, errno_value: i32) -> Result<Form, TransactionError> {
    match (form, errno_value) {
        (Form::Add { timeout }, errno::EXISTS) => match set.element_type() {
            ElementType::TimedAddresses
            | ElementType::TimedPorts
            | ElementType::TimedPairs
            | ElementType::TimedPairPorts
            | ElementType::Addresses => Ok(Form::Put { timeout }),
            ElementType::Ranges => Err(refused(set, errno_value)),
        },
        (Form::Add { .. } | Form::Put { .. }, errno::NOT_FOUND) => {
            Err(TransactionError::NoSet(set.name()))
        }
        (Form::Add { .. } | Form::Put { .. }, errno::FULL) => Ok(Form::Left),
        (Form::Gone, errno::FULL) => Ok(Form::Remove),
        (Form::Gone | Form::Remove, errno::NOT_FOUND) => Ok(Form::Done),
        (Form::Done | Form::Left, _) => Ok(form),
        (Form::Add { .. } | Form::Put { .. } | Form::Gone | Form::Remove, _) => {
            Err(refused(set, errno_value))
        }
    }
}

fn refused(set: SetId, errno_value: i32) -> TransactionError {
    TransactionError::Refused {
        set: set.name(),
        source: std::io::Error::from_raw_os_error(errno_value),
    }
}

/// The steps of all edits, and to which edit each of them belongs.
fn steps_with_edit_indexes(edits: &[Edit], forms: &[Form]) -> (Vec<ElementStep>, Vec<usize>) {
    let mut steps = Vec::with_capacity(edits.len());
    let mut edit_indexes = Vec::with_capacity(edits.len());
    for (edit_index, (edit, form)) in edits.iter().zip(forms).enumerate() {
        let Edit {
            set,
            range,
            want: _,
        } = *edit;
        let edit_steps = form_steps(set, *form);
        steps.extend(
            edit_steps
                .into_iter()
                .flatten()
                .map(|step| ElementStep { set, range, step }),
        );
        edit_indexes.resize(steps.len(), edit_index);
    }
    (steps, edit_indexes)
}

/// The steps of one edit. A set of ranges is always known exactly, so nothing in it is touched.
const fn form_steps(set: SetId, form: Form) -> [Option<Step>; 3] {
    match (form, set.element_type()) {
        (
            Form::Put { timeout },
            ElementType::TimedAddresses
            | ElementType::TimedPorts
            | ElementType::TimedPairs
            | ElementType::TimedPairPorts,
        ) => [
            Some(Step::Touch),
            Some(Step::Remove),
            Some(Step::Add { timeout }),
        ],
        (Form::Put { .. }, ElementType::Addresses) => [Some(Step::Touch), None, None],
        (Form::Add { timeout }, _) | (Form::Put { timeout }, ElementType::Ranges) => {
            [Some(Step::Add { timeout }), None, None]
        }
        (
            Form::Gone,
            ElementType::TimedAddresses
            | ElementType::TimedPorts
            | ElementType::TimedPairs
            | ElementType::TimedPairPorts
            | ElementType::Addresses,
        ) => [Some(Step::Touch), Some(Step::Remove), None],
        (Form::Gone, ElementType::Ranges) | (Form::Remove, _) => [Some(Step::Remove), None, None],
        (Form::Done | Form::Left, _) => [None, None, None],
    }
}

#[cfg(test)]
mod tests {
    use super::super::sets::{Family, List};
    use super::*;

    const TIMEOUT: Option<Duration> = Some(Duration::from_secs(1));
    const BLOCKED: SetId = SetId::new(List::Blocked, Family::V4);
    const NETS: SetId = SetId::new(List::DeniedNets, Family::V4);

    fn after(form: Form, number: i32) -> Option<Form> {
        next_form(BLOCKED, form, number).ok()
    }

    #[test]
    fn a_refused_step_takes_the_form_that_the_kernel_asks_for() {
        let add = Form::Add { timeout: TIMEOUT };
        let put = Form::Put { timeout: TIMEOUT };
        assert_eq!(after(add, errno::EXISTS), Some(put));
        assert_eq!(after(add, errno::FULL), Some(Form::Left));
        assert_eq!(after(put, errno::FULL), Some(Form::Left));
        assert_eq!(after(Form::Left, errno::NOT_FOUND), Some(Form::Left));
        assert_eq!(after(Form::Gone, errno::FULL), Some(Form::Remove));
        assert_eq!(after(Form::Remove, errno::NOT_FOUND), Some(Form::Done));
        assert_eq!(after(add, errno::NOT_FOUND), None);
        assert_eq!(after(put, errno::NOT_FOUND), None);
        assert_eq!(after(add, 12), None);
    }

    #[test]
    fn a_range_that_meets_another_is_an_error() {
        assert!(next_form(NETS, Form::Add { timeout: None }, errno::EXISTS).is_err());
    }

    #[test]
    fn all_steps_of_an_edit_belong_to_it() {
        let range = Range::between(1, 1);
        let edit = |want| Edit {
            set: BLOCKED,
            range,
            want,
        };
        let edits = [
            edit(Want::Gone),
            edit(Want::Put { timeout: TIMEOUT }),
            edit(Want::Added { timeout: TIMEOUT }),
        ];
        let forms: Vec<Form> = edits.iter().map(|edit| first_form(edit.want)).collect();
        let (steps, owners) = steps_with_edit_indexes(&edits, &forms);
        assert_eq!(owners, [0, 0, 1, 1, 1, 2]);
        assert_eq!(steps.len(), owners.len());
    }

    #[test]
    fn what_stays_for_good_is_not_taken_out_to_be_put_back() {
        let put = Form::Put { timeout: None };
        let denied = SetId::new(List::Denied, Family::V6);
        assert_eq!(form_steps(denied, put), [Some(Step::Touch), None, None]);
        assert_eq!(
            form_steps(NETS, Form::Gone),
            [Some(Step::Remove), None, None]
        );
    }
}
