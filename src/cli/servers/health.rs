//! Formats the health of a customer's or a host's servers as text.

use api_types::compute::Health;

use crate::print::counted;

/// Joins the counts that are not 0, each with its singular or plural.
pub(super) fn join_counts(counts: &[(u64, &str, &str)]) -> String {
    let nonzero = counts.iter().filter(|(count, ..)| *count > 0);
    Vec::from_iter(nonzero.map(|(count, singular, plural)| counted(*count, singular, plural)))
        .join(", ")
}

/// Lists the servers' problems, the worst first; if there are none, gives the state.
pub(crate) fn format_problems(health: &Health) -> String {
    let problems = join_counts(&[
        (health.down as u64, "down", "down"),
        (health.failing as u64, "failing", "failing"),
        (health.alerts as u64, "alert", "alerts"),
        (health.bad_calls, "bad call", "bad calls"),
    ]);
    if problems.is_empty() {
        health.state.to_string()
    } else {
        problems
    }
}

/// The numbers of phones and calls. Servers whose numbers are unknown may have more.
pub(crate) fn format_phones_and_calls(health: &Health) -> [String; 2] {
    [health.phones, health.calls].map(|count| match (health.unknown, count) {
        (0, _) => count.to_string(),
        (_, 0) => "unknown".to_owned(),
        _ => format!("at least {count}"),
    })
}

fn format_safety(health: &Health) -> String {
    let gaps = join_counts(&[
        (health.no_copy as u64, "has no replica", "have no replica"),
        (
            health.not_failing_over as u64,
            "does not fail over",
            "do not fail over",
        ),
        (health.no_backup as u64, "has no backup", "have no backup"),
    ]);
    match (health.safe, gaps.is_empty()) {
        (true, _) => "yes".to_owned(),
        (false, true) => "no: a recovery point or a backup is late".to_owned(),
        (false, false) => format!("no: {gaps}"),
    }
}

/// The rows of `show`; none without a server.
pub(crate) fn rows(health: &Health) -> Vec<(&'static str, String)> {
    if health.servers == 0 {
        return Vec::new();
    }
    let [phones, calls] = format_phones_and_calls(health);
    vec![
        ("health", format_problems(health)),
        (
            "running",
            format!(
                "{} of {}",
                health.running,
                counted(health.servers as u64, "server", "servers")
            ),
        ),
        ("phones", phones),
        (
            "cannot register",
            join_counts(&[(health.failing_accounts, "account", "accounts")]),
        ),
        ("calls", calls),
        ("safe", format_safety(health)),
    ]
}

#[cfg(test)]
mod tests {
    use api_types::compute::HealthState;

    use super::*;

    #[test]
    fn trouble_takes_the_place_of_the_state_and_unknown_is_not_zero() {
        let healthy = Health {
            state: HealthState::Ok,
            phones: 3,
            safe: true,
            ..Health::default()
        };
        assert_eq!(
            [format_problems(&healthy), format_safety(&healthy)],
            ["ok", "yes"]
        );
        assert_eq!(format_phones_and_calls(&healthy), ["3", "0"]);
        let troubled = Health {
            down: 1,
            alerts: 2,
            unknown: 1,
            no_copy: 2,
            safe: false,
            ..healthy
        };
        assert_eq!(
            [format_problems(&troubled), format_safety(&troubled)],
            ["1 down, 2 alerts", "no: 2 have no replica"]
        );
        assert_eq!(
            format_phones_and_calls(&troubled),
            ["at least 3", "unknown"]
        );
    }
}
