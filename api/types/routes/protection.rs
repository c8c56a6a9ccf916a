//! The routes of attacks, blocks, lists, calls and their settings.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{
    Audit, ErrorCase, JsonBody, NoBody, NoQuery, PageQuery, Parameter, Permission, Raw, Route,
    Upload, UrlQuery,
};
use crate::List;
use crate::access::Written;
use crate::compute::{
    CallList, CallQuality, CallSettings, CallTrace, Home, PatchCallSettings, PhoneList, PutHome,
    PutTollSettings, TollSettings,
};
use crate::protection::{
    AddressListPage, Attack, AttackSource, Backtested, BatchBlocked, BlockList, Blocked,
    BlockedCountry, CountryCount, CustomerCount, Endpoint, EndpointCount, Explanation, Feed,
    FirewallSettings, FirewallSettingsPatch, Geo, GeoChosen, Imported, PostBatch, PostBlock,
    PostFeed, PostListed, PostRemoved, PostSelfTest, PostUnblocked, PutEndpoint,
    PutFirewallSettings, PutListed, PutPreset, RateBucket, SelfTest, SettingsChanged, Standing,
    Unblocked,
};

routes! {
    /// Attacks, newest first by default.
    pub const LIST_ATTACKS: Route<UrlQuery<AttackListQuery>, NoBody, List<Attack>> =
        Route::get("/attacks")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "A page.");

    /// Attacking addresses, those with most attacks first.
    pub const LIST_ATTACK_SOURCES: Route<UrlQuery<PageQuery>, NoBody, List<AttackSource>> =
        Route::get("/attacks/sources")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "A page.");

    /// The attacks that GET /attacks finds, all pages, as a file.
    pub const EXPORT_ATTACKS: Route<UrlQuery<AttackExportQuery>, NoBody, Raw> =
        Route::get("/attacks/export")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(
            200,
            "csv: one attack a line below the column names; a text that spreadsheets would treat \
             as a formula begins with an apostrophe. json: an array, one attack a line.",
        )
        .answer_media(&["text/csv", "application/json"])
        .raw_json_schema(
            r##"{"type": "array", "items": {"$ref": "#/components/schemas/Attack"}}"##,
        );

    /// Blocked addresses, newest first by default.
    pub const LIST_BLOCKS: Route<UrlQuery<BlockListQuery>, NoBody, BlockList> =
        Route::get("/blocks")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "A page.");

    /// Blocked addresses of each country, most first; a blocked network counts once.
    pub const COUNT_BLOCKED_COUNTRIES: Route<UrlQuery<PageQuery>, NoBody, List<BlockedCountry>> =
        Route::get("/blocks/countries")
        .paged()
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "A page.");

    /// Blocks an address on every host.
    pub const BLOCK_ADDRESS: Route<NoQuery, JsonBody<PostBlock>, Blocked> = Route::post("/blocks")
        .may(Privilege::SipBlock)
        .names_harm()
        .answers(201, "Blocked.")
        .errors(&[ErrorCase::Shared(409, "WouldLockOut"), ErrorCase::Never(429)]);

    /// Blocks several addresses on every host, in one entry of the log: all of them, or none if one
    /// is refused.
    pub const BLOCK_ADDRESSES: Route<NoQuery, JsonBody<PostBatch>, BatchBlocked> =
        Route::post("/blocks/batch")
        .may(Privilege::SipBlock)
        .names_harm()
        .answers(201, "Blocked.")
        .errors(&[ErrorCase::Shared(409, "WouldLockOut"), ErrorCase::Never(429)]);

    /// Unblocks several addresses and networks and removes them from the denylist, in one entry of
    /// the log.
    pub const UNBLOCK_ADDRESSES: Route<NoQuery, JsonBody<PostUnblocked>, Unblocked> =
        Route::post("/blocks/remove")
        .may(Privilege::SipBlock)
        .answers(200, "Unblocked, except for those that were not blocked any more.")
        .errors(&[
            ErrorCase::Described(
                409,
                "Refused by a rule, with the rule's own code: nothing is unblocked. \
                 denied_by_network: an address is within a denied network.",
            ),
            ErrorCase::Never(429),
            ErrorCase::Never(507),
        ]);

    /// Unblocks an address and removes it from the denylist.
    pub const UNBLOCK: Route<UrlQuery<UnblockQuery>, NoBody, Written> =
        Route::delete("/blocks/{address}")
        .may(Privilege::SipBlock)
        .answers(200, "Unblocked.")
        .errors(&[ErrorCase::Never(429), ErrorCase::Never(507)]);

    /// The names of telephone systems; by name unless sorted otherwise.
    pub const LIST_ENDPOINTS: Route<UrlQuery<EndpointListQuery>, NoBody, List<Endpoint>> =
        Route::get("/endpoints")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "A page.");

    /// Names a telephone system, or renames it. Repeating it changes nothing.
    pub const NAME_ENDPOINT: Route<NoQuery, JsonBody<PutEndpoint>, Written> =
        Route::put("/endpoints/{network}")
        .may(Privilege::SettingsEdit)
        .parameters(&[Parameter::Path("network", "Its address or network, the slash as %2F.")])
        .answers(200, "It has this name.");

    /// Removes the name of a telephone system.
    pub const UNNAME_ENDPOINT: Route<NoQuery, NoBody, Written> =
        Route::delete("/endpoints/{network}")
        .may(Privilege::SettingsEdit)
        .parameters(&[
            Parameter::Path(
                "network",
                "The address or network as the list has it, the slash as %2F.",
            ),
        ])
        .answers(200, "It has no name.")
        .errors(&[ErrorCase::Never(507)]);

    /// Explains why an address is blocked, or why not.
    pub const EXPLAIN_ADDRESS: Route<UrlQuery<ExplainAddressQuery>, NoBody, Explanation> =
        Route::get("/ip/{address}")
        .may(Privilege::SipRead)
        .reads_past()
        .parameters(&[Parameter::Path("address", "IPv4 or IPv6.")])
        .answers(200, "The decision, its reason, and what is stored about the address.")
        .errors(&[ErrorCase::Shared(422, "InvalidField")]);

    /// The feeds (blocklists of others) that the cluster follows.
    pub const LIST_FEEDS: Route<NoQuery, NoBody, List<Feed>> = Route::get("/feeds")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "The feeds, sorted by name.");

    /// Subscribes to a feed, or changes its settings. It is fetched at once.
    pub const FOLLOW_FEED: Route<NoQuery, JsonBody<PostFeed>, Written> = Route::post("/feeds")
        .may(Privilege::SettingsEdit)
        .merges()
        .answers(201, "Subscribed.");

    /// Fetches a feed at once, and accepts the file even if its length changed much.
    pub const REFRESH_FEED: Route<NoQuery, NoBody, Written> = Route::post("/feeds/{feed}/refresh")
        .may(Privilege::SettingsEdit)
        .merges()
        .answers(200, "The feed is being fetched.")
        .errors(&[ErrorCase::Described(404, "No such feed: not_found."), ErrorCase::Never(507)]);

    /// Unsubscribes from a feed and unblocks addresses that no other feed lists.
    pub const LEAVE_FEED: Route<NoQuery, NoBody, Written> = Route::delete("/feeds/{feed}")
        .may(Privilege::SettingsEdit)
        .answers(200, "Unsubscribed.")
        .errors(&[ErrorCase::Never(507)]);

    /// The addresses that this cluster blocks after a proven attack, as a feed for others. Networks
    /// in console.subscribers need no credentials.
    pub const PUBLISH_FEED: Route<NoQuery, NoBody, Raw> = Route::get("/feed.txt")
        .needs(Permission::ReadPublishedFeed)
        .audited(Audit::Nothing)
        .parameters(&[
            Parameter::Header(
                "If-None-Match",
                "The ETag of the copy that the client has.",
                r#"{"type": "string"}"#,
            ),
        ])
        .answers(
            200,
            "One address or network a line, sorted; the same addresses give the same bytes.",
        )
        .answer_media(&["text/plain"])
        .answer_header("ETag", "The tag of these addresses.")
        .or_answers(304, None, "Not modified.")
        .errors(&[ErrorCase::Shared(503, "NotConfirmed")]);

    /// The country database and its attribution. GET /hosts has the database that each host uses.
    pub const SHOW_GEO: Route<NoQuery, NoBody, Geo> = Route::get("/geo")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "The database.");

    /// Uploads a new country database, checks it against the current one, and has every host use
    /// it.
    pub const UPLOAD_GEO_DATABASE: Route<UrlQuery<GeoUpdateQuery>, Upload, GeoChosen> =
        Route::post("/geo/database")
        .may(Privilege::SettingsEdit)
        .describe_body("At most 32 MiB: a file in MaxMind's format, plain or gzip.")
        .body_media(&["application/octet-stream"])
        .answers(200, "Selected.")
        .errors(&[
            ErrorCase::Described(
                409,
                "Refused by a rule: countries_change (repeat with confirm), not_fetched, not_kept.",
            ),
            ErrorCase::Described(413, "body_too_large: more than 32 MiB."),
        ]);

    /// The same with the file at the URL in this host's configuration (geo.url).
    pub const FETCH_GEO_DATABASE: Route<UrlQuery<GeoUpdateQuery>, NoBody, GeoChosen> =
        Route::post("/geo/fetch")
        .may(Privilege::SettingsEdit)
        .answers(200, "Selected.")
        .errors(&[
            ErrorCase::Described(
                409,
                "Refused by a rule: countries_change (repeat with confirm), not_fetched, not_kept.",
            ),
        ]);

    /// Compares a file with a list and, unless it is a dry run, adds new and changed entries. It
    /// removes nothing. After a failure, send it again.
    pub const IMPORT_LIST: Route<UrlQuery<ListImportQuery>, Upload, Imported> =
        Route::post("/lists/{list}/import")
        .may(Privilege::SipLists)
        .describe_body(
            "At most 32 MiB and 1,000,000 lines, never compressed. The form and the encoding are \
             recognised from the content: text, CSV, JSON, or the output of a firewall.",
        )
        .body_media(&["text/plain", "text/csv", "application/json"])
        .raw_json_schema("{}")
        .answers(200, "The difference.")
        .errors(&[
            ErrorCase::Shared(404, "NoSuchList"),
            ErrorCase::Shared(409, "WouldLockOut"),
            ErrorCase::Described(
                413,
                "body_too_large: too many bytes or lines, or more networks than the list can hold.",
            ),
        ]);

    /// The whole list as a file that can be imported again.
    pub const EXPORT_LIST: Route<UrlQuery<ListExportQuery>, NoBody, Raw> =
        Route::get("/lists/{list}/export")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(
            200,
            "One network a line, sorted. Long notes are cut to fit the lines of an import.",
        )
        .answer_media(&["text/plain", "text/csv"])
        .errors(&[ErrorCase::Shared(404, "NoSuchList")]);

    /// The allowlist (never blocked) or the denylist (always blocked); newest first by default.
    pub const SHOW_LIST: Route<UrlQuery<AddressListQuery>, NoBody, AddressListPage> =
        Route::get("/lists/{list}")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "A page.")
        .errors(&[ErrorCase::Shared(404, "NoSuchList")]);

    /// Adds networks to a list, or replaces their entries, in one entry of the log: all of them, or
    /// none if one is refused.
    pub const ADD_TO_LIST: Route<NoQuery, JsonBody<PostListed>, Written> =
        Route::post("/lists/{list}")
        .may(Privilege::SipLists)
        .names_harm()
        .answers(201, "Added.")
        .errors(&[ErrorCase::Shared(404, "NoSuchList"), ErrorCase::Shared(409, "WouldLockOut")]);

    /// Sets the whole entry of one network. Repeating it changes nothing.
    pub const CHANGE_LISTED: Route<NoQuery, JsonBody<PutListed>, Written> =
        Route::put("/lists/{list}/{network}")
        .may(Privilege::SipLists)
        .names_harm()
        .answers(200, "The entry is set.")
        .errors(&[ErrorCase::Shared(404, "NoSuchList"), ErrorCase::Shared(409, "WouldLockOut")]);

    /// Removes a network from a list. An address removed from the denylist starts without strikes.
    pub const REMOVE_FROM_LIST: Route<UrlQuery<RemoveListedQuery>, NoBody, Written> =
        Route::delete("/lists/{list}/{network}")
        .may(Privilege::SipLists)
        .answers(200, "Removed from the list.")
        .errors(&[
            ErrorCase::Shared(404, "NoSuchList"),
            ErrorCase::Shared(409, "WouldLockOut"),
            ErrorCase::Never(507),
        ]);

    /// Removes several networks from a list, in one entry of the log: all of them, or none if one
    /// is not there. Addresses removed from the denylist start without strikes.
    pub const REMOVE_SEVERAL_FROM_LIST: Route<NoQuery, JsonBody<PostRemoved>, Written> =
        Route::post("/lists/{list}/remove")
        .may(Privilege::SipLists)
        .answers(200, "Removed from the list.")
        .errors(&[ErrorCase::Shared(404, "NoSuchList"), ErrorCase::Shared(409, "WouldLockOut")]);

    /// The sources that have standing at telephone systems, and the removals in force; by source
    /// and system.
    pub const LIST_PARTNERS: Route<UrlQuery<PartnerListQuery>, NoBody, List<Standing>> =
        Route::get("/partners")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "A page.");

    /// Removes an address's standing at all telephone systems. It cannot become a business partner
    /// for 30 days.
    pub const REMOVE_PARTNER: Route<NoQuery, NoBody, Written> =
        Route::delete("/partners/{address}")
        .may(Privilege::SipLists)
        .answers(200, "It has no standing.")
        .errors(&[
            ErrorCase::Described(409, "Refused by a rule: no_standing, or the rule's own code."),
            ErrorCase::Never(507),
        ]);

    /// Shows what these settings would have done with recent observations; changes nothing. Both
    /// these and the current settings judge the same observations, with today's lists.
    pub const PREVIEW_SETTINGS: Route<
        UrlQuery<PreviewQuery>,
        JsonBody<PutFirewallSettings>,
        Backtested,
    > = Route::post("/settings/firewall/preview")
        .may(Privilege::SettingsEdit)
        .audited(Audit::Nothing)
        .answers(200, "The differences.")
        .errors(&[ErrorCase::Never(408), ErrorCase::Never(409)]);

    /// Starts a test of whether a host protects its telephone systems, and answers at once: another
    /// host sends them SIP OPTIONS while the tested host blocks its port.
    pub const START_SELF_TEST: Route<NoQuery, JsonBody<PostSelfTest>, SelfTest> =
        Route::post("/selftest")
        .may(Privilege::HostOperate)
        .audited(Audit::HostLog)
        .answers(202, "The test has started; GET /selftest shows its progress.")
        .errors(&[
            ErrorCase::Described(
                409,
                "No test started: selftest_running (one test at a time for each host), \
                 selftest_alone (no other host can send requests), host_not_reached, \
                 unknown_host.",
            ),
            ErrorCase::Never(503),
        ]);

    /// The running or last test of a host. GET /hosts has the last test of each telephone system.
    pub const SHOW_SELF_TEST: Route<UrlQuery<SelfTestQuery>, NoBody, SelfTest> =
        Route::get("/selftest")
        .may(Privilege::HostRead)
        .answers(200, "The test.")
        .errors(&[
            ErrorCase::Described(409, "The host cannot be asked: host_not_reached, unknown_host."),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Never(503),
        ]);

    /// The current settings.
    pub const SHOW_FIREWALL_SETTINGS: Route<NoQuery, NoBody, FirewallSettings> =
        Route::get("/settings/firewall")
        .may(Privilege::SipRead)
        .reads_past()
        .answers(200, "The settings.")
        .answer_header("ETag", "The version, in quotes.");

    /// Changes the settings that differ from the current ones.
    pub const CHANGE_FIREWALL_SETTINGS: Route<
        UrlQuery<SettingsChangeQuery>,
        JsonBody<PutFirewallSettings>,
        SettingsChanged,
    > = Route::put("/settings/firewall")
        .may(Privilege::SettingsEdit)
        .parameters(&[Parameter::Shared("IfMatch")])
        .answers(200, "Changed, or nothing differed.")
        .answer_header("ETag", "The new version.")
        .errors(&[
            ErrorCase::Described(
                409,
                "Refused by a rule, with the rule's own code; or would_lock_out, with address, \
                 sessions and registered_sources.",
            ),
            ErrorCase::Shared(412, "ChangedMeanwhile"),
            ErrorCase::Shared(428, "VersionRequired"),
        ]);

    /// Changes the settings that the body names, and leaves the others.
    pub const PATCH_FIREWALL_SETTINGS: Route<
        UrlQuery<SettingsChangeQuery>,
        JsonBody<FirewallSettingsPatch>,
        SettingsChanged,
    > = Route::patch("/settings/firewall")
        .may(Privilege::SettingsEdit)
        .merges()
        .parameters(&[
            Parameter::Header(
                "If-Match",
                "The ETag of the settings that the client read; without it, the newest version.",
                r#"{"type": "string"}"#,
            ),
        ])
        .body_media(&["application/json", "application/merge-patch+json"])
        .answers(200, "Changed, or nothing differed.")
        .answer_header("ETag", "The new version.")
        .errors(&[
            ErrorCase::Described(
                409,
                "Refused by a rule, with the rule's own code; or would_lock_out, with address, \
                 sessions and registered_sources.",
            ),
            ErrorCase::Shared(412, "ChangedMeanwhile"),
        ]);

    /// Changes the settings that differ from a preset. The mode, the SIP ports and what a block
    /// closes stay.
    pub const CHANGE_FIREWALL_PRESET: Route<NoQuery, JsonBody<PutPreset>, SettingsChanged> =
        Route::put("/settings/firewall/preset")
        .may(Privilege::SettingsEdit)
        .parameters(&[Parameter::Shared("IfMatch")])
        .answers(200, "Changed, or nothing differed.")
        .answer_header("ETag", "The new version.")
        .errors(&[
            ErrorCase::Shared(412, "ChangedMeanwhile"),
            ErrorCase::Shared(428, "VersionRequired"),
        ]);

    /// Keeps countries that are on trial. It also marks unchanged settings as chosen, which ends
    /// the console's offer of a first run.
    pub const CONFIRM_FIREWALL_SETTINGS: Route<NoQuery, NoBody, SettingsChanged> =
        Route::post("/settings/firewall/confirm")
        .may(Privilege::SettingsEdit)
        .answers(200, "Kept, or nothing was on trial.")
        .answer_header("ETag", "The new version.");

    /// Attacks on each protected address, most first.
    pub const COUNT_ENDPOINTS: Route<UrlQuery<PageQuery>, NoBody, List<EndpointCount>> =
        Route::get("/stats/endpoints")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "A page.");

    /// Attacks by customer of the attacked telephone system, most first.
    pub const COUNT_CUSTOMERS: Route<UrlQuery<PageQuery>, NoBody, List<CustomerCount>> =
        Route::get("/stats/customers")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "A page.");

    /// Attacks from each country, most first.
    pub const COUNT_COUNTRIES: Route<UrlQuery<PageQuery>, NoBody, List<CountryCount>> =
        Route::get("/stats/countries")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "A page.");

    /// Attacks over time, from the first to the last.
    pub const SHOW_RATE: Route<UrlQuery<RateQuery>, NoBody, List<RateBucket>> =
        Route::get("/stats/rate")
        .may_in_own(Privilege::SipRead)
        .by_customer()
        .reads_past()
        .parameters(&[
            Parameter::Shared("AttackSearch"),
            Parameter::Shared("AttackType"),
            Parameter::Shared("AttacksSince"),
            Parameter::Shared("AttacksUntil"),
            Parameter::Shared("AsOf"),
        ])
        .answers(200, "All buckets, oldest first.");

    /// The calls of one telephone system or of all, the newest first. Reading is audited.
    pub const LIST_CALLS: Route<UrlQuery<CallListQuery>, NoBody, CallList> = Route::get("/calls")
        .may(Privilege::CallsRead)
        .by_customer()
        .answer_media(&["application/json", "text/csv"]);

    /// The newest 1,000 SIP messages of a call or an account. Reading is audited.
    pub const GET_CALL_TRACE: Route<UrlQuery<TraceQuery>, NoBody, CallTrace> =
        Route::get("/calls/trace")
        .may(Privilege::CallsRead);

    /// The messages of a call or an account as a capture file. Reading is audited.
    pub const GET_CALL_CAPTURE: Route<UrlQuery<TraceQuery>, NoBody, Raw> =
        Route::get("/calls/capture")
        .may(Privilege::CallsRead)
        .answer_media(&["application/vnd.tcpdump.pcap"]);

    /// The quality of a system's calls over time, and of each of its offices and trunks.
    pub const GET_CALL_QUALITY: Route<UrlQuery<QualityQuery>, NoBody, CallQuality> =
        Route::get("/calls/quality")
        .may(Privilege::CallsRead);

    /// How long the cluster keeps calls.
    pub const GET_CALL_SETTINGS: Route<NoQuery, NoBody, CallSettings> =
        Route::get("/calls/settings")
        .may(Privilege::HostRead)
        .reads_present();

    /// Changes how long the cluster keeps calls, and erases older ones.
    pub const SET_CALL_SETTINGS: Route<NoQuery, JsonBody<PatchCallSettings>, CallSettings> =
        Route::patch("/calls/settings")
        .may(Privilege::SettingsEdit)
        .names_harm()
        .answers(200, "The answer.");

    /// How long a customer's calls are kept.
    pub const GET_CUSTOMER_CALL_SETTINGS: Route<NoQuery, NoBody, CallSettings> =
        Route::get("/partitions/{partition}/calls")
        .may(Privilege::ServerRead)
        .operation_id("getPartitionCallSettings")
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Changes how long a customer's calls are kept, and erases older ones.
    pub const SET_CUSTOMER_CALL_SETTINGS: Route<
        NoQuery,
        JsonBody<PatchCallSettings>,
        CallSettings,
    > = Route::patch("/partitions/{partition}/calls")
        .may(Privilege::ServerEdit)
        .names_harm()
        .operation_id("setPartitionCallSettings")
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .answers(200, "The answer.");

    /// What toll fraud leads to at a customer.
    pub const GET_CUSTOMER_TOLLS: Route<NoQuery, NoBody, TollSettings> =
        Route::get("/partitions/{partition}/tolls")
        .may(Privilege::ServerRead)
        .operation_id("getPartitionTolls")
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Chooses whether toll fraud at a customer is stopped, and which countries he may always call.
    pub const SET_CUSTOMER_TOLLS: Route<NoQuery, JsonBody<PutTollSettings>, TollSettings> =
        Route::put("/partitions/{partition}/tolls")
        .may(Privilege::SettingsEdit)
        .operation_id("setPartitionTolls")
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .answers(200, "The answer.");

    /// The country in which calls are domestic, for servers without another one.
    pub const GET_HOME: Route<NoQuery, NoBody, Home> = Route::get("/calls/home")
        .may(Privilege::HostRead)
        .reads_present();

    /// Sets the cluster's home country.
    pub const SET_HOME: Route<NoQuery, JsonBody<PutHome>, Home> = Route::put("/calls/home")
        .may(Privilege::SettingsEdit)
        .answers(200, "The answer.");

    /// The country in which a customer's calls are domestic.
    pub const GET_CUSTOMER_HOME: Route<NoQuery, NoBody, Home> =
        Route::get("/partitions/{partition}/home")
        .may(Privilege::ServerRead)
        .operation_id("getPartitionHome")
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Sets a customer's home country.
    pub const SET_CUSTOMER_HOME: Route<NoQuery, JsonBody<PutHome>, Home> =
        Route::put("/partitions/{partition}/home")
        .may(Privilege::SettingsEdit)
        .operation_id("setPartitionHome")
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .answers(200, "The answer.");

    /// Lets a virtual server make all calls again, and takes the destinations that a burst has
    /// closed for usual ones. nothing_stopped: none is closed.
    pub const ALLOW_SERVER_CALLS: Route<NoQuery, NoBody, Written> =
        Route::post("/vps/{vps}/allow-calls")
        .may(Privilege::ServerEdit)
        .operation_id("allowVpsCalls");

    /// The phones that are registered at a virtual server, or have lapsed in the last 24 hours.
    pub const LIST_SERVER_PHONES: Route<UrlQuery<PageQuery>, NoBody, PhoneList> =
        Route::get("/vps/{vps}/phones")
        .may(Privilege::ServerRead)
        .operation_id("listVpsPhones")
        .reads_present();

    /// Finds phones at the caller's servers and, with sip.read, at named telephone systems; 2,000
    /// of each host at most.
    pub const FIND_PHONES: Route<UrlQuery<PhoneListQuery>, NoBody, PhoneList> =
        Route::get("/phones")
        .may(Privilege::ServerRead)
        .by_customer()
        .reads_present();
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AttackListQuery {
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AttackSort")))]
    pub sort: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AttackExportQuery {
    /// By default csv.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["csv", "json"])))]
    pub format: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AttackSort")))]
    pub sort: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BlockListQuery {
    /// An address, a network, or part of an address, user agent or note.
    pub q: Option<String>,
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AttackType")))]
    pub attack: Option<String>,
    /// Two letters, such as PL: only addresses of this country.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[A-Z]{2}$")))]
    pub country: Option<String>,
    /// Only this sanction.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["soft-block", "block", "permanent"]))
    )]
    pub sanction: Option<String>,
    /// By default -since (newest first); - puts the largest first.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["since", "-since", "until", "-until", "address", "-address",
            "strikes", "-strikes"]))
    )]
    pub sort: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AsOf")))]
    pub as_of: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UnblockQuery {
    /// Never block the address for this many seconds. Replaces an earlier allowance; 1 ends it.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("limits" = {"format": "int64", "minimum": 1, "maximum": 31536000}))
    )]
    pub allow_seconds: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct EndpointListQuery {
    /// An address, a network, or a part of a network, name or customer.
    pub q: Option<String>,
    /// Leaves out the addresses of virtual servers.
    #[serde(default)]
    pub external: bool,
    /// By default name; - puts the largest first.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["name", "-name", "customer", "-customer", "network",
            "-network", "since", "-since"]))
    )]
    pub sort: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AsOf")))]
    pub as_of: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ExplainAddressQuery {
    /// Explain this port as well: one phone behind a shared address.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"minimum": 0, "maximum": 65535})))]
    pub port: Option<u16>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GeoUpdateQuery {
    #[serde(default)]
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ConfirmCountries")))]
    pub confirm: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ListImportQuery {
    /// true: compare only.
    pub dry_run: bool,
    /// Deny a network even if it contains the client's own address.
    #[serde(default)]
    pub confirm: bool,
    /// Take private networks and host addresses with a prefix. Default: as confirm.
    pub doubtful: Option<bool>,
    /// Take only this set, jail or address list of the file.
    pub set: Option<String>,
    /// Each line is one address or network; no other form is recognised.
    #[serde(default)]
    pub plain: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ListExportQuery {
    /// By default text: one network a line, its note behind #. csv also has when it expires.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["text", "csv"])))]
    pub format: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AddressListQuery {
    /// An address, a network, or a part of a network or note.
    pub q: Option<String>,
    /// By default -since (newest first); - puts the largest first.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["since", "-since", "expires", "-expires", "network",
            "-network"]))
    )]
    pub sort: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "AsOf")))]
    pub as_of: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveListedQuery {
    /// Remove it even if that blocks the client's own address.
    #[serde(default)]
    pub confirm: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PartnerListQuery {
    /// An address, a network, or a part of a source, a system, or a system's name or customer.
    pub q: Option<String>,
    /// Only rows with this reason.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["accounts", "trunk", "partner", "removed"]))
    )]
    pub kind: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
    /// Waits for this log index. Rows that come or go between two requests shift later pages.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"format": "int64", "minimum": 0})))]
    pub as_of: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PreviewQuery {
    /// From this entry or time on (RFC 3339 in UTC); by default a day ago. At most the newest
    /// 500,000 entries are judged.
    pub since: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SelfTestQuery {
    /// The id of the tested host; by default this one.
    pub host: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SettingsChangeQuery {
    #[serde(default)]
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ConfirmLockOut")))]
    pub confirm: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RateQuery {
    /// Seconds of a bucket; 3600 by default. Longer buckets are used if there would be more
    /// than 4096.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"format": "int64", "minimum": 1})))]
    pub seconds: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct CallListQuery {
    /// A virtual server's name or id.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// The address of a named telephone system, instead.
    pub system: Option<String>,
    /// Only the calls of this account.
    pub account: Option<String>,
    /// A part of any number of any leg.
    pub number: Option<String>,
    /// Only calls that were refused, got no response or were dropped. With a number or an account,
    /// also those in which only its leg was.
    pub failed: bool,
    /// Only calls that sounded bad.
    pub bad: bool,
    /// Only calls that began at this time or later.
    pub since: Option<String>,
    /// Only calls that began at this time or earlier.
    pub until: Option<String>,
    /// Only calls with a lower id, for the next page.
    pub before: Option<String>,
    /// The most calls: up to 200 as JSON. CSV has 10,000 unless this says less.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("limits" = {"minimum": 1, "maximum": 10000, "default": 50}))
    )]
    pub limit: Option<usize>,
    /// json by default. In CSV, a text that spreadsheets would treat as a formula begins with an
    /// apostrophe.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["json", "csv"])))]
    pub format: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct TraceQuery {
    /// A virtual server's name or id.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// The address of a named telephone system, instead.
    pub system: Option<String>,
    /// A call's id, or the Call-ID of one of its legs.
    pub call: Option<String>,
    /// An account, instead.
    pub account: Option<String>,
    /// Only messages with a higher micros, for a live view.
    pub after: u64,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct QualityQuery {
    /// A virtual server's name or id.
    #[serde(rename = "vps")]
    pub server: Option<String>,
    /// The address of a named telephone system, instead.
    pub system: Option<String>,
    /// The last 48 hours by the hour, or the last 30 days by the day.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["hour", "day"], "limits" = {"default": "hour"}))
    )]
    pub step: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PhoneListQuery {
    /// A phone's address, or a part of its account.
    #[serde(default)]
    pub q: String,
    /// Only those of the telephone system with this address.
    pub system: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}
