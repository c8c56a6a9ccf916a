//! Describes each event about other sites in one plain sentence.

use engine_protocol::format_bytes;
use log_format::event::{
    PowerAtSiteSet, ServerLocation, ServerLocationSet, Site, SiteAllowlistSet, SiteDefined,
    SiteJudged, SitePointExpected, SitePointReceived, SiteRemoved, SiteRole, SourceServerSet,
};
use log_format::ids::HostId;

use crate::common::{counted, quoted_name};
use crate::inventory::server_phrase;

pub(crate) fn site_defined(defined: &SiteDefined) -> String {
    describe_site(&defined.site)
}

pub(crate) fn site_removed(removed: &SiteRemoved) -> String {
    format!("The site {} was removed.", quoted_name(&removed.site))
}

pub(crate) fn site_judged(judged: &SiteJudged) -> String {
    match &judged.problem {
        Some(problem) => {
            format!(
                "The site {} does not answer: {}.",
                quoted_name(&judged.site),
                quoted_name(&problem.detail)
            )
        }
        None => format!("The site {} answers again.", quoted_name(&judged.site)),
    }
}

pub(crate) fn site_point_expected(
    expected: &SitePointExpected,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "{} sends a recovery point to {}.",
        quoted_name(&expected.site),
        host_name(expected.place.host)
    )
}

pub(crate) fn site_point_received(received: &SitePointReceived) -> String {
    format!(
        "The recovery point {:.8} has arrived, in {}.",
        received.point.to_string(),
        format_bytes(received.bytes)
    )
}

pub(crate) fn source_server_set(set: &SourceServerSet) -> String {
    let server = set.settings.as_ref().map_or_else(
        || format!("The server {:.8}", set.server.to_string()),
        |source| quoted_name(&source.name),
    );
    format!(
        "{server} is {} at {}.",
        set.state.name(),
        quoted_name(&set.site)
    )
}

pub(crate) fn power_at_site_set(set: &PowerAtSiteSet) -> String {
    let verb = if set.is_on { "started" } else { "stopped" };
    format!(
        "{} was {verb} at {}.",
        quoted_name(&set.subject.name),
        quoted_name(&set.site)
    )
}

pub(crate) fn site_allowlist_set(set: &SiteAllowlistSet) -> String {
    format!(
        "The allowlist of {} has {}.",
        quoted_name(&set.site),
        counted(set.networks.len() as u64, "network")
    )
}

pub(crate) fn server_location_set(set: &ServerLocationSet) -> String {
    let what = match set.location {
        ServerLocation::AtSite => "runs at the site",
        ServerLocation::Returning(_) => "goes back to its source",
        ServerLocation::AtSource => "is with its source",
    };
    format!(
        "{} {what}, in the pairing with {}.",
        server_phrase(&set.subject),
        quoted_name(&set.site)
    )
}

fn describe_site(site: &Site) -> String {
    let what = match (&site.role, site.pin) {
        (SiteRole::Target(_), _) => "keeps replicas of this cluster",
        (SiteRole::Source(_), Some(_)) => "may replicate here",
        (SiteRole::Source(policy), None) if policy.invitation.is_some() => {
            "is invited to replicate here"
        }
        (SiteRole::Source(_), None) => "may no longer replicate here",
    };
    format!("The cluster {} {what}.", quoted_name(&site.name))
}
