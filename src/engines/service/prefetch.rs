//! Builds a template for an engine service that cannot reach a Debian mirror, as in the demo.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use log_format::event::Problem;

use super::folder;
use crate::context::CallContext;
use crate::images::catalogue;
use crate::problem::IoContext;
use crate::user::User;

/// Builds a template's archive in `cache`, unless a fresh one is there, and copies it to the
/// service that is to run in `directory`.
pub fn fetch_template(
    name: &str,
    cache: &Path,
    directory: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let service_cache = folder::prepare(directory, User::ROOT)?.join(folder::CACHE);
    let made = DirBuilder::new().recursive(true).mode(0o700).create(cache);
    let cache = made
        .and_then(|()| fs::canonicalize(cache))
        .failed_to("make the folder for templates")?;
    catalogue::open_archive(name, &cache, context)?;
    for entry in fs::read_dir(&cache)
        .failed_to("list the templates' archives")?
        .flatten()
    {
        if entry
            .file_name()
            .to_string_lossy()
            .starts_with(&format!("{name}-"))
        {
            fs::copy(entry.path(), service_cache.join(entry.file_name()))
                .failed_to("copy the template's archive")?;
        }
    }
    Ok(())
}
