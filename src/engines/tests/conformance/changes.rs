//! Whether a command has changed a container.

use engine_protocol::session::{Frame, SessionRequest};
use log_format::event::{ProblemCode, StoreKind};

use crate::host::{Host, require_root, server, wait_until};

fn is_changed_by(host: &Host, script: &str) -> bool {
    let watch = host
        .open_session(SessionRequest::Changes(server(1)))
        .unwrap();
    host.shell(1, script);
    watch.send(Frame::End);
    watch.finish().end.unwrap() != 0
}

#[test]
fn files_and_services_count_as_changes_and_logs_do_not() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let boot = "mkdir -p /var/log /srv/a; : >/srv/a/one; : >/srv/a/two; sleep 999 & echo $! >/srv/pid; exec sleep 999";
    host.make_script(1, boot, "SIGKILL");
    host.refuses_session(
        SessionRequest::Changes(server(1)),
        ProblemCode::EngineFailed,
        "does not run",
    );
    host.start(1);
    host.read(1, "srv/pid");
    for script in [
        "echo new >>/srv/a/one; touch -r /srv/a/two /srv/a/one",
        "chmod 600 /srv/a/one",
        "rm /srv/a/two",
        "pid=$(cat /srv/pid); kill $pid; until grep -q zombie /proc/$pid/status; do sleep 0.01; done",
    ] {
        // A write in the clock tick before the watch began also counts as a change.
        wait_until("nothing changes", || {
            !is_changed_by(&host, "cat /srv/a/*; echo line >>/var/log/messages")
        });
        assert!(is_changed_by(&host, script), "{script}");
    }
}
