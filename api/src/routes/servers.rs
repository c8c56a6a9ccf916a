//! Routes for servers: their life, images and storage, the ways into them, and their calls.

pub(super) mod adoption;
pub(super) mod archives;
pub(super) mod calls;
pub(super) mod deleted;
pub(super) mod each_server;
pub(super) mod exec;
pub(super) mod files;
pub(super) mod images;
pub(super) mod metrics;
pub(super) mod options;
pub(super) mod overview;
pub(super) mod phones;
pub(super) mod root_password;
pub(super) mod screen;
pub(super) mod server;
pub(super) mod server_access;
pub(super) mod server_list;
pub(super) mod setup;
pub(super) mod storage;
pub(super) mod test_call;
mod user_data;
mod websocket;
