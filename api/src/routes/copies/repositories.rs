//! Changes datasets, and adds those whose backups are in a restic repository. A repository's
//! secrets are encrypted here, and appear in no response, record or log.

use std::collections::BTreeMap;

use api_types::compute::{DatasetWritten, PatchDataset, StartedTask};
use api_types::routes::{self, JsonBody};
use engine_protocol::{Password, RepositorySecrets};
use http::StatusCode;
use log_format::event::{Dataset, PoolRef, Privilege, Repository, Retention, Sealed};
use projections::common::{Refused, quoted};
use projections::copies::check_repository_location;
use projections::model::{CommandBody, ComputeCommand, RemoteCommand};

use super::backups::{first_pool, parse_keep_last};
use crate::app::App;
use crate::auth;
use crate::error::{ApiError, Code};
use crate::ports::REPOSITORY_SECRETS;
use crate::routes::call::Call;
use crate::routes::compute::{find_host, require_all_customers, start_task};
use crate::routes::harm;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::server_access::api_error;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::CHANGE_DATASET, change),
    bind!(routes::CHECK_DATASET, check_repository),
];

/// The most bytes of a password and its keys together. A large SSH key has 4 KiB.
const MAX_SECRET_BYTES: usize = 16 << 10;

/// What a request says about a new repository.
pub(in crate::routes) struct NewRepository {
    pub(in crate::routes) location: String,
    pub(in crate::routes) password: Option<String>,
    pub(in crate::routes) variables: BTreeMap<String, String>,
    /// Whether the repository also keeps the cluster's state. `None`: yes, if the caller may allow
    /// that.
    pub(super) keeps_state: Option<bool>,
    pub(super) never_deletes: bool,
}

/// Checks what the leader will check, before an address is looked up or a secret is opened.
async fn check_rights(call: &mut Call, keeps_state: bool) -> Result<(), ApiError> {
    call.revalidate_caller().await?;
    let rights = call.rights()?;
    rights.require(Privilege::StorageEdit)?;
    require_all_customers(rights)?;
    if keeps_state {
        rights.require(Privilege::HostMembers)?;
    }
    Ok(())
}

pub(in crate::routes) async fn add(
    mut call: Call,
    dataset: Dataset,
    new: NewRepository,
) -> Result<Reply<DatasetWritten>, ApiError> {
    let NewRepository {
        location,
        password,
        variables,
        keeps_state,
        never_deletes,
    } = new;
    call.mark_body_secret()?;
    check_rights(&mut call, keeps_state == Some(true)).await?;
    let keeps_state = keeps_state.unwrap_or(call.rights()?.require(Privilege::HostMembers).is_ok());
    check_repository_location(&location)?;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    app.ports
        .engines
        .check_repository(location.clone())
        .await
        .map_err(api_error)?;
    let generated_password = password
        .is_none()
        .then(|| auth::generate_password(&app.ports.random))
        .transpose()?;
    let password = checked_password(
        password
            .or_else(|| generated_password.clone())
            .unwrap_or_default(),
    )?;
    let secrets = encrypt_secrets(
        &app,
        &RepositorySecrets {
            password,
            variables: checked_variables(variables)?,
        },
    )
    .await?;
    let repository = Repository {
        location,
        secrets,
        keeps_state,
    };
    let command = match never_deletes {
        true => RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new: true,
            never_deletes,
        },
        false => RemoteCommand::AddRepository {
            dataset,
            repository,
        },
    };
    let started = start_task(&app, &write, ComputeCommand::Remote(command)).await?;
    let answer = DatasetWritten {
        log_index: started.log_index,
        task: started.task,
        password: generated_password,
    };
    respond::json(StatusCode::CREATED, &answer)
}

fn changed_dataset(form: &PatchDataset, app: &App, before: Dataset) -> Result<Dataset, ApiError> {
    let host = form
        .host
        .as_deref()
        .map(|typed| find_host(app, "host", typed))
        .transpose()?;
    let host = host.unwrap_or(before.place.host);
    let default_pool = if host == before.place.host {
        before.place.pool
    } else {
        first_pool(app, host)
    };
    let retention = Retention {
        last: parse_keep_last(before.retention, form.keep_recent, form.keep_last)?,
        daily: form.keep_daily.unwrap_or(before.retention.daily),
        weekly: form.keep_weekly.unwrap_or(before.retention.weekly),
        monthly: form.keep_monthly.unwrap_or(before.retention.monthly),
    };
    let place = PoolRef {
        host,
        pool: form.pool.clone().unwrap_or(default_pool),
    };
    Ok(Dataset {
        name: before.name,
        place,
        retention,
        tests_each_backup: form.check.unwrap_or(before.tests_each_backup),
    })
}

async fn change(
    mut call: Call,
    body: JsonBody<PatchDataset>,
) -> Result<Reply<DatasetWritten>, ApiError> {
    let form: PatchDataset = call.secret_json(body).await?;
    check_rights(&mut call, false).await?;
    call.catch_up_with_log().await;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let name = call.path_value("dataset").to_owned();
    let (before, repository) = {
        let compute = &app.ports.reads.views().compute;
        let dataset = compute
            .copies()
            .dataset(&name)
            .ok_or_else(|| Refused::NotFound("dataset", name.clone()))?;
        (
            dataset.clone(),
            compute
                .copies()
                .repository(&name)
                .map(|state| state.repository.clone()),
        )
    };
    let has_keys = form.password.is_some() || form.variables.is_some();
    if repository.is_none()
        && (has_keys || form.with_state == Some(true) || form.never_delete == Some(true))
    {
        let detail = format!(
            "{name} has its backups in a pool; a password, variables, the state and never_delete need a repository"
        );
        return Err(Refused::conflict("no_repository", detail).into());
    }
    let dataset = changed_dataset(&form, &app, before)?;
    if form.never_delete != Some(true) {
        let now = app.ports.reads.now();
        let harm = harm::of_retention(&app.ports.reads.views(), &dataset, now);
        harm::check(harm, call.is_confirmed)?;
    }
    let Some(mut repository) = repository else {
        let index = write
            .submit(
                &app.ports,
                CommandBody::compute(ComputeCommand::ChangeDataset(dataset)),
            )
            .await?;
        let answer = DatasetWritten {
            log_index: index.get(),
            ..DatasetWritten::default()
        };
        return respond::json(StatusCode::OK, &answer);
    };
    repository.keeps_state = form.with_state.unwrap_or(repository.keeps_state);
    let password = form.password.map(checked_password).transpose()?;
    let secrets = match (password, form.variables.map(checked_variables).transpose()?) {
        (None, None) => None,
        // The former secrets may be lost with their key.
        (Some(password), Some(variables)) => Some(RepositorySecrets {
            password,
            variables,
        }),
        (password, variables) => {
            let old = decrypt_secrets(&app, repository.secrets.clone()).await?;
            let password = password.unwrap_or(old.password);
            let variables = variables.unwrap_or(old.variables);
            Some(RepositorySecrets {
                password,
                variables,
            })
        }
    };
    if let Some(secrets) = secrets {
        repository.secrets = encrypt_secrets(&app, &secrets).await?;
    }
    let command = ComputeCommand::Remote(match form.never_delete {
        Some(never_deletes) => RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new: false,
            never_deletes,
        },
        None => RemoteCommand::ChangeRepository {
            dataset,
            repository,
        },
    });
    let started = start_task(&app, &write, command).await?;
    respond::json(
        StatusCode::OK,
        &DatasetWritten {
            log_index: started.log_index,
            task: started.task,
            password: None,
        },
    )
}

async fn check_repository(call: Call) -> Result<Reply<StartedTask>, ApiError> {
    require_all_customers(call.rights()?)?;
    let command = ComputeCommand::Remote(RemoteCommand::CheckRepository(
        call.path_value("dataset").to_owned(),
    ));
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    respond::json(
        StatusCode::ACCEPTED,
        &start_task(&app, &write, command).await?,
    )
}

/// Refuses a password with surrounding white space. restic trims a password from a file but not one
/// from a terminal, so only one of the two would open the repository.
fn checked_password(password: String) -> Result<Password, ApiError> {
    if password.is_empty() || password.trim() != password || password.contains(char::is_control) {
        return Err(ApiError::invalid_field(
            "password",
            "give one line of text, without spaces at its ends",
        ));
    }
    Ok(Password(password))
}

/// Validates the variables. The error quotes no value, and no invalid name either, since that may
/// be part of a key.
fn checked_variables(
    variables: BTreeMap<String, String>,
) -> Result<Vec<(String, Password)>, ApiError> {
    let check = |(name, value): (String, String)| {
        if name.is_empty()
            || !name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        {
            let advice =
                "a name has only letters, digits and underscores, such as AWS_ACCESS_KEY_ID";
            return Err(ApiError::invalid_field("variables", advice));
        }
        if value.contains('\0') {
            return Err(ApiError::invalid_field(
                "variables",
                format!("{} has a zero byte", quoted(&name)),
            ));
        }
        Ok((name, Password(value)))
    };
    variables.into_iter().map(check).collect()
}

async fn encrypt_secrets(app: &App, secrets: &RepositorySecrets) -> Result<Sealed, ApiError> {
    let json = serde_json::to_vec(secrets);
    let json = json.map_err(|_| ApiError::new(Code::Internal, "the keys could not be written"))?;
    if json.len() > MAX_SECRET_BYTES {
        return Err(ApiError::invalid_field(
            "variables",
            "password and keys may have 16 KiB together",
        ));
    }
    Ok(app
        .ports
        .secrets
        .seal(json, REPOSITORY_SECRETS.to_owned())
        .await?)
}

async fn decrypt_secrets(app: &App, sealed: Sealed) -> Result<RepositorySecrets, ApiError> {
    let json = app
        .ports
        .secrets
        .open(sealed, REPOSITORY_SECRETS.to_owned())
        .await?;
    let advice = "the former keys cannot be read; give both the password and the variables";
    serde_json::from_slice(&json).map_err(|_| ApiError::new(Code::Refused, advice))
}
