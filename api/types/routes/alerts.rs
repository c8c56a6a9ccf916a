//! The routes of alerts.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{JsonBody, NoBody, NoQuery, Parameter, Permission, Route, UrlQuery};
use crate::List;
use crate::access::Written;
use crate::cluster::{ClusterAlert, PutSilence};

routes! {
    /// The open alerts that the caller may see, the gravest first.
    pub const LIST_ALERTS: Route<UrlQuery<AlertListQuery>, NoBody, List<ClusterAlert>> =
        Route::get("/alerts")
        .paged()
        .needs(Permission::SignedIn)
        .by_customer()
        .reads_past();

    /// Sends no mail and no message to the webhook about an alert for a time, also if it ends and
    /// comes back.
    pub const SILENCE_ALERT: Route<NoQuery, JsonBody<PutSilence>, Written> =
        Route::put("/alerts/{alert}/silence")
        .may(Privilege::HostOperate)
        .parameters(&[
            Parameter::Path("alert", "Its id, or four or more of the first characters."),
        ])
        .answers(200, "It is silenced.");

    /// Ends an alert's silence.
    pub const UNSILENCE_ALERT: Route<NoQuery, NoBody, Written> =
        Route::delete("/alerts/{alert}/silence")
        .may(Privilege::HostOperate)
        .parameters(&[
            Parameter::Path("alert", "Its id, or four or more of the first characters."),
        ])
        .answers(200, "It is not silenced.");

    /// Ends an alert whose subject will not come back, such as a removed trunk. It returns if the
    /// failure is seen again.
    pub const DISMISS_ALERT: Route<NoQuery, NoBody, Written> =
        Route::post("/alerts/{alert}/dismissal")
        .may(Privilege::HostOperate)
        .parameters(&[
            Parameter::Path("alert", "Its id, or four or more of the first characters."),
        ])
        .answers(200, "It has ended.");
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct AlertListQuery {
    /// Also the last 500 that have ended, the newest first.
    pub all: bool,
    /// Only those that have ended.
    pub ended: bool,
    /// Only those of this kind, such as `host-inactive`.
    pub kind: String,
    /// Only those about this host and its pools.
    pub host: String,
    /// Names or ids of up to 200 servers, with commas between them: only the alerts about them,
    /// their hosts and the pools there. Each then lists no other server.
    #[serde(rename = "vps")]
    pub server: String,
    pub page: Option<usize>,
    /// Rows of a page.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("limits" = {"minimum": 1, "maximum": 5000, "default": 50}))
    )]
    pub per: Option<usize>,
}
