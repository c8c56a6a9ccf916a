//! The fuzz targets. `make fuzz` searches with them, and the tests replay their corpora, so that a
//! mended fault stays mended. A new target is a row of [`TARGETS`] and a folder in `corpus`.

#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they read and write files"
)]
#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a panic is how a target reports"
)]

mod authorization;
mod datagram;
mod download;
#[cfg(test)]
mod tests;

/// Takes any bytes, and panics only if it finds a fault.
pub type Target = fn(&[u8]);

pub const TARGETS: [(&str, Target); 19] = [
    // What strangers send.
    ("authorization", authorization::run),
    ("datagram", datagram::run),
    ("dns", sensors::fuzzing::dns),
    ("hep", sensors::fuzzing::hep),
    ("packet", sensors::fuzzing::packet),
    ("reassembly", sensors::fuzzing::reassembly),
    ("stream", sensors::fuzzing::stream),
    ("tftp", sensors::fuzzing::tftp),
    ("websocket", sensors::fuzzing::websocket),
    ("calls", |bytes| {
        calls::fuzzing::packets(bytes);
    }),
    // Files from elsewhere: feeds, databases of countries, and captures.
    (
        "list",
        projections::lists::feeds::fuzzing::check_list_properties,
    ),
    ("mmdb", sensors::fuzzing::mmdb),
    ("records", sensors::fuzzing::records),
    // What guests, customers and other clusters send.
    ("agent", engines::fuzzing::agent),
    ("download", download::run),
    ("export", engines::fuzzing::export),
    ("ova", engines::fuzzing::ova),
    ("manifest", |bytes| {
        projections::model::fuzzing::manifest(bytes);
    }),
    ("site", |bytes| {
        projections::model::fuzzing::site(bytes);
    }),
];
