//! The routes of other sites.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{ErrorCase, JsonBody, NoBody, NoQuery, PageQuery, Parameter, Route, UrlQuery};
use crate::List;
use crate::access::Written;
use crate::compute::{
    PatchSite, PostSite, PostSiteInvitation, PostSiteServers, PostSiteTakeover, PutSiteNetwork,
    Site, SiteInvitation, SitePoints, SiteRemoval, SiteTasksStarted,
};

routes! {
    /// The clusters with which this one is paired. Only a caller with all partitions sees any.
    pub const LIST_SITES: Route<NoQuery, NoBody, List<Site>> = Route::get("/sites")
        .may(Privilege::HostRead)
        .reads_past();

    /// Pairs this cluster with the site that has made an invitation.
    pub const ADD_SITE: Route<NoQuery, JsonBody<PostSite>, Written> = Route::post("/sites")
        .may(Privilege::HostMembers)
        .answers(201, "Paired.")
        .errors(&[ErrorCase::Described(502, "site_unreachable: the site does not answer.")]);

    /// Invites another cluster to send its copies here. The invitation works once.
    pub const INVITE_SOURCE: Route<NoQuery, JsonBody<PostSiteInvitation>, SiteInvitation> =
        Route::post("/site-invitations")
        .may(Privilege::HostMembers)
        .answers(201, "The invitation. It is shown only here.");

    /// A site or a source, with its servers and networks.
    pub const SHOW_SITE: Route<NoQuery, NoBody, Site> = Route::get("/sites/{site}")
        .may(Privilege::HostRead)
        .reads_past();

    /// Changes the quota of a source, or how long its recovery points stay.
    pub const CHANGE_SOURCE: Route<NoQuery, JsonBody<PatchSite>, Written> =
        Route::patch("/sites/{site}")
        .may(Privilege::HostMembers);

    /// Ends a pairing.
    pub const REMOVE_SITE: Route<UrlQuery<RemoveSiteQuery>, NoBody, SiteRemoval> =
        Route::delete("/sites/{site}")
        .may(Privilege::HostMembers);

    /// The recovery points that this cluster keeps of a source, or that a site keeps of it.
    pub const LIST_SITE_POINTS: Route<UrlQuery<PageQuery>, NoBody, SitePoints> =
        Route::get("/sites/{site}/points")
        .paged()
        .may(Privilege::HostRead)
        .reads_present()
        .answers(200, "The newest first.")
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Described(502, "site_unreachable: the site does not answer."),
        ]);

    /// Says which network of this cluster stands for a network of a source.
    pub const MAP_SITE_NETWORK: Route<NoQuery, JsonBody<PutSiteNetwork>, Written> =
        Route::put("/sites/{site}/networks/{network}")
        .may(Privilege::ReplicationEdit)
        .parameters(&[Parameter::Path("network", "The network's name at the source.")]);

    /// Removes the mapping of a source's network.
    pub const UNMAP_SITE_NETWORK: Route<NoQuery, NoBody, Written> =
        Route::delete("/sites/{site}/networks/{network}")
        .may(Privilege::ReplicationEdit)
        .parameters(&[Parameter::Path("network", "The network's name at the source.")]);

    /// At a site: test-boots the newest recovery points of a source without a network.
    pub const DRILL_SITE: Route<NoQuery, JsonBody<PostSiteServers>, SiteTasksStarted> =
        Route::post("/sites/{site}/drill")
        .may(Privilege::ServerEdit)
        .answers(202, "It has begun.");

    /// At a site: runs the servers of a source from their recovery points.
    pub const TAKE_OVER_SITE: Route<NoQuery, JsonBody<PostSiteTakeover>, SiteTasksStarted> =
        Route::post("/sites/{site}/takeover")
        .may(Privilege::ServerTakeover)
        .answers(202, "It has begun.");

    /// At a source: fetches its servers back from the site that has taken them over.
    pub const FAIL_BACK_SITE: Route<NoQuery, JsonBody<PostSiteServers>, SiteTasksStarted> =
        Route::post("/sites/{site}/failback")
        .may(Privilege::ServerTakeover)
        .answers(202, "It has begun.")
        .errors(&[ErrorCase::Described(502, "site_unreachable: the site does not answer.")]);
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveSiteQuery {
    /// Remove the recovery points of a source too.
    #[serde(default)]
    pub with_points: bool,
}
