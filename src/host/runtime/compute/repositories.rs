//! Carries out the steps of tasks in a restic repository, and checks its address.

use std::collections::BTreeSet;
use std::time::Duration;

use actuators::fetch::Fetcher;
use api::ports::REPOSITORY_SECRETS;
use engine_protocol::{
    EngineRequest, EngineResponse, RepositoryAccess, RepositoryFindings, RepositoryRequest,
    StoredBackup,
};
use log_format::event::{Output, Problem, ProblemCode, RepositoryExamined};
use log_format::ids::TaskId;
use projections::model::RemoteReport;
use projections::servers::FoundRecoveryPoint;
use projections::servers::plan::manifests::{Manifests, found_copy};
use tokio::time::timeout;

use super::host::EngineHost;

/// How long the name of a repository's server may take to resolve.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(20);

/// The server in the address of a repository, and whether the connection to it is encrypted.
/// `None`: the repository is a folder.
fn server_of(location: &str) -> Option<(&str, bool)> {
    if location.starts_with('/') {
        return None;
    }
    let (scheme, rest) = location.split_once(':')?;
    let is_encrypted = !rest.to_ascii_lowercase().starts_with("http://");
    let is_url = rest
        .split('/')
        .next()
        .is_some_and(|start| start.is_empty() || start.ends_with(':'));
    let rest = match rest.split_once("//") {
        Some((_, after_slashes)) if is_url && (scheme != "sftp" || rest.starts_with("//")) => {
            after_slashes
        }
        _ => rest,
    };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    let host = match host.strip_prefix('[') {
        Some(inside) => inside.split(']').next(),
        None => host.split(':').next(),
    };
    Some((host.unwrap_or_default(), is_encrypted))
}

impl EngineHost {
    /// Refuses a repository whose server only this host can reach, unless the configuration allows
    /// it.
    pub(super) async fn check_repository_address(&self, location: &str) -> Result<(), Problem> {
        let Some((server, is_encrypted)) = server_of(location) else {
            return Ok(());
        };
        let fetcher = Fetcher::new(self.outside.clone(), self.host.hosts_addresses());
        let refusal = |code, why: &dyn std::fmt::Display| {
            Problem::new(code, format!("the repository {location}: {why}"))
        };
        match timeout(RESOLVE_TIMEOUT, fetcher.check_server(server, is_encrypted)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(reason @ actuators::fetch::Reason::Name(_))) => {
                Err(refusal(ProblemCode::TargetUnreachable, &reason))
            }
            Ok(Err(reason)) => Err(refusal(ProblemCode::Invalid, &reason)),
            Err(_) => Err(refusal(
                ProblemCode::TargetUnreachable,
                &"its name does not resolve in time",
            )),
        }
    }

    pub(super) async fn repository_access_for(
        &self,
        dataset: &str,
    ) -> Result<RepositoryAccess, Problem> {
        let repository = self
            .host
            .views()
            .compute
            .copies()
            .repository(dataset)
            .map(|state| state.repository.clone());
        let no_repository = || {
            Problem::new(
                ProblemCode::Missing,
                format!("the dataset {dataset} has no repository"),
            )
        };
        let repository = repository.ok_or_else(no_repository)?;
        self.check_repository_address(&repository.location).await?;
        let opened = self
            .secrets
            .open(repository.secrets, REPOSITORY_SECRETS.to_owned())
            .await;
        let json = opened.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error))?;
        let unreadable = |_| {
            Problem::new(
                ProblemCode::Invalid,
                "this host cannot read the keys of the repository",
            )
        };
        Ok(RepositoryAccess {
            location: repository.location,
            secrets: serde_json::from_slice(&json).map_err(unreadable)?,
        })
    }

    pub(super) async fn run_repository_step(
        &self,
        task: TaskId,
        dataset: String,
        request: RepositoryRequest,
    ) -> Result<Output, Problem> {
        let engine_request =
            EngineRequest::Repository(self.repository_access_for(&dataset).await?, request);
        let report_progress = |progress| {
            self.progress().insert(task, progress);
        };
        let answer = self
            .client_with_priority_of(task)
            .execute_with_progress(engine_request, report_progress)
            .await?;
        if let EngineResponse::Backups(stored) = &answer {
            self.report_tidying(dataset, stored, &RepositoryFindings::default())
                .await?;
        } else if let EngineResponse::Tidied(stored, findings) = &answer {
            self.report_tidying(dataset, stored, findings).await?;
        }
        Ok(if let EngineResponse::Bytes(bytes) = answer {
            Output::Uploaded(bytes)
        } else {
            Output::Done
        })
    }

    /// Records the results of tidying a repository, and its list of backups. A failed removal fails
    /// the task only after these are recorded, and never fails the task that opens a repository.
    async fn report_tidying(
        &self,
        dataset: String,
        stored: &[StoredBackup],
        findings: &RepositoryFindings,
    ) -> Result<(), Problem> {
        let RepositoryFindings {
            refuses_removal,
            integrity,
            problem,
        } = findings.clone();
        let (is_open, keeps_expired) = {
            let compute = &self.host.views().compute;
            let state = compute.copies().repository(&dataset);
            (
                state.is_some_and(|state| state.is_open),
                state.is_some_and(|state| state.keeps_all() && !state.expired.is_empty()),
            )
        };
        if refuses_removal || keeps_expired || integrity.is_some() {
            let examined = RepositoryExamined {
                dataset: dataset.clone(),
                refuses_removal,
                integrity,
            };
            self.report_remote(RemoteReport::Examined(examined)).await?;
        }
        self.report_backups(dataset, stored).await?;
        match problem {
            Some(problem) if is_open => Err(problem),
            _ => Ok(()),
        }
    }

    /// Reports how a repository differs from the log. No upload runs meanwhile.
    async fn report_backups(
        &self,
        dataset: String,
        stored: &[StoredBackup],
    ) -> Result<(), Problem> {
        let in_log: BTreeSet<_> = {
            let compute = &self.host.views().compute;
            let in_repository = compute
                .inventory()
                .points()
                .filter(|point| compute.copies().repository_of(point) == Some(&dataset));
            in_repository.map(|point| point.id).collect()
        };
        let found = {
            let views = self.host.views();
            let manifests = Manifests {
                servers: views.compute.servers(),
                cluster: self.host.identity.cluster,
            };
            let to_found_point = |backup: &StoredBackup| {
                Some(FoundRecoveryPoint {
                    spec: manifests.spec_in(&backup.manifest),
                    ..found_copy(&backup.manifest, backup.bytes)?
                })
            };
            Vec::from_iter(stored.iter().filter_map(to_found_point))
        };
        let in_repository_now = BTreeSet::from_iter(found.iter().map(|backup| backup.point));
        let unrecorded = Vec::from_iter(
            found
                .into_iter()
                .filter(|backup| !in_log.contains(&backup.point)),
        );
        for batch in unrecorded.chunks(FoundRecoveryPoint::MAX) {
            self.report_remote(RemoteReport::Found {
                dataset: dataset.clone(),
                backups: batch.to_vec(),
            })
            .await?;
        }
        for batch in Vec::from_iter(in_log.difference(&in_repository_now).copied())
            .chunks(FoundRecoveryPoint::MAX)
        {
            self.report_remote(RemoteReport::Missing {
                dataset: dataset.clone(),
                backups: batch.to_vec(),
            })
            .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_is_found_in_every_form_of_a_repository() {
        let forms = [
            ("/srv/a:b", None),
            ("s3:s3.example.net/bucket", Some(("s3.example.net", true))),
            (
                "s3:https://s3.example.net:9000/bucket//x",
                Some(("s3.example.net", true)),
            ),
            ("s3:HTTP://192.0.2.1/bucket", Some(("192.0.2.1", false))),
            ("s3:192.0.2.1/a//example.net", Some(("192.0.2.1", true))),
            (
                "rest:https://ada@[2001:db8::1]:8000/pbx",
                Some(("2001:db8::1", true)),
            ),
            (
                "sftp:ada@example.net:/srv/restic",
                Some(("example.net", true)),
            ),
            ("sftp:192.0.2.1://example.net", Some(("192.0.2.1", true))),
            (
                "sftp://ada@example.net:2222//srv/restic",
                Some(("example.net", true)),
            ),
        ];
        for (location, expected) in forms {
            assert_eq!(server_of(location), expected, "{location}");
        }
    }
}
