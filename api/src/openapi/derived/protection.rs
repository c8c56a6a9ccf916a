//! The types of whole requests and answers about attacks, blocks, lists and their settings.

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[];

pub(super) const REQUESTS: &[AddSchema] = &[];
