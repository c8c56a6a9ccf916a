//! The types of whole requests and answers about users, their rights and the audit log.

use api_types::access::Written;
use schemars::SchemaGenerator;

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[SchemaGenerator::subschema_for::<Written>];

pub(super) const REQUESTS: &[AddSchema] = &[];
