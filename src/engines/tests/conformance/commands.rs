//! Commands in a container, its output, and its snapshot hook.

use std::fs;
use std::io::Write;
use std::process::Command;

use engine_protocol::session::{Exec, Frame, SessionRequest, TerminalSize};
use engine_protocol::{EngineRequest, EngineResponse};
use log_format::event::ProblemCode::{EngineFailed, Invalid, Missing};
use log_format::event::{Problem, StoreKind};

use crate::host::{
    Host, POOL, epoch_token, make_template, point, require_root, server, wait_until,
};
use crate::session::{Session, script_request};

const HOOK: &str = "/etc/palisade/snapshot-hook";

#[test]
fn a_command_runs_inside_its_container_and_ends_with_its_session() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.refuses_session(script_request(1, "true"), Invalid, "does not run");
    host.refuses_session(script_request(2, "true"), Missing, "no volume");
    // The monitor of a container without a bridge is in another network namespace than the service.
    let mut isolated = host.definition(1);
    isolated.isolate();
    host.ok(EngineRequest::Start(epoch_token(1), isolated));

    streams_and_exit_codes_pass_through(&host);
    a_user_gets_its_ids_groups_and_variables(&host);
    a_terminal_has_job_control_and_a_size(&host);
    a_cut_ends_the_command_but_a_normal_end_leaves_daemons(&host);

    let abandoned = host
        .open_session(script_request(1, "echo ready; exec sleep 7004"))
        .unwrap();
    abandoned.read_until("ready");
    host.kill_service();
    // This descriptor stays open in the next service, which must not pass it on.
    let inherited = rustix::io::dup(fs::File::open("/dev/null").unwrap()).unwrap();
    host.start_engine_service(&[]);
    drop(inherited);
    wait_until("the next service ends the command", || {
        !is_running_in_container(&host, "sleep 7004")
    });
    a_command_is_confined_like_the_first_process(&host);

    let stopped = host
        .open_session(script_request(1, "echo ready; exec sleep 7005"))
        .unwrap();
    stopped.read_until("ready");
    host.stop(1, 0);
    assert_eq!(stopped.finish().end, Ok(137));

    std::thread::scope(|scope| {
        scope.spawn(|| host.execute(EngineRequest::TestBoot(epoch_token(1), host.definition(1))));
        let is_refused = |problem: Problem| problem.detail.contains("only for a restore test");
        wait_until("a test boot refuses commands", || {
            host.open_session(script_request(1, "true"))
                .is_err_and(is_refused)
        });
        host.ok(EngineRequest::Wipe(epoch_token(1)));
    });
}

fn streams_and_exit_codes_pass_through(host: &Host) {
    let bytes: Vec<u8> = (0..1_000_000_u32)
        .map(|number| (number % 257) as u8)
        .collect();
    let echoed = host.run_session(
        script_request(1, "cat; echo oops >/dev/stderr; exit 7"),
        &bytes,
    );
    assert!(echoed.data == bytes);
    assert_eq!((echoed.errors, echoed.end), (b"oops\n".to_vec(), Ok(7)));
    assert_eq!(
        host.run_session(script_request(1, "kill -TERM $$"), &bytes)
            .end,
        Ok(143)
    );
    for (program, code, expected_text) in [
        ("nonsense", 127, "no program 'nonsense'"),
        ("/etc/passwd", 126, "Permission denied"),
    ] {
        let failed = host.run_session(
            exec(Exec {
                command: vec![program.to_owned()],
                ..Exec::default()
            }),
            b"",
        );
        assert!(
            failed.end == Ok(code)
                && String::from_utf8_lossy(&failed.errors).contains(expected_text),
            "{failed:?}"
        );
    }
    assert_eq!(
        host.run_session(exec(Exec::default()), b"pwd; umask")
            .text(),
        "/root\n0022\n"
    );
    host.refuses_session(
        exec(Exec {
            env: vec!["PATH".to_owned()],
            ..Exec::default()
        }),
        Invalid,
        "NAME=value",
    );
}

fn a_command_is_confined_like_the_first_process(host: &Host) {
    // With cgroup v2, LXC puts a command into `.lxc`, below the container's cgroup.
    let describe = |process: &str| {
        let text = format!(
            "cd /proc/{process}; for name in ns/*; do readlink $name; done; cat attr/current 2>&1; \
             grep -E '^(Seccomp|CapBnd|NoNewPrivs)' status; sed 's/[.]lxc$//' cgroup"
        );
        host.run_session(script_request(1, &text), b"").text()
    };
    assert_eq!(describe("$$"), describe("1"));
    // SIGHUP and SIGINT are the lowest bits of the mask.
    let ignored = host
        .run_session(
            script_request(1, "grep -h SigIgn /proc/$$/status /proc/1/status"),
            b"",
        )
        .text();
    assert_eq!(
        ignored
            .lines()
            .filter(|mask| mask.ends_with(['0', '4', '8', 'c']))
            .count(),
        2,
        "{ignored}"
    );
    assert_eq!(
        host.run_session(script_request(1, "ls /proc/$$/fd; true"), b"")
            .text(),
        "0\n1\n2\n"
    );
}

fn a_user_gets_its_ids_groups_and_variables(host: &Host) {
    let accounts = "echo pbx:x:101:102::/var/pbx:/bin/false >>/etc/passwd; echo audio:x:29:other,pbx >>/etc/group";
    host.run_session(script_request(1, accounts), b"").text();
    let as_user = |user: &str| {
        let command = [
            "sh",
            "-c",
            r#"echo $(id -u) $(id -G) $HOME $USER $SHELL "$1" "$NOTE""#,
            "sh",
            "-a  b",
        ];
        // A program of the host would complain on standard error about this library, too.
        let env = ["NOTE=two\nlines", "LD_PRELOAD=/no/library"]
            .map(str::to_owned)
            .into();
        exec(Exec {
            command: command.map(str::to_owned).into(),
            user: Some(user.to_owned()),
            env,
            terminal: None,
        })
    };
    for (user, ids) in [
        ("pbx", "101 102 29 /var/pbx pbx"),
        ("0", "0 0 /root root"),
        ("77", "77 77 / 77"),
    ] {
        let outcome = host.run_session(as_user(user), b"");
        assert_eq!(String::from_utf8_lossy(&outcome.errors), "");
        assert_eq!(outcome.text(), format!("{ids} /bin/sh -a  b two\nlines\n"));
    }
    let command = ["sh", "-c", "echo reopened >/dev/stdout"]
        .map(str::to_owned)
        .into();
    let reopens = exec(Exec {
        command,
        user: Some("pbx".to_owned()),
        ..Exec::default()
    });
    assert_eq!(host.run_session(reopens, b"").text(), "reopened\n");
    // A guest with util-linux changes the user with `setpriv`.
    let copy = "tar -chP /usr/bin/setpriv $(ldd /usr/bin/setpriv | grep -o '/[^ ]*')";
    let archive = Command::new("sh")
        .args(["-c", copy])
        .output()
        .unwrap()
        .stdout;
    host.run_session(script_request(1, "tar -x"), &archive)
        .text();
    let by_setpriv = host.run_session(as_user("pbx"), b"");
    assert!(
        String::from_utf8_lossy(&by_setpriv.errors)
            .matches("/no/library")
            .count()
            == 1,
        "{by_setpriv:?}"
    );
    assert!(by_setpriv.text().starts_with("101 102 29 /var/pbx"));
    host.refuses_session(as_user("stranger"), Missing, "no user 'stranger'");
}

fn a_terminal_has_job_control_and_a_size(host: &Host) {
    let terminal = Some(TerminalSize {
        columns: 100,
        rows: 30,
    });
    let shell = host
        .open_session(exec(Exec {
            terminal,
            ..Exec::default()
        }))
        .unwrap();
    shell.send_data(b"echo $(stty size) $TERM $(tty)\n");
    shell.read_until("30 100 xterm-256color /dev/pts/");
    shell.send(Frame::Resize(TerminalSize {
        columns: 90,
        rows: 20,
    }));
    shell.send_data(
        b"until [ \"$(stty size)\" = '20 90' ]; do :; done; sh -c 'echo $((6*7)); exec sleep 7000'\n",
    );
    shell.read_until("42\r\n");
    shell.send_data(b"\x03");
    wait_until("Ctrl-C ends the job", || {
        !is_running_in_container(host, "sleep 7000")
    });
    // The daemon keeps the terminal open.
    shell.send_data(b"trap '' HUP; sleep 7001 & echo last$((1+1)); exit 3\n");
    let outcome = shell.finish();
    assert!(
        outcome.end == Ok(3) && String::from_utf8_lossy(&outcome.data).contains("last2\r\n"),
        "{outcome:?}"
    );

    let command = ["echo", "at once"].map(str::to_owned).into();
    let brief = host
        .open_session(exec(Exec {
            command,
            terminal,
            ..Exec::default()
        }))
        .unwrap();
    assert_eq!(brief.finish().text(), "at once\r\n");
    let command = ["sh", "-c", "trap '' HUP; echo ready; sleep 7006"]
        .map(str::to_owned)
        .into();
    host.open_session(exec(Exec {
        command,
        terminal,
        ..Exec::default()
    }))
    .unwrap()
    .read_until("ready");
}

fn a_cut_ends_the_command_but_a_normal_end_leaves_daemons(host: &Host) {
    assert_eq!(
        host.run_session(script_request(1, "sleep 7002 & echo started"), b"")
            .text(),
        "started\n"
    );
    let stubborn = "(trap '' HUP; sleep 7003 &); trap 'echo hup >/hup; exit' HUP; echo ready; sleep 7003 & wait";
    let session = host.open_session(script_request(1, stubborn)).unwrap();
    session.read_until("ready");
    fill_input(&session);
    drop(session);
    assert_eq!(host.read(1, "hup"), "hup\n");
    wait_until("the processes are killed", || {
        !is_running_in_container(host, "sleep 7003") && !is_running_in_container(host, "sleep 7006")
    });
    assert!(is_running_in_container(host, "sleep 7002"));
}

#[test]
fn output_is_kept_across_restarts_and_followed_until_the_wipe() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let text =
        "if [ -e /ran ]; then echo again; else : >/ran; echo out; echo err >&2; fi; exec sleep 999";
    host.make_script(1, text, "KILL");
    let output = |follows| SessionRequest::Output {
        server: server(1),
        follows,
    };
    assert_eq!(host.run_session(output(false), b"").text(), "");
    let follower = host.open_session(output(true)).unwrap();
    host.start(1);
    follower.read_until("out\r\nerr\r\n");
    host.stop(1, 0);
    host.start(1);
    follower.read_until("again");
    let console_output = host.run_session(output(false), b"").text();
    let lines: Vec<_> = console_output
        .lines()
        .map(|line| line.split(" at 2").next().unwrap())
        .collect();
    assert_eq!(
        lines,
        [
            "--- the server starts",
            "out",
            "err",
            "--- the server starts",
            "again"
        ]
    );

    let flood = "{ busybox head -c 2200000 /dev/zero; echo the end; } >/dev/console";
    host.run_session(script_request(1, flood), b"").text();
    follower.read_until("the end");
    let console_output = host.run_session(output(false), b"").text();
    assert!(
        (1 << 20..2 << 20).contains(&console_output.len())
            && console_output.ends_with("the end\r\n"),
        "{}",
        console_output.len()
    );
    host.ok(EngineRequest::Wipe(epoch_token(1)));
    assert_eq!(follower.finish().end, Ok(0));
    host.refuses_session(output(false), Missing, "no volume");
}

#[test]
fn an_open_shell_does_not_keep_a_server_from_stopping() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    let terminal = Some(TerminalSize {
        columns: 80,
        rows: 24,
    });
    let shell = host
        .open_session(exec(Exec {
            terminal,
            ..Exec::default()
        }))
        .unwrap();
    shell.send_data(b"echo $((6*7))\n");
    shell.read_until("42\r\n");
    assert!(host.stop(1, 120).unwrap().is_graceful);
}

#[test]
fn a_snapshot_hook_runs_after_every_before() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    let set_hook = |host: &Host, before: &str, after: &str| {
        let text = format!(
            "#!/bin/sh\necho $1 >>/runs\ncase $1 in before) {before};; after) {after};; esac\n"
        );
        let install = format!("mkdir -p /etc/palisade; cat >{HOOK}; chmod +x {HOOK}; : >/runs");
        host.run_session(script_request(1, &install), text.as_bytes())
            .text();
    };
    let snapshot = |number| EngineRequest::Snapshot(epoch_token(1), point(number));
    let has_run_twice =
        |host: &Host| fs::read_to_string(host.inside(1, "runs")).unwrap() == "before\nafter\n";

    set_hook(
        &host,
        "sleep 7000 & echo $! >/holder",
        "kill $(cat /holder)",
    );
    host.ok(snapshot(1));
    assert!(has_run_twice(&host));
    assert_eq!(host.download_from(1, "/runs", point(1)), b"before\n");

    set_hook(&host, "echo the database is busy >&2; exit 3", "true");
    host.refuses(
        snapshot(2),
        EngineFailed,
        "snapshot-hook before` ended with code 3; `palisade server logs` shows",
    );
    let output = fs::read_to_string(
        host.client
            .directory()
            .join(format!("servers/{}/console.log", server(1))),
    );
    assert!(output.unwrap().contains("the database is busy"));
    assert!(has_run_twice(&host));
    let EngineResponse::Points(points) = host.ok(EngineRequest::Points {
        server: server(1),
        pool: POOL.to_owned(),
    }) else {
        panic!("another answer")
    };
    assert_eq!(points.len(), 1);

    set_hook(&host, "true", "echo still locked; test -e /mended");
    host.refuses(
        snapshot(3),
        EngineFailed,
        "snapshot-hook after` ended with code 1",
    );
    crate::liveness::wait_for_liveness(&host, 1, |server| {
        server.gauges.snapshot == Some(engine_protocol::SnapshotTrouble::HookFails)
    });
    host.shell(1, "touch /mended");
    crate::liveness::wait_for_liveness(&host, 1, |server| server.gauges.snapshot.is_none());

    set_hook(&host, "sleep 7001", "true");
    let client = host.client.clone();
    let request = std::thread::spawn(move || crate::host::block_on(client.execute(snapshot(4))));
    wait_until("the hook runs", || {
        is_running_in_container(&host, "sleep 7001")
    });
    host.kill_service();
    request.join().unwrap().unwrap_err();
    host.start_engine_service(&[]);
    wait_until("the next service runs the hook", || has_run_twice(&host));
    assert!(!is_running_in_container(&host, "sleep 7001"));

    fs::write(host.client.directory().join("snapshot-hook-seconds"), "1").unwrap();
    host.refuses(snapshot(5), EngineFailed, "before` did not end within 1 s");
    assert!(!is_running_in_container(&host, "sleep 7001"));
}

fn exec(exec: Exec) -> SessionRequest {
    SessionRequest::Exec(server(1), exec)
}

/// Whether a process with this command line runs in container 1.
fn is_running_in_container(host: &Host, line: &str) -> bool {
    let mut processes = fs::read_dir(format!("/proc/{}/root/proc", host.init(1)))
        .unwrap()
        .flatten();
    let cmdline = format!("{}\0", line.replace(' ', "\0"));
    processes.any(|entry| {
        fs::read_to_string(entry.path().join("cmdline")).is_ok_and(|text| text == cmdline)
    })
}

/// Sends input until the connection takes no more.
fn fill_input(session: &Session) {
    session.send_data(&[0; 128 << 10]);
    session.0.set_nonblocking(true).unwrap();
    while (&session.0)
        .write_all(&Frame::Data(vec![0; 64 << 10]).encode())
        .is_ok()
    {}
}
