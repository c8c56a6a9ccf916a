//! Unpacks a download beside its destination, and moves it there once it is complete. The names and
//! links in the archive come from a guest, so they must never decide where a file is written, in
//! this copy or in a later one.

use std::fs::{self, DirBuilder};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, FallocateFlags, Timespec, Timestamps, fallocate, utimensat};
use tar::EntryType;

/// The timestamp, in seconds since 1970, that marks a symbolic link as copied from a guest.
const COPIED_LINK_TIME: i64 = 86_400;
/// A run of this many zero bytes becomes a hole in a sparse file.
const HOLE_BYTES: usize = 64 << 10;

/// Refuses a destination whose path leads through a link that an earlier copy has brought.
pub(crate) fn refuse_copied_link(destination: &Path) -> io::Result<()> {
    let is_copied = |path: &&Path| {
        fs::symlink_metadata(path)
            .is_ok_and(|metadata| metadata.is_symlink() && metadata.mtime() == COPIED_LINK_TIME)
    };
    // Normalise the path, since a trailing slash would follow a link.
    let path = PathBuf::from_iter(std::path::absolute(destination)?.components());
    path.ancestors().find(is_copied).map_or(Ok(()), |link| {
        Err(io::Error::other(format!(
            "'{}' is a link that was copied out of a server; remove it first",
            link.display()
        )))
    })
}

/// A private folder beside the destination. Dropping it removes what is left in it.
pub(super) struct Staging {
    folder: PathBuf,
    destination: PathBuf,
}

impl Staging {
    /// As with `cp`, a destination that is a folder gets the copy inside, under the typed name.
    pub(super) fn beside(given_path: &Path, guest_path: &Path) -> io::Result<Self> {
        refuse_copied_link(given_path)?;
        let destination = match guest_path.file_name() {
            // Version 0.1.0 did not mark its links.
            _ if given_path.is_symlink() && given_path.is_file() => {
                return Err(io::Error::other(
                    "it is a link; remove it, or name the file that it leads to",
                ));
            }
            _ if !given_path.is_dir() => std::path::absolute(given_path)?,
            _ if guest_path.as_os_str().as_encoded_bytes().ends_with(b"/.") => {
                fs::canonicalize(given_path)?
            }
            Some(name) => given_path.join(name),
            None => {
                return Err(io::Error::other(
                    "it exists; name a new folder for this copy",
                ));
            }
        };
        if fs::metadata(&destination)
            .is_ok_and(|metadata| !metadata.is_dir() && !metadata.is_file())
        {
            return Err(io::Error::other(
                "it is no file and no folder; write - for standard output",
            ));
        }
        let name = format!(".palisade-cp-{}", std::process::id());
        let folder = if given_path.is_dir() {
            given_path.join(name)
        } else {
            destination.with_file_name(name)
        };
        DirBuilder::new().mode(0o700).create(&folder)?;
        Ok(Self {
            folder,
            destination,
        })
    }

    /// Unpacks files, folders and links. They belong to the caller, and have no set-id bits.
    pub(super) fn unpack(&self, input: impl Read) -> io::Result<()> {
        let mut archive = tar::Archive::new(BufReader::with_capacity(super::PART_BYTES, input));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            if matches!(
                kind,
                EntryType::Directory | EntryType::Regular | EntryType::Symlink | EntryType::Link
            ) {
                entry.unpack_in(&self.folder)?;
            }
            if kind.is_dir() {
                self.make_writable(&entry.path()?)?;
            }
        }
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        self.mark_links_and_punch_holes()
    }

    /// Marks the links, and gives the files their holes again.
    fn mark_links_and_punch_holes(&self) -> io::Result<()> {
        let time = Timespec {
            tv_sec: COPIED_LINK_TIME,
            tv_nsec: 0,
        };
        let times = Timestamps {
            last_access: time,
            last_modification: time,
        };
        let mut folders = vec![self.folder.clone()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                match entry.file_type()? {
                    kind if kind.is_symlink() => {
                        utimensat(CWD, entry.path(), &times, AtFlags::SYMLINK_NOFOLLOW)?
                    }
                    kind if kind.is_dir() => folders.push(entry.path()),
                    _ => drop(punch_holes(&entry.path())),
                }
            }
        }
        Ok(())
    }

    /// Gives the caller all rights to a folder that was just unpacked, so that it can be filled,
    /// and removed after a failure.
    fn make_writable(&self, name: &Path) -> io::Result<()> {
        let Ok(path) = fs::canonicalize(self.folder.join(name)) else {
            return Ok(());
        };
        if !path.starts_with(fs::canonicalize(&self.folder)?) {
            return Ok(());
        }
        fs::set_permissions(
            &path,
            fs::Permissions::from_mode(fs::metadata(&path)?.permissions().mode() | 0o700),
        )
    }

    /// Moves the archive's top entry to the destination.
    pub(super) fn commit(&self) -> io::Result<()> {
        let top_entries: Vec<_> = fs::read_dir(&self.folder)?
            .take(2)
            .collect::<Result<_, _>>()?;
        let ([top], true) = (
            top_entries.as_slice(),
            top_entries.iter().all(|top| !top.path().is_symlink()),
        ) else {
            return Err(io::Error::other(
                "the server has sent no single file or folder",
            ));
        };
        let is_folder =
            |path: &Path| fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir());
        // Folders that exist are merged. A link is replaced, and never followed.
        let mut moves = vec![(top.path(), self.destination.clone())];
        while let Some((from, to)) = moves.pop() {
            if !is_folder(&from) || !is_folder(&to) {
                fs::rename(from, to)?;
                continue;
            }
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                moves.push((entry.path(), to.join(entry.file_name())));
            }
        }
        Ok(())
    }
}

/// Makes a file sparse. After a failure it has the same contents, and only takes more space.
fn punch_holes(path: &Path) -> io::Result<()> {
    let mut file = fs::File::options().read(true).write(true).open(path)?;
    let metadata = file.metadata()?;
    let step = HOLE_BYTES as u64;
    let mut block = vec![0; HOLE_BYTES];
    let zeros = vec![0; HOLE_BYTES];
    for number in 0..metadata.len() / step {
        file.read_exact(&mut block)?;
        if block == zeros {
            fallocate(
                &file,
                FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
                number * step,
                step,
            )?;
        }
    }
    file.set_modified(metadata.modified()?)
}

impl Drop for Staging {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (kind, name, text) in entries {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(*kind);
            header.set_mode(0o4555);
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            let data = if kind.is_file() { text.as_bytes() } else { &[] };
            header.set_size(data.len() as u64);
            if kind.is_symlink() {
                header.set_link_name(text).unwrap();
            }
            header.set_cksum();
            archive.append(&header, data).unwrap();
        }
        archive.into_inner().unwrap()
    }

    #[test]
    fn the_names_in_an_archive_reach_nothing_outside_the_destination() {
        let test_dir = std::env::temp_dir().join(format!("staging-{}", std::process::id()));
        fs::create_dir_all(test_dir.join("other")).unwrap();
        let copy = |entries: &[_]| {
            let staging = Staging::beside(&test_dir, Path::new("/etc/conf")).unwrap();
            staging
                .unpack(archive(entries).as_slice())
                .and_then(|()| staging.commit())
        };
        let top = (EntryType::Directory, "named-by-guest", "");
        let other = test_dir.join("other");
        let link = (
            EntryType::Symlink,
            "named-by-guest/out",
            other.to_str().unwrap(),
        );
        let through_link = (EntryType::Regular, "named-by-guest/out/x", "1");
        assert!(copy(&[top, link, through_link]).is_err());
        assert!(!test_dir.join("conf").exists());
        copy(&[
            top,
            link,
            (EntryType::Regular, "../up", "1"),
            (EntryType::Regular, "named-by-guest/a", "2"),
        ])
        .unwrap();
        assert!(
            copy(&[top, through_link]).is_err(),
            "the link of the first copy is not followed"
        );
        for later in ["conf/out", "conf/out/", "conf/out/x"] {
            let error = Staging::beside(&test_dir.join(later), Path::new("/etc/x"))
                .err()
                .unwrap();
            assert!(
                error.to_string().contains("copied out of a server"),
                "{later}: {error}"
            );
        }
        assert!(
            copy(&[(EntryType::Symlink, "top", other.to_str().unwrap())]).is_err(),
            "a link is no copy"
        );
        assert_eq!(
            fs::metadata(test_dir.join("conf/a"))
                .unwrap()
                .permissions()
                .mode()
                & 0o7777,
            0o555
        );
        assert_eq!(
            [
                fs::read_dir(&other).unwrap().count(),
                fs::read_dir(&test_dir).unwrap().count()
            ],
            [0, 2]
        );
        fs::remove_dir_all(test_dir).unwrap();
    }
}
