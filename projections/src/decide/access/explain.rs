//! Why a user may do something, step by step.

use log_format::event::Privilege;
use log_format::time::Timestamp;

use super::accounts::{Accounts, ApiToken, User};
use super::roles::{SYSTEM, is_of_system, only_reads, privileges_of};

/// What is asked.
#[derive(Debug, Clone, Copy)]
pub struct AccessQuestion<'a> {
    /// The user.
    pub user: &'a User,
    /// One of the user's tokens; `None`: a session.
    pub token: Option<&'a ApiToken>,
    /// The action.
    pub privilege: Privilege,
    /// Where its object is.
    pub partition: &'a str,
}

/// One condition. All must be met.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessStep {
    /// `status`, `partition`, `role` or `token`.
    pub step: &'static str,
    /// Whether it is met.
    pub passed: bool,
    /// The reason, for people.
    pub sentence: String,
}

impl Accounts {
    /// The conditions in the order in which a request meets them.
    pub fn explain(&self, question: AccessQuestion<'_>, now: Timestamp) -> Vec<AccessStep> {
        let AccessQuestion { user, token, privilege, partition } = question;
        let (email, role, action) = (&user.profile.email, &user.profile.role, privilege.name());
        let (own, narrowed) = (self.rights_of(user, None), self.rights_of(user, token));
        let mut steps = Vec::new();
        let mut add = |step, passed, sentence| steps.push(AccessStep { step, passed, sentence });
        add("status", user.is_active(), format!("{email} is {}.", user.profile.status.name()));
        if self.suspension(partition).is_some()
            && !super::reach::customer_partitions(&user.profile.partitions).is_empty()
        {
            add("status", false, format!("The partition {partition} is suspended."));
        }
        if narrowed.lacks_second_factor {
            add("status", false, format!("The role {role} needs a second factor, which is not set up."));
        }
        if is_of_system(privilege)
            && partition != SYSTEM
            && !super::roles::OF_OWN_SYSTEMS.contains(&privilege)
        {
            add("partition", false, format!("{action} applies only in the partition {SYSTEM}."));
        }
        let is = if own.reaches(partition) { "is" } else { "is not" };
        add("partition", own.reaches(partition), format!("{email} {is} in the partition {partition}."));
        let has = self.role(role).into_iter().flat_map(privileges_of).any(|held| held == privilege);
        add("role", has, format!("The role {role} {} {action}.", if has { "has" } else { "lacks" }));
        if let Some(token) = token {
            let limits = [
                (!token.is_active(now), "has expired"),
                (token.narrowing.is_read_only && !only_reads(privilege), "is read-only"),
                (own.reaches(partition) && !narrowed.reaches(partition), "is for other partitions"),
            ];
            let limit = limits.into_iter().find_map(|(applies, limit)| applies.then_some(limit));
            add(
                "token",
                limit.is_none(),
                format!("The token {} {}.", token.id, limit.unwrap_or("allows it")),
            );
            for network in &token.narrowing.networks {
                add("token", true, format!("It works from {network}."));
            }
        }
        steps
    }
}
