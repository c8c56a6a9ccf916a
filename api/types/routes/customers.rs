//! The routes of customers, their quotas and their usage.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{
    ErrorCase, JsonBody, NoBody, NoQuery, PageQuery, Parameter, Permission, Route, UrlQuery,
};
use crate::List;
use crate::access::Written;
use crate::compute::{
    ClusterCapacity, CustomerAdded, CustomerAddress, CustomerBlock, CustomerChanged,
    CustomerCountries, CustomerList, CustomerListEntry, CustomerQuotas, ForgottenLine, MonthUsage,
    PatchCustomer, PostCustomer, PostCustomerEntries, PostCustomerRemoval, PostCustomerUnblock,
    PostSuspension, PutCapacity, PutCustomerCountries, PutUsageTimeZone,
};

routes! {
    /// The caller's partitions; all of them unless a page is asked for.
    pub const LIST_CUSTOMERS: Route<UrlQuery<CustomerListQuery>, NoBody, CustomerList> =
        Route::get("/partitions")
        .paged()
        .needs(Permission::SignedIn)
        .operation_id("listPartitions")
        .reads_past();

    /// Shuts out the users and tokens of a partition, and stops its servers.
    pub const SUSPEND_CUSTOMER: Route<NoQuery, JsonBody<PostSuspension>, CustomerChanged> =
        Route::post("/partitions/{partition}/suspend")
        .may(Privilege::CustomerEdit)
        .names_harm()
        .waits()
        .operation_id("suspendPartition")
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .optional_body();

    /// Ends a suspension or a removal, and starts the servers that ran.
    pub const RESUME_CUSTOMER: Route<NoQuery, NoBody, CustomerChanged> =
        Route::post("/partitions/{partition}/resume")
        .may(Privilege::CustomerEdit)
        .waits()
        .operation_id("resumePartition")
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Removes a partition that is empty, or with contents=true all that it has.
    pub const REMOVE_CUSTOMER: Route<UrlQuery<RemoveCustomerQuery>, NoBody, Written> =
        Route::delete("/partitions/{partition}")
        .may(Privilege::CustomerEdit)
        .waits()
        .operation_id("removePartition")
        .parameters(&[Parameter::Path("partition", "The partition's name.")])
        .or_answers(
            202,
            Some("PartitionChanged"),
            "With contents: it is suspended, and the cluster removes it.",
        );

    /// The blocks that came from attacks on a partition's systems, and those of its phones'
    /// addresses.
    pub const LIST_CUSTOMER_BLOCKS: Route<
        UrlQuery<CustomerBlockQuery>,
        NoBody,
        List<CustomerBlock>,
    > = Route::get("/partitions/{partition}/blocks")
        .paged()
        .may_in_own(Privilege::SipRead)
        .operation_id("listPartitionBlocks")
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Lets blocked addresses reach a partition's systems, and no others.
    pub const UNBLOCK_FOR_CUSTOMER: Route<NoQuery, JsonBody<PostCustomerUnblock>, Written> =
        Route::post("/partitions/{partition}/blocks/remove")
        .may_in_own(Privilege::SipBlock)
        .operation_id("unblockForPartition")
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// The accounts that equipment has kept trying with a refused password at a partition's
    /// systems, within a day.
    pub const LIST_FORGOTTEN_LINES: Route<UrlQuery<PageQuery>, NoBody, List<ForgottenLine>> =
        Route::get("/partitions/{partition}/forgotten-lines")
        .paged()
        .may_in_own(Privilege::SipRead)
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// What applies to an address at a partition's systems, and why.
    pub const EXPLAIN_ADDRESS_FOR_CUSTOMER: Route<NoQuery, NoBody, CustomerAddress> =
        Route::get("/partitions/{partition}/ip/{address}")
        .may_in_own(Privilege::SipRead)
        .operation_id("explainAddressForPartition")
        .reads_present()
        .parameters(&[
            Parameter::Path("partition", "The partition's name."),
            Parameter::Path(
                "address",
                "IPv4 or IPv6; me is the address from which the request comes.",
            ),
        ])
        .errors(&[ErrorCase::Shared(422, "InvalidField")]);

    /// A partition's own allowlist or denylist.
    pub const SHOW_CUSTOMER_LIST: Route<UrlQuery<PageQuery>, NoBody, List<CustomerListEntry>> =
        Route::get("/partitions/{partition}/lists/{list}")
        .paged()
        .may_in_own(Privilege::SipRead)
        .operation_id("showPartitionList")
        .reads_present()
        .parameters(&[
            Parameter::Path("partition", "The partition's name."),
            Parameter::PathWithSchema(
                "list",
                "Which list.",
                r#"{"type": "string", "enum": ["allow", "deny"]}"#,
            ),
        ]);

    /// Allows or denies networks at a partition's systems.
    pub const ADD_TO_CUSTOMER_LIST: Route<NoQuery, JsonBody<PostCustomerEntries>, Written> =
        Route::post("/partitions/{partition}/lists/{list}")
        .may_in_own(Privilege::SipLists)
        .names_harm()
        .operation_id("addToPartitionList")
        .parameters(&[
            Parameter::Path("partition", "The partition's name."),
            Parameter::PathWithSchema(
                "list",
                "Which list.",
                r#"{"type": "string", "enum": ["allow", "deny"]}"#,
            ),
        ])
        .answers(201, "Done.");

    /// Removes networks from a partition's list.
    pub const REMOVE_FROM_CUSTOMER_LIST: Route<NoQuery, JsonBody<PostCustomerRemoval>, Written> =
        Route::post("/partitions/{partition}/lists/{list}/remove")
        .may_in_own(Privilege::SipLists)
        .operation_id("removeFromPartitionList")
        .parameters(&[
            Parameter::Path("partition", "The partition's name."),
            Parameter::PathWithSchema(
                "list",
                "Which list.",
                r#"{"type": "string", "enum": ["allow", "deny"]}"#,
            ),
        ]);

    /// The countries that may reach a partition's systems.
    pub const SHOW_CUSTOMER_COUNTRIES: Route<NoQuery, NoBody, CustomerCountries> =
        Route::get("/partitions/{partition}/countries")
        .may_in_own(Privilege::SipRead)
        .operation_id("showPartitionCountries")
        .reads_present()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Chooses the countries that may reach a partition's systems.
    pub const SET_CUSTOMER_COUNTRIES: Route<NoQuery, JsonBody<PutCustomerCountries>, Written> =
        Route::put("/partitions/{partition}/countries")
        .may_in_own(Privilege::SipLists)
        .operation_id("setPartitionCountries")
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Adds a partition, and if they are given its quotas, its first user and a server with its
    /// jobs.
    pub const ADD_CUSTOMER: Route<NoQuery, JsonBody<PostCustomer>, CustomerAdded> =
        Route::post("/partitions")
        .may(Privilege::CustomerEdit)
        .waits()
        .operation_id("addPartition")
        .answers(201, "Done. With wait, the server has been made or has failed.");

    /// A partition: its state, its quotas, and what it uses.
    pub const SHOW_CUSTOMER: Route<NoQuery, NoBody, CustomerQuotas> =
        Route::get("/partitions/{partition}")
        .may(Privilege::ServerRead)
        .operation_id("showPartition")
        .reads_past()
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// Sets the display name, the contact, the note or quotas of a partition.
    pub const SET_QUOTAS: Route<NoQuery, JsonBody<PatchCustomer>, Written> =
        Route::patch("/partitions/{partition}")
        .may(Privilege::CustomerEdit)
        .parameters(&[Parameter::Path("partition", "The partition's name.")]);

    /// The memory of each host, and how much of it its servers have.
    pub const SHOW_CAPACITY: Route<NoQuery, NoBody, ClusterCapacity> = Route::get("/capacity")
        .may(Privilege::HostRead)
        .reads_past();

    /// Sets how far the memory of a host may be overbooked.
    pub const SET_OVERBOOKING: Route<NoQuery, JsonBody<PutCapacity>, Written> =
        Route::put("/capacity")
        .may(Privilege::StorageEdit);

    /// What the servers of the partitions have used in a month.
    pub const SHOW_USAGE: Route<UrlQuery<UsageQuery>, NoBody, MonthUsage> = Route::get("/usage")
        .may(Privilege::ServerRead)
        .reads_present()
        .answer_media(&["application/json", "text/csv"]);

    /// Chooses the time zone in which the days and months of usage begin from now on.
    pub const SET_USAGE_TIME_ZONE: Route<NoQuery, JsonBody<PutUsageTimeZone>, Written> =
        Route::put("/usage/time-zone")
        .may(Privilege::CustomerEdit);
}

/// For compatibility, this route ignores unknown parameters.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CustomerListQuery {
    /// A part of the name, the display name or the contact.
    pub q: String,
    /// Only those in this state.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["active", "suspended", "removing"])))]
    pub state: Option<String>,
    /// trouble: with a server that is down or failing, an alert or bad calls.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["trouble", "unsafe"])))]
    pub only: Option<String>,
    /// - puts the largest first. trouble has the worst first.
    #[cfg_attr(
        feature = "schemas",
        schemars(extend("enum" = ["name", "-name", "trouble", "-trouble", "state", "-state",
            "servers", "-servers", "users", "-users", "phones", "-phones", "calls", "-calls",
            "alerts", "-alerts"]))
    )]
    pub sort: Option<String>,
    /// Adds the health of each. A filter or an order that needs it does so too.
    pub health: bool,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveCustomerQuery {
    /// Also delete its servers, copies, jobs, networks, users, roles and tokens.
    #[serde(default)]
    pub contents: bool,
    /// With contents: erase its data at once, and not after seven days.
    #[serde(default)]
    pub purge: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CustomerBlockQuery {
    /// true: only addresses from which its phones have worked; false: only the others.
    pub offices: Option<bool>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UsageQuery {
    /// Such as 2027-01. Defaults to the present one.
    pub month: Option<String>,
    /// Only this partition, which may have been removed.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// json by default.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["json", "csv"])))]
    pub format: Option<String>,
}
