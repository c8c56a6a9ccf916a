//! `--switch-off`: makes the last pass, starts the server on trial, and then either powers the old
//! machine off or returns it to service. docs/internals/transfers.md says what state each
//! interruption leaves.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it waits, and takes signals"
)]

use std::io::{self, Write};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use api_types::compute::{
    PatchServer, Point, PostServerSnapshot, PostServerStop, Server, StartedTask,
};
use tokio::signal::unix::{SignalKind, signal};

use super::guard::{Guard, SERVER_START_TIMEOUT, Secrets, shared_address};
use super::old_machine::OldMachine;
use super::passes::{MigrationSource, advice_for_silent_copy};
use super::script::GUARD_FOLDER;
use super::survey::advice_for_lost_mount;
use super::trial::{Finding, Trial};
use super::{Import, placement};
use crate::compute::{display, submit, submit_empty};
use crate::failover::switch;
use crate::print::{self, escape_for_terminal};
use crate::requests::{send, send_empty};
use crate::servers::exec;
use crate::table::all_pages;
use crate::tasks;
use crate::{Failure, Host, output};

/// The label of the snapshot that gets a restore test before the switch, and is then removed.
const TEST_LABEL: &str = "before-switch";
/// The base time that a server gets for its first answer. Three times the duration of its restore
/// test is added.
const MIN_BOOT_TIME: Duration = Duration::from_secs(30);
const MAX_BOOT_TIME: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// An old machine notices within this time that its server is on the network. After that, it
/// returns to service sooner if the trial fails.
const DETECTION_TIME: Duration = Duration::from_secs(3);
/// The grace period for stopping a server after a failed trial. It is short, since what the server
/// has written is of no use, and the phones are waiting.
const GRACE_SECONDS: u32 = 5;
/// How long an old machine may take to resume service or to go silent, once it has been told to.
const OLD_MACHINE_TIMEOUT: Duration = Duration::from_secs(60);
/// The exit code of a program that Ctrl-C has ended.
const INTERRUPTED_EXIT_CODE: i32 = 130;

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

struct Switch<'a> {
    host: &'a Host,
    server: &'a Server,
    source: MigrationSource<'a>,
}

/// Moves the phones to a server that has just had a pass from this source.
pub(super) fn run(
    arguments: &Import,
    server: &Server,
    source: &MigrationSource<'_>,
) -> Result<(), Failure> {
    let host = &arguments.host;
    let boot_limit = run_restore_test(host, server, source)?;
    // Make one more pass first, so that little is left for the last one, during which the phones
    // have no service.
    let source = source.inspect_again()?;
    let switch = Switch {
        host,
        server,
        source,
    };
    switch.copy_changes(None)?;
    listen_for_signals()?;
    switch.print_recovery_advice();
    let guard = switch
        .last_pass()
        .map_err(|reason| switch.await_return(&reason))?;
    if arguments.no_start {
        guard.switch_off().map_err(|reason| {
            anyhow!(
                "{}: {reason}; see whether it serves",
                switch.old_machine_name()
            )
        })?;
        return switch.await_silence();
    }
    let handed_over = guard.hand_over();
    let is_reachable = handed_over
        .as_ref()
        .map_or(!guard.shares_address, |is_reachable| *is_reachable);
    drop(guard);
    let hand_over_result =
        handed_over.map_err(|reason| format!("{}: {reason}", switch.old_machine_name()));
    match hand_over_result.and_then(|_| switch.start_and_judge_server(boot_limit)) {
        Ok(()) => switch.power_off_old_machine(is_reachable),
        Err(reason) => Err(switch.roll_back(&reason, is_reachable)),
    }
}

/// Finishes a switch whose command was interrupted during the server's trial. It stops nothing,
/// since the server may have been in service for a long time.
pub(super) fn resume(arguments: &Import, server: &Server, old: &OldMachine) -> Result<(), Failure> {
    let host = &arguments.host;
    let name = escape_for_terminal(&server.name);
    let advice = format!(
        "run `palisade server stop {name}`, after which a waiting old machine serves again"
    );
    let boot_limit = has_health_check(server).then_some(MAX_BOOT_TIME);
    await_trial_verdict(host, server, Trial::new(boot_limit, true))
        .map_err(|reason| anyhow!("{reason}; {advice}"))?;
    let has_signalled = placement::addresses_of(server)
        .into_iter()
        .any(|address| address.is_ipv4() && signal_switch_off(host, server, address));
    if !has_signalled && old.send_guard_command("off").is_err() {
        let finding = format!("{name} serves, and no old machine waits for it");
        return Err(Failure::Refused(format!(
            "{finding}; a further pass needs `palisade server stop {name}` first"
        )));
    }
    println!(
        "{name} serves, and {} was told to switch off; keep it off",
        old.name()
    );
    Ok(())
}

fn has_health_check(server: &Server) -> bool {
    !["auto", "off"].contains(&server.check.as_str())
}

/// Gives the server the health check that its old machine passes, and boots a copy of it in
/// isolation. Returns how long the server may take to its first answer; `None` if it has no check.
fn run_restore_test(
    host: &Host,
    server: &Server,
    source: &MigrationSource<'_>,
) -> Result<Option<Duration>, Failure> {
    let sip = if server.check == "auto" {
        source.facts.sip
    } else {
        None
    };
    match sip {
        Some(sip) => submit(
            host,
            &api_change!(CHANGE_SERVER, server.name),
            &PatchServer {
                check: Some(sip.health_check()),
                ..PatchServer::default()
            },
        )?,
        None if has_health_check(server) => {}
        None => return Ok(None),
    }
    let find_snapshot = || {
        let points: Vec<Point> = all_pages(host, &api_path!(LIST_SERVER_POINTS, server.name), "")?;
        Ok::<_, Failure>(
            points
                .into_iter()
                .find(|point| point.keeper.as_deref() == Some(TEST_LABEL)),
        )
    };
    let remove_snapshot = || {
        submit_empty(
            host,
            &api_change!(REMOVE_SERVER_SNAPSHOT, server.name, TEST_LABEL),
        )
    };
    let finish =
        |started: StartedTask| tasks::wait_until_task_ends(host, &started.task.unwrap_or_default());
    if find_snapshot()?.is_some() {
        remove_snapshot()?;
    }
    finish(send(
        host,
        &api_change!(TAKE_SERVER_SNAPSHOT, server.name),
        &PostServerSnapshot {
            label: TEST_LABEL.to_owned(),
        },
    )?)?;
    let point = find_snapshot()?.context("the snapshot for the restore test is gone")?;
    let task = send_empty(host, &api_change!(CHECK_POINT, point.id)).and_then(finish);
    // A failure is ignored, since the next switch removes a leftover snapshot.
    drop(remove_snapshot());
    let advice = advice_for_silent_copy(&escape_for_terminal(&server.name));
    let task =
        task.map_err(|failure| Failure::Refused(format!("{}; {advice}", describe(&failure))))?;
    if task.answers_sip != Some(true) {
        return Err(Failure::Refused(advice));
    }
    switch::print_restore_test_result(&task);
    Ok(Some(MAX_BOOT_TIME.min(
        MIN_BOOT_TIME + 3 * Duration::from_millis(task.duration_ms),
    )))
}

impl Switch<'_> {
    fn old_machine_name(&self) -> String {
        self.source.old.name()
    }

    fn server_name(&self) -> String {
        escape_for_terminal(&self.server.name)
    }

    /// Prints in advance what to do if this command is killed.
    fn print_recovery_advice(&self) {
        let old = self.old_machine_name();
        let name = self.server_name();
        let next_step = match shared_address(&self.source.facts, self.server) {
            Some(_) => format!("{old} then serves again by itself"),
            None => format!("then run `touch {GUARD_FOLDER}/back` on {old}, unless that serves"),
        };
        print_line(&format!(
            "the switch begins. If this command is cut off while {name} runs, repeat it to finish the move. To \
             go back instead, run `palisade server stop {name}`; {next_step}"
        ));
    }

    /// Makes a pass with the machine's changes. `closed_port` is a port on which nothing may listen
    /// any more.
    fn copy_changes(&self, closed_port: Option<u16>) -> Result<(), Failure> {
        let (files, changes) = self.source.compare(self.host, &self.server.name)?;
        let old = self.old_machine_name();
        if let Some(port) = closed_port.filter(|port| files.state.listens_on(*port)) {
            return Err(anyhow!(
                "{old} still listens for SIP on port {port}; stop that program yourself"
            )
            .into());
        }
        if !files.has("/etc/passwd") {
            return Err(anyhow!("{old} lists no /etc/passwd, so it shows no whole system").into());
        }
        let lost = changes.lost_mounts.iter().map(|folder| {
            escape_for_terminal(&format!(
                "{folder} is no longer mounted on {old}; {}",
                advice_for_lost_mount(folder)
            ))
        });
        if !changes.lost_mounts.is_empty() {
            return Err(anyhow!(Vec::from_iter(lost).join(". ")).into());
        }
        let (_, summary) = self
            .source
            .copy_files(self.host, &self.server.name, changes)?;
        print_line(&summary);
        Ok(())
    }

    /// Stops the machine's services and copies the last changes. After an error, the services start
    /// again.
    fn last_pass(&self) -> Result<Guard, String> {
        let MigrationSource { old, facts, .. } = &self.source;
        let waves = facts.units.stop_order(&facts.sip_processes()).waves;
        let guard =
            Guard::start(old, facts, self.server, &waves).map_err(|error| error.to_string())?;
        let stopped = guard.await_stop(&is_interrupted);
        require_no_signal()?;
        stopped.map_err(|reason| format!("{}: {reason}", self.old_machine_name()))?;
        print_line(&format!(
            "stopped the services of {}",
            self.old_machine_name()
        ));
        let copy_result = self.copy_changes(facts.sip.map(|sip| sip.port()));
        require_no_signal()?;
        copy_result
            .map(|()| guard)
            .map_err(|failure| describe(&failure))
    }

    fn start_and_judge_server(&self, boot_limit: Option<Duration>) -> Result<(), String> {
        print_line(&format!(
            "{} waits, and {} starts",
            self.old_machine_name(),
            self.server_name()
        ));
        let request = api_change!(START_SERVER, self.server.name);
        submit_empty(self.host, &request).map_err(|failure| describe(&failure))?;
        await_trial_verdict(
            self.host,
            self.server,
            Trial::new(boot_limit, self.source.facts.default_route.is_some()),
        )
    }

    fn power_off_old_machine(&self, is_reachable: bool) -> Result<(), Failure> {
        let old = self.old_machine_name();
        if let Ok(server) = placement::read_server(self.host, &self.server.name) {
            output::push("servers", &server);
            print_line(&format!(
                "{}, and has passed its health check",
                display::format_location(&server)
            ));
        }
        if is_reachable && self.source.old.send_guard_command("off").is_ok() {
            return self.await_silence();
        }
        let address = shared_address(&self.source.facts, self.server);
        if address.is_some_and(|address| signal_switch_off(self.host, self.server, address)) {
            print_line(&format!(
                "{old} was told to switch off, and answers no more; keep it off"
            ));
            return Ok(());
        }
        let name = self.server_name();
        let advice = "power it off now, or it may return to the network";
        Err(
            anyhow!("{name} serves, but {old} has not confirmed that it switches off; {advice}")
                .into(),
        )
    }

    fn await_silence(&self) -> Result<(), Failure> {
        let began = Instant::now();
        while self.source.old.poll_state().is_some() {
            if began.elapsed() > OLD_MACHINE_TIMEOUT {
                return Err(anyhow!(
                    "{} still answers a minute after it was told to switch off",
                    self.old_machine_name()
                )
                .into());
            }
            thread::sleep(POLL_INTERVAL);
        }
        print_line(&format!(
            "{} was told to switch off, and answers no more; keep it off",
            self.old_machine_name()
        ));
        Ok(())
    }

    /// Stops the server, which makes the old machine return to service.
    fn roll_back(&self, reason: &str, is_reachable: bool) -> Failure {
        let name = self.server_name();
        print_line(&format!(
            "{reason}; so {name} stops, and {} returns",
            self.old_machine_name()
        ));
        let form = PostServerStop {
            grace_seconds: Some(GRACE_SECONDS),
            ..PostServerStop::default()
        };
        let stopped = submit(
            self.host,
            &api_change!(STOP_SERVER, self.server.name),
            &form,
        )
        .and_then(|()| display::wait_until_settled(self.host, &self.server.name));
        if let Err(failure) = stopped {
            let advice = format!(
                "{} returns only after `palisade server stop {name}`",
                self.old_machine_name()
            );
            return anyhow!(
                "{reason}. {name} could not be stopped: {}; {advice}",
                describe(&failure)
            )
            .into();
        }
        if is_reachable {
            // Ignore a failure here: `await_return` then tells the user what to do.
            drop(self.source.old.send_guard_command("back"));
        }
        self.await_return(reason)
    }

    /// Waits for the old machine to return to service. Returns the command's failure, which
    /// includes the machine's state.
    fn await_return(&self, reason: &str) -> Failure {
        let old = self.old_machine_name();
        let port = self.source.facts.sip.map(|sip| sip.port());
        let began = Instant::now();
        while began.elapsed() < SERVER_START_TIMEOUT + OLD_MACHINE_TIMEOUT {
            let state = self
                .source
                .old
                .poll_state()
                .filter(|state| !state.has_guard);
            if state.is_some_and(|state| port.is_none_or(|port| state.listens_on(port))) {
                // Ctrl-C also ends ssh, and that may have been noticed first.
                let reason = require_no_signal()
                    .err()
                    .unwrap_or_else(|| reason.to_owned());
                return anyhow!(
                    "{reason}. The services of {old} are started again, and {} is stopped",
                    self.server_name()
                )
                .into();
            }
            thread::sleep(POLL_INTERVAL);
        }
        let advice = format!("run `touch {GUARD_FOLDER}/back` on its console, or reboot it");
        anyhow!(
            "{reason}. {} is stopped, and {old} was not seen to serve again; {advice}",
            self.server_name()
        )
        .into()
    }
}

/// Polls a server until it has passed or failed its trial.
fn await_trial_verdict(host: &Host, server: &Server, mut trial: Trial) -> Result<(), String> {
    let name = escape_for_terminal(&server.name);
    let began = Instant::now();
    let mut booted_at = None;
    let mut has_asked_for_call = false;
    loop {
        let finding = placement::read_server(host, &server.name)
            .map_or(Finding::Absent, |server| Finding::of(&server));
        if finding != Finding::Absent
            && booted_at.get_or_insert_with(Instant::now).elapsed() >= DETECTION_TIME
        {
            require_no_signal()?;
        }
        match trial.record_finding(finding, began.elapsed()) {
            Some(Ok(())) if !is_interrupted() => return Ok(()),
            Some(Err(missing)) => {
                return Err(format!(
                    "{} s after its start, {name} {missing}",
                    began.elapsed().as_secs()
                ));
            }
            Some(Ok(())) | None => {}
        }
        if finding == Finding::Nearby && !std::mem::replace(&mut has_asked_for_call, true) {
            print_line(&format!(
                "{name} answers no unknown source, so a phone must show that it serves; make a call now"
            ));
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Makes the server signal the guard to power the old machine off. Returns whether the machine was
/// seen to do so.
fn signal_switch_off(host: &Host, server: &Server, address: IpAddr) -> bool {
    exec::run_script(
        host,
        &server.name,
        &Secrets::of(server).switch_off_script(address),
    )
    .is_ok()
}

/// Installs signal handlers: the first signal rolls the switch back, and only a second one ends the
/// command.
fn listen_for_signals() -> Result<(), Failure> {
    let listen = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let _runtime_guard = runtime.enter();
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let mut hangup = signal(SignalKind::hangup())?;
        let wait = async move {
            loop {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                    // A terminal that closes may send this twice.
                    _ = hangup.recv() => {
                        IS_INTERRUPTED.store(true, Ordering::Relaxed);
                        continue;
                    }
                }
                if IS_INTERRUPTED.swap(true, Ordering::Relaxed) {
                    std::process::exit(INTERRUPTED_EXIT_CODE);
                }
            }
        };
        thread::Builder::new().spawn(move || runtime.block_on(wait))
    };
    Ok(listen().map(drop).context("listen for signals")?)
}

fn is_interrupted() -> bool {
    IS_INTERRUPTED.load(Ordering::Relaxed)
}

fn require_no_signal() -> Result<(), String> {
    if is_interrupted() {
        Err("the switch was interrupted".to_owned())
    } else {
        Ok(())
    }
}

fn describe(failure: &Failure) -> String {
    if let Failure::Failed(error) = failure {
        format!("{error:#}")
    } else {
        failure.to_string()
    }
}

/// Prints a line. Unlike `println!`, it does not abort the switch if standard output is closed.
fn print_line(line: &str) {
    if output::is_json() {
        _ = writeln!(io::stderr(), "{line}")
    } else {
        print::try_line(format_args!("{line}"))
    }
}
