//! Finds users, roles and tokens. Anything outside the caller's customers counts as not found.

use log_format::event::{AccountEvent, ApiTokenId, Role};
use log_format::ids::UserId;
use projections::access::{Accounts, ApiToken, User};
use projections::common::{Refused, normalise_name};

use crate::auth::api_token::before_token;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;

impl Call {
    /// The user with an id or an e-mail address.
    pub(in crate::routes) fn find_user(&self, name: &str) -> Result<User, ApiError> {
        self.user_in(&self.app.ports.reads.views().accounts, name)
    }

    /// Finds a user by id or e-mail address in these accounts, which may be those of the past.
    pub(in crate::routes) fn user_in(
        &self,
        accounts: &Accounts,
        name: &str,
    ) -> Result<User, ApiError> {
        let rights = self.rights()?;
        let user = UserId::parse(name)
            .map_or_else(|| accounts.user_by_email(name), |id| accounts.user(id));
        Ok(user
            .filter(|user| rights.may_see_user(user))
            .cloned()
            .ok_or_else(|| Refused::NotFound("user", name.to_owned()))?)
    }

    pub(in crate::routes) fn path_user(&self) -> Result<User, ApiError> {
        self.find_user(self.path_value("user"))
    }

    /// The user who is calling.
    pub(in crate::routes) fn own_user(&self) -> Result<User, ApiError> {
        let advice = "a host's own administrator has no account; sign in as a user, or name one under /users";
        self.find_user(
            &self
                .rights()?
                .user
                .ok_or_else(|| ApiError::new(Code::NotFound, advice))?
                .to_string(),
        )
    }

    /// A token with its user, who must be `owner` if that is given.
    pub(in crate::routes) fn find_token(
        &self,
        id: &str,
        owner: Option<&User>,
    ) -> Result<(ApiToken, User), ApiError> {
        let rights = self.rights()?;
        let accounts = &self.app.ports.reads.views().accounts;
        let token = ApiTokenId::parse(id).and_then(|id| accounts.token(id));
        let user = token.and_then(|token| accounts.user(token.user));
        let user = user.filter(|user| {
            rights.may_see_user(user) && owner.is_none_or(|owner| owner.id == user.id)
        });
        Ok(token
            .cloned()
            .zip(user.cloned())
            .ok_or_else(|| Refused::NotFound("token", before_token(id).to_owned()))?)
    }

    pub(in crate::routes) fn path_role(&self) -> Result<Role, ApiError> {
        let rights = self.rights()?;
        let name = normalise_name(self.path_value("role"));
        let role = self.app.ports.reads.views().accounts.role(&name).cloned();
        Ok(role
            .filter(|role| rights.may_see_role(role))
            .ok_or(Refused::NotFound("role", name))?)
    }

    /// Refuses a path that names a user, role or token which the caller does not see.
    pub(in crate::routes) fn check_path(&self) -> Result<(), ApiError> {
        // A read of the past may name removed users and roles, so its handler does the lookup.
        let is_past = self
            .request
            .query
            .split('&')
            .any(|pair| pair.starts_with("at="));
        if is_past && self.request.method.is_safe() && self.rights()?.has_access_to_all() {
            return Ok(());
        }
        let route = self.audit_request.route.as_bytes();
        if route.starts_with(b"/users/") {
            self.path_user()?;
        } else if route.starts_with(b"/roles/") {
            self.path_role()?;
        } else if route.ends_with(b"/tokens/{token}") {
            self.find_token(self.path_value("token"), None)?;
        }
        Ok(())
    }

    /// Runs the leader's rules locally, before work that a refusal would waste.
    pub(in crate::routes) fn precheck(
        &self,
        wanted: impl Into<AccountEvent>,
    ) -> Result<(), ApiError> {
        let now = self.app.ports.reads.now();
        let views = self.app.ports.reads.views();
        Ok(views
            .accounts
            .decide(&views.sessions, &self.audit_caller()?, wanted.into(), now)
            .map(drop)?)
    }
}
