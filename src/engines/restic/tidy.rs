//! Lists a repository's backups, and removes the expired ones. Listing needs no write access.

use engine_protocol::{RepositoryFindings, RepositoryMaintenance, StoredBackup};
use log_format::event::{Integrity, Problem};
use log_format::ids::RecoveryPointId;

use super::Repository;
use super::call::Call;
use super::failure::{Cause, Failure};
use super::snapshots::{Backup, Listing, TAG};

/// The maximum number of snapshots that one call removes, so that their ids fit on a command line.
const MAX_FORGOTTEN_PER_CALL: usize = 4_096;

impl Repository<'_> {
    /// Removes these backups, and lists the remaining ones. Creates the repository only if the
    /// server says that there is none.
    pub(crate) fn prune(
        &self,
        expired: &[RecoveryPointId],
        may_create: bool,
        maintenance: RepositoryMaintenance,
    ) -> Result<(Vec<StoredBackup>, RepositoryFindings), Problem> {
        let mut listing = match self.list(TAG) {
            Err(Failure {
                cause: Cause::Absent,
                ..
            }) if may_create => {
                self.run(&Call::writing(&["init"]), &mut |_| {})?;
                return Ok(Default::default());
            }
            listed => listed?,
        };
        let mut findings = RepositoryFindings::default();
        let forget_result = match self.forget(&mut listing, expired, maintenance) {
            Err(Failure {
                cause: Cause::Refused,
                ..
            }) => {
                findings.refuses_removal = true;
                Ok(false)
            }
            other => other,
        };
        let may_repair = !maintenance.keeps_all && !findings.refuses_removal;
        let check_result = maintenance
            .is_checked
            .then(|| self.check(maintenance.share, may_repair, &mut listing))
            .transpose();
        // Do not prune with a damaged index: data that it no longer lists would be deleted for
        // good.
        let prune_result = match (&forget_result, &check_result) {
            (Ok(true), Ok(None | Some(Integrity::Whole))) => {
                self.run_when_unlocked(&Call::writing(&["prune"]), &mut |_| {})
            }
            _ => Ok(()),
        };
        let check_result = check_result.map(|integrity| findings.integrity = integrity);
        findings.problem = forget_result
            .and(check_result)
            .and(prune_result)
            .err()
            .map(Problem::from);
        self.context.check_cancelled()?;
        Ok((
            listing
                .backups
                .into_iter()
                .map(|backup| backup.stored)
                .collect(),
            findings,
        ))
    }

    /// Removes stale locks and unwanted snapshots, but no data: on a server that deletes nothing,
    /// pruning would only add files. Returns whether a snapshot was removed.
    fn forget(
        &self,
        listing: &mut Listing,
        expired: &[RecoveryPointId],
        maintenance: RepositoryMaintenance,
    ) -> Result<bool, Failure> {
        self.unlock()?;
        let unwanted_ids = |listing: &Listing| {
            let is_expired = |old: &&Backup| {
                old.stored
                    .manifest
                    .point
                    .is_some_and(|id| expired.contains(&id))
            };
            let old = listing.backups.iter().filter(is_expired).map(|old| &old.id);
            Vec::from_iter(listing.garbage.iter().chain(old).cloned())
        };
        let ids = unwanted_ids(listing);
        if maintenance.keeps_all || ids.is_empty() {
            return Ok(false);
        }
        for batch in ids.chunks(MAX_FORGOTTEN_PER_CALL) {
            let mut call = Call::writing(&["forget"]);
            call.arguments.extend_from_slice(batch);
            self.run_when_unlocked(&call, &mut |_| {})?;
        }
        *listing = self.list(TAG)?;
        match unwanted_ids(listing).len() {
            0 => Ok(true),
            remaining => Err(crate::problem::failed(format!(
                "restic has left {remaining} expired snapshots in the repository"
            ))
            .into()),
        }
    }
}
