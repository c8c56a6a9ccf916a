//! What confines the processes of a host, for `palisade doctor`.

use api::ports;
use api_types::List;
use api_types::cluster::{Guard, Process};
use cli::finding::{Finding, Health};
use config::Config;
use palisade::runtime::confinement;

/// What the kernel offers, and a line for each process if the host runs.
pub(super) fn findings(config: Option<&Config>) -> Vec<Finding> {
    let running = config.and_then(fetch_processes).unwrap_or_default();
    [kernel_finding(confinement::available_sandboxes())]
        .into_iter()
        .chain(running.iter().map(process_finding))
        .collect()
}

fn fetch_processes(config: &Config) -> Option<Vec<Process>> {
    super::read::<List<Process>>(config, &api_path!(LIST_PROCESSES)).map(|list| list.items)
}

fn kernel_finding(guards: [ports::SandboxState; 2]) -> Finding {
    let (health, detail) = match guards.map(|guard| guard == ports::SandboxState::InForce) {
        [true, true] => (Health::Good, "the kernel has seccomp and Landlock"),
        [true, false] => (
            Health::Limited,
            "the kernel has seccomp, but no Landlock: that needs Linux 5.19, with landlock in its option lsm",
        ),
        [false, _] => (
            Health::Limited,
            "the kernel has no seccomp filters, or a container forbids them",
        ),
    };
    Finding {
        subject: "sandbox",
        health,
        detail: detail.to_owned(),
    }
}

fn process_finding(process: &Process) -> Finding {
    let Process {
        name,
        id,
        capabilities,
        seccomp,
        landlock,
    } = process;
    let capability_list = if capabilities.is_empty() {
        "no capabilities".to_owned()
    } else {
        capabilities.join(", ")
    };
    let guards = [("seccomp", seccomp), ("Landlock", landlock)].into_iter();
    let guards = guards.filter_map(|(name, guard)| match guard {
        Guard::InForce => Some(name.to_owned()),
        Guard::Unavailable => Some(format!("no {name}")),
        Guard::Unused => None,
        Guard::Other(state) => Some(format!("{name} {state}")),
    });
    let is_limited = [seccomp, landlock].contains(&&Guard::Unavailable);
    Finding {
        subject: "process",
        health: if is_limited {
            Health::Limited
        } else {
            Health::Good
        },
        detail: format!(
            "{name} ({id}): {capability_list}; {}",
            guards.collect::<Vec<_>>().join(", ")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_guard_is_named_and_limits_the_process() {
        let view = |landlock| Process {
            name: "sensor eth0".to_owned(),
            id: 7,
            capabilities: Vec::new(),
            seccomp: Guard::InForce,
            landlock,
        };
        let findings = [Guard::InForce, Guard::Unavailable, Guard::Unused]
            .map(|guard| process_finding(&view(guard)));
        assert_eq!(
            findings.each_ref().map(|line| line.health),
            [Health::Good, Health::Limited, Health::Good]
        );
        assert_eq!(
            findings[1].detail,
            "sensor eth0 (7): no capabilities; seccomp, no Landlock"
        );
        assert_eq!(
            kernel_finding([
                ports::SandboxState::InForce,
                ports::SandboxState::Unavailable
            ])
            .health,
            Health::Limited
        );
    }
}
