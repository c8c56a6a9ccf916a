//! The units of an old machine's systemd, and the order in which they are stopped.

use std::collections::{BTreeMap, BTreeSet};

/// The units that keep running until the machine is off: remote login, the network, the disks and
/// the system below them. Names are compared without type and instance.
const KEPT_UNITS: &str = "ssh sshd dropbear dbus dbus-broker polkit getty serial-getty console-getty container-getty \
                    networking network ifup NetworkManager dhcpcd dhclient wpa_supplicant firewalld auditd \
                    openvpn openvpn-client openvpn-server strongswan strongswan-starter ipsec tailscaled zerotier-one \
                    qemu-guest-agent sssd nslcd winbind iscsid multipathd mdmonitor dm-event rpcbind rpc-statd";
/// The name prefixes of further units that keep running.
const KEPT_UNIT_PREFIXES: [&str; 4] = ["systemd-", "sshd-", "sssd-", "lvm2-"];
/// The database units. They are stopped last, since other units seldom declare that they need them.
const DATABASES: [&str; 7] = [
    "mariadb",
    "mysql",
    "mysqld",
    "postgresql",
    "redis",
    "redis-server",
    "mongod",
];
/// The units that can stop and start a PBX even if it was restarted by hand, and so runs in a login
/// session.
const PBX_UNITS: [&str; 2] = ["freepbx.service", "asterisk.service"];

#[derive(Debug, Default)]
pub(super) struct Units {
    /// The units read so far. systemd prints a unit's properties in any order, followed by an empty
    /// line.
    units: Vec<Unit>,
    /// The parts of the path of each process's control group.
    control_groups: BTreeMap<u32, Vec<String>>,
    /// The shell of this connection, and the programs that provide file systems.
    kept_processes: BTreeSet<u32>,
    login_user: String,
}

#[derive(Debug, Default)]
struct Unit {
    name: String,
    is_active: bool,
    refuses_stop: bool,
    after: Vec<String>,
}

/// What a switch stops.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct StopOrder {
    /// The units in groups, each of which has stopped before the next begins. A unit comes before
    /// the units that it needs.
    pub(super) waves: Vec<Vec<String>>,
    /// The processes that listen for SIP, and that none of these units stops.
    pub(super) loose_processes: Vec<u32>,
}

impl Units {
    /// Parses a line of output from `scripts/facts.sh`.
    pub(super) fn read(&mut self, words: &[&str]) {
        match *words {
            ["unit"] => self.units.push(Unit::default()),
            ["unit", first, ref more @ ..] => self.read_property(first, more),
            ["login", process, user] => {
                self.kept_processes.extend(process.parse::<u32>());
                self.login_user = user.to_owned();
            }
            ["process", line] => _ = self.read_group(line),
            _ => {}
        }
    }

    fn read_property(&mut self, first: &str, more: &[&str]) {
        if self.units.is_empty() {
            self.units.push(Unit::default());
        }
        let Some(unit) = self.units.last_mut() else {
            return;
        };
        match first.split_once('=') {
            Some(("Id", name)) => unit.name = name.to_owned(),
            Some(("ActiveState", state)) => unit.is_active = state == "active",
            Some(("RefuseManualStop", answer)) => unit.refuses_stop = answer == "yes",
            Some(("After", name)) => {
                unit.after = [name].iter().chain(more).map(ToString::to_string).collect()
            }
            _ => {}
        }
    }

    /// Reads a line such as `/proc/12/cgroup:0::/system.slice/cron.service`.
    fn read_group(&mut self, line: &str) -> Option<()> {
        let process = line.split('/').nth(2)?.parse().ok()?;
        let path = line.splitn(4, ':').nth(3)?;
        self.control_groups
            .entry(process)
            .or_default()
            .extend(path.split('/').map(str::to_owned));
        Some(())
    }

    pub(super) fn keep_process(&mut self, process: u32) {
        self.kept_processes.insert(process);
    }

    pub(super) fn is_active(&self, name: &str) -> bool {
        self.units
            .iter()
            .any(|unit| unit.name == name && unit.is_active)
    }

    /// The scopes with processes, without login sessions. systemd could not start one again.
    pub(super) fn scopes(&self) -> BTreeSet<&str> {
        let outermost = self.control_groups.values().filter_map(|parts| {
            if self.unit_in(parts).is_some() {
                return None;
            }
            parts.iter().rfind(|part| part.ends_with(".scope"))
        });
        let names = outermost.map(String::as_str);
        names
            .filter(|name| *name != "init.scope" && !name.starts_with("session-"))
            .collect()
    }

    fn unit_in(&self, group: &[String]) -> Option<&Unit> {
        let mut services = group.iter().filter(|part| part.ends_with(".service"));
        services.find_map(|part| self.units.iter().find(|unit| unit.name == *part))
    }

    fn unit_of(&self, process: u32) -> Option<&Unit> {
        self.unit_in(self.control_groups.get(&process)?)
    }

    /// The services with processes, whatever their type and state, that may be stopped.
    fn stoppable_services(&self) -> BTreeSet<&str> {
        let mut names = BTreeSet::new();
        for group in self.control_groups.values() {
            let Some(unit) = self.unit_in(group).filter(|unit| unit.may_stop()) else {
                continue;
            };
            // A user's manager counts only if it runs a service of that user.
            let is_users_service =
                |part: &String| part.ends_with(".service") && *part != unit.name && !is_kept(part);
            if unit_stem(&unit.name) != "user" || group.iter().any(is_users_service) {
                names.insert(unit.name.as_str());
            }
        }
        names.remove(format!("user@{}.service", self.login_user).as_str());
        for unit in self
            .kept_processes
            .iter()
            .filter_map(|process| self.unit_of(*process))
        {
            names.remove(unit.name.as_str());
        }
        names
    }

    /// Orders the units: first those that could restart a service, then the PBX, the other
    /// services, and the databases.
    pub(super) fn stop_order(&self, sip_processes: &BTreeSet<u32>) -> StopOrder {
        let mut services = self.stoppable_services();
        let mut pbx_units = BTreeSet::new();
        let mut loose_processes = Vec::new();
        for process in sip_processes {
            let holder = self.unit_of(*process).map(|unit| unit.name.as_str());
            let holder = holder.filter(|name| services.contains(name));
            match holder.or_else(|| PBX_UNITS.into_iter().find(|name| self.is_active(name))) {
                Some(name) => _ = pbx_units.insert(name),
                None => loose_processes.push(*process),
            }
        }
        services.extend(&pbx_units);
        let needs = BTreeMap::from_iter(
            services
                .iter()
                .map(|name| (*name, self.dependencies_of(name, &services))),
        );
        let is_database = |name: &str| DATABASES.contains(&unit_stem(name));
        // Wave 1 is the PBX and what needs it, wave 3 the databases and what they need.
        let wave_of = |name: &str, needed: &BTreeSet<&str>| {
            if pbx_units.contains(name) || !needed.is_disjoint(&pbx_units) {
                1
            } else if is_database(name)
                || needs.iter().any(|(dependent, dependencies)| {
                    is_database(dependent) && dependencies.contains(name)
                })
            {
                3
            } else {
                2
            }
        };
        let mut sorted = Vec::from_iter(&needs);
        sorted.sort_by_key(|(_, needed)| std::cmp::Reverse(needed.len()));
        let is_trigger =
            |unit: &&Unit| unit.is_active && unit.may_stop() && !unit.name.ends_with(".service");
        let mut waves = vec![
            self.units
                .iter()
                .filter(is_trigger)
                .map(|unit| unit.name.clone())
                .collect(),
        ];
        for wave in 1..=3 {
            let members = sorted
                .iter()
                .filter(|(name, needed)| wave_of(name, needed) == wave);
            waves.push(Vec::from_iter(members.map(|(name, _)| (**name).to_owned())));
        }
        waves.retain(|wave| !wave.is_empty());
        StopOrder {
            waves,
            loose_processes,
        }
    }

    /// The units in `among` that start before the unit `name`, directly or through other units.
    fn dependencies_of<'a>(&'a self, name: &'a str, among: &BTreeSet<&str>) -> BTreeSet<&'a str> {
        let mut found = BTreeSet::new();
        let mut to_visit = vec![name];
        while let Some(next) = to_visit.pop() {
            let earlier = self
                .units
                .iter()
                .filter(|unit| unit.name == next)
                .flat_map(|unit| &unit.after);
            to_visit.extend(
                earlier
                    .map(String::as_str)
                    .filter(|name| found.insert(*name)),
            );
        }
        found.retain(|name| among.contains(name));
        found
    }
}

impl Unit {
    fn may_stop(&self) -> bool {
        !self.refuses_stop && !is_kept(&self.name)
    }
}

fn is_kept(name: &str) -> bool {
    KEPT_UNITS
        .split_whitespace()
        .any(|kept| kept == unit_stem(name))
        || KEPT_UNIT_PREFIXES
            .iter()
            .any(|start| name.starts_with(start))
}

/// A unit's name without its type and its instance.
fn unit_stem(name: &str) -> &str {
    let without_type = name.rsplit_once('.').map_or(name, |(start, _)| start);
    without_type.split('@').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As FreePBX's installer leaves a machine: its unit has exited, and Asterisk is process 20.
    const FREEPBX: [(&str, &str, Option<u32>); 11] = [
        ("freepbx.service", "mariadb.service", Some(20)),
        ("mariadb.service", "rsyslog.service", Some(21)),
        ("rsyslog.service", "", Some(22)),
        ("apache2.service", "", Some(23)),
        ("fail2ban.service", "nftables.service", Some(24)),
        ("nftables.service", "apache2.service", None),
        ("ssh.service", "", Some(25)),
        ("sshguard.service", "", Some(26)),
        ("wallboard.service", "freepbx.service", Some(27)),
        ("phpsessionclean.timer", "", None),
        ("systemd-journald.socket", "", None),
    ];

    #[test]
    fn every_unit_with_processes_stops_before_those_that_it_needs() {
        let order = units(&FREEPBX, "").stop_order(&[20].into());
        let waves = Vec::from_iter(
            order
                .waves
                .iter()
                .map(|wave| wave.join(" ").replace(".service", "")),
        );
        assert_eq!(
            waves,
            [
                "phpsessionclean.timer",
                "wallboard freepbx",
                "fail2ban apache2 sshguard",
                "mariadb rsyslog"
            ]
        );
        assert!(order.loose_processes.is_empty());
    }

    #[test]
    fn a_pbx_in_a_login_session_needs_a_unit_that_can_start_it_again() {
        let session = "process /proc/30/cgroup:0::/user.slice/user-0.slice/session-4.scope";
        let with_unit = units(&[("freepbx.service", "", None)], session).stop_order(&[30].into());
        assert_eq!(with_unit.waves, [["freepbx.service"]]);
        assert_eq!(
            units(&[], session).stop_order(&[30].into()).loose_processes,
            [30]
        );
    }

    #[test]
    fn the_way_in_and_an_idle_manager_of_a_user_run_on() {
        let list = [
            ("tunnel.service", "", Some(9)),
            ("user@7.service", "", None),
            ("user@8.service", "", None),
        ];
        let more = "login 9 0\nprocess /proc/10/cgroup:0::/user.slice/user@7.service/init.scope\n\
                    process /proc/11/cgroup:1:name=systemd:/user.slice/user@8.service/app.slice/dialer.service\n\
                    process /proc/12/cgroup:0::/system.slice/run-1.scope";
        let units = units(&list, more);
        assert_eq!(
            units.stop_order(&BTreeSet::new()).waves,
            [["user@8.service"]]
        );
        assert_eq!(units.scopes(), ["run-1.scope"].into());
    }

    fn units(list: &[(&str, &str, Option<u32>)], more: &str) -> Units {
        let mut text = more.to_owned();
        for (name, after, process) in list {
            text.push_str(&format!(
                "\nunit After={after}\nunit Id={name}\nunit ActiveState=active\nunit"
            ));
            text.extend(
                process.map(|id| format!("\nprocess /proc/{id}/cgroup:0::/system.slice/{name}")),
            );
        }
        let mut units = Units::default();
        for line in text.lines() {
            units.read(&Vec::from_iter(line.split_whitespace()));
        }
        units
    }
}
