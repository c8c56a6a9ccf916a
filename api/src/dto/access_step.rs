//! Why a user may do something, or may not.

use api_types::access::{AccessCode, AccessCondition, AccessExplained, AccessStep, AccessValues};
use projections::decide::{AccessFinding, AccessQuestion};

pub(crate) fn explained(question: AccessQuestion<'_>, findings: &[AccessFinding]) -> AccessExplained {
    let steps: Vec<_> = findings.iter().map(|finding| step(question, *finding)).collect();
    AccessExplained { allowed: steps.iter().all(|step| step.passed), steps }
}

fn step(question: AccessQuestion<'_>, finding: AccessFinding) -> AccessStep {
    let (step, code) = match finding {
        AccessFinding::UserActive => (AccessCondition::Status, AccessCode::UserActive),
        AccessFinding::UserSuspended => (AccessCondition::Status, AccessCode::UserSuspended),
        AccessFinding::PartitionSuspended => (AccessCondition::Status, AccessCode::PartitionSuspended),
        AccessFinding::SecondFactorMissing => (AccessCondition::Status, AccessCode::SecondFactorMissing),
        AccessFinding::OnlyInSystem => (AccessCondition::Partition, AccessCode::OnlyInSystem),
        AccessFinding::InPartition => (AccessCondition::Partition, AccessCode::InPartition),
        AccessFinding::NotInPartition => (AccessCondition::Partition, AccessCode::NotInPartition),
        AccessFinding::RoleHas => (AccessCondition::Role, AccessCode::RoleHas),
        AccessFinding::RoleLacks => (AccessCondition::Role, AccessCode::RoleLacks),
        AccessFinding::TokenExpired => (AccessCondition::Token, AccessCode::TokenExpired),
        AccessFinding::TokenReadOnly => (AccessCondition::Token, AccessCode::TokenReadOnly),
        AccessFinding::TokenForOtherPartitions => {
            (AccessCondition::Token, AccessCode::TokenForOtherPartitions)
        }
        AccessFinding::TokenAllows => (AccessCondition::Token, AccessCode::TokenAllows),
        AccessFinding::TokenNetwork(_) => (AccessCondition::Token, AccessCode::TokenNetwork),
    };
    let values = AccessValues {
        user: question.user.profile.email.clone(),
        role: question.user.profile.role.clone(),
        action: question.privilege.name().to_owned(),
        partition: question.partition.to_owned(),
        token: question.token.map(|token| token.id.to_string()),
        network: if let AccessFinding::TokenNetwork(network) = finding {
            Some(network.to_string())
        } else {
            None
        },
    };
    AccessStep { step, passed: finding.passes(), sentence: finding.sentence(question), code, values }
}
