//! The rules for passwords and second factors. A host checks the secret; the leader checks that it
//! is still the user's, and that a code or link is used once.

use std::time::Duration;

use log_format::event::{
    Factor, PasswordLinkIssued, PasswordSet, Privilege, TotpEnrolled, TotpFailed, TotpRemoved,
    UserSignedIn,
};
use log_format::ids::UserId;
use log_format::time::Timestamp;

use super::accounts::User;
use super::reach::forbid_unless;
use super::rules::{Decided, Rules};
use crate::common::Refused;

/// How long one code of an authenticator is shown.
const STEP_SECONDS: u64 = 30;
/// The number of TOTP time steps by which a code may differ from the leader's clock: one for the
/// phone, one for the host. Accepting a step far ahead would lock the user out until then.
const MAX_STEP_DRIFT: u64 = 2;

/// The TOTP time step at a time.
pub const fn totp_step(now: Timestamp) -> u64 {
    Duration::from_nanos(now.nanos()).as_secs() / STEP_SECONDS
}

impl Rules<'_> {
    pub(super) fn sign_in(&self, sign_in: UserSignedIn) -> Decided {
        self.require_host_caller()?;
        let has_password = |user: &User| {
            user.password
                .as_ref()
                .is_some_and(|sealed| sealed.key == sign_in.password)
        };
        let user = self
            .accounts
            .user(sign_in.user.id)
            .filter(|user| user.is_active() && has_password(user));
        let user = user.ok_or(Refused::WrongPassword)?;
        self.accounts.require_unsuspended(user)?;
        self.check_factor(user, sign_in.factor)?;
        Ok(vec![
            UserSignedIn {
                user: user.person(),
                ..sign_in
            }
            .into(),
        ])
    }

    pub(super) fn issue_password_link(&self, issued: PasswordLinkIssued) -> Decided {
        let user = self.managed_user(issued.user.id, Privilege::UserEdit)?;
        self.rights.require_not_token()?;
        forbid_unless(
            self.rights.user != Some(user.id),
            "change your own password under Account",
        )?;
        self.accounts
            .role(&user.profile.role)
            .map_or(Ok(()), |role| {
                self.rights.require_same_second_factor_rule(role)
            })?;
        if !user.is_active() {
            return Err(Refused::Suspended(user.profile.email.clone()));
        }
        Ok(vec![
            PasswordLinkIssued {
                user: user.person(),
                ..issued
            }
            .into(),
        ])
    }

    pub(super) fn set_password(&self, set: PasswordSet) -> Decided {
        let user = match &set.link {
            None => self.own_account(set.user.id)?,
            Some(hash) => {
                let user = self
                    .accounts
                    .user_by_link(hash, self.now)
                    .ok_or(Refused::LinkVoid)?;
                self.accounts.require_unsuspended(user)?;
                self.check_factor(user, set.factor)?;
                user
            }
        };
        let sessions_ended =
            self.end_sessions(user, self.caller.credential.map(|credential| credential.id));
        Ok([PasswordSet {
            user: user.person(),
            ..set
        }
        .into()]
        .into_iter()
        .chain(sessions_ended)
        .collect())
    }

    /// Sets up a second factor. The user's other sessions end, since they were opened without it.
    pub(super) fn enrol_second_factor(&self, enrolled: TotpEnrolled) -> Decided {
        let user = self.own_account(enrolled.user.id)?;
        if user.totp.is_some() {
            return Err(Refused::Exists(
                "second factor of",
                user.profile.email.clone(),
            ));
        }
        let sessions_ended =
            self.end_sessions(user, self.caller.credential.map(|credential| credential.id));
        Ok([TotpEnrolled {
            user: user.person(),
            ..enrolled
        }
        .into()]
        .into_iter()
        .chain(sessions_ended)
        .collect())
    }

    pub(super) fn remove_second_factor(&self, id: UserId) -> Decided {
        let user = self.own_or_managed_user(id, Privilege::UserEdit)?;
        self.rights.require_not_token()?;
        Ok(user
            .totp
            .iter()
            .map(|_| {
                TotpRemoved {
                    user: user.person(),
                }
                .into()
            })
            .collect())
    }

    pub(super) fn count_wrong_code(&self, id: UserId) -> Decided {
        self.require_host_caller()?;
        let user = self.user(id)?;
        let unlocked_totp = user.totp.iter().filter(|totp| !totp.is_locked());
        Ok(unlocked_totp
            .map(|_| {
                TotpFailed {
                    user: user.person(),
                }
                .into()
            })
            .collect())
    }

    fn own_account(&self, id: UserId) -> Result<&User, Refused> {
        self.rights.require_not_token()?;
        forbid_unless(self.rights.user == Some(id), "only the user can do that")?;
        self.user(id)
    }

    fn check_factor(&self, user: &User, factor: Factor) -> Result<(), Refused> {
        let is_accepted = user.totp.as_ref().is_none_or(|totp| match factor {
            Factor::None => false,
            Factor::Step(step) => {
                !totp.is_locked()
                    && totp.step < step
                    && step.abs_diff(totp_step(self.now)) <= MAX_STEP_DRIFT
            }
            Factor::RecoveryCode(hash) => totp.recovery_codes.contains(&hash),
        });
        if is_accepted {
            Ok(())
        } else {
            Err(Refused::WrongCode)
        }
    }
}
