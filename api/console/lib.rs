//! The console's files, as `npm run build` has written them. Only the program uses this package, so
//! a changed page compiles nothing else.

use std::borrow::Cow;

use rust_embed::Embed;

#[derive(Embed)]
#[folder = "dist"]
struct Dist;

/// The content of a file, and its SHA-256.
pub fn file(path: &str) -> Option<(Cow<'static, [u8]>, [u8; 32])> {
    Dist::get(path).map(|file| (file.data, file.metadata.sha256_hash()))
}

/// Whether this program was built with the console.
pub fn is_built() -> bool {
    Dist::get("index.html").is_some()
}
