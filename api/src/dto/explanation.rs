//! Why an address is blocked, or why not.

use api_types::Time;
use api_types::cluster::OpenedHere;
use api_types::protection::{
    Allowance, Decision, Explanation, ListingFeed, Note, PassedCode, PassedStep, SparedNetwork,
};
use log_format::event::NoteObserved;
use log_format::ids::HostId;
use projections::model::ReadModels;
use projections::protection::precedence::{Passed, Step, Verdict};
use projections::protection::{AllowedRow, MAX_SHOWN, NoteRow, PanicOpened};

use super::attack::{attack, host_name};
use super::block::{BlockContext, BlockData, actor_name, address_text, block};
use super::endpoint::{EndpointLabel, own_server};
use super::known_sources::known_sources;
use super::shown;
use crate::ports::{ClusterView, ExemptNetwork, FeedListing};

/// Which feeds list an address.
#[derive(Debug)]
pub(crate) enum FeedListings {
    By(Vec<FeedListing>),
    /// Unknown: the cluster followed feeds at that time, but the log does not have their files.
    Forgotten,
}

fn passed_step(step: Step, why: &Passed) -> PassedStep {
    let (reason_code, ports) = match why {
        Passed::NotProtected => (PassedCode::NotProtected, None),
        Passed::OnNoList => (PassedCode::OnNoList, None),
        Passed::NoPortBlock => (PassedCode::NoPortBlock, None),
        Passed::OtherPorts(count) => (PassedCode::OtherPorts, Some(*count)),
        Passed::AroundPhones => (PassedCode::AroundPhones, None),
        Passed::NoBlock => (PassedCode::NoBlock, None),
        Passed::WeakerThanPermanent => (PassedCode::WeakerThanPermanent, None),
        Passed::NotPermanent => (PassedCode::NotPermanent, None),
        Passed::OnNoFeed => (PassedCode::OnNoFeed, None),
        Passed::OpenCountry => (PassedCode::OpenCountry, None),
        Passed::LocalFacts | Passed::Spared => (PassedCode::KnownSource, None),
    };
    PassedStep {
        step: step.name().into(),
        reason: why.to_string(),
        reason_code,
        ports,
    }
}

/// Converts an explanation for the API. `exemption` (the exempt network that holds the address) and
/// `listings` (the feeds that list it) come from this host, not from the log.
pub(crate) fn explanation(
    explanation: &projections::protection::Explanation<'_>,
    exemption: Option<ExemptNetwork>,
    listings: FeedListings,
    views: &ReadModels,
    context: BlockContext<'_>,
) -> Explanation {
    let name = |host: &HostId| host_name(*host, context.view);
    let passed = |(step, why): &(Step, Passed)| passed_step(*step, why);
    let attacks = explanation
        .attacks
        .iter()
        .map(|row| attack(row, context.view, &views.endpoints, &views.attack_context));
    let known_source_rows = explanation.known_sources.iter().take(MAX_SHOWN);
    let (decision, until) = decision(explanation.ruling.verdict);
    Explanation {
        address: explanation.address.to_string(),
        port: explanation.port,
        now: explanation.now.into(),
        as_of: views.applied().get(),
        sentence: sentence(explanation, exemption.as_ref(), &listings),
        decision,
        step: explanation.ruling.step.name().into(),
        passed: explanation.ruling.passed.iter().map(passed).collect(),
        until,
        mode: explanation.mode.name().into(),
        opened: explanation
            .local_facts
            .opened
            .as_ref()
            .map(|PanicOpened { since, by, note }| OpenedHere {
                since: since.map(Time::from),
                by: shown(by),
                note: note.as_note(),
            }),
        country: explanation
            .local_facts
            .country
            .map(|country| country.to_string()),
        blocks: explanation
            .blocks
            .iter()
            .map(|row| block(BlockData::from_row(row), context))
            .collect(),
        allowed: explanation
            .allowed
            .map(|(network, row)| allowance(network, row)),
        never_dropped_here: exemption.map(|ExemptNetwork { network, by }| SparedNetwork {
            network: address_text(network),
            reason: by.to_string(),
        }),
        feeds: match listings {
            FeedListings::By(listings) => Some(listings.into_iter().map(listing_feed).collect()),
            FeedListings::Forgotten => None,
        },
        attacks: attacks.collect(),
        attacks_total: explanation.attacks_total,
        hosts: explanation.hosts.iter().map(name).collect(),
        victims: explanation
            .victims
            .iter()
            .map(ToString::to_string)
            .collect(),
        notes: explanation
            .notes
            .iter()
            .map(|row| note(row, context.view))
            .collect(),
        notes_total: explanation.notes_total,
        server: explanation
            .server
            .map(|server| own_server(explanation.address, server)),
        system_name: EndpointLabel::new(explanation.system).name,
        standing: known_source_rows
            .map(|row| known_sources(row, &views.endpoints))
            .collect(),
        standing_total: explanation.known_sources.len(),
        customers: Vec::new(),
        behind: None,
    }
}

pub(crate) fn note(row: &NoteRow, view: &ClusterView) -> Note {
    let NoteRow {
        id,
        at,
        observed_at,
        host,
        noted,
    } = row;
    let NoteObserved {
        kind,
        source,
        source_port,
        victim,
        victim_port,
        attack,
        rule,
        account,
        user_agent,
        count,
        line,
    } = noted;
    Note {
        id: format!("{}-{}", id.index, id.ordinal),
        at: (*observed_at).into(),
        accepted_at: (*at).into(),
        kind: kind.name().into(),
        source: source.to_string(),
        source_port: *source_port,
        victim: victim.to_string(),
        victim_port: *victim_port,
        attack: attack.name().into(),
        rule: rule.map(|rule| rule.name().into()),
        account: shown(account),
        user_agent: shown(user_agent),
        count: *count,
        line: shown(line),
        host: host_name(*host, view),
        log_index: id.index.get(),
    }
}

/// The explanation for the whole cluster, then what is special about this host.
fn sentence(
    explanation: &projections::protection::Explanation<'_>,
    exemption: Option<&ExemptNetwork>,
    listings: &FeedListings,
) -> String {
    let cluster_sentence = explanation.sentence();
    match (exemption, listings) {
        (Some(ExemptNetwork { by, .. }), _) => {
            format!("{cluster_sentence} This host never blocks it because {by}.")
        }
        (None, FeedListings::Forgotten) => {
            format!("{cluster_sentence} The log does not have which feeds listed it at that time.")
        }
        (None, FeedListings::By(_)) => cluster_sentence,
    }
}

/// The decision, and when it expires.
fn decision(verdict: Verdict) -> (Decision, Option<Time>) {
    match verdict {
        Verdict::NeverBlocked(_) => (Decision::NeverBlock, None),
        Verdict::Allowed { network: _, until } => (Decision::Allowed, until.map(Time::from)),
        Verdict::Denied { network: _, until } => (Decision::Denied, until.map(Time::from)),
        Verdict::Blocked { until } => (Decision::Blocked, Some(until.into())),
        Verdict::SoftBlocked { until } => (Decision::SoftBlocked, Some(until.into())),
        Verdict::Free => (Decision::Free, None),
    }
}

fn listing_feed(
    FeedListing {
        feed,
        network,
        mode,
    }: FeedListing,
) -> ListingFeed {
    ListingFeed {
        feed: shown(&feed),
        network: address_text(network),
        mode: mode.name().into(),
    }
}

fn allowance(network: ipnet::IpNet, row: &AllowedRow) -> Allowance {
    let AllowedRow {
        since,
        until,
        by,
        note,
        log_index,
    } = row;
    Allowance {
        network: address_text(network),
        since: (*since).into(),
        until: until.map(Time::from),
        by: actor_name(by),
        note: note.as_note(),
        log_index: log_index.get(),
    }
}
