//! The types of whole requests and answers about hosts, the log, mail and the licence.

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[];

pub(super) const REQUESTS: &[AddSchema] = &[];
