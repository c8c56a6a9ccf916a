//! The metrics of alerts.

use super::{Exposition, Kind, escaped};
use crate::app::App;
use crate::ports::BackgroundTaskView;

pub(super) fn exposition(app: &App) -> String {
    let reads = &app.ports.reads;
    let mut out = Exposition::default();
    let cluster = reads.cluster();
    let background_tasks = reads.background_tasks();
    let now = reads.now();
    let views = reads.views();
    out.family(
        Kind::Gauge,
        "palisade_alert",
        "Always 1 for each open alert of the cluster.",
    );
    for alert in projections::alerts::open_alerts(
        &views,
        &cluster,
        &BackgroundTaskView::failing(&background_tasks),
        now,
    ) {
        let [id, kind, subject] =
            [&alert.id, &alert.kind, &alert.subject.name].map(|label| escaped(label));
        let severity = alert.severity.name();
        let silenced = views.mail.alerts.silenced_until(&alert.id, now).is_some();
        let labels = format!(r#"id="{id}",kind="{kind}",severity="{severity}""#);
        out.line(format_args!(
            r#"palisade_alert{{{labels},subject="{subject}",silenced="{silenced}"}} 1"#
        ));
    }
    out.text
}
