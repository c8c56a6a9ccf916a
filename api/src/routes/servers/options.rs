//! Reads the options of a server from the members of a request.

use api_types::compute::{self as dto, Firmware};
use log_format::event::{
    AddressFilter, AllowedAddress, AllowedAddresses, AlwaysCalled, BackupTarget, Country, CpuModel,
    Cpus, HealthCheckSetting, HomeCountry, OtherServers, OwnFailover, ReplicationInterval,
    ServerOption, Swap, TrunkPrefixes, Trunks,
};
use projections::common::{RefusalText, quoted};

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, parse_choice};

/// The options that say how a server runs.
pub(super) fn parse_options(form: dto::ServerOptions) -> Result<Vec<ServerOption>, ApiError> {
    let filter = |input: dto::AddressFilter| {
        parse_choice(
            "address_filter",
            input.as_str(),
            &AddressFilter::ALL,
            AddressFilter::name,
        )
    };
    let allowed = |input: Vec<String>| -> Result<_, ApiError> {
        Ok(AllowedAddresses(
            input
                .iter()
                .map(|address| parse_allowed_address(address))
                .collect::<Result<_, _>>()?,
        ))
    };
    let firmware = |input: Firmware| {
        parse_choice("firmware", input.as_str(), &[false, true], |is_uefi| {
            if is_uefi { "uefi" } else { "bios" }
        })
    };
    let models = [CpuModel::Host, CpuModel::V2, CpuModel::V3, CpuModel::Qemu64];
    let model = |input: String| parse_choice("cpu_model", &input, &models, CpuModel::name);
    let options = [
        form.cpus
            .map(parse_cpus)
            .transpose()?
            .map(ServerOption::Cpus),
        form.time_zone.map(ServerOption::TimeZone),
        form.disk_bytes.map(ServerOption::Disk),
        form.processes.map(ServerOption::Processes),
        form.swap_bytes.map(Swap).map(ServerOption::Swap),
        form.io_mbps.map(ServerOption::Io),
        form.bandwidth_mbps.map(ServerOption::Bandwidth),
        form.address_filter
            .map(filter)
            .transpose()?
            .map(ServerOption::AddressFilter),
        form.allowed_addresses
            .map(allowed)
            .transpose()?
            .map(ServerOption::AllowedAddresses),
        form.check
            .as_deref()
            .map(parse_check)
            .transpose()?
            .map(ServerOption::Check),
        form.restart_when_silent
            .map(ServerOption::RestartWhenSilent),
        form.priority.map(ServerOption::Priority),
        form.firmware
            .map(firmware)
            .transpose()?
            .map(ServerOption::Uefi),
        form.cpu_model
            .map(model)
            .transpose()?
            .map(ServerOption::CpuModel),
    ];
    Ok(options.into_iter().flatten().collect())
}

/// The options that say how a server is copied, taken over and placed.
pub(super) fn parse_safety(
    call: &Call,
    form: dto::ServerOptions,
) -> Result<Vec<ServerOption>, ApiError> {
    let views = call.app.ports.reads.views();
    let rights = call.rights()?;
    let others = |field, names: Option<Vec<String>>| {
        let advice = |input: &str| {
            RefusalText::advised(
                format!("{} is no virtual server", quoted(input)),
                "`palisade server list` shows them",
            )
        };
        let ids = names.iter().flatten().map(|input| {
            find_server(&views, rights, input)
                .map_err(|_| ApiError::invalid_field(field, advice(input)))
        });
        ids.collect::<Result<_, _>>()
            .map(|ids| names.is_some().then_some(OtherServers(ids)))
    };
    let failover = |input: dto::OwnFailover| {
        parse_choice(
            "failover",
            input.as_str(),
            &OwnFailover::ALL,
            OwnFailover::name,
        )
    };
    let options = [
        form.copy_every
            .as_deref()
            .map(parse_copy_every)
            .transpose()?
            .map(ServerOption::CopyEvery),
        form.failover
            .map(failover)
            .transpose()?
            .map(ServerOption::Failover),
        form.backup
            .as_deref()
            .map(BackupTarget::parse)
            .map(ServerOption::Backup),
        others("apart_from", form.apart_from)?.map(ServerOption::ApartFrom),
        others("together_with", form.together_with)?.map(ServerOption::TogetherWith),
    ];
    Ok(options.into_iter().flatten().collect())
}

/// The members of a change that say which numbers a server may call.
pub(super) fn parse_trunks(form: &dto::PatchServer) -> Result<Vec<ServerOption>, ApiError> {
    let choice = |input: &dto::Trunks| {
        parse_choice("trunks", input.as_str(), &["on", "home", "off"], |name| {
            name
        })
    };
    let trunks = form.trunks.as_ref().map(choice).transpose()?;
    let home = form
        .home_country
        .as_deref()
        .map(|input| parse_home("home_country", input))
        .transpose()?;
    let options = [
        trunks.map(|trunk| {
            ServerOption::Trunks(if trunk == "off" {
                Trunks::Off
            } else {
                Trunks::On
            })
        }),
        (trunks == Some("home")).then_some(ServerOption::HomeOnly(true)),
        home.map(HomeCountry).map(ServerOption::HomeCountry),
        form.always_call
            .as_deref()
            .map(parse_always_called)
            .transpose()?
            .map(ServerOption::AlwaysCall),
        form.trunk_prefixes
            .clone()
            .map(TrunkPrefixes)
            .map(ServerOption::TrunkPrefixes),
    ];
    Ok(options.into_iter().flatten().collect())
}

pub(super) fn parse_always_called(codes: &[String]) -> Result<AlwaysCalled, ApiError> {
    codes
        .iter()
        .map(|code| parse_country("always_call", code))
        .collect::<Result<_, _>>()
        .map(AlwaysCalled)
}

/// Parses a home country. An empty text means none.
pub(super) fn parse_home(field: &str, code: &str) -> Result<Option<Country>, ApiError> {
    (!code.is_empty())
        .then(|| parse_country(field, code))
        .transpose()
}

/// Refuses an unknown country, since a mistyped home country would block calls to the real one.
fn parse_country(field: &str, code: &str) -> Result<Country, ApiError> {
    Country::read(&code.trim().to_ascii_uppercase())
        .filter(|country| numbering::has_plan(*country))
        .ok_or_else(|| {
            ApiError::invalid_field(
                field,
                format!(
                    "{} is no country; use a code such as DE, GB or US",
                    quoted(code)
                ),
            )
        })
}

pub(in crate::routes) fn parse_copy_every(text: &str) -> Result<ReplicationInterval, ApiError> {
    let advice = || {
        format!(
            "{} is not a valid interval; use a time such as 5m or 1h, or off",
            quoted(text)
        )
    };
    ReplicationInterval::parse(text.trim())
        .ok_or_else(|| ApiError::invalid_field("copy_every", advice()))
}

pub(in crate::routes) fn parse_cpus(number: f64) -> Result<Cpus, ApiError> {
    let text = number.to_string();
    text.parse().map_err(|advice| {
        ApiError::invalid_field("cpus", format!("{text:.20} is no limit; {advice}"))
    })
}

fn parse_allowed_address(text: &str) -> Result<AllowedAddress, ApiError> {
    text.parse().map_err(|advice| {
        ApiError::invalid_field(
            "allowed_addresses",
            format!("{} is no address; {advice}", quoted(text)),
        )
    })
}

pub(super) fn parse_check(text: &str) -> Result<HealthCheckSetting, ApiError> {
    text.parse().map_err(|advice| {
        ApiError::invalid_field("check", format!("{} is no check; {advice}", quoted(text)))
    })
}
