//! Finds the image that a text such as `/srv/images/pbx:1.2` or `docker://debian:12` names.

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

use log_format::event::Problem;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat2};

use super::{folder, formats, registry};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, quoted};
use crate::records;
use crate::user::User;

/// The maximum size of the text that names a source.
const MAX_TEXT_BYTES: usize = 4 << 10;

/// An image outside the pools.
pub(crate) struct Source<'a> {
    pub(super) location: ImageLocation<'a>,
    /// Chooses one of the images of a layout or an archive.
    pub(super) tag: Option<&'a str>,
    /// The image is read with the rights of this user.
    pub(super) reader: User,
}

pub(super) enum ImageLocation<'a> {
    File(File),
    /// An open folder, and its path.
    Folder(OwnedFd, &'a Path),
    /// A reference that begins with `docker://`.
    Registry(&'a str),
}

impl<'a> Source<'a> {
    /// Opens the source. A path may contain colons, so the longest part of `text` that exists is
    /// the path, and the rest is the tag.
    pub(crate) fn find(text: &'a str, reader: User) -> Result<Self, Problem> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(invalid(format!(
                "the image's name {} is longer than 4 KiB",
                quoted(text)
            )));
        }
        if text.starts_with(registry::PREFIX) {
            return registry::check_reference(text).map(|()| Self {
                location: ImageLocation::Registry(text),
                tag: None,
                reader,
            });
        }
        if !text.starts_with('/') {
            return Err(invalid(format!(
                "the image {} needs a full path, such as /srv/images/pbx, or a name such as docker://debian:12",
                quoted(text)
            )));
        }
        let splits = text
            .rmatch_indices(':')
            .filter_map(|(at, _)| Some((text.get(..at)?, text.get(at + 1..))));
        for (path, tag) in [(text, None)].into_iter().chain(splits) {
            let path = Path::new(path);
            match reader.run_as(|| open(path)).and_then(|opened| opened) {
                Ok(location) => {
                    return Ok(Self {
                        location,
                        tag,
                        reader,
                    });
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(reader.unreadable_image(path, &error)),
            }
        }
        Err(invalid(format!(
            "the image {} does not exist on this host",
            quoted(text)
        )))
    }

    /// A hash that changes whenever the source does. No file's contents are read for it.
    pub(crate) fn fingerprint(&self, context: &CallContext) -> Result<blake3::Hash, Problem> {
        let mut hasher = blake3::Hasher::new();
        // Another version of the program may unpack the same source differently.
        hasher.update(format!("{} {:?}\n", env!("CARGO_PKG_VERSION"), self.tag).as_bytes());
        match &self.location {
            ImageLocation::File(file) => folder::hash_metadata(
                &file.metadata().failed_to("examine the image")?,
                &mut hasher,
            ),
            ImageLocation::Folder(top, _) => {
                self.reader
                    .run_as(|| formats::hash_folder(top, &mut hasher, context))
                    .failed_to("examine the image")??;
            }
            ImageLocation::Registry(reference) => {
                hasher
                    .update(registry::fetch_manifest(reference, self.reader, context)?.as_bytes());
            }
        }
        Ok(hasher.finalize())
    }
}

fn open(path: &Path) -> io::Result<ImageLocation<'_>> {
    // Refuse the magic links in /proc/self, which would lead to the service's own files.
    let descriptor = openat2(
        CWD,
        path,
        OFlags::PATH | OFlags::CLOEXEC,
        Mode::empty(),
        ResolveFlags::NO_MAGICLINKS,
    )?;
    if fs::metadata(records::path_of(&descriptor))?.is_dir() {
        return fs::read_dir(records::path_of(&descriptor))
            .map(|_| ImageLocation::Folder(descriptor, path));
    }
    records::reopen_regular_file(&descriptor).map(ImageLocation::File)
}
