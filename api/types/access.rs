//! Requests and answers about users, their rights and the audit log.

mod api_token;
mod audit;
mod explanation;
mod me;
mod problem;
mod problem_code;
mod role;
mod session;
mod user;

pub use self::api_token::{ApiToken, ApiTokenCreated, ApiTokenList, PostApiToken, TokenUse};
pub use self::audit::{
    AuditActor, AuditActorKind, AuditChange, AuditRecord, AuditRecordList, AuditResult,
    AuditRetention, AuditTarget, OldEvents, PutAuditRetention,
};
pub use self::explanation::{
    AccessCode, AccessCondition, AccessExplained, AccessStep, AccessValues,
};
pub use self::me::{
    Me, PasswordChosen, PostPassword, PostTotpRemoval, PutPassword, PutTotp, RecoveryCodes,
    TotpOffer,
};
pub use self::problem::{Problem, Written};
pub use self::problem_code::ProblemCode;
pub use self::role::{PostRole, Privilege, PutRole, Role};
pub use self::session::{OneTimePassword, OpenSession, PostSession, Session, SessionsEnded};
pub use self::user::{
    PasswordLink, PostUser, PutUser, SecondFactor, User, UserStatus, UserWritten,
};

/// The schema of a request whose members are left out when they are not set, and not sent as null.
#[cfg(feature = "schemas")]
fn never_null(schema: &mut schemars::Schema) {
    use serde_json::Value;

    let members = schema.get_mut("properties").and_then(Value::as_object_mut);
    for member in members.into_iter().flat_map(|members| members.values_mut()) {
        if let Some(Value::Array(words)) = member.get_mut("enum") {
            words.retain(|word| !word.is_null());
        }
        if let Some(types) = member.get_mut("type")
            && let Some(first) = types.get(0).cloned()
        {
            *types = first;
        }
    }
}
