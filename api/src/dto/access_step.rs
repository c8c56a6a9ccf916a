//! Why a user may do something, or may not.

use api_types::access::{AccessCode, AccessCondition, AccessExplained, AccessStep, AccessValues};
use projections::access::{AccessFinding, AccessQuestion};

pub(crate) fn access_explanation(
    question: AccessQuestion<'_>,
    findings: &[AccessFinding],
) -> AccessExplained {
    let steps: Vec<_> = findings
        .iter()
        .map(|finding| step(question, *finding))
        .collect();
    AccessExplained {
        allowed: steps.iter().all(|step| step.passed),
        steps,
    }
}

fn step(question: AccessQuestion<'_>, finding: AccessFinding) -> AccessStep {
    let (step, code) = match finding {
        AccessFinding::UserActive => (AccessCondition::Status, AccessCode::UserActive),
        AccessFinding::UserSuspended => (AccessCondition::Status, AccessCode::UserSuspended),
        AccessFinding::CustomerSuspended => {
            (AccessCondition::Status, AccessCode::CustomerSuspended)
        }
        AccessFinding::SecondFactorMissing => {
            (AccessCondition::Status, AccessCode::SecondFactorMissing)
        }
        AccessFinding::OnlyInSystem => (AccessCondition::Customer, AccessCode::OnlyInSystem),
        AccessFinding::InCustomer => (AccessCondition::Customer, AccessCode::InCustomer),
        AccessFinding::NotInCustomer => (AccessCondition::Customer, AccessCode::NotInCustomer),
        AccessFinding::RoleHas => (AccessCondition::Role, AccessCode::RoleHas),
        AccessFinding::RoleLacks => (AccessCondition::Role, AccessCode::RoleLacks),
        AccessFinding::TokenExpired => (AccessCondition::Token, AccessCode::TokenExpired),
        AccessFinding::TokenReadOnly => (AccessCondition::Token, AccessCode::TokenReadOnly),
        AccessFinding::TokenForOtherCustomers => {
            (AccessCondition::Token, AccessCode::TokenForOtherCustomers)
        }
        AccessFinding::TokenAllows => (AccessCondition::Token, AccessCode::TokenAllows),
        AccessFinding::TokenNetwork(_) => (AccessCondition::Token, AccessCode::TokenNetwork),
    };
    let values = AccessValues {
        user: question.user.profile.email.clone(),
        role: question.user.profile.role.clone(),
        action: question.privilege.name().to_owned(),
        customer: question.customer.to_owned(),
        token: question.token.map(|token| token.id.to_string()),
        network: if let AccessFinding::TokenNetwork(network) = finding {
            Some(network.to_string())
        } else {
            None
        },
    };
    AccessStep {
        step,
        passed: finding.passes(),
        sentence: finding.sentence(question),
        code,
        values,
    }
}
