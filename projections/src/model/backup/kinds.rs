//! The present values in a backup of the cluster's state. The table of events says which kinds have
//! one.

use log_format::event::{
    BackupRule, DatasetDefined, DefaultsFollowed, DefaultsSet, Event, FailoverSet, Kind,
    NetworkReachSet, RepositoryDefined, RepositoryRemovalSet, ScheduleDefined,
};

use crate::model::views::ReadModels;

/// Builds the events that describe the current values. Events of other kinds among them are
/// ignored.
type PresentValue = fn(&ReadModels) -> Vec<Event>;

const PRESENT_VALUES: &[(Kind, PresentValue)] = &[
    // An upgrade opens some networks without an event.
    (Kind::NetworkReachSet, reach_rules),
    // Automatic denials expire in the log.
    (Kind::AddressDenied, automatic_denials),
    // A cluster that predates call records keeps none until a user chooses, and no event records
    // that.
    (Kind::CallRecordsSet, call_choices),
    (Kind::DatasetDefined, datasets),
    (Kind::RepositoryDefined, repositories),
    (Kind::RepositoryRemovalSet, removal_choices),
    (Kind::ScheduleDefined, schedules),
    (Kind::FailoverSet, failover_policies),
    (Kind::DefaultsSet, defaults),
    (Kind::DefaultsFollowed, following_schedules),
    (Kind::CustomerDescribed, descriptions),
    (Kind::ServerRemembered, granted_settings),
    (Kind::AcmeSet, certificate_setup),
    (Kind::CertificateChanged, certificate_setup),
];

pub(super) fn has_history(kind: Kind) -> bool {
    matches!(
        kind.backup(),
        BackupRule::History | BackupRule::HistoryAndPresent
    )
}

/// The present values of all kinds that have one, in the order of the table of events.
pub(super) fn present_values(views: &ReadModels) -> Vec<Event> {
    let mut events = Vec::new();
    for (kind, value) in PRESENT_VALUES {
        events.extend(
            value(views)
                .into_iter()
                .filter(|event| event.kind() == *kind),
        );
    }
    events.sort_by_key(Event::kind);
    events
}

fn granted_settings(views: &ReadModels) -> Vec<Event> {
    views.compute.servers().granted_settings_events()
}

fn certificate_setup(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .networks()
        .certificate_setup_events()
        .collect()
}

fn automatic_denials(views: &ReadModels) -> Vec<Event> {
    views
        .denylist
        .automatic_denials()
        .map(|denied| Event::Denylist(denied.into()))
        .collect()
}

fn call_choices(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .customers()
        .call_retention_events()
        .map(Event::from)
        .collect()
}

fn reach_rules(views: &ReadModels) -> Vec<Event> {
    let reach_events = views
        .compute
        .networks()
        .all()
        .map(|network| NetworkReachSet {
            name: network.name.clone(),
            reaches: views
                .compute
                .networks()
                .reach_rules_of_network(network)
                .to_vec(),
        });
    reach_events
        .filter(|set| !set.reaches.is_empty())
        .map(Event::from)
        .collect()
}

fn datasets(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .copies()
        .datasets()
        .map(|dataset| {
            DatasetDefined {
                dataset: dataset.clone(),
            }
            .into()
        })
        .collect()
}

fn repositories(views: &ReadModels) -> Vec<Event> {
    let defined = views
        .compute
        .copies()
        .repositories()
        .map(|(dataset, state)| {
            RepositoryDefined {
                dataset: dataset.clone(),
                repository: state.repository.clone(),
            }
            .into()
        });
    defined.collect()
}

fn removal_choices(views: &ReadModels) -> Vec<Event> {
    let protected = views
        .compute
        .copies()
        .repositories()
        .filter(|(_, state)| state.never_deletes);
    protected
        .map(|(dataset, _)| {
            RepositoryRemovalSet {
                dataset: dataset.clone(),
                never_deletes: true,
            }
            .into()
        })
        .collect()
}

fn schedules(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .copies()
        .plans()
        .map(|plan| {
            ScheduleDefined {
                schedule: plan.schedule.clone(),
            }
            .into()
        })
        .collect()
}

fn failover_policies(views: &ReadModels) -> Vec<Event> {
    let replicating = views
        .compute
        .copies()
        .plans()
        .filter(|plan| plan.is_replication());
    replicating
        .map(|plan| {
            FailoverSet {
                schedule: plan.schedule.name.clone(),
                policy: plan.failover,
            }
            .into()
        })
        .collect()
}

fn defaults(views: &ReadModels) -> Vec<Event> {
    Vec::from_iter(views.compute.copies().defaults().map(|defaults| {
        DefaultsSet {
            defaults: defaults.clone(),
        }
        .into()
    }))
}

fn following_schedules(views: &ReadModels) -> Vec<Event> {
    let following = views
        .compute
        .copies()
        .plans()
        .filter(|plan| plan.follows_defaults);
    following
        .map(|plan| {
            DefaultsFollowed {
                schedule: plan.schedule.name.clone(),
                is_following: true,
            }
            .into()
        })
        .collect()
}

fn descriptions(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .customers()
        .descriptions()
        .cloned()
        .map(Event::from)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_a_present_value_if_its_row_says_so() {
        for kind in Kind::ALL {
            let is_promised = matches!(
                kind.backup(),
                BackupRule::Present | BackupRule::HistoryAndPresent
            );
            let values = PRESENT_VALUES.iter().filter(|(of, _)| *of == kind);
            assert_eq!(values.count(), usize::from(is_promised), "{kind:?}");
        }
    }
}
