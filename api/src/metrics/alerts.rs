//! The metrics of alerts, and of the states of this host's servers.

use super::{Exposition, Kind, escaped};
use crate::alerts;
use crate::app::App;
use crate::dto::compute::ComputeView;

pub(super) fn exposition(app: &App) -> String {
    let (reads, mut to) = (&app.ports.reads, Exposition::default());
    let (cluster, tasks, now) = (reads.cluster(), reads.tasks(), reads.now());
    let (health, views) = ([(cluster.this, app.ports.health.own_report())], reads.views());
    to.family(Kind::Gauge, "palisade_alert", "An open alert of the cluster; always 1.");
    for alert in alerts::open(&views, &cluster, &tasks, now) {
        let [id, kind, subject] = [&alert.id, &alert.kind, &alert.subject.name].map(|label| escaped(label));
        let (severity, silenced) =
            (alert.severity.name(), views.mail.alerts.silenced_until(&alert.id, now).is_some());
        let what = format!(r#"id="{id}",kind="{kind}",severity="{severity}""#);
        to.line(format_args!(r#"palisade_alert{{{what},subject="{subject}",silenced="{silenced}"}} 1"#));
    }
    let shown = ComputeView { health: &health, ..ComputeView::new(&views, now) };
    let own =
        Vec::from_iter(views.compute.servers().filter(|vps| vps.place.host == cluster.this).map(|vps| {
            (
                vps,
                format!(
                    r#"server="{}",partition="{}""#,
                    escaped(&vps.profile.name),
                    escaped(&vps.profile.partition)
                ),
            )
        }));
    to.family(Kind::Gauge, "palisade_vps_state", "The state of a server of this host; always 1.");
    for (vps, labels) in &own {
        to.line(format_args!(r#"palisade_vps_state{{{labels},state="{}"}} 1"#, shown.true_state(vps)));
    }
    to.family(
        Kind::Gauge,
        "palisade_vps_answering",
        "Whether a server answers; no series if that is unknown.",
    );
    for (vps, labels) in &own {
        if let Some(seen) = shown.health_of(vps).filter(|seen| seen.service.state != "unknown") {
            let answers = u8::from(seen.service.state == "answering");
            to.line(format_args!("palisade_vps_answering{{{labels}}} {answers}"));
        }
    }
    to.text
}
