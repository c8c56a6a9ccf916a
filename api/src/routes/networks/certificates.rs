//! Routes for certificates, their CA, and the names that customers may have.

use api_types::List;
use api_types::access::Written;
use api_types::compute::{
    self as types, Acme, CertificateNames, CertificateState, PostCertificate, PutAcme,
    PutCertificateNames,
};
use api_types::routes::{self, CertificateListQuery, JsonBody, UrlQuery};
use http::StatusCode;
use log_format::event::{AcmeSet, AcmeSettings, CertificateFailed, CredentialKind};
use log_format::time::Timestamp;
use projections::access::{Rights, SYSTEM};
use projections::common::{Refused, normalise_email, short_name};
use projections::model::ComputeCommand;
use projections::networks::{Certificate, CertificateCommand, check_acme, normalize_dns_name};

use crate::dto::compute::{ComputeView, escape_for_display};
use crate::dto::page;
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, paginate, require_all_customers};
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::GET_ACME, show_acme),
    bind!(routes::SET_ACME, set_acme),
    bind!(routes::LIST_CERTIFICATES, list),
    bind!(routes::ADD_CERTIFICATE, add),
    bind!(routes::GET_CERTIFICATE, show),
    bind!(routes::REMOVE_CERTIFICATE, |call| submit_for_name(
        call,
        CertificateCommand::Remove
    )),
    bind!(routes::RENEW_CERTIFICATE, |call| submit_for_name(
        call,
        CertificateCommand::Renew
    )),
    bind!(routes::GET_CERTIFICATE_NAMES, show_names),
    bind!(routes::SET_CERTIFICATE_NAMES, set_names),
];

fn certificate_state(certificate: Certificate<'_>, now: Timestamp) -> CertificateState {
    match certificate.installed() {
        _ if !certificate.is_running() => CertificateState::Waiting,
        _ if certificate.next_order_at() <= now => CertificateState::Ordering,
        _ if certificate
            .record
            .issued
            .as_ref()
            .is_some_and(|issued| issued.expires_at <= now) =>
        {
            CertificateState::Expired
        }
        _ if certificate.record.failed.is_some() || certificate.limited_until() > Some(now) => {
            CertificateState::Failed
        }
        _ if certificate.server.is_none() => CertificateState::Issued,
        None => CertificateState::Installing,
        Some(installed) if installed.problem.is_some() => CertificateState::Failed,
        Some(installed) if installed.is_in_use => CertificateState::InUse,
        Some(_) => CertificateState::Installed,
    }
}

/// Converts a certificate; `None` if the caller may not see it.
fn visible_certificate(
    certificate: Certificate<'_>,
    rights: &Rights,
    now: Timestamp,
) -> Option<types::Certificate> {
    let customer = Some(
        certificate
            .server
            .map_or(SYSTEM, |server| &server.profile.customer),
    )
    .filter(|customer| rights.has_access_to(customer))?;
    let order_problem =
        certificate
            .record
            .failed
            .as_ref()
            .map(|failed| match &failed.hook_problem {
                Some(hook) if rights.has_access_to_all() => format!("{}; {hook}", failed.problem),
                Some(_) | None => failed.problem.clone(),
            });
    let is_domain_limited = certificate.limited_until() > Some(now);
    let is_rate_limited = is_domain_limited
        || certificate
            .record
            .failed
            .as_ref()
            .is_some_and(CertificateFailed::is_rate_limited);
    let order_problem = order_problem.or_else(|| {
        is_domain_limited
            .then(|| "a rate limit of the CA holds up new names of this domain".to_owned())
    });
    Some(types::Certificate {
        rate_limited: is_rate_limited,
        names: certificate.names.to_vec(),
        server: certificate.server.map(|server| server.profile.name.clone()),
        customer: customer.to_owned(),
        state: certificate_state(certificate, now),
        serial: certificate
            .record
            .issued
            .as_ref()
            .map(|issued| issued.serial.clone()),
        expires_at: certificate
            .record
            .issued
            .as_ref()
            .map(|issued| issued.expires_at.into()),
        next_order_at: Some(certificate.next_order_at())
            .filter(|at| now < *at)
            .map(Into::into),
        problem: order_problem
            .or_else(|| certificate.installed()?.problem.clone())
            .map(|text| escape_for_display(&text)),
    })
}

async fn list(
    mut call: Call,
    query: UrlQuery<CertificateListQuery>,
) -> Result<Reply<List<api_types::compute::Certificate>>, ApiError> {
    let context = read_present(&mut call).await?;
    let CertificateListQuery { q, page, per } = call.query(query)?;
    let rights = call.rights()?;
    let now = context.now();
    let page = page::parse(page, per)?;
    let search_text = normalize_dns_name(&q.unwrap_or_default());
    context.json(&context.view(|views| {
        let mut rows = Vec::from_iter(
            views
                .compute
                .networks()
                .certificates()
                .filter_map(|certificate| visible_certificate(certificate, rights, now)),
        );
        rows.retain(|certificate| {
            certificate
                .names
                .iter()
                .chain(&certificate.server)
                .chain([&certificate.customer])
                .any(|name| name.contains(&search_text))
        });
        rows.sort_by_cached_key(|certificate| {
            (certificate.problem.is_none(), certificate.server.clone())
        });
        paginate(
            &call.pages,
            ComputeView::new(views, now),
            rows,
            page,
            |certificate| certificate.server.clone(),
        )
    }))
}

async fn show(mut call: Call) -> Result<Reply<api_types::compute::Certificate>, ApiError> {
    let context = read_present(&mut call).await?;
    let name = normalize_dns_name(call.path_value("name"));
    let rights = call.rights()?;
    let now = context.now();
    let found = context.view(|views| {
        visible_certificate(views.compute.networks().certificate(&name)?, rights, now)
    });
    context.json(&found.ok_or(Refused::NotFound("certificate for", name))?)
}

async fn submit(call: Call, command: CertificateCommand) -> Result<Reply<Written>, ApiError> {
    call.submit_compute(StatusCode::OK, ComputeCommand::Certificate(command))
        .await
}

async fn add(mut call: Call, body: JsonBody<PostCertificate>) -> Result<Reply<Written>, ApiError> {
    let PostCertificate { name, server } = call.json(body).await?;
    call.catch_up_with_log().await;
    let server = server
        .map(|typed| find_server(&call.app.ports.reads.views(), call.rights()?, &typed))
        .transpose()?;
    submit(call, CertificateCommand::Add { name, server }).await
}

async fn submit_for_name(
    call: Call,
    command: fn(String) -> CertificateCommand,
) -> Result<Reply<Written>, ApiError> {
    let name = call.path_value("name").to_owned();
    submit(call, command(name)).await
}

async fn show_acme(mut call: Call) -> Result<Reply<Acme>, ApiError> {
    let context = read_present(&mut call).await?;
    let settings = context.view(|views| {
        views
            .compute
            .networks()
            .acme()
            .map(|acme| acme.settings.clone())
    });
    context.json(&settings.map_or_else(
        Acme::default,
        |AcmeSettings {
             directory,
             email,
             directory_ca,
             dns_hook,
             ..
         }| Acme {
            directory: Some(directory),
            email: Some(email),
            directory_ca,
            dns_hook,
        },
    ))
}

async fn set_acme(mut call: Call, body: JsonBody<PutAcme>) -> Result<Reply<Written>, ApiError> {
    require_all_customers(call.rights()?)?;
    let PutAcme {
        directory,
        email,
        directory_ca,
        dns_hook,
        eab_key_id,
        eab_hmac_key,
    } = call.json(body).await?;
    let binding = match [eab_key_id, eab_hmac_key]
        .map(|value| value.filter(|text| !text.trim().is_empty()))
    {
        [Some(id), Some(key)] => call.mark_body_secret().map(|()| Some((id, key)))?,
        [None, None] => None,
        [id, _] => {
            let field = if id.is_none() {
                "eab_key_id"
            } else {
                "eab_hmac_key"
            };
            return Err(ApiError::invalid_field(
                field,
                "an external account needs both its key's id and its HMAC key",
            ));
        }
    };
    call.catch_up_with_log().await;
    let directory = directory.trim().to_owned();
    let app = call.app.clone();
    let was_inside = |acme_set: &AcmeSet| {
        acme_set.settings.directory == directory && acme_set.settings.may_be_inside
    };
    let may_be_inside = call
        .audit_caller()?
        .credential
        .is_some_and(|credential| credential.kind == CredentialKind::LocalToken)
        || app
            .ports
            .reads
            .views()
            .compute
            .networks()
            .acme()
            .is_some_and(was_inside);
    let [directory_ca, dns_hook] =
        [directory_ca, dns_hook].map(|value| value.filter(|text| !text.is_empty()));
    let settings = AcmeSettings {
        directory,
        email: normalise_email(&email),
        directory_ca,
        dns_hook,
        may_be_inside,
    };
    check_acme(&settings)?;
    let key = app
        .ports
        .engines
        .register_acme(settings.clone(), binding)
        .await;
    let key = key.map_err(|why| ApiError::invalid_field("directory", escape_for_display(&why)))?;
    submit(
        call,
        CertificateCommand::SetAccount(AcmeSet { settings, key }),
    )
    .await
}

async fn show_names(mut call: Call) -> Result<Reply<CertificateNames>, ApiError> {
    let context = read_present(&mut call).await?;
    let customer = short_name(call.path_value("partition"));
    let rights = call.rights()?;
    let names = context.view(|views| {
        let is_visible = views.accounts.has_customer(&customer) && rights.has_access_to(&customer);
        is_visible.then(|| {
            views
                .compute
                .networks()
                .certificate_names(&customer)
                .to_vec()
        })
    });
    context.json(&CertificateNames {
        names: names.ok_or(Refused::NotFound("customer", customer))?,
    })
}

async fn set_names(
    mut call: Call,
    body: JsonBody<PutCertificateNames>,
) -> Result<Reply<Written>, ApiError> {
    let PutCertificateNames { names } = call.json(body).await?;
    let customer = short_name(call.path_value("partition"));
    submit(call, CertificateCommand::GiveNames { customer, names }).await
}
