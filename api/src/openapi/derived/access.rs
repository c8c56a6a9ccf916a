//! The request and response bodies about users, their rights and the audit log.

use api_types::List;
use api_types::access::{
    AccessExplained, ApiTokenCreated, ApiTokenList, AuditRecordList, AuditRetention, OldEvents,
    OneTimePassword, OpenSession, PasswordChosen, PostApiToken, PostPassword, PostRole,
    PostSession, PostTotpRemoval, PostUser, Problem, PutPassword, PutRole, PutTotp, PutUser,
    RecoveryCodes, Role, Session, SessionsEnded, TotpOffer, User, UserWritten, Written,
};
use schemars::SchemaGenerator;

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<Problem>,
    SchemaGenerator::subschema_for::<Written>,
    SchemaGenerator::subschema_for::<Session>,
    SchemaGenerator::subschema_for::<OneTimePassword>,
    SchemaGenerator::subschema_for::<List<OpenSession>>,
    SchemaGenerator::subschema_for::<SessionsEnded>,
    SchemaGenerator::subschema_for::<List<User>>,
    SchemaGenerator::subschema_for::<UserWritten>,
    SchemaGenerator::subschema_for::<PasswordChosen>,
    SchemaGenerator::subschema_for::<TotpOffer>,
    SchemaGenerator::subschema_for::<RecoveryCodes>,
    SchemaGenerator::subschema_for::<ApiTokenList>,
    SchemaGenerator::subschema_for::<ApiTokenCreated>,
    SchemaGenerator::subschema_for::<List<Role>>,
    SchemaGenerator::subschema_for::<AccessExplained>,
    SchemaGenerator::subschema_for::<AuditRecordList>,
    SchemaGenerator::subschema_for::<AuditRetention>,
    SchemaGenerator::subschema_for::<OldEvents>,
];

pub(super) const REQUESTS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<PostSession>,
    SchemaGenerator::subschema_for::<PostUser>,
    SchemaGenerator::subschema_for::<PutUser>,
    SchemaGenerator::subschema_for::<PutPassword>,
    SchemaGenerator::subschema_for::<PostPassword>,
    SchemaGenerator::subschema_for::<PutTotp>,
    SchemaGenerator::subschema_for::<PostTotpRemoval>,
    SchemaGenerator::subschema_for::<PostApiToken>,
    SchemaGenerator::subschema_for::<PostRole>,
    SchemaGenerator::subschema_for::<PutRole>,
];
