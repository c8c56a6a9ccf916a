//! The routes of networks, addresses, ports and certificates.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{JsonBody, NoBody, NoQuery, PageQuery, Parameter, Route, UrlQuery};
use crate::List;
use crate::access::Written;
use crate::compute::{
    Acme, Certificate, CertificateNames, PatchServerNetwork, PatchServerPorts, PatchTunnels,
    PostCertificate, PostForwardsMove, PostServerAddress, PostServerForward, PostServerNetwork,
    PutAcme, PutCertificateNames, PutServerAddress, ServerNetwork, ServerPorts, Tunnels,
};

routes! {
    /// The networks of virtual servers, each with its next free address.
    pub const LIST_NETWORKS: Route<UrlQuery<PageQuery>, NoBody, List<ServerNetwork>> =
        Route::get("/networks")
        .paged()
        .may(Privilege::ServerRead)
        .by_customer()
        .reads_past();

    /// Adds a network.
    pub const ADD_NETWORK: Route<NoQuery, JsonBody<PostServerNetwork>, Written> =
        Route::post("/networks")
        .may(Privilege::StorageEdit)
        .answers(201, "Done.");

    /// Changes the decoys, name servers, NAT, given addresses or neighbours of a network.
    pub const CHANGE_NETWORK: Route<NoQuery, JsonBody<PatchServerNetwork>, Written> =
        Route::patch("/networks/{name}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The network's name.")]);

    /// Removes a network that no server uses.
    pub const REMOVE_NETWORK: Route<NoQuery, NoBody, Written> = Route::delete("/networks/{name}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The network's name.")]);

    /// The tunnels between the hosts, and whether each is encrypted.
    pub const SHOW_TUNNELS: Route<NoQuery, NoBody, Tunnels> = Route::get("/tunnels")
        .may(Privilege::HostRead)
        .reads_past();

    /// Sets which tunnels are encrypted, or has the hosts replace their keys.
    pub const CHANGE_TUNNELS: Route<NoQuery, JsonBody<PatchTunnels>, Written> =
        Route::patch("/tunnels")
        .may(Privilege::StorageEdit);

    /// Gives a virtual server another address: on its card on that network's bridge, or on a new
    /// card.
    pub const ADD_SERVER_ADDRESS: Route<NoQuery, JsonBody<PostServerAddress>, Written> =
        Route::post("/vps/{vps}/addresses")
        .may(Privilege::ServerEdit)
        .operation_id("addVpsAddress");

    /// Replaces an address of a virtual server.
    pub const CHANGE_SERVER_ADDRESS: Route<NoQuery, JsonBody<PutServerAddress>, Written> =
        Route::put("/vps/{vps}/addresses/{address}")
        .may(Privilege::ServerEdit)
        .operation_id("changeVpsAddress");

    /// Takes an address from a virtual server. A card goes with its last address.
    pub const REMOVE_SERVER_ADDRESS: Route<NoQuery, NoBody, Written> =
        Route::delete("/vps/{vps}/addresses/{address}")
        .may(Privilege::ServerEdit)
        .operation_id("removeVpsAddress");

    /// Forwards ports of an outside address to a virtual server. Only for the provider.
    pub const ADD_SERVER_FORWARD: Route<NoQuery, JsonBody<PostServerForward>, Written> =
        Route::post("/vps/{vps}/forwards")
        .may(Privilege::StorageEdit)
        .operation_id("addVpsForward");

    /// Puts all forwards of a virtual server at another address. One without forwards gets those
    /// that it has lost. Only for the provider.
    pub const MOVE_SERVER_FORWARDS: Route<NoQuery, JsonBody<PostForwardsMove>, Written> =
        Route::post("/vps/{vps}/move-forwards")
        .may(Privilege::StorageEdit)
        .operation_id("moveVpsForwards");

    /// Removes a forward of a virtual server. Only for the provider.
    pub const REMOVE_SERVER_FORWARD: Route<NoQuery, NoBody, Written> =
        Route::delete("/vps/{vps}/forwards/{name}")
        .may(Privilege::StorageEdit)
        .operation_id("removeVpsForward")
        .parameters(&[
            Parameter::Path(
                "name",
                "Its protocol and its outside port or range, such as udp:5060.",
            ),
        ]);

    /// Who may reach which port of a virtual server, and who has done so.
    pub const SHOW_SERVER_PORTS: Route<NoQuery, NoBody, ServerPorts> =
        Route::get("/vps/{vps}/ports")
        .may(Privilege::ServerRead)
        .operation_id("showVpsPorts")
        .reads_present();

    /// Opens or closes ports of a virtual server. would_harm names the users of a port that it
    /// would close.
    pub const CHANGE_SERVER_PORTS: Route<NoQuery, JsonBody<PatchServerPorts>, Written> =
        Route::patch("/vps/{vps}/ports")
        .may(Privilege::ServerEdit)
        .names_harm()
        .operation_id("changeVpsPorts");

    /// The authority from which certificates come.
    pub const GET_ACME: Route<NoQuery, NoBody, Acme> = Route::get("/acme")
        .may(Privilege::HostRead)
        .reads_present();

    /// Makes an account at an authority, and agrees to its terms. Another directory replaces all
    /// certificates.
    pub const SET_ACME: Route<NoQuery, JsonBody<PutAcme>, Written> = Route::put("/acme")
        .may(Privilege::SettingsEdit)
        .answers(200, "Recorded.");

    /// The certificates of the console and of virtual servers, those with a problem first.
    pub const LIST_CERTIFICATES: Route<UrlQuery<CertificateListQuery>, NoBody, List<Certificate>> =
        Route::get("/certificates")
        .paged()
        .may(Privilege::ServerRead)
        .reads_present();

    /// Orders a certificate for a name, and keeps it renewed.
    pub const ADD_CERTIFICATE: Route<NoQuery, JsonBody<PostCertificate>, Written> =
        Route::post("/certificates")
        .may(Privilege::ServerEdit)
        .answers(200, "Recorded.");

    /// One certificate.
    pub const GET_CERTIFICATE: Route<NoQuery, NoBody, Certificate> =
        Route::get("/certificates/{name}")
        .may(Privilege::ServerRead)
        .reads_present()
        .parameters(&[Parameter::Path("name", "One of its names in DNS.")]);

    /// Renews a name no more. Nothing is revoked.
    pub const REMOVE_CERTIFICATE: Route<NoQuery, NoBody, Written> =
        Route::delete("/certificates/{name}")
        .may(Privilege::ServerEdit)
        .parameters(&[Parameter::Path("name", "One of its names in DNS.")])
        .answers(200, "Recorded.");

    /// Renews a certificate now, or as soon as the authority allows.
    pub const RENEW_CERTIFICATE: Route<NoQuery, NoBody, Written> =
        Route::post("/certificates/{name}/renew")
        .may(Privilege::ServerEdit)
        .parameters(&[Parameter::Path("name", "One of its names in DNS.")])
        .answers(200, "Recorded.");

    /// The names for which a customer may get certificates.
    pub const GET_CERTIFICATE_NAMES: Route<NoQuery, NoBody, CertificateNames> =
        Route::get("/partitions/{partition}/certificate-names")
        .may(Privilege::ServerRead)
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Replaces these names. One that is taken away is renewed no more.
    pub const SET_CERTIFICATE_NAMES: Route<NoQuery, JsonBody<PutCertificateNames>, Written> =
        Route::put("/partitions/{partition}/certificate-names")
        .may(Privilege::SettingsEdit)
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .answers(200, "Recorded.");
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CertificateListQuery {
    /// A part of a name in DNS, of a server or of a customer.
    pub q: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
