//! The types of whole requests and answers about users, their rights and the audit log.

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[];

pub(super) const REQUESTS: &[AddSchema] = &[];
