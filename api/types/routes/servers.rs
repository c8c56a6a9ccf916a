//! The routes of servers, their images and their storage.

use log_format::event::Privilege;
use serde::Deserialize;

use super::{
    ErrorCase, JsonBody, NoBody, NoContent, NoQuery, PageQuery, Parameter, Raw, Route, Upload,
    UrlQuery, WebSocket,
};
use crate::List;
use crate::access::Written;
use crate::compute::{
    CustomerUndeleted, DeletedServer, HistoryStep, Holding, HoldingAdopted, HostLoad, HostStorage,
    HostUsage, Image, MovedIn, Overview, PatchImage, PatchPool, PatchServer, PoolAdoption,
    PostAdoption, PostHolding, PostImage, PostPool, PostPoolReplace, PostPoolScrub, PostServer,
    PostServerClone, PostServerStop, PostUndelete, PostWhenIdle, PutServerMac,
    PutServerRootPassword, PutServerTestCall, RemovedCustomer, ServerCreated, ServerHistory,
    ServerList, ServerName, ServerTestCalls, ServerWithUsage, StartedTask, TemplateList, TestCall,
    Uploaded,
};

routes! {
    /// Starts the task that makes a virtual server.
    pub const CREATE_SERVER: Route<NoQuery, JsonBody<PostServer>, ServerCreated> =
        Route::post("/vps")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("createVps")
        .answers(202, "It has begun.");

    /// A virtual server with its storage and its busiest processes.
    pub const SHOW_SERVER: Route<UrlQuery<ShowServerQuery>, NoBody, ServerWithUsage> =
        Route::get("/vps/{vps}")
        .may(Privilege::ServerRead)
        .operation_id("showVps")
        .reads_past();

    /// Renames or changes a virtual server. protection replaces all its own rules, and needs
    /// settings.edit.
    pub const CHANGE_SERVER: Route<NoQuery, JsonBody<PatchServer>, Written> =
        Route::patch("/vps/{vps}")
        .may(Privilege::ServerEdit)
        .operation_id("changeVps");

    /// Starts the task that deletes a virtual server with its recovery points. Its backups stay,
    /// and for seven days its data.
    pub const DELETE_SERVER: Route<UrlQuery<PurgeQuery>, NoBody, StartedTask> =
        Route::delete("/vps/{vps}")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("deleteVps")
        .answers(202, "It has begun.");

    /// Has a virtual server run.
    pub const START_SERVER: Route<NoQuery, NoBody, Written> = Route::post("/vps/{vps}/start")
        .may(Privilege::ServerOperate)
        .waits()
        .operation_id("startVps");

    /// Has a virtual server stop, gracefully if it does so in time. With when_idle, a task waits
    /// for a moment without a call.
    pub const STOP_SERVER: Route<NoQuery, JsonBody<PostServerStop>, Written> =
        Route::post("/vps/{vps}/stop")
        .may(Privilege::ServerOperate)
        .waits()
        .operation_id("stopVps")
        .or_answers(
            202,
            Some("VpsTaskStarted"),
            "With when_idle, if the server runs: the task has begun.",
        );

    /// Starts the task that stops a virtual server, whose host then starts it again. A server that
    /// is switched off is only started, without a task.
    pub const RESTART_SERVER: Route<NoQuery, JsonBody<PostWhenIdle>, StartedTask> =
        Route::post("/vps/{vps}/restart")
        .may(Privilege::ServerOperate)
        .waits()
        .operation_id("restartVps")
        .optional_body()
        .answers(202, "It has begun.");

    /// Starts the task that clones a virtual server on its host.
    pub const CLONE_SERVER: Route<NoQuery, JsonBody<PostServerClone>, StartedTask> =
        Route::post("/vps/{vps}/clone")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("cloneVps")
        .answers(202, "It has begun.");

    /// Takes the ISO out of a virtual machine's drive, if it has one.
    pub const EJECT_SERVER_ISO: Route<NoQuery, NoBody, Written> = Route::post("/vps/{vps}/eject")
        .may(Privilege::ServerEdit)
        .operation_id("ejectVpsIso");

    /// Changes the MAC address; mac_in_use names the server that has it.
    pub const SET_SERVER_MAC: Route<NoQuery, JsonBody<PutServerMac>, Written> =
        Route::put("/vps/{vps}/mac")
        .may(Privilege::ServerEdit)
        .operation_id("setVpsMac");

    /// The virtual servers of the caller's partitions; by name unless sorted otherwise.
    pub const LIST_SERVERS: Route<UrlQuery<ServerListQuery>, NoBody, ServerList> =
        Route::get("/vps")
        .paged()
        .may(Privilege::ServerRead)
        .by_customer()
        .operation_id("listVps")
        .reads_past();

    /// The ids and names of all virtual servers that match, without pages.
    pub const LIST_SERVER_NAMES: Route<UrlQuery<ServerListQuery>, NoBody, List<ServerName>> =
        Route::get("/vps-names")
        .may(Privilege::ServerRead)
        .by_customer()
        .operation_id("listVpsNames")
        .reads_past()
        .without_parameters(&["page", "per"]);

    /// A virtual server, or one of its snapshots, recovery points or backups, as one file.
    pub const EXPORT_SERVER: Route<UrlQuery<ServerExportQuery>, NoBody, Raw> =
        Route::get("/vps/{vps}/export")
        .may(Privilege::ServerEnter)
        .operation_id("exportVps")
        .answers(
            200,
            "A .tar.zst. If the export fails, the connection closes before the last chunk.",
        )
        .answer_media(&["application/octet-stream"])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// A backup or a recovery point as one file.
    pub const EXPORT_POINT: Route<NoQuery, NoBody, Raw> = Route::get("/points/{point}/export")
        .may(Privilege::ServerEnter)
        .answers(
            200,
            "A .tar.zst. If the export fails, the connection closes before the last chunk.",
        )
        .answer_media(&["application/octet-stream"])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// Makes a virtual server from an export, or from a machine's root as a tar archive. Nothing
    /// stays unless the whole body arrives.
    pub const IMPORT_SERVER: Route<UrlQuery<ServerImportQuery>, Upload, StartedTask> =
        Route::post("/vps-imports")
        .may(Privilege::ServerEdit)
        .operation_id("importVps")
        .without_parameters(&["IdempotencyKey"])
        .body_media(&["application/octet-stream"])
        .answers(202, "The whole file has arrived.")
        .or_answers(200, Some("Written"), "A dry run has found no obstacle.")
        .errors(&[
            ErrorCase::Never(413),
            ErrorCase::Never(415),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// The files of a stopped server that has moved in, from which a client works out a later pass.
    pub const LIST_IMPORTED_FILES: Route<NoQuery, NoBody, Raw> = Route::get("/vps/{vps}/import")
        .may(Privilege::ServerEnter)
        .answers(
            200,
            "Records that end with a zero byte: the host's time, and each file as `find -printf \
             '%y %m %U %G %s %T@ %C@ %p'` prints it.",
        )
        .answer_media(&["application/octet-stream"])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// Replaces the files of a stopped server that has moved in by a newer tar archive. Nothing
    /// changes unless the whole body arrives.
    pub const UPDATE_IMPORTED_SERVER: Route<UrlQuery<PassQuery>, Upload, MovedIn> =
        Route::put("/vps/{vps}/import")
        .may(Privilege::ServerEnter)
        .operation_id("updateImportedVps")
        .without_parameters(&["IdempotencyKey"])
        .body_media(&["application/octet-stream"])
        .answers(200, "The server has the new files.")
        .errors(&[
            ErrorCase::Never(413),
            ErrorCase::Never(415),
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// Starts the task that adds a pool which another cluster has used. Its data stays as it is.
    pub const ADOPT_POOL: Route<NoQuery, JsonBody<PostAdoption>, PoolAdoption> =
        Route::post("/storage/adoptions")
        .may(Privilege::StorageEdit)
        .answers(202, "It has begun.");

    /// The servers of which a pool has data, whether the cluster knows them or not.
    pub const LIST_HOLDINGS: Route<UrlQuery<HoldingQuery>, NoBody, List<Holding>> =
        Route::get("/storage/pools/{name}/holdings")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The pool's name.")])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// Makes a server of a volume in a pool, and lists its snapshots and backups. It can be
    /// repeated.
    pub const ADOPT_HOLDING: Route<NoQuery, JsonBody<PostHolding>, HoldingAdopted> =
        Route::post("/storage/pools/{name}/holdings/{id}")
        .may(Privilege::StorageEdit)
        .parameters(&[
            Parameter::Path("name", "The pool's name."),
            Parameter::Path("id", "The server's id."),
        ])
        .errors(&[
            ErrorCase::Described(
                502,
                "guest_unreachable: the pool's host or its engine service does not answer.",
            ),
        ]);

    /// The deleted servers that can come back, the last one first.
    pub const LIST_DELETED_SERVERS: Route<UrlQuery<PageQuery>, NoBody, List<DeletedServer>> =
        Route::get("/deleted-vps")
        .paged()
        .may(Privilege::ServerRead)
        .operation_id("listDeletedVps")
        .reads_past();

    /// Starts the task that brings a deleted server back, with its id, its data, and its addresses
    /// if they are free.
    pub const UNDELETE_SERVER: Route<NoQuery, JsonBody<PostUndelete>, StartedTask> =
        Route::post("/deleted-vps/{vps}/undelete")
        .may(Privilege::ServerEdit)
        .waits()
        .operation_id("undeleteVps")
        .parameters(&[
            Parameter::Path(
                "vps",
                "The first digits of its id, or a name for the last deleted server of that name.",
            ),
        ])
        .answers(202, "It has begun.");

    /// Erases the data of a deleted server. Its backups stay.
    pub const PURGE_DELETED_SERVER: Route<NoQuery, NoBody, Written> =
        Route::delete("/deleted-vps/{vps}")
        .may(Privilege::ServerEdit)
        .operation_id("purgeDeletedVps")
        .parameters(&[
            Parameter::Path(
                "vps",
                "The first digits of its id, or a name for the last deleted server of that name.",
            ),
        ]);

    /// The removed partitions that can come back, the last one first. Empty for a caller who does
    /// not reach all partitions.
    pub const LIST_REMOVED_CUSTOMERS: Route<UrlQuery<PageQuery>, NoBody, List<RemovedCustomer>> =
        Route::get("/removed-partitions")
        .paged()
        .may(Privilege::CustomerEdit)
        .operation_id("listRemovedPartitions")
        .reads_past();

    /// Brings a removed partition back with its servers, backups, networks, jobs, roles and users.
    pub const UNDELETE_CUSTOMER: Route<NoQuery, JsonBody<PostUndelete>, CustomerUndeleted> =
        Route::post("/removed-partitions/{partition}/undelete")
        .may(Privilege::CustomerEdit)
        .waits()
        .operation_id("undeletePartition")
        .parameters(&[
            Parameter::Path(
                "partition",
                "Its id, or a name for the last removed partition of that name.",
            ),
        ])
        .answers(202, "It has begun.");

    /// Erases the data and the backups of a removed partition.
    pub const PURGE_REMOVED_CUSTOMER: Route<NoQuery, NoBody, Written> =
        Route::delete("/removed-partitions/{partition}")
        .may(Privilege::CustomerEdit)
        .operation_id("purgeRemovedPartition")
        .parameters(&[
            Parameter::Path(
                "partition",
                "Its id, or a name for the last removed partition of that name.",
            ),
        ]);

    /// Opens a WebSocket that runs a command in a server, or a shell. The shell of a virtual
    /// machine is its serial console.
    pub const EXEC_IN_SERVER: Route<NoQuery, NoBody, WebSocket> = Route::get("/vps/{vps}/exec")
        .may(Privilege::ServerEnter)
        .operation_id("execInVps")
        .answers(
            101,
            "The client's first message is JSON with command, user, env and terminal. Then each \
             message is a kind in one byte, and a body: 0 data, 1 standard error, 2 end of input, \
             3 size of the terminal, 4 exit code, 5 failure.",
        )
        .errors(&[ErrorCase::Shared(429, "TooManyAttempts")]);

    /// What a container has printed, also before its last restarts.
    pub const READ_SERVER_OUTPUT: Route<UrlQuery<OutputQuery>, NoBody, Raw> =
        Route::get("/vps/{vps}/logs")
        .may(Privilege::ServerEnter)
        .operation_id("readVpsOutput")
        .answers(200, "The bytes as the guest has written them.")
        .answer_media(&["application/octet-stream"])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the server's host or its engine service does not answer.",
            ),
        ]);

    /// A file or a folder of a server, or of one of a container's snapshots, recovery points or
    /// backups.
    pub const DOWNLOAD_FROM_SERVER: Route<UrlQuery<FileQuery>, NoBody, Raw> =
        Route::get("/vps/{vps}/files")
        .may(Privilege::ServerEnter)
        .operation_id("downloadFromVps")
        .answers(200, "The data. If the copy fails, the connection closes before the last chunk.")
        .answer_media(&["application/octet-stream"])
        .errors(&[
            ErrorCase::Shared(409, "Refused"),
            ErrorCase::Shared(422, "InvalidField"),
            ErrorCase::Shared(429, "TooManyAttempts"),
            ErrorCase::Described(
                502,
                "guest_unreachable: the server's host or its engine service does not answer.",
            ),
        ]);

    /// Puts a file or a folder into a container. Nothing changes there unless the whole body
    /// arrives.
    pub const UPLOAD_TO_SERVER: Route<UrlQuery<UploadQuery>, Upload, Uploaded> =
        Route::put("/vps/{vps}/files")
        .may(Privilege::ServerEnter)
        .operation_id("uploadToVps")
        .without_parameters(&["IdempotencyKey"])
        .body_media(&["application/octet-stream"])
        .answers(200, "Done, with list_replaced.")
        .or_answers(204, None, "Done.")
        .errors(&[
            ErrorCase::Never(413),
            ErrorCase::Never(415),
            ErrorCase::Described(
                502,
                "guest_unreachable: the server's host or its engine service does not answer.",
            ),
        ]);

    /// The images that the caller's partitions may use.
    pub const LIST_IMAGES: Route<UrlQuery<PageQuery>, NoBody, List<Image>> = Route::get("/images")
        .paged()
        .may(Privilege::ServerRead)
        .reads_past();

    /// Starts the task that adds an image.
    pub const ADD_IMAGE: Route<NoQuery, JsonBody<PostImage>, StartedTask> = Route::post("/images")
        .may(Privilege::StorageEdit)
        .waits()
        .answers(202, "It has begun.");

    /// Chooses the partitions that may use an image.
    pub const OFFER_IMAGE: Route<NoQuery, JsonBody<PatchImage>, Written> =
        Route::patch("/images/{image}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("image", "The image's name.")]);

    /// Removes an image from all pools. Servers that were made from it are not affected.
    pub const REMOVE_IMAGE: Route<NoQuery, NoBody, Written> = Route::delete("/images/{image}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("image", "The image's name.")]);

    /// Processor, memory, disk, traffic, phones and calls of a virtual server, as its host has
    /// measured them.
    pub const GET_SERVER_HISTORY: Route<UrlQuery<HistoryQuery>, NoBody, ServerHistory> =
        Route::get("/vps/{vps}/history")
        .may(Privilege::ServerRead)
        .operation_id("getVpsHistory")
        .reads_present();

    /// Processors, memory and the five busiest processes of a host; the last known ones if it does
    /// not answer in time.
    pub const GET_HOST_LOAD: Route<NoQuery, NoBody, HostLoad> = Route::get("/hosts/{host}/load")
        .may(Privilege::HostRead)
        .reads_present();

    /// Processor and memory of a host, and the sums of disk, traffic, phones and calls over its
    /// servers.
    pub const GET_HOST_HISTORY: Route<UrlQuery<HistoryQuery>, NoBody, ServerHistory> =
        Route::get("/hosts/{host}/history")
        .may(Privilege::HostRead)
        .reads_present()
        .parameters(&[
            Parameter::Query(
                "step",
                "The last day by the minute, or the last 90 days by the hour.",
                r#"{"type": "string", "enum": ["minute", "hour"]}"#,
            ),
        ]);

    /// In numbers: whether phones work, servers would survive each host, backups are good, and
    /// alerts reach somebody.
    pub const GET_OVERVIEW: Route<NoQuery, NoBody, Overview> = Route::get("/overview")
        .may(Privilege::HostRead)
        .reads_present();

    /// Each host's servers, load and room, and what its death would mean.
    pub const LIST_HOST_USAGE: Route<NoQuery, NoBody, List<HostUsage>> = Route::get("/host-usage")
        .may(Privilege::HostRead)
        .reads_present();

    /// Gives root of a running server a new password. A virtual machine needs a guest agent.
    pub const SET_SERVER_ROOT_PASSWORD: Route<NoQuery, JsonBody<PutServerRootPassword>, NoContent> =
        Route::put("/vps/{vps}/root-password")
        .may(Privilege::ServerEnter)
        .operation_id("setVpsRootPassword")
        .answers(204, "Done.")
        .errors(&[
            ErrorCase::Described(
                502,
                "guest_unreachable: the server's host or its engine service does not answer.",
            ),
        ]);

    /// Opens a WebSocket to the screen of a virtual machine.
    pub const OPEN_SERVER_SCREEN: Route<NoQuery, NoBody, WebSocket> =
        Route::get("/vps/{vps}/screen")
        .may(Privilege::ServerEnter)
        .operation_id("openVpsScreen")
        .answers(
            101,
            "Binary messages carry the protocol of VNC (RFC 6143), without a password. An error \
             is the reason with which the host closes the WebSocket.",
        )
        .errors(&[ErrorCase::Shared(429, "TooManyAttempts")]);

    /// What each host can run, what it lacks, and its pools.
    pub const LIST_STORAGE: Route<NoQuery, NoBody, List<HostStorage>> = Route::get("/storage")
        .may(Privilege::HostRead)
        .reads_past();

    /// Starts the task that makes a pool. The host's engine service must run.
    pub const MAKE_POOL: Route<NoQuery, JsonBody<PostPool>, StartedTask> =
        Route::post("/storage/pools")
        .may(Privilege::StorageEdit)
        .answers(202, "It has begun.");

    /// Starts the task that grows a pool in a loop file. Its servers go on running.
    pub const GROW_POOL: Route<NoQuery, JsonBody<PatchPool>, StartedTask> =
        Route::patch("/storage/pools/{name}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The pool's name.")])
        .answers(202, "It has begun.");

    /// Starts the task that removes a pool which holds nothing.
    pub const REMOVE_POOL: Route<UrlQuery<PoolQuery>, NoBody, StartedTask> =
        Route::delete("/storage/pools/{name}")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The pool's name.")])
        .answers(202, "It has begun.");

    /// Starts the task that reads all of a pool, and repairs it from good copies.
    pub const SCRUB_POOL: Route<NoQuery, JsonBody<PostPoolScrub>, StartedTask> =
        Route::post("/storage/pools/{name}/scrub")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The pool's name.")])
        .answers(202, "It has begun.");

    /// Starts the task that replaces a disk of a pool. Its servers go on running.
    pub const REPLACE_POOL_DISK: Route<NoQuery, JsonBody<PostPoolReplace>, StartedTask> =
        Route::post("/storage/pools/{name}/replace")
        .may(Privilege::StorageEdit)
        .parameters(&[Parameter::Path("name", "The pool's name.")])
        .answers(202, "It has begun.");

    /// The catalogue of templates.
    pub const LIST_TEMPLATES: Route<NoQuery, NoBody, TemplateList> = Route::get("/templates")
        .may(Privilege::ServerRead)
        .reads_present();

    /// The account of a virtual server's test calls, and the last calls.
    pub const SHOW_SERVER_TEST_CALLS: Route<NoQuery, NoBody, ServerTestCalls> =
        Route::get("/vps/{vps}/test-call")
        .may(Privilege::ServerRead)
        .operation_id("showVpsTestCalls")
        .reads_present();

    /// Registers at a virtual server and calls its echo, which takes up to 30 s. A call that fails
    /// is an answer too; no_test_call says why none can be made.
    pub const MAKE_SERVER_TEST_CALL: Route<NoQuery, NoBody, TestCall> =
        Route::post("/vps/{vps}/test-call")
        .may(Privilege::ServerEdit)
        .operation_id("makeVpsTestCall")
        .answers(200, "What the call has found.")
        .errors(&[
            ErrorCase::Described(
                502,
                "guest_unreachable: the server's host or its engine service does not answer.",
            ),
        ]);

    /// Chooses the account of a virtual server's test calls, or switches them off.
    pub const SET_SERVER_TEST_CALL: Route<NoQuery, JsonBody<PutServerTestCall>, Written> =
        Route::put("/vps/{vps}/test-call")
        .may(Privilege::ServerEdit)
        .operation_id("setVpsTestCall");
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ShowServerQuery {
    /// false: do not ask its host for figures.
    pub usage: Option<bool>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PurgeQuery {
    /// Erase its data at once.
    #[serde(default)]
    pub purge: bool,
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct ServerListQuery {
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerSearch")))]
    pub q: String,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerHost")))]
    pub host: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerState")))]
    pub state: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerAlert")))]
    pub alert: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerFilter")))]
    pub only: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerPbx")))]
    pub pbx: String,
    #[cfg_attr(feature = "schemas", schemars(extend("shared" = "ServerSort")))]
    pub sort: Option<String>,
    pub page: Option<usize>,
    pub per: Option<usize>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ServerExportQuery {
    /// The label of a snapshot, or the id of a recovery point or a backup.
    pub point: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ServerImportQuery {
    /// The server's name. Defaults to the one in the export. A machine's root needs it.
    pub name: Option<String>,
    /// Its network. Defaults to the one that it had.
    pub network: Option<String>,
    /// Its address. Defaults to the one that it had, if that is free.
    pub address: Option<String>,
    /// Whether it gets no network card.
    #[serde(default)]
    pub isolated: bool,
    /// The host that runs it.
    pub host: Option<String>,
    /// The pool for its volume.
    pub pool: Option<String>,
    /// The partition that owns it.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// Whether an export is started. Defaults to true. A machine's root stays stopped, and is
    /// test-booted without a network.
    pub start: Option<bool>,
    /// Whether it may use its trunks although the exported server exists.
    #[serde(default)]
    pub with_trunks: bool,
    /// Whether it also gets the export's partition, and its settings that loosen a guard. Only for
    /// the provider.
    #[serde(default)]
    pub keep_settings: bool,
    /// The size of its disk. Defaults to the one that it had.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"minimum": 0})))]
    pub disk_bytes: Option<u64>,
    /// Its memory. Defaults to what it had, or to 2 GiB if the archive does not say.
    #[cfg_attr(feature = "schemas", schemars(extend("limits" = {"minimum": 0})))]
    pub memory_bytes: Option<u64>,
    /// Its MAC address. Defaults to the one that it had, if that is known and free.
    pub mac: Option<String>,
    /// How its host checks its service, also in the test boot: auto, off, sip:PORT or command:LINE.
    pub check: Option<String>,
    /// Whether the cluster only says if it would take a machine's root with these settings. The
    /// body is not read.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PassQuery {
    /// Whether the archive has only what has changed, with the folders above it. The paths to
    /// remove then come before it, each ended by a zero byte, and one more zero byte.
    #[serde(default)]
    pub changes: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HoldingQuery {
    /// The pool's host. Defaults to the host that handles the request.
    pub host: Option<String>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct OutputQuery {
    /// Whether the answer goes on with what the container prints from now on.
    #[serde(default)]
    pub follow: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FileQuery {
    /// A full path, which is resolved inside the guest.
    #[cfg_attr(feature = "schemas", schemars(extend("is_required" = true)))]
    pub path: Option<String>,
    /// The label of a snapshot, or the id of a recovery point or a backup.
    pub from: Option<String>,
    /// Whether the data is a tar archive with one top entry, which may be a folder.
    #[serde(default)]
    pub archive: bool,
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct UploadQuery {
    /// A full path, which is resolved inside the guest.
    #[cfg_attr(feature = "schemas", schemars(extend("is_required" = true)))]
    pub path: Option<String>,
    #[cfg_attr(feature = "schemas", schemars(skip))]
    pub from: Option<String>,
    /// Whether the data is a tar archive with one top entry, which may be a folder.
    pub archive: bool,
    /// Whether the answer names the files that were replaced in a container.
    pub list_replaced: bool,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HistoryQuery {
    /// The last day by the minute, or the last 90 days by the hour.
    #[serde(default)]
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "String", extend("enum" = ["minute", "hour"], "limits" = {"default":
            "minute"}))
    )]
    pub step: HistoryStep,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PoolQuery {
    /// The pool's host. Defaults to the host that handles the request.
    #[cfg_attr(feature = "schemas", schemars(extend("is_required" = null)))]
    pub host: Option<String>,
}
