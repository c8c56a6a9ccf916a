//! The firewall's settings. `If-Match` names the version that the caller saw, so that no change
//! overwrites another one unseen.

use std::net::IpAddr;
use std::sync::Arc;

use api_types::protection::{
    FirewallSettings, FirewallSettingsPatch, PutFirewallSettings, PutPreset, SettingsChanged,
};
use api_types::routes::{self, JsonBody, SettingsChangeQuery, UrlQuery};
use http::header::{ETAG, HeaderValue, IF_MATCH};
use http::{HeaderMap, StatusCode};
use log_format::event::{GeoProtection, PortRange, SettingChange, Text};
use projections::cluster::{NO_TRIAL_NEEDED, Settings};
use projections::common::{RefusalText, invalid_country_message, parse_country};
use projections::model::CommandBody;

use super::sealed_urls;
use crate::app::App;
use crate::dto::settings::{
    RequestedSettings, apply_merge_patch, check_version, firewall_settings, parse_preset,
};
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{harm, respond};
use crate::write::IdempotentWrite;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_FIREWALL_SETTINGS, show),
    bind!(routes::CHANGE_FIREWALL_SETTINGS, change),
    bind!(routes::PATCH_FIREWALL_SETTINGS, patch),
    bind!(routes::CHANGE_FIREWALL_PRESET, change_to_preset),
    bind!(routes::CONFIRM_FIREWALL_SETTINGS, confirm),
];

async fn show(mut call: Call) -> Result<Reply<FirewallSettings>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let now = context.now();
    let settings = context
        .view(|views| firewall_settings(views.settings.current(), views.settings.is_chosen(), now));
    with_version_etag(context.json(&settings)?, settings.version)
}

async fn change(
    mut call: Call,
    query: UrlQuery<SettingsChangeQuery>,
    body: JsonBody<PutFirewallSettings>,
) -> Result<Reply<SettingsChanged>, ApiError> {
    let SettingsChangeQuery { confirm } = call.query(query)?;
    let remote = call.request.address();
    let expected = expected_version(&call.request.headers)?;
    let put: PutFirewallSettings = call.json(body).await?;
    check_version(&put, expected)?;
    let wanted = RequestedSettings::try_from(put)?;
    let app = Arc::clone(&call.app);
    let write = call.idempotent_write()?;
    submit(&app, &write, expected, |current| {
        checked_changes(&app, remote, confirm, wanted, current)
    })
    .await
}

/// Changes the settings that the body names. `If-Match` is optional, since no others are
/// overwritten: without it, the patch is applied again after a concurrent change.
async fn patch(
    mut call: Call,
    query: UrlQuery<SettingsChangeQuery>,
    body: JsonBody<FirewallSettingsPatch>,
) -> Result<Reply<SettingsChanged>, ApiError> {
    let SettingsChangeQuery { confirm } = call.query(query)?;
    let remote = call.request.address();
    let patch = call.json_members(body).await?;
    let app = Arc::clone(&call.app);
    let write = call.idempotent_write()?;
    let expected = if call.request.headers.contains_key(IF_MATCH) {
        expected_version(&call.request.headers)?
    } else {
        app.ports.reads.views().settings.current().version
    };
    let is_chosen = app.ports.reads.views().settings.is_chosen();
    submit(&app, &write, expected, |current| {
        let put = apply_merge_patch(
            &firewall_settings(current, is_chosen, app.ports.reads.now()),
            patch,
        )?;
        check_version(&put, expected)?;
        checked_changes(
            &app,
            remote,
            confirm,
            RequestedSettings::try_from(put)?,
            current,
        )
    })
    .await
}

fn checked_changes(
    app: &App,
    remote: IpAddr,
    confirm: bool,
    wanted: RequestedSettings,
    current: &Settings,
) -> Result<Vec<SettingChange>, ApiError> {
    let mut changes = wanted.changes(current);
    check_countries_exist(&changes, current)?;
    let needs_trial = geo_of(&changes)
        .map(|geo| check_geo_lock_out(app, remote, confirm, geo))
        .transpose();
    let now = app.ports.reads.now();
    let harm = sip_ports_of(&changes)
        .and_then(|ports| harm::of_sip_ports(&app.ports.reads.views(), ports, now));
    if harm::check_with_lock_out(harm, confirm, needs_trial)? == Some(false) {
        for change in changes.iter_mut() {
            skip_trial(change);
        }
    }
    Ok(changes)
}

async fn change_to_preset(
    mut call: Call,
    body: JsonBody<PutPreset>,
) -> Result<Reply<SettingsChanged>, ApiError> {
    let expected = expected_version(&call.request.headers)?;
    let preset = parse_preset(&call.json(body).await?)?;
    let app = Arc::clone(&call.app);
    let write = call.idempotent_write()?;
    submit(
        &app,
        &write,
        expected,
        |current| Ok(preset.changes(current)),
    )
    .await
}

/// Makes a trial of country blocking permanent, or confirms the default settings.
async fn confirm(call: Call) -> Result<Reply<SettingsChanged>, ApiError> {
    let app = Arc::clone(&call.app);
    let write = call.idempotent_write()?;
    let version = app.ports.reads.views().settings.current().version;
    let is_chosen = app.ports.reads.views().settings.is_chosen();
    submit(&app, &write, version, |current| {
        let on_trial = current
            .geo_trial
            .as_ref()
            .map(|_| SettingChange::Geo(current.geo.clone()));
        // The console offers its first-run setup until a user has changed a setting.
        let defaults = (!is_chosen).then_some(SettingChange::Mode(current.mode));
        Ok(on_trial.or(defaults).into_iter().collect())
    })
    .await
}

/// Makes a choice of countries permanent at once. Used when it locks out no known address.
fn skip_trial(change: &mut SettingChange) {
    if let SettingChange::Geo(geo) = change {
        *change = SettingChange::GeoTrial {
            geo: geo.clone(),
            until: NO_TRIAL_NEEDED,
        };
    }
}

fn sip_ports_of(changes: &[SettingChange]) -> Option<&[PortRange]> {
    changes.iter().find_map(|change| {
        if let SettingChange::SipPorts(ports) = change {
            Some(ports.as_slice())
        } else {
            None
        }
    })
}

fn geo_of(changes: &[SettingChange]) -> Option<&GeoProtection> {
    changes.iter().find_map(|change| {
        if let SettingChange::Geo(geo) = change {
            Some(geo)
        } else {
            None
        }
    })
}

/// Refuses country codes that do not exist, unless the settings already contain them.
pub(in crate::routes) fn check_countries_exist(
    changes: &[SettingChange],
    current: &Settings,
) -> Result<(), ApiError> {
    let countries = geo_of(changes).into_iter().flat_map(|geo| &geo.countries);
    let mut codes = countries
        .filter(|country| !current.geo.countries.contains(country))
        .map(ToString::to_string);
    match codes.find(|code| parse_country(code).is_none()) {
        Some(code) => Err(ApiError::invalid_field(
            "geo.countries",
            invalid_country_message(&code),
        )),
        None => Ok(()),
    }
}

/// Whether these countries would lock out the caller, other signed-in users, or phones and
/// carriers. That is an error unless the caller has confirmed it. It is also an error if this host
/// has no country database.
fn check_geo_lock_out(
    app: &App,
    remote: IpAddr,
    confirm: bool,
    geo: &GeoProtection,
) -> Result<bool, ApiError> {
    if !geo.is_on {
        return Ok(false);
    }
    let reads = &app.ports.reads;
    let cluster = reads.cluster();
    let this_host = cluster
        .hosts
        .iter()
        .find(|host| host.id == cluster.this_host);
    let status = this_host.and_then(|host| host.status.as_ref());
    if status.is_none_or(|status| status.geo.database.is_none()) {
        let advice = RefusalText::advised(
            "this host has no country database, so nothing would be blocked",
            "install one first (`palisade geo update`)",
        );
        return Err(ApiError::new(Code::Refused, advice));
    }
    let blocked = |address: IpAddr| {
        reads
            .country_of(address)
            .filter(|country| geo.blocks_country(*country))
    };
    let country = blocked(remote);
    let sources = app.auth.session_addresses(app.clock());
    let sessions = sources
        .into_iter()
        .filter(|source| *source != remote && blocked(*source).is_some())
        .count();
    // Every host learns the sources of all hosts, so the highest count is the most complete.
    let statuses = cluster.hosts.into_iter().filter_map(|host| host.status);
    let counts = statuses.map(|status| {
        let dropped = status
            .geo
            .registered
            .into_iter()
            .filter(|(country, _)| geo.blocks_country(*country));
        dropped.fold(0_u32, |sum, (_, count)| sum.saturating_add(count))
    });
    let registered = counts.max().unwrap_or_default();
    if country.is_none() && sessions == 0 && registered == 0 {
        return Ok(false);
    }
    if confirm {
        return Ok(true);
    }
    let caller = country.map(|country| format!("your own address {remote} ({country})"));
    let others = (sessions != 0).then(|| format!("{sessions} other addresses with open sessions"));
    let phones =
        (registered != 0).then(|| format!("{registered} phones and carriers seen within a day"));
    let affected = [caller, others, phones]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(", ");
    let harm = format!("these countries would lock out {affected}");
    let advice = format!("{harm}; repeat with confirm to try them for two minutes");
    let refusal = ApiError::new(Code::WouldLockOut, advice)
        .with(|problem| problem.address = Some(remote.to_string()));
    Err(refusal
        .with(|problem| problem.harm = Some(harm))
        .with(|problem| problem.sessions = Some(sessions))
        .with(|problem| problem.registered_sources = Some(registered)))
}

async fn submit(
    app: &App,
    write: &IdempotentWrite,
    expected: u64,
    changes: impl FnOnce(&Settings) -> Result<Vec<SettingChange>, ApiError>,
) -> Result<Reply<SettingsChanged>, ApiError> {
    let (current, applied) = {
        let views = app.ports.reads.views();
        (views.settings.current().clone(), views.applied())
    };
    check_caught_up(&current, expected)?;
    // If the version differs, this may repeat a change that has taken effect. The leader recognises
    // that by the idempotency key, and refuses anything else.
    let is_current_version = expected == current.version;
    let mut changes = if is_current_version {
        changes(&current)?
    } else {
        Vec::new()
    };
    let sealing = seal_webhook(app, &current, &mut changes).await?;
    if is_current_version && changes.is_empty() {
        let unchanged = SettingsChanged {
            version: expected,
            log_index: applied.get(),
        };
        return with_version_etag(respond::json(StatusCode::OK, &unchanged)?, expected);
    }
    let change = CommandBody::ChangeSettings {
        expected_version: expected,
        changes,
    };
    let command = CommandBody::together([change].into_iter().chain(sealing));
    let index = write.submit(&app.ports, command).await?;
    let version = expected.saturating_add(1);
    with_version_etag(
        respond::json(
            StatusCode::OK,
            &SettingsChanged {
                version,
                log_index: index.get(),
            },
        )?,
        version,
    )
}

/// Seals the URL of a new webhook. The current URL does not count as a change.
async fn seal_webhook(
    app: &App,
    current: &Settings,
    changes: &mut Vec<SettingChange>,
) -> Result<Option<CommandBody>, ApiError> {
    let Some(url) = changes.iter_mut().find_map(webhook_of) else {
        return Ok(None);
    };
    if !sealed_urls::is_same_url(
        app,
        None,
        url,
        &current.webhook,
        current.sealed_webhook.as_ref(),
    )
    .await
    {
        return sealed_urls::shorten_and_seal(app, None, url).await;
    }
    changes.retain(|change| !matches!(change, SettingChange::Webhook(_)));
    Ok(None)
}

const fn webhook_of(change: &mut SettingChange) -> Option<&mut Text> {
    if let SettingChange::Webhook(url) = change {
        Some(url)
    } else {
        None
    }
}

/// Checks that this host has the version that the caller saw, since the changes are computed from
/// it.
fn check_caught_up(current: &Settings, expected: u64) -> Result<(), ApiError> {
    if current.version < expected {
        let advice = "this host has not applied the version that you saw yet; try again";
        return Err(ApiError::new(Code::NotCaughtUp, advice).retry_soon());
    }
    Ok(())
}

fn expected_version(headers: &HeaderMap) -> Result<u64, ApiError> {
    let Some(value) = headers.get(IF_MATCH) else {
        let advice = "send the ETag of the settings that you read as If-Match";
        return Err(ApiError::new(Code::VersionRequired, advice));
    };
    let tag = value
        .to_str()
        .ok()
        .and_then(|text| text.strip_prefix('"')?.strip_suffix('"'));
    tag.and_then(|version| version.parse().ok()).ok_or_else(|| {
        ApiError::invalid_parameter("if-match", "send one ETag as it was read, in quotes")
    })
}

fn with_version_etag<T>(mut response: Reply<T>, version: u64) -> Result<Reply<T>, ApiError> {
    let tag = HeaderValue::from_str(&format!("\"{version}\""));
    let tag = tag.map_err(|_| {
        ApiError::new(
            Code::Internal,
            "cannot encode the settings version as an ETag",
        )
    })?;
    response.headers_mut().insert(ETAG, tag);
    Ok(response)
}
