//! What a new host can protect, and whether its protection could lock the caller out.

use std::net::IpAddr;

use api_types::cluster::{Device, Listener, Setup};
use api_types::routes;
use http::HeaderMap;
use log_format::event::Text;
use projections::protection::precedence;
use projections::protection::precedence::{AddressRules, Verdict};

use crate::dto::shown;
use crate::error::ApiError;
use crate::ports::{DeviceView, ExemptReason, MachineView, SipListener};
use crate::request::is_proxied;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::SHOW_SETUP, show)];

async fn show(mut call: Call) -> Result<Reply<Setup>, ApiError> {
    let instead = "this endpoint shows the machine as it is now";
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let MachineView { devices, listeners } = call.app.ports.reads.machine().await;
    let remote = call.request.address();
    let rules = context.view(|views| views.rules_for(remote, None, context.now()));
    let exemption = call
        .app
        .ports
        .reads
        .exemption_of(remote)
        .map(|exemption| exemption.by);
    context.json(&Setup {
        caller: blockable_caller_address(remote, &rules, &call.request.headers, &devices)
            .map(|address| address.to_string()),
        caller_spared: is_permanently_exempt(&rules, exemption.as_ref()),
        devices: devices.into_iter().map(device).collect(),
        listeners: listeners.into_iter().map(listener).collect(),
    })
}

fn device(
    DeviceView {
        name,
        addresses,
        is_watched,
        seen_on,
    }: DeviceView,
) -> Device {
    let addresses = addresses.iter().map(ToString::to_string).collect();
    Device {
        name,
        addresses,
        watched: is_watched,
        seen_on,
    }
}

fn listener(
    SipListener {
        port,
        protocol,
        program,
    }: SipListener,
) -> Listener {
    let program = program.map(|name| shown(&Text::new(name.as_bytes())));
    Listener {
        port,
        protocol: protocol.name().into(),
        program,
    }
}

/// The address that a block would lock out; `None` for one of this machine, one that the rules
/// never block, and a proxy's.
fn blockable_caller_address(
    remote: IpAddr,
    rules: &AddressRules,
    headers: &HeaderMap,
    devices: &[DeviceView],
) -> Option<IpAddr> {
    let is_local = devices
        .iter()
        .any(|device| device.addresses.contains(&remote));
    (rules.never.is_none() && !is_proxied(headers) && !is_local).then_some(remote)
}

/// Whether an address is exempt from blocks for good. A signed-in caller's exemption ends with the
/// session.
fn is_permanently_exempt(rules: &AddressRules, exemption: Option<&ExemptReason>) -> bool {
    let is_listed = matches!(
        precedence::verdict(rules),
        Verdict::NeverBlocked(_) | Verdict::Allowed { .. }
    );
    is_listed || exemption.is_some_and(|by| *by != ExemptReason::SignIn)
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn the_caller_is_unknown_behind_a_proxy_and_on_the_machine_itself() {
        let remote = IpAddr::from([203, 0, 113, 7]);
        let mut headers = HeaderMap::new();
        let device = DeviceView {
            name: "eth0".to_owned(),
            addresses: vec![remote],
            is_watched: true,
            seen_on: Vec::new(),
        };
        assert_eq!(
            blockable_caller_address(remote, &AddressRules::default(), &headers, &[]),
            Some(remote)
        );
        assert_eq!(
            blockable_caller_address(remote, &AddressRules::default(), &headers, &[device]),
            None
        );
        headers.insert("x-forwarded-for", HeaderValue::from_static("192.0.2.1"));
        assert_eq!(
            blockable_caller_address(remote, &AddressRules::default(), &headers, &[]),
            None
        );
    }

    #[test]
    fn a_session_alone_does_not_keep_an_address_open() {
        let allowed = AddressRules {
            allowed: Some(("203.0.113.0/24".parse().unwrap(), None)),
            ..AddressRules::default()
        };
        assert!(is_permanently_exempt(&allowed, Some(&ExemptReason::SignIn)));
        assert!(is_permanently_exempt(
            &AddressRules::default(),
            Some(&ExemptReason::Configuration)
        ));
        assert!(
            !is_permanently_exempt(&AddressRules::default(), Some(&ExemptReason::SignIn))
                && !is_permanently_exempt(&AddressRules::default(), None)
        );
    }
}
