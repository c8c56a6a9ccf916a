//! The built-in roles, and the rules for custom ones.

use std::sync::LazyLock;

use log_format::event::Privilege::{
    AuditEdit, AuditExport, AuditRead, CallsRead, CustomerEdit, HostEdit, HostMembers, HostOperate,
    HostRead, LogRead, MailEdit, ReplicationEdit, RoleEdit, ServerEdit, ServerEnter, ServerOperate,
    ServerRead, ServerTakeover, ServerTakeoverForce, SettingsEdit, SipBlock, SipLists, SipRead,
    StorageEdit, TokenAdmin, UserEdit, UserRead,
};
use log_format::event::{Privilege, Role, RoleDefined, RoleRemoved};

use super::rules::{Decided, Rules};
use crate::common::{Refused, check_name};

/// The built-in customer that owns the hosts, protection and the cluster's settings.
pub const SYSTEM: &str = "system";
/// The role with every privilege in every customer.
pub const ADMINISTRATOR: &str = "administrator";
/// The roles that a user may have in all customers at once.
pub const GLOBAL_ROLES: [&str; 4] = [ADMINISTRATOR, "operator", "auditor", "viewer"];
/// The privileges of protection that a customer has for its own systems.
pub const OWN_SYSTEM_PRIVILEGES: [Privilege; 3] = [SipRead, SipBlock, SipLists];
/// The maximum number of custom roles.
const MAX_ROLES: usize = 4_096;

const VIEW: [Privilege; 4] = [SipRead, HostRead, LogRead, ServerRead];
const OPERATE: [Privilege; 4] = [SipBlock, SipLists, HostOperate, ServerOperate];

pub(super) static BUILT_IN_ROLES: LazyLock<[Role; 6]> = LazyLock::new(|| {
    let audit = [UserRead, AuditRead, AuditExport];
    let manage = [UserEdit, RoleEdit, TokenAdmin, ServerEdit, ServerEnter];
    let role = |name: &str, groups: &[&[Privilege]]| Role {
        name: name.to_owned(),
        customer: SYSTEM.to_owned(),
        privileges: groups
            .concat()
            .iter()
            .map(|privilege| privilege.name().to_owned())
            .collect(),
        needs_second_factor: false,
    };
    [
        role(ADMINISTRATOR, &[&Privilege::ALL]),
        role("operator", &[&VIEW, &OPERATE, &[CallsRead]]),
        role(
            "partition-admin",
            &[&VIEW, &OPERATE, &[CallsRead], &manage, &audit],
        ),
        role("partition-operator", &[&VIEW, &OPERATE, &[CallsRead]]),
        role("auditor", &[&VIEW, &audit]),
        role("viewer", &[&VIEW]),
    ]
});

pub fn is_built_in(name: &str) -> bool {
    BUILT_IN_ROLES.iter().any(|role| role.name == name)
}

/// A role's privileges that this version knows.
pub(super) fn privileges_of(role: &Role) -> impl Iterator<Item = Privilege> {
    let listed_privileges = || {
        role.privileges
            .iter()
            .filter_map(|name| Privilege::from_name(name))
    };
    let has_privilege =
        |wanted: &Privilege| listed_privileges().any(|privilege| privilege == *wanted);
    // A role that predates `calls.read` must still be able to manage operators. It could create an
    // operator who reads calls, so it gets that privilege too.
    let manages_operators = [UserEdit, TokenAdmin].iter().any(has_privilege)
        && VIEW.iter().chain(&OPERATE).all(has_privilege);
    listed_privileges()
        .chain((manages_operators && !has_privilege(&CallsRead)).then_some(CallsRead))
}

/// Whether a read-only token keeps a privilege.
pub(super) const fn is_read_privilege(privilege: Privilege) -> bool {
    matches!(
        privilege,
        SipRead | HostRead | LogRead | ServerRead | UserRead | AuditRead | AuditExport | CallsRead
    )
}

/// Whether all objects of a privilege are in [`SYSTEM`].
pub(super) const fn is_system_privilege(privilege: Privilege) -> bool {
    match privilege {
        SipRead | SipBlock | SipLists | SettingsEdit | HostRead | HostOperate | HostEdit
        | HostMembers | LogRead | MailEdit | CustomerEdit | AuditEdit | ServerTakeover
        | ServerTakeoverForce | StorageEdit | ReplicationEdit => true,
        UserRead | UserEdit | RoleEdit | TokenAdmin | AuditRead | AuditExport | ServerRead
        | ServerOperate | ServerEdit | ServerEnter | CallsRead => false,
    }
}

impl Rules<'_> {
    pub(super) fn define_role(&self, RoleDefined { mut role, before }: RoleDefined) -> Decided {
        self.rights.require(RoleEdit)?;
        check_name(&role.name)?;
        let before = before
            .map(|_| self.custom_role(&role.name).cloned())
            .transpose()?;
        match &before {
            Some(before) => role.customer.clone_from(&before.customer),
            None if self.accounts.role(&role.name).is_some() => {
                return Err(Refused::Exists("role", role.name));
            }
            None if self.accounts.roles.len() >= MAX_ROLES => {
                return Err(Refused::Full("roles", MAX_ROLES));
            }
            None => self.check_customer("partition", &role.customer)?,
        }
        if let Some(unknown) = role
            .privileges
            .iter()
            .find(|name| Privilege::from_name(name).is_none())
        {
            let known_names = Privilege::ALL.map(Privilege::name).join(", ");
            return Err(Refused::invalid(
                "privileges",
                unknown,
                format!("is not a privilege; use some of {known_names}"),
            ));
        }
        role.privileges.sort();
        role.privileges.dedup();
        self.rights.require_privileges_of(&role)?;
        self.rights.require_same_second_factor_rule(&role)?;
        // A new role has no users yet.
        if before.is_some() {
            for holder in self
                .accounts
                .users()
                .filter(|user| user.profile.role == role.name)
            {
                self.rights.require_customers(&holder.profile.customers)?;
            }
        }
        Ok(if before.as_ref() == Some(&role) {
            Vec::new()
        } else {
            vec![RoleDefined { role, before }.into()]
        })
    }

    pub(super) fn remove_role(&self, name: &str) -> Decided {
        self.rights.require(RoleEdit)?;
        let role = self.custom_role(name)?.clone();
        if self.accounts.users().any(|user| user.profile.role == name) {
            return Err(Refused::InUse(role.name, "users"));
        }
        Ok(vec![RoleRemoved { role }.into()])
    }

    /// Looks up a custom role that the caller may change.
    fn custom_role(&self, name: &str) -> Result<&Role, Refused> {
        if is_built_in(name) {
            return Err(Refused::BuiltIn(name.to_owned()));
        }
        let role = self
            .accounts
            .role(name)
            .filter(|role| self.rights.may_see_role(role));
        let role = role.ok_or_else(|| Refused::NotFound("role", name.to_owned()))?;
        self.rights
            .require_customers(std::slice::from_ref(&role.customer))?;
        self.rights.require_privileges_of(role)?;
        Ok(role)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_role_that_managed_operators_still_has_all_their_privileges() {
        let old_role_reads_calls = |name: &str| {
            let mut role = BUILT_IN_ROLES
                .iter()
                .find(|role| role.name == name)
                .unwrap()
                .clone();
            role.privileges
                .retain(|privilege| privilege != CallsRead.name());
            privileges_of(&role).any(|privilege| privilege == CallsRead)
        };
        assert_eq!(
            [ADMINISTRATOR, "partition-admin", "operator", "auditor"].map(old_role_reads_calls),
            [true, true, false, false]
        );
    }
}
