//! The types of whole requests and answers about hosts, the log, mail and the licence.

use api_types::cluster::{Behind, OpenedHere};
use schemars::SchemaGenerator;

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] =
    &[SchemaGenerator::subschema_for::<Behind>, SchemaGenerator::subschema_for::<OpenedHere>];

pub(super) const REQUESTS: &[AddSchema] = &[];
